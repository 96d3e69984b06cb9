/** Only across a rewind does a key go back to a message that has ended. A repeat that fails holds its key as any other message does. */
import { endOf, type Facts, type Fault, hasEnded, isGoneBy, isRewound, type Lane, mayBeInterrupted } from "./facts.ts"
import { isAckedBySpared, isCopy } from "./handOvers.ts"

export function* needlessRepeats(facts: Facts, lane: Lane): Iterable<Fault> {
  // A success counts only with its commit, which a handler doesn't see. The output shows it.
  if (facts.history.loop === "runTransactions") return
  for (const [i, [next]] of lane.calls.entries()) {
    const previous = lane.calls[i - 1]
    if (previous === undefined) continue
    const attempts = [previous[0], next]
    // A worker that hasn't noticed its loss yet can follow its successor.
    if (attempts.some((it) => isRewound(facts, it, next.start.millis, previous[0].start.millis))) continue
    if (previous[0].isUnstoppable === true && mayBeInterrupted(facts, previous[0])) continue
    const hasCopy = () => attempts.some((it) => isCopy(facts, lane, it)) || isAckedBySpared(facts, next, previous[0])
    if (previous[0].worker !== next.worker && hasCopy()) continue

    const { send, send: { name, place } } = next
    const due = previous.find(({ outcome }) => outcome !== "ok" && outcome !== "dropped")
    if (place < (due?.send.place ?? previous.at(-1)!.send.place + 1)) {
      yield { text: `repeat: ${name} comes again for no reason`, send, attempts }
    }
    const open = previous.find(({ send, start }) =>
      send.place < place && !isGoneBy(facts, send, next.start.millis) &&
      !lane.attempts.some((it) => it.send === send && hasEnded(it) && endOf(it).tick > start.tick)
    )?.send
    if (open === undefined) continue
    yield {
      text: `overtaking: ${name} starts before the repeat of ${open.name} has ended`,
      send: open,
      attempts: [next]
    }
  }
}
