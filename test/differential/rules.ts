/** The differences from Java that are no fault of this client. Every other difference fails its history. */
import { readsCompacted } from "./history.ts"
import { type Circumstances, type Difference, isStoredBefore, type KeyDifference } from "./judge.ts"

export interface Rule {
  readonly name: string
  readonly reason: string
  readonly explains: (difference: Difference, circumstances: Circumstances) => boolean
}

const hasLastValue = ({ lastMessage, ours }: KeyDifference): boolean =>
  lastMessage !== undefined && ours === (lastMessage.value || undefined)

export const rules: ReadonlyArray<Rule> = [
  {
    name: "gone before it was read",
    reason: "The broker has deleted the message by now. Whether a client had fetched it before is a race.",
    explains: (it, { setup }) =>
      (it.kind === "missing" || it.kind === "extra") && !it.isReadable &&
      (it.observer === "reader" ||
        // Otherwise a broker deletes only what a consumer has acknowledged.
        (it.observer === "consumer" && (it.message.isDeleted || it.message.wasReset || readsCompacted(setup))))
  },
  {
    name: "skipped by the operator",
    reason:
      "A skip, expiry or reset has moved the subscription past the message. Whether a client had fetched it is a race.",
    explains: (it) =>
      it.observer === "consumer" && (it.kind === "missing" || it.kind === "extra") &&
      it.message.skippedOn.has(it.kind === "missing" ? "ours" : "java")
  },
  {
    name: "at least once",
    reason: "After a reconnect a consumer in doubt delivers a message again.",
    explains: (it, { hasReconnected }) => it.observer === "consumer" && it.kind === "twice" && hasReconnected
  },
  {
    name: "a reset brings everything",
    reason: "After a reset Java drops the messages before its last cumulative acknowledgement. We deliver them.",
    explains: (it, { setup }) =>
      it.observer === "consumer" && it.kind === "extra" && it.message.wasReset && setup.isCumulative
  },
  {
    name: "a reset brings the whole batch",
    reason:
      "On partitions, Java finishes a batch from its queue after a reset, and so acknowledges the entry. It loses the first part, which we deliver.",
    explains: (it, { setup }) =>
      it.observer === "consumer" && it.kind === "extra" && it.message.wasInOpenBatchOfJava && setup.partitions > 0
  },
  {
    name: "acknowledgements survive an outage",
    reason:
      "We repeat unconfirmed acknowledgements, and Java drops them. A reset in the outage that leaves the mark is invisible.",
    explains: (it) => it.observer === "consumer" && it.kind === "missing" && it.message.isAckedOverReset
  },
  {
    name: "the queue outlives a reset",
    reason: "Until it has subscribed again, a consumer delivers what it had fetched before the reset.",
    explains: (it) => it.observer === "consumer" && it.kind === "order" && it.message.wasReset
  },
  {
    name: "a compacted read goes back",
    reason:
      "After a trim, Pulsar 5.0.1 sends compacted messages that an operator had skipped, also to Java. They come late.",
    explains: (it, { setup }) =>
      it.observer === "consumer" && it.kind === "order" && readsCompacted(setup) && it.message.skippedOn.has("ours")
  },
  {
    name: "no stall on chunks",
    reason: "With a small queue Java stops for good after incomplete chunked messages. We go on.",
    explains: (it, { setup, stalledOnChunks }) =>
      it.kind === "extra" && stalledOnChunks.has(it.observer) && setup.queueSize < 10
  },
  {
    name: "Shared stops inside a chunked message",
    reason:
      "A broker delivers nothing new to a Shared subscription that lacks a message's first chunk, also not to Java.",
    explains: (it, { sent, setup }) =>
      it.observer === "consumer" && (it.kind === "missing" || it.kind === "extra") && setup.type === "shared" &&
      sent.some((split) =>
        split.part === it.message.part && split.splitOn.has(it.kind === "missing" ? "ours" : "java") &&
        isStoredBefore(split, it.message)
      )
  },
  {
    name: "no end behind an encrypted batch",
    reason:
      "A broker can't name the last message of a compacted topic that ends in an encrypted batch. Java fails too.",
    explains: (it) =>
      it.kind === "failure" &&
      [it.ours, it.java].every((error) => error?.includes("last entry of the compacted Ledger"))
  },
  {
    name: "Shared has no order",
    reason: "The broker holds back delayed messages, and redelivers in any order.",
    explains: (it, { setup }) => it.observer === "consumer" && it.kind === "order" && setup.type === "shared"
  },
  {
    name: "back for first chunks",
    reason: "Java's reader goes on after an id, and loses a chunked message that begins before it. Ours goes back.",
    explains: (it, { hasReconnected }) =>
      it.kind === "extra" && it.message.shape === "chunked" &&
      (it.observer === "resumed reader" || (it.observer === "reader" && hasReconnected))
  },
  {
    name: "a reader skips nothing",
    reason: "Java's reader loses the stored messages that a skip or expiry moves it past. Ours goes back.",
    explains: (it) => it.observer === "reader" && it.kind === "extra" && it.message.skippedOn.has("java-reader")
  },
  {
    name: "compacted messages outlive a trim",
    reason:
      "After a trim in an outage, Java's running reader sometimes misses compacted messages that its new reader gets. Ours has them.",
    explains: (it, { setup }) =>
      it.observer === "reader" && it.kind === "extra" && setup.readCompacted && it.isReadable &&
      it.message.precedesTrimInOutage
  },
  {
    name: "a view equals a new one",
    reason: "Java's running view keeps keys that a new view lacks. Ours agrees with Java's new view.",
    explains: (it) => it.observer === "view" && it.ours === it.javaNew
  },
  {
    name: "trimmed keys may stay",
    reason: "A running view has the last value of a key whose message the broker has trimmed since.",
    explains: (it) => it.observer === "view" && hasLastValue(it) && !it.isReadable
  },
  {
    name: "keys of a recreated topic may stay",
    reason:
      "A topic that is recreated before a view resubscribes looks trimmed. Java's running view keeps such keys too.",
    explains: (it, { sent }) =>
      it.observer === "view" && it.lastMessage === undefined &&
      sent.some(({ isDeleted, value }) => isDeleted && value === it.ours)
  },
  {
    name: "a trimmed tombstone is missed",
    reason: "Without a compacted message from before the trim, a running view keeps the key, as Java's does.",
    explains: (it) =>
      it.observer === "view" && it.ours === it.java && it.lastMessage !== undefined && !it.lastMessage.value &&
      !it.isReadable
  },
  {
    name: "a compacted tombstone is missed",
    reason:
      "A reread after a trim finds no tombstone that compaction has removed. The view keeps the key, and warns. Whether Java's read the tombstone in time is a race.",
    explains: (it, { sent, warnedOfKeptKeys }) =>
      it.observer === "view" && warnedOfKeptKeys && it.javaNew === undefined &&
      it.lastMessage?.precedesCompaction === true && !it.lastMessage.value &&
      sent.some(({ key, precedesTrimInOutage, value }) => key === it.key && value === it.ours && precedesTrimInOutage)
  },
  {
    name: "compaction damages",
    reason:
      "Compaction keeps only a message's last chunk, and can't look into an encrypted batch. A running view has read them whole.",
    explains: (it) =>
      it.observer === "view" && (hasLastValue(it) || it.ours === it.java) &&
      (it.lastMessage?.shape === "chunked" || it.lastMessage?.isEncrypted === true)
  },
  {
    name: "a reread misses a compacted chunked update",
    reason:
      "A reread reads the compacted topic, which has only the update's last chunk. The view keeps the older value, and warns. Java's doesn't reread.",
    explains: (it, { sent, warnedOfKeptKeys }) =>
      it.observer === "view" && warnedOfKeptKeys && it.javaNew === undefined &&
      it.lastMessage?.shape === "chunked" && it.lastMessage.precedesCompaction &&
      sent.some(({ key, value }) => key === it.key && value === it.ours)
  },
  {
    name: "a destroyed update is missed",
    reason:
      "A running view keeps an older value if the chunked update is compacted and trimmed in an outage. Whether Java's had the key by then is a race.",
    explains: (it, { hadOutage, sent }) =>
      it.observer === "view" && hadOutage && it.lastMessage?.shape === "chunked" && !it.isReadable &&
      it.java === undefined &&
      it.javaNew === undefined && sent.some(({ key, value }) => key === it.key && value === it.ours)
  }
]
