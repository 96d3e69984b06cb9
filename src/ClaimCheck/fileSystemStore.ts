/**
 * Stores each object as the file `<folder>/ab/cd/<key>`, where `ab` and `cd` are the first digits of the key's digest.
 *
 * A file is renamed into place only after it is fully on disk, so no reader sees a partial file, even after a crash.
 * Files that are being written or removed have temporary names in `<folder>/.incoming`.
 *
 * A store's folder is never empty, but its mount point is after an unmount. That is an outage, and a missing file then says nothing
 * of its object. So no call may leave anything in an empty folder.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Option from "effect/Option"
import * as Path from "effect/Path"
import { PlatformError } from "effect/PlatformError"
import * as Predicate from "effect/Predicate"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { Buffer } from "node:buffer"
import { createHash, randomUUID } from "node:crypto"
import * as Content from "./content.ts"
import { ClaimKeyError, ClaimNotFoundError, ClaimStoreError, type StoreError } from "./errors.ts"
import { shown } from "./framing.ts"
import type { Store } from "./store.ts"
import { withQueues } from "./storeCalls.ts"
import { syncFolder } from "./syncFolder.ts"
import { finishing, moved, request } from "./transfers.ts"

const incoming = ".incoming"
const leftoverMillis = 24 * 60 * 60 * 1000
const safeKey = /^[a-z0-9](?:[a-z0-9._-]{0,198}[a-z0-9])?$/
/** A file is read and written in pieces of this size, so that a slow mount shows its progress. */
const pieceBytes = 512 * 1024
const queues = {
  maxRequests: 16,
  maxBytes: Infinity,
  firstRequests: 1,
  timeout: Duration.minutes(1),
  isBuffered: false
}
const shardName = /^[0-9a-f]{2}$/

/** The subfolder that every file store makes, by which a folder is recognized as a store. */
export const markOf = (folder: string): string => `${folder}/${incoming}`

/** The two subfolder names for a key. Undefined for a key that this store rejects. */
export const shardsOf = (key: string): readonly [string, string] | undefined => {
  if (!safeKey.test(key)) return undefined
  const digest = Content.parse(key)?.sha256 ?? createHash("sha256").update(key).digest("hex")
  return [digest.slice(0, 2), digest.slice(2, 4)]
}

const shardsIn = (fs: FileSystem.FileSystem, folder: string) =>
  Effect.map(fs.readDirectory(folder), (names) => names.filter((name) => shardName.test(name)).sort())

/** The objects in a folder. */
const filesIn = (fs: FileSystem.FileSystem, root: string) =>
  Stream.fromArrayEffect(shardsIn(fs, root)).pipe(
    Stream.mapEffect((first) =>
      Effect.map(shardsIn(fs, `${root}/${first}`), (names) => names.map((second) => `${first}/${second}`))
    ),
    Stream.flattenIterable,
    Stream.mapEffect((shards) =>
      Effect.map(
        fs.readDirectory(`${root}/${shards}`),
        (names) =>
          names.filter((key) => shardsOf(key)?.join("/") === shards).sort()
            .map((key) => ({ key, file: `${root}/${shards}/${key}` }))
      )
    ),
    Stream.flattenIterable
  )

/** Whether a folder has the mark of a store, or an object. A job that removes empty folders takes the mark away. */
export const isStore = (fs: FileSystem.FileSystem, folder: string): Effect.Effect<boolean> =>
  fs.exists(markOf(folder)).pipe(
    Effect.flatMap((isMarked) =>
      isMarked ? Effect.succeed(true) : Effect.map(Stream.runHead(filesIn(fs, folder)), Option.isSome)
    ),
    Effect.orElseSucceed(() => false)
  )

const isMissing = (error: PlatformError): boolean => error.reason._tag === "NotFound"

/** Effect's own message lacks the system's reason, and calls a full disk "Unknown". */
const reasonOf = ({ message, reason: { cause } }: PlatformError): string =>
  Predicate.hasProperty(cause, "code") && cause instanceof Error ? `${message}: ${cause.message}` : message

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
  // A consumer may have the store read-only, and can't make a removed subfolder again.
  yield* Effect.catch(
    fs.makeDirectory(writing, { recursive: true }),
    (error) => Effect.flatMap(isStore(fs, root), (isOne) => isOne ? Effect.void : Effect.fail(error))
  )

  type Operation = ClaimStoreError["operation"]

  const errorOf = (key: string, operation: Operation, why: string, cause?: PlatformError) =>
    new ClaimStoreError({ key, operation, message: `${operation} of ${shown(key)} in ${root}: ${why}`, cause })

  const failed = (key: string, operation: Operation) => (cause: PlatformError) =>
    errorOf(key, operation, reasonOf(cause), cause)

  /** Fails unless the folder is known to have an entry. */
  const checkFolder = Effect.fnUntraced(function*(key: string, operation: Operation) {
    if (yield* Effect.orElseSucceed(fs.exists(writing), () => false)) return undefined
    const names = yield* fs.readDirectory(root).pipe(
      Effect.catchIf(isMissing, () => Effect.succeed([])),
      Effect.mapError(failed(key, operation))
    )
    if (names.length > 0) return undefined
    return yield* errorOf(key, operation, `the folder is gone or empty; mount it again, or create ${writing}`)
  })

  /** Gives a step the store's errors. If it misses a file, the reason may be an outage. */
  const named = (key: string, operation: Operation) => <A, R>(step: Effect.Effect<A, PlatformError, R>) =>
    Effect.catch(step, (error) =>
      Effect.andThen(
        isMissing(error) ? checkFolder(key, operation) : Effect.void,
        Effect.fail(failed(key, operation)(error))
      ))

  /** Makes one folder, and none of its parents. */
  const makeFolder = (folder: string) =>
    Effect.catchIf(fs.makeDirectory(folder), ({ reason }) => reason._tag === "AlreadyExists", () => Effect.void)

  /** Runs a step that makes a name in `.incoming`, and makes that folder again if it was removed. */
  const withIncoming = <A, R>(key: string, operation: Operation, step: Effect.Effect<A, PlatformError, R>) =>
    Effect.catch(step, (error) =>
      isMissing(error)
        ? Effect.andThen(checkFolder(key, operation), named(key, operation)(Effect.andThen(makeFolder(writing), step)))
        : Effect.fail(failed(key, operation)(error)))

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

  /** The first subfolder's path leads through `.incoming`. That fails after an unmount, where the direct path would succeed. */
  const makeShards = ([first, second]: readonly [string, string]) =>
    Effect.andThen(makeFolder([writing, "..", first].join(path.sep)), makeFolder(path.join(root, first, second)))

  /**
   * Whether an object is there and right. Its modification time is then renewed, so that cleanup keeps it. If that fails, it
   * must be written again: its file may have just been removed, or belong to another user.
   */
  const keep = (target: string, isRight: Effect.Effect<boolean, PlatformError>) =>
    isRight.pipe(
      Effect.tap((isSo) => {
        const now = new Date(clock.currentTimeMillisUnsafe())
        return isSo ? fs.utimes(target, now, now) : Effect.void
      }),
      Effect.orElseSucceed(() => false)
    )

  const publish = Effect.fnUntraced(function*(
    file: string,
    target: string,
    shards: readonly [string, string],
    isRight: Effect.Effect<boolean, PlatformError>
  ) {
    const first = path.join(root, shards[0])
    const second = path.join(first, shards[1])
    const isNew = !(yield* fs.exists(second))
    if (isNew) yield* makeShards(shards)
    // Windows doesn't replace a file that a consumer has open.
    yield* Effect.catch(
      fs.rename(file, target),
      (error) => Effect.flatMap(keep(target, isRight), (isKept) => isKept ? Effect.void : Effect.fail(error))
    )
    yield* syncFolder(fs, second)
    if (isNew) {
      yield* syncFolder(fs, first)
      yield* syncFolder(fs, root)
    }
  })

  const piecesOf = (file: string) => Stream.tap(fs.stream(file), () => moved)

  const write = Effect.fnUntraced(function*(handle: FileSystem.File, bytes: Uint8Array) {
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      yield* Effect.andThen(handle.writeAll(bytes.subarray(at, at + pieceBytes)), moved)
    }
  })

  const read = Effect.fnUntraced(function*(key: string, file: string) {
    if ((Content.parse(key)?.length ?? Infinity) <= pieceBytes) return yield* fs.readFile(file)
    const handle = yield* fs.open(file)
    const size = Number((yield* handle.stat).size)
    // Node refuses a file that is too large to read at once.
    if (size <= pieceBytes || size >= 2 ** 31) return yield* fs.readFile(file)
    const bytes = Buffer.allocUnsafeSlow(size)
    let at = 0
    for (let count = 1; count > 0 && at < size; at += count) {
      count = Number(yield* Effect.tap(handle.read(bytes.subarray(at, at + pieceBytes)), moved))
    }
    return bytes.subarray(0, at)
  }, Effect.scoped)

  const hasDigest = (file: string, sha256: string): Effect.Effect<boolean, PlatformError> =>
    Effect.map(
      Stream.runFold(piecesOf(file), () => createHash("sha256"), (hash, piece) => hash.update(piece)),
      (hash) => hash.digest("hex") === sha256
    )

  const isSame = (file: string, bytes: Uint8Array): Effect.Effect<boolean, PlatformError> =>
    Effect.flatMap(statOf(file), (info) =>
      Option.isNone(info) || Number(info.value.size) !== bytes.length
        ? Effect.succeed(false)
        : Effect.map(
          Stream.runFold(piecesOf(file), () => ({ at: 0, same: true }), (state, piece) => {
            const here = Buffer.from(bytes.buffer, bytes.byteOffset + state.at, piece.length)
            return { at: state.at + piece.length, same: state.same && here.equals(piece) }
          }),
          ({ at, same }) => same && at === bytes.length
        ))

  const put = (key: string, bytes: Uint8Array) =>
    at(key, (target, shards) =>
      request(Effect.scoped(Effect.gen(function*() {
        const isRight = isSame(target, bytes)
        if (yield* keep(target, isRight)) return
        const file = yield* temporary
        yield* Effect.scoped(Effect.flatMap(
          withIncoming(key, "put", fs.open(file, { flag: "wx" })),
          (handle) => named(key, "put")(Effect.all([write(handle, bytes), finishing(bytes.length), handle.sync]))
        ))
        yield* named(key, "put")(publish(file, target, shards, isRight))
      }))))

  const putStream = <E, R>(
    stream: Stream.Stream<Uint8Array, E, R>,
    keyOf: (content: Content.Content) => string
  ): Effect.Effect<string, StoreError | E, R> =>
    Effect.scoped(Effect.gen(function*() {
      const broken = named("", "put")
      const file = yield* temporary
      const meter = new Content.Meter()
      yield* Effect.scoped(Effect.gen(function*() {
        const handle = yield* request(withIncoming("", "put", fs.open(file, { flag: "wx" })))
        yield* Stream.runForEach(stream, (bytes) => {
          meter.add(bytes)
          return request(broken(write(handle, bytes)))
        })
        yield* Effect.andThen(finishing(meter.length), request(broken(handle.sync)))
      }))
      const content = meter.content()
      const key = keyOf(content)
      yield* at(
        key,
        (target, shards) => request(named(key, "put")(publish(file, target, shards, hasDigest(target, content.sha256))))
      )
      return key
    }))

  const get = (key: string) =>
    at(
      key,
      (file) =>
        request(
          Effect.catch(
            read(key, file),
            (error) => isMissing(error) ? checkFolder(key, "get") : Effect.fail(failed(key, "get")(error))
          )
        )
    )

  const getStream = (key: string): Stream.Stream<Uint8Array, StoreError> =>
    Stream.unwrap(at(key, (file) =>
      Effect.succeed(
        Stream.catch(fs.stream(file), (error): Stream.Stream<never, StoreError> => {
          if (!isMissing(error)) return Stream.fail(failed(key, "get")(error))
          const missing = new ClaimNotFoundError({ key, message: `${root} has no object ${shown(key)}` })
          return Stream.fromEffect(Effect.andThen(checkFolder(key, "get"), Effect.fail(missing)))
        }).pipe((pieces) => Stream.transformPull(pieces, (pull) => Effect.succeed(request(pull))))
      )))

  const size = (key: string) =>
    at(key, (file) =>
      Effect.flatMap(
        request(Effect.mapError(statOf(file), failed(key, "has"))),
        (info) => Option.isNone(info) ? checkFolder(key, "has") : Effect.succeed(Number(info.value.size))
      ))

  const has = (key: string) => Effect.map(size(key), (bytes) => bytes !== undefined)

  const remove = (key: string) =>
    at(key, (file) => request(Effect.mapError(fs.remove(file, { force: true }), failed(key, "remove"))))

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
        yield* withIncoming(key, "remove", fs.rename(file, aside))
        if (isOld(yield* statOf(aside))) {
          yield* fs.remove(aside)
          return true
        }
        yield* fs.rename(aside, file)
        return false
      }).pipe(
        Effect.uninterruptible,
        Effect.catchTag("PlatformError", (error) => Effect.fail(failed(key, "remove")(error))),
        Effect.catchIf(({ cause }) => cause instanceof PlatformError && isMissing(cause), () => Effect.succeed(false))
      ))

  const list = filesIn(fs, root).pipe(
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

  return withQueues({ put, get, has, remove, size, putStream, getStream, list, removeUnused }, queues)
})
