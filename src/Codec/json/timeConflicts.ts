/**
 * Compares the JSON of a producer's times with the JSON that the topic's readers expect. For a broker, every time is a number.
 */
import type * as SchemaAST from "effect/SchemaAST"
import { meetingsOf } from "../avro/resolution.ts"
import { describe, type Type, unitOf } from "../avro/type.ts"
import { errorAt, type Finding, pathsOf, warningAt } from "../registry/topicRules.ts"
import { findingsOf, plainCount } from "./fit.ts"
import { notationOf } from "./javaForms.ts"

export const timeConflictsOf = (
  ast: SchemaAST.AST,
  own: Type,
  topic: Type,
  javaForms: boolean
): ReadonlyArray<Finding> => {
  const unconverted = findingsOf(ast, topic, { use: "write", javaForms: false, own })
  const times = meetingsOf(own, topic).flatMap(({ from, path, to }) =>
    from && to && unitOf(from) ? { from, path, to } : []
  )
  const [timePaths, unconvertedPaths] = [pathsOf(times), pathsOf(unconverted)]
  const counts = unconverted.filter(({ message, path }) =>
    message === plainCount && !(javaForms && timePaths.has(path))
  )
  const others = times.filter(({ from, path, to }) =>
    javaForms
      ? notationOf(from) !== notationOf(to)
      // Without Java's forms a `Date` is ISO text, which Java reads into a time, but not into a number.
      : unitOf(to) === undefined && unconvertedPaths.has(path)
  )
  return [
    ...counts,
    ...others.map(({ from, path, to }) => {
      const advice = unitOf(to) === undefined
        ? "use Schema.DateFromMillis if the topic counts milliseconds"
        : "give the codec the topic's definition"
      const contrast = `the topic has ${describe(to)}, the codec has ${describe(from)}`
      return errorAt(path, `${contrast}, and Java has other JSON for it; ${advice}`)
    })
  ]
}

/** Compares only the definitions, for a codec that can't inspect its schema. Its values may still be right, so these are warnings. */
export const definedTimeConflictsOf = (own: Type, topic: Type): ReadonlyArray<Finding> =>
  meetingsOf(own, topic).flatMap(({ from, path, to }) => {
    if (from === undefined || to === undefined || typeof notationOf(from) === typeof notationOf(to)) return []
    const contrast = `the topic has ${describe(to)}, the codec has ${describe(from)}`
    const advice = `send ${
      typeof notationOf(to) === "bigint" ? "a number" : "ISO text"
    }, and give the codec the topic's definition`
    return warningAt(path, `${contrast}, and Java has other JSON for it; ${advice}`)
  })
