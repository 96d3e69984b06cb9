/**
 * Ends a loop of `runToEnd` or `runBatchesToEnd`, and makes its report. A broker can say that a backlog is done, but not why the rest of
 * one doesn't come. So the loop also ends when the backlog has made no progress for `stopAfter.idle`.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Envelope } from "../../../Message.ts"
import type { PulsarError } from "../../../PulsarError.ts"
import type { LetterWriter } from "../../deadLetter/writer.ts"
import type { MessageDelivery } from "../../delivery/delivery.ts"
import type { LoopSource } from "../../order/loopSource.ts"
import type { MessageQueue } from "../../queue/messageQueue.ts"
import type { ConsumerSession } from "../../session/interfaces.ts"
import type { LeftBacklog, RunReport } from "../../toEnd.ts"
import type { Jobs, Loop, Work } from "../workerPool.ts"
import { countHalfDone, upToBegunBatches } from "./begunBatches.ts"
import { Goal } from "./goal.ts"
import { PartitionTally, Tally } from "./tally.ts"

export interface Settings {
  readonly idleMillis: number
  readonly timeMillis: number
  readonly drainMillis: number
  readonly messages: number
  readonly maxRedeliverCount: number | undefined
  readonly operationTimeout: Duration.Duration
}

interface Deps {
  readonly sessions: () => ReadonlyArray<ConsumerSession>
  readonly queue: MessageQueue
  readonly messageDelivery: Pick<MessageDelivery<unknown>, "holds" | "onSkipped"> & {
    readonly decodings: { readonly awaited: ReadonlyArray<Envelope> }
  }
  readonly letters: LetterWriter | undefined
  readonly source: LoopSource
  readonly now: () => number
}

const lookMillis = 50
/** The report's own requests must not keep a job far beyond its time. */
const reportLimit = Duration.seconds(2)

export class BacklogRun {
  private endedBy: RunReport["endedBy"] | undefined
  private readonly tally: Tally
  private readonly settings: Settings
  private readonly deps: Deps

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
    const tally = this.tally = new Tally(settings, deps.now)
    for (const session of deps.sessions()) {
      tally.partitions.set(session, new PartitionTally(new Goal(session, () => tally.progress())))
    }
    deps.source.onTaken = (message) => {
      tally.onTaken(message)
      if (tally.begun >= settings.messages) this.end("messages")
    }
  }

  /** The same jobs, which tell this run of their beginning and end. */
  watched<J, R>(jobs: Jobs<J, R>): Jobs<J, R> {
    const { tally } = this
    return {
      ...jobs,
      handler: (goOn, caller) => {
        const handle = jobs.handler(goOn, caller)
        return (job) => {
          tally.onJobBegun(job, jobs.messagesOf(job))
          return handle(job)
        }
      },
      giveBack: (job, why) => {
        if (why !== "failed") tally.onGivenBack(job)
        jobs.giveBack(job, why)
      },
      end: (job) => {
        tally.onJobEnded(job)
        jobs.end(job)
        if (this.endedBy !== undefined && !tally.hasJobs) this.wakeLoop()
      }
    }
  }

  /** Runs a loop, whose effect is `work`, until it ends by itself or one of the rules ends it. */
  run<R>(loop: Loop, work: Work<R>): Effect.Effect<RunReport, PulsarError, R> {
    const { deps: { messageDelivery: { onSkipped } }, tally } = this
    const noteSkipped = (message: Envelope) => tally.onAttemptEnded(message)
    return Effect.suspend(() => {
      tally.progress()
      onSkipped.add(noteSkipped)
      return Effect.raceAllFirst([this.watch(loop), this.stopInTime(loop), work])
    }).pipe(
      Effect.ensuring(Effect.sync(() => onSkipped.delete(noteSkipped))),
      Effect.andThen(this.report)
    )
  }

  // ---- ending the loop -----------------------------------------------------------------------------------------

  /** A topic that has left a pattern has no backlog any more. */
  private get open(): ReadonlyArray<PartitionTally> {
    const all = this.deps.sessions().flatMap((session) => this.tally.partitions.get(session) ?? [])
    for (const { goal } of all) goal.followMoves()
    return all.filter(({ goal }) => !goal.isDone)
  }

  private watch(loop: Loop): Effect.Effect<never> {
    const { deps: { now }, settings: { operationTimeout }, tally } = this
    return Effect.gen({ self: this }, function*() {
      while (true) {
        const { open } = this
        for (const partition of open) {
          const { goal } = partition
          goal.noteArrivals()
          if (!goal.isDue(now()) || (goal.isKnown && this.hasMore(partition))) continue
          yield* Effect.forkChild(goal.askAt(now(), operationTimeout), { startImmediately: true })
        }
        if (tally.isOverdue && this.awaitsPromise) tally.progress()
        if (open.length === 0) this.end("done")
        else if (tally.isOverdue && !this.hasWork(loop, open)) this.end("idle")
        // In an outage no worker looks for a message, so none would see the end.
        if (this.endedBy !== undefined && loop.hasOutage && !tally.hasJobs) loop.stopWithin(0)
        if (this.endedBy !== undefined) this.wakeLoop()
        yield* Effect.sleep(lookMillis)
      }
    })
  }

  /** A handler that began in the second half of the drain would often be interrupted. */
  private stopInTime(loop: Loop): Effect.Effect<never> {
    const { drainMillis, timeMillis } = this.settings
    return Effect.gen({ self: this }, function*() {
      yield* Effect.sleep(timeMillis)
      this.end("time")
      this.endedBy = "time"
      yield* Effect.sleep(drainMillis / 2)
      loop.stopWithin(drainMillis / 2)
      return yield* Effect.never
    })
  }

  private end(by: RunReport["endedBy"]): void {
    if (this.endedBy !== undefined) return
    const { deps: { letters, sessions, source }, tally } = this
    this.endedBy = by
    const wantsRetries = () => this.endedBy === "messages" && tally.hasAttemptsLeft && !tally.isOverdue
    // The rest of a batch may wait for a dead letter.
    const awaitsLetter = () => letters?.isWriting === true && !tally.isOverdue
    source.giveOnly({
      includes: upToBegunBatches(sessions(), tally.inHand),
      wantsRetries,
      isOver: () => !tally.hasJobs && !wantsRetries() && !awaitsLetter()
    })
    this.wakeLoop()
  }

  /** The wake-up waits, so that no handler starts inside the code that asks for it. */
  private wakeLoop(): void {
    queueMicrotask(() => this.deps.queue.wakeWatchers())
  }

  // ---- what the consumer itself knows --------------------------------------------------------------------------

  private hasQueued({ goal: { session }, isPassed }: PartitionTally): boolean {
    const { queue } = this.deps
    return !isPassed && queue.has(session) && !queue.isPassedOver(session)
  }

  /** Whether the partition's backlog is probably not through, so that the broker needn't be asked. */
  private hasMore(partition: PartitionTally): boolean {
    const { goal: { session }, isPassed, running } = partition
    return running > 0 || this.hasQueued(partition) ||
      (!isPassed && this.deps.queue.partOf(session).waitingMessages > 0)
  }

  /** Whether a message of the backlog is being handled or fetched, or waits for a worker that other messages keep busy. */
  private hasWork(loop: Loop, open: ReadonlyArray<PartitionTally>): boolean {
    const { deps: { messageDelivery: { decodings, holds } }, tally } = this
    if (tally.hasAwaitedJobs || decodings.awaited.some((message) => tally.isFresh(message))) return true
    if (open.some(({ goal, isPassed }) => !isPassed && goal.session.chunks.isReadingAgain)) return true
    if (loop.hasOutage || !loop.isBusy) return false
    return open.some((partition) => this.hasQueued(partition)) ||
      holds.places.kept.values().some(({ isOffered, message, part: { topic: { queue } } }) =>
        isOffered && (queue.isInRing || queue.isInLine) && tally.isFresh(message)
      )
  }

  /** Whether an attempt that counts for `maxRedeliverCount` waits for the promise that the last one has left. */
  private get awaitsPromise(): boolean {
    const { deps: { messageDelivery: { holds } }, tally } = this
    return tally.hasAttemptsLeft &&
      holds.places.held.values().some(({ awaitsPromise, message }) => awaitsPromise && tally.hasAttemptLeft(message))
  }

  // ---- the report ----------------------------------------------------------------------------------------------

  private readonly report: Effect.Effect<RunReport, PulsarError> = Effect.gen({ self: this }, function*() {
    const { deps: { letters, queue, sessions }, tally } = this
    if (letters !== undefined) yield* Effect.timeoutOption(letters.awaitWrites, reportLimit)
    const { open } = this
    for (const { goal } of open) goal.backlog = undefined
    const asked = Effect.forEach(open, ({ goal }) => Effect.ignore(goal.ask(reportLimit, true)), {
      concurrency: "unbounded"
    })
    yield* Effect.timeoutOption(asked, reportLimit)
    // A closed consumer has no sessions, which would look like no backlog.
    if (queue.closed !== undefined) return yield* queue.closed
    const left = this.open.map((partition): LeftBacklog => {
      const { backlog, session } = partition.goal
      return { topic: session.settings.topic, backlog, why: this.whyLeft(partition) }
    })
    const isDone = left.length === 0
    const limit = this.endedBy === undefined || this.endedBy === "done" ? "idle" : this.endedBy
    return {
      isDone,
      endedBy: isDone ? "done" : limit,
      handled: tally.handled,
      mayRepeat: countHalfDone(sessions()),
      left
    }
  })

  private whyLeft({ goal, goal: { session }, isFailing, isPassed }: PartitionTally): LeftBacklog["why"] {
    if (goal.backlog === undefined) return "unreachable"
    if (session.subscription.role.current === "passive") return "passive"
    if (isFailing) return "failing"
    if (goal.isReached) return "openTransaction"
    return this.endedBy === "idle" && (isPassed || !this.deps.queue.has(session)) ? "withheld" : "unread"
  }
}
