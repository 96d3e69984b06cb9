/**
 * One test broker: its connections, script, log of received commands and settings. Topics belong to the cluster. The
 * broker uses the clock that it is given, and has no timers of its own.
 */
import type * as Effect from "effect/Effect"
import * as Redacted from "effect/Redacted"
import { CommandType } from "../../Protocol/frame.ts"
import type { BaseCommandInput, CommandConnect } from "../../Protocol/PulsarApiGenerated.js"
import { makeLog } from "./boundedLog.ts"
import type { Cluster } from "./cluster.ts"
import type { Consumer, Link, ViolationKind } from "./consumer.ts"
import { codeOf, type Refusal, refusal } from "./refusal.ts"
import { isSegmentName, scalableNameOf, type Urls } from "./scalable/segments.ts"
import { type CommandName, noRequest, type ReceivedCommand, Script, type ScriptConnection } from "./script.ts"
import type { Subscription } from "./subscription.ts"
import type { Producer, Topic } from "./topic.ts"
import type { OutgoingMode, Wire } from "./wire.ts"

export interface BrokerOptions {
  readonly maxMessageSize: number
  readonly serverVersion: string
  readonly listeners: ReadonlyArray<string>
  readonly encryptionRequired: boolean
  readonly keepAliveMillis: number
  readonly topicWatchers: boolean
  readonly brokerEntryMetadata: boolean
  readonly proxyThroughServiceUrl: boolean
  readonly recordBodies: boolean
  readonly logLimit: number
}

/** The Effect services that a test broker uses. */
export interface BrokerRuntime {
  readonly now: () => number
  /** Schedules a callback on the broker's clock. The returned function cancels it. */
  readonly schedule: (millis: number, run: () => void) => () => void
  readonly fork: (effect: Effect.Effect<unknown, unknown>) => void
}

/** A protocol violation by a client. */
export interface Violation {
  /** The rule that the client broke. */
  readonly kind: ViolationKind
  /** The details of the violation. */
  readonly message: string
  /** The id of the client's connection. */
  readonly connection: number
  /** The time of the violation, in milliseconds of the Effect clock. */
  readonly at: number
}

/** Where a lookup of a topic is redirected. */
export interface Redirect extends Urls {
  readonly authoritative: boolean
}

export interface ProducerPlace {
  readonly producer: Producer
  readonly topic: Topic
  /** Whether a send has reached the sealed segment, so that the producer is about to be closed. */
  isFenced?: boolean
}

export interface ConsumerPlace {
  readonly consumer: Consumer
  readonly subscription: Subscription
  readonly topic: Topic
}

/** The part of a connection that the broker and the test operations use. */
export interface BrokerConnection extends Omit<Link, "sendEntry">, ScriptConnection {
  readonly producers: ReadonlyMap<number, ProducerPlace>
  readonly consumers: ReadonlyMap<number, ConsumerPlace>
  readonly clientInfo: CommandConnect | undefined
  readonly wire: Wire
  challenge(): void
  flush(): void
  destroy(): void
}

interface HeldReceipt {
  readonly connection: Pick<Link, "send">
  readonly topic: Topic
  readonly command: BaseCommandInput
  readonly stored: () => void
  /** The commands that are sent after this receipt, because they must not overtake it. */
  readonly followers?: Array<BaseCommandInput>
}

/** The send receipts that a test withholds. A message without its receipt counts as not yet persisted. */
class Receipts {
  private readonly held: Array<HeldReceipt> = []
  private withheld: ((topic: string) => boolean) | undefined

  withhold(topic: string | undefined): void {
    this.withheld = topic === undefined
      ? () => true
      : (name) => name === topic || (isSegmentName(name) && scalableNameOf(name) === topic)
  }

  get waiting(): number {
    return this.held.length
  }

  send(receipt: HeldReceipt): void {
    if (this.withheld?.(receipt.topic.name) === true) {
      this.held.push({ ...receipt, followers: [] })
    } else {
      receipt.stored()
      receipt.connection.send(receipt.command)
    }
  }

  /** Sends a command after the withheld receipts of a topic and connection. */
  sendBehind(connection: Pick<Link, "send">, topic: Topic, command: BaseCommandInput): void {
    const last = this.held.findLast((receipt) => receipt.connection === connection && receipt.topic === topic)
    if (last === undefined) connection.send(command)
    else last.followers?.push(command)
  }

  /** Sends the oldest `count` withheld receipts. Without `count` it sends all of them, and stops withholding. */
  release(count: number | undefined): void {
    if (count === undefined) this.withheld = undefined
    for (const { command, connection, followers = [], stored } of this.held.splice(0, count ?? this.held.length)) {
      stored()
      for (const one of [command, ...followers]) connection.send(one)
    }
  }

  dropOf(connection: BrokerConnection): void {
    for (let i = this.held.length - 1; i >= 0; i--) {
      if (this.held[i].connection === connection) this.held.splice(i, 1)[0].stored()
    }
  }
}

const closeProducerCommand = (producerId: number, assignedBrokerServiceUrl?: string): BaseCommandInput => ({
  type: CommandType.CLOSE_PRODUCER,
  closeProducer: { producerId, requestId: noRequest, assignedBrokerServiceUrl }
})

const closeConsumerCommand = (consumerId: number, assignedBrokerServiceUrl?: string): BaseCommandInput => ({
  type: CommandType.CLOSE_CONSUMER,
  closeConsumer: { consumerId, requestId: noRequest, assignedBrokerServiceUrl }
})

interface Watch {
  readonly type: CommandName
  readonly check: () => boolean
}

export class Broker {
  readonly cluster: Cluster
  readonly options: BrokerOptions
  readonly now: () => number
  readonly schedule: BrokerRuntime["schedule"]
  readonly fork: BrokerRuntime["fork"]
  readonly script = new Script()
  readonly receipts = new Receipts()
  readonly connections = new Map<number, BrokerConnection>()
  readonly outgoing: OutgoingMode = { pieceSize: undefined, isHeld: false }
  readonly redirects = new Map<string, Redirect>()
  serviceUrl = ""
  tlsServiceUrl: string | undefined
  token: Redacted.Redacted | undefined
  /** The number of connections accepted, which is also the id of the newest. */
  connectionsSoFar = 0
  isReading = true
  /** A broker that is down refuses connections. */
  isUp = true
  /** Called when the broker sends a message, a receipt, an error or a close, and when a connection ends. */
  onActivity: (() => void) | undefined
  readonly commands
  readonly violations
  private readonly watches = new Set<Watch>()

  constructor(cluster: Cluster, options: BrokerOptions, runtime: BrokerRuntime) {
    this.cluster = cluster
    this.options = options
    this.now = runtime.now
    this.schedule = runtime.schedule
    this.fork = runtime.fork
    this.commands = makeLog<ReceivedCommand>(options.logLimit)
    this.violations = makeLog<Violation>(options.logLimit)
  }

  /** Runs the watchers of a command type, after the synchronous part of such a command has been handled. */
  onDone(type: CommandName): void {
    for (const watch of this.watches) if (watch.type === type && watch.check()) this.watches.delete(watch)
  }

  /** Calls `check` now and after each handled command of this type, until it returns `true`. */
  watch(type: CommandName, check: () => boolean): () => void {
    if (check()) return () => {}
    const watch: Watch = { type, check }
    this.watches.add(watch)
    return () => this.watches.delete(watch)
  }

  /** Checks credentials. Returns the reason for rejecting them, or undefined if they are valid. */
  authenticate(method: string, data: Uint8Array): string | undefined {
    if (this.token === undefined) return undefined
    if (method !== "token") return `Unsupported authentication method: [${method === "" ? "none" : method}]`
    return new TextDecoder().decode(data) === Redacted.value(this.token) ? undefined : "Unable to authenticate"
  }

  /** The topic that a PRODUCER or SUBSCRIBE names, if this broker has it or may create it. */
  topicFor(name: string, mayCreate: boolean): Topic | Refusal {
    const full = this.cluster.resolve(name)
    if (typeof full !== "string" && full.error === codeOf("InvalidTopicName")) return full
    if (typeof full !== "string" || this.redirects.has(full)) {
      const message = `Namespace bundle for topic (${name}) not served by this instance. Please redo the lookup.`
      return refusal("ServiceNotReady", message)
    }
    return this.cluster.topic(full, mayCreate && this.cluster.mayCreate(full)) ??
      refusal("TopicNotFound", `Topic ${full} does not exist`)
  }

  /**
   * Answers a PRODUCER or SUBSCRIBE for a migrated topic with the new cluster's address and a CLOSE. The request itself
   * gets no response. A real broker serves subscriptions with a backlog until the topic is unloaded, but TestBroker
   * doesn't.
   */
  sendAway(link: Pick<BrokerConnection, "send">, kind: "producer" | "consumer", id: number, topic: string): boolean {
    const name = this.cluster.resolve(topic)
    const to = typeof name === "string" ? this.cluster.migrated.get(name) : undefined
    if (to === undefined) return false
    this.sayMigrated(link, kind, id, to)
    link.send(kind === "producer" ? closeProducerCommand(id) : closeConsumerCommand(id))
    return true
  }

  private sayMigrated(link: Pick<BrokerConnection, "send">, kind: "producer" | "consumer", id: number, to: Urls): void {
    link.send({
      type: CommandType.TOPIC_MIGRATED,
      topicMigrated: {
        resourceId: id,
        resourceType: kind === "producer" ? 0 : 1,
        brokerServiceUrl: to.url,
        brokerServiceUrlTls: to.tlsUrl
      }
    })
  }

  // ---- commands that the broker initiates

  /** Tells a client that its producer is closed, and forgets it. */
  closeProducer(connection: BrokerConnection, id: number, assignedUrl: string | undefined): void {
    const place = connection.producers.get(id)
    if (place === undefined) return
    connection.send(closeProducerCommand(id, assignedUrl))
    connection.producerClosed(id)
    place.topic.removeProducer(connection, id)
  }

  closeConsumer(connection: BrokerConnection, id: number, assignedUrl: string | undefined): void {
    const place = connection.consumers.get(id)
    if (place === undefined) return
    this.sayConsumerClosed(connection, id, assignedUrl)
    place.topic.removeConsumer(place.subscription, place.consumer)
  }

  sayConsumerClosed(
    connection: Pick<BrokerConnection, "send" | "consumerClosed">,
    id: number,
    assignedUrl?: string
  ): void {
    connection.send(closeConsumerCommand(id, assignedUrl))
    connection.consumerClosed(id)
  }

  /** Tells a topic's producers that they are closed. The caller removes them from the topic. */
  private sayProducersClosed(topic: Topic, assignedUrl?: string): void {
    // Producers that wait for exclusive access are not notified (seen on 4.0.8).
    for (const { id, link } of topic.producers.values()) {
      link.send(closeProducerCommand(id, assignedUrl))
      link.producerClosed(id)
    }
  }

  unload(topic: Topic, assignedUrl: string | undefined): void {
    this.sayProducersClosed(topic, assignedUrl)
    for (const { id, link } of topic.consumers) this.sayConsumerClosed(link, id, assignedUrl)
    topic.reload()
  }

  migrate(topic: Topic, to: Urls): void {
    this.cluster.migrated.set(topic.name, to)
    for (const { id, link } of topic.producers.values()) this.sayMigrated(link, "producer", id, to)
    for (const { id, link } of topic.consumers) this.sayMigrated(link, "consumer", id, to)
    this.unload(topic, undefined)
  }

  terminate(topic: Topic): void {
    this.sayProducersClosed(topic)
    topic.terminate()
  }

  /** Terminates a segment. Producers that it doesn't close find out when they send. */
  seal(topic: Topic, closesProducers: boolean): void {
    if (closesProducers) { for (const { id, link } of topic.producers.values()) this.closeSealed(link, id, topic) }
    topic.terminate()
  }

  /** A real broker confirms every stored entry before it closes the producer, and clients rely on that. */
  closeSealed(link: Pick<Link, "send" | "producerClosed">, producerId: number, topic: Topic): void {
    this.receipts.sendBehind(link, topic, closeProducerCommand(producerId))
    link.producerClosed(producerId)
  }

  /** Closes a segment's clients, and deletes its entries. */
  discard(topic: Topic): void {
    this.unload(topic, undefined)
    this.cluster.drop(topic.name)
  }
}
