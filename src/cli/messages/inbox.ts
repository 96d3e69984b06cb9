/**
 * The output folder of `consume --output`. A file gets its final name only when it is complete, and no existing file is
 * replaced. Senders choose the names (see `fileName.ts`). This module keeps them inside the folder even if a path contains
 * a symbolic link.
 */
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Path from "effect/Path"
import type { PlatformError } from "effect/PlatformError"
import * as Stream from "effect/Stream"
import { randomUUID } from "node:crypto"
import * as Framing from "../../ClaimCheck/framing.ts"
import { syncFolder } from "../../ClaimCheck/syncFolder.ts"
import type { ByteStream } from "../../Consumer.ts"
import type { Message } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import * as Errors from "../output/errors.ts"
import * as FileName from "./fileName.ts"

export interface Inbox {
  /**
   * Writes a message's bytes to a file as they arrive, and returns its path and size. The file is then on the disk, so the message
   * may be acknowledged. An incomplete message leaves no file.
   */
  readonly save: (
    message: Message<ByteStream>,
    /**
     * The caller's `restore` from `Effect.uninterruptibleMask`, with which only the wait for the message's bytes is
     * interruptible.
     */
    restore: <A, E>(effect: Effect.Effect<A, E>) => Effect.Effect<A, E>
  ) => Effect.Effect<{ readonly file: string; readonly size: number }, Errors.Failure | PulsarError>
}

const framed = ({ messageId }: Message<ByteStream>) =>
  Errors.failure(
    `message ${messageId} begins with the frame of a claim check, so its bytes are not the file; ` +
      "receive it with ClaimCheck.wrap in a program, or without --output as it is"
  )

const maxSuffix = 100_000

/** Makes the folder where it doesn't exist, and fails when files can't be made in it. */
export const make = Effect.fnUntraced(function*(
  folder: string
): Effect.fn.Return<Inbox, Errors.Failure, FileSystem.FileSystem | Path.Path> {
  const fs = yield* FileSystem.FileSystem
  const { dirname, join, sep } = yield* Path.Path
  const cant = (path: string) => (error: PlatformError) =>
    Errors.failure(
      `can't write ${path}: ${Errors.whyNot(error)}; choose another folder with --output, or make room in it`,
      error
    )

  /**
   * Creates a folder and its parents. Node's recursive `mkdir` loops forever if the parent exists and the folder can't be
   * created, as under a dangling symbolic link.
   */
  const makeFolder = (path: string): Effect.Effect<void, PlatformError> => {
    const makeLast = Effect.andThen(fs.makeDirectory(path), syncFolder(fs, dirname(path)))
    return Effect.catch(makeLast, (error) =>
      error.reason._tag === "AlreadyExists"
        ? Effect.void
        : error.reason._tag === "NotFound" && dirname(path) !== path
        ? Effect.andThen(makeFolder(dirname(path)), makeLast)
        : Effect.fail(error))
  }

  const root = yield* makeFolder(folder).pipe(
    Effect.andThen(fs.access(folder, { writable: true })),
    Effect.andThen(fs.realPath(folder)),
    Effect.mapError(cant(folder))
  )
  const info = yield* Effect.mapError(fs.stat(root), cant(folder))
  if (info.type !== "Directory") {
    return yield* Errors.failure(`can't write to ${folder}: not a folder; choose another with --output`)
  }

  /** The folder for a file, made where it is missing; undefined when a file or a link to elsewhere is in its place. */
  const parentOf = (names: ReadonlyArray<string>): Effect.Effect<string | undefined> => {
    const parent = join(root, ...names.slice(0, -1))
    if (parent === root) return Effect.succeed(root)
    return makeFolder(parent).pipe(
      Effect.andThen(fs.realPath(parent)),
      Effect.flatMap((real) =>
        Effect.map(
          fs.stat(real),
          ({ type }) =>
            type === "Directory" && real.startsWith(root.endsWith(sep) ? root : root + sep) ? real : undefined
        )
      ),
      Effect.orElseSucceed(() => undefined)
    )
  }

  /** For each name that was taken, the next suffix to try. */
  const nextSuffix = new Map<string, number>()

  /** Gives a finished file its name with a hard link, which unlike a rename never replaces an existing file. */
  const publish = (temporary: string, parent: string, name: string): Effect.Effect<string, PlatformError> => {
    const wanted = join(parent, name)
    const attempt = (suffix: number): Effect.Effect<string, PlatformError> => {
      const path = suffix === 0 ? wanted : join(parent, FileName.withSuffix(name, suffix))
      const taken = (error: PlatformError) => {
        if (suffix >= maxSuffix) return Effect.fail(error)
        nextSuffix.set(wanted, suffix + 1)
        return attempt(suffix + 1)
      }
      return fs.link(temporary, path).pipe(
        Effect.andThen(Effect.ignore(fs.remove(temporary))),
        Effect.as(path),
        Effect.catch((error) =>
          error.reason._tag === "AlreadyExists"
            ? taken(error)
            // Some file systems have no hard links. There, check that the name is free and then rename.
            : Effect.flatMap(
              fs.exists(path),
              (exists) => exists ? taken(error) : Effect.as(fs.rename(temporary, path), path)
            )
        )
      )
    }
    return attempt(nextSuffix.get(wanted) ?? 0)
  }

  const save: Inbox["save"] = (message, restore) =>
    Effect.gen(function*() {
      const wanted = FileName.segments(message.properties.filename)
      const parent = wanted === undefined ? root : yield* parentOf(wanted)
      const target = parent ?? root
      const temporary = join(target, `.incoming-${randomUUID()}`)
      // A chunked message's id is complete only after its last chunk, so compute the name late.
      const names = () => wanted ?? [FileName.fromMessageId(message.messageId)]
      const cantWrite = (error: PlatformError) => cant(join(folder, ...names()))(error)
      let size = 0
      const write = restore(Effect.scoped(Effect.gen(function*() {
        const open = yield* Effect.mapError(fs.open(temporary, { flag: "wx" }), cantWrite)
        yield* Stream.runForEach(message.value, (bytes) => {
          if (size === 0 && Framing.parse(bytes)._tag !== "Foreign") return Effect.fail(framed(message))
          size += bytes.length
          return Effect.mapError(open.writeAll(bytes), cantWrite)
        })
        yield* Effect.mapError(open.sync, cantWrite)
      })))
      const name = () => parent === undefined ? FileName.flat(names()) : names().at(-1)!
      const finish = () => Effect.mapError(publish(temporary, target, name()), cantWrite)
      const file = yield* Effect.andThen(write, finish).pipe(
        // Remove the temporary file after a failure, so that only complete files remain.
        Effect.onError(() => Effect.ignore(fs.remove(temporary, { force: true })))
      )
      yield* syncFolder(fs, target)
      return { file, size }
    })

  return { save }
})
