/**
 * The Java classes that hold fewer values than their Avro type, such as a `short` for an `int`.
 *
 * Brokers compare only the Avro types. Most values fit, so the writer checks each value, and the definitions alone give no finding.
 */
import { isUtf8 } from "node:buffer"
import { mismatch } from "../mismatch.ts"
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
const hexDigits = Uint8Array.from({ length: 128 }, (_, code) => Number(/[\da-f]/i.test(String.fromCharCode(code))))

/** Counts the digits by a table, because a pattern branches at each one, and so takes twice as long for random digits. */
const isUsualUuid = (text: string): boolean => {
  if (text.length !== 36) return false
  let digits = 0
  for (let i = 0; i < 36; i++) digits += hexDigits[text.charCodeAt(i)]
  return digits === 32 && text.charCodeAt(8) === dash && text.charCodeAt(13) === dash &&
    text.charCodeAt(18) === dash && text.charCodeAt(23) === dash
}

/** Java also takes shorter groups. */
const isUuid = (text: string): boolean =>
  isUsualUuid(text) || /^[\da-f]{1,8}(?:-[\da-f]{1,4}){3}-[\da-f]{1,12}$/i.test(text)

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

/** The classes that hold every value. A codec names one to say that the topic's readers no longer have a narrower class. */
const widest: Readonly<Record<string, string>> = { int: "java.lang.Integer", string: "java.lang.String" }

export type ValueChecks = ReadonlyMap<Type, (value: unknown) => void>

/** The versions of a topic that Java may read with, the newest first. */
export type Readers = ReadonlyArray<Type>

/** How many of the versions that have a field count. The latest may be that of a client that names no classes. */
const countedVersions = 2

/** For each type of the codec, the class that the topic's readers have for it, or else that it names itself. */
const javaClassesOf = (own: Type, readers: Readers): ReadonlyMap<Type, JavaClass> => {
  const found = new Map<Type, JavaClass>()
  const counts = new Map<Type, number>()
  for (const reader of [...readers, own]) {
    const meetings = meetingsOf(own, reader).flatMap(({ from, to }) => from && to ? { from, to } : [])
    for (const { from, to } of meetings) {
      const isOver = reader !== own && (counts.get(from) ?? 0) >= countedVersions
      if (isOver || found.has(from) || from[source]?.["java-class"] === (widest[from.kind] ?? "")) continue
      const javaClass = classOf(from, to)
      const isKnownToFit = javaClass?.name === "BigDecimal" && from.member?.meaning === "BigDecimal"
      if (javaClass !== undefined && !isKnownToFit) found.set(from, javaClass)
    }
    for (const from of new Set(meetings.map((it) => it.from))) counts.set(from, (counts.get(from) ?? 0) + 1)
  }
  return found
}

/** Whether a reader has a class that the codec's own definition doesn't name. */
export const addsClasses = (own: Type, reader: Type): boolean => {
  const named = javaClassesOf(own, [])
  return [...javaClassesOf(own, [reader])].some(([type, javaClass]) => named.get(type) !== javaClass)
}

export const valueChecksOf = (own: Type, readers: Readers): ValueChecks =>
  new Map(Array.from(javaClassesOf(own, readers), ([type, { holds, name }]) => {
    const hint = type.kind in widest
      ? `. If Java's field has changed since, give yours the type ${
        JSON.stringify({ type: type.kind, "java-class": widest[type.kind] })
      }`
      : ""
    const problem = `a value doesn't fit the topic's ${name}, so Java would read another one or fail${hint}`
    return [type, (value) => void (holds(value) || mismatch(problem))]
  }))
