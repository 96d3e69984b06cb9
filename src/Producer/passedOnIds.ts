/**
 * Refuses to pass one message on as two with the same `OUTBOX_ID`, of which the next inbox would drop the second.
 *
 * It compares values, because a codec may encode one value differently each time. Each attempt at a message begins anew, because its
 * value may hold the time.
 */
import * as Effect from "effect/Effect"
import { isDeepStrictEqual } from "node:util"
import type { Envelope } from "../Message.ts"
import * as PulsarError from "../PulsarError.ts"
import type { SendOptions } from "./options.ts"
import type { Producer } from "./producer.ts"

/** A key of the properties that `sentWith` gives. It is enumerable, so that it survives a spread. */
const Passed = Symbol("effect-pulsar/Producer/Passed")

/** The values that have gone out with a message's options, by topic and id. */
type Values = Map<string, { readonly value: unknown; sends: number }>
type Properties = Readonly<Record<string, string>> & { readonly [Passed]?: () => Values }

const attempts = new WeakMap<Envelope, { readonly count: number; readonly values: Values }>()

/** For a retry that the message doesn't count. */
export const forgetPassedOn = (message: Envelope): void => void attempts.delete(message)

export const markPassedOn = (message: Envelope, properties: Properties): Properties => {
  if (properties["OUTBOX_ID"] === undefined) return properties
  const count = message.redeliveryCount
  if (attempts.get(message)?.count !== count) attempts.set(message, { count, values: new Map() })
  const { values } = attempts.get(message)!
  return { ...properties, [Passed]: () => values }
}

const isMarked = (options: SendOptions | undefined) => (options?.properties as Properties)?.[Passed] !== undefined

type Calls<A> = Pick<Producer<A>, "send" | "sendAll" | "sendStream">

export const checkingIds = <A>(topic: string, calls: Calls<A>): Calls<A> => {
  const checked = <B>(
    values: ReadonlyArray<A>,
    options: ReadonlyArray<SendOptions | undefined>,
    send: Effect.Effect<B, PulsarError.PulsarError>
  ) => {
    const undo: Array<() => unknown> = []
    const take = Effect.suspend(() => {
      for (const [index, value] of values.entries()) {
        const { OUTBOX_ID: id, [Passed]: valuesOf }: Properties = options[index]?.properties ?? {}
        if (id === undefined || valuesOf === undefined) continue
        const [passed, key] = [valuesOf(), `${topic} ${id}`]
        const first = passed.get(key) ?? { value, sends: 0 }
        if (!isDeepStrictEqual(first.value, value)) {
          const problem =
            `two different messages have the OUTBOX_ID ${id} from sentWith, so an inbox would drop the second; ` +
            "send them through an outbox, or give each its own OUTBOX_ID"
          return PulsarError.invalidConfig("send", problem, topic)
        }
        passed.set(key, first)
        first.sends++
        undo.push(() => --first.sends === 0 && passed.delete(key))
      }
      return send
    })
    // A failed send may be replaced by another value.
    return Effect.tapError(take, () => Effect.sync(() => undo.splice(0).forEach((one) => one())))
  }

  return {
    sendStream: calls.sendStream,
    send: (value, options) =>
      isMarked(options) ? checked([value], [options], calls.send(value, options)) : calls.send(value, options),
    sendAll: (values, options) =>
      typeof options !== "function" && !isMarked(options) ? calls.sendAll(values, options) : Effect.suspend(() => {
        const each = values.map((value, index) => typeof options === "function" ? options(value, index) : options)
        const send = calls.sendAll(values, (_, index) => each[index]!)
        return each.some(isMarked) ? checked(values, each, send) : send
      })
  }
}
