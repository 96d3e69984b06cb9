/**
 * Gathers the messages of one transaction. It cuts between entries only, because a broker acknowledges a batch as a whole.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { Envelope, Message } from "../../Message.ts"
import { keyOf } from "../../MessageId.ts"
import type { ReceiveQueue } from "../delivery.ts"
import type { DeliveredEntry } from "../session/deliveredEntry.ts"
import type { MessageQueue } from "../session/messageQueue.ts"

export interface Limits {
  readonly maxMessages: number
  readonly maxBytes: number
  readonly maxWaitMillis: number
  /** Whether this message's entry must not share a transaction. */
  readonly goesAlone: (message: Envelope) => boolean
}

/** The same text for all copies of an entry. */
export const entryKeyOf = ({ entries, topic }: DeliveredEntry): string => `${topic} ${keyOf(entries.at(-1)!)}`

/**
 * Waits for a message, then adds entries to `gathered` until a limit is reached. The caller owns `gathered`, also after a
 * failure or an interruption. Only one call may run at a time.
 */
export const gatherEntries = Effect.fnUntraced(function*<A>(
  gathered: Array<Message<A>>,
  incoming: ReceiveQueue<A>,
  queue: MessageQueue,
  limits: Limits
) {
  const clock = yield* Clock.Clock
  let bytes = 0
  const add = (messages: ReadonlyArray<Message<A>>) => {
    for (const message of messages) {
      gathered.push(message)
      bytes += message.payload?.length ?? 0
    }
    return Effect.void
  }
  while (gathered.length === 0) yield* Effect.flatMap(incoming.take(1, incoming.wholeOnly), add)
  const takeQueued = incoming.take(1, incoming.wholeOnly, { isOver: () => true }).pipe(
    Effect.flatMap(add),
    Effect.catchIf(Cause.isDone, () => Effect.void)
  )
  const isAlone = limits.goesAlone(gathered[0])
  const until = monotonicMillis(clock) + limits.maxWaitMillis
  while (true) {
    const next = queue.peek()
    if (next?.received !== gathered.at(-1)!.received) {
      if (isAlone || gathered.length >= limits.maxMessages || bytes >= limits.maxBytes) return
      if (next !== undefined && limits.goesAlone(next)) return
    }
    if (next !== undefined) {
      yield* takeQueued
      continue
    }
    const left = until - monotonicMillis(clock)
    if (left <= 0 || queue.ending !== undefined) return
    yield* Effect.timeoutOption(queue.changed, left)
  }
})

/** Leaves out the messages that are settled or come again anyway, and second copies of an entry. */
export const openOnce = <M extends Envelope>(messages: ReadonlyArray<M>): Array<M> => {
  const keys = new Set<string>()
  const isFirstCopy = new Map<DeliveredEntry, boolean>()
  return messages.filter(({ batchIndex, received }) => {
    if (received.isHandled(batchIndex) || received.session.comesAgain(received)) return false
    if (!isFirstCopy.has(received)) {
      const key = entryKeyOf(received)
      isFirstCopy.set(received, !keys.has(key))
      keys.add(key)
    }
    return isFirstCopy.get(received)
  })
}
