/**
 * A Pulsar broker inside the test process. It speaks the real protocol, over TCP or in memory, stores everything in
 * memory, and injects faults on request.
 *
 * It responds as a Pulsar 4.0 broker does, and as 5.0 does for scalable topics, so test results carry over to a real broker.
 * All its timers use the Effect clock: with TestClock and the memory transport, the test controls all timing.
 *
 * Don't run a service on it: it has no durable storage, no real cluster, no authorization and no geo-replication.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FiberSet from "effect/FiberSet"
import { HttpClient } from "effect/http/HttpClient"
import * as Layer from "effect/Layer"
import * as Redacted from "effect/Redacted"
import type * as Scope from "effect/Scope"
import type * as Socket from "effect/socket/Socket"
import type { TestClock } from "effect/testing"
import { OtherPulse } from "../Client/observing/pulse.ts"
import { withInspection } from "../internal/withInspection.ts"
import * as Frame from "../Protocol/frame.ts"
import type { BaseCommandInput, MessageMetadataInput } from "../Protocol/PulsarApiGenerated.js"
import { PulsarAdmin } from "../PulsarAdmin.ts"
import { makeService } from "../PulsarAdmin/service.ts"
import * as PulsarClient from "../PulsarClient.ts"
import type { PulsarError } from "../PulsarError.ts"
import { Transport } from "../Transport.ts"
import { accept } from "./internal/accept.ts"
import { listenForAdmin, memoryHttpClient } from "./internal/admin/http.ts"
import { Broker, type Violation } from "./internal/broker.ts"
import { Cluster } from "./internal/cluster.ts"
import { encodeEntry as internalEncodeEntry, type EntryOptions } from "./internal/entryBody.ts"
import { makeSocket } from "./internal/memory.ts"
import { type Listener, makeListener } from "./internal/net.ts"
import type { Quirks } from "./internal/quirks.ts"
import type { ServerErrorName } from "./internal/refusal.ts"
import {
  type Action,
  type Answers,
  type CommandName,
  errorAnswer,
  type ReceivedCommand,
  type ScriptConnection,
  type ScriptContext
} from "./internal/script.ts"
import { TestPulse } from "./internal/testPulse.ts"
import { makeVerbs, takingTopics, type TopicOrName, type VerbsFor } from "./internal/verbs.ts"

export type { Violation } from "./internal/broker.ts"
export type { ViolationKind } from "./internal/consumer.ts"
export type { EntryOptions } from "./internal/entryBody.ts"
export type {
  AckBook,
  ConsumerStats,
  PublisherStats,
  StoredEntry,
  SubscriptionStats,
  TopicStats
} from "./internal/inspect.ts"
export type { ServerErrorName } from "./internal/refusal.ts"
export type { SealOptions, SegmentView } from "./internal/scalable/verbs.ts"
export type { SchemaPolicy } from "./internal/schemaRegistry.ts"
export type {
  Action,
  Answers,
  CommandName,
  ReceivedCommand,
  ScriptConnection,
  ScriptContext
} from "./internal/script.ts"
export type { SentMessage } from "./internal/sentMessages.ts"
export type { TopicOrName } from "./internal/verbs.ts"

/**
 * The property that marks an object as a {@link TestBroker}.
 *
 * @category type IDs
 */
export const TypeId = "~effect-pulsar/testing/TestBroker"

/**
 * The options of a test broker. All of them are optional.
 *
 * @category models
 */
export interface Options {
  /**
   * `"tcp"` listens on the network. `"memory"` is reachable only through `memoryTransport`. Default `"tcp"`.
   *
   * Over TCP, the end of a terminated topic takes up to 2 seconds, on the test's clock or in real time.
   */
  readonly transport?: "tcp" | "memory" | undefined
  /** The address to listen on and to advertise. Default `127.0.0.1`. */
  readonly host?: string | undefined
  /** The port to listen on. Default: a free port; in memory, a number that no other broker in the process uses. */
  readonly port?: number | undefined
  /**
   * The port on which to serve the admin API; 0 is any free port. Default: it is not served on a port. The admin client of
   * {@link layer} works without one.
   */
  readonly adminPort?: number | undefined
  /** Listens for TLS as well, on a port of its own. Certificate and key are PEM. */
  readonly tls?: {
    readonly cert: string
    readonly key: Redacted.Redacted | string
    readonly port?: number | undefined
    /** Requests a client certificate that this authority has signed. */
    readonly clientCa?: string | undefined
  } | undefined
  /** The token that clients must present. Default: no authentication. */
  readonly token?: Redacted.Redacted | string | undefined
  /**
   * The maximum message size in bytes. A frame may be 10 KiB larger; a larger one closes the connection. Default 5 MiB.
   */
  readonly maxMessageSize?: number | undefined
  /** The namespaces that exist at the start. Default `["public/default"]`. */
  readonly namespaces?: ReadonlyArray<string> | undefined
  /** Whether a topic is created automatically on first use. Default true. */
  readonly autoCreateTopics?: boolean | undefined
  /** Message deduplication on new topics. Default false. */
  readonly deduplication?: boolean | undefined
  /**
   * Whether the broker keeps acknowledgements of individual messages in a batch. Default false, as on a real broker.
   */
  readonly batchIndexAcks?: boolean | undefined
  /** The number of entries after which a topic continues in a new ledger. Default: only an unload starts a ledger. */
  readonly maxEntriesPerLedger?: number | undefined
  /** The number of transaction coordinators; 0 is a cluster without transactions. Default 1. */
  readonly transactionCoordinators?: number | undefined
  /** The limit on open transactions per coordinator. At the limit, a new one gets no response. Default: no limit. */
  readonly maxOpenTransactions?: number | undefined
  /** Sends the time and index of every entry to clients that can read them. Default false. */
  readonly brokerEntryMetadata?: boolean | undefined
  /** Whether clients may watch the list of topics. Default true. */
  readonly topicWatchers?: boolean | undefined
  /**
   * Whether the broker has the scalable topics of Pulsar 5. Default true. With `false` it refuses a `topic://` name, as
   * an older broker does.
   *
   * The calls for such topics are `createScalableTopic`, `migrateToScalable`, `segments`, `splitSegment`,
   * `mergeSegments`, `rebucketSegment` and `pruneSegments`. TestBroker differs from Pulsar 5.0.1 in these cases:
   *
   * - After `skipAll`, it ends a sealed segment at once. On a real broker, an ordered consumer takes some seconds to
   *   move on.
   * - At a reset to a time after a seal, it goes by each message's publish time. A real broker skips the whole sealed
   *   segment.
   * - It accepts a scalable topic whose name ends in `-partition-N`, and a producer on a partitioned topic that has a
   *   scalable topic's name. A real broker refuses both.
   * - Its statistics list a Java client once for each segment.
   */
  readonly scalableTopics?: boolean | undefined
  /**
   * How long the broker waits before it checks whether a subscription has drained a sealed segment, and assigns the children. The
   * wait doubles after each check that finds none. A real broker begins with 2 seconds. Default 0: it notices at once.
   */
  readonly drainCheckDelay?: Duration.Input | undefined
  /** Whether lookups tell clients to connect through the service URL, as a standalone broker does. Default false. */
  readonly proxyThroughServiceUrl?: boolean | undefined
  /**
   * The names that clients may give as `listenerName`. Default: none, except that {@link layer} allows its own client's
   * name.
   */
  readonly listeners?: ReadonlyArray<string> | undefined
  /** Whether producers that don't encrypt are refused. Default false. */
  readonly encryptionRequired?: boolean | undefined
  /**
   * The server version that the broker reports in the handshake, like `"Pulsar Server2.10.5"`. It doesn't change how the
   * broker behaves.
   */
  readonly serverVersion?: string | undefined
  /** How often idle clients are pinged. Default: never. */
  readonly keepAlive?: Duration.Input | undefined
  /** How long a Failover subscription waits before a new active consumer gets messages. Default 1 second. */
  readonly failoverDelay?: Duration.Input | undefined
  /** The limit on stored bytes. Above it, acknowledged entries are dropped, the oldest first. Default 256 MiB. */
  readonly retainedBytes?: number | undefined
  /**
   * How many of the newest commands, protocol violations and acknowledgements (per subscription) are kept for tests to
   * inspect. Default 10,000.
   */
  readonly logLimit?: number | undefined
  /** Whether `commands` keeps the bytes of every SEND. Default false. */
  readonly recordBodies?: boolean | undefined
  /** Shares another test broker's topics, as two brokers of one cluster do. That broker's topic settings then apply. */
  readonly cluster?: TestBroker | undefined
  /** @internal */
  readonly quirks?: Quirks | undefined
}

/**
 * A running test broker. Operations that don't return an Effect take effect immediately.
 *
 * @category models
 */
export interface TestBroker extends Verbs {
  readonly [TypeId]: typeof TypeId
  /** @internal */
  readonly broker: Broker
  /** The host that the broker advertises. */
  readonly host: string
  /** The port of the binary protocol. */
  readonly port: number
  /** The service URL for clients: `pulsar://HOST:PORT`. */
  readonly serviceUrl: string
  /** The TLS service URL, `pulsar+ssl://HOST:PORT`, if the option `tls` is set. */
  readonly tlsServiceUrl: string | undefined
  /** The admin API's URL, `http://HOST:PORT`, if the option `adminPort` is set. */
  readonly adminUrl: string | undefined

  /**
   * Adds a script rule: applies `action` to the nth command of a type, counted from now (1 is the next), or to all of
   * them. If several rules match a command, the oldest wins. Returns a function that removes the rule.
   */
  readonly on: (
    type: CommandName,
    nth: number | "always",
    action: Action,
    options?: { readonly where?: ((received: ReceivedCommand) => boolean) | undefined }
  ) => () => void
  /** Removes all rules that `on` has added. */
  readonly clearScript: () => void

  /**
   * The commands that the broker has received, oldest first. Only the newest `logLimit` commands are kept. Neither this list nor a
   * script sees the empty ACK with which an idle consumer asks for the topic's end.
   *
   * The commands hold the credentials that the broker has received, so that a test can check them.
   */
  readonly commands: ReadonlyArray<ReceivedCommand>
  /** Clears `commands` and `violations`. */
  readonly clearLog: () => void
  /**
   * Waits until `commands` holds `count` commands of a type, and returns them. Their immediate effects have happened by
   * then.
   */
  readonly received: (
    type: CommandName,
    options?: {
      /** The number of commands to wait for. Default 1. */
      readonly count?: number | undefined
      readonly where?: ((received: ReceivedCommand) => boolean) | undefined
    }
  ) => Effect.Effect<ReadonlyArray<ReceivedCommand>>
  /** The protocol violations that clients have committed. */
  readonly violations: ReadonlyArray<Violation>
  /** The open connections. */
  readonly connections: ReadonlyArray<
    ScriptConnection & {
      readonly clientVersion: string
      /** The broker URL that the client asked a proxy to connect to. */
      readonly proxyToBrokerUrl: string
      readonly producers: ReadonlyArray<number>
      readonly consumers: ReadonlyArray<number>
    }
  >
  /** The number of connections accepted so far, including closed ones. */
  readonly connectionCount: number

  /** Drops all connections and refuses new ones until `start`. Topics keep their data. */
  readonly stop: Effect.Effect<void>
  /** Accepts connections again after `stop`. */
  readonly start: Effect.Effect<void, PulsarError>
}

/**
 * The operations that inspect and change a test broker's topics and clients. Topic names may be in short form. A missing
 * topic is created where that makes sense, and is an error otherwise.
 *
 * @category models
 */
export interface Verbs extends VerbsFor<TestBroker, TopicOrName> {}

/**
 * The service under which {@link layer} provides its broker.
 *
 * @category services
 */
export const TestBroker: Context.Service<TestBroker, TestBroker> = Context.Service<TestBroker>(
  "effect-pulsar/testing/TestBroker"
)

/** The last port number that was assigned to an in-memory broker. */
let memoryPort = 0

const millis = (duration: Duration.Input | undefined, otherwise: number): number =>
  duration === undefined ? otherwise : Duration.toMillis(Duration.fromInputUnsafe(duration))

const plain = (secret: Redacted.Redacted | string): string =>
  typeof secret === "string" ? secret : Redacted.value(secret)

/**
 * Starts a test broker, which stops when the scope closes.
 *
 * TestBroker differs from a real broker in these ways:
 *
 * - It stores all policies, but enforces only `deduplication`, `maxMessageSize` and `autoCreateTopics`.
 * - It computes no rates, and compacts only at `topics.compact`. `POST …/trim` deletes finished ledgers, whatever the
 *   retention.
 * - It refuses calls that manage permissions, create clusters or upload key/value schemas.
 *
 * @example A broker that rejects the first attempt to create a producer
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, Producer, PulsarClient, Topic } from "effect-pulsar"
 * import * as TestBroker from "effect-pulsar/testing/TestBroker"
 *
 * const program = Effect.scoped(Effect.gen(function*() {
 *   const broker = yield* TestBroker.make({ transport: "memory" })
 *   broker.on("PRODUCER", 1, TestBroker.replyError("ServiceNotReady", "loading"))
 *   yield* Producer.make({ topic: Topic.make("orders", { codec: Codec.string }) }).pipe(
 *     Effect.provide(PulsarClient.layer({ serviceUrl: broker.serviceUrl })),
 *     Effect.provide(TestBroker.layerTransport(broker))
 *   )
 *   yield* broker.received("PRODUCER", { count: 2 })
 * }))
 * ```
 *
 * @category constructors
 */
export const make = Effect.fnUntraced(function*(
  options: Options = {}
): Effect.fn.Return<TestBroker, PulsarError, Scope.Scope> {
  const clock = yield* Clock.Clock
  const run = yield* FiberSet.makeRuntime()
  const now = () => clock.currentTimeMillisUnsafe()
  const schedule = (delay: number, action: () => void): () => void => {
    const fiber = run(Effect.andThen(Effect.sleep(Duration.millis(Math.max(0, delay))), Effect.sync(action)))
    return () => fiber.interruptUnsafe()
  }
  const logLimit = options.logLimit ?? 10_000
  const cluster = options.cluster?.broker.cluster ?? new Cluster({
    now,
    schedule,
    namespaces: options.namespaces ?? ["public/default"],
    autoCreateTopics: options.autoCreateTopics ?? true,
    deduplication: options.deduplication ?? false,
    batchIndexAcks: options.batchIndexAcks ?? false,
    maxEntriesPerLedger: options.maxEntriesPerLedger ?? Infinity,
    transactionCoordinators: options.transactionCoordinators ?? 1,
    maxOpenTransactions: options.maxOpenTransactions ?? Infinity,
    scalableTopics: options.scalableTopics ?? true,
    quirks: options.quirks ?? {},
    drainCheckMillis: millis(options.drainCheckDelay, 0),
    failoverDelayMillis: millis(options.failoverDelay, 1000),
    retainedBytes: options.retainedBytes ?? 256 * 1024 * 1024,
    logLimit
  })
  const broker = new Broker(
    cluster,
    {
      maxMessageSize: options.maxMessageSize ?? Frame.defaultMaxMessageSize,
      serverVersion: options.serverVersion ?? "effect-pulsar TestBroker",
      listeners: options.listeners ?? [],
      encryptionRequired: options.encryptionRequired ?? false,
      keepAliveMillis: millis(options.keepAlive, 0),
      topicWatchers: options.topicWatchers ?? true,
      brokerEntryMetadata: options.brokerEntryMetadata ?? false,
      proxyThroughServiceUrl: options.proxyThroughServiceUrl ?? false,
      recordBodies: options.recordBodies ?? false,
      logLimit
    },
    { now, schedule, fork: (effect) => run(effect) }
  )
  broker.token = typeof options.token === "string" ? Redacted.make(options.token) : options.token

  const host = options.host ?? "127.0.0.1"
  const listeners: Array<{ readonly listener: Listener; port: number }> = []
  const listen = Effect.fnUntraced(function*(port: number, tls: Options["tls"]) {
    const listener = makeListener({
      host,
      tls: tls && {
        cert: tls.cert,
        key: plain(tls.key),
        ...(tls.clientCa === undefined ? undefined : { ca: tls.clientCa, requestCert: true })
      }
    }, (wire) => accept(broker, wire))
    const running = { listener, port: yield* listener.start(port) }
    listeners.push(running)
    return running.port
  })
  const hangUp = () => {
    for (const connection of [...broker.connections.values()]) connection.destroy()
  }
  const isTcp = options.transport !== "memory"
  yield* Effect.addFinalizer(() =>
    Effect.suspend(() => {
      hangUp()
      return Effect.forEach(listeners, ({ listener }) => listener.stop, { discard: true })
    })
  )
  const port = isTcp ? yield* listen(options.port ?? 0, undefined) : options.port ?? ++memoryPort
  broker.serviceUrl = `pulsar://${host}:${port}`
  if (options.tls !== undefined && isTcp) {
    broker.tlsServiceUrl = `pulsar+ssl://${host}:${yield* listen(options.tls.port ?? 0, options.tls)}`
  }

  return withInspection<TestBroker>({
    [TypeId]: TypeId,
    broker,
    host,
    port,
    serviceUrl: broker.serviceUrl,
    tlsServiceUrl: broker.tlsServiceUrl,
    adminUrl: options.adminPort === undefined ? undefined : yield* listenForAdmin(broker, host, options.adminPort),
    ...takingTopics(makeVerbs(broker)),
    on: (type, nth, action, options) => broker.script.add(type, nth, options?.where ?? (() => true), action),
    clearScript: () => broker.script.clear(),
    get commands() {
      return broker.commands.all()
    },
    clearLog: () => {
      broker.commands.clear()
      broker.violations.clear()
    },
    received: (type, { count = 1, where = () => true } = {}) =>
      Effect.callback((resume) => {
        const stop = broker.watch(type, () => {
          const found = broker.commands.all().filter((received) => received.type === type && where(received))
          if (found.length < count) return false
          resume(Effect.succeed(found))
          return true
        })
        return Effect.sync(stop)
      }),
    get violations() {
      return broker.violations.all()
    },
    get connections() {
      return [...broker.connections.values()].map((connection) => ({
        id: connection.id,
        send: (command: BaseCommandInput) => connection.send(command),
        sendEntry: (command: BaseCommandInput, body: Uint8Array) => connection.sendEntry(command, body),
        sendBytes: (bytes: Uint8Array) => connection.sendBytes(bytes),
        close: () => connection.close(),
        clientVersion: connection.clientInfo?.clientVersion ?? "",
        proxyToBrokerUrl: connection.clientInfo?.proxyToBrokerUrl ?? "",
        producers: [...connection.producers.keys()],
        consumers: [...connection.consumers.keys()]
      }))
    },
    get connectionCount() {
      return broker.connectionsSoFar
    },
    stop: Effect.suspend(() => {
      broker.isUp = false
      hangUp()
      // Reload only the topics without clients. A topic that still has clients is served by another broker of the cluster.
      for (const topic of cluster.topics.values()) if (topic.isIdle) topic.reload()
      return Effect.forEach(listeners, ({ listener }) => listener.stop, { discard: true })
    }),
    start: Effect.suspend(() => {
      broker.isUp = true
      return Effect.forEach(listeners, ({ listener, port }) => listener.start(port), { discard: true })
    })
  }, () => ({ _id: "TestBroker", serviceUrl: broker.serviceUrl, topics: [...cluster.topics.keys()] }))
})

/**
 * Creates an in-memory socket to a test broker. Each acquisition of its reader opens a new connection.
 *
 * @category transport
 */
export const connectMemory = (self: TestBroker): Effect.Effect<Socket.Socket> =>
  Effect.sync(() => socketTo(self.broker))

const socketTo = (broker: Broker | undefined): Socket.Socket =>
  makeSocket((wire) => broker?.isUp === true ? accept(broker, wire) : undefined)

/**
 * Creates an in-memory transport that reaches the given brokers by their addresses. Other addresses refuse connections.
 *
 * @category transport
 */
export const memoryTransport = (...brokers: ReadonlyArray<TestBroker>): Transport["Service"] => ({
  connect: (address) =>
    Effect.sync(() => {
      const found = brokers.find(({ host, port }) => host === address.host && port === address.port)
      return socketTo(found?.broker)
    }),
  pause: (millis) => Effect.clockWith((clock) => isTestClock(clock) ? Effect.void : Effect.sleep(millis))
})

/**
 * Provides {@link memoryTransport} as a layer.
 *
 * @category layers
 */
export const layerTransport = (...brokers: ReadonlyArray<TestBroker>): Layer.Layer<Transport> =>
  Layer.succeed(Transport, memoryTransport(...brokers))

const isTestClock = (clock: Clock.Clock): clock is TestClock.TestClock => "adjust" in clock

/**
 * At the end of a test nothing advances the TestClock, so a handler that sleeps would block shutdown forever. This
 * function advances the clock, unless the wait ends within a second of real time.
 */
const letTimePass = <A>(wait: Effect.Effect<A>): Effect.Effect<A> =>
  Effect.clockWith((clock) =>
    isTestClock(clock)
      ? Effect.raceFirst(
        wait,
        Effect.interruptible(
          Effect.forever(Effect.andThen(clock.withLive(Effect.sleep("1 second")), clock.adjust("1 minute")))
        )
      )
      : wait
  )

/**
 * Provides an in-memory broker, with a `PulsarClient` and a `PulsarAdmin` that connect to it. Each call creates a new
 * broker.
 *
 * It works under TestClock, where time stands still until the test advances it. So this client sends batches and
 * acknowledgements without delay, whatever the options of producers and consumers say. Deliberate delays (`nackDelay`,
 * `deliverAfter`, timeouts) still wait for the clock.
 *
 * A handler that still runs at the end of a test costs one second.
 *
 * @example A test of a consumer
 * ```ts
 * import { assert, it } from "@effect/vitest"
 * import { Effect } from "effect"
 * import { Codec, Consumer, Producer, Topic } from "effect-pulsar"
 * import * as TestBroker from "effect-pulsar/testing/TestBroker"
 *
 * const greetings = Topic.make("greetings", { codec: Codec.string })
 *
 * it.effect("receives what was sent", () =>
 *   Effect.gen(function*() {
 *     const consumer = yield* Consumer.make({ topic: greetings, subscription: "test" })
 *     const producer = yield* Producer.make({ topic: greetings })
 *     yield* producer.send("hello")
 *     assert.strictEqual((yield* consumer.receive).value, "hello")
 *   }).pipe(Effect.provide(TestBroker.layer())))
 * ```
 *
 * @category layers
 */
export const layer = (
  options: Omit<Options, "transport" | "tls"> & {
    /** The options of the provided `PulsarClient`. */
    readonly client?: Omit<PulsarClient.Options, "serviceUrl"> | undefined
  } = {}
): Layer.Layer<TestBroker | PulsarClient.PulsarClient | PulsarAdmin, PulsarError> =>
  Layer.effectContext(Effect.gen(function*() {
    const listeners = options.client?.listenerName === undefined ? [] : [options.client.listenerName]
    const broker = yield* make({ failoverDelay: 0, listeners, ...options, transport: "memory" })
    const clock = yield* Clock.Clock
    const pulse = isTestClock(clock) ? new TestPulse(clock) : undefined
    broker.broker.onActivity = pulse?.onActivity
    const client = yield* PulsarClient.make({ ...options.client, serviceUrl: broker.serviceUrl }).pipe(
      Effect.provideService(Transport, memoryTransport(broker)),
      Effect.provideService(PulsarClient.LongestGathering, Duration.zero),
      Effect.provideService(OtherPulse, pulse),
      Effect.provideService(PulsarClient.Ending, letTimePass)
    )
    const admin = yield* Effect.provideService(
      // Turn the admin client's retries off, because a retry would wait for a TestClock that nobody advances.
      makeService({ adminUrl: broker.adminUrl ?? "http://localhost", auth: options.client?.auth, maxRetries: 0 }),
      HttpClient,
      memoryHttpClient(broker.broker)
    )
    return Context.make(TestBroker, broker).pipe(
      Context.add(PulsarAdmin, admin),
      Context.add(PulsarClient.PulsarClient, client)
    )
  }))

/**
 * An action that responds with the given commands. The broker doesn't process the received command.
 *
 * @category actions
 */
export const reply = (answers: Answers | ((received: ReceivedCommand) => Answers)): Action => ({
  _tag: "Reply",
  answers: typeof answers === "function" ? answers : () => answers
})

/**
 * An action that rejects the command with its matching error response: ERROR, SEND_ERROR, a failed LOOKUP_RESPONSE and
 * so on.
 *
 * @category actions
 */
export const replyError = (error: ServerErrorName | number, message = ""): Action =>
  reply((received) => errorAnswer(received, error, message))

/**
 * An action that ignores the command.
 *
 * @category actions
 */
export const drop: Action = { _tag: "Drop" }

/**
 * An action that processes the command, but sends no response.
 *
 * @category actions
 */
export const mute: Action = { _tag: "Mute" }

/**
 * An action that processes the command after a delay.
 *
 * @category actions
 */
export const delay = (duration: Duration.Input): Action => ({ _tag: "Delay", millis: millis(duration, 0) })

/**
 * An action that closes the connection on which the command arrived.
 *
 * @category actions
 */
export const closeSocket: Action = { _tag: "CloseSocket" }

/**
 * An action that runs a function, or an effect in the broker's scope. Call `context.handle` to process the command
 * normally.
 *
 * @category actions
 */
export const run = (body: (context: ScriptContext) => void | Effect.Effect<unknown, unknown>): Action => ({
  _tag: "Run",
  run: body
})

/**
 * Encodes the body of an entry for `ScriptConnection.sendEntry`.
 *
 * @category encoding
 */
export const encodeEntry: (
  metadata: MessageMetadataInput,
  payload: Uint8Array | string,
  options?: EntryOptions
) => Uint8Array = internalEncodeEntry
