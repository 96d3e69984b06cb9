/** `consume --output` acknowledges a message when `save` has ended, so its file must be on the disk by then. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, it } from "@effect/vitest"
import { Effect, FileSystem, identity, Stream } from "effect"
import { systemError } from "effect/PlatformError"
import { readdirSync, realpathSync } from "node:fs"
import { join, relative } from "node:path"
import * as Inbox from "../../../src/cli/messages/inbox.ts"
import type { ByteStream } from "../../../src/Consumer.ts"
import type { Message } from "../../../src/Message.ts"
import { filesIn, folder, sha256 } from "../runCli.ts"

const message = { properties: { filename: "a/b.txt" }, value: Stream.make(Buffer.from("text")) }

/** Saves the message below the new folder `out`. Each sync is noted with what the synced folder holds, or as `file`. */
const save = Effect.fnUntraced(function*(failing: "file" | "folder" | "nothing") {
  const fs = yield* FileSystem.FileSystem
  const home = realpathSync(yield* folder)
  const synced: Array<string> = []
  const open: typeof fs.open = (path, options) =>
    Effect.map(fs.open(path, options), (file) => {
      const kind = options?.flag === "wx" ? "file" : "folder"
      const sync = kind === failing
        ? Effect.fail(systemError({ _tag: "Unknown", module: "FileSystem", method: "sync", cause: { code: "EIO" } }))
        : Effect.sync(() => {
          synced.push(kind === "file" ? kind : relative(home, join(path, ...readdirSync(path))).replaceAll("\\", "/"))
        })
      return { ...file, writeAll: (bytes) => file.writeAll(bytes), sync }
    })
  const inbox = yield* Effect.provideService(Inbox.make(join(home, "out")), FileSystem.FileSystem, { ...fs, open })
  const { _tag } = yield* Effect.result(inbox.save(message as unknown as Message<ByteStream>, identity))
  return { _tag, synced, files: Object.values(filesIn(home)) }
}, Effect.provide(NodeServices.layer))

it.live("a saved file is synced before it gets its name, and so is each new name on its path", () =>
  Effect.map(save("nothing"), ({ synced }) => assert.deepStrictEqual(synced, ["out", "out/a", "file", "out/a/b.txt"])))

it.live("a folder that can't be synced is no error, but a file is", () =>
  Effect.gen(function*() {
    assert.deepInclude(yield* save("folder"), { _tag: "Success", files: [sha256("text")] })
    assert.deepInclude(yield* save("file"), { _tag: "Failure", files: [] })
  }))
