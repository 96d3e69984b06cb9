/**
 * One connection to a broker: the handshake, pending requests, keep-alive, and the dispatch of incoming commands.
 *
 * The connection lives as long as its scope: acquiring it connects and completes the handshake, and closing the scope
 * closes the socket. It never reconnects. Its users are notified once when it is lost, and get a new one from the pool.
 *
 * Dispatch is synchronous plain code. Frames that handlers write are collected, and sent as one write at the end of the
 * microtask.
 */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import type * as Socket from "effect/socket/Socket"
import type * as Auth from "../../Auth.ts"
import { callUserCode } from "../../internal/callUserCode.ts"
import { Completion } from "../../internal/completion.ts"
import { type ReadTarget, readTargets } from "../../internal/readTargets.ts"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import * as Frame from "../../Protocol/frame.ts"
import { FrameSplitter } from "../../Protocol/frameSplitter.ts"
import type { BaseCommand, BaseCommandInput } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import * as PulsarError from "../../PulsarError.ts"
import { type TlsOptions, Transport } from "../../Transport.ts"
import { tlsOf } from "../../Transport/tlsOf.ts"
import * as ServiceUrl from "../lookup/serviceUrl.ts"
import type { SchemasByRest } from "../rest/schemas.ts"
import { explainRefusal } from "../segments/scalableTopics.ts"
import type { CloseRequests } from "../sessions/closeRequests.ts"
import * as Errors from "./connectionErrors.ts"
import { Credentials } from "./credentials.ts"
import { Handlers } from "./handlers.ts"
import { Outbox } from "./outbox.ts"
import { type Answer, answerTypeOf, readAnswer, type Request } from "./requests.ts"
import * as ServerError from "./serverError.ts"

/** The protocol version that this client announces in CONNECT. */
const protocolVersion = 21
/**
 * The first protocol version with the schema type AutoConsume. An older broker closes the connection when it sees that
 * type.
 */
const autoConsumeSince = 21
/** The first protocol version with ACK_RESPONSE. */
const ackReceiptsSince = 17

/** From this size on, an entry counts towards `largeBytes`. */
export const largeEntryBytes = 64 * 1024

/** The address, credentials and timeouts for connecting to one broker. */
export interface ConnectionOptions {
  readonly address: ServiceUrl.HostPort
  readonly tls: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined
  readonly auth: Auth.Auth
  /** The broker behind a proxy, as `host:port`; absent without one. */
  readonly proxyToBroker: string | undefined
  readonly connectTimeout: Duration.Duration
  readonly operationTimeout: Duration.Duration
  readonly keepAliveInterval: Duration.Duration
  readonly clientVersion: string
  /** Shared by all connections of a client. */
  readonly closeRequests: CloseRequests
  /** With an `http://` or `https://` service URL: where `getSchema` asks first. */
  readonly schemasByRest?: SchemasByRest | undefined
  /** Called once, when the connection is lost or closed. */
  readonly onLost: () => void
}

type OnAnswer = (exit: Exit.Exit<BaseCommand, PulsarError.PulsarError>) => void

interface PendingRequest {
  readonly operation: string
  readonly topic: string | undefined
  /** The command type of a successful response. */
  readonly answer: number
  readonly onAnswer: OnAnswer
  /** Whether the broker has queued this request (WaitForExclusive). The request then has no timeout. */
  queued: boolean
}

/**
 * The feature flags sent in CONNECT. With `supportsAuthRefresh` the broker may ask for fresh credentials by
 * AUTH_CHALLENGE.
 */
const clientFeatures = {
  supportsAuthRefresh: true,
  supportsBrokerEntryMetadata: true,
  supportsPartialProducer: true
}
/** A timer may fire before received bytes are read. Wait this much longer before declaring the peer silent. */
const silenceGraceMillis = 100
/** How long a peer may stay silent after the ping that follows a pause of the process. */
const recheckMillis = 1000
/** How long a closing connection waits for the socket to accept the frames that are still queued. */
const drainMillis = 1000
/** The frame size limit for a topic list. Brokers send a list as one frame, regardless of their message size limit. */
const maxTopicListBytes = 128 * 1024 * 1024
const topicLists: ReadonlySet<number> = new Set([
  Frame.CommandType.GET_TOPICS_OF_NAMESPACE_RESPONSE,
  Frame.CommandType.WATCH_TOPIC_LIST_SUCCESS,
  Frame.CommandType.WATCH_SCALABLE_TOPICS_UPDATE
])
/** The time window in which rejected lookups are counted against `maxRejectedLookups`. */
const rejectedWindowMillis = 60_000

/** A connection to a broker. Its `state` only moves forward: Handshaking, Ready, Lost. */
export class Connection implements ReadTarget {
  readonly options: ConnectionOptions
  /** The connection's name in errors and logs: `host:port`, plus the target broker if the host is a proxy. */
  readonly name: string
  /** The broker's maximum message size in bytes, from its handshake. */
  maxMessageSize: number = Frame.defaultMaxMessageSize
  serverVersion = ""
  /** Whether the broker supports ack receipts. An older broker doesn't respond to acknowledgements. */
  confirmsAcks = false
  knowsAutoConsume = false
  /** Whether the broker supports watching a namespace's topic list. */
  watchesTopics = false
  /** Whether the broker can report a missing topic in response to a partition metadata request. */
  reportsMissingTopics = false
  knowsScalableTopics = false
  /** Whether the broker can name the transaction coordinators of scalable topics. */
  knowsScalableCoordinators = false
  state: "Handshaking" | "Ready" | "Lost" = "Handshaking"
  /** The error that ended the connection, once it is lost. */
  lost: PulsarError.PulsarError | undefined
  /**
   * Completes when the broker is known to have closed its end of the lost connection, so that no more of its commands can arrive.
   * `SessionState` finds that out, and not for every connection.
   */
  readonly dropped = new Completion()
  /**
   * A handler sets this during a socket read to make the read loop yield afterwards. Application fibers then run before
   * the next read.
   */
  yieldsAfterRead = false
  /** The bytes of the large entries that have arrived, or that the broker has answered. */
  largeBytes = 0

  readonly handlers = new Handlers((command) => this.onCommand(command))
  readonly outbox: Outbox
  readonly splitter = new FrameSplitter()
  private readonly requests = new Map<number, PendingRequest>()
  /** The ids of unanswered topic list requests, including abandoned ones: their large responses may still arrive. */
  private readonly awaitedLists = new Set<number>()
  private readonly handshake = new Completion<void, PulsarError.PulsarError>()
  private readonly runFork: <A, E>(effect: Effect.Effect<A, E>) => Fiber.Fiber<A, E>
  private readonly scope: Scope.Closeable
  private nextRequestId = 0
  private reads = 0
  private pongs = 0
  /** One for each unanswered ping, the oldest first. */
  private readonly pings: Array<Completion<void, PulsarError.PulsarError>> = []
  private rejectedLookups = 0
  private rejectedSince = -Infinity
  readonly credentials: Credentials
  /** The current step of the handshake, which a timeout error names. */
  private stage: "dial" | "credentials" | "answer" = "dial"

  constructor(
    options: ConnectionOptions,
    scope: Scope.Closeable,
    runFork: Connection["runFork"]
  ) {
    this.options = options
    this.credentials = new Credentials(options.auth)
    this.scope = scope
    this.runFork = runFork
    this.outbox = new Outbox(runFork, (cause) => this.die(Errors.lost(this.name, "writing failed", cause)))
    this.name = ServiceUrl.format(options.address) +
      (options.proxyToBroker === undefined ? "" : ` (proxy to ${options.proxyToBroker || "any broker"})`)
  }

  send(command: BaseCommandInput): void {
    this.outbox.write(Frame.encodeCommand(command))
  }

  /** Sends a command later, unless the connection is lost by then. */
  sendAfter(millis: number, command: BaseCommandInput): void {
    if (millis === 0 || this.state === "Lost") return this.send(command)
    this.runFork(Effect.forkIn(Effect.map(Effect.sleep(millis), () => this.send(command)), this.scope))
  }

  // ---- requests ------------------------------------------------------------------------------------------------

  /**
   * Sends a request and waits for the response with the same request id. Fails with the broker's error, after the
   * timeout, or as soon as the connection is lost. A late response is ignored.
   */
  request(
    operation: string,
    topic: string | undefined,
    command: (requestId: number) => Request,
    timeout: Duration.Duration = this.options.operationTimeout
  ): Effect.Effect<BaseCommand, PulsarError.PulsarError> {
    return Effect.suspend(() => {
      let requestId: number | undefined
      const answer = Effect.callback<BaseCommand, PulsarError.PulsarError>((resume) => {
        if (this.lost !== undefined) return resume(Effect.fail(this.lost))
        const asked = this.ask(operation, topic, command, resume)
        requestId = asked
        return Effect.sync(() => this.forget(asked))
      })
      const deadline: Effect.Effect<never, PulsarError.PulsarError> = Effect.flatMap(
        Effect.sleep(timeout),
        () =>
          requestId !== undefined && this.requests.get(requestId)?.queued === true
            ? Effect.never
            : Effect.fail(Errors.unanswered(operation, topic, timeout))
      )
      return Effect.catch(Effect.raceFirst(answer, deadline), (error) => Effect.flip(explainRefusal(this, error)))
    })
  }

  /**
   * The callback form of `request`, without a timeout. The connection must not be lost. `onAnswer` is called at most
   * once: with the response, the broker's error, or the loss of the connection. Call `forget` to stop waiting.
   */
  ask(
    operation: string,
    topic: string | undefined,
    command: (requestId: number) => Request,
    onAnswer: OnAnswer
  ): number {
    const requestId = this.takeRequestId()
    const message = command(requestId)
    const answer = answerTypeOf(message)
    this.requests.set(requestId, { operation, topic, answer, onAnswer, queued: false })
    if (topicLists.has(answer)) {
      this.awaitedLists.add(requestId)
      this.limitFrames()
    }
    this.send(message)
    return requestId
  }

  private limitFrames(): void {
    const forLists = this.awaitedLists.size > 0 ? maxTopicListBytes : 0
    this.splitter.limit = Math.max(this.maxMessageSize + Frame.frameOverhead, forLists)
  }

  /** Stops waiting for a request. A later response to it is ignored. */
  forget(requestId: number): void {
    this.requests.delete(requestId)
  }

  /** Allocates a request id without registering a pending request, for commands whose response is ignored. */
  takeRequestId(): number {
    return this.nextRequestId++
  }

  private onAnswer({ objection, requestId }: Answer, command: BaseCommand): void {
    if (this.awaitedLists.delete(requestId)) this.limitFrames()
    const pending = this.requests.get(requestId)
    // No pending request: it timed out, was interrupted, or was a CLOSE whose response nobody awaits.
    if (pending === undefined) return
    if (objection === "queued") {
      pending.queued = true
      return
    }
    if (objection !== undefined) {
      this.requests.delete(requestId)
      const reason = ServerError.toReason(objection.error, this.credentials.hideIn(objection.message))
      return callUserCode(() => pending.onAnswer(Exit.fail(PulsarError.make(pending.operation, reason, pending.topic))))
    }
    if (command.type !== pending.answer) {
      // A response of the wrong type lacks the fields that the caller reads, so treat it as a protocol error.
      return this.die(
        Errors.nonsense(this.name, `${pending.operation} was answered by a command of type ${command.type}`)
      )
    }
    this.requests.delete(requestId)
    callUserCode(() => pending.onAnswer(Exit.succeed(command)))
  }

  /** The number of requests without an answer. */
  get pendingRequests(): number {
    return this.requests.size
  }

  /**
   * Counts a lookup that the broker rejected or left unanswered. After too many within a minute the connection is
   * closed, because a new one may reach a less loaded broker.
   */
  lookupRejected(limit: number, now: number): void {
    if (now - this.rejectedSince >= rejectedWindowMillis) {
      this.rejectedSince = now
      this.rejectedLookups = 0
    }
    if (++this.rejectedLookups >= limit) {
      this.die(Errors.lost(this.name, "too many lookups were turned down"))
    }
  }

  // ---- reading -------------------------------------------------------------------------------------------------

  get room(): Uint8Array | undefined {
    return this.splitter.room
  }

  /** Splits the bytes of one socket read into frames, and dispatches them. Returns whether the next read may follow at once. */
  onRead(chunks: ReadonlyArray<Uint8Array>): boolean {
    this.reads++
    try {
      for (const chunk of chunks) {
        const error = this.splitter.push(chunk, this.onFrame)
        if (error !== undefined) this.die(Errors.notFrames(this.name, error))
        if (this.state === "Lost") return false
      }
      this.handlers.onReadEnd()
    } catch (defect) {
      this.onDefect(defect)
    }
    return this.state !== "Lost" && !this.yieldsAfterRead
  }

  /** Reading should never throw. If it does, the connection fails, so that it doesn't stall silently. */
  onDefect(defect: unknown): void {
    this.die(Errors.lost(this.name, `a handler failed: ${defect}`, defect))
  }

  /** Returns a large frame's buffer for reuse. The caller must have copied its bytes, and keep no view of them. */
  recycle(view: Pick<Uint8Array, "buffer">): void {
    this.splitter.recycle(view)
  }

  private readonly onFrame = (frame: Uint8Array): void => {
    if (this.state === "Lost") return
    if (frame.length >= largeEntryBytes) this.largeBytes += frame.length
    const decoded = Frame.decodeFrame(frame)
    if (decoded._tag === "Failure") return this.die(Errors.nonsense(this.name, decoded.failure.message))
    const { body, command } = decoded.success
    if (command.type === Frame.CommandType.SEND_ERROR) {
      Object.assign(command.sendError!, { message: this.credentials.hideIn(command.sendError!.message) })
    }
    this.handlers.dispatch(command, body)
  }

  /** Handles a command that is addressed to the connection itself, not to a producer or consumer. */
  private onCommand(command: BaseCommand): void {
    switch (command.type) {
      case Frame.CommandType.PING:
        return this.send({ type: Frame.CommandType.PONG, pong: {} })
      case Frame.CommandType.PONG:
        this.pongs++
        return this.pings.shift()?.resolve(Exit.void)
      case Frame.CommandType.CONNECTED: {
        const connected = command.connected!
        // If the broker reports no maximum message size, keep the protocol's old fixed default.
        if (connected.maxMessageSize > 0) this.maxMessageSize = connected.maxMessageSize
        this.limitFrames()
        this.serverVersion = connected.serverVersion
        this.knowsAutoConsume = connected.protocolVersion >= autoConsumeSince
        this.confirmsAcks = connected.protocolVersion >= ackReceiptsSince
        this.reportsMissingTopics = connected.featureFlags?.supportsGetPartitionedMetadataWithoutAutoCreation === true
        this.watchesTopics = connected.featureFlags?.supportsTopicWatchers === true
        this.knowsScalableTopics = connected.featureFlags?.supportsScalableTopics === true
        this.knowsScalableCoordinators = connected.featureFlags?.supportsTcMetadataDiscovery === true
        this.state = "Ready"
        this.handshake.resolve(Exit.void)
        return
      }
      case Frame.CommandType.AUTH_CHALLENGE:
        return this.onChallenge()
      case Frame.CommandType.ERROR: {
        const { error, message, requestId } = command.error!
        const isGreeting = this.state === "Handshaking"
        // An error that answers no request explains why the broker is about to close the connection.
        if (isGreeting || Uint64.isMax(requestId)) {
          const reason = this.credentials.refused(ServerError.toReason(error, this.credentials.hideIn(message)))
          return this.die(PulsarError.make(isGreeting ? "connect" : "connection", reason))
        }
        return this.onAnswer({ requestId: Uint64.toNumber(requestId), objection: { error, message } }, command)
      }
      default: {
        const answer = readAnswer(command)
        if (answer !== undefined) {
          // A watch hears its first answer like all later ones, so that none overtakes it.
          this.handlers.watches.get(answer.requestId)?.onUpdate(command, answer.objection)
          return this.onAnswer(answer, command)
        }
        // Ignore a command from a newer protocol version, or a response to a request that this client never sends.
        this.runFork(Effect.logDebug(`ignoring a command of type ${command.type} from ${this.name}`))
      }
    }
  }

  // ---- handshake, credentials, keep-alive ------------------------------------------------------------------------

  /** Sends CONNECT and waits for CONNECTED. No other frame is written before CONNECT. */
  greet(writer: Socket.Writer): Effect.Effect<void, PulsarError.PulsarError> {
    const { clientVersion, proxyToBroker } = this.options
    this.stage = "credentials"
    return Effect.flatMap(this.credentials.show, (credentials) => {
      this.stage = "answer"
      if (this.state !== "Lost") this.outbox.open(writer)
      this.send({
        type: Frame.CommandType.CONNECT,
        connect: {
          clientVersion,
          protocolVersion,
          featureFlags: clientFeatures,
          ...credentials,
          proxyToBrokerUrl: proxyToBroker
        }
      })
      return this.handshake.await
    })
  }

  private onChallenge(): void {
    const renewed = this.credentials.renew()
    if (renewed === undefined) return
    const answer = Effect.match(renewed, {
      onSuccess: (response) =>
        this.send({
          type: Frame.CommandType.AUTH_RESPONSE,
          authResponse: { clientVersion: this.options.clientVersion, protocolVersion, response }
        }),
      onFailure: (error) => this.die(error)
    })
    // Fork into the connection's scope, so that a hanging credential supplier ends with the connection.
    this.runFork(Effect.forkIn(answer, this.scope))
  }

  /** Builds the error for `connectTimeout`, naming the handshake step that was in progress. */
  timedOut(): PulsarError.PulsarError {
    const what = {
      dial: `${this.name} could not be reached`,
      credentials: `there were no credentials for ${this.name}`,
      answer: `${this.name} did not answer the handshake`
    }[this.stage]
    return Errors.timedOut("connect", what, this.options.connectTimeout)
  }

  /**
   * Sends a ping once per keep-alive interval, and closes the connection if nothing has arrived since the previous
   * ping. So a silent peer is detected after one to two intervals.
   */
  readonly keepAlive: Effect.Effect<void> = Effect.gen({ self: this }, function*() {
    const intervalMillis = Duration.toMillis(this.options.keepAliveInterval)
    yield* Effect.sleep(intervalMillis)
    while (this.state !== "Lost") {
      this.ping()
      yield* this.requireTrafficWithin(intervalMillis, "after a ping")
    }
  })

  /**
   * Tests the connection after the process was frozen: a broker or a router may have dropped it without a reset. Old
   * bytes may still wait in the socket, so only the answer to a new ping proves that the connection is alive.
   */
  recheck(): void {
    const test = Effect.gen({ self: this }, function*() {
      yield* Effect.sleep(silenceGraceMillis)
      const { pongs } = this
      this.ping()
      while (this.state !== "Lost" && this.pongs === pongs) {
        yield* this.requireTrafficWithin(recheckMillis, "after a pause of this process")
      }
    })
    this.runFork(Effect.forkIn(test, this.scope))
  }

  /** Sends a ping. The returned effect waits for its answer. */
  ping(): Effect.Effect<void, PulsarError.PulsarError> {
    if (this.lost !== undefined) return Effect.fail(this.lost)
    const pong = new Completion<void, PulsarError.PulsarError>()
    this.pings.push(pong)
    this.send({ type: Frame.CommandType.PING, ping: {} })
    return pong.await
  }

  /**
   * A time limit that a slow network can't use up. When it ends, the broker has had all earlier commands for at least half of
   * `millis`, and all that it sent in that time has arrived.
   */
  waitOnBroker(millis: number): Effect.Effect<void, PulsarError.PulsarError> {
    const half = Effect.flatMap(
      Effect.sleep(millis / 2),
      () => withTimeLimit(this.ping(), this.options.operationTimeout, "ping", undefined)
    )
    return Effect.andThen(half, half)
  }

  /**
   * Waits for the given time, and closes the connection if no bytes have arrived meanwhile. On a narrow link a ping waits behind a
   * large entry, so it is also enough that the peer takes more of that.
   */
  private requireTrafficWithin(millis: number, occasion: string): Effect.Effect<void> {
    const { outbox: { accepted, isInLargePart }, reads } = this
    return Effect.gen({ self: this }, function*() {
      yield* Effect.sleep(millis)
      if (isInLargePart && this.outbox.accepted > accepted) return
      if (this.reads === reads) yield* Effect.sleep(silenceGraceMillis)
      if (this.reads === reads) this.die(Errors.lost(this.name, `no sign of life for ${millis} ms ${occasion}`))
    })
  }

  /**
   * Ends the connection with an error: fails all requests, notifies all handlers, closes the socket. The first error
   * wins.
   */
  die(error: PulsarError.PulsarError): void {
    if (this.end(error)) this.runFork(Scope.close(this.scope, Exit.void))
  }

  /**
   * Closes the connection in order, as its scope's finalizer. It notifies all handlers before tearing anything down,
   * and then flushes the queued frames if the peer accepts them in time.
   */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    const writeRest = this.outbox.close()
    this.end(Errors.closed(this.name))
    return writeRest === undefined ? Effect.void : Effect.ignore(Effect.raceFirst(writeRest, Effect.sleep(drainMillis)))
  })

  private end(error: PulsarError.PulsarError): boolean {
    if (this.state === "Lost") return false
    this.state = "Lost"
    this.lost = error
    this.outbox.close()
    // Remove the connection from the pool before notifying anyone: a notified session may ask the pool for one at once.
    this.options.onLost()
    this.handshake.resolve(Effect.fail(error))
    for (const { onAnswer } of this.requests.values()) callUserCode(() => onAnswer(Exit.fail(error)))
    this.requests.clear()
    for (const pong of this.pings.splice(0)) pong.resolve(Effect.fail(error))
    this.handlers.onConnectionLost(error)
    return true
  }
}

/**
 * Connects, completes the handshake, and keeps the connection alive until the scope closes or the peer is lost. Fails
 * with a `ConnectionError`, a `CertificateError`, an `AuthenticationError`, an `InvalidConfigError` for unusable TLS
 * settings, or a `TimeoutError`.
 */
export const make = Effect.fnUntraced(function*(
  options: ConnectionOptions
): Effect.fn.Return<Connection, PulsarError.PulsarError, Scope.Scope | Transport> {
  const transport = yield* Transport
  const context = yield* Effect.context<never>()
  // Use a child scope, so that a lost connection closes its socket at once and not when its last user releases it.
  const scope = yield* Scope.fork(yield* Effect.scope, "sequential")
  const connection = new Connection(options, scope, Effect.runForkWith(context))
  yield* Scope.addFinalizer(scope, connection.close)

  const open = Effect.gen(function*() {
    const socket = yield* transport.connect({ ...options.address, tls: yield* tlsOf(options.tls) })
    const reader = yield* Effect.mapError(
      socket.reader,
      (error) => Errors.ofSocket(connection.name, error)
    )
    readTargets.set(reader.pull, connection)
    const writer = yield* socket.writer
    const read = Effect.gen(function*() {
      while (connection.state !== "Lost") {
        const chunks = yield* reader.pull
        connection.onRead(chunks as ReadonlyArray<Uint8Array>)
        if (!connection.yieldsAfterRead) continue
        connection.yieldsAfterRead = false
        yield* Effect.yieldNow
      }
    }).pipe(
      Effect.catch((error) =>
        Effect.sync(() =>
          connection.die(
            connection.state === "Handshaking"
              ? Errors.ofHandshake(connection.name, error, options.tls !== undefined)
              : Errors.ofSocket(connection.name, error)
          )
        )
      ),
      Effect.catchDefect((defect) => Effect.sync(() => connection.onDefect(defect)))
    )
    yield* Effect.forkIn(read, scope, { startImmediately: true })
    yield* connection.greet(writer)
    yield* Effect.forkIn(connection.keepAlive, scope)
    // This finalizer is added last, so it runs before the read fiber, the ping fiber and the socket are torn down.
    yield* Effect.addFinalizer(() => connection.close)
    return connection
  })

  return yield* Scope.provide(open, scope).pipe(
    Effect.timeoutOrElse({
      duration: options.connectTimeout,
      orElse: () => Effect.suspend(() => Effect.fail(connection.timedOut()))
    }),
    Effect.onError((cause) =>
      Effect.sync(() => {
        const failure = Cause.findErrorOption(cause)
        connection.die(failure._tag === "Some" ? failure.value : Errors.lost(connection.name, "given up"))
      })
    )
  )
})
