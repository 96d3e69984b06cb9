/**
 * Node's file system, which only a program with files loads.
 */
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Layer from "effect/Layer"

export const nodeFiles = Layer.unwrap(
  Effect.promise(async () => (await import("@effect/platform-node/NodeFileSystem")).layer)
)

/** For tokens and keys, which are only read. This layer is built at once, and loads the other at its first read. */
export const credentialFiles = FileSystem.layerNoop({
  readFile: (path) => Effect.provide(FileSystem.FileSystem.use((files) => files.readFile(path)), nodeFiles)
})
