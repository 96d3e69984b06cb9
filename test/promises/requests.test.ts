/**
 * `sendStream` of an HTTP request, with each kind of server.
 */
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import * as NodeServices from "@effect/platform-node/NodeServices"
import { Effect, Exit, FileSystem, Scope, Stream } from "effect"
import { HttpServerRequest, HttpServerResponse, Multipart } from "effect/http"
import Fastify from "fastify"
import { randomBytes } from "node:crypto"
import { once } from "node:events"
import * as Http from "node:http"
import * as Http2 from "node:http2"
import type { AddressInfo, Server } from "node:net"
import { PassThrough } from "node:stream"
import { assert, describe, it, onTestFinished } from "vitest"
import { NodeTransport, Producer, PulsarClient, type PulsarError } from "../../src/index.ts"
import { Codec, Topic } from "../../src/promises.ts"
import { gate, rejectionOf, rejects, setUp } from "./support.ts"

const topic = Topic.make("uploads", { codec: Codec.bytes })
const options = {
  topic,
  sending: "chunk",
  maxMessageSize: 1000,
  sendTimeout: 100,
  spooling: { maxBytes: 2000 }
} as const
type How = Producer.SendStreamOptions | Producer.SpooledSendOptions

const listen = async (server: Server) => {
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** A request whose client has written three bytes. */
const begin = async (headers: Http.OutgoingHttpHeaders) => {
  const server = Http.createServer()
  const client = Http.request(await listen(server), { method: "POST", headers }).on("error", () => {})
  onTestFinished(() => void client.destroy())
  client.write("the")
  const [request] = await once(server, "request")
  return { client, request: request as Http.IncomingMessage }
}

const statusOf = async (how: How) => {
  const producer = await (await setUp()).client.createProducer(options)
  return (request: Http.IncomingMessage) => producer.sendStream(request, how).then(() => 201, () => 503)
}

const effectServer = async (
  send: (
    request: HttpServerRequest.HttpServerRequest,
    producer: Producer.Producer<Uint8Array>
  ) => Effect.Effect<unknown, unknown>,
  sendTimeout: number = options.sendTimeout
) => {
  const { broker: { serviceUrl } } = await setUp()
  const scope = Scope.makeUnsafe()
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  return Effect.gen(function*() {
    const client = yield* PulsarClient.make({ serviceUrl })
    const producer = yield* Effect.provideService(
      Producer.make({ ...options, sendTimeout }),
      PulsarClient.PulsarClient,
      client
    )
    const app = HttpServerRequest.HttpServerRequest.pipe(
      Effect.flatMap((request) => Effect.isSuccess(send(request, producer))),
      Effect.map((isSent) => HttpServerResponse.empty({ status: isSent ? 201 : 503 }))
    )
    return Http.createServer(yield* NodeHttpServer.makeHandler(app, { scope }))
  }).pipe(Scope.provide(scope), Effect.provide(NodeTransport.layer), Effect.runPromise)
}

const servers: Record<string, (how: How) => Promise<Server>> = {
  "node:http": async (how) => {
    const send = await statusOf(how)
    return Http.createServer(async (request, response) => response.writeHead(await send(request)).end())
  },
  "Fastify": async (how) => {
    const send = await statusOf(how)
    const app = Fastify()
    app.addContentTypeParser("*", (_request, _body, done) => done(null))
    await app.post("/", async (request, reply) => reply.code(await send(request.raw)).send()).ready()
    return app.server
  },
  "Effect's request": (how) => effectServer((request, { sendStream }) => sendStream(request, how)),
  "Effect's server": (how) => effectServer((request, { sendStream }) => sendStream(request.stream, how))
}

const failures: ReadonlyArray<[string, How]> = [
  ["a refusal before reading", { spool: true, length: 5000 }],
  ["a failure while it reads", { spool: true }],
  ["a timeout while it waits for bytes", { length: 5000 }]
]

describe("sendStream of a request", () => {
  describe.each(Object.keys(servers))("with %s", (name) => {
    it.each(failures)("leaves the answer to the server after %s", async (_, how) => {
      const request = Http.request(await listen(await servers[name](how)), { method: "POST" })
      request.write(Buffer.alloc(3000))
      const [response] = await once(request, "response")
      request.destroy()
      assert.strictEqual(response.statusCode, 503)
    })
  })

  it("discards the rest of the body, so that a client can finish writing", async () => {
    const send = await statusOf({ spool: true })
    const server = Http.createServer(async (request, response) => {
      const [status] = await Promise.all([send(request), once(request, "end")])
      response.writeHead(status).end()
    })
    assert.strictEqual((await fetch(await listen(server), { method: "POST", body: Buffer.alloc(10e6) })).status, 503)
  })

  it("reaches a streaming handler, and becomes its dead letter", async () => {
    const { client } = await setUp()
    const producer = await client.createProducer({
      topic,
      sending: "chunk",
      maxMessageSize: 100_000,
      compression: "zstd"
    })
    const letters = await client.subscribe({ topic: Topic.make("dead", { codec: Codec.bytes }), subscription: "s" })
    const files = await client.subscribe({
      topic,
      subscription: "s",
      assembly: "stream",
      deadLetter: { topic: "dead" }
    })
    void files.run(async (file) => {
      for await (const _ of files.bytesOf(file)) throw new Error("poison")
    }, { onFailure: () => "deadLetter" })
    const server = Http.createServer((request, response) =>
      producer.sendStream(request, { spool: true }).then(() => response.end())
    )
    const body = randomBytes(900_000)
    await fetch(await listen(server), { method: "POST", body })
    assert.isTrue(body.equals((await letters.receive()).value))
  })

  it("refuses a body that was read before", async () => {
    const producer = await (await setUp()).client.createProducer({ topic })
    const server = Http.createServer()
    const answer = fetch(await listen(server), { method: "POST", body: "text" })
    const [request, response] = await once(server, "request")
    await producer.sendStream(request, { spool: true })
    await rejects(producer.sendStream(request, { spool: true }), "StreamError", /read before/)
    response.end()
    await answer
  })

  it.each([["a failed", 3000], ["a successful", 10]])(
    "with Effect's server, doesn't send what %s send has left of the body",
    async (_, size) => {
      const server = await effectServer((request, { sendStream }) =>
        Effect.andThen(
          Effect.ignore(sendStream(request.stream, { spool: true })),
          sendStream(request.stream, { spool: true })
        ), 0)
      assert.strictEqual((await fetch(await listen(server), { method: "POST", body: Buffer.alloc(size) })).status, 503)
    }
  )

  it("with Effect's server, sends a part of a parsed body after another part has failed", async () => {
    const server = await effectServer((request, { sendStream }) => {
      const send = (size: number) => sendStream(Stream.succeed(Buffer.alloc(size)), { spool: true })
      return Effect.all([request.text, Effect.flip(send(3000)), send(10)])
    }, 0)
    assert.strictEqual((await fetch(await listen(server), { method: "POST", body: "parts" })).status, 201)
  })

  it.each([["with", { "content-length": 7 }], ["without", {}]])(
    "%s a Content-Length, refuses a body of which a listener has taken a part",
    async (_, headers) => {
      const { broker, client } = await setUp()
      const { sendStream } = await client.createProducer({ topic })
      const afterListener = async (how: How) => {
        const { client, request } = await begin(headers)
        await once(request.on("data", () => {}), "data")
        client.end("rest")
        return sendStream(request, how)
      }
      await rejects(afterListener({ spool: true }), "StreamError", /read before/)
      await afterListener({ spool: true, length: 4 })
      assert.deepStrictEqual((await broker.messages(topic)).map(({ value }) => value.length), [4])
    }
  )

  it("holds only the request itself to its Content-Length", async () => {
    const { broker, client } = await setUp()
    const { sendStream } = await client.createProducer({ topic })
    const send = async (prepare: (request: Http.IncomingMessage) => AsyncIterable<Uint8Array>) => {
      const { client, request } = await begin({ "content-length": 7 })
      await once(request, "readable")
      client.end("rest")
      return sendStream(prepare(request), { spool: true })
    }
    await rejects(send((it) => (it.read(1), it)), "StreamError", /gave 6 bytes, and its Content-Length is 7/)
    await send((it) => (it.unshift(it.read(1)), it))
    await send((it) => it.on("data", () => {}))
    await send((it) => (it.read(1), it.pipe(new PassThrough())))
    assert.deepStrictEqual((await broker.messages(topic)).map(({ value }) => value.length), [7, 7, 6])
  })

  it.each([["the request", 503], ["its stream", 503], ["an empty file", 201]] as const)(
    "with Effect's server, after request.text, answers a send of %s with %i",
    async (what, status) => {
      const server = await effectServer((request, { sendStream }) => {
        const source = { "the request": request, "its stream": request.stream, "an empty file": Stream.empty }[what]
        return Effect.andThen(request.text, sendStream(source, { spool: true }))
      }, 0)
      assert.strictEqual((await fetch(await listen(server), { method: "POST", body: "text" })).status, status)
    }
  )

  it("with Effect's server, refuses two sends of the body at once, and then still sends other bytes", async () => {
    const server = await effectServer((request, { sendStream }) => {
      const refused = Effect.suspend(() => Effect.flip(sendStream(request.stream, { spool: true })))
      const other = sendStream(Stream.succeed(Buffer.alloc(1)), { spool: true })
      return Effect.andThen(Effect.all([refused, refused], { concurrency: 2 }), other)
    }, 0)
    assert.strictEqual((await fetch(await listen(server), { method: "POST", body: "text" })).status, 201)
  })

  it.each(
    [
      ["multipartStream", undefined, "cut", "InvalidConfigError"],
      ["multipartStream", undefined, "whole", "InvalidConfigError"],
      ["multipartStream", 500, "cut", "StreamError"],
      ["multipartStream", 500, "whole", "sent"],
      ["multipart", undefined, "whole", "sent"]
    ] as const
  )("with Effect's server, a file of %s with the length %s in a %s form is: %s", async (way, length, form, outcome) => {
    const [arrived, result] = [gate(), gate<string>()]
    const server = await effectServer((request, { sendStream }) => {
      const send = (content: Stream.Stream<Uint8Array, unknown>) =>
        Effect.match(sendStream(content, { spool: true, length }), {
          onFailure: (error) => result.resolve((error as PulsarError.PulsarError).reason._tag),
          onSuccess: () => result.resolve("sent")
        })
      if (way === "multipart") {
        return Effect.gen(function*() {
          const [{ path }] = Object.values(yield* request.multipart).flat().filter(Multipart.isPersistedFile)
          yield* send((yield* FileSystem.FileSystem).stream(path))
        }).pipe(Effect.scoped, Effect.provide(NodeServices.layer))
      }
      // The other work lasts until the parser has seen the form's end.
      const ended = once(request.source as Http.IncomingMessage, "close")
      return Stream.runForEach(
        Stream.filter(request.multipartStream, Multipart.isFile),
        ({ content }) => Effect.andThen(Effect.promise(() => (arrived.resolve(), ended)), send(content))
      )
    }, 0)
    const headers = { "content-type": "multipart/form-data; boundary=b" }
    const request = Http.request(await listen(server), { method: "POST", headers })
    request.write(`--b\r\nContent-Disposition: form-data; name="f"; filename="f"\r\n\r\n${"x".repeat(200)}`)
    if (way === "multipartStream") await arrived.promise
    await once(request.end(form === "cut" ? "" : `${"x".repeat(300)}\r\n--b--\r\n`), "response")
    assert.strictEqual(await result.promise, outcome)
  })

  it.each<[How, string]>([
    [{ spool: true }, "new"],
    [{ length: 300_000 }, "new"],
    [{ spool: true }, "paused"]
  ])("sends a whole request of HTTP/2, with %o, if it is %s", async (how, state) => {
    const { broker, client } = await setUp()
    const producer = await client.createProducer({ topic })
    const server = Http2.createServer((request, response) =>
      producer.sendStream(state === "paused" ? request.pause() : request, how).then(() => response.end())
    )
    const session = Http2.connect(await listen(server))
    onTestFinished(() => session.destroy())
    const body = randomBytes(300_000)
    await once(session.request({ ":method": "POST" }).end(body), "response")
    assert.isTrue(body.equals((await broker.messages(topic))[0].value))
  })

  it.each([1, 2])("sends nothing of a cancelled request of HTTP/%i", async (version) => {
    const { broker, client } = await setUp()
    const producer = await client.createProducer({ topic })
    const sent = gate<unknown>()
    const cancel = new AbortController()
    const handle = (request: AsyncIterable<Uint8Array>) => {
      sent.resolve(producer.sendStream(request, { spool: true }))
      cancel.abort()
    }
    const url = await listen(version === 1 ? Http.createServer(handle) : Http2.createServer(handle))
    const session = version === 1 ? undefined : Http2.connect(url)
    const { signal } = cancel
    const request: NodeJS.WritableStream = session?.request({ ":method": "POST" }, { signal }) ??
      Http.request(url, { method: "POST", signal })
    request.on("error", () => session?.close()).write("the beginning")
    assert.match(`${await rejectionOf(sent.promise)}`, /aborted|Premature/)
    assert.isEmpty(await broker.messages(topic))
  })
})
