/**
 * The frames of the claim check, with the objects of the file store and the S3 store.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { Effect, Layer, Redacted, Stream } from "effect"
import { HttpClient, HttpClientRequest, HttpClientResponse } from "effect/http"
import assert from "node:assert/strict"
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import * as Today from "../../../src/index.ts"
import * as S3ClaimStore from "../../../src/S3ClaimStore.ts"
import { folder } from "../../cli/runCli.ts"
import { type Build, format } from "../sample.ts"
import { textOf } from "../topics.ts"

const values = ["inline", textOf(40), textOf(50)]

const codecOf = ({ ClaimCheck, Codec }: typeof Today, keys: "content" | "unique" = "content") =>
  ClaimCheck.wrap(Codec.string, { threshold: 20, keys } as any)

const assertOpens = Effect.fnUntraced(function*(frames: ReadonlyArray<Uint8Array | null>) {
  assert.deepEqual(yield* Effect.forEach(frames, (frame) => codecOf(Today).decode(frame)), values)
  const streamed = (frame: Uint8Array | null) => Stream.mkString(Stream.decodeText(Today.ClaimCheck.getStream(frame!)))
  assert.deepEqual(yield* Effect.forEach(frames, streamed), values)
})

const fileStore = ({ ClaimCheckStore }: typeof Today, folder: string) =>
  Layer.provide(ClaimCheckStore.layerFileSystem({ folder }), NodeServices.layer)

const files = (keys: "content" | "unique") =>
  format({
    since: "5104725",
    write: Effect.fnUntraced(function*(build: Build) {
      const [root, codec] = [yield* folder, codecOf(build, keys)]
      const frames = yield* Effect.all([
        codec.encode(values[0]),
        codec.encode(values[1]),
        build.ClaimCheck.putStream(Stream.make(Buffer.from(values[2])), { keys })
      ]).pipe(Effect.provide(fileStore(build, root)))
      const contentOf = (path: string) => statSync(path).isFile() ? readFileSync(path, "utf8") : null
      const paths = readdirSync(root, { recursive: true, encoding: "utf8" }).sort()
      return { frames, tree: paths.map((path) => [path, contentOf(join(root, path))] as const) }
    }),
    open: Effect.fnUntraced(function*({ frames, tree }) {
      const root = yield* folder
      for (const [path, text] of tree) {
        if (text === null) mkdirSync(join(root, path))
        else writeFileSync(join(root, path), text)
      }
      yield* Effect.provide(assertOpens(frames), fileStore(Today, root))
    })
  })

type Objects = Record<string, { readonly text: string; readonly metadata: Record<string, string> }>

/** A store on a bucket that only keeps these objects. `npm run verify -- s3` shares a real one with the last release. */
const bucketStore = (from: typeof S3ClaimStore, objects: Objects) => {
  const http = HttpClient.make((request, { pathname }) =>
    HttpClientRequest.toWeb(request).pipe(
      Effect.orDie,
      Effect.flatMap((web) => Effect.promise(() => web.text())),
      Effect.map((text) => {
        const metadata = Object.entries(request.headers).filter(([header]) => header.startsWith("x-amz-meta-"))
        if (request.method === "PUT") objects[pathname] = { text, metadata: Object.fromEntries(metadata) }
        const found = objects[pathname]
        const body = found === undefined
          ? "<Error><Code>NoSuchKey</Code></Error>"
          : request.method === "PUT"
          ? ""
          : found.text
        const headers = { ...found?.metadata, "x-amz-request-id": "1", etag: "1", "content-length": `${body.length}` }
        return HttpClientResponse.fromWeb(request, new Response(body, { status: found ? 200 : 404, headers }))
      })
    )
  )
  const credentials = { accessKeyId: "id", secretAccessKey: Redacted.make("secret") }
  return Layer.provide(
    from.layer({ bucketUrl: "http://localhost/bucket", prefix: "claims/", credentials }),
    Layer.succeed(HttpClient.HttpClient, http)
  )
}

const s3 = format<{ readonly frames: ReadonlyArray<Uint8Array | null>; readonly objects: Objects }>({
  since: "ae51ba5",
  write: Effect.fnUntraced(function*(build: Build) {
    const objects: Objects = {}
    const store = bucketStore(yield* build.load<typeof S3ClaimStore>("S3ClaimStore"), objects)
    const frames = yield* Effect.provide(Effect.forEach(values, (value) => codecOf(build).encode(value)), store)
    return { frames, objects }
  }),
  open: ({ frames, objects }) => Effect.provide(assertOpens(frames), bucketStore(S3ClaimStore, objects))
})

export const claims = {
  "files with keys of their content": files("content"),
  "files with unique keys": files("unique"),
  "S3 objects": s3
}
