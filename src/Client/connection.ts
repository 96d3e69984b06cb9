/**
 * One session with one broker: handshake, request table, keep-alive, and the dispatch of everything the broker sends.
 *
 * The scope is the connection: acquiring dials and shakes hands, closing the scope closes the socket. There is no
 * reconnecting here; whoever uses a connection is told once that it is gone and asks the pool for another.
 *
 * Dispatch is synchronous and plain: bytes come in, handlers are called, frames that handlers write are gathered and
 * leave as one write at the end of the microtask.
 */
import * as Cause from "effect/Cause"
import * as Deferred from "effect/Deferred"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import type * as Socket from "effect/socket/Socket"
import type * as Auth from "../Auth.ts"
import { callUserCode, resolve } from "../internal/callUserCode.ts"
import { readTargets } from "../internal/readTargets.ts"
import * as Frame from "../Protocol/frame.ts"
import { FrameSplitter } from "../Protocol/frameSplitter.ts"
import type { BaseCommand, BaseCommandInput } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import * as PulsarError from "../PulsarError.ts"
import { type TlsOptions, Transport } from "../Transport.ts"
import * as Errors from "./connectionErrors.ts"
import { Credentials, tlsOf } from "./credentials.ts"
import { Handlers } from "./handlers.ts"
import { Outbox } from "./outbox.ts"
import { type Answer, answerTypeOf, readAnswer, type Request } from "./requests.ts"
import { explainRefusal } from "./scalableTopics.ts"
import * as ServerError from "./serverError.ts"
import * as ServiceUrl from "./serviceUrl.ts"

/** The version of the protocol that is spoken. */
export const protocolVersion = 21
/** An older broker closes the connection for the schema type AutoConsume. */
const autoConsumeSince = 21
/** The version of the protocol that brought ACK_RESPONSE. */
const ackReceiptsSince = 17

/** How to reach and greet one broker. */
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
  /** Called once, when the connection is of no use any more. */
  readonly onLost: () => void
}

type OnAnswer = (exit: Exit.Exit<BaseCommand, PulsarError.PulsarError>) => void

interface PendingRequest {
  readonly operation: string
  readonly topic: string | undefined
  /** The type of the command that answers it; a refusal aside. */
  readonly answer: number
  readonly onAnswer: OnAnswer
  /** The broker queued us (WaitForExclusive): the answer has no deadline any more. */
  queued: boolean
}

/** The broker's word that it wants fresh credentials on a live connection is an AUTH_CHALLENGE; any data is answered alike. */
const clientFeatures = {
  supportsAuthRefresh: true,
  supportsBrokerEntryMetadata: true,
  supportsPartialProducer: true
}
/** A timer may fire before bytes that have arrived are read; how long to look again before a peer counts as silent. */
const silenceGraceMillis = 100
/** How long a peer may stay silent after the ping that follows a pause of the process. */
const recheckMillis = 1000
/** How long a connection that is closed waits for its peer to take what is still queued. */
const drainMillis = 1000
/** The largest list of topics. Brokers send a list as one frame, whatever their limit for messages is. */
const maxTopicListBytes = 128 * 1024 * 1024
const topicLists: ReadonlySet<number> = new Set([
  Frame.CommandType.GET_TOPICS_OF_NAMESPACE_RESPONSE,
  Frame.CommandType.WATCH_TOPIC_LIST_SUCCESS
])
/** Lookups that are turned down count together within this time. */
const rejectedWindowMillis = 60_000

/** A live session. `state` goes one way: Handshaking, Ready, Lost. */
export class Connection {
  readonly options: ConnectionOptions
  /** `host:port` that was dialled, and the broker behind it. */
  readonly name: string
  /** The largest entry this broker takes, in bytes. */
  maxMessageSize: number = Frame.defaultMaxMessageSize
  serverVersion = ""
  /** Whether this broker can confirm acknowledgements. An older one doesn't answer them. */
  confirmsAcks = false
  knowsAutoConsume = false
  /** Whether this broker tells of topics that come and go. */
  watchesTopics = false
  /** Whether this broker can say that a topic is missing when it is asked for partitions. */
  reportsMissingTopics = false
  knowsScalableTopics = false
  state: "Handshaking" | "Ready" | "Lost" = "Handshaking"
  /** Why the connection is lost. */
  lost: PulsarError.PulsarError | undefined
  /** A handler sets this during a read, so that the application gets a turn before the next read. */
  yieldsAfterRead = false

  readonly handlers = new Handlers((command) => this.onCommand(command))
  readonly outbox: Outbox
  readonly splitter = new FrameSplitter()
  private readonly requests = new Map<number, PendingRequest>()
  /** The requests for lists of topics that have no answer yet, also those that nobody waits for any more. */
  private readonly awaitedLists = new Set<number>()
  private readonly handshake = Deferred.makeUnsafe<void, PulsarError.PulsarError>()
  private readonly runFork: (effect: Effect.Effect<unknown>) => unknown
  private readonly scope: Scope.Closeable
  private nextRequestId = 0
  private reads = 0
  private pongs = 0
  private rejectedLookups = 0
  private rejectedSince = -Infinity
  private readonly credentials: Credentials
  /** What the handshake waits for. */
  private stage: "dial" | "credentials" | "answer" = "dial"

  constructor(
    options: ConnectionOptions,
    scope: Scope.Closeable,
    runFork: (effect: Effect.Effect<unknown>) => unknown
  ) {
    this.options = options
    this.credentials = new Credentials(options.auth)
    this.scope = scope
    this.runFork = runFork
    this.outbox = new Outbox(runFork, (cause) => this.die(Errors.lost(this.name, "writing failed", cause)))
    this.name = ServiceUrl.format(options.address) +
      (options.proxyToBroker === undefined ? "" : ` (proxy to ${options.proxyToBroker})`)
  }

  send(command: BaseCommandInput): void {
    this.outbox.write(Frame.encodeCommand(command))
  }

  // ---- requests ------------------------------------------------------------------------------------------------

  /**
   * Sends a command that the broker answers by its request id. Fails with the broker's error, after the timeout, or at
   * once when the connection is lost. A late answer is ignored.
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
   * A request in plain code, on a connection that isn't lost. `onAnswer` is told once: the answer, the refusal, or that
   * the connection is lost; and nothing when the broker never answers. Whoever stops waiting says so with `forget`.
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

  /** The answer to this request, should one come, concerns nobody. */
  forget(requestId: number): void {
    this.requests.delete(requestId)
  }

  /** A request id that no answer will be matched to. */
  takeRequestId(): number {
    return this.nextRequestId++
  }

  private onAnswer({ objection, requestId }: Answer, command: BaseCommand): void {
    if (this.awaitedLists.delete(requestId)) this.limitFrames()
    const pending = this.requests.get(requestId)
    // Unknown: timed out, interrupted, or the answer to a CLOSE that nobody waits for.
    if (pending === undefined) return
    if (objection === "queued") {
      pending.queued = true
      return
    }
    if (objection !== undefined) return this.reject(requestId, objection.error, objection.message)
    if (command.type !== pending.answer) {
      // Whoever waits would look for fields that aren't there.
      return this.die(
        Errors.nonsense(this.name, `${pending.operation} was answered by a command of type ${command.type}`)
      )
    }
    this.requests.delete(requestId)
    callUserCode(() => pending.onAnswer(Exit.succeed(command)))
  }

  private reject(requestId: number, code: number, text: string): void {
    if (this.awaitedLists.delete(requestId)) this.limitFrames()
    const pending = this.requests.get(requestId)
    if (pending === undefined) return
    this.requests.delete(requestId)
    const error = PulsarError.make(pending.operation, ServerError.toReason(code, text), pending.topic)
    callUserCode(() => pending.onAnswer(Exit.fail(error)))
  }

  /** The number of requests without an answer. */
  get pendingRequests(): number {
    return this.requests.size
  }

  /**
   * Counts a lookup that the broker turned down or left unanswered. Too many within a minute, and the connection is
   * given up: another one may lead to a broker with room.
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

  /** Takes what one read of the socket gave. */
  onRead(chunks: ReadonlyArray<Uint8Array>): void {
    this.reads++
    this.yieldsAfterRead = false
    for (const chunk of chunks) {
      const error = this.splitter.push(chunk, this.onFrame)
      if (error !== undefined) this.die(Errors.notFrames(this.name, error))
      if (this.state === "Lost") return
    }
    this.handlers.onReadEnd()
  }

  /** A large frame's bytes have been copied, and nobody looks at them any more. */
  recycle(view: Uint8Array): void {
    this.splitter.recycle(view)
  }

  private readonly onFrame = (frame: Uint8Array): void => {
    if (this.state === "Lost") return
    const decoded = Frame.decodeFrame(frame)
    if (decoded._tag === "Failure") return this.die(Errors.nonsense(this.name, decoded.failure.message))
    this.handlers.dispatch(decoded.success.command, decoded.success.body)
  }

  /** A command that is for no session. */
  private onCommand(command: BaseCommand): void {
    switch (command.type) {
      case Frame.CommandType.PING:
        return this.send({ type: Frame.CommandType.PONG, pong: {} })
      case Frame.CommandType.PONG:
        this.pongs++
        return
      case Frame.CommandType.CONNECTED: {
        const connected = command.connected!
        // Absent or 0 means the old fixed limit.
        if (connected.maxMessageSize > 0) this.maxMessageSize = connected.maxMessageSize
        this.limitFrames()
        this.serverVersion = connected.serverVersion
        this.knowsAutoConsume = connected.protocolVersion >= autoConsumeSince
        this.confirmsAcks = connected.protocolVersion >= ackReceiptsSince
        this.reportsMissingTopics = connected.featureFlags?.supportsGetPartitionedMetadataWithoutAutoCreation === true
        this.watchesTopics = connected.featureFlags?.supportsTopicWatchers === true
        this.knowsScalableTopics = connected.featureFlags?.supportsScalableTopics === true
        this.state = "Ready"
        resolve(this.handshake, Exit.void)
        return
      }
      case Frame.CommandType.AUTH_CHALLENGE:
        return this.onChallenge()
      case Frame.CommandType.ERROR: {
        const { error, message, requestId } = command.error!
        const isGreeting = this.state === "Handshaking"
        // Nobody asked: the broker says why it is about to close the connection.
        if (isGreeting || Uint64.isMax(requestId)) {
          const reason = this.credentials.refused(ServerError.toReason(error, message ?? ""))
          return this.die(PulsarError.make(isGreeting ? "connect" : "connection", reason))
        }
        return this.reject(Uint64.toNumber(requestId), error, message ?? "")
      }
      default: {
        const answer = readAnswer(command)
        if (answer !== undefined) return this.onAnswer(answer, command)
        // A command of a newer protocol, or one that this client never asks for.
        this.runFork(Effect.logDebug(`ignoring a command of type ${command.type} from ${this.name}`))
      }
    }
  }

  // ---- handshake, credentials, keep-alive ------------------------------------------------------------------------

  /** Sends CONNECT and waits for CONNECTED. Nothing else is written before. */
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
          ...(proxyToBroker === undefined ? undefined : { proxyToBrokerUrl: proxyToBroker })
        }
      })
      return Deferred.await(this.handshake)
    })
  }

  private onChallenge(): void {
    const renewed = this.credentials.renew()
    if (renewed === undefined) return
    const answer = Effect.matchEffect(renewed, {
      onSuccess: (response) =>
        Effect.sync(() =>
          this.send({
            type: Frame.CommandType.AUTH_RESPONSE,
            authResponse: { clientVersion: this.options.clientVersion, protocolVersion, response }
          })
        ),
      onFailure: (error) => Effect.sync(() => this.die(error))
    })
    // In the scope: a supplier that never answers ends with the connection.
    this.runFork(Effect.forkIn(answer, this.scope))
  }

  /** Why a connection that was not made in time wasn't. */
  timedOut(): PulsarError.PulsarError {
    const afterMillis = Duration.toMillis(this.options.connectTimeout)
    const what = {
      dial: `${this.name} could not be reached`,
      credentials: `there were no credentials for ${this.name}`,
      answer: `${this.name} did not answer the handshake`
    }[this.stage]
    return PulsarError.make(
      "connect",
      new PulsarError.TimeoutError({ message: `${what} within ${afterMillis} ms`, afterMillis })
    )
  }

  /**
   * Pings once an interval, and gives the peer up when nothing at all arrived since the ping before. A peer that falls
   * silent is found after one interval to two.
   */
  readonly keepAlive: Effect.Effect<void> = Effect.gen({ self: this }, function*() {
    const intervalMillis = Duration.toMillis(this.options.keepAliveInterval)
    yield* Effect.sleep(intervalMillis)
    while (this.state !== "Lost") {
      this.ping()
      yield* this.expectLife(intervalMillis, "after a ping")
    }
  })

  /**
   * Tests the connection after the process was frozen: a broker or a router may have dropped it without a reset. Bytes from
   * before the drop may wait in the socket, so only an answer to a new ping ends the test.
   */
  recheck(): void {
    const test = Effect.gen({ self: this }, function*() {
      yield* Effect.sleep(silenceGraceMillis)
      const { pongs } = this
      this.ping()
      while (this.state !== "Lost" && this.pongs === pongs) {
        yield* this.expectLife(recheckMillis, "after a pause of this process")
      }
    })
    this.runFork(Effect.forkIn(test, this.scope))
  }

  private ping(): void {
    this.send({ type: Frame.CommandType.PING, ping: {} })
  }

  /** Waits for so long, and gives the peer up if nothing has arrived meanwhile. */
  private expectLife(millis: number, occasion: string): Effect.Effect<void> {
    const { reads } = this
    return Effect.gen({ self: this }, function*() {
      yield* Effect.sleep(millis)
      if (this.reads === reads) yield* Effect.sleep(silenceGraceMillis)
      if (this.reads === reads) this.die(Errors.lost(this.name, `no sign of life for ${millis} ms ${occasion}`))
    })
  }

  /** Ends the session: every request fails, every handler is told, the socket is closed. The first reason stands. */
  die(error: PulsarError.PulsarError): void {
    if (this.end(error)) this.runFork(Scope.close(this.scope, Exit.void))
  }

  /**
   * The end that the scope asks for. Everybody is told before anything is torn down, and what was queued until then is
   * written, if the peer takes it.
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
    // Out of the pool before anybody is told: whoever hears of it may ask for another connection at once.
    this.options.onLost()
    resolve(this.handshake, Effect.fail(error))
    for (const { onAnswer } of this.requests.values()) callUserCode(() => onAnswer(Exit.fail(error)))
    this.requests.clear()
    this.handlers.onConnectionLost(error)
    return true
  }
}

/**
 * Dials, shakes hands, and keeps the session alive until the scope closes or the peer is lost. Fails with a
 * `ConnectionError`, a `CertificateError`, an `AuthenticationError`, an `InvalidConfigError` for TLS settings that can't be used, or a
 * `TimeoutError` when one of the steps takes too long.
 */
export const make = Effect.fnUntraced(function*(
  options: ConnectionOptions
): Effect.fn.Return<Connection, PulsarError.PulsarError, Scope.Scope | Transport> {
  const transport = yield* Transport
  const context = yield* Effect.context<never>()
  // A scope of its own: a connection that is lost closes its socket at once, not when its last user lets go.
  const scope = yield* Scope.fork(yield* Effect.scope, "sequential")
  const connection = new Connection(options, scope, Effect.runForkWith(context))
  yield* Scope.addFinalizer(scope, connection.close)

  const open = Effect.gen(function*() {
    const socket = yield* transport.connect({ ...options.address, tls: yield* tlsOf(options.tls) })
    const reader = yield* Effect.mapError(
      socket.reader,
      (error) => Errors.ofSocket(connection.name, error)
    )
    readTargets.set(reader.pull, connection.splitter)
    const writer = yield* socket.writer
    const read = Effect.gen(function*() {
      while (connection.state !== "Lost") {
        const chunks = yield* reader.pull
        connection.onRead(chunks as ReadonlyArray<Uint8Array>)
        if (connection.yieldsAfterRead) yield* Effect.yieldNow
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
      // Nothing in the dispatch should throw; if it does, the session is not to be trusted and must not fall silent.
      Effect.catchDefect((defect) =>
        Effect.sync(() => connection.die(Errors.lost(connection.name, `a handler failed: ${defect}`, defect)))
      )
    )
    yield* Effect.forkIn(read, scope, { startImmediately: true })
    yield* connection.greet(writer)
    yield* Effect.forkIn(connection.keepAlive, scope)
    // Added last, so it runs first: before the fibers that read and ping, and the socket, are taken away.
    yield* Effect.addFinalizer(() => connection.close)
    return connection
  })

  return yield* Scope.provide(open, scope).pipe(
    Effect.timeoutOrElse({
      duration: options.connectTimeout,
      orElse: () => Effect.suspend(() => Effect.fail(connection.timedOut()))
    }),
    Effect.onExit((exit) =>
      Effect.sync(() => {
        if (Exit.isSuccess(exit)) return
        const failure = Cause.findErrorOption(exit.cause)
        connection.die(failure._tag === "Some" ? failure.value : Errors.lost(connection.name, "given up"))
      })
    )
  )
})
