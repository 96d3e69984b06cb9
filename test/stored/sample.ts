/**
 * A kind of stored data, with the program that writes it and the check that opens it. `scripts/samples.ts` runs the first with a release.
 */
import type { Effect, Scope } from "effect"
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import type * as Index from "../../src/index.ts"
import { type Release, releases } from "../released/history.ts"

/** A release's build. It is typed as today's, so a writer must keep to what its releases have. */
export type Build = typeof Index & {
  /** Imports a public module that the index lacks. */
  readonly load: <A>(name: string) => Effect.Effect<A>
  /** Runs the command line, and gives its standard output. */
  readonly command: (...args: ReadonlyArray<string>) => Effect.Effect<string>
}

export interface Format<Data = any> {
  /** The first release that could write it. With `after`, that may still be to come. */
  readonly since: Release | { readonly after: Release }
  /** The last one, if later releases refuse to write it. */
  readonly until?: Release | undefined
  readonly write: (build: Build) => Effect.Effect<Data, unknown, Scope.Scope>
  /** Reads the data with today's code, and compares the result with what `write` was given. */
  readonly open: (data: Data, release: Release) => Effect.Effect<unknown, unknown, Scope.Scope>
  /** Whether this machine lacks a tool to open it. */
  readonly skip?: () => boolean
}

export const format = <Data>(it: Format<Data>): Format => it

/** The releases that could write a format. */
export const writersOf = ({ since, until }: Format): Array<Release> =>
  releases.slice(
    typeof since === "string" ? releases.indexOf(since) : releases.indexOf(since.after) + 1,
    until && releases.indexOf(until) + 1
  )

export interface Sample {
  readonly name: string
  /** The releases that wrote this, apart from random ids and times. Empty until its format is released. */
  readonly releases: ReadonlyArray<Release>
  readonly data: unknown
}

/** A Buffer has turned itself into JSON before a replacer sees it, so this one looks at the holder. */
function toJson(this: any, key: string, value: unknown): unknown {
  const it = this[key]
  if (it instanceof Uint8Array) return { $base64: Buffer.from(it).toString("base64") }
  return typeof it === "bigint" ? { $bigint: String(it) } : value
}

export const stringify = (it: unknown): string => JSON.stringify(it, toJson)

const fromJson = (_: string, it: any): unknown =>
  it?.$base64 !== undefined
    ? new Uint8Array(Buffer.from(it.$base64, "base64"))
    : it?.$bigint !== undefined
    ? BigInt(it.$bigint)
    : it

const fileOf = (subject: string) => join(import.meta.dirname, `../fixtures/stored/${subject}.jsonl`)

export const readSamples = (subject: string): Array<Sample> =>
  existsSync(fileOf(subject))
    ? readFileSync(fileOf(subject), "utf8").trim().split("\n").map((line) => JSON.parse(line, fromJson))
    : []

export const writeSamples = (subject: string, samples: ReadonlyArray<Sample>): void =>
  writeFileSync(fileOf(subject), samples.map((sample) => `${stringify(sample)}\n`).join(""))
