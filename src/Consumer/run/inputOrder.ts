/**
 * Keeps the order of `runTransactions` on Exclusive and Failover when an earlier transaction was never ended.
 *
 * The broker withholds the messages that an open transaction has acknowledged, and delivers the later ones. After a crash
 * it does so until the transaction expires. Waiting costs little, because that transaction holds back its output as long.
 */
import * as Effect from "effect/Effect"
import { askTwice } from "../../Client/inquiry/answer.ts"
import { before, comparePositions, type EntryId } from "../../MessageId.ts"
import type { Internals } from "../../PulsarClient.ts"
import { timeToLiveOf } from "../../Transaction/commands.ts"
import { logWarning } from "../../Warnings/log.ts"
import type { Session } from "../messages/deliveredEntry.ts"
import type { ConsumerSession } from "../session/interfaces.ts"

/** The time between two looks grows from the shortest to the longest. A running consumer ends its commit much sooner. */
const shortestPauseMillis = 250
const longestPauseMillis = 5000
const warnAfterMillis = 1000
/** How late a broker may abort an expired transaction. */
const expiryMarginMillis = 5000

interface Deps {
  readonly internals: Internals
  readonly timeoutMillis: number
  readonly now: () => number
}

/** A wait for the entries after this mark-delete position. */
interface Wait {
  readonly mark: EntryId
  readonly since: number
  /** Whether the last look ended after the limit. Only a look that began after it shows what the broker still withholds. */
  isOverdue: boolean
  stage: "begun" | "reported" | "givenUp"
}

export class InputOrder {
  private readonly deps: Deps
  /** The other transaction's time to live is unknown. It usually comes from the same program, so take this loop's. */
  private readonly limitMillis: number
  /** For each session, the last epoch whose messages may be handled. */
  private readonly cleared = new WeakMap<Session, number>()
  private readonly waits = new WeakMap<Session, Wait>()

  constructor(deps: Deps) {
    this.deps = deps
    this.limitMillis = timeToLiveOf(deps.timeoutMillis, deps.internals.operationTimeout) + expiryMarginMillis
  }

  /**
   * Call it before handling messages of these sessions. Where the broker withholds earlier messages, or can't be asked for lack
   * of a connection, the session's messages become outdated and come again later. The other sessions go on meanwhile.
   */
  keep(sessions: ReadonlySet<Session>): Effect.Effect<void> {
    const unchecked = [...sessions].filter((session) => !session.position.isCurrent(this.cleared.get(session)))
    return Effect.forEach(unchecked as Array<ConsumerSession>, this.check, { concurrency: "unbounded", discard: true })
  }

  private readonly check = Effect.fnUntraced({ self: this }, function*(this: InputOrder, session: ConsumerSession) {
    const { inquiry: { firstArrived }, position, position: { epoch }, settings, state } = session
    if (firstArrived === undefined || !settings.singleActive) return
    const pause = yield* this.pauseFor(session, firstArrived)
    if (!position.isCurrent(epoch)) return
    if (pause !== undefined) session.settling.redeliverAfter(pause)
    else if (state.connection === undefined) session.settling.redeliverAfter(0)
    else this.cleared.set(session, epoch)
  })

  /** The milliseconds until the next look for withheld messages. Undefined if the session may go on. */
  private readonly pauseFor = Effect.fnUntraced({ self: this }, function*(
    this: InputOrder,
    session: ConsumerSession,
    first: EntryId
  ) {
    const answer = yield* Effect.result(askTwice(session.inquiry.markBeforeWithheld(first)))
    const unknown = answer._tag === "Failure" ? answer.failure : undefined
    const known = this.waits.get(session)
    // Without an answer any earlier message may be withheld, so the session waits and asks again.
    const mark = answer._tag === "Success" ? answer.success : session.subscription.markAtStart ?? before(first)
    if (mark === undefined) return undefined
    const wait: Wait = known !== undefined && comparePositions(known.mark, mark) === 0
      ? known
      : { mark, since: this.deps.now(), isOverdue: false, stage: "begun" }
    this.waits.set(session, wait)
    const waited = this.deps.now() - wait.since
    const stage = wait.isOverdue || unknown?.isFinal === true
      ? "givenUp"
      : waited >= warnAfterMillis
      ? "reported"
      : "begun"
    wait.isOverdue = waited >= this.limitMillis
    if (stage !== wait.stage) {
      wait.stage = stage
      const { topic } = session.settings
      yield* logWarning(
        "transaction_holds_messages",
        topic,
        unknown !== undefined
          ? `${topic}: the broker doesn't say whether an open transaction holds earlier messages (${unknown.error.reason.message}); ` +
            (stage === "reported" ? "runTransactions asks again, to keep the order" : "later ones may overtake them")
          : stage === "reported"
          ? `${topic}: an open transaction holds earlier messages, as after a crash; runTransactions waits up to ` +
            `${Math.ceil(this.limitMillis / 1000)} s for them, to keep the order`
          : `${topic}: the broker still withholds earlier messages, so later ones overtake them; ` +
            "look for an open transaction with effect-pulsar transactions"
      )
    }
    return stage === "givenUp"
      ? undefined
      : wait.isOverdue
      ? 0
      : Math.min(longestPauseMillis, Math.max(shortestPauseMillis, waited / 4))
  })
}
