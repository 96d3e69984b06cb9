/** The example service, as a process: what is dropped into its folder comes out at the other end. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { spawn } from "node:child_process"
import { createHash, randomBytes } from "node:crypto"
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"

const fromSources = new URL("../../scripts/from-sources.ts", import.meta.url).href
const main = fileURLToPath(new URL("../../examples/document-intake/main.ts", import.meta.url))

it.live(
  "the document-intake example stores large files, inlines small ones and keeps their digests",
  () =>
    Effect.gen(function*() {
      const folder = yield* Effect.acquireRelease(
        Effect.sync(() => mkdtempSync(join(tmpdir(), "intake-"))),
        (folder) => Effect.sync(() => rmSync(folder, { recursive: true, force: true }))
      )
      const files = {
        "large.bin": randomBytes(8_000_000),
        "small.txt": Buffer.from("one\ntwo\n"),
        "late.txt": Buffer.from("x")
      }
      mkdirSync(join(folder, "inbox"))
      for (const name of ["large.bin", "small.txt"] as const) writeFileSync(join(folder, "inbox", name), files[name])
      mkdirSync(join(folder, "inbox", "folder"))
      // A file that can't be read at first.
      const late = join(folder, "late")
      symlinkSync(late, join(folder, "inbox", "late.txt"))
      const child = spawn(process.execPath, ["--import", fromSources, main, "--folder", folder, "--once"], {
        stdio: ["ignore", "pipe", "inherit"]
      })
      child.stdout.on("data", (said: Buffer) => {
        if (!said.includes("late.txt was not sent")) return
        writeFileSync(`${late}.part`, files["late.txt"])
        renameSync(`${late}.part`, late)
      })
      const code = yield* Effect.promise(() => new Promise<number | null>((resolve) => child.on("close", resolve)))
      assert.strictEqual(code, 0)
      for (const [name, bytes] of Object.entries(files)) {
        const found = JSON.parse(readFileSync(join(folder, "done", `${name}.json`), "utf8"))
        const sha256 = createHash("sha256").update(bytes).digest("hex")
        assert.include(found, { name, bytes: bytes.length, sha256 })
        assert.strictEqual(found.claim, name === "large.bin" ? `sha256-${sha256}-8000000` : null)
      }
      assert.deepStrictEqual(readdirSync(join(folder, "inbox")), ["folder"])
    }).pipe(Effect.scoped),
  60_000
)
