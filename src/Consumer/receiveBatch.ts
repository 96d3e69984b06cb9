/**
 * `consumer.receiveBatch`: messages gathered until there are enough of them, or bytes, or time has passed.
 *
 * Whatever ends it, a message is either in what it gives or back at the front of the queue.
 */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { undoOnFailure } from "../internal/undoOnFailure.ts"
import type { Message } from "../Message.ts"
import { invalidConfig, type PulsarError } from "../PulsarError.ts"
import type { ReceiveQueue } from "./delivery.ts"
import { terminatedError } from "./errors.ts"
import type { ReceiveBatchOptions } from "./options.ts"

interface Limits {
  readonly maxMessages: number
  readonly maxBytes: number
  readonly maxWait: Duration.Duration
}

/** With the defaults; or what can't be right. */
export const limitsOf = (options: ReceiveBatchOptions): Result.Result<Limits, string> => {
  const { maxBytes = 10 * 1024 * 1024, maxMessages = 100, maxWait = 100 } = options
  if (!(Number.isSafeInteger(maxMessages) && maxMessages > 0)) {
    return Result.fail(`maxMessages is ${maxMessages}; it must be a whole number above 0`)
  }
  if (!(Number.isSafeInteger(maxBytes) && maxBytes > 0)) {
    return Result.fail(`maxBytes is ${maxBytes}; it must be a whole number above 0`)
  }
  const wait = Duration.fromInput(maxWait)
  if (wait._tag === "None") return Result.fail("maxWait is not a duration")
  return Result.succeed({ maxBytes, maxMessages, maxWait: wait.value })
}

export const receiveBatch = <A>(
  from: ReceiveQueue<A>,
  options: ReceiveBatchOptions,
  topic: string
): Effect.Effect<ReadonlyArray<Message<A>>, PulsarError> => {
  const limits = limitsOf(options)
  if (limits._tag === "Failure") return Effect.fail(invalidConfig("receiveBatch", limits.failure, topic))
  return Effect.catchIf(
    gather(limits.success, from),
    Cause.isDone,
    () => Effect.fail(terminatedError("receiveBatch", topic))
  )
}

const gather = <A>(
  limits: Limits,
  from: ReceiveQueue<A>
): Effect.Effect<ReadonlyArray<Message<A>>, PulsarError | Cause.Done> =>
  Effect.suspend(() => {
    let gathered: Array<Message<A>> = []
    let given: ReadonlyArray<Message<A>> = []
    let bytes = 0
    let isOver = false

    const add = (messages: ReadonlyArray<Message<A>>): void => {
      for (let i = 0; i < messages.length; i++) {
        const size = messages[i].payload?.length ?? 0
        if (isOver || (gathered.length > 0 && bytes + size > limits.maxBytes)) {
          isOver = true
          return from.putBack(messages.slice(i))
        }
        gathered.push(messages[i])
        messages[i].received.setWaiting(true)
        bytes += size
      }
      isOver ||= gathered.length >= limits.maxMessages || bytes >= limits.maxBytes
    }

    const more: Effect.Effect<void, PulsarError | Cause.Done> = Effect.suspend(() =>
      isOver
        ? Effect.void
        : Effect.flatMap(from.take(limits.maxMessages - gathered.length, from.wholeOnly), (messages) => {
          add(messages)
          return more
        })
    )

    /** Ends the batch. Messages taken from here on are put back. */
    const end = (): ReadonlyArray<Message<A>> => {
      const all = gathered
      for (const message of all) message.received.setWaiting(false)
      isOver = true
      gathered = []
      return all
    }

    return Effect.timeoutOption(more, limits.maxWait).pipe(
      // The end of the topic comes again with the next call.
      Effect.catch((error) => gathered.length > 0 && Cause.isDone(error) ? Effect.void : Effect.fail(error)),
      Effect.map(() => given = end()),
      (batch) => undoOnFailure(batch, () => from.putBack([...given, ...end()]))
    )
  })
