/**
 * Keeps the layout of a scalable topic current, for one producer or consumer. It creates a missing topic, and finds out when the topic
 * is deleted, which brokers don't announce.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import { Completion } from "../../internal/completion.ts"
import type { ScalableTopicDAG } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"
import { isTopicNotFound } from "../connection/serverError.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { BrokerWatch, type Client } from "./brokerWatch.ts"
import * as Layout from "./layout.ts"
import { askSegments, startLayoutWatch, stopLayoutWatch } from "./scalableTopics.ts"

const notFound = (topic: string, message: string): PulsarError.PulsarError =>
  PulsarError.make("layout", new PulsarError.TopicNotFoundError({ message }), topic)

const deleted = (topic: string) => notFound(topic, "the topic was deleted; recreate its producers and consumers")

const noGeoReplication = "a scalable topic stays on one cluster, because it has no geo-replication"

/** Only the lookup notices a missing namespace. Without it, the request for the layout would create the topic there. */
export const askLayout = (topic: string, mayCreate: boolean, client: Client) =>
  client.lookup.broker(topic).pipe(
    Effect.flatMap((target) => client.pool.get(target)),
    Effect.flatMap((connection) => askSegments(connection, topic, mayCreate)),
    Effect.scoped
  )

/** A broker would create a scalable topic beside a classic one of the same name. Their users would never meet. */
const create = (topic: string, client: Client) => {
  const classic = TopicName.classicOf(topic)
  const taken = `the classic topic ${classic} has this name; use that name, or migrate the topic`
  return Effect.matchEffect(client.lookup.existingPartitions(classic), {
    onSuccess: () => Effect.fail(PulsarError.notAllowed("layout", taken, topic)),
    onFailure: (error) => isTopicNotFound(error) ? askLayout(topic, true, client) : Effect.fail(error)
  })
}

export class LayoutWatch {
  readonly topic: string
  /** Completes when the topic is gone, or its layout can't be used. `error` then says why. */
  readonly ended = new Completion()
  error: PulsarError.PulsarError | undefined
  private known: Layout.Layout | undefined
  private readonly client: Client
  private readonly listeners = new Set<(layout: Layout.Layout) => void>()
  private readonly watch: BrokerWatch

  constructor(topic: string, client: Client) {
    this.topic = topic
    this.client = client
    this.watch = new BrokerWatch({
      operation: "layout",
      topic,
      start: (id) => startLayoutWatch(topic, false, id),
      stop: stopLayoutWatch,
      onUpdate: ({ scalableTopicUpdate }) => this.hear(scalableTopicUpdate!.dag),
      onFailed: (error) => this.end(isTopicNotFound(error) ? deleted(topic) : error)
    })
  }

  get current(): Layout.Layout {
    return this.known!
  }

  /** Calls the listener with each later layout, synchronously. It must not throw. Returns the function that ends this. */
  listen(listener: (layout: Layout.Layout) => void): () => void {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }

  /** Asks for the layout now. A segment that the broker doesn't find was either pruned, or deleted with its topic. */
  readonly refresh: Effect.Effect<Layout.Layout, PulsarError.PulsarError> = Effect.suspend(() =>
    askLayout(this.topic, false, this.client).pipe(
      Effect.map((dag) => this.hear(dag)),
      Effect.catchIf(isTopicNotFound, () => Effect.sync(() => this.end(deleted(this.topic)))),
      Effect.flatMap(() => this.error === undefined ? Effect.succeed(this.current) : Effect.fail(this.error))
    )
  )

  /** Asks at each interval, because the producers of a deleted topic can go on getting receipts. */
  poll(interval: Duration.Duration): Effect.Effect<void, never, Scope.Scope> {
    if (!Duration.isFinite(interval)) return Effect.void
    const log = this.client.outages.looking(this.topic, "could not ask for the layout")
    const look = Effect.sleep(interval).pipe(
      Effect.andThen(this.refresh),
      Effect.andThen(log.worked),
      Effect.catchCause((cause) => this.error === undefined ? log.failed(cause) : Effect.interrupt)
    )
    return Effect.asVoid(Effect.forkScoped(Effect.forever(look)))
  }

  /** Succeeds when the first layout is known. */
  start(deadline: Supervisor.Deadline): Effect.Effect<LayoutWatch, PulsarError.PulsarError, Scope.Scope> {
    const onSwitch = () => this.end(PulsarError.notAllowed("layout", noGeoReplication, this.topic))
    return this.watch.run(deadline, this.client).pipe(
      Effect.mapError((error) => this.error ?? error),
      Effect.andThen(this.client.clusters.onSwitch(onSwitch)),
      Effect.flatMap(() => this.error === undefined ? Effect.succeed(this) : Effect.fail(this.error)),
      Supervisor.allOrNothing
    )
  }

  private hear(dag: ScalableTopicDAG | null | undefined): void {
    if (this.error !== undefined) return
    const heard = Layout.fromWire(this.topic, dag)
    if (Result.isFailure(heard)) {
      const message = `the broker's layout of the topic can't be used: ${heard.failure}`
      return this.end(PulsarError.make("layout", new PulsarError.ProtocolError({ message }), this.topic))
    }
    const next = this.known === undefined ? heard.success : Layout.next(this.known, heard.success)
    if (next === "recreated") return this.end(deleted(this.topic))
    if (next === this.known) return
    this.known = next
    for (const listener of this.listeners) listener(next)
  }

  /** Gives the topic up. The first error wins. */
  end(error: PulsarError.PulsarError): void {
    this.error ??= error
    this.watch.close()
    this.ended.resolve(Exit.void)
  }
}

/** Watches a topic's layout until the scope closes. */
export const watchLayout = (
  topic: string,
  mayCreate: boolean,
  deadline: Supervisor.Deadline,
  client: Client
): Effect.Effect<LayoutWatch, PulsarError.PulsarError, Scope.Scope> => {
  if (client.clusters.hasSeveral) {
    return Effect.fail(PulsarError.invalidConfig("layout", `${noGeoReplication}; use a client without clusters`, topic))
  }
  const watch = Effect.suspend(() => new LayoutWatch(topic, client).start(deadline))
  return Effect.catchIf(
    watch,
    (error) => mayCreate && isTopicNotFound(error),
    () =>
      Effect.andThen(
        Supervisor.retryCreate(topic, Effect.suspend(() => create(topic, client)), deadline, client),
        watch
      )
  )
}
