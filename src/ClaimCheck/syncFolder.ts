/** What the file store and `consume --output` need so that a file survives a crash of the machine. */
import * as Effect from "effect/Effect"
import type * as FileSystem from "effect/FileSystem"

/** Syncs a folder, which makes its new names durable. Errors are ignored, because some systems can't open a folder. */
export const syncFolder = (fs: FileSystem.FileSystem, folder: string): Effect.Effect<void> =>
  Effect.ignore(Effect.scoped(Effect.flatMap(fs.open(folder, { flag: "r" }), (file) => file.sync)))
