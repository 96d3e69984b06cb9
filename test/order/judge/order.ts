/**
 * No handler starts before all earlier messages of its key have ended, or stand before it in the same group. The committed output of
 * `runTransactions` has each key in order too.
 *
 * If the only worker seeks to the start, nothing from before that call counts as ended, so every message must come again in its order.
 */
import type { Send } from "../draw/sends.ts"
import type { Attempt } from "../record.ts"
import { counts, type Facts, type Fault, hasEnded, isGoneBy, isOverBefore, isRewound, type Lane } from "./facts.ts"
import { isCopy } from "./handOvers.ts"

/** If the transactions of two copies conflict over a part of a batch, the rest comes again later. */
const mayBeInConflict = (facts: Facts, lane: Lane, { place }: Send) =>
  facts.history.loop === "runTransactions" && facts.history.batchIndexAck &&
  lane.attempts.some((it) => it.send.place === place - 1 && isCopy(facts, lane, it))

/** `runTransactions` writes a dead letter in the transaction that handles the rest of the batch, after that call. */
const isCondemnedBy = ({ history }: Facts, { calls }: Lane, send: Send, next: Attempt) =>
  history.loop === "runTransactions" &&
  calls.some(([it, ...others]) =>
    it.send === send && others.length === 0 && it.outcome === "failed" && isOverBefore(it, next) &&
    it.redeliveryCount >= (history.maxRedeliverCount ?? Infinity)
  )

export function* overtakings(facts: Facts, lane: Lane): Iterable<Fault> {
  const hasEndedBy = (send: Send, next: Attempt) =>
    lane.attempts.some((it) =>
      it.send === send && hasEnded(it) && it.start.tick < next.start.tick &&
      counts(facts.record, it, next.start.tick) &&
      // `overlaps.ts` judges a handler that has acknowledged, and still runs.
      (it.hasAcked === true || isOverBefore(it, next))
    ) || isGoneBy(facts, send, next.start.millis) || isCondemnedBy(facts, lane, send, next)

  for (const call of lane.calls) {
    for (const [at, attempt] of call.entries()) {
      const { send } = attempt
      const before = call.slice(0, at).map(({ send }) => send)
      if (before.some(({ place }) => place >= send.place)) {
        yield { text: `group: ${send.name} is out of order`, send, attempts: call }
      }
      const open = lane.sends.slice(0, send.place).find((it) =>
        !before.includes(it) && !hasEndedBy(it, attempt) && !mayBeInConflict(facts, lane, it)
      )
      if (open === undefined) continue
      yield { text: `overtaking: ${send.name} starts before ${open.name} has ended`, send: open, attempts: [attempt] }
    }
  }
}

export function* disorderedOutput(facts: Facts, lane: Lane): Iterable<Fault> {
  const committed = facts.record.output.flatMap((name) => lane.sends.find((send) => send.name === name) ?? [])
  /** After a rewind between a transaction's acknowledgement and its commit, the broker hides the message until the abort. */
  const wasHidden = (send: Send) => {
    const ended = lane.attempts.filter((it) => it.send === send && hasEnded(it))
    return mayBeInConflict(facts, lane, send) ||
      ended.slice(0, -1).some((it) => isRewound(facts, it, ended.at(-1)!.start.millis))
  }
  const send = committed.find(({ place }, i) => committed.slice(i).some((it) => it.place < place && !wasHidden(it)))
  if (send !== undefined) yield { text: `output: ${send.name} is committed before an earlier message`, send }
}
