/**
 * Lists, names and measures the files that `produce` sends before any is read, so that a missing file is reported before
 * anything is sent.
 */
import * as ByteSize from "effect/ByteSize"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Path from "effect/Path"
import * as Stream from "effect/Stream"
import * as Errors from "../output/errors.ts"

/** A file to send. */
export interface Found {
  readonly path: string
  /** The name that is sent with the file: its path below the folder that was given, with `/` on every system. */
  readonly name: string
  /** The file's size in bytes. 0 for a pipe, whose size is unknown. */
  readonly size: number
}

/** The largest file that can be sent, because the protocol has a message's size as a signed 32-bit number. */
export const maxSize = 0x7fff_ffff

const unreadable = (path: string) => Errors.unreadable(path, "--file")

/** Lists files; a folder stands for the files in it, at any depth, sorted by name. Links to folders are not followed. */
export const find = Effect.fnUntraced(function*(
  paths: ReadonlyArray<string>
): Effect.fn.Return<ReadonlyArray<Found>, Errors.Failure, FileSystem.FileSystem | Path.Path> {
  const fs = yield* FileSystem.FileSystem
  const { basename, join } = yield* Path.Path

  const one = Effect.fnUntraced(function*(path: string, name: string) {
    const info = yield* Effect.mapError(fs.stat(path), unreadable(path))
    const size = Number(ByteSize.toBigInt(info.size))
    if (size > maxSize) {
      return yield* Errors.failure(`${path} has ${size} bytes, a message at most ${maxSize}; split the file first`)
    }
    return { type: info.type, found: { path, name, size } }
  })

  const walk = (folder: string, prefix: string): Effect.Effect<Array<Found>, Errors.Failure> =>
    Effect.gen(function*() {
      const entries = yield* Effect.mapError(fs.readDirectoryEntries(folder), unreadable(folder))
      const found: Array<Found> = []
      for (const { name: entry, type } of entries) {
        const path = join(folder, entry)
        const name = `${prefix}${entry}`
        if (type === "Directory") {
          found.push(...(yield* walk(path, `${name}/`)))
          continue
        }
        const target = yield* Effect.result(one(path, name))
        if (target._tag === "Success" && target.success.type === "File") found.push(target.success.found)
        else if (target._tag === "Failure" && type === "File") return yield* target.failure
        else yield* Effect.logWarning(`${path} is skipped: it is ${kind(type)}, not a file`)
      }
      return found
    })

  const all: Array<Found> = []
  for (const path of paths) {
    const { found, type } = yield* one(path, basename(path))
    if (type !== "Directory") {
      all.push(found)
      continue
    }
    const inside = yield* walk(path, "")
    if (inside.length === 0) return yield* Errors.failure(`there are no files in ${path}; check --file`)
    all.push(...inside.sort((a, b) => a.name < b.name ? -1 : a.name > b.name ? 1 : 0))
  }
  return all
})

const kind = (type: FileSystem.File.Type): string =>
  type === "SymbolicLink" ? "a broken link or a link to a folder" : type === "FIFO" ? "a pipe" : `a ${type}`

/** Reads a file. */
export const read = (file: Found): Effect.Effect<Uint8Array, Errors.Failure, FileSystem.FileSystem> =>
  FileSystem.FileSystem.use((fs) => Effect.mapError(fs.readFile(file.path), unreadable(file.path)))

/** Streams a file through one reused buffer. Each piece is valid only until the next is requested. */
export const stream = (file: Found): Stream.Stream<Uint8Array, Errors.Failure, FileSystem.FileSystem> =>
  Stream.unwrap(Effect.gen(function*() {
    const fs = yield* FileSystem.FileSystem
    const open = yield* Effect.mapError(fs.open(file.path), unreadable(file.path))
    const buffer = new Uint8Array(pieceBytes)
    const next = Effect.flatMap(
      Effect.mapError(open.read(buffer), unreadable(file.path)),
      (count) => count === 0 ? Cause.done() : Effect.succeed([buffer.subarray(0, count)] as const)
    )
    return Stream.fromPull(Effect.succeed(next))
  }))

const pieceBytes = 256 * 1024

/**
 * The most bytes in one group of small files that are read and sent together. A larger file is sent alone, and can be
 * streamed.
 */
export const groupBytes = 4 * 1024 * 1024
const groupFiles = 500

/** Groups consecutive small files, to be read and sent together. A large file is a group of its own. */
export const groups = (files: ReadonlyArray<Found>): ReadonlyArray<ReadonlyArray<Found>> => {
  const out: Array<Array<Found>> = []
  let bytes = Infinity
  for (const file of files) {
    const last = out[out.length - 1]
    if (last === undefined || bytes + file.size > groupBytes || last.length === groupFiles) {
      out.push([file])
      bytes = file.size
    } else {
      last.push(file)
      bytes += file.size
    }
  }
  return out
}
