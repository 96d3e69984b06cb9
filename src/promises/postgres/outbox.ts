/**
 * The outbox with promises, in the application's own transaction.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as Tracer from "effect/Tracer"
import { AsyncLocalStorage } from "node:async_hooks"
import { PulsarClient } from "../../PulsarClient.ts"
import { invalidConfig } from "../../PulsarError.ts"
import * as Core from "../../SqlOutbox.ts"
import { type Call, OuterCall } from "../../SqlOutbox/callOrder.ts"
import { OutboxClosed } from "../../SqlOutbox/closing.ts"
import { inSpan, sendSpanOf } from "../../Tracing.ts"
import type { HandlerOptions } from "../handlers.ts"
import type { Lifetime } from "../lifetime.ts"
import { type InMillis, inMillis } from "../millis.ts"
import { type Plain, toEffectOptions } from "../options.ts"
import { joining, type OnPool, openOnPool, plainly, type Pool, type SqlTransaction, unfinishedSendsIn } from "./pool.ts"

/** The options of `client.createOutbox`. */
export interface OutboxOptions<A, Read = A> extends Plain<Core.Options<A, Read>> {
  /** The pool for the relay, and for all else but `send`. */
  readonly pool: Pool
}

/** The options of `outbox.relay`. */
export interface RelayOptions extends Omit<Core.RelayOptions, "producer" | "wakeOn">, Pick<HandlerOptions, "signal"> {
  /** The options of the relay's producer. Default: `sending: "auto"`, and batches by key. */
  readonly producer?: Plain<Core.ProducerOptions> | undefined
}

/** @internal */
export const openOutbox = <A, Read>(options: OutboxOptions<A, Read>) => {
  const { pool, ...rest } = { ...options }
  const closed = Latch.makeUnsafe()
  const make = Effect.provideService(Core.make<A>(toEffectOptions(rest)), OutboxClosed, closed.await)
  return Effect.map(openOnPool("createOutbox", pool, make), (opened) => ({ ...opened, closed }))
}

const traced = <A>(topic: string, serviceUrl: string, count: number, store: Effect.Effect<A, unknown>) =>
  inSpan(
    `send ${topic}`,
    sendSpanOf(topic, serviceUrl, count === 1 ? undefined : count),
    (span) => Effect.provideService(store, Tracer.ParentSpan, span)
  )

/** The outbox doesn't see the application's commit. So after a send its relay looks for rows after each of these pauses. */
const lookAfterMillis = [5, 20, 80, 320, 1280, 5120]

/** Carries a call through the promises of its codec, to the sends that those make. */
const calls = new AsyncLocalStorage<Call>()

/** Publishes a message if its SQL transaction commits, and never otherwise. */
export class Outbox<A> implements AsyncDisposable {
  /** The topic's full name. */
  readonly topic: string
  readonly #core: Core.SqlOutbox<A>
  readonly #sql: OnPool<unknown>["sql"]
  readonly #life: Lifetime
  readonly #woken = Latch.makeUnsafe()
  readonly #client: PulsarClient
  #nextLook: { readonly step: number; readonly timer: NodeJS.Timeout } | undefined

  /** @internal */
  constructor({ closed, core, sql }: OnPool<Core.SqlOutbox<A>> & { readonly closed: Latch.Latch }, life: Lifetime) {
    this.topic = core.topic
    this.#core = core
    this.#sql = sql
    this.#life = life
    this.#client = Context.get(life.context, PulsarClient)
    void life.closed.then(() => closed.openUnsafe())
  }

  /**
   * Stores a message in your open transaction, and gives the id that it carries in the property `OUTBOX_ID`.
   *
   * Calls that overlap encode side by side. Those with the same `transaction` insert in the order of the calls, except that a
   * send from inside a codec or `messageProperties` waits for no other call.
   */
  readonly send = async (transaction: SqlTransaction, value: A, options?: Core.SendOptions): Promise<string> =>
    (await this.sendAll(transaction, [value], options))[0]

  /** Like {@link send}, for many messages in order. */
  readonly sendAll = async (
    transaction: SqlTransaction,
    ...[values, options]: Parameters<Core.SqlOutbox<A>["sendAll"]>
  ): Promise<ReadonlyArray<string>> => {
    if (!Array.isArray(values)) {
      throw invalidConfig("send", "sendAll takes a transaction and a list of values", this.topic)
    }
    const outer = calls.getStore()
    let store = joining("send", this.#sql, transaction, this.#core.sendAll([...values], options))
    if (outer !== undefined) store = Effect.provideService(store, OuterCall, outer)
    if (this.#client.internals.tracing) store = traced(this.topic, this.#client.serviceUrl, values.length, store)
    const call = { isOver: false }
    const stored = calls.run(call, () => this.#life.call(store))
    const unfinished = unfinishedSendsIn(transaction)?.add(stored)
    try {
      const ids = await stored
      if (this.#nextLook?.step !== 0) this.#lookLater(0)
      return ids
    } finally {
      call.isOver = true
      unfinished?.delete(stored)
    }
  }

  /** A plain timer, because the database commits in real time, and a look must not keep the process alive. */
  #lookLater(step: number): void {
    clearTimeout(this.#nextLook?.timer)
    const look = () => {
      this.wake()
      if (step + 1 < lookAfterMillis.length) this.#lookLater(step + 1)
    }
    this.#nextLook = { step, timer: setTimeout(look, lookAfterMillis[step]).unref() }
  }

  /** Makes this outbox's relay look for rows now, for example at a notification from another process. */
  readonly wake = (): void => void this.#woken.openUnsafe()

  /**
   * Publishes the committed messages until the close, and outlives outages. Any number of relays may run. It rejects for wrong options
   * and for a fenced producer, so await the result.
   */
  readonly relay = async ({ producer, signal, ...rest }: RelayOptions = {}): Promise<void> => {
    const wakeOn = Stream.fromEffectRepeat(Effect.andThen(this.#woken.await, this.#woken.close))
    // The relay makes no spans, because each message has that of its `send`.
    const relay = this.#core.relay({ ...rest, wakeOn, producer: toEffectOptions({ ...producer, tracing: false }) })
    await this.#life.loop("relay", relay, this.#life.drainTimeout, signal)
  }

  /** Exports the backlog in `client.metrics()` until the close, as a relay does. Run it in another process than the relay. */
  readonly monitor = ({ signal, ...rest }: Core.MonitorOptions & Pick<HandlerOptions, "signal"> = {}): Promise<void> =>
    this.#life.loop("monitor", this.#core.monitor(rest), this.#life.drainTimeout, signal)

  /** Counts the waiting rows, and gives the age of the oldest in milliseconds. */
  readonly backlog = (): Promise<InMillis<Core.Backlog>> => this.#call("backlog", this.#core.backlog)

  /** Lists the waiting rows, in the order in which a relay sends them. */
  readonly waiting = (options?: Core.WaitingOptions): Promise<ReadonlyArray<InMillis<Core.WaitingRow>>> =>
    this.#call("waiting", this.#core.waiting(options))

  /** Deletes the row with this `id`, and gives it if it was there. */
  readonly remove = (id: string): Promise<Core.RemovedRow | undefined> =>
    this.#life.call(plainly("remove", Effect.map(this.#core.remove(id), Option.getOrUndefined)))

  async #call<B>(operation: string, work: Effect.Effect<B, unknown>): Promise<InMillis<B>> {
    return inMillis(await this.#life.interruptibly(operation, plainly(operation, work)))
  }

  /** Stops its relay and its monitor, and leaves the pool open. Rows that are not sent yet wait for the next relay. A send that waits for its codec rejects. */
  readonly close = (): Promise<void> => this.#life.close();

  /** Closes it at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
