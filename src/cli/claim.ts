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
import * as Codec from "../Codec.ts"
import { MessageId } from "../MessageId.ts"
import * as Reader from "../Reader.ts"
import * as Topic from "../Topic.ts"
import * as Client from "./client.ts"
import * as Errors from "./errors.ts"
import * as Flags from "./flags.ts"
import * as Output from "./output.ts"
import { topicOf } from "./reading.ts"
import { parseId } from "./values.ts"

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

const bytes = Codec.nullable(Codec.bytes)

/** What is on a topic, or from one message on, to its end as it is now. */
const read = (topic: string, start: Reader.Destination) =>
  Effect.map(
    Reader.make({ topic: Topic.make(topic, { codec: bytes }), start, inclusive: true, receiverQueueSize: 1000 }),
    (reader) => reader.messagesToEnd
  )

// ---- show ------------------------------------------------------------------------------------------------------------

const isEntry = (a: MessageId, b: MessageId): boolean => a.ledgerId === b.ledgerId && a.entryId === b.entryId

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

const look = (
  messageId: string,
  payload: Uint8Array | null,
  store: ClaimCheckStore.Store
): Effect.Effect<Shown, ClaimCheck.ClaimCheckError> => {
  const none = { messageId, key: null, stored: null, size: null, problem: null }
  if (payload === null) return Effect.succeed({ ...none, kind: "tombstone" })
  const framed = ClaimCheck.parse(payload)
  if (framed._tag === "Inline") return Effect.succeed({ ...none, kind: "inline", size: framed.bytes.length })
  if (framed._tag === "Foreign") {
    return Effect.succeed({ ...none, kind: "foreign", size: payload.length, problem: framed.problem })
  }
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
  const all = yield* wanted === undefined
    ? read(input.topic, "earliest")
    : read(topicOf(input.topic, wanted), new MessageId(wanted.ledgerId, wanted.entryId, wanted.partition))
  const messages = wanted === undefined ? all : all.pipe(
    // The first entry that is read is the wanted one, or it is not there any more.
    Stream.takeWhile(({ messageId }) => isEntry(messageId, wanted)),
    Stream.filter(({ messageId }) => wanted.batchIndex < 0 || messageId.batchIndex === wanted.batchIndex)
  )
  let count = 0
  yield* Stream.runForEach(
    messages,
    (message) =>
      Effect.flatMap(look(String(message.messageId), message.payload, store), (shown) => {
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
      "(inline: it needs none; foreign: no claim check wrote it), the size in bytes, the key, and what is wrong. " +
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

const runOrphans = Effect.fnUntraced(
  function*(input: Command.Command.Config.Infer<typeof orphansFlags>, quiet: boolean) {
    const store = yield* openStore(input.store)
    const write = yield* Output.stdoutWriter
    const putBefore = (yield* Clock.currentTimeMillis) - Option.getOrElse(input.olderThan, () => 0)
    // Objects first: a message that is sent while the topics are read relies on an object that is put again, or new.
    const orphans = new Map<string, ClaimCheckStore.StoredObject>()
    yield* Stream.runForEach(store.list, (object) =>
      Effect.sync(() => {
        if (object.putAt !== undefined && object.putAt <= putBefore) orphans.set(object.key, object)
      }))
    const leaveNeeded = Stream.runFold(() => 0, (count, { payload }: { readonly payload: Uint8Array | null }) => {
      const key = ClaimCheck.keyOf(payload)
      if (key !== undefined) orphans.delete(key)
      return count + 1
    })
    const all: Array<Effect.Success<ReturnType<typeof read>>> = []
    for (const topic of input.topics) {
      const messages = yield* read(topic, "earliest")
      all.push(messages)
      const count = yield* leaveNeeded(messages)
      if (count === 0 && input.delete) {
        return yield* Errors.failure(
          `${topic} has no messages, and nothing was deleted: check its name, or leave it out if it is empty`
        )
      }
      if (!quiet) yield* Effect.sync(() => Output.note(`${Output.name}: ${topic}: ${count} messages looked at`))
    }
    // What is new since. A message may have moved (retried, given up, sent again) from a topic that wasn't read yet to one
    // that was.
    for (const messages of all) yield* leaveNeeded(messages)
    for (const { key, putAt, size } of orphans.values()) {
      const deleted = input.delete && (yield* store.removeUnused(key, putBefore))
      const time = new Date(putAt!).toISOString()
      const state = input.delete ? (deleted ? "deleted" : "kept: put again meanwhile") : "orphan"
      yield* write(Buffer.from(
        input.json
          ? `${JSON.stringify({ key, size, putAt: time, deleted })}\n`
          : `${[state, size, time, key].join("\t")}\n`
      ))
    }
  }
)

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
