/** The folder with the installed libraries, and a client that uploads well and badly. */
import { createHash } from "node:crypto"
import { mkdirSync, rmSync, writeFileSync } from "node:fs"
import * as Http from "node:http"
import { createRequire } from "node:module"
import { join } from "node:path"
import { inject, vi } from "vitest"
import { run } from "../../install/shell.ts"

export const root = join(import.meta.dirname, "../../..")
/** It lies inside the clone, so that its programs find the clone's Effect. */
export const home = join(root, ".cache/uploads")

const libraries = [
  "express@5",
  "multer@2",
  "busboy@1",
  "fastify@5",
  "@fastify/multipart@10",
  "hono@5",
  "@hono/node-server@2"
]

export const install = async () => {
  rmSync(home, { recursive: true, force: true })
  mkdirSync(home, { recursive: true })
  writeFileSync(join(home, "package.json"), JSON.stringify({ type: "module" }))
  await run(home, "npm", "install", "--ignore-scripts", ...libraries)
}

/** The compiler doesn't know the installed libraries. */
export const library: (name: string) => any = createRequire(join(home, "package.json"))

export const broker = () => {
  const found = inject("broker")
  if ("missing" in found) throw new Error(`these tests need a real broker: ${found.missing}`)
  return found
}

export const serviceUrl = (): string => broker().serviceUrl

export const checksumOf = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex")

export const waitUntil = (isSo: () => unknown, timeout = 30_000) => vi.waitUntil(isSo, { timeout, interval: 5 })

export interface Body {
  readonly type: string
  readonly bytes: Buffer
}

export const rawBody = (bytes: Buffer): Body => ({ type: "application/octet-stream", bytes })

export const formOf = async (...files: ReadonlyArray<Buffer>): Promise<Body> => {
  const form = new FormData()
  for (const file of files) form.append("file", new File([new Uint8Array(file)], "name.bin"))
  const encoded = new Response(form)
  return { type: encoded.headers.get("content-type")!, bytes: Buffer.from(await encoded.arrayBuffer()) }
}

/** A correct request with only the first half of its form. */
export const cut = ({ bytes, type }: Body): Body => ({ type, bytes: bytes.subarray(0, bytes.length / 2) })

/** Resolves with the status. */
export const post = async (url: string, { bytes, type }: Body): Promise<number> => {
  const options = { method: "POST", headers: { "content-type": type }, signal: AbortSignal.timeout(60_000) }
  const response = await fetch(url, { ...options, body: new Uint8Array(bytes) })
  await response.arrayBuffer()
  return response.status
}

/** Writes half of the body, and closes the connection once `isDue`. */
export const cancel = async (url: string, body: Body, isDue: () => unknown): Promise<void> => {
  const headers = { "content-type": body.type, "content-length": body.bytes.length }
  const request = Http.request(url, { method: "POST", headers }).on("error", () => {})
  await new Promise((resolve) => request.write(cut(body).bytes, resolve))
  await waitUntil(isDue)
  request.destroy()
}
