/**
 * What the parts of s3.broker.test.ts share. They are one file for Vitest, because a server takes long to start.
 */
import * as NodeHttpClient from "@effect/platform-node/NodeHttpClient"
import { it } from "@effect/vitest"
import { Duration, Effect, Layer, type Scope } from "effect"
import { FetchHttpClient } from "effect/http"
import { randomUUID } from "node:crypto"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import { makeBucket } from "../../src/S3ClaimStore/bucket.ts"
import { makeStore } from "../../src/S3ClaimStore/store.ts"
import { type Limits, s3Limits } from "../../src/S3ClaimStore/upload.ts"
import { adminRequest, namesIn, type S3Server } from "../servers/s3.ts"

export const MiB = 2 ** 20
export const keyOf = ({ length, sha256 }: { length: number; sha256: string }) => `sha256-${sha256}-${length}`
/** With `own`, the store makes its own client. */
export const clients = {
  own: Layer.empty,
  node: Layer.provide(
    NodeHttpClient.layerNodeHttpNoAgent,
    NodeHttpClient.layerAgentOptions({ keepAlive: true, timeout: 4000 })
  ),
  fetch: FetchHttpClient.layer
}

/** `npm run verify -- s3` starts its servers itself, and names one here. */
export const givenServer: S3Server | undefined = process.env["S3_SERVER"] && JSON.parse(process.env["S3_SERVER"])

export const isFull = process.env["S3_FAULTS"] === "all"

export const suite = { server: givenServer as S3Server }

export const urlOf = (bucket: string) => `${suite.server.endpoint}/${bucket}`

/** A test with a prefix of its own. */
export const test = (
  title: string,
  body: (
    prefix: string
  ) => Generator<Effect.Effect<unknown, unknown, Scope.Scope>, void, never>,
  http: Layer.Layer<never> = clients.own
) =>
  it.live(
    title,
    () => Effect.scoped(Effect.gen(() => body(`${randomUUID()}/`))).pipe(Effect.provide(http)),
    isFull ? 3_600_000 : 300_000
  )

/** Only a test that asks for it reaches this limit, however slow the machine is. */
const requestTimeout = Duration.hours(1)

export const storeOf = (options: Partial<S3ClaimStore.Options>) =>
  S3ClaimStore.make({
    bucketUrl: urlOf("claims"),
    credentials: suite.server.accounts.service,
    requestTimeout,
    ...options
  })

/** A store with smaller parts or copies than S3 allows. */
export const limitedStore = (
  limits: Partial<Limits>,
  options: { readonly prefix: string; readonly bucketUrl?: string; readonly headers?: Record<string, string> },
  account: keyof S3Server["accounts"] = "service"
) => {
  const settings = { bucketUrl: urlOf("claims"), region: "us-east-1", headers: {}, requestTimeout, ...options }
  return Effect.map(
    makeBucket({ ...settings, credentials: Effect.succeed(suite.server.accounts[account]) }),
    (bucket) => makeStore(bucket, settings, { ...s3Limits, ...limits })
  )
}

export const names = (prefix: string, kind: "objects" | "versions" | "uploads" = "objects", bucket = "claims") =>
  Effect.promise(() => namesIn(urlOf(bucket), prefix, kind))

/** Reads an object without the store under test. */
export const stored = (bucket: string, name: string) =>
  Effect.promise(async () => Buffer.from(await (await adminRequest("GET", `${urlOf(bucket)}/${name}`)).arrayBuffer()))
