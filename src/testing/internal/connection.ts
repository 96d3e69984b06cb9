/**
 * One client's connection: framing, the handshake, pings, and its producers and consumers. The commands themselves are
 * answered in requests.ts, producing.ts, consuming.ts, transacting.ts and scalable/commands.ts.
 */
import * as Frame from "../../Protocol/frame.ts"
import { FrameSplitter } from "../../Protocol/frameSplitter.ts"
import type { BaseCommand, BaseCommandInput, CommandConnect } from "../../Protocol/PulsarApiGenerated.js"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import type { Broker, BrokerConnection, ConsumerPlace, ProducerPlace } from "./broker.ts"
import type { ViolationKind } from "./consumer.ts"
import { codeOf, type ServerErrorName } from "./refusal.ts"
import { type Action, type CommandName, nameOf, noRequest, type ReceivedCommand } from "./script.ts"
import { Outbox, type Session, type Wire } from "./wire.ts"

const type = Frame.CommandType

/** Answers one kind of command. */
export type Handler = (connection: Connection, command: BaseCommand, received: Received) => void

/** A SEND's entry, decoded once. */
export interface Received {
  readonly body: Uint8Array | undefined
  readonly entry: ReturnType<typeof Frame.decodeEntry> | undefined
}

/** A PRODUCER or SUBSCRIBE that has no response yet. A close in the meantime cancels it. */
export interface Creation {
  isCancelled: boolean
  readonly cancel: () => void
}

export type Handlers = { readonly [Name in CommandName]?: Handler }

/** How long a client may take for its CONNECT, or for fresh credentials. */
const handshakeMillis = 30_000
/** How long a client that holds an exclusive producer or consumer has to answer a liveness ping. */
const livenessMillis = 5_000
/** How long commands for a producer that the broker closed are ignored. Later ones are an error. */
const recentMillis = 30_000

export class Connection implements BrokerConnection, Session {
  readonly id: number
  readonly broker: Broker
  readonly producers = new Map<number, ProducerPlace>()
  readonly consumers = new Map<number, ConsumerPlace>()
  readonly creating = new Map<string, Creation>()
  readonly wire: Wire
  clientInfo: CommandConnect | undefined
  private readonly handlers: Handlers
  private readonly recentlyClosed = new Map<number, number>()
  private readonly splitter: FrameSplitter
  private readonly outbox: Outbox
  private state: "Fresh" | "Connected" | "Closed" = "Fresh"
  private cancelDeadline: (() => void) | undefined
  private cancelKeepAlive: (() => void) | undefined
  private heard = true
  private liveness: Array<(alive: boolean) => void> = []
  private cancelLiveness: (() => void) | undefined
  private muted = false

  constructor(id: number, broker: Broker, wire: Wire, handlers: Handlers) {
    this.handlers = handlers
    this.id = id
    this.broker = broker
    this.wire = wire
    this.outbox = new Outbox(wire, broker.outgoing)
    // Subtract 4, because the broker's size limit covers the whole frame, while `FrameSplitter` excludes the four-byte size
    // field.
    this.splitter = new FrameSplitter(broker.options.maxMessageSize + Frame.frameOverhead - 4)
    this.cancelDeadline = broker.schedule(handshakeMillis, () => this.close())
  }

  get isOpen(): boolean {
    return this.state !== "Closed"
  }

  // ---- receiving

  receive(chunk: Uint8Array): void {
    const error = this.splitter.push(chunk, (frame) => this.onFrame(frame))
    if (error === undefined || !this.isOpen) return
    this.hangUp(error.kind === "TooLarge" ? "FrameTooLarge" : "MalformedFrame", error.message)
  }

  private onFrame(frame: Uint8Array): void {
    if (!this.isOpen) return
    const decoded = Frame.decodeFrame(frame)
    if (decoded._tag === "Failure") return this.hangUp("MalformedFrame", decoded.failure.message)
    const { body, command } = decoded.success
    this.heard = true
    // Any bytes from the client count as a sign of life.
    this.settleLiveness(true)
    const name = nameOf(command)
    if (name === undefined) return this.hangUp("UnknownCommand", `a command of type ${command.type}`)
    const entry = command.send == null ? undefined : Frame.decodeEntry(body)
    const received: Received = { body, entry }
    // An idle consumer asks for the topic's end with an empty ACK. It bypasses the log and the script, so that tests which
    // count or script acknowledgements see only real ones.
    if (command.ack?.messageId.length === 0 && !Object.hasOwn(command.ack, "requestId")) {
      return this.handle(name, command, received)
    }
    const logged = this.record(name, command, received)
    const action = this.broker.script.match(logged)
    if (action === undefined) this.handle(name, command, received)
    else this.act(action, logged, () => this.isOpen && this.handle(name, command, received))
    this.broker.onDone(name)
  }

  private record(name: CommandName, command: BaseCommand, { body, entry }: Received): ReceivedCommand {
    const decoded = entry?._tag === "Success" ? entry.success : undefined
    const logged: ReceivedCommand = {
      type: name,
      command,
      connection: this.id,
      at: this.broker.now(),
      metadata: decoded?.metadata,
      payloadSize: decoded?.payload.length ?? 0,
      body: this.broker.options.recordBodies && body !== undefined ? new Uint8Array(body) : undefined
    }
    this.broker.commands.push(logged)
    return logged
  }

  private act(action: Action, received: ReceivedCommand, handle: () => void): void {
    switch (action._tag) {
      case "Drop":
        return
      case "CloseSocket":
        return this.close()
      case "Delay":
        this.broker.schedule(action.millis, handle)
        return
      case "Reply": {
        // Remember the client's CONNECT even when a test's script, and not the broker, answers the handshake.
        this.clientInfo ??= received.command.connect ?? undefined
        const answers = action.answers(received)
        for (const answer of Array.isArray(answers) ? answers : [answers]) this.send(answer)
        return
      }
      case "Mute": {
        this.muted = true
        handle()
        this.muted = false
        return
      }
      case "Run": {
        this.clientInfo ??= received.command.connect ?? undefined
        const effect = action.run({ received, connection: this, handle })
        if (effect !== undefined) this.broker.fork(effect)
      }
    }
  }

  private handle(name: CommandName, command: BaseCommand, received: Received): void {
    if (command.connect != null) return this.onConnect(command.connect)
    if (command.authResponse != null) {
      return this.onAuthResponse(command.authResponse.response?.authMethodName, command.authResponse.response?.authData)
    }
    if (this.state !== "Connected") return this.hangUp("CommandBeforeConnect", name)
    if (command.ping != null) return this.send({ type: type.PONG, pong: {} })
    if (command.pong != null) return
    const handler = this.handlers[name]
    if (handler === undefined) return this.hangUp("UnknownCommand", name)
    handler(this, command, received)
    if (name !== "SEND") this.broker.cluster.scalable.lookForDrained()
  }

  // ---- handshake

  private onConnect(connect: CommandConnect): void {
    if (this.state === "Connected") return this.hangUp("SecondConnect", "a second CONNECT")
    this.clientInfo = connect
    this.admit(connect.authMethodName, connect.authData)
  }

  private onAuthResponse(method = "", data: Uint8Array = nothing): void {
    if (this.clientInfo === undefined) return this.hangUp("CommandBeforeConnect", "AUTH_RESPONSE")
    if (this.state === "Fresh") return this.admit(method, data)
    this.cancelDeadline?.()
    const refused = this.broker.authenticate(method, data)
    if (refused !== undefined) this.refuse(refused)
  }

  private admit(method: string, data: Uint8Array): void {
    const refused = this.broker.authenticate(method, data)
    if (refused !== undefined) return this.refuse(refused)
    this.admitted()
    const { maxMessageSize, serverVersion, topicWatchers } = this.broker.options
    const { scalableTopics, transactionCoordinators } = this.broker.cluster.options
    this.send({
      type: type.CONNECTED,
      connected: {
        serverVersion,
        protocolVersion: Math.min(this.clientInfo?.protocolVersion ?? 0, latestProtocol),
        maxMessageSize,
        featureFlags: {
          supportsTopicWatchers: topicWatchers,
          supportsGetPartitionedMetadataWithoutAutoCreation: true,
          ...(scalableTopics &&
            { supportsScalableTopics: true, supportsTcMetadataDiscovery: transactionCoordinators > 0 })
        }
      }
    })
  }

  private admitted(): void {
    if (this.state === "Connected") return
    this.state = "Connected"
    this.cancelDeadline?.()
    if (this.broker.options.keepAliveMillis > 0) this.keepAlive()
  }

  private refuse(message: string): void {
    this.sendError(noRequest, "AuthenticationError", message)
    this.close()
  }

  /** Sends an authentication challenge. The connection closes unless the client answers with credentials. */
  challenge(): void {
    this.send({
      type: type.AUTH_CHALLENGE,
      authChallenge: {
        serverVersion: this.broker.options.serverVersion,
        protocolVersion: latestProtocol,
        challenge: {
          authMethodName: this.clientInfo?.authMethodName ?? "token",
          authData: new TextEncoder().encode("PulsarAuthRefresh")
        }
      }
    })
    this.cancelDeadline?.()
    this.cancelDeadline = this.broker.schedule(handshakeMillis, () => this.close())
  }

  private keepAlive(): void {
    this.cancelKeepAlive = this.broker.schedule(this.broker.options.keepAliveMillis, () => {
      if (!this.heard) return this.hangUp("NoPong", "nothing was heard since the last ping")
      this.heard = false
      this.send({ type: type.PING, ping: {} })
      this.keepAlive()
    })
  }

  // ---- the methods that topics and subscriptions call

  checkLiveness(then: (alive: boolean) => void): void {
    if (!this.isOpen) return then(false)
    this.liveness.push(then)
    if (this.liveness.length > 1) return
    this.send({ type: type.PING, ping: {} })
    this.cancelLiveness = this.broker.schedule(livenessMillis, () => {
      this.hangUp("NoPong", "the holder of an exclusive place did not answer a ping")
    })
  }

  private settleLiveness(alive: boolean): void {
    if (this.liveness.length === 0) return
    this.cancelLiveness?.()
    this.cancelLiveness = undefined
    for (const then of this.liveness.splice(0)) then(alive)
  }

  producerClosed(producerId: number): void {
    this.producerFenced(producerId)
    this.recentlyClosed.set(producerId, this.broker.now() + recentMillis)
  }

  producerFenced(producerId: number): void {
    this.producers.delete(producerId)
    // Also drop a producer that still waits for exclusive access, without notifying its client.
    this.creating.delete(`producer ${producerId}`)
  }

  producerOpened(producerId: number): void {
    this.recentlyClosed.delete(producerId)
  }

  /** Whether the broker closed this producer so recently that the client may not know yet. */
  isRecentlyClosed(producerId: number): boolean {
    return (this.recentlyClosed.get(producerId) ?? -Infinity) > this.broker.now()
  }

  /** Registers a pending PRODUCER or SUBSCRIBE. Returns `undefined` if one with the same id is already pending. */
  begin(key: string, undo: () => void = () => {}): Creation | undefined {
    if (this.creating.has(key)) return undefined
    const creation: Creation = {
      isCancelled: false,
      cancel: () => {
        creation.isCancelled = true
        this.creating.delete(key)
        undo()
      }
    }
    this.creating.set(key, creation)
    return creation
  }

  consumerClosed(consumerId: number): void {
    this.consumers.delete(consumerId)
  }

  violation(kind: ViolationKind, message: string): void {
    this.broker.violations.push({ kind, message, connection: this.id, at: this.broker.now() })
  }

  /** Records a violation for which a real broker closes the connection, and closes it. */
  hangUp(kind: ViolationKind, message: string): void {
    this.violation(kind, message)
    this.close()
  }

  // ---- sending

  send(command: BaseCommandInput): void {
    if (!this.isOpen || this.muted) return
    // A CONNECTED that a script sends also completes the handshake.
    if (command.connected != null) this.admitted()
    if (isActivity(command)) this.broker.onActivity?.()
    this.outbox.push(Frame.encodeCommand(command))
  }

  sendEntry(command: BaseCommandInput, body: Uint8Array, messageIndex = 0, storedAt = 0): void {
    if (!this.isOpen || this.muted) return
    this.broker.onActivity?.()
    const head = Frame.encodeCommand(command)
    const extra = this.broker.options.brokerEntryMetadata && this.clientInfo?.featureFlags?.supportsBrokerEntryMetadata
      ? brokerEntryMetadata(messageIndex, storedAt)
      : nothing
    new DataView(head.buffer, head.byteOffset).setUint32(0, head.length - 4 + extra.length + body.length)
    this.outbox.push(head)
    this.outbox.push(extra)
    this.outbox.push(body)
  }

  sendBytes(bytes: Uint8Array): void {
    if (this.isOpen) this.outbox.push(bytes)
  }

  sendSuccess(requestId: RequestId): void {
    this.send({ type: type.SUCCESS, success: { requestId } })
  }

  sendError(requestId: RequestId, error: ServerErrorName | number, message: string): void {
    this.send({ type: type.ERROR, error: { requestId, error: codeOf(error), message } })
  }

  afterFlush(action: () => void): void {
    this.outbox.afterFlush(action)
  }

  flush(): void {
    this.outbox.flush()
  }

  /** Closes the connection gracefully: the client still receives the earlier writes. */
  close(): void {
    if (!this.isOpen) return
    this.outbox.flush()
    this.wire.end()
    this.closed()
  }

  /** Drops the connection abruptly. */
  destroy(): void {
    if (!this.isOpen) return
    this.wire.destroy()
    this.closed()
  }

  closed(): void {
    if (!this.isOpen) return
    this.state = "Closed"
    this.broker.onActivity?.()
    this.cancelDeadline?.()
    this.cancelKeepAlive?.()
    for (const creation of this.creating.values()) creation.cancel()
    this.broker.cluster.unwatch(this, undefined)
    this.broker.cluster.scalable.disconnected(this)
    this.broker.receipts.dropOf(this)
    for (const [id, { topic }] of this.producers) topic.removeProducer(this, id)
    for (const { consumer, subscription, topic } of this.consumers.values()) {
      topic.removeConsumer(subscription, consumer)
    }
    this.producers.clear()
    this.consumers.clear()
    this.broker.connections.delete(this.id)
    this.settleLiveness(false)
  }
}

type RequestId = NonNullable<BaseCommandInput["error"]>["requestId"]

/** The answers to an idle client's pings and checks don't count. */
const isActivity = (command: BaseCommandInput): boolean =>
  (command.sendReceipt ?? command.sendError ?? command.error ?? command.closeProducer ?? command.closeConsumer) != null

const latestProtocol = 21

const nothing = new Uint8Array()

const brokerEntryMetadata = (index: number, brokerTimestamp: number): Uint8Array => {
  const bytes = pulsar.proto.BrokerEntryMetadata.encode({ index, brokerTimestamp }).finish()
  const section = Buffer.alloc(6 + bytes.length)
  section.writeUInt16BE(0x0e02, 0)
  section.writeUInt32BE(bytes.length, 2)
  section.set(bytes, 6)
  return section
}
