/**
 * `effect-pulsar claim`: which objects the messages of a topic need and whether they are there, and which objects no
 * message needs any more. For stores in a folder.
 *
 * Topics are read to their end by a reader: nothing is acknowledged, and no subscription stays.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as ClaimCheck from "../ClaimCheck.ts"
import * as FileSystemStore from "../ClaimCheck/fileSystemStore.ts"
import * as ClaimCheckStore from "../ClaimCheckStore.ts"
import type { Delivery, Envelope } from "../Message.ts"
import { compareEntries, type MessageId } from "../MessageId.ts"
import { carryOut, dryRun } from "./change.ts"
import { framesOf, makeScan } from "./claimScan.ts"
import * as Client from "./client.ts"
import * as Errors from "./errors.ts"
import * as Flags from "./flags.ts"
import { timeOf } from "./jsonLine.ts"
import * as Output from "./output.ts"
import { size as formatSize } from "./progress.ts"
import { compactedOnly, type Look, openReader, topicOf } from "./reading.ts"
import { counted } from "./table.ts"
import { isMeant, parseId, parsePosition } from "./values.ts"

const store = Flag.String("store").pipe(
  Flag.withMetavar("DIR"),
  Flag.withDescription("The folder that holds the objects")
)

/** The store in a folder that is there: a mistyped one must not be made, and found empty. */
const openStore = Effect.fnUntraced(function*(folder: string) {
  const fs = yield* FileSystem.FileSystem
  const info = yield* Effect.mapError(
    fs.stat(folder),
    (error) => Errors.failure(`can't read ${folder}: ${Errors.whyNot(error)}; check --store`, error)
  )
  if (info.type !== "Directory") return yield* Errors.failure(`${folder} is not a folder; check --store`)
  if (!(yield* Effect.orElseSucceed(fs.exists(FileSystemStore.markOf(folder)), () => false))) {
    return yield* Errors.failure(`${folder} is not a folder of claims; check --store`)
  }
  return ClaimCheckStore.make(yield* FileSystemStore.make({ folder }))
})

/** A topic that does not exist has no messages. A dead letter topic exists only after its first letter. */
const openAt = (input: Look, start: "earliest" | MessageId) =>
  openReader(input, start, true).pipe(
    Effect.map((reader) => ({ stored: reader.deliveriesToEnd, compacted: compactedOnly(input) })),
    Effect.catchReason(
      "PulsarError",
      "TopicNotFoundError",
      () => Effect.as(Effect.logWarning(`${input.topic} does not exist`), undefined)
    )
  )

/** No consumer can get a message whose first chunk is deleted. */
const isDeliverable = (message: Delivery<unknown>): boolean =>
  message._tag !== "Incomplete" || message.raw[0].chunkId === 0

const requireReadable = (message: Delivery<unknown>) =>
  message._tag === "Undecodable"
    ? Effect.fail(
      Errors.failure(`${message.topic}: message ${message.messageId} cannot be read: ${message.error.message}`)
    )
    : Effect.void

// ---- show ------------------------------------------------------------------------------------------------------------

const showFlags = {
  topic: Flags.topic,
  store,
  messageId: Flag.String("message-id").pipe(
    Flag.withMetavar("ID"),
    Flag.withDescription("Only this message, as logs name it: LEDGER:ENTRY, and :PARTITION, and :INDEX in its batch"),
    Flag.filterMap(
      (text) => Option.fromUndefinedOr(parseId(text)),
      () => "expected an id like 12:3, 12:3:-1 or 12:3:0:7"
    ),
    Flag.optional
  ),
  json: Flag.Boolean("json").pipe(
    Flag.withoutNegation,
    Flag.withDescription("Write one JSON object a line: messageId, kind, key, stored, size, problem"),
    Flag.withDefault(false)
  ),
  subscriptionPrefix: Flags.subscriptionPrefix,
  ...Flags.connection
}

/** What is known of a message. Sizes are in bytes. */
interface Shown {
  readonly messageId: string
  readonly kind: "claim" | "inline" | "foreign" | "tombstone"
  readonly key: string | null
  /** Whether the object is there; null where none is needed. */
  readonly stored: boolean | null
  readonly size: number | null
  /** Why the store has no such object, or what is wrong with the message. */
  readonly problem: string | null
}

/** A message from before the claim check is a value like any other. Only one that begins like a frame is damaged. */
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
    // Whoever wrote the message chose the key: nothing of it may move the cursor.
    key === null ? "-" : JSON.stringify(key).slice(1, -1),
    ...(problem === null ? [] : [problem])
  ].join("\t")

const runShow = Effect.fnUntraced(function*(input: Command.Command.Config.Infer<typeof showFlags>) {
  const store = yield* openStore(input.store)
  const write = yield* Output.stdoutWriter
  const wanted = Option.getOrUndefined(input.messageId)
  const opened = yield* openAt(
    wanted === undefined ? input : { ...input, topic: topicOf(input.topic, wanted) },
    wanted ?? "earliest"
  )
  const messages = Stream.filter(
    opened === undefined
      ? Stream.empty
      : wanted === undefined
      ? Stream.concat(opened.compacted, opened.stored)
      : Stream.filter(
        Stream.concat(
          opened.compacted,
          Stream.takeWhile(
            opened.stored,
            ({ messageId }) => compareEntries(messageId.firstChunk ?? messageId, wanted) <= 0
          )
        ),
        ({ messageId }) => isMeant(wanted, messageId)
      ),
    ({ isComplete }) => isComplete
  )
  let count = 0
  yield* Stream.runForEach(
    messages,
    (message) =>
      Effect.flatMap(Effect.andThen(requireReadable(message), look(message, store)), (shown) => {
        count++
        return write(Buffer.from(`${input.json ? JSON.stringify(shown) : line(shown)}\n`))
      })
  )
  if (wanted !== undefined && count === 0) {
    return yield* Errors.failure(
      `${input.topic} has no message ${wanted}: it was deleted, or the id is another topic's; check --message-id`
    )
  }
})

const show = Command.make(
  "show",
  showFlags,
  (input) => Client.run("claim", input, () => runShow(input))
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

// ---- orphans ---------------------------------------------------------------------------------------------------------

/** A send may take half a minute by default, from storing to its receipt. */
const minDeleteAge = 60_000

const orphansFlags = {
  topics: Argument.String("topic").pipe(
    Argument.withDescription(
      "Every topic whose messages may need an object of this store, also dead letter and retry topics"
    ),
    Argument.variadic({ min: 1 })
  ),
  store,
  olderThan: Flag.optional(Flags.age(
    "older-than",
    "Only objects that were put longer ago, like 12h or 7d; more than a sender may take from storing to sending"
  )),
  unframedUntil: Flag.optional(Flags.parsed(
    "unframed-until",
    "TIME",
    "Messages up to this time or age need no object if they have no frame of a claim check, or lack chunks",
    (text) => {
      const position = parsePosition(text, Date.now())
      return position instanceof Date ? position.getTime() : undefined
    },
    "a time like 2026-01-31T09:00Z, or an age like 2h"
  )),
  dryRun,
  subscriptionPrefix: Flags.subscriptionPrefix,
  delete: Flag.Boolean("delete").pipe(
    Flag.withoutNegation,
    Flag.withDescription("Delete what is listed. Needs --older-than"),
    Flag.withDefault(false)
  ),
  json: Flag.Boolean("json").pipe(
    Flag.withoutNegation,
    Flag.withDescription("Write one JSON object a line: key, size, putAt, deleted"),
    Flag.withDefault(false)
  ),
  ...Flags.connection
}

type OrphansInput = Command.Command.Config.Infer<typeof orphansFlags>

/** Takes the objects that messages need out of `orphans`. Gives a reason for each topic that may need more. */
const leaveNeeded = Effect.fnUntraced(function*(input: OrphansInput, orphans: Map<string, unknown>, quiet: boolean) {
  const read = <E, R>(deliveries: Stream.Stream<Delivery<unknown>, E, R>, scan: ReturnType<typeof makeScan>) =>
    Stream.runForEach(
      Stream.filter(deliveries, isDeliverable),
      (message) => Effect.map(requireReadable(message), () => scan.add(message))
    )
  const all = []
  for (const topic of input.topics) {
    const scan = makeScan(orphans)
    const opened = yield* openAt({ ...input, topic }, "earliest")
    // The compacted messages come last, because the broker may delete originals meanwhile.
    if (opened !== undefined) yield* read(Stream.concat(opened.stored, opened.compacted), scan)
    if (scan.count() === 0 && input.delete) {
      return yield* Errors.failure(
        `${topic} has no messages, and nothing was deleted: check its name, or leave it out if it is empty`
      )
    }
    if (!quiet) Output.note(`${Output.name}: ${topic}: ${scan.count()} messages looked at`)
    if (opened !== undefined) all.push({ topic, scan, stored: opened.stored })
  }
  // What is new since. A message may have moved (retried, given up, sent again) from a topic that wasn't read yet to one
  // that was.
  for (const { scan, stored } of all) yield* read(stored, scan)
  return all.flatMap(({ scan, topic }) => {
    const doubt = scan.doubt(Option.getOrElse(input.unframedUntil, () => -1))
    return doubt === undefined ? [] : [
      `message ${doubt.messageId} of ${topic} ${doubt.why}, so it may hide a key; if such messages need no object, ` +
      `pass --unframed-until ${timeOf(doubt.publishTime)}`
    ]
  })
})

const runOrphans = Effect.fnUntraced(function*(input: OrphansInput, quiet: boolean) {
  const store = yield* openStore(input.store)
  const write = yield* Output.stdoutWriter
  const putBefore = (yield* Clock.currentTimeMillis) - Option.getOrElse(input.olderThan, () => 0)
  // Objects first: a message that is sent while the topics are read relies on an object that is put again, or new.
  const found = new Map<string, ClaimCheckStore.StoredObject>()
  yield* Stream.runForEach(store.list, (object) =>
    Effect.sync(() => {
      if (object.putAt !== undefined && object.putAt <= putBefore) found.set(object.key, object)
    }))
  const doubts = yield* leaveNeeded(input, found, quiet)
  const orphans = Array.from(
    found.values(),
    ({ key, putAt, size }) => ({ key, size, putAt: timeOf(putAt), deleted: false })
  )
  const print = (state: string, orphan: typeof orphans[number]) =>
    write(
      Buffer.from(
        `${input.json ? JSON.stringify(orphan) : [state, orphan.size, orphan.putAt, orphan.key].join("\t")}\n`
      )
    )

  if (orphans.length === 0) return
  if (!input.delete) {
    for (const doubt of doubts) yield* Effect.logWarning(doubt)
    for (const orphan of orphans) yield* print("orphan", orphan)
    return
  }
  if (doubts.length > 0) return yield* Errors.failure(`nothing was deleted: ${doubts.join("; ")}`)

  const plan = {
    summary: `delete ${counted(orphans.length, "object")} from ${input.store}`,
    details: [
      `they hold ${formatSize(orphans.reduce((sum, { size }) => sum + (size ?? 0), 0))}`,
      `no message of ${input.topics.join(", ")} on ${yield* Client.urlOf(input)} needs them`
    ],
    json: orphans
  }
  const act = Effect.forEach(orphans, (orphan) =>
    Effect.flatMap(
      store.removeUnused(orphan.key, putBefore),
      (deleted) => print(deleted ? "deleted" : "kept: put again meanwhile", { ...orphan, deleted })
    ), { discard: true })
  // The store checks each object as it deletes it. --delete is the answer to the question.
  yield* carryOut({ plan, act, check: Effect.succeed([]) }, { ...input, yes: true })
})

const orphans = Command.make(
  "orphans",
  orphansFlags,
  Effect.fnUntraced(function*(input) {
    const quiet = yield* Flags.Quiet
    yield* Client.run("claim", { ...input, topic: input.topics[0] }, () =>
      Effect.gen(function*() {
        if (input.delete && Option.isNone(input.olderThan)) {
          return yield* Errors.usage("--delete needs --older-than: a younger object may be waiting for its message")
        }
        if (input.delete && Option.getOrElse(input.olderThan, () => 0) < minDeleteAge) {
          return yield* Errors.usage("--older-than is below 1m: such an object may be waiting for its message")
        }
        yield* runOrphans(input, quiet)
      }))
  })
).pipe(
  Command.withShortDescription("List the objects that no message of the given topics needs; delete them with --delete"),
  Command.withDescription(
    "Read everything that the topics retain, acknowledged or not, and write a line for each object that none of it " +
      "claims: orphan or deleted, the size in bytes, when it was put, and the key. Name every topic that shares the " +
      "store, dead letter and retry topics too: what only a topic claims that isn't named is taken for an orphan."
  ),
  Command.withExamples([
    {
      command: "effect-pulsar claim orphans documents documents-app-DLQ --store /var/lib/claims",
      description: "List them, and touch nothing"
    },
    {
      command:
        "effect-pulsar claim orphans documents documents-app-DLQ --store /var/lib/claims --older-than 7d --delete",
      description: "Delete those that are a week old"
    }
  ])
)

export const claim = Command.make("claim").pipe(
  Command.withShortDescription("Look after the objects of claim-checked topics"),
  Command.withDescription("Show which stored objects messages need, and find those that none needs any more."),
  Command.withSubcommands([show, orphans])
)
