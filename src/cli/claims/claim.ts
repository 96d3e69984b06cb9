/**
 * `effect-pulsar claim`: which objects the messages of a topic need, and whether they are there.
 *
 * Topics are read to their end by a reader: nothing is acknowledged, and no subscription stays.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as ClaimCheck from "../../ClaimCheck.ts"
import * as ClaimCheckStore from "../../ClaimCheckStore.ts"
import type { Envelope } from "../../Message.ts"
import { compareEntries } from "../../MessageId.ts"
import { isScalable } from "../../TopicName.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { isMeant, parseId } from "../input/values.ts"
import { atTypedId, type ExcludeEntries, failIfDamaged } from "../messages/omissions.ts"
import { compactedOnly, openImpatient, topicOf } from "../messages/reading.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { orphans } from "./claimOrphans.ts"
import { framesOf } from "./claimScan.ts"
import { isDeliverable, openStore, requireReadable, storeFlags, unlessMissing } from "./claimSources.ts"

const showFlags = {
  topic: Flags.topic,
  ...storeFlags,
  messageId: Flag.optional(Flags.parsed(
    "message-id",
    "ID",
    "Only this message, as logs name it: LEDGER:ENTRY, and :PARTITION, and :INDEX in its batch",
    parseId,
    "an id like 12:3, 12:3:-1 or 12:3:0:7"
  )),
  json: Flags.toggle("json", "Write one JSON object a line: messageId, kind, key, stored, size, problem"),
  subscriptionPrefix: Flags.subscriptionPrefix,
  ...Flags.connection
}

/** What the command prints about one message and its claim-checked object. Sizes are in bytes. */
interface Shown {
  readonly messageId: string
  readonly kind: "claim" | "inline" | "foreign" | "tombstone"
  readonly key: string | null
  /** Whether the store has the message's object. Null if the message refers to no object. */
  readonly stored: boolean | null
  readonly size: number | null
  /** Why the store has no such object, or what is wrong with the message. */
  readonly problem: string | null
}

/**
 * Describes a damaged claim-check frame. A payload that doesn't start like a frame is not damaged: it may predate the
 * claim check.
 */
const damageOf = (payload: Uint8Array): string | null => {
  const framed = payload[0] === 0xac && payload[1] === 1 ? ClaimCheck.parse(payload) : undefined
  return framed?._tag === "Foreign" ? framed.problem : null
}

const look = (
  message: Envelope,
  store: ClaimCheckStore.Store
): Effect.Effect<Shown, ClaimCheck.ClaimCheckError> => {
  const { payload } = message
  const none = { messageId: String(message.messageId), key: null, stored: null, size: null, problem: null }
  const frames = framesOf(message)
  const framed = frames.find(({ _tag }) => _tag === "Claim") ?? frames.at(0)
  if (framed === undefined) {
    return Effect.succeed(
      payload === null
        ? { ...none, kind: "tombstone" }
        : { ...none, kind: "foreign", size: payload.length, problem: damageOf(payload) }
    )
  }
  if (framed._tag === "Inline") return Effect.succeed({ ...none, kind: "inline", size: framed.bytes.length })
  const { key } = framed
  const claim = { ...none, kind: "claim", key } as const
  return store.size(key).pipe(
    Effect.map((size) => {
      const expected = ClaimCheck.lengthOf(key)
      return size === undefined
        ? { ...claim, stored: false, size: expected ?? null, problem: "not in the store" }
        : expected !== undefined && expected !== size
        ? { ...claim, stored: true, size, problem: `the key says ${expected} bytes` }
        : { ...claim, stored: true, size }
    }),
    Effect.catchTag("ClaimKeyError", () => Effect.succeed({ ...claim, stored: false, problem: "no key of this store" }))
  )
}

const line = ({ key, kind, messageId, problem, size, stored }: Shown): string =>
  [
    messageId,
    kind === "claim" ? (stored === true ? "stored" : "missing") : kind,
    size === null ? "-" : String(size),
    // The sender chose the key, so escape its control characters for the terminal.
    key === null ? "-" : JSON.stringify(key).slice(1, -1),
    ...(problem === null ? [] : [problem])
  ].join("\t")

/** The store's queue decides how many of these requests run. */
const askedAtOnce = 128

const runShow = Effect.fnUntraced(
  function*(input: Command.Command.Config.Infer<typeof showFlags>, exclude: ExcludeEntries) {
    const store = yield* openStore(input)
    const write = yield* Output.stdoutWriter
    const wanted = Option.getOrUndefined(input.messageId)
    exclude(() => wanted !== undefined)
    const source = wanted === undefined ? input : { ...input, topic: topicOf(input.topic, wanted) }
    // A reader of a scalable topic can't start at an id, and its ids don't rise.
    const start = isScalable(input.topic) ? undefined : wanted
    const open = unlessMissing(
      source.topic,
      Effect.map(openImpatient(source, start ?? "earliest", true), ({ reader }) => reader)
    )
    const { isLacking, opened: reader } = start === undefined
      ? { isLacking: () => false, opened: yield* open }
      : yield* atTypedId(open)
    const isNotPast = ({ messageId }: Envelope) =>
      start === undefined || (!isLacking() && compareEntries(messageId.firstChunk ?? messageId, start) <= 0)
    const messages = Stream.filter(
      reader === undefined
        ? Stream.empty
        : Stream.concat(compactedOnly(source), Stream.takeWhile(reader.deliveriesToEnd, isNotPast)),
      (message) => isDeliverable(message) && (wanted === undefined || isMeant(wanted, message.messageId))
    )
    let count = 0
    const print = (shown: Shown) => {
      count++
      return write(Buffer.from(`${input.json ? JSON.stringify(shown) : line(shown)}\n`))
    }
    yield* messages.pipe(
      // A question holds no payload. Its answer is what to do at the message's turn, so a failure cuts off no earlier line.
      Stream.map((message): Effect.Effect<Effect.Effect<void, Errors.Failure | ClaimCheck.ClaimCheckError>> =>
        message.isComplete
          ? Effect.match(Effect.andThen(requireReadable(message), look(message, store)), {
            onFailure: Effect.fail,
            onSuccess: (shown) => Effect.suspend(() => print(shown))
          })
          : Effect.succeed(Effect.logWarning(`message ${message.messageId} is left out: it lacks chunks`))
      ),
      Stream.mapEffect(identity, { concurrency: askedAtOnce }),
      Stream.runForEach(identity)
    )
    if (wanted !== undefined && count === 0) {
      return yield* Errors.failure(
        `${input.topic} has no message ${wanted}: it was deleted, an open transaction hides it, or the id is another topic's; check --message-id`
      )
    }
  }
)

const show = Command.make(
  "show",
  showFlags,
  (input) => Client.run("claim", input, failIfDamaged((exclude) => runShow(input, exclude)))
).pipe(
  Command.withShortDescription("Show which objects a topic's messages need, and whether they are there"),
  Command.withDescription(
    "Read the messages that a topic has, and write a line for each: its id, whether its object is stored or missing " +
      "(inline: it needs none; foreign: no claim check wrote it, so its bytes are its value), the size in bytes, the key, and what is wrong. " +
      "Nothing is acknowledged, and no object is read."
  ),
  Command.withExamples([
    {
      command: "effect-pulsar claim show documents --store /var/lib/claims --message-id 232:0:-1:1",
      description: "The object of a message that a log names"
    },
    {
      command:
        "effect-pulsar claim show documents-app-DLQ --store /var/lib/claims --json | jq 'select(.stored == false)'",
      description: "Dead letters whose objects are gone"
    }
  ])
)

export const claim = Command.make("claim").pipe(
  Command.withShortDescription("Inspect and clean up the objects of claim-checked topics"),
  Command.withDescription("Show which stored objects messages need, and find those that none needs any more."),
  Command.withSubcommands([show, orphans])
)
