/**
 * `effect-pulsar schema --check`: loads the user's codec, and shows the result of its check.
 */
import * as Effect from "effect/Effect"
import { resolve } from "node:path"
import { pathToFileURL } from "node:url"
import type { Codec } from "../../Codec.ts"
import { isObject } from "../../Codec/plainData.ts"
import type { Report } from "../../TopicSchema.ts"
import { quoted } from "../../Warnings/commandText.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { table } from "../output/table.ts"

export type Use = "read" | "write"

const isCodec = (value: unknown): value is Codec<unknown> =>
  isObject(value) && typeof value.encode === "function" && typeof value.decode === "function" && "schemaInfo" in value

/** Imports the user's codec. `reference` is `FILE` or `FILE#EXPORT`, and the export is a codec or a topic. */
export const loadCodec = Effect.fnUntraced(function*(reference: string) {
  const [, file, name] = /^(.*?)(?:#([^#/\\]+))?$/s.exec(reference)!
  const exports: Record<string, unknown> = yield* Effect.tryPromise({
    try: () => import(pathToFileURL(resolve(file)).href),
    catch: (cause) => Errors.failure(`can't load ${file}: ${cause instanceof Error ? cause.message : cause}`, cause)
  })
  const found = Object.entries(exports)
    .map(([key, value]) => [key, isObject(value) && isCodec(value.codec) ? value.codec : value] as const)
    .filter(([key, value]) => isCodec(value) && (name === undefined || key === name))
  if (new Set(found.map(([, codec]) => codec)).size === 1) return found[0][1] as Codec<unknown>
  return yield* Errors.usage(
    found.length === 0
      ? `${file} exports no codec or topic${name === undefined ? "" : ` named ${name}`}`
      : `${file} exports ${found.map(([key]) => key).join(", ")}; name one, as in --check ${quoted(file)}#${
        quoted(found[0][0])
      }`
  )
})

interface Showing {
  readonly uses: ReadonlyArray<Use>
  readonly json: boolean
  readonly strict: boolean
}

export const showReport = Effect.fnUntraced(function*(report: Report, { json, strict, uses }: Showing) {
  const findings = report.findings.filter(({ use }) => uses.includes(use))
  const failed = uses.filter((it) =>
    findings.some(({ severity, use }) => use === it && (strict || severity === "error"))
  )
  if (json) yield* Output.printJson(findings)
  else {
    const rows = findings.map((it) => [it.use, it.severity, it.versions.join(","), it.path, it.message])
    const passed = uses.filter((use) => !failed.includes(use))
    yield* Output.print([
      ...rows.length === 0 ? [] : table(["USE", "SEVERITY", "VERSIONS", "FIELD", "FINDING"], rows),
      ...passed.map((use) => use === "read" ? "the codec reads all versions" : "the codec may write")
    ])
  }
  if (failed.length > 0) {
    return yield* Errors.failure(
      `the check failed for ${failed.map((it) => it === "read" ? "reading" : "writing").join(" and ")}`
    )
  }
})
