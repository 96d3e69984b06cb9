/**
 * Claim checks with promises: a large value is written to a store, and the message carries only its key.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import * as Core from "../ClaimCheck.ts"
import { ClaimCheckStore, layerFileSystem } from "../ClaimCheckStore.ts"
import type { Codec } from "../Codec.ts"
import { CurrentCaller } from "../internal/callersSends.ts"
import * as O from "../options/rules.ts"
import { invalidConfig } from "../PulsarError.ts"
import type * as S3 from "../S3ClaimStore.ts"
import { rejection } from "./callerStack.ts"
import { type BuiltInStore, type Store, toEffectStore, toPlainStore } from "./claimStores.ts"
import { nodeFiles } from "./files.ts"
import { consoleContext } from "./logging.ts"
import { fromAsync } from "./userCode.ts"
import { currentCaller } from "./workerContexts.ts"

export {
  ClaimDigestError,
  ClaimFramingError,
  ClaimKeyError,
  ClaimLengthError,
  ClaimNotFoundError,
  ClaimStoreError,
  defaultThreshold,
  describe,
  frames,
  keyOf,
  lengthOf,
  parse
} from "../ClaimCheck.ts"
export type { BuiltInStore, Store, StoreContext } from "./claimStores.ts"

/** The options of {@link wrap}. */
export interface Options extends Omit<Core.Options, "store"> {
  /**
   * Where large values are kept: a {@link fileStore}, an {@link s3Store}, or functions of your own.
   *
   * With a store of your own, `sendStream` and `getStream` hold the whole value in memory.
   */
  readonly store: Store
}

/** Adds a claim check to a codec. Throws a `TypeError` for wrong options. */
export const wrap = <A, I = A>(codec: Codec<A, I>, options: Options): Core.ClaimCheck<A, I> => {
  const store = toEffectStore(options?.store)
  if (options.onSendFailed === "remove" && typeof options.store.remove !== "function") {
    throw new TypeError(`ClaimCheck: onSendFailed: "remove" needs a store with the function remove`)
  }
  return Core.wrap(codec, { ...options, store } as Core.Options)
}

/** Reads the value behind a message's payload piece by piece. It is complete and unchanged only if the loop doesn't throw. */
export const getStream = (
  payload: Uint8Array,
  { store, ...options }: Pick<Options, "store" | "timeout">
): AsyncIterable<Uint8Array> => {
  const pieces = Stream.suspend(() =>
    Stream.provideService(Core.getStream(payload, options), ClaimCheckStore, toEffectStore(store))
  )
  return {
    // A generator's `return` would wait for the piece that a silent store owes.
    [Symbol.asyncIterator]: () => {
      const context = Context.add(consoleContext(), CurrentCaller, currentCaller()?.ofPresentCall)
      const source = Stream.toAsyncIterableWith(pieces, context)[Symbol.asyncIterator]()
      return { ...source, next: () => source.next().catch(rejection) }
    }
  }
}

const folderRules = O.struct<{ readonly folder: string }>()({ folder: O.required(O.nonEmptyText) })

/**
 * A store in a folder, which is created if it is missing. Several processes may share it.
 *
 * `ClaimCheckStore.layerFileSystem` has the details.
 */
export const fileStore = async (options: { readonly folder: string }): Promise<BuiltInStore> => {
  const path = await import("@effect/platform-node/NodePath")
  const store = O.check(folderRules, options, { operation: "fileStore" }).pipe(
    Effect.flatMap((checked) => Effect.provide(ClaimCheckStore, layerFileSystem(checked))),
    Effect.catchTag(
      "PlatformError",
      ({ message }) => invalidConfig("fileStore", `the folder is not usable: ${message}`)
    ),
    Effect.provide([nodeFiles, path.layer])
  )
  return toPlainStore(await Effect.runPromiseWith(consoleContext())(store).catch(rejection))
}

/** The keys that sign requests to a bucket. */
export type Credentials = { readonly [K in keyof S3.Credentials]: Extract<S3.Credentials[K], string | undefined> }

/** The options of {@link s3Store}. */
export interface S3Options extends Omit<S3.Options, "credentials" | "headers"> {
  /** The keys that sign requests, or a function that gives them for each request. */
  readonly credentials: Credentials | (() => Credentials | PromiseLike<Credentials>)
  /** More headers to sign and send, such as `{ "x-amz-server-side-encryption": "aws:kms" }`. Default: none. */
  readonly headers?: Readonly<Record<string, string | undefined>> | undefined
}

/**
 * A store in Amazon S3, or in an object store with the same API. Rejects with an `InvalidConfigError` for wrong options.
 *
 * `S3ClaimStore.layer` lists the limits, and the permissions for KMS, versioning and Object Lock.
 */
export const s3Store = async (options: S3Options): Promise<BuiltInStore> => {
  const { make } = await import("../S3ClaimStore.ts")
  const given = options?.credentials
  const credentials = typeof given === "function" ? fromAsync(() => given()) : given
  const run = Effect.runPromiseWith(consoleContext())
  return toPlainStore(await run(make({ ...options, credentials })).catch(rejection))
}
