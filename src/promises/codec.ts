/**
 * The codecs of the Effect API, with a `make` that takes plain functions.
 *
 * @example A union of events that may get new members, with zod
 *
 * The producer is deployed too early. The old consumer passes over `Viewed` and holds `Refunded`, which the new one handles.
 *
 * ```ts run
 * import { Client, Codec, Topic } from "effect-pulsar/promises"
 * import { startTestBroker } from "effect-pulsar/testing/promises"
 * import assert from "node:assert"
 * import { z } from "zod"
 *
 * const Placed = z.object({ type: z.literal("Placed"), id: z.string() })
 * const Paid = z.object({ type: z.literal("Paid"), id: z.string() })
 * const Viewed = z.object({ type: z.literal("Viewed"), id: z.string() })
 * const Refunded = z.object({ type: z.literal("Refunded"), id: z.string() }) // the new type
 * type Member = typeof Placed | typeof Paid | typeof Refunded
 *
 * const orUnknown = (members: [Member, ...Array<Member>]) => {
 *   const known = new Set<string>(members.map(({ shape }) => shape.type.value))
 *   const Other = z.object({ type: z.string().refine((type) => !known.has(type)) })
 *     .transform(({ type }) => ({ type: "unknown" as const, name: type }))
 *   return z.union([z.discriminatedUnion("type", members), Other])
 * }
 *
 * const broker = await startTestBroker()
 * // In production, keep this warning. It shows that a key is held.
 * const client = new Client({ serviceUrl: broker.serviceUrl, silence: ["handler_failed"] })
 * const handled: Array<string> = []
 *
 * // Runs one release of the service until it has handled an event of the type `last`.
 * const billing = async (Event: ReturnType<typeof orUnknown>, last: string) => {
 *   const topic = Topic.make("orders", { codec: Codec.standard(Event) })
 *   const consumer = await client.subscribe({ topic, subscription: "billing", type: "keyShared", initialPosition: "earliest" })
 *   const stop = new AbortController()
 *   await consumer.run(({ value }) => {
 *     if (value.type !== "unknown") handled.push(value.type)
 *     else if (value.name !== "Viewed") throw new Error("a later release handles this type")
 *     if (value.type === last) stop.abort()
 *   }, { signal: stop.signal })
 *   await consumer.close()
 * }
 *
 * const Event = z.discriminatedUnion("type", [Placed, Paid, Viewed, Refunded])
 * const producer = await client.createProducer({ topic: Topic.make("orders", { codec: Codec.standard(Event) }) })
 * await producer.send({ type: "Viewed", id: "1" }, { key: "1" })
 * await producer.send({ type: "Refunded", id: "1" }, { key: "1" })
 * await producer.send({ type: "Paid", id: "1" }, { key: "1" })
 * await producer.send({ type: "Placed", id: "2" }, { key: "2" })
 *
 * await billing(orUnknown([Placed, Paid]), "Placed") // holds order 1 at its refund
 * await billing(orUnknown([Placed, Paid, Refunded]), "Paid")
 * assert.deepEqual(handled, ["Placed", "Refunded", "Paid"])
 *
 * await client.close()
 * await broker.close()
 * ```
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Core from "../Codec.ts"
import { DecodeError, EncodeError } from "../PulsarError.ts"

export * from "../Codec.ts"

/** The parts of a codec. Both functions may be `async`, and refuse a value by throwing. */
export interface MakeOptions<A>
  extends Omit<Core.MakeOptions<A>, "encode" | "decode" | "encodeKey" | "onUnsent" | "encodeStream">
{
  /** Encodes a value to a payload, or to `null` for a tombstone. */
  readonly encode: (value: A) => Uint8Array | null | PromiseLike<Uint8Array | null>
  /** Decodes a payload. `null` is a tombstone. */
  readonly decode: (bytes: Uint8Array | null, context?: Core.DecodeContext) => A | PromiseLike<A>
}

/** Gives an `Exit` for a synchronous result, which keeps the message on the client's fast path. */
const attempt = <A, E>(
  work: () => A | PromiseLike<A>,
  Failure: new(fields: { message: string; cause: unknown }) => E
) => {
  const failure = (cause: unknown) => new Failure({ message: String((cause as Error)?.message ?? cause), cause })
  try {
    const result = work()
    if (typeof (result as PromiseLike<A>)?.then !== "function") return Exit.succeed(result as A)
    // Observe the promise at once, because the Effect may never run.
    const exit = Promise.resolve(result).then(Exit.succeed, (cause) => Exit.fail(failure(cause)))
    return Effect.flatten(Effect.promise<Exit.Exit<A, E>>(() => exit))
  } catch (cause) {
    return Exit.fail(failure(cause))
  }
}

/** Creates a codec for a format of your own. */
export const make = <A>(options: MakeOptions<A>): Core.Codec<A> =>
  Core.make<A>({
    ...options,
    encode: options.encode && ((value) => attempt(() => options.encode(value), EncodeError)),
    decode: options.decode && ((bytes, context) => attempt(() => options.decode(bytes, context), DecodeError))
  })
