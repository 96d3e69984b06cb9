/**
 * What a consumer does once its last loop has stopped, as at a shutdown: it asks its brokers for no more messages, and lets its peers have
 * those that it won't begin. It goes on as soon as anything waits for a message again.
 */
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { ConsumerSession } from "../session/interfaces.ts"
import type { Timers } from "../timers.ts"

/** How often the queued messages are given back. A close within this time returns them without raising their redelivery counts. */
const giveBackMillis = 200

interface Deps {
  readonly queue: MessageQueue
  readonly sessions: () => ReadonlyArray<ConsumerSession>
  readonly timers: Timers
  /** Whether a handler still runs. */
  readonly isBusy: () => boolean
}

export class Draining {
  private isOn = false
  /** Whether the broker can pass single messages on, and their counts decide nothing. */
  private readonly givesBack: boolean
  private readonly deps: Deps

  constructor(givesBack: boolean, deps: Deps) {
    this.givesBack = givesBack
    this.deps = deps
  }

  /** A non-persistent topic drops the messages for which it has no permit. */
  private get sessions(): ReadonlyArray<ConsumerSession> {
    return this.deps.sessions().filter(({ settings }) => settings.isPersistent)
  }

  begin(): void {
    const { isBusy, queue, timers } = this.deps
    if (this.isOn || queue.isAwaited || !isBusy()) return
    this.set(true)
    queue.onWanted = () => this.set(false)
    if (this.givesBack) timers.startIn(this.giveBack, giveBackMillis)
  }

  /** Called when the consumer closes, after its last handler. */
  close(): void {
    this.deps.timers.stop()
  }

  private set(isOn: boolean): void {
    this.isOn = isOn
    this.deps.queue.onWanted = undefined
    for (const { flow } of this.sessions) flow.permits.raise({ _tag: "Draining", isOn })
  }

  private readonly giveBack = (): void => {
    const { isBusy, queue, timers } = this.deps
    if (!this.isOn || !isBusy()) return
    for (const session of this.sessions) if (queue.has(session)) session.settling.giveBackQueued()
    timers.startIn(this.giveBack, giveBackMillis)
  }
}
