/**
 * `effect-pulsar claim orphans`: the objects that no message needs any more. They are deleted only when every message was
 * read and understood.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as ClaimCheckStore from "../../ClaimCheckStore.ts"
import type { Delivery } from "../../Message.ts"
import { carryOut, dryRun } from "../change.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { parsePosition } from "../input/values.ts"
import { timeOf } from "../messages/jsonLine.ts"
import { compactedOnly } from "../messages/reading.ts"
import { findUnreadPartitions, openWhole, withOmissions } from "../messages/wholeTopic.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { size as formatSize } from "../output/progress.ts"
import { counted } from "../output/table.ts"
import { requireClassic } from "../subscriptions/backlog.ts"
import { makeScan } from "./claimScan.ts"
import { isBucket, isDeliverable, openStore, requireReadable, storeFlags, unlessMissing } from "./claimSources.ts"

/**
 * The minimum age of an object that may be deleted. A younger one may belong to a send in progress, which by default can
 * take 30 seconds.
 */
const minDeleteAge = 60_000

const orphansFlags = {
  topics: Argument.String("topic").pipe(
    Argument.withDescription(
      "Every topic whose messages may need an object of this store, also dead letter and retry topics"
    ),
    Argument.variadic({ min: 1 })
  ),
  ...storeFlags,
  olderThan: Flag.optional(Flags.age(
    "older-than",
    "Only objects that were put longer ago, like 12h or 7d; must exceed the time that a producer takes from the upload to the send"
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
  delete: Flags.toggle("delete", "Delete what is listed. Needs --older-than"),
  json: Flags.toggle("json", "Write one JSON object a line: key, size, putAt, deleted"),
  ...Flags.connection
}

type OrphansInput = Command.Command.Config.Infer<typeof orphansFlags>

/** Removes the objects that messages refer to from `orphans`. Returns the reasons why the topics may refer to more. */
const leaveNeeded = Effect.fnUntraced(function*(input: OrphansInput, orphans: Map<string, unknown>) {
  const all = []
  for (const topic of input.topics) {
    const scan = makeScan(orphans)
    const add = (message: Delivery<unknown>) =>
      isDeliverable(message) ? Effect.map(requireReadable(message), () => scan.add(message)) : Effect.void
    const whole = yield* unlessMissing(topic, openWhole({ ...input, topic }))
    if (whole !== undefined) {
      // Read the compacted messages last, because the broker may compact and delete the original entries while they are
      // being read.
      yield* Stream.runForEach(Stream.concat(whole.deliveriesToEnd, compactedOnly({ ...input, topic })), add)
      all.push({ topic, scan, whole, finish: whole.finish(add) })
    }
    if (scan.count() === 0 && input.delete) {
      return yield* Errors.failure(
        `${topic} has no messages, and nothing was deleted: check its name, and leave it out only if stats shows it empty, ` +
          "because an open transaction hides messages"
      )
    }
    if (!(yield* Flags.Quiet)) yield* Output.note(`${Output.name}: ${topic}: ${scan.count()} messages scanned`)
  }
  // Finish only now, to read the messages that arrived meanwhile. A retry, dead letter or resend may have moved a message from
  // an unread topic to one that was already read.
  const withheld = yield* Effect.forEach(all, ({ finish }) => finish)
  const unread = yield* findUnreadPartitions(all.map(({ whole }) => whole))
  const unclear = all.flatMap(({ scan, topic }) => {
    const doubt = scan.doubt(Option.getOrElse(input.unframedUntil, () => -1))
    return doubt === undefined ? [] : [
      `message ${doubt.messageId} of ${topic} ${doubt.why}, so it may hide a key; if such messages need no object, ` +
      `pass --unframed-until ${timeOf(doubt.publishTime)}`
    ]
  })
  return [...withheld.flat(), ...unread, ...unclear]
})

const refuseUnsafe = Effect.fnUntraced(function*(input: OrphansInput) {
  for (const topic of input.topics) {
    yield* requireClassic(topic, "claim orphans", "nothing proves that all of it was read")
  }
  if (input.delete && isBucket(input.store)) {
    return yield* Errors.usage(
      "--delete is unsafe for a bucket, because an object may be uploaded again meanwhile; use a lifecycle rule"
    )
  }
  if (input.delete && Option.isNone(input.olderThan)) {
    return yield* Errors.usage("--delete needs --older-than: a younger object may be waiting for its message")
  }
  if (input.delete && Option.getOrElse(input.olderThan, () => 0) < minDeleteAge) {
    return yield* Errors.usage("--older-than is below 1m: such an object may be waiting for its message")
  }
})

const runOrphans = Effect.fnUntraced(function*(input: OrphansInput) {
  yield* refuseUnsafe(input)
  const store = yield* openStore(input)
  const write = yield* Output.stdoutWriter
  const putBefore = (yield* Clock.currentTimeMillis) - Option.getOrElse(input.olderThan, () => 0)
  // List the store's objects before reading the topics. A message that is sent meanwhile then refers to an object that is not
  // listed or has a newer put time, so that object is not deleted.
  const found = new Map<string, ClaimCheckStore.StoredObject>()
  yield* Stream.runForEach(store.list, (object) =>
    Effect.sync(() => {
      if (object.putAt !== undefined && object.putAt <= putBefore) found.set(object.key, object)
    }))
  const doubts = yield* withOmissions(leaveNeeded(input, found))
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
      (deleted) => print(deleted ? "deleted" : "kept: stored again meanwhile", { ...orphan, deleted })
    ), { discard: true })
  // Ask no question, because --delete counts as the confirmation. No check follows either: the store checks each object as it
  // deletes it.
  yield* carryOut({ plan, act, check: Effect.succeed([]) }, { ...input, yes: true })
})

export const orphans = Command.make(
  "orphans",
  orphansFlags,
  (input) => Client.run("claim", { ...input, topic: input.topics[0] }, runOrphans(input))
).pipe(
  Command.withShortDescription("List the objects that no message of the given topics needs; delete them with --delete"),
  Command.withDescription(
    "Read everything that the topics retain, acknowledged or not, and write a line for each object that none of it " +
      "claims: orphan or deleted, the size in bytes, when it was put, and the key. Name every topic that shares the " +
      "store, dead letter and retry topics too: an object that only an unlisted topic needs counts as an orphan."
  ),
  Command.withExamples([
    {
      command: "effect-pulsar claim orphans documents documents-app-DLQ --store /var/lib/claims",
      description: "List the orphans, and delete nothing"
    },
    {
      command:
        "effect-pulsar claim orphans documents documents-app-DLQ --store /var/lib/claims --older-than 7d --delete",
      description: "Delete those that are a week old"
    }
  ])
)
