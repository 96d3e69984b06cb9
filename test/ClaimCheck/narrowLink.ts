/** A bucket and an application's store behind one link, on the TestClock. All transfers share the link's rate equally. */
import { Clock, Effect, Fiber } from "effect"
import { HttpClient, HttpClientResponse } from "effect/http"
import { TestClock } from "effect/testing"
import { createHash } from "node:crypto"
import { ClaimCheckStore } from "../../src/index.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"

interface Flow {
  left: number
  readonly onBytes: (count: number) => void
  readonly onEnd: () => void
}

export class NarrowLink {
  readonly objects = new Map<string, Uint8Array>()
  /** The gateway answers further requests with the status 503. */
  mostServed = Infinity
  /** Whether the next request is never answered. */
  stalls = (_key: string) => false
  /** How long a put takes after its last byte, however many run. */
  latencyMillis = 0
  requests = 0
  mostAtOnce = 0
  bytesPerSecond: number
  private readonly flows = new Set<Flow>()
  private readonly stepMillis: number

  constructor(bytesPerSecond: number, stepMillis = 100) {
    this.bytesPerSecond = bytesPerSecond
    this.stepMillis = stepMillis
  }

  /** Stores a value, and gives the payload that refers to it. */
  claim(bytes: Uint8Array): Uint8Array {
    const key = `sha256-${createHash("sha256").update(bytes).digest("hex")}-${bytes.length}`
    this.objects.set(key, bytes)
    return Buffer.concat([Buffer.of(0xac, 1, 1), Buffer.from(key)])
  }

  private begin(flow: Flow): () => void {
    this.mostAtOnce = Math.max(this.mostAtOnce, this.flows.add(flow).size)
    return () => void this.flows.delete(flow)
  }

  private carry(key: string, left: number): Effect.Effect<void> {
    const rest = this.latencyMillis > 0 ? Effect.sleep(this.latencyMillis) : Effect.void
    return Effect.callback((resume) =>
      this.stalls(key)
        ? Effect.void
        : Effect.sync(this.begin({ left, onBytes: () => {}, onEnd: () => resume(rest) }))
    )
  }

  readonly ownStore = ClaimCheckStore.make({
    put: (key, bytes) => Effect.map(this.call(key, bytes.length), () => void this.objects.set(key, bytes)),
    get: (key) => Effect.as(this.call(key, this.objects.get(key)!.length), this.objects.get(key)),
    has: (key) => Effect.succeed(this.objects.has(key)),
    remove: () => Effect.void
  })

  private call(key: string, bytes: number) {
    return Effect.suspend(() => (this.requests++, this.carry(key, bytes)))
  }

  private readonly http = HttpClient.make((request, { pathname }, signal) =>
    Effect.gen({ self: this }, function*() {
      const [key, headers] = [pathname.split("/")[2], { etag: `"a"` }]
      this.requests++
      if (this.flows.size >= this.mostServed) {
        return yield* Effect.delay(Effect.succeed(new Response(null, { status: 503 })), this.stepMillis)
      }
      if (request.method === "HEAD") return new Response(null, { status: 404 })
      if (request.body._tag === "Uint8Array") {
        yield* this.carry(key, request.body.contentLength)
        this.objects.set(key, request.body.body)
        return new Response(null, { headers })
      }
      if (this.stalls(key)) return yield* Effect.never
      let [object, at, stop] = [this.objects.get(key)!, 0, () => {}]
      const body = new ReadableStream({
        start: (controller) => {
          const onBytes = (count: number) => controller.enqueue(object.subarray(at, at += count))
          stop = this.begin({ left: object.length, onBytes, onEnd: () => controller.close() })
          signal.addEventListener("abort", stop)
        },
        cancel: () => stop()
      })
      return new Response(body, { headers: { ...headers, "content-length": `${object.length}` } })
    }).pipe(Effect.map((response) => HttpClientResponse.fromWeb(request, response)))
  )

  readonly bucket = Effect.provideService(
    S3ClaimStore.make({ bucketUrl: "http://127.0.0.1:1/b", credentials: { accessKeyId: "a", secretAccessKey: "b" } }),
    HttpClient.HttpClient,
    this.http
  )

  private step(): void {
    let budget = this.bytesPerSecond * this.stepMillis / 1000
    const flows = [...this.flows].sort((a, b) => a.left - b.left)
    for (const [index, flow] of flows.entries()) {
      const count = Math.min(flow.left, Math.floor(budget / (flows.length - index)))
      budget -= count
      flow.left -= count
      if (count > 0) flow.onBytes(count)
      if (flow.left === 0 && this.flows.delete(flow)) flow.onEnd()
    }
  }

  /** Moves the link and the clock until the effect ends. Gives its result, and the seconds that it took. */
  run<A, E, R>(effect: Effect.Effect<A, E, R>): Effect.Effect<readonly [A, number], E, R> {
    const turn = Effect.promise(() => new Promise(setImmediate))
    return Effect.gen({ self: this }, function*() {
      const [since, fiber] = [yield* Clock.currentTimeMillis, yield* Effect.forkChild(effect)]
      for (let steps = 0; steps < 20_000; steps++) {
        yield* Effect.andThen(turn, turn)
        if (fiber.pollUnsafe()) {
          return [yield* Fiber.join(fiber), (yield* Clock.currentTimeMillis) / 1000 - since / 1000] as const
        }
        yield* TestClock.adjust(this.stepMillis)
        this.step()
      }
      return yield* Effect.die("the transfers don't end")
    })
  }
}
