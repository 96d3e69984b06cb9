/**
 * The Java classes that hold fewer values than their Avro type, such as a `short` for an `int`.
 *
 * Brokers compare only the Avro types. Most values fit, so the writer checks each value, and the definitions alone give no finding.
 */
import { isUtf8 } from "node:buffer"
import type { Doubts } from "../doubts.ts"
import { meetingsOf } from "./resolution.ts"
import { source, type Type } from "./type.ts"

interface JavaClass {
  readonly name: string
  readonly holds: (value: unknown) => boolean
}

const range = (name: string, least: number, most: number): JavaClass => ({
  name,
  holds: (value) => Number(value) >= least && Number(value) <= most
})

const text = (name: string, pattern: RegExp): JavaClass => ({ name, holds: (value) => pattern.test(String(value)) })

const dash = 0x2d
const shortUuid = /^[\da-f]{1,8}(-[\da-f]{1,4}){3}-[\da-f]{1,12}$/i

/** A text with the usual length and dashes passes, because a look at each digit would slow a send by half. */
const isUuid = (text: string): boolean =>
  (text.length === 36 && text.charCodeAt(8) === dash && text.charCodeAt(23) === dash) || shortUuid.test(text)

const classes = new Map<string, JavaClass>([
  ["int java.lang.Byte", range("byte", -0x80, 0x7f)],
  ["int java.lang.Short", range("short", -0x8000, 0x7fff)],
  ["int java.lang.Character", range("char", 0, 0xffff)],
  ["string java.math.BigInteger", text("BigInteger", /^[+-]?\d+$/)],
  ["string java.math.BigDecimal", text("BigDecimal", /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i)],
  ["string uuid", { name: "UUID", holds: (value) => typeof value !== "string" || isUuid(value) }]
])

const utf8String: JavaClass = { name: "String", holds: (value) => !(value instanceof Uint8Array) || isUtf8(value) }

const classOf = (from: Type, to: Type): JavaClass | undefined =>
  from.kind === "bytes" && to.kind === "string"
    ? utf8String
    : classes.get(`${to.kind} ${to[source]?.logicalType ?? to[source]?.["java-class"]}`)

/** The narrower classes into which the topic's readers put the values of the codec's types. */
export const javaClassesOf = (own: Type, topic: Type): ReadonlyMap<Type, JavaClass> =>
  new Map(
    meetingsOf(own, topic).flatMap(({ from, to }) => {
      const found = from && to && classOf(from, to)
      return from && found ? [[from, found]] : []
    })
  )

export type ValueChecks = ReadonlyMap<Type, (value: unknown, path: string) => void>

/**
 * `refuses` is false for a codec that is strict only by `register: false`, because consumers of this client read such values
 * correctly.
 */
export const valueChecksOf = (own: Type, topic: Type, doubts: Doubts, refuses: boolean): ValueChecks =>
  new Map(Array.from(javaClassesOf(own, topic), ([type, { holds, name }]) => {
    const problem = `a value doesn't fit the topic's ${name}, so Java reads another one or fails; restrict the schema`
    return [type, (value, path) => {
      if (holds(value)) return
      if (refuses) doubts.raise(path, problem)
      else doubts.warn(path === "" ? problem : `${path}: ${problem}`)
    }]
  }))
