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
}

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
  /** The topics of each job that has begun while `isOn`. */
  private readonly jobs = new Map<unknown, ReadonlySet<TopicQueue>>()
  private readonly trials = new Map<TopicQueue, Trial>()
  private readonly paused = new DueQueue<Trial>()
  /** Probes may hang, so those of all topics together get half of the workers. */
  private probesLeft: number
  /** The topics that wait for that, the longest first. */
  private readonly awaitingProbe = new Set<TopicQueue>()
  private readonly deps: Deps

  constructor({ concurrency, concurrencyPerTopic = Infinity }: Settings, deps: Deps) {
    this.perTopic = concurrencyPerTopic
    this.probesLeft = Math.ceil(concurrency / 2)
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
    if (this.probesLeft === 0) this.awaitingProbe.add(topic)
    return this.probesLeft > 0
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

  areApart(first: Envelope, next: Envelope): boolean {
    if (!this.isOn) return false
    const topics = [this.topicOf(first), this.topicOf(next)]
    return topics[0] !== topics[1] && topics.some((topic) => this.needsOwnGroup(topic))
  }

  // ---- jobs ----------------------------------------------------------------------------------------------------

  /** Whether a job may start. A topic can close while its message is decoded, or its group collected. */
  admits(messages: ReadonlyArray<Envelope>): boolean {
    const topics = [...this.topicsOf(messages)]
    return topics.every((topic) => this.isOpen(topic) && (topics.length === 1 || !this.needsOwnGroup(topic)))
  }

  onJobBegun(job: unknown, messages: ReadonlyArray<Envelope>): void {
    const topics = this.topicsOf(messages)
    this.jobs.set(job, topics)
    for (const topic of topics) {
      this.running.set(topic, (this.running.get(topic) ?? 0) + 1)
      const trial = this.trials.get(topic)
      if (trial === undefined) continue
      trial.probe = job
      trial.probed = new Set(messages)
      trial.goesOn = false
      this.probesLeft--
    }
  }

  onJobEnded(job: unknown): void {
    const topics = this.jobs.size === 0 ? undefined : this.jobs.get(job)
    if (topics === undefined) return
    this.jobs.delete(job)
    for (const topic of topics) {
      const left = this.running.get(topic)! - 1
      if (left === 0) this.running.delete(topic)
      else this.running.set(topic, left)
      if (this.trials.get(topic)?.probe === job) this.onProbeEnded(topic)
      topic.enter()
    }
    this.deps.wake()
  }

  private onProbeEnded(topic: TopicQueue): void {
    const trial = this.trials.get(topic)!
    trial.probe = trial.probed = undefined
    this.probesLeft++
    for (const waiting of this.awaitingProbe) waiting.enter()
    this.awaitingProbe.clear()
    if (!trial.goesOn) this.trials.delete(topic)
  }

  private topicsOf(messages: ReadonlyArray<Envelope>): ReadonlySet<TopicQueue> {
    return new Set(messages.map((message) => this.topicOf(message)))
  }

  // ---- pauses --------------------------------------------------------------------------------------------------

  pause(message: Envelope, dueAt: number): void {
    const topic = this.topicOf(message)
    const trial = this.trials.getOrInsert(topic, { topic, dueAt: undefined, probe: undefined, goesOn: true })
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

  /** Called for a failure that says nothing yet about its topic, because the option `retry` repeats it before `onFailure` is asked. */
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
