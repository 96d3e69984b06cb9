/**
 * Finds, for each field of a codec, the versions of a topic that have it. A version that lacks a field says nothing about how the
 * topic's readers take it, so an earlier version counts in its place.
 */
import type { SchemaInfo } from "../schemaInfo.ts"
import { absentFieldsOf } from "./misreadings.ts"

/** A version, and the fields for which it counts. */
export interface Source {
  readonly index: number
  readonly countsFor: (field: { readonly path: string }) => boolean
}

/** The sources of all fields, newest first. Each field passes over `skipped` of the versions that have it. `versions` has the newest first. */
export const sourcesOf = (
  own: SchemaInfo,
  versions: ReadonlyArray<SchemaInfo>,
  skipped: number
): ReadonlyArray<Source> => {
  const absent: Array<ReadonlySet<string>> = []
  const absentAt = (index: number) => absent[index] ??= new Set(absentFieldsOf(own, versions[index]))
  const indexOf = (path: string) => {
    let left = skipped
    return versions.findIndex((_, index) => !absentAt(index).has(path) && left-- === 0)
  }
  const paths = versions.slice(0, skipped + 1).flatMap((_, index) => [...absentAt(index)])
  const indexes = new Map(paths.map((path) => [path, indexOf(path)]))
  return [...new Set([skipped, ...indexes.values()])]
    .filter((index) => index >= 0 && index < versions.length)
    .sort((a, b) => a - b)
    .map((index) => ({ index, countsFor: ({ path }) => (indexes.get(path) ?? skipped) === index }))
}
