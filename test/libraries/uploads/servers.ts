/** A route for each library, as an application would write it. */
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as NodeServices from "@effect/platform-node/NodeServices"
import { Cause, Effect, Exit, FileSystem, Layer, Scope, Stream } from "effect"
import { HttpServerRequest, HttpServerResponse, Multipart } from "effect/http"
import * as Http from "node:http"
import type { Readable } from "node:stream"
import { buffer } from "node:stream/consumers"
import { finished } from "node:stream/promises"
import { onTestFinished } from "vitest"
import { NodeTransport, Producer, PulsarClient, type Topic } from "../../../src/index.ts"
import { Client, type Producer as PromiseProducer } from "../../../src/promises.ts"
import { library, serviceUrl } from "./support.ts"

export interface Setting {
  readonly producer: {
    readonly topic: Topic.Topic<Uint8Array>
    readonly sending: "auto"
    readonly spooling: Producer.SpoolingOptions
  }
  readonly parserLimit: number
  readonly readsBefore: boolean
  /** Takes the error of a route that has failed. Returns the status. */
  readonly failed: (error: unknown) => number
}

export interface Started {
  readonly server: Http.Server
  /** Spools and sends bytes with the route's producer. */
  readonly send: (bytes: Uint8Array) => Promise<unknown>
}

type Send = (source: Readable | Request | File, signal?: AbortSignal) => Promise<unknown>

const withPromises =
  (make: (send: Send, setting: Setting) => Http.Server | Promise<Http.Server>) =>
  async (setting: Setting): Promise<Started> => {
    const client = new Client({ serviceUrl: serviceUrl() })
    onTestFinished(() => client.close())
    const producer: PromiseProducer<Uint8Array> = await client.createProducer(setting.producer)
    const send: Send = async (source, signal) => {
      if (setting.readsBefore) await ("arrayBuffer" in source ? source.arrayBuffer() : buffer(source))
      return producer.sendStream(source, { spool: true, signal })
    }
    return { server: await make(send, setting), send: (bytes) => producer.sendStream(bytes, { spool: true }) }
  }

export const nodeHttp = withPromises((send, { failed }) =>
  Http.createServer(async (request, response) => response.writeHead(await send(request).then(() => 202, failed)).end())
)

export const multer = withPromises((send, { failed, parserLimit }) => {
  type Done = (error?: unknown) => void
  const storage = {
    _handleFile: (_request: unknown, file: { stream: Readable }, done: Done) =>
      send(file.stream).then(() => done(), done),
    _removeFile: (_request: unknown, _file: unknown, done: Done) => done()
  }
  const parse = library("multer")({ storage, limits: { fileSize: parserLimit } }).array("file")
  const route: Http.RequestListener = (request, response) =>
    parse(request, response, (error: unknown) => response.writeHead(error ? failed(error) : 202).end())
  return Http.createServer(library("express")().post("/", route))
})

export const busboy = withPromises((send, { failed, parserLimit }) =>
  Http.createServer(async (request, response) => {
    const closed = new AbortController()
    const { signal } = closed
    response.on("close", () => closed.abort())
    const sends: Array<Promise<number>> = []
    const parser = library("busboy")({ headers: request.headers, limits: { fileSize: parserLimit } })
    parser.on("file", (_name: string, file: Readable) => sends.push(send(file, signal).then(() => 202, failed)))
    const parsed = await finished(request.pipe(parser), { signal }).then(() => 202, failed)
    response.writeHead(Math.max(parsed, ...await Promise.all(sends))).end()
  })
)

export const fastify = withPromises(async (send, { failed, parserLimit }) => {
  const app = library("fastify")()
  await app.register(library("@fastify/multipart"), { limits: { fileSize: parserLimit } })
  app.setErrorHandler((error: unknown, _request: unknown, reply: any) => reply.code(failed(error)).send())
  await app.post("/", async (request: any, reply: any) => {
    let status = 202
    for await (const { file } of request.files()) await send(file).catch((error) => status = failed(error))
    return reply.code(status).send()
  }).ready()
  return app.server
})

const hono = (sourcesOf: (request: Request) => Promise<ReadonlyArray<Request | File>>) =>
  withPromises((send, { failed, parserLimit }) => {
    const app = new (library("hono").Hono)()
    app.onError((error: unknown) => new Response(null, { status: failed(error) }))
    app.post("/", library("hono/body-limit").bodyLimit({ maxSize: parserLimit }), async ({ req }: any) => {
      for (const source of await sourcesOf(req.raw)) await send(source)
      return new Response(null, { status: 202 })
    })
    return library("@hono/node-server").createAdaptorServer({ fetch: app.fetch })
  })

export const honoBody = hono(async (request) => [request])
export const honoForm = hono(async (request) => (await request.formData()).getAll("file") as Array<File>)

type Route = (
  request: HttpServerRequest.HttpServerRequest,
  producer: Producer.Producer<Uint8Array>
) => Effect.Effect<unknown, unknown, NodeServices.NodeServices | Scope.Scope>

const withEffect = (route: Route) => (setting: Setting): Promise<Started> => {
  const scope = Scope.makeUnsafe()
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  return Effect.gen(function*() {
    const client = yield* Layer.build(PulsarClient.layer({ serviceUrl: serviceUrl() }))
    const producer = yield* Effect.provide(Producer.make(setting.producer), client)
    let status = 202
    const app = HttpServerRequest.HttpServerRequest.pipe(
      Effect.tap((request) => setting.readsBefore ? request.text : Effect.void),
      Effect.flatMap((request) => route(request, producer)),
      Effect.provide(Multipart.limitsServices({ maxFileSize: setting.parserLimit })),
      Effect.onError((cause) => Effect.sync(() => status = setting.failed(Cause.squash(cause)))),
      Effect.ignore,
      Effect.map(() => HttpServerResponse.empty({ status }))
    )
    return {
      server: Http.createServer(yield* NodeHttpServer.makeHandler(app, { scope })),
      send: (bytes: Uint8Array) => Effect.runPromise(producer.sendStream(Stream.succeed(bytes), { spool: true }))
    }
  }).pipe(Scope.provide(scope), Effect.provide([NodeTransport.layer, NodeServices.layer]), Effect.runPromise)
}

export const effectBody = withEffect((request, { sendStream }) => sendStream(request, { spool: true }))

export const effectForm = withEffect(Effect.fnUntraced(function*(request, { sendStream }) {
  const fs = yield* FileSystem.FileSystem
  for (const { path } of Object.values(yield* request.multipart).flat().filter(Multipart.isPersistedFile)) {
    yield* sendStream(fs.stream(path), { spool: true, length: Number((yield* fs.stat(path)).size) })
  }
}))
