/**
 * The stores that are shipped: on real folders, with processes that are killed and others that write at the same time,
 * and with keys that want to lead elsewhere.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber, FileSystem, Layer, Path, Queue, Schema, type Scope, Stream } from "effect"
import { KeyValueStore } from "effect/persistence"
import { systemError } from "effect/PlatformError"
import { type ChildProcess, spawn } from "node:child_process"
import { randomBytes } from "node:crypto"
import { once } from "node:events"
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  statSync,
  utimesSync,
  writeFileSync
} from "node:fs"
import { basename, join } from "node:path"
import { fileURLToPath } from "node:url"
import * as FileSystemStore from "../../src/ClaimCheck/fileSystemStore.ts"
import { ClaimCheck, ClaimCheckStore, Codec } from "../../src/index.ts"
import { contract, keyFor } from "./contract.ts"

const writer = fileURLToPath(new URL("writer.ts", import.meta.url))
const claimOf = (key: string) => Buffer.concat([Buffer.from([0xac, 1, 1]), Buffer.from(key)])

const inFolder = <A, E>(
  body: (folder: string) => Effect.Effect<A, E, FileSystem.FileSystem | Path.Path | Scope.Scope>
) =>
  Effect.gen(function*() {
    const fs = yield* FileSystem.FileSystem
    return yield* body(yield* fs.makeTempDirectoryScoped({ prefix: "claims-" }))
  }).pipe(Effect.scoped, Effect.provide(NodeServices.layer))

const storeIn = (folder: string) =>
  Effect.map(FileSystemStore.make({ folder }), (functions) => ClaimCheckStore.make(functions))

/** A store whose file system is another one in part. */
const storeWith = (folder: string, change: (fs: FileSystem.FileSystem) => Partial<FileSystem.FileSystem>) =>
  Effect.gen(function*() {
    const fs = yield* FileSystem.FileSystem
    return yield* Effect.provideService(storeIn(folder), FileSystem.FileSystem, { ...fs, ...change(fs) })
  })

/** Every file below a folder, by its path. */
const filesIn = (folder: string): ReadonlyArray<string> =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name))

/** The objects, without what is being written. */
const objectsIn = (folder: string) => filesIn(folder).filter((file) => !file.includes(".incoming"))

const start = (folder: string, ...args: ReadonlyArray<string>): ChildProcess =>
  spawn(process.execPath, [writer, folder, ...args], { stdio: ["pipe", "pipe", "inherit"] })

const outputOf = (child: ChildProcess): Effect.Effect<string> =>
  Effect.promise(() =>
    new Promise((resolve) => {
      let said = ""
      child.stdout!.on("data", (data: Buffer) => {
        said += data.toString()
      })
      child.on("close", () => resolve(said))
    })
  )

/** Waits until the process has said something, then kills it. */
const killAfter = (child: ChildProcess, word: string) =>
  Effect.promise(() =>
    new Promise<void>((resolve) => {
      let said = ""
      child.stdout!.on("data", (data: Buffer) => {
        said += data.toString()
        if (said.includes(word)) child.kill("SIGKILL")
      })
      child.on("close", () => resolve())
    })
  )

contract("a store in memory", (body) => Effect.scoped(Effect.flatMap(ClaimCheckStore.makeMemory, body)))
contract("a store in a folder", (body) => inFolder((folder) => Effect.flatMap(storeIn(folder), body)))
contract("a KeyValueStore in memory", (body) =>
  Effect.gen(function*() {
    return yield* body(yield* ClaimCheckStore.ClaimCheckStore)
  }).pipe(
    Effect.scoped,
    Effect.provide(Layer.provide(ClaimCheckStore.layerKeyValueStore, KeyValueStore.layerMemory))
  ))
contract("a KeyValueStore of files", (body) =>
  inFolder((folder) =>
    Effect.gen(function*() {
      return yield* body(yield* ClaimCheckStore.ClaimCheckStore)
    }).pipe(
      Effect.provide(Layer.provide(ClaimCheckStore.layerKeyValueStore, KeyValueStore.layerFileSystem(folder)))
    )
  ))

it.effect("no claim key can read the unrelated entries of a KeyValueStore", () =>
  Effect.gen(function*() {
    const whole = yield* KeyValueStore.KeyValueStore
    const store = yield* ClaimCheckStore.ClaimCheckStore
    const theirs = keyFor(new Uint8Array(1))
    for (const key of ["session:admin", theirs]) {
      yield* whole.set(key, "secret")
      const error = yield* Effect.flip(ClaimCheck.wrap(Codec.string).decode(claimOf(key)))
      assert.strictEqual((error.cause as ClaimCheck.ClaimCheckError)._tag, "ClaimNotFoundError")
      assert.isFalse(yield* store.has(key))
      yield* store.remove(key)
      assert.strictEqual(yield* whole.get(key), "secret")
    }
    assert.deepStrictEqual(yield* Stream.runCollect(store.list), [])
  }).pipe(Effect.provide(Layer.provideMerge(ClaimCheckStore.layerKeyValueStore, KeyValueStore.layerMemory))))

describe("files of a store", () => {
  it.live("the file store puts objects in subfolders by digest, and leaves no temporary files", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const store = yield* storeIn(folder)
        const bytes = randomBytes(1000)
        const key = keyFor(bytes)
        yield* store.put(key, bytes)
        yield* store.putStream(Stream.make(bytes), () => key)
        assert.deepStrictEqual(filesIn(folder), [join(folder, key.slice(7, 9), key.slice(9, 11), key)])
      })
    ))

  it.live("sending a value again repairs its damaged object", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const store = yield* storeIn(folder)
        const bytes = randomBytes(1000)
        const key = keyFor(bytes)
        yield* store.put(key, bytes)
        const [file] = objectsIn(folder)
        for (const damage of [bytes.subarray(0, 500), randomBytes(1000)]) {
          writeFileSync(file, damage)
          yield* store.put(key, bytes)
          assert.isTrue(readFileSync(file).equals(bytes))
        }
      })
    ))

  it.live("a write that stops halfway never exposes a partial object, whole or as a stream", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const half = yield* Queue.unbounded<void>()
        const stopping = yield* storeWith(folder, (fs) => ({
          open: (path, options) =>
            Effect.map(fs.open(path, options), (file) => ({
              ...file,
              writeAll: (bytes) =>
                file.writeAll(bytes.subarray(0, bytes.length / 2)).pipe(
                  Effect.andThen(Queue.offer(half, undefined)),
                  Effect.andThen(Effect.never)
                )
            })),
          writeFile: (path, bytes) =>
            fs.writeFile(path, bytes.subarray(0, bytes.length / 2)).pipe(
              Effect.andThen(Queue.offer(half, undefined)),
              Effect.andThen(Effect.never)
            )
        }))
        const store = yield* storeIn(folder)
        const bytes = randomBytes(1000)
        const key = keyFor(bytes)
        for (const put of [stopping.put(key, bytes), stopping.putStream(Stream.make(bytes), () => key)]) {
          const writing = yield* Effect.forkChild(put)
          yield* Queue.take(half)
          assert.deepStrictEqual(filesIn(folder).map((file) => statSync(file).size), [500])
          assert.isUndefined(yield* store.get(key))
          assert.isFalse(yield* store.has(key))
          assert.isUndefined(yield* store.size(key))
          assert.deepStrictEqual(yield* Stream.runCollect(store.list), [])
          yield* Fiber.interrupt(writing)
          assert.deepStrictEqual(filesIn(folder), [])
        }
        yield* store.put(key, bytes)
        assert.isTrue(bytes.equals((yield* store.get(key))!))
      })
    ))

  it.live("put rewrites another user's object when it may not update the file's time", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const theirs = yield* storeIn(folder)
        const ours = yield* storeWith(folder, () => ({
          utimes: (path) =>
            Effect.fail(
              systemError({ _tag: "PermissionDenied", module: "FileSystem", method: "utimes", pathOrDescriptor: path })
            )
        }))
        const bytes = randomBytes(1000)
        const key = keyFor(bytes)
        yield* theirs.put(key, bytes)
        const [file] = objectsIn(folder)
        utimesSync(file, new Date(1000), new Date(1000))
        yield* ours.put(key, bytes)
        assert.isTrue(readFileSync(file).equals(bytes))
        assert.isFalse(yield* ours.removeUnused(key, Date.now() - 60_000))
      })
    ))

  it.live("putting an object again refreshes its time, so removeUnused keeps it", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const store = yield* storeIn(folder)
        const bytes = randomBytes(1000)
        const key = keyFor(bytes)
        yield* store.put(key, bytes)
        const [file] = objectsIn(folder)
        const now = yield* Clock.currentTimeMillis
        const hour = 3_600_000
        utimesSync(file, new Date(now - 3 * hour), new Date(now - 3 * hour))
        assert.isFalse(yield* store.removeUnused(key, now - 4 * hour))
        yield* store.put(key, bytes)
        assert.isFalse(yield* store.removeUnused(key, now - hour))
        assert.isTrue(readFileSync(file).equals(bytes))
        utimesSync(file, new Date(now - 3 * hour), new Date(now - 3 * hour))
        assert.isTrue(yield* store.removeUnused(key, now - hour))
        assert.isFalse(yield* store.removeUnused(key, now - hour))
        assert.deepStrictEqual(filesIn(folder), [])
      })
    ))

  it.live("leftovers of a write are removed once they are a day old", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        yield* storeIn(folder)
        const [old, fresh] = ["old", "fresh"].map((name) => join(folder, ".incoming", name))
        for (const file of [old, fresh]) writeFileSync(file, "half")
        const before = new Date(Date.now() - 25 * 3_600_000)
        utimesSync(old, before, before)
        yield* storeIn(folder)
        assert.deepStrictEqual(filesIn(folder), [fresh])
      })
    ))

  it.live("no key can reach a path outside the store's folder, or its temporary files", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        writeFileSync(join(folder, "secret"), "secret")
        const store = yield* storeIn(join(folder, "store"))
        writeFileSync(join(folder, "store", ".incoming", "half"), "half")
        const hostile = [
          ...["../secret", "../../secret", "..", ".", "", "/etc/passwd", join(folder, "secret"), "a/../../secret"],
          ...["..\\secret", "a\0b", "\0", ".incoming/half", ".incoming", "a/b", "A", "ü", "a b", "k".repeat(201)],
          ...["k".repeat(5000), "%2e%2e/secret", "file:///etc/passwd", "con.", "-", "a-", "~", "$HOME"]
        ]
        for (const key of hostile) {
          for (
            const use of [
              store.get(key),
              store.has(key),
              store.size(key),
              store.put(key, new Uint8Array(1)),
              store.remove(key),
              store.removeUnused(key, Date.now() + 1e9),
              Stream.runDrain(store.getStream(key)),
              store.putStream(Stream.make(new Uint8Array(1)), () => key)
            ]
          ) {
            const error = yield* Effect.flip(use as Effect.Effect<unknown, ClaimCheck.ClaimCheckError>)
            assert.strictEqual(error._tag, "ClaimKeyError", JSON.stringify(key))
            assert.strictEqual(error.key, key)
          }
          const codec = ClaimCheck.wrap(Codec.bytes, { store })
          assert.strictEqual((yield* Effect.flip(codec.decode(claimOf(key))))._tag, "DecodeError")
        }
        assert.deepStrictEqual(
          filesIn(folder).toSorted(),
          [join(folder, "secret"), join(folder, "store", ".incoming", "half")].toSorted()
        )
      })
    ))

  it.effect.prop(
    "property: the file store refuses a key or keeps it inside its folder",
    [Schema.String],
    ([key]) =>
      Effect.sync(() => {
        const shards = FileSystemStore.shardsOf(key)
        if (shards === undefined) return
        assert.match(join("/store", ...shards, key), /^\/store\/[0-9a-f]{2}\/[0-9a-f]{2}\/[a-z0-9][a-z0-9._-]*$/)
      })
  )

  it.live("an object that can't be read names the folder and the key", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const fs = yield* FileSystem.FileSystem
        const store = yield* storeIn(folder)
        const [first, second] = FileSystemStore.shardsOf("taken")!
        yield* fs.makeDirectory(join(folder, first, second, "taken"), { recursive: true })
        const error = yield* Effect.flip(store.get("taken"))
        assert.strictEqual(error._tag, "ClaimStoreError")
        assert.include(error.message, "taken")
        assert.include(error.message, folder)
      })
    ))
})

describe("what operators do to a store's folder", () => {
  const bytes = randomBytes(1000)
  const key = keyFor(bytes)
  const puts = {
    put: (store: ClaimCheckStore.Store) => store.put(key, bytes),
    putStream: (store: ClaimCheckStore.Store) => Effect.asVoid(store.putStream(Stream.make(bytes), () => key))
  }
  const ways = ["put", "putStream"] as const
  const refuse = (_tag: "Unknown" | "PermissionDenied", method: string, message: string) => () =>
    Effect.fail(systemError({
      _tag,
      module: "FileSystem",
      method,
      cause: Object.assign(new Error(message), { code: message.split(":")[0] })
    }))
  const unmount = (folder: string) => {
    renameSync(folder, `${folder}-volume`)
    mkdirSync(folder)
  }

  it.live.each(ways)(
    "%s makes nothing in the bare mount point, whenever the volume is unmounted",
    (way) =>
      inFolder((home) =>
        Effect.gen(function*() {
          for (let at = 0, isUnmounted = true; isUnmounted; at++) {
            const folder = join(home, `${at}`)
            let left = Infinity
            const counting = <F extends (...args: Array<any>) => Effect.Effect<any, any, any>>(call: F) =>
              ((...args) => Effect.suspend(() => (left-- === 0 && unmount(folder), call(...args)))) as F
            const store = yield* storeWith(folder, (fs) => ({
              exists: counting(fs.exists),
              makeDirectory: counting(fs.makeDirectory),
              open: counting(fs.open),
              rename: counting(fs.rename),
              stat: counting(fs.stat)
            }))
            left = at
            const result = yield* Effect.result(puts[way](store))
            isUnmounted = left < 0
            if (isUnmounted) assert.deepStrictEqual(readdirSync(folder), [], `before call ${at}`)
            if (result._tag === "Failure") assert.include(result.failure.message, "mount it again")
            else assert.lengthOf(objectsIn(isUnmounted ? `${folder}-volume` : folder), 1)
          }
        })
      )
  )

  it.live.each(ways)(
    "%s works where a folder can't be renamed, as in a mounted bucket",
    (way) =>
      inFolder((folder) =>
        Effect.gen(function*() {
          const store = yield* storeWith(folder, (fs) => ({
            rename: (from, to) =>
              statSync(from).isDirectory()
                ? refuse("Unknown", "rename", "ENOTSUP: not supported")()
                : fs.rename(from, to)
          }))
          yield* puts[way](store)
          assert.isTrue(bytes.equals((yield* store.get(key))!))
          assert.deepStrictEqual(readdirSync(join(folder, ".incoming")), [])
        })
      )
  )

  it.live("no call takes an empty or unreadable folder for a missing object", () =>
    inFolder((home) =>
      Effect.gen(function*() {
        const folder = join(home, "store")
        const store = yield* storeIn(folder)
        const blind = yield* storeWith(
          folder,
          () => ({ readDirectory: refuse("Unknown", "readDirectory", "EIO: i/o error") })
        )
        unmount(folder)
        for (const [one, why] of [[store, "mount it again"], [blind, "EIO"]] as const) {
          for (const call of [one.get(key), one.has(key), one.size(key), puts.put(one), puts.putStream(one)]) {
            assert.include((yield* Effect.flip<unknown, Error, never>(call)).message, why)
          }
        }
        assert.deepStrictEqual(readdirSync(folder), [])
      })
    ))

  it.live.each(ways)(
    "%s and removeUnused make a deleted .incoming again",
    (way) =>
      inFolder((folder) =>
        Effect.gen(function*() {
          const store = yield* storeIn(folder)
          yield* store.put("other", bytes)
          rmdirSync(join(folder, ".incoming"))
          yield* puts[way](store)
          assert.isTrue(bytes.equals((yield* store.get(key))!))
          rmdirSync(join(folder, ".incoming"))
          assert.isTrue(yield* store.removeUnused(key, Infinity))
        })
      )
  )

  it.live("a read-only store opens without .incoming, but another read-only folder doesn't", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const readOnly = () => ({ makeDirectory: refuse("Unknown", "makeDirectory", "EROFS: read-only file system") })
        yield* Effect.flip(storeWith(folder, readOnly))
        yield* puts.put(yield* storeIn(folder))
        rmdirSync(join(folder, ".incoming"))
        assert.isTrue(yield* (yield* storeWith(folder, readOnly)).has(key))
      })
    ))

  it.live("puts side by side share their new subfolders", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const store = yield* storeIn(folder)
        const keys = Array.from({ length: 24 }, (_, i) => `sha256-ab0${i % 3}${"0".repeat(60)}-${i}`)
        yield* Effect.forEach(keys, (one) => store.put(one, bytes), { concurrency: "unbounded" })
        assert.sameMembers(objectsIn(folder).map((file) => basename(file)), keys)
        assert.deepStrictEqual(readdirSync(join(folder, ".incoming")), [])
      })
    ))

  it.live.each(["ENOSPC: no space left on device", "EROFS: read-only file system", "EMFILE: too many open files"])(
    "an error names the system's reason %s",
    (reason) =>
      inFolder((folder) =>
        Effect.gen(function*() {
          const fail = refuse("Unknown", "open", reason)
          const store = yield* storeWith(folder, () => ({ open: fail, readFile: fail }))
          for (const call of [puts.put(store), puts.putStream(store), store.get(key)]) {
            assert.include((yield* Effect.flip<unknown, Error, never>(call)).message, reason)
          }
        })
      )
  )

  it.live.each(ways)(
    "%s that may not replace an open file succeeds if that is right, and renews it",
    (way) =>
      inFolder((folder) =>
        Effect.gen(function*() {
          const theirs = yield* storeIn(folder)
          let content = bytes
          // As on Windows, where another sender has just stored the object, and a consumer reads it.
          const ours = yield* storeWith(folder, (fs) => ({
            rename: (from, to) =>
              basename(to) !== key ? fs.rename(from, to) : Effect.orDie(theirs.put(key, content)).pipe(
                Effect.andThen(Effect.sync(() => utimesSync(to, 1, 1))),
                Effect.andThen(refuse("PermissionDenied", "rename", "EPERM: operation not permitted"))
              )
          }))
          yield* puts[way](ours)
          assert.isFalse(yield* theirs.removeUnused(key, Date.now() - 60_000))
          assert.lengthOf(filesIn(folder), 1)
          yield* theirs.remove(key)
          content = randomBytes(1000)
          assert.include((yield* Effect.flip(puts[way](ours))).message, "EPERM")
        })
      )
  )
})

describe("several processes on one store folder", () => {
  it.live(
    "two processes that store the same values at once leave one whole object for each",
    () =>
      inFolder((folder) =>
        Effect.gen(function*() {
          const children = [1, 2].map(() => start(folder, "together", "4000000", "5"))
          const ended = yield* Effect.forkChild(Effect.forEach(children, outputOf, { concurrency: 2 }), {
            startImmediately: true
          })
          yield* Effect.promise(() => Promise.all(children.map((child) => once(child.stdout!, "data"))))
          for (const child of children) child.stdin!.write("go\n")
          let reads = 0
          while (ended.pollUnsafe() === undefined) {
            const files = objectsIn(folder)
            const file = files[reads++ % Math.max(1, files.length)]
            if (file !== undefined) assert.strictEqual(keyFor(readFileSync(file)), basename(file))
            yield* Effect.sleep(1)
          }
          assert.strictEqual(filesIn(folder).length, 10)
        })
      ),
    60_000
  )

  // The kill comes at whatever moment: while the process digests, writes, syncs or renames.
  it.live.each([0, 1, 2])(
    "a process killed at its put %i leaves no partial object",
    (put) =>
      inFolder(Effect.fnUntraced(function*(folder) {
        yield* killAfter(start(folder, "forever", "6000000", "9"), `putting ${put}`)
        const objects = objectsIn(folder)
        assert.isAtLeast(objects.length, put)
        for (const file of objects) assert.strictEqual(keyFor(readFileSync(file)), basename(file))
      }))
  )

  it.live("a process killed in mid-write leaves no partial object, and the next put succeeds", () =>
    inFolder(Effect.fnUntraced(function*(folder) {
      yield* killAfter(start(folder, "stream", "1000000", "9"), "written")
      const [half] = filesIn(join(folder, ".incoming"))
      assert.isAtLeast(statSync(half).size, 1_000_000)
      const store = yield* storeIn(folder)
      assert.isEmpty(yield* Stream.runCollect(store.list))
      const bytes = Buffer.alloc(1_000_000, 9)
      assert.isFalse(yield* store.has(keyFor(bytes)))
      const codec = ClaimCheck.wrap(Codec.bytes, { store, threshold: 0 })
      assert.isTrue(bytes.equals(yield* Effect.flatMap(codec.encode(bytes), codec.decode)))
      assert.isTrue(yield* store.has(keyFor(bytes)))
    })))

  it.live("a put that races with removeUnused in another process never loses its object", () =>
    inFolder((folder) =>
      Effect.gen(function*() {
        const store = yield* storeIn(folder)
        const bytes = randomBytes(20_000)
        const key = keyFor(bytes)
        // Between the look at the file and whatever is done about it.
        const removing = yield* storeWith(folder, (fs) => ({
          rename: (from, to) => Effect.andThen(Effect.orDie(store.put(key, bytes)), fs.rename(from, to)),
          remove: (path, options) => Effect.andThen(Effect.orDie(store.put(key, bytes)), fs.remove(path, options))
        }))
        yield* store.put(key, bytes)
        const [file] = objectsIn(folder)
        utimesSync(file, new Date(1000), new Date(1000))
        assert.isFalse(yield* removing.removeUnused(key, Date.now() - 60_000))
        assert.deepStrictEqual(filesIn(folder), [file])
        assert.isTrue(readFileSync(file).equals(bytes))
      })
    ))
})
