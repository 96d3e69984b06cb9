/**
 * Decides whether one loop may start a job of a topic. A topic is closed while it has `concurrencyPerTopic` jobs, and during a pause with
 * `scope: "topic"`. After such a pause it is *on trial*: it gets one job at a time, its *probe*, until one ends without asking for a pause.
 */
import type { Envelope } from "../../Message.ts"
import { DueQueue } from "../dueQueue.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { TopicQueue } from "../queue/topicQueue.ts"
import type { Timers } from "../timers.ts"
import type { StuckTopics } from "./stuckTopics.ts"

interface Trial {
  readonly topic: TopicQueue
  /** The end of the pause. Undefined once it has ended. */
  dueAt: number | undefined
  probe: unknown
  /** The messages of the probe. */
  probed?: ReadonlySet<Envelope> | undefined
  /** Whether the present probe has shown that the trial must go on. */
  goesOn: boolean
  /** Whether the topic's last job has ended quickly, as after a 429. It stays as it is during a probe. */
  isQuick: boolean
}

interface Job {
  readonly topics: ReadonlySet<TopicQueue>
  readonly since: number
}

const quickMillis = 1000

interface Settings {
  readonly concurrency: number
  readonly concurrencyPerTopic: number | undefined
}

interface Deps {
  readonly queue: MessageQueue
  readonly timers: Timers
  readonly wake: () => void
  readonly stuck: StuckTopics
}

export class TopicLimits {
  private readonly perTopic: number
  private readonly running = new Map<TopicQueue, number>()
  /** Each job that has begun while `isOn`. */
  private readonly jobs = new Map<unknown, Job>()
  private readonly trials = new Map<TopicQueue, Trial>()
  private readonly paused = new DueQueue<Trial>()
  /** Probes may hang, so those of all topics together get half of the workers. */
  private probesLeft: number
  /** Those after a quick job get a quarter even if that half is taken, so that the hanging ones don't stretch their pauses. */
  private quickProbesLeft: number
  /** The topics that wait for that, the longest first. */
  private readonly awaitingProbe = new Set<TopicQueue>()
  /** The topics of failed groups, until a group that they begin succeeds. */
  private readonly failing = new WeakSet<TopicQueue>()
  private readonly deps: Deps

  constructor({ concurrency, concurrencyPerTopic = Infinity }: Settings, deps: Deps) {
    this.perTopic = concurrencyPerTopic
    this.probesLeft = Math.ceil(concurrency / 2)
    this.quickProbesLeft = Math.max(1, concurrency >> 2)
    this.deps = deps
  }

  /** Whether the loop must ask about its jobs. */
  get isOn(): boolean {
    return this.perTopic !== Infinity || this.trials.size > 0
  }

  topicOf({ received }: Envelope): TopicQueue {
    return this.deps.queue.partOf(received.session).topic
  }

  /** A topic that is closed enters the ring of turns again when it opens. */
  isOpen(topic: TopicQueue): boolean {
    if (!this.isOn) return true
    if ((this.running.get(topic) ?? 0) >= this.perTopic) return false
    const trial = this.trials.get(topic)
    if (trial === undefined) return true
    if (trial.dueAt !== undefined || trial.probe !== undefined) return false
    const mayProbe = this.probesLeft > 0 || (trial.isQuick && this.quickProbesLeft > 0)
    if (!mayProbe) this.awaitingProbe.add(topic)
    return mayProbe
  }

  /** Whether a topic has a job, and no pause. */
  isAtWork(topic: TopicQueue): boolean {
    return this.running.has(topic) && !this.trials.has(topic)
  }

  /** Whether a message of a running job may have no further call, because its topic pauses, or is on trial with another job. */
  mustWait(message: Envelope): boolean {
    const trial = this.trials.size === 0 ? undefined : this.trials.get(this.topicOf(message))
    return trial !== undefined && (trial.dueAt !== undefined || trial.probed?.has(message) !== true)
  }

  /** Whether a topic shares no group with others. In a mixed group, a call that hangs or fails would count against all its topics. */
  private needsOwnGroup(topic: TopicQueue): boolean {
    return this.perTopic !== Infinity || (this.trials.size > 0 && this.trials.has(topic))
  }

  /** A topic that waits in line leaves the rest of its group to the next one. With a backlog, a failing topic would spoil many in that way. */
  areApart(first: Envelope, next: Envelope): boolean {
    if (first.received.session === next.received.session) return false
    const own = this.topicOf(first)
    const other = this.topicOf(next)
    return own !== other && (this.needsOwnGroup(own) || this.needsOwnGroup(other) ||
      (own.isInLine && (this.failing.has(own) || this.failing.has(other))))
  }

  onGroupCalled(messages: ReadonlyArray<Envelope>, hasSucceeded: boolean): void {
    if (hasSucceeded) this.failing.delete(this.topicOf(messages[0]))
    else for (const topic of this.topicsOf(messages)) this.failing.add(topic)
  }

  // ---- jobs ----------------------------------------------------------------------------------------------------

  /** Whether a job may start. A topic can close while its message is decoded, or its group collected. */
  admits(messages: ReadonlyArray<Envelope>): boolean {
    const topics = [...this.topicsOf(messages)]
    return topics.every((topic) => this.isOpen(topic) && (topics.length === 1 || !this.needsOwnGroup(topic)))
  }

  onJobBegun(job: unknown, messages: ReadonlyArray<Envelope>): void {
    const topics = this.topicsOf(messages)
    this.jobs.set(job, { topics, since: this.deps.timers.now })
    for (const topic of topics) {
      this.running.set(topic, (this.running.get(topic) ?? 0) + 1)
      const trial = this.trials.get(topic)
      if (trial === undefined) continue
      trial.probe = job
      trial.probed = new Set(messages)
      trial.goesOn = false
      this.probesLeft--
      if (trial.isQuick) this.quickProbesLeft--
    }
  }

  onJobEnded(job: unknown): void {
    const begun = this.jobs.size === 0 ? undefined : this.jobs.get(job)
    if (begun === undefined) return
    this.jobs.delete(job)
    for (const topic of begun.topics) {
      const left = this.running.get(topic)! - 1
      if (left === 0) this.running.delete(topic)
      else this.running.set(topic, left)
      const trial = this.trials.get(topic)
      if (trial !== undefined && trial.probe === job) this.onProbeEnded(trial)
      if (trial !== undefined && trial.probe === undefined) {
        trial.isQuick = this.deps.timers.now - begun.since < quickMillis
      }
      topic.enter()
    }
    this.deps.wake()
  }

  private onProbeEnded(trial: Trial): void {
    trial.probe = trial.probed = undefined
    this.probesLeft++
    if (trial.isQuick) this.quickProbesLeft++
    for (const waiting of this.awaitingProbe) waiting.enter()
    this.awaitingProbe.clear()
    if (!trial.goesOn) this.trials.delete(trial.topic)
  }

  private topicsOf(messages: ReadonlyArray<Envelope>): ReadonlySet<TopicQueue> {
    return new Set(messages.map((message) => this.topicOf(message)))
  }

  // ---- pauses --------------------------------------------------------------------------------------------------

  pause(message: Envelope, dueAt: number): void {
    const topic = this.topicOf(message)
    const trial = this.trials.getOrInsert(topic, {
      topic,
      dueAt: undefined,
      probe: undefined,
      goesOn: true,
      isQuick: false
    })
    // A topic whose messages have gone to a peer has none for a probe.
    const isStuck = () =>
      this.trials.get(topic) === trial && this.deps.queue.hasTopic(topic) &&
      (trial.dueAt ?? trial.probe ?? topic.hasMore) !== false
    this.deps.stuck.note(trial, message.received.session.settings.baseTopic, "paused", isStuck)
    trial.goesOn = true
    if (trial.dueAt !== undefined) this.paused.delete(trial, trial.dueAt)
    this.paused.add(trial, trial.dueAt = Math.max(dueAt, trial.dueAt ?? dueAt))
    this.deps.timers.setAt(this.endDue, trial.dueAt)
  }

  /** Called if a job says nothing about its topic: its message gets no call, or the option `retry` repeats it before `onFailure` is asked. */
  prolongTrial(message: Envelope): void {
    const trial = this.trials.size === 0 ? undefined : this.trials.get(this.topicOf(message))
    if (trial !== undefined) trial.goesOn = true
  }

  private readonly endDue = (now: number): void => {
    for (const trial of this.paused.takeDue(now)) {
      trial.dueAt = undefined
      if (this.deps.queue.hasTopic(trial.topic) || trial.probe !== undefined) trial.topic.enter()
      else this.trials.delete(trial.topic)
    }
    this.deps.timers.setAt(this.endDue, this.paused.nextDue)
    this.deps.wake()
  }

  /** Called when the loop's last handler has ended. */
  stop(): void {
    this.deps.timers.stop()
    this.trials.clear()
  }
}
