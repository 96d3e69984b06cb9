/**
 * What the handlers of a loop that ends by itself have done, and how long it still waits. Mutable, without an Effect runtime.
 *
 * Each kind of progress happens a limited number of times for a message, and messages after the backlog make none. So the loop can't wait
 * for ever, except for a handler.
 */
import type { Envelope } from "../../../Message.ts"
import { keyOf } from "../../../MessageId.ts"
import { type Session, stateOf } from "../../messages/deliveredEntry.ts"
import { State } from "../../messages/messageState.ts"
import type { Goal } from "./goal.ts"

interface Settings {
  readonly idleMillis: number
  readonly maxRedeliverCount: number | undefined
}

interface Failure {
  /** The redelivery count of the last attempt that has counted for `maxRedeliverCount`. */
  counted: number
  /** Whether the message is of the backlog, and not on its way to the dead letter or retry topic. */
  isLeft: boolean
}

export class PartitionTally {
  readonly goal: Goal
  /** How many messages of the backlog are with a handler. */
  running = 0
  /** Whether the message that was taken last is after the backlog, or has failed before. */
  isPassed = false
  /** The messages that have failed, until they are acknowledged. */
  readonly failures = new Map<string, Failure>()

  constructor(goal: Goal) {
    this.goal = goal
  }

  get isFailing(): boolean {
    return this.failures.values().some(({ isLeft }) => isLeft)
  }

  failureOf(message: Envelope): Failure | undefined {
    return this.failures.size === 0 ? undefined : this.failures.get(nameOf(message))
  }
}

interface Job {
  readonly messages: ReadonlyArray<Envelope>
  /** One item for each of its messages that is of the backlog. */
  readonly partitions: ReadonlyArray<PartitionTally>
  /** Whether it keeps the loop from being idle. Otherwise slow retries would do that for ever. */
  readonly isAwaited: boolean
  isGivenBack: boolean
}

const nameOf = ({ batchIndex, received }: Envelope): string => `${keyOf(received.entries[0])}:${batchIndex}`

/** The states in which a message was taken away from its handler, and so hasn't failed. */
const takenAway: ReadonlySet<State> = new Set([State.queued, State.outdated, State.void, State.withdrawn])

export class Tally {
  /** A partition that the consumer gets later has no backlog of the start. */
  readonly partitions = new Map<Session, PartitionTally>()
  handled = 0
  private started = 0
  private idleAt = 0
  /** The messages that were taken for their first attempt, and are in no job yet. */
  private readonly taken = new Set<Envelope>()
  private readonly jobs = new Map<unknown, Job>()
  /** The failed messages of the backlog that have a further attempt before they become dead letters. */
  private readonly withAttempts = new Set<Failure>()
  private readonly settings: Settings
  private readonly now: () => number

  constructor(settings: Settings, now: () => number) {
    this.settings = settings
    this.now = now
  }

  progress(afterMillis = 0): void {
    this.idleAt = Math.max(this.idleAt, this.now() + afterMillis + this.settings.idleMillis)
  }

  get isOverdue(): boolean {
    return this.now() >= this.idleAt
  }

  /** How many messages have begun their first attempt. */
  get begun(): number {
    return this.started + this.taken.size
  }

  get hasJobs(): boolean {
    return this.jobs.size > 0
  }

  get hasAwaitedJobs(): boolean {
    return this.jobs.values().some(({ isAwaited }) => isAwaited)
  }

  get hasAttemptsLeft(): boolean {
    return this.withAttempts.size > 0
  }

  /** The messages that workers have. */
  get inHand(): ReadonlyArray<Envelope> {
    return [...this.taken, ...this.jobs.values().flatMap(({ messages }) => messages)]
  }

  /** Whether a message is of the backlog, and hasn't failed. */
  isFresh(message: Envelope): boolean {
    const partition = this.partitions.get(message.received.session)
    return partition !== undefined && partition.goal.includes(message) && partition.failureOf(message) === undefined
  }

  hasAttemptLeft(message: Envelope): boolean {
    const failure = this.partitions.get(message.received.session)?.failureOf(message)
    return failure !== undefined && this.withAttempts.has(failure)
  }

  // ---- what the loop tells -------------------------------------------------------------------------------------

  onTaken(message: Envelope): void {
    const partition = this.partitions.get(message.received.session)
    const isRetry = partition?.failureOf(message) !== undefined
    if (partition !== undefined) partition.isPassed = isRetry || !partition.goal.includes(message)
    if (!isRetry) this.taken.add(message)
  }

  onJobBegun(job: unknown, messages: ReadonlyArray<Envelope>): void {
    // One job is collected at a time, so the other taken messages were skipped or given back.
    for (const message of messages) if (this.taken.has(message)) this.started++
    this.taken.clear()
    const partitions = messages.flatMap((message) => {
      const partition = this.partitions.get(message.received.session)
      return partition?.goal.includes(message) === true ? [partition] : []
    })
    for (const partition of partitions) partition.running++
    const isAwaited = partitions.length > 0 && (!this.isOverdue || messages.some((it) => this.isFresh(it)))
    this.jobs.set(job, { messages, partitions, isAwaited, isGivenBack: false })
  }

  /** Called if the job's handler is interrupted, which is no failure. */
  onGivenBack(job: unknown): void {
    const known = this.jobs.get(job)
    if (known !== undefined) known.isGivenBack = true
  }

  onJobEnded(job: unknown): void {
    const { isGivenBack, messages, partitions } = this.jobs.get(job)!
    this.jobs.delete(job)
    for (const partition of partitions) partition.running--
    for (const message of messages) {
      const isAcknowledged = stateOf(message) === State.acknowledged
      if (isAcknowledged) this.handled++
      if (isAcknowledged || !isGivenBack) this.onAttemptEnded(message)
    }
  }

  /** Also called for a message that gets no handler, because it is undecodable or incomplete. */
  onAttemptEnded(message: Envelope): void {
    const partition = this.partitions.get(message.received.session)
    const state = stateOf(message)
    if (partition === undefined || takenAway.has(state)) return
    if (state !== State.acknowledged) return this.onFailed(partition, message, state)
    const failure = partition.failureOf(message)
    if (failure !== undefined) {
      partition.failures.delete(nameOf(message))
      this.withAttempts.delete(failure)
    }
    if (!partition.goal.includes(message)) return
    partition.goal.onAcknowledged()
    this.progress()
  }

  private onFailed(partition: PartitionTally, message: Envelope, state: State): void {
    const { batchIndex, received, redeliveryCount } = message
    const { maxRedeliverCount = -1 } = this.settings
    const { failures, goal } = partition
    const isFirst = partition.failureOf(message) === undefined
    const failure = failures.getOrInsert(nameOf(message), { counted: -1, isLeft: false })
    if (!goal.includes(message)) return
    const isLetter = state === State.deadLettering || state === State.deadLetteringDetached
    const hasCounted = isLetter || state === State.nacked || state === State.redelivering ||
      received.countOf(batchIndex) > redeliveryCount
    const isNewAttempt = hasCounted && failure.counted < redeliveryCount && redeliveryCount <= maxRedeliverCount
    failure.isLeft = !isLetter
    if (isFirst || isNewAttempt) this.progress()
    if (isNewAttempt) failure.counted = redeliveryCount
    if (isLetter || redeliveryCount >= maxRedeliverCount) return void this.withAttempts.delete(failure)
    if (!isNewAttempt) return
    // The broker forgets the count at a close, so a job that didn't wait for these attempts would never make a dead letter.
    this.withAttempts.add(failure)
    this.progress(goal.session.settings.retryDelayOf(redeliveryCount))
  }
}
