/**
 * Table views keep the latest value of each key of a topic in memory. Use one for data that every instance of a service
 * needs and that is updated by messages, such as prices, settings or block lists.
 *
 * A view holds the values of all keys, and `changes` streams their updates. To see every message of the topic, use a
 * `Reader`.
 */
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import type { DecodeContext } from "./Codec.ts"
import { claimFinderOf, withClaimFinder } from "./Codec/claimFinder.ts"
import type * as ConnectionState from "./ConnectionState.ts"
import { standalone } from "./internal/bytes.ts"
import { withInspection } from "./internal/withInspection.ts"
import { type Configurable, readConfigs } from "./options/configurable.ts"
import * as O from "./options/rules.ts"
import type { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import * as Reader from "./Reader.ts"
import { Follower } from "./TableView/follower.ts"
import { deferringRefusals, type Value } from "./TableView/refusedKeys.ts"
import { type Change as TableChange, Table } from "./TableView/table.ts"
import { Signs, ViewPosition } from "./TableView/viewPosition.ts"
import type { Readable } from "./Topic.ts"
import * as TopicName from "./TopicName.ts"

/**
 * The options of a table view: the topic, and most options of the underlying reader.
 *
 * @category models
 */
export interface Options<A>
  extends Omit<Reader.Options<A>, "topic" | "start" | "inclusive" | "readCompacted" | "onUndecodable" | "onMissed">
{
  /** The topic to read. A tombstone or an empty payload deletes its key, even if the codec is not nullable. */
  readonly topic: Readable<A | null>
  /**
   * What happens to a message that can't be read, because the codec fails, a claim check's store refuses the object, or
   * compaction has destroyed its chunks.
   *
   * - By default the view goes on, but reads of that key and of all values fail until the key has a readable value. If
   *   the keys are unknown, as in a damaged entry or a batch that can't be decrypted, the view fails permanently.
   * - `"skip"` keeps the key's previous value, with a warning. It suits those who prefer a stale value to an error.
   * - `"fail"` makes the view fail permanently.
   *
   * Except with `"fail"`, the view retries a refused object. It also waits out an outage of the store, and `refresh`
   * fails meanwhile.
   */
  readonly onUndecodable?: "skip" | "fail" | undefined
}

/**
 * An event of `changes`. The first one is a `Snapshot` of all entries. Each later one sets or deletes one key.
 *
 * @category models
 */
export type Change<A> = TableChange<A>

/**
 * An open table view. After it has failed or its scope has closed, every operation fails, because its values may be
 * stale. While it reconnects it serves its last values; `connection` tells since when.
 *
 * It also serves its last values while it rereads the topic. It rereads after a switch of clusters, when partitions are
 * added, after a first read that lost its connection, and when the broker has deleted the messages at its position.
 *
 * If a reread doesn't find a key, that key was either deleted or trimmed. The view warns, and drops the key only in these cases:
 *
 * - The topic is compacted, so trimming loses no key. The view knows that once it gets a message from a ledger that the broker has
 *   deleted. If compaction has kept no such message, the view can't know.
 * - The topic is on another cluster, or didn't exist when the view resubscribed.
 *
 * So a deleted key can stay in the view. That happens if the broker removed its tombstone before the view read it, or if the topic
 * was deleted and created again before the view resubscribed.
 *
 * A compaction that ends during the first read can hide a tombstone until the next reread.
 *
 * @category models
 */
export interface TableView<out A> {
  /** The topic's full name. */
  readonly topic: string
  /** The connection state of the underlying reader. */
  readonly connection: ConnectionState.Connection
  /**
   * Returns the latest value of a key, or `undefined` if it has none or was deleted. Keys are as in `message.key`. So
   * the separated key of `Codec.keyValue` must be given in base64. Fails with a `DecodeError` while the key's latest message
   * can't be read.
   */
  readonly get: (key: string) => Effect.Effect<A | undefined, PulsarError.PulsarError>
  /** Returns a snapshot of all keys and values. Fails while `get` fails for any key. */
  readonly entries: Effect.Effect<ReadonlyMap<string, A>, PulsarError.PulsarError>
  /** Returns the number of keys, including those whose value can't be read. */
  readonly size: Effect.Effect<number, PulsarError.PulsarError>
  /**
   * Streams a snapshot of the entries, and then each change, without a gap. A value may repeat. A slow Stream gets
   * only the newest change of each key. The Stream ends when the view closes, and fails when the view fails or a key's value can't be read.
   */
  readonly changes: Stream.Stream<Change<A>, PulsarError.PulsarError>
  /**
   * Waits until the view has applied every message that was readable at the call. Fails if the broker doesn't answer
   * within the operation timeout; the view keeps working in that case.
   *
   * It doesn't wait for messages after an open transaction, nor for partitions that the view has yet to find.
   */
  readonly refresh: Effect.Effect<void, PulsarError.PulsarError>
}

/**
 * Creates a table view. It reads the topic to its end, using the compacted topic where there is one, and then follows
 * the topic until the scope closes. It succeeds when all existing messages are applied. Fails as `Reader.make` does.
 *
 * The view doesn't wait for an unfinished chunked message. It applies that message when its producer finishes it.
 *
 * @example Looking up a price
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, TableView, Topic } from "effect-pulsar"
 *
 * const prices = Topic.make("prices", { codec: Codec.double })
 *
 * const program = Effect.scoped(Effect.gen(function*() {
 *   const view = yield* TableView.make({ topic: prices })
 *   yield* Effect.log(yield* view.get("apples"))
 * }))
 * ```
 *
 * @category constructors
 */
export const make = Effect.fnUntraced(function*<A>(
  options: Options<A>
): Effect.fn.Return<TableView<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const topicCheck = O.read(O.topic, options?.topic, "topic")
  if (topicCheck._tag === "Failure") return yield* PulsarError.invalidConfig("createReader", topicCheck.failure)
  const { codec, name } = options.topic
  const onUndecodable = O.choiceOf(["skip", "fail"], options.onUndecodable)
  const signs = new Signs()
  const waitsForStore = onUndecodable !== "fail"
  const decoder = waitsForStore ? { decode: deferringRefusals(codec, yield* Effect.context<never>()) } : codec
  const source = yield* Reader.makeWithInternals<Value<A>>(
    {
      ...options,
      subscriptionPrefix: options.subscriptionPrefix ?? "table-view",
      topic: {
        name,
        codec: {
          schemaInfo: codec.schemaInfo,
          needsSchema: codec.needsSchema,
          // An empty payload deletes the key, as in the broker's compaction. Copy other payloads: a decoded value may be
          // a view, which would keep its whole batch in memory.
          decode: withClaimFinder(
            claimFinderOf(codec),
            (bytes: Uint8Array | null, context?: DecodeContext) =>
              bytes === null || bytes.length === 0 ? Effect.succeed(null) : decoder.decode(standalone(bytes), context)
          )
        }
      },
      start: "earliest",
      readCompacted: !TopicName.isScalable(String(name)),
      onUndecodable: options.onUndecodable,
      // The view rereads its topic, which may have the values in its compacted part.
      onMissed: "skip"
    },
    { positionOf: (deps) => new ViewPosition(deps, signs) }
  )
  const { connection, topic } = source.reader
  const table = new Table<A>()
  const follower = new Follower(source, table, signs, onUndecodable, Boolean(options.encryption))
  yield* follower.load
  yield* Effect.forkScoped(follower.follow)
  yield* Effect.forkScoped(follower.retryRefused)
  // This finalizer runs before the follower is interrupted, so that a pending refresh fails.
  const closed = new PulsarError.AlreadyClosedError({ message: "the table view is closed" })
  yield* Effect.addFinalizer(() => Effect.sync(() => table.close(PulsarError.make("read", closed, topic))))
  return withInspection<TableView<A>>({
    topic,
    connection,
    get: table.lookUp,
    entries: table.entries,
    size: table.read((values) => values.size),
    changes: table.changes,
    refresh: follower.refresh
  }, () => ({ _id: "TableView", topic, size: table.size, connection }))
})

/**
 * Creates a layer that provides a table view as the given service. A nullable codec of `number` gives a
 * `TableView<number>`, because `null` deletes a key.
 *
 * @example Prices that every instance knows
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
 */
export const layer = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Options<A>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * Like {@link layer}, but any option, nested option or the whole object can be a `Config`.
 *
 * @category layers
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Configurable<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(readConfigs<Options<A>>(options), (options) => make(options)))
