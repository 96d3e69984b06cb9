/**
 * Table views: the last value of each key of a topic, in memory and up to date. For what every instance of a service has to
 * know and somebody decides by sending a message: prices, settings, who is blocked.
 *
 * A view holds the values of all keys. It tells what they are now, not what has changed: for that a `Reader` reads the topic.
 *
 * @since 0.1.0
 */
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import type { DecodeContext } from "./Codec.ts"
import type * as ConnectionState from "./ConnectionState.ts"
import { standalone } from "./internal/bytes.ts"
import type { Lenient } from "./internal/lenient.ts"
import * as O from "./internal/options.ts"
import { withInspection } from "./internal/withInspection.ts"
import type { Message } from "./Message.ts"
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import * as Reader from "./Reader.ts"
import type { Readable } from "./Topic.ts"

/**
 * Beside the topic those of its reader.
 *
 * @category models
 * @since 0.1.0
 */
export interface Options<A>
  extends Omit<Reader.Options<A>, "topic" | "start" | "inclusive" | "readCompacted" | "onUndecodable">
{
  /** Messages without a value, or with an empty payload, delete their key, whether or not the codec is made for them. */
  readonly topic: Readable<A | null>
  /**
   * What becomes of a message that the codec can't decode: it is passed over with a warning, and its key keeps the value that it
   * had (`"skip"`, the default), or the view fails with it, now and from then on (`"fail"`).
   */
  readonly onUndecodable?: "skip" | "fail" | undefined
}

/**
 * Once the view has failed, or its scope is closed, all of it fails: what it knew may be wrong by then. Between connections it
 * gives what it knows; `connection` tells since when.
 *
 * @category models
 * @since 0.1.0
 */
export interface TableView<out A> {
  /** The topic's whole name. */
  readonly topic: string
  readonly connection: ConnectionState.Connection
  /** The last value of a key; undefined when it has none, or was deleted. Keys are as in `message.key`. */
  readonly get: (key: string) => Effect.Effect<A | undefined, PulsarError.PulsarError>
  /** A copy of all of it, as it is now. */
  readonly entries: Effect.Effect<ReadonlyMap<string, A>, PulsarError.PulsarError>
  readonly size: Effect.Effect<number, PulsarError.PulsarError>
}

/**
 * Makes a table view: reads the topic, compacted where it is, to its end, and follows it until the scope's end. Succeeds when
 * everything is known that was there at first. Fails as `Reader.make` does.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = Effect.fnUntraced(function*<A>(
  options: Lenient<Options<A>>
): Effect.fn.Return<TableView<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const topicCheck = O.read(O.topic, options?.topic, "topic")
  if (topicCheck._tag === "Failure") return yield* PulsarError.invalidConfig("createReader", topicCheck.failure)
  const { codec, name } = options.topic
  const reader = yield* Reader.make<A | null>({
    ...options,
    subscriptionPrefix: options.subscriptionPrefix ?? "table-view",
    topic: {
      name,
      codec: {
        schemaInfo: codec.schemaInfo,
        needsSchema: codec.needsSchema,
        // What deletes a key for the broker's compaction deletes it here. A value may be a view, and must not keep its batch.
        decode: (bytes: Uint8Array | null, context?: DecodeContext) =>
          bytes === null || bytes.length === 0 ? Effect.succeed(null) : codec.decode(standalone(bytes), context)
      }
    },
    start: "earliest",
    readCompacted: true,
    onUndecodable: options.onUndecodable ?? "skip"
  })
  const { connection, topic } = reader
  const values = new Map<string, A>()
  const apply = ({ key, value }: Message<A | null>) =>
    Effect.sync(() => {
      if (key === undefined) return
      if (value === null) values.delete(key)
      else values.set(key, value)
    })
  const { clusters } = (yield* PulsarClient).internals
  while (true) {
    const { link } = clusters
    yield* Stream.runForEach(reader.messagesToEnd, apply)
    if (link === clusters.link) break
    // After a switch of clusters the reader went on by time, and a broker doesn't search compacted messages for a time.
    values.clear()
    yield* reader.seek("earliest")
  }

  let failure: PulsarError.PulsarError | undefined
  const end = (error: PulsarError.PulsarError) =>
    Effect.sync(() => {
      failure ??= error
    })
  yield* Effect.addFinalizer(() =>
    end(PulsarError.make("read", new PulsarError.AlreadyClosedError({ message: "the table view is closed" }), topic))
  )
  yield* Stream.runForEach(reader.messages, apply).pipe(
    Effect.catch((error) => Effect.andThen(end(error), Effect.logError(`${topic}: the table view has failed`, error))),
    Effect.forkScoped
  )
  const now = <B>(value: () => B): Effect.Effect<B, PulsarError.PulsarError> =>
    Effect.suspend(() => failure === undefined ? Effect.succeed(value()) : Effect.fail(failure))
  return withInspection<TableView<A>>({
    topic,
    connection,
    get: (key) => now(() => values.get(key)),
    entries: now(() => new Map(values)),
    size: now(() => values.size)
  }, () => ({ _id: "TableView", topic, size: values.size, connection }))
})

/**
 * A table view as a layer for a service of yours.
 *
 * **Example** (Prices that every instance knows)
 *
 * ```ts
 * import { Context, Schema } from "effect"
 * import { Codec, TableView, Topic } from "effect-pulsar"
 *
 * const prices = Topic.make("prices", { codec: Codec.json(Schema.Number) })
 *
 * class Prices extends Context.Service<Prices, TableView.TableView<number>>()("app/Prices") {
 *   static readonly layer = TableView.layer(this, { topic: prices })
 * }
 * ```
 *
 * @category layers
 * @since 0.1.0
 */
export const layer = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Lenient<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * A table view as a layer, its options made from Config.
 *
 * @category layers
 * @since 0.1.0
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Config.Config<Lenient<Options<A>>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(options, (options) => make(options)))
