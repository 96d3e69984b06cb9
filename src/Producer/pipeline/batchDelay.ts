/**
 * Decides how long the open batches of one producer wait for more messages.
 *
 * A caller that awaits each receipt sends its next message in the turn of the event loop in which that receipt arrives. If nothing else was
 * in flight, no second message will come, so that batch waits only for the end of the turn. Messages that come at their own pace rarely meet
 * such a turn, so they are still batched.
 */
import type { SharedTimer } from "../../Client/sessions/sharedTimer.ts"
import { callUserCode } from "../../internal/callUserCode.ts"

type Sessions = ReadonlySet<{ readonly pipeline: { readonly pendingMessages: number } }>

const haveOneMessage = (sessions: Sessions): boolean => {
  let count = 0
  for (const { pipeline } of sessions) if ((count += pipeline.pendingMessages) > 1) return false
  return true
}

export class BatchDelay {
  private readonly timer: SharedTimer
  /** The producer's sessions. Undefined if the application has chosen the delay, which is then always kept. */
  private readonly sessions: Sessions | undefined
  /** The batches of the present turn, while that is one with a lone receipt. */
  private ofThisTurn: Map<object, () => void> | undefined

  constructor(timer: SharedTimer, sessions?: Sessions) {
    this.timer = timer
    this.sessions = sessions
  }

  /** Called before a session with one message in flight passes a receipt to its caller. */
  onLoneReceipt(): void {
    if (this.ofThisTurn !== undefined || this.sessions === undefined || !haveOneMessage(this.sessions)) return
    const batches = this.ofThisTurn = new Map<object, () => void>()
    setImmediate(() => {
      this.ofThisTurn = undefined
      for (const send of batches.values()) callUserCode(send)
    })
  }

  /** Calls `send` once, at the latest when the delay is over. */
  start(session: object, send: () => void): void {
    if (this.ofThisTurn === undefined) this.timer.start(session, send)
    else this.ofThisTurn.set(session, send)
  }

  cancel(session: object): void {
    this.ofThisTurn?.delete(session)
    this.timer.cancel(session)
  }
}
