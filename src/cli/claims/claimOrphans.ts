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
import { withOmissions } from "../messages/omissions.ts"
import { compactedOnly, type Look } from "../messages/reading.ts"
import { findUnreadPartitions, openWhole } from "../messages/wholeTopic.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import { size as formatSize } from "../output/progress.ts"
import { counted } from "../output/table.ts"
import { requireClassic } from "../subscriptions/backlog.ts"
import { makeScan } from "./claimScan.ts"
import { isBucket, isDeliverable, openStore, requireReadable, storeFlags, unlessMissing } from "./claimSources.ts"
import { isLetterTopicOf, makeLetterTopics } from "./letterTopics.ts"

/**
 * The minimum age of an object that may be deleted. A younger one may belong to a send in progress, which by default can
 * take 30 seconds.
 */
const minDeleteAge = 60_000

const orphansFlags = {
  topics: Argument.String("topic").pipe(
    Argument.withDescription(
      "Every topic whose messages may need an object of this store"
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
  onlyTheseTopics: Flags.toggle("only-these-topics", "State that no other topic uses the store"),
  json: Flags.toggle("json", "Write one JSON object a line: key, size, putAt, deleted"),
  ...Flags.connection
}

type OrphansInput = Command.Command.Config.Infer<typeof orphansFlags>

/** Reads a topic to its present end. Undefined if it doesn't exist. Unrelated messages need not be readable. */
const scanTopic = Effect.fnUntraced(
  function*(look: Look, orphans: Map<string, unknown>, isUnrelated?: (message: Delivery<unknown>) => boolean) {
    const { topic } = look
    const scan = makeScan(orphans)
    const add = (message: Delivery<unknown>) => {
      if (!isDeliverable(message)) return Effect.void
      return isUnrelated?.(message)
        ? Effect.sync(() => scan.keepObjectsOf(message))
        : Effect.map(requireReadable(message), () => scan.add(message))
    }
    const whole = yield* unlessMissing(topic, openWhole(look))
    if (whole === undefined) return undefined
    // Read the compacted messages last, because the broker may compact and delete the original entries while they are
    // being read.
    yield* Stream.runForEach(Stream.concat(whole.deliveriesToEnd, compactedOnly(look)), add)
    return { topic, scan, whole, finish: whole.finish(add) }
  }
)

const noteScanned = Effect.fnUntraced(function*(topic: string, count: number) {
  if (!(yield* Flags.Quiet)) yield* Output.note(`${Output.name}: ${topic}: ${count} messages scanned`)
})

const noMessages = (topic: string) =>
  Errors.failure(
    `${topic} has no messages, and nothing was deleted: check its name, and leave it out only if stats shows it empty, ` +
      "because an open transaction hides messages"
  )

/** Removes the objects that messages refer to from `orphans`. Returns the reasons why the topics may refer to more. */
const leaveNeeded = Effect.fnUntraced(function*(input: OrphansInput, orphans: Map<string, unknown>) {
  const letterTopics = yield* makeLetterTopics(input.topics)
  const all = []
  const missing = []
  for (const topic of input.topics) {
    const scanned = yield* scanTopic({ ...input, topic }, orphans)
    const count = scanned?.scan.count() ?? 0
    if (count === 0 && input.delete && !letterTopics.has(topic)) return yield* noMessages(topic)
    if (scanned === undefined) missing.push(topic)
    else all.push(scanned)
    yield* noteScanned(topic, count)
  }
  const sources = [...all]
  const given = sources.map(({ whole }) => whole)
  const unreadable = []
  const seen = new Set(given.flatMap(({ partitions }) => partitions()))
  // List again after each round, because a message that fails meanwhile can create its dead letter topic.
  while (true) {
    const found = (yield* letterTopics.list).filter((topic) => !seen.has(topic))
    if (found.length === 0) break
    for (const topic of found) {
      seen.add(topic)
      const scanned = yield* Effect.result(scanTopic({ ...input, topic }, orphans, letterTopics.isOfOtherTopic))
      if (scanned._tag === "Failure") {
        // The user didn't name this topic, so its failure prevents only a deletion.
        unreadable.push(`${topic} may need objects, and could not be read: ${scanned.failure.message}`)
      } else if (scanned.success !== undefined) {
        all.push(scanned.success)
        yield* noteScanned(topic, scanned.success.scan.count())
      }
    }
  }
  // Without a list, a mistyped name would leave the real dead letter topic unread.
  const mistyped = missing.find((topic) => !letterTopics.isListable(topic))
  if (mistyped !== undefined && input.delete) return yield* noMessages(mistyped)
  // Finish only now, to read the messages that arrived meanwhile. A retry, dead letter or resend may have moved a message from
  // an unread topic to one that was already read.
  const withheld = yield* Effect.forEach(all, ({ finish }) => finish)
  const unread = yield* findUnreadPartitions(given)
  const unclear = all.flatMap(({ scan, topic }) => {
    const framedAt = sources.filter((one) => isLetterTopicOf(topic, one.topic)).map((one) => one.scan.firstFramedAt())
    const doubt = scan.doubt(Option.getOrElse(input.unframedUntil, () => -1), Math.min(...framedAt))
    return doubt === undefined ? [] : [
      `message ${doubt.messageId} of ${topic} ${doubt.why}, so it may hide a key; if such messages need no object, ` +
      `pass --unframed-until ${timeOf(doubt.publishTime)}`
    ]
  })
  const others = input.delete && !input.onlyTheseTopics ? yield* letterTopics.doubtOfOthers : undefined
  const unnamed = others === undefined
    ? []
    : [`${others}; name each topic that uses the store, and if the others don't, pass --only-these-topics`]
  return [...letterTopics.failures(), ...unreadable, ...withheld.flat(), ...unread, ...unnamed, ...unclear]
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
  Command.withDescription(withNotes(
    "Read everything that the topics retain, acknowledged or not, and write a line for each object that none of it " +
      "claims: orphan or deleted, the size in bytes, when it was put, and the key. Name every topic that shares the " +
      "store: an object that only another topic needs counts as an orphan. Their dead letter and retry topics are " +
      "read too, if those have the default names and your role may list the namespace's topics. Otherwise name them.",
    [
      "Compacted messages count too. Producers may keep running.",
      "The command fails at an encrypted message, because it can't see which object that message needs.",
      "If the command can't read a dead letter or retry topic that you didn't name, it warns, and --delete deletes " +
      "nothing.",
      "--delete needs --only-these-topics if the namespaces of the given topics have other topics, or can't be " +
      "listed. The command doesn't see other namespaces, and can't read a topic:// topic.",
      "--delete deletes nothing if a given topic is empty, because its name may be mistyped. The dead letter and " +
      "retry topics of a given topic may be empty.",
      "--delete deletes nothing unless it has read every message. A damaged entry prevents that. So does a " +
      "partition that was left out or added meanwhile, or a transaction that stays open for --timeout.",
      "--delete deletes nothing if a message lacks chunks, or has no claim check frame and is not older than its " +
      "topic's first frame. --unframed-until declares that such messages up to that time need no object.",
      "A dead letter or retry topic without any frame is judged by the first frame of its original topic."
    ]
  )),
  Command.withExamples([
    {
      command: "effect-pulsar claim orphans documents --store /var/lib/claims",
      description: "List the orphans, and delete nothing"
    },
    {
      command: "effect-pulsar claim orphans documents --store /var/lib/claims --older-than 7d --delete",
      description: "Delete those that are a week old"
    }
  ])
)
