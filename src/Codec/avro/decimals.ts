/**
 * Compares a producer's decimals with those of the topic.
 *
 * A decimal's bytes are only its digits, and a Java reader applies its own scale. Brokers also let a string pass for bytes, so
 * Java takes the characters of "19.99" for the number 2114127281.21. Java doesn't check the precision when it reads.
 */
import { errorAt, type Finding } from "../registry/topicRules.ts"
import { meetingsOf } from "./resolution.ts"
import { source, type Type } from "./type.ts"

/** How a type writes a number. Undefined for plain bytes, whose meaning is the application's business. */
const notationOf = (type: Type | undefined): string | undefined => {
  if (type?.kind === "string") return "text"
  if (type?.kind !== "bytes" && type?.kind !== "fixed") return undefined
  if (type.decimal !== undefined) return `a decimal of scale ${type.decimal.scale}`
  return type[source]?.logicalType === "big-decimal" ? "big-decimal" : undefined
}

export const decimalConflictsOf = (own: Type, topic: Type): ReadonlyArray<Finding> =>
  meetingsOf(own, topic).flatMap(({ from, path, to }) => {
    const [written, read] = [notationOf(from), notationOf(to)]
    if (written === undefined || read === undefined || written === read) return []
    const type = JSON.stringify(to![source], ["type", "name", "size", "logicalType", "precision", "scale"])
    return errorAt(
      path,
      `the topic has ${read}, the codec has ${written}, and Java doesn't convert; ` +
        `give the field the type ${type}, with the annotation avro or in the option definition`
    )
  })
