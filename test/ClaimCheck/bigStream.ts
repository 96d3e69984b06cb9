/**
 * Sends a stream through a broker and a bucket, reads it back, and prints the growth of this process's peak memory:
 *
 *     node bigStream.ts SERVER_AS_JSON SERVICE_URL BYTES [node|fetch]
 */
import { Effect, Layer, Logger, Stream } from "effect"
import { FetchHttpClient } from "effect/http"
import { createHash, randomBytes, randomUUID } from "node:crypto"
import { ClaimCheck, Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import type { S3Server } from "../servers/s3.ts"

const [server, serviceUrl, bytes, http = "node"] = process.argv.slice(2)
const { accounts, endpoint }: S3Server = JSON.parse(server)
const length = Number(bytes)
const pieceBytes = 50_000

await Effect.gen(function*() {
  const name = `big-stream-${randomUUID()}`
  const consumer = yield* Consumer.make({ topic: Topic.make(name, { codec: ClaimCheck.frames }), subscription: "s" })
  const producer = yield* Producer.make({ topic: Topic.make(name, { codec: ClaimCheck.wrap(Codec.bytes) }) })
  const [sent, received] = [createHash("sha256"), createHash("sha256")]
  const before = process.memoryUsage.rss()
  let peak = before
  const digest = (hash: typeof sent, piece: Uint8Array) => {
    hash.update(piece)
    peak = Math.max(peak, process.memoryUsage.rss())
    return piece
  }
  const pieces = Stream.map(Stream.range(1, length / pieceBytes, 1), () => digest(sent, randomBytes(pieceBytes)))
  yield* producer.sendStream(pieces, { length })
  const { value } = yield* consumer.receive
  yield* Stream.runDrain(Stream.map(ClaimCheck.getStream(value), (piece) => digest(received, piece)))
  const isEqual = sent.digest("hex") === received.digest("hex")
  console.log(JSON.stringify({ length, http, isEqual, growthMiB: Math.round((peak - before) / 2 ** 20) }))
}).pipe(
  Effect.scoped,
  Effect.provide(Layer.merge(
    Layer.provide(PulsarClient.layer({ serviceUrl }), NodeTransport.layer),
    Layer.provide(
      S3ClaimStore.layer({ bucketUrl: `${endpoint}/claims`, prefix: "env=prod/", credentials: accounts.service }),
      http === "fetch" ? FetchHttpClient.layer : Layer.empty
    )
  )),
  Effect.provideService(Logger.LogToStderr, true),
  Effect.runPromise
)
