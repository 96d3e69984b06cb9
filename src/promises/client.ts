/**
 * The client with promises. It starts at its first use, owns what it creates, and sets the order of closing.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import type { ClusterInUse } from "../Clusters.ts"
import type { SchemaInfo } from "../Codec.ts"
import * as CoreConsumer from "../Consumer.ts"
import { captureAsyncContext } from "../internal/asyncContext.ts"
import type { Envelope } from "../Message.ts"
import * as CoreProducer from "../Producer.ts"
import * as PulsarClient from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import * as CoreReader from "../Reader.ts"
import * as Readiness from "../Readiness.ts"
import * as CoreView from "../TableView.ts"
import * as Transaction from "../Transaction.ts"
import { withCallerStack } from "./callerStack.ts"
import { type Cluster, toEffectCluster } from "./clusters.ts"
import { Consumer, type ConsumerOptions } from "./consumer.ts"
import type { HandlerContext } from "./handlers.ts"
import { Lifetime } from "./lifetime.ts"
import { type Plain, toEffectOptions } from "./options.ts"
import type { Inbox, InboxOptions } from "./postgres/inbox.ts"
import type { Outbox, OutboxOptions } from "./postgres/outbox.ts"
import type { PooledConnection } from "./postgres/pool.ts"
import { MultiProducer, type MultiProducerOptions, Producer, type ProducerOptions } from "./producer.ts"
import { Reader, type ReaderOptions, TableView, type TableViewOptions } from "./reader.ts"
import type { Connection } from "./resource.ts"
import { type ClientOptions, start } from "./start.ts"
import { fromAsync, transactions, UserContext } from "./userCode.ts"
import { outsideHandlers } from "./workerContexts.ts"

const closedError = (operation: string) => PulsarError.alreadyClosed(operation, "the client is closed")

/**
 * A Pulsar client. Make one for the whole process. It connects when its first producer or consumer is created, and a call
 * that fails then can be repeated.
 *
 * A send's `messageProperties`, a handler and the work of a transaction see the `AsyncLocalStorage` stores of the call
 * that they belong to. So does the logger, when it logs that call, such as a failed handler. All other functions serve
 * many callers, and see the stores of `new Client`: `onEvent`, the sources of tokens, TLS settings, clusters and keys,
 * and the logger for all other lines.
 *
 * The stack of a failed call's `PulsarError` names the functions that awaited the call.
 */
export class Client implements AsyncDisposable {
  /** The combined connection state of all its producers and consumers. It is `Idle` while there are none. */
  readonly connection: Connection
  readonly #options: ClientOptions
  readonly #owned = new Set<Lifetime>()
  readonly #transactions = new Set<Promise<unknown>>()
  readonly #abandonStart = new AbortController()
  /** The async context of the client's construction, without a transaction or a handler's call. */
  readonly #ownContext = outsideHandlers(() => transactions.run(undefined, captureAsyncContext))
  #starting: Promise<Lifetime> | undefined
  #life: Lifetime | undefined
  #closing: Promise<void> | undefined
  /** Set once the handlers have ended. Until then they may still create a producer, or begin a transaction. */
  #isShut = false

  /** Does no work yet. Invalid options reject the first call with an `InvalidConfigError`. */
  constructor(options: ClientOptions) {
    this.#options = options
    const state = () => this.#life?.read(this.#core!.connection.state) ?? { _tag: this.#isShut ? "Closed" : "Idle" }
    this.connection = {
      get state() {
        return state()
      },
      changes: () => this.#stream("connection", "iterate", ({ connection }) => connection.changes)
    }
  }

  get #core(): PulsarClient.PulsarClient | undefined {
    return this.#life && Context.get(this.#life.context, PulsarClient.PulsarClient)
  }

  /** Starts work that outlives its call, and so must keep neither the caller's async context nor its transaction. */
  #detached<A, R>(effect: Effect.Effect<A, unknown, R>, run: (effect: Effect.Effect<A, unknown, R>) => Promise<A>) {
    return this.#ownContext(() => run(Effect.provideService(effect, UserContext, this.#ownContext)))
  }

  async #start(): Promise<Lifetime> {
    const scope = Scope.makeUnsafe()
    const started = Effect.onError(Scope.provide(start(this.#options), scope), () => Scope.close(scope, Exit.void))
    const { signal } = this.#abandonStart
    const { context, drainTimeout } = await this.#detached(started, (it) => Effect.runPromise(it, { signal }))
    return this.#life = new Lifetime("client", context, drainTimeout, scope)
  }

  /** Starts the client if need be. A failed start is forgotten, so that the next call tries again. */
  async #use<A>(operation: string, work: (life: Lifetime) => Promise<A>): Promise<A> {
    if (this.#life === undefined && !this.#isShut) {
      await (this.#starting ??= this.#start().finally(() => this.#starting = undefined)).catch((error) => {
        if (!this.#isShut) throw withCallerStack(error)
      })
    }
    if (this.#isShut) throw closedError(operation)
    return work(this.#life!)
  }

  #call<A>(operation: string, effect: Effect.Effect<A, unknown, PulsarClient.PulsarClient>): Promise<A> {
    return this.#use(operation, (life) => life.interruptibly(operation, effect))
  }

  async *#stream<A>(
    operation: string,
    how: "iterate" | "follow",
    streamOf: (core: PulsarClient.PulsarClient) => Stream.Stream<A>
  ): AsyncIterable<A> {
    yield* await this.#use(operation, async (life) => life[how](streamOf(this.#core!)))
  }

  #open<Core, Wrapped>(
    operation: string,
    kind: Lifetime["kind"],
    make: () => Effect.Effect<Core, unknown, PulsarClient.PulsarClient | Scope.Scope>,
    Wrapper: new(core: Core, life: Lifetime) => Wrapped
  ): Promise<Wrapped> {
    return this.#use(operation, async ({ context, drainTimeout }) => {
      const life = new Lifetime(kind, context, drainTimeout)
      this.#owned.add(life)
      void life.closed.then(() => this.#owned.delete(life))
      if (this.#closing !== undefined) void life.drain()
      try {
        const made = this.#detached(Scope.provide(make(), life.scope), (it) => life.interruptibly(operation, it))
        return new Wrapper(await made, life)
      } catch (error) {
        await life.close()
        throw error
      }
    })
  }

  /** Creates a producer. Connection errors are retried for the `operationTimeout`. */
  createProducer<A, Read = A>(options: ProducerOptions<A, Read>): Promise<Producer<A>> {
    const make = () => CoreProducer.make<A>(toEffectOptions(options))
    return this.#open("createProducer", "producer", make, Producer<A>)
  }

  /** Creates a producer that takes the topic with each send. */
  createMultiProducer<A, Read = A>(options: MultiProducerOptions<A, Read>): Promise<MultiProducer<A>> {
    const make = () => CoreProducer.makeMulti<A>(toEffectOptions(options))
    return this.#open("createProducer", "producer", make, MultiProducer<A>)
  }

  /** Creates a consumer. Connection errors are retried for the `operationTimeout`. */
  subscribe<A, S extends "whole" | "stream" = "whole">(
    options: (ConsumerOptions<A> | Plain<CoreConsumer.StreamOptions>) & { readonly assembly?: S | undefined }
  ): Promise<Consumer<S extends "stream" ? CoreConsumer.ByteStream : A>> {
    const make = () => CoreConsumer.make<any>(toEffectOptions(options))
    return this.#open("subscribe", "consumer", make, Consumer<any>)
  }

  /** Creates a reader at the position `start`. */
  createReader<A>(options: ReaderOptions<A>): Promise<Reader<A>> {
    return this.#open("createReader", "reader", () => CoreReader.make<A>(toEffectOptions(options)), Reader<A>)
  }

  /** Creates a table view. Resolves when it has read the topic to its end. */
  createTableView<A>(options: TableViewOptions<A>): Promise<TableView<A>> {
    return this.#open("createTableView", "table view", () => CoreView.make<A>(toEffectOptions(options)), TableView<A>)
  }

  /**
   * Creates an outbox in PostgreSQL, and its table if that is missing. Only its relay needs a broker.
   *
   * - After a `send`, the relay of the same outbox watches for the commit. Rows from another outbox object or process
   *   wait for the next poll, unless you call `outbox.wake()`, for example at a `NOTIFY` of your own.
   * - Your Kysely plugins and your type parsers for `pg` don't affect the outbox.
   * - A failed statement rejects with the error of `pg`, which has PostgreSQL's error `code`.
   * - `backlog()` and `waiting()` give ages in milliseconds. `remove(id)` has a transaction of its own.
   */
  async createOutbox<A, Read = A>(options: OutboxOptions<A, Read>): Promise<Outbox<A>> {
    const { openOutbox, Outbox } = await import("./postgres/outbox.ts")
    return this.#open("createOutbox", "outbox", () => openOutbox(options), Outbox<A>)
  }

  /**
   * Creates an inbox in PostgreSQL, and its table if that is missing. It deletes old ids until it is closed.
   *
   * Your Kysely plugins and your type parsers for `pg` don't affect the inbox. `createTableSql("inbox")` gives the
   * table's statement for your migrations.
   *
   * These rules hold for a handler and its connection:
   *
   * - After a failed statement, PostgreSQL turns a commit into a rollback. So the handler fails even if it has caught
   *   that error.
   * - The `db` of `once` refuses a text with any statement that begins or ends a transaction, and ignores `release`. It
   *   also refuses a query after the handler has succeeded. A refused query fails as any other does: its promise rejects, or its
   *   callback gets the error. Inside `join`, a `COMMIT` fails. Savepoints work in both.
   * - When a handler of `once` fails, declines a message or times out, its connection is destroyed. The handler can write
   *   nothing more, even if it keeps running.
   */
  async createInbox<A = unknown, Db extends PooledConnection = PooledConnection>(
    options: InboxOptions<A, Db>
  ): Promise<Inbox<A, Db>> {
    const { Inbox, openInbox } = await import("./postgres/inbox.ts")
    return this.#open("createInbox", "inbox", () => openInbox(options), Inbox<A, Db>)
  }

  /**
   * Runs `work` in a transaction, which includes every send and acknowledgement that `work` makes, however deep in its calls.
   * It commits when `work` resolves. Otherwise it aborts, and rejects with the error of `work` or a `TransactionError`.
   */
  withTransaction<A>(
    work: (context: Pick<HandlerContext, "signal">) => A | PromiseLike<A>,
    options?: Transaction.Options
  ): Promise<A> {
    const result = this.#call("transaction", Transaction.withTransaction(fromAsync(work), options))
    this.#transactions.add(result)
    return result.finally(() => this.#transactions.delete(result))
  }

  /** Runs `work` outside the current transaction. Its sends and acknowledgements survive an abort. */
  outsideTransaction<A>(work: () => A): A {
    return transactions.run(undefined, work)
  }

  /** Runs `work` once the current transaction has committed, and only logs its failure. Without one, runs it at once. */
  afterCommit(work: () => unknown): Promise<void> {
    const later = Effect.provideService(fromAsync(() => work()), UserContext, captureAsyncContext())
    return this.#call("afterCommit", Transaction.afterCommit(Effect.orDie(later)))
  }

  /** Lists the full names of a topic's partitions, or the topic's own name if it has none. */
  partitions(topic: string | { readonly name: string }): Promise<ReadonlyArray<string>> {
    return this.#call("partitions", PulsarClient.partitions(topic))
  }

  /** Gets the schema that a message was written with, or `undefined` if its producer registered none. */
  schemaOf(message: Envelope): Promise<SchemaInfo | undefined> {
    return this.#call("schema", Effect.suspend(() => message.schema))
  }

  /** Moves all producers, consumers and readers to another cluster, and waits until it answers. */
  switchTo(cluster: Cluster): Promise<void> {
    const switching = Effect.flatMap(toEffectCluster(cluster), (to) => this.#core!.switchTo(to))
    return this.#detached(switching, (it) => this.#call("switchTo", it))
  }

  /** The cluster that is in use, and then each switch. */
  cluster(): AsyncIterable<ClusterInUse> {
    return this.#stream("cluster", "follow", ({ cluster }) => cluster)
  }

  /** The service URL that is in use. With `clusters` it is `undefined` before the first call. */
  get serviceUrl(): string | undefined {
    return this.#core?.serviceUrl ?? (this.#options as Partial<Cluster>).serviceUrl
  }

  /** The payload bytes that await receipts, and count against `memoryLimit`. */
  get memoryUsed(): number {
    return this.#life?.read(this.#core!.memoryUsed) ?? 0
  }

  /**
   * For a readiness probe. False from the call of `close` on, and if a producer or consumer has failed permanently or has had no
   * connection for `tolerance` (default 30 seconds).
   */
  async isReady(options?: Readiness.Options): Promise<boolean> {
    return this.#closing === undefined && this.#call("isReady", Readiness.isReady(options))
  }

  /** This client's metrics, in the text format of Prometheus. */
  async metrics(): Promise<string> {
    const { formatUnsafe } = await import("effect/observability/PrometheusMetrics")
    return this.#life === undefined ? "" : formatUnsafe(this.#life.context)
  }

  /**
   * Closes everything that the client has created. It takes no more messages, and waits up to `drainTimeout` for handlers,
   * the bodies of loops and transactions. Then it waits for the pending sends, and then sends the acknowledgements.
   *
   * A second call waits for the first. Inside a handler, call it without `await`, because it waits for that handler.
   *
   * A handler's retry whose pause would outlast `drainTimeout` is given up at once, and makes no dead letter. An
   * unfinished `subscribe` or `createProducer` rejects. After the close, the process can exit.
   */
  close(): Promise<void> {
    return this.#closing ??= this.#close()
  }

  async #close(): Promise<void> {
    const life = this.#life
    if (life === undefined) {
      this.#isShut = true
      this.#abandonStart.abort()
      return this.#starting?.then((life) => life.close(), () => {})
    }
    for (const each of [life, ...this.#owned]) each.ownerClosed = life.closed
    const transactionsEnded = async () => {
      while (this.#transactions.size > 0) await Promise.allSettled(this.#transactions)
    }
    await Promise.all([
      ...Array.from([life, ...this.#owned], (each) => each.drain()),
      life.waitFor(transactionsEnded(), "a transaction")
    ])
    this.#isShut = true
    await life.interruptAll()
    const closeAll = (some: Iterable<Lifetime>) => Promise.allSettled(Array.from(some, (each) => each.close()))
    await closeAll([...this.#owned].filter(({ kind }) => kind === "producer"))
    await closeAll(this.#owned)
    await life.close()
  }

  /** Closes the client at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
