/**
 * Stores each object as the file `<folder>/ab/cd/<key>`, where `ab` and `cd` are the first digits of the key's digest.
 *
 * A file is renamed into place only after it is fully on disk, so no reader sees a partial file, even after a crash.
 * Files that are being written or removed have temporary names in `<folder>/.incoming`.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Option from "effect/Option"
import * as Path from "effect/Path"
import type { PlatformError } from "effect/PlatformError"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { createHash, randomUUID } from "node:crypto"
import * as Content from "./content.ts"
import { ClaimKeyError, ClaimNotFoundError, ClaimStoreError, type StoreError } from "./errors.ts"
import { shown } from "./framing.ts"
import type { Store } from "./store.ts"

const incoming = ".incoming"
const leftoverMillis = 24 * 60 * 60 * 1000
const safeKey = /^[a-z0-9](?:[a-z0-9._-]{0,198}[a-z0-9])?$/
const shardName = /^[0-9a-f]{2}$/

/** The subfolder that every file store has, by which a folder is recognized as a store. */
export const markOf = (folder: string): string => `${folder}/${incoming}`

/** The two subfolder names for a key. Undefined for a key that this store rejects. */
export const shardsOf = (key: string): readonly [string, string] | undefined => {
  if (!safeKey.test(key)) return undefined
  const digest = Content.parse(key)?.sha256 ?? createHash("sha256").update(key).digest("hex")
  return [digest.slice(0, 2), digest.slice(2, 4)]
}

export const make = Effect.fnUntraced(function*(
  options: { readonly folder: string }
): Effect.fn.Return<
  Store,
  PlatformError,
  FileSystem.FileSystem | Path.Path
> {
  const fs = yield* FileSystem.FileSystem
  const path = yield* Path.Path
  const clock = yield* Clock.Clock
  const root = path.resolve(options.folder)
  const writing = path.join(root, incoming)
  yield* fs.makeDirectory(writing, { recursive: true })

  const isMissing = (error: PlatformError): boolean => error.reason._tag === "NotFound"

  const failed = (key: string, operation: ClaimStoreError["operation"]) => (cause: PlatformError) =>
    new ClaimStoreError({
      key,
      operation,
      message: `${operation} of ${shown(key)} in ${root}: ${cause.message}`,
      cause
    })

  /** Validates a key and calls `use` with its file path. No other code turns keys into paths. */
  const at = <A, E, R>(
    key: string,
    use: (file: string, shards: readonly [string, string]) => Effect.Effect<A, E, R>
  ): Effect.Effect<A, E | ClaimKeyError, R> => {
    const shards = shardsOf(key)
    return shards === undefined
      ? Effect.fail(
        new ClaimKeyError({
          key,
          message: `${shown(key)} is not a valid key for this store, and nothing was looked up`
        })
      )
      : use(path.join(root, ...shards, key), shards)
  }

  const statOf = (file: string) =>
    Effect.catchIf(Effect.asSome(fs.stat(file)), isMissing, () => Effect.succeed(Option.none<FileSystem.File.Info>()))

  const putAtOf = (info: FileSystem.File.Info): number => Option.getOrElse(info.mtime, () => new Date(0)).getTime()

  /** A temporary file path. The file is removed when the scope closes, unless it was renamed. */
  const temporary: Effect.Effect<string, never, Scope.Scope> = Effect.acquireRelease(
    Effect.sync(() => path.join(writing, randomUUID())),
    (file) => Effect.ignore(fs.remove(file, { force: true }))
  )

  /** Syncs a folder, which makes a rename durable. Errors are ignored, because some systems can't open a folder. */
  const syncFolder = (folder: string) =>
    Effect.ignore(Effect.scoped(Effect.flatMap(fs.open(folder, { flag: "r" }), (file) => file.sync)))

  const publish = Effect.fnUntraced(function*(file: string, target: string, shards: readonly [string, string]) {
    const first = path.join(root, shards[0])
    const second = path.join(first, shards[1])
    const isNew = !(yield* fs.exists(second))
    if (isNew) yield* fs.makeDirectory(second, { recursive: true })
    yield* fs.rename(file, target)
    yield* syncFolder(second)
    if (isNew) {
      yield* syncFolder(first)
      yield* syncFolder(root)
    }
  })

  const isSame = (file: string, bytes: Uint8Array): Effect.Effect<boolean, PlatformError> =>
    Effect.flatMap(statOf(file), (info) =>
      Option.isNone(info) || Number(info.value.size) !== bytes.length
        ? Effect.succeed(false)
        : Effect.map(
          Stream.runFold(fs.stream(file), () => ({ at: 0, same: true }), (state, piece) => {
            const here = Buffer.from(bytes.buffer, bytes.byteOffset + state.at, piece.length)
            return { at: state.at + piece.length, same: state.same && here.equals(piece) }
          }),
          ({ at, same }) => same && at === bytes.length
        ))

  const put = (key: string, bytes: Uint8Array) =>
    at(key, (target, shards) =>
      Effect.scoped(Effect.gen(function*() {
        // If the same object exists, renew its modification time so that cleanup keeps it. If renewing fails, write the object
        // again: its file may have just been removed, or belong to another user.
        const now = new Date(clock.currentTimeMillisUnsafe())
        const kept = yield* isSame(target, bytes).pipe(
          Effect.flatMap((same) => same ? Effect.as(fs.utimes(target, now, now), true) : Effect.succeed(false)),
          Effect.orElseSucceed(() => false)
        )
        if (kept) return
        const file = yield* temporary
        yield* Effect.scoped(Effect.flatMap(
          fs.open(file, { flag: "wx" }),
          (handle) => Effect.andThen(handle.writeAll(bytes), handle.sync)
        ))
        yield* publish(file, target, shards)
      })).pipe(Effect.mapError(failed(key, "put"))))

  const putStream = <E, R>(
    stream: Stream.Stream<Uint8Array, E, R>,
    keyOf: (content: Content.Content) => string
  ): Effect.Effect<string, StoreError | E, R> =>
    Effect.scoped(Effect.gen(function*() {
      const broken = Effect.mapError(failed("", "put"))
      const file = yield* temporary
      const meter = new Content.Meter()
      yield* Effect.scoped(Effect.gen(function*() {
        const handle = yield* broken(fs.open(file, { flag: "wx" }))
        yield* Stream.runForEach(stream, (bytes) => {
          meter.add(bytes)
          return broken(handle.writeAll(bytes))
        })
        yield* broken(handle.sync)
      }))
      const key = keyOf(meter.content())
      yield* at(key, (target, shards) => Effect.mapError(publish(file, target, shards), failed(key, "put")))
      return key
    }))

  /** A store has at least its subfolder for writing. After an unmount it has nothing, and a missing file says nothing of its object. */
  const checkFolder = Effect.fnUntraced(function*(key: string) {
    const isGone = yield* Effect.match(fs.readDirectory(root), {
      onFailure: isMissing,
      onSuccess: (names) => names.length === 0
    })
    if (!isGone) return undefined
    const message = `get of ${shown(key)} in ${root}: the folder is gone or empty; mount it again, or create ${writing}`
    return yield* new ClaimStoreError({ key, operation: "get", message })
  })

  const get = (key: string) =>
    at(
      key,
      (file) =>
        Effect.catch(fs.readFile(file), (error) =>
          isMissing(error) ? checkFolder(key) : Effect.fail(failed(key, "get")(error)))
    )

  const getStream = (key: string): Stream.Stream<Uint8Array, StoreError> =>
    Stream.unwrap(at(key, (file) =>
      Effect.succeed(
        Stream.catch(fs.stream(file), (error): Stream.Stream<never, StoreError> => {
          if (!isMissing(error)) return Stream.fail(failed(key, "get")(error))
          const missing = new ClaimNotFoundError({ key, message: `${root} has no object ${shown(key)}` })
          return Stream.fromEffect(Effect.andThen(checkFolder(key), Effect.fail(missing)))
        })
      )))

  const has = (key: string) =>
    at(key, (file) => Effect.mapError(Effect.map(statOf(file), Option.isSome), failed(key, "has")))

  const size = (key: string) =>
    at(key, (file) =>
      Effect.mapError(
        Effect.map(statOf(file), (info) => Option.isNone(info) ? undefined : Number(info.value.size)),
        failed(key, "has")
      ))

  const remove = (key: string) =>
    at(key, (file) => Effect.mapError(fs.remove(file, { force: true }), failed(key, "remove")))

  /**
   * Removes an object that was last put before `putBefore`. It moves the file aside, checks its time again, and restores
   * it if it was put meanwhile. With a plain check and removal, a producer could send a message that relies on the object
   * between the two steps.
   */
  const removeUnused = (key: string, putBefore: number) =>
    at(key, (file) =>
      Effect.gen(function*() {
        const isOld = (info: Option.Option<FileSystem.File.Info>) =>
          Option.isSome(info) && putAtOf(info.value) <= putBefore
        if (!isOld(yield* statOf(file))) return false
        const aside = path.join(writing, randomUUID())
        yield* fs.rename(file, aside)
        if (isOld(yield* statOf(aside))) {
          yield* fs.remove(aside)
          return true
        }
        yield* fs.rename(aside, file)
        return false
      }).pipe(
        Effect.uninterruptible,
        Effect.catchIf(isMissing, () => Effect.succeed(false)),
        Effect.mapError(failed(key, "remove"))
      ))

  const folders = (folder: string) =>
    Effect.map(fs.readDirectory(folder), (names) => names.filter((name) => shardName.test(name)).sort())

  const list = Stream.fromEffect(folders(root)).pipe(
    Stream.flattenIterable,
    Stream.mapEffect((first) =>
      Effect.map(folders(path.join(root, first)), (names) => names.map((second) => [first, second] as const))
    ),
    Stream.flattenIterable,
    Stream.mapEffect(([first, second]) =>
      Effect.map(
        fs.readDirectory(path.join(root, first, second)),
        (names) =>
          names.filter((key) => shardsOf(key)?.join() === `${first},${second}`).sort().map((key) => ({
            key,
            file: path.join(root, first, second, key)
          }))
      )
    ),
    Stream.flattenIterable,
    Stream.mapEffect(({ file, key }) =>
      Effect.map(
        statOf(file),
        (info) => Option.isNone(info) ? [] : [{ key, size: Number(info.value.size), putAt: putAtOf(info.value) }]
      )
    ),
    Stream.flattenIterable,
    Stream.mapError(failed("", "list"))
  )

  /** Removes temporary files that a crash left behind. No live write pauses for a whole day. */
  yield* Effect.gen(function*() {
    const before = clock.currentTimeMillisUnsafe() - leftoverMillis
    for (const name of yield* fs.readDirectory(writing)) {
      const file = path.join(writing, name)
      const info = yield* statOf(file)
      if (Option.isSome(info) && putAtOf(info.value) < before) yield* Effect.ignore(fs.remove(file))
    }
  }).pipe(Effect.ignore)

  return { put, get, has, remove, size, putStream, getStream, list, removeUnused }
})
