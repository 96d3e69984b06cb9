/**
 * A key is in one call at a time. `handOvers.ts` has the exceptions for two workers.
 *
 * One worker has only this exception: it retries messages beside their calls that have met the ack timeout. If a late call lacks some of the
 * retried messages, its own must stand before them in the retry.
 */
import { timeLimitMillis } from "../draw/setUp.ts"
import type { Attempt } from "../record.ts"
import { type Call, type Facts, type Fault, isOverBefore, type Lane } from "./facts.ts"
import { isCopy, mayOutlast } from "./handOvers.ts"

const isAmong = (some: Call, all: Call) => some.every(({ send }) => all.some((it) => it.send === send))

const mayShareKey = (facts: Facts, lane: Lane, call: Call, other: Call) => {
  const [first] = call
  // Of two copies, the one that started first may be the one that runs on.
  const isOutrun = ({ send }: Attempt) =>
    lane.attempts.some((it) =>
      it.send === send && it.worker === first.worker && it.start.tick < first.start.tick && isCopy(facts, lane, it)
    )
  return other.every((it) => mayOutlast(facts, it, first)) || call.every((it) => mayOutlast(facts, it, other[0])) ||
    [...call, ...other].some((it) => isCopy(facts, lane, it)) || other.some(isOutrun)
}

export function* overlaps(facts: Facts, lane: Lane): Iterable<Fault> {
  for (const [i, call] of lane.calls.entries()) {
    const [first] = call
    const { send } = call.at(-1)!
    const running = lane.calls.slice(0, i).filter(([it]) => !isOverBefore(it, first))
    const late = running.filter(([{ start }]) =>
      facts.history.timeLimit === "ackTimeout" && first.start.millis - start.millis > timeLimitMillis / 2
    )
    const ownLate = late.flat().filter(({ worker }) => worker === first.worker)
    const isRetryBeside = (other: Call) =>
      send.place <= other.at(-1)!.send.place || (isAmong(other, call) && isAmong(call, ownLate))
    for (const other of running) {
      const [it] = other
      if (
        it.worker === first.worker
          ? late.includes(other) && isRetryBeside(other)
          : mayShareKey(facts, lane, call, other)
      ) {
        continue
      }
      yield {
        text: `overlap: ${send.name} starts while ${it.send.name} runs on ${it.worker}`,
        send,
        attempts: [it, first]
      }
    }
  }
}
