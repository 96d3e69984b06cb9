/**
 * Lists what a Java reader takes from a schema and a broker doesn't compare, and finds where two schemas differ in it.
 *
 * Only the schemas count here, so the result also holds for a codec without `TopicRules`.
 */
import { Buffer } from "node:buffer"
import { decimalConflictsOf } from "../avro/decimals.ts"
import { addsClasses } from "../avro/javaClasses.ts"
import { meetingsOf } from "../avro/resolution.ts"
import { parseType } from "../avro/type.ts"
import { unitConflictsOf } from "../avro/units.ts"
import { saysSeparated, splitSchema } from "../keyValue.ts"
import { utf8 } from "../plainData.ts"
import { fieldConflictsOf } from "../protobuf/fieldConflicts.ts"
import { hasJsr310, perSchema, type SchemaInfo, type SchemaType } from "../schemaInfo.ts"
import { meanTheSame } from "./registration.ts"
import { errorAt, type Finding, inPart, unlessBroken, warningAt } from "./topicRules.ts"

type Compare = (own: SchemaInfo, stored: SchemaInfo) => ReadonlyArray<Finding>

const typeOf = perSchema(({ data }) => parseType(data))

/** Extends a comparison to the parts of pairs. A part of plain bytes fits any other. */
const inAllParts = (compare: Compare): Compare => (own, stored) =>
  unlessBroken(() => [
    ...compare(own, stored),
    ...own.type !== "KEY_VALUE" ? [] : (["key", "value"] as const).flatMap((part) => {
      const [ours, theirs] = [splitSchema(own)[part], splitSchema(stored)[part]]
      return ours && theirs ? inAllParts(compare)(ours, theirs).map((it) => inPart(part, it)) : []
    })
  ])

const inAvroParts = (compare: Compare): Compare =>
  inAllParts((own, stored) => own.type === "AVRO" && stored.type === "AVRO" ? compare(own, stored) : [])

const pathsIn = (own: SchemaInfo, stored: SchemaInfo) =>
  new Set(meetingsOf(typeOf(own), typeOf(stored)).flatMap(({ from, path }) => from === undefined ? [] : path))

const absencesOf = (own: SchemaInfo, stored: SchemaInfo): ReadonlyArray<Finding> => {
  const shared = pathsIn(own, stored)
  return meetingsOf(typeOf(own), typeOf(own)).flatMap(({ path }) => shared.has(path) ? [] : warningAt(path, "absent"))
}

const inDefinedParts = (compare: Compare): Compare =>
  inAllParts((own, stored) =>
    own.type === stored.type && ["AVRO", "JSON"].includes(own.type) ? compare(own, stored) : []
  )

const absencesInParts = inDefinedParts(absencesOf)

const classesInParts = inDefinedParts((own, stored) =>
  addsClasses(typeOf(own), typeOf(stored)) ? [warningAt("", "a class")] : []
)

/** Whether the values of a codec have to be checked against Java classes that only a stored schema names. */
export const hasJavaClasses = (own: SchemaInfo, stored: SchemaInfo): boolean => classesInParts(own, stored).length > 0

/** The paths of the Avro and JSON fields that a stored schema lacks. */
export const absentFieldsOf = (own: SchemaInfo, stored: SchemaInfo): ReadonlyArray<string> =>
  absencesInParts(own, stored).map(({ path }) => path)

const differ = (path: string, topic: string, codec: string, advice: string): ReadonlyArray<Finding> =>
  topic === codec
    ? []
    : [errorAt(path, `the topic has ${topic}, the codec has ${codec}, and Java doesn't convert; ${advice}`)]

const charsetOf = ({ properties }: SchemaInfo): string =>
  (properties.__charset ?? "UTF-8").toUpperCase().replace(/^UTF8$/, "UTF-8")

const encodingOf = (schema: SchemaInfo): string => `encoding: "${saysSeparated(schema) ? "separated" : "inline"}"`

const isMillis = ({ type }: SchemaInfo): boolean => ["INT64", "DATE", "TIME", "TIMESTAMP"].includes(type)

/** For a broker, two pairs with the same definitions are the same schema, whatever the types of their parts are. */
const pairConflictsOf: Compare = (own, stored) => [
  ...differ("", encodingOf(stored), encodingOf(own), `give Codec.keyValue the option ${encodingOf(stored)}`),
  ...(["key", "value"] as const).flatMap((part) => {
    const [ours, theirs] = [splitSchema(own)[part], splitSchema(stored)[part]]
    return ours && theirs && Buffer.compare(own.data, stored.data) === 0 && !(isMillis(ours) && isMillis(theirs))
      ? differ(part, theirs.type, ours.type, "use a codec of the topic's type")
      : []
  })
]

/** The conflicts in everything but times. */
export const formatConflictsOf: Compare = inAllParts((own, stored) => {
  switch (own.type === stored.type ? own.type : undefined) {
    case "AVRO":
      return decimalConflictsOf(typeOf(own), typeOf(stored))
    case "PROTOBUF":
    case "PROTOBUF_NATIVE":
      return fieldConflictsOf(own, stored)
    case "KEY_VALUE":
      return pairConflictsOf(own, stored)
    case "STRING":
      return differ("", `text in ${charsetOf(stored)}`, `text in ${charsetOf(own)}`, "encode it with Codec.make")
    default:
      return []
  }
})

/** The conflicts in the time units that both definitions name. A codec's rules also know the units of its Effect Schema. */
export const namedUnitConflictsOf: Compare = inAvroParts((own, stored) => unitConflictsOf(typeOf(own), typeOf(stored)))

/** Java takes the JSR-310 setting from the writer's version. It decides whether `timestamp-millis` gives an `Instant` or a number. */
const jsr310ConflictsWith = (isStored: boolean): Compare =>
  inAvroParts((own, stored) => {
    const wanted = hasJsr310(stored)
    if (hasJsr310(own) === wanted || stored.properties.__jsr310ConversionEnabled === undefined) return []
    const message = `the topic has jsr310: ${wanted}, the codec's schema version has ${!wanted}, and Java ` +
      `${wanted ? "fails" : "can fail"} on this time; set jsr310: ${wanted}` +
      (isStored ? ", and give the record another name, because a stored version keeps its setting" : "")
    return meetingsOf(typeOf(own), typeOf(stored))
      .filter(({ to }) => to?.kind === "long" && to.unit?.name === "timestamp-millis")
      .map(({ path }) => (wanted ? errorAt : warningAt)(path, message))
  })

const hintsOf = ({ data }: SchemaInfo): string =>
  String(utf8.decode(data).replace(/\s/g, "").match(/"(java-|avro\.|connect\.|logicalType)[^"]*":"[^"]*"/g)?.sort())

/** Whether a producer's messages get this stored version, and so its properties. */
export const getsVersion = (own: SchemaInfo, stored: SchemaInfo): boolean =>
  meanTheSame(own, stored) && (own.register === false ||
    (own.type === "AVRO" ? hintsOf(own) === hintsOf(stored) : Buffer.compare(own.data, stored.data) === 0))

/** Makes the comparison of JSR-310 settings for a topic with these versions. */
export const jsr310ConflictsAmong = (versions: ReadonlyArray<SchemaInfo>): Compare => {
  const versionOf = perSchema((own) => versions.find((it) => getsVersion(own, it)))
  return (own, stored) => jsr310ConflictsWith(versionOf(own) !== undefined)(versionOf(own) ?? own, stored)
}

const jsr310InParts = inAvroParts((own, stored) =>
  hasJsr310(stored) && !hasJsr310(own) ? [warningAt("", "jsr310")] : []
)

/** Whether a stored schema has a JSR-310 setting to adopt. */
export const lacksJsr310 = (own: SchemaInfo, stored: SchemaInfo): boolean => jsr310InParts(own, stored).length > 0

/** The formats that a content type shows, with the schema types whose readers take them without a schema version. */
const readersOf: ReadonlyArray<readonly [contentType: RegExp, format: string, types: ReadonlyArray<SchemaType>]> = [
  [/^application\/json/, "JSON", ["JSON", "STRING"]],
  [/^text\//, "text", ["JSON", "STRING"]],
  [/^application\/x-protobuf/, "Protobuf", ["PROTOBUF", "PROTOBUF_NATIVE"]],
  [/^application\/avro/, "Avro", []]
]

export const hasKnownFormat = (contentType: string): boolean => readersOf.some(([pattern]) => pattern.test(contentType))

/** The schema by which Java decodes a payload that names none. The payload of a separated pair is only its value. */
export const payloadSchemaOf = (stored: SchemaInfo): SchemaInfo | undefined =>
  stored.type === "KEY_VALUE" && saysSeparated(stored) ? unlessBroken(() => [splitSchema(stored).value])[0] : stored

/** A broker takes any bytes from a producer without a schema, and Java decodes them by the topic's. */
export const schemalessConflictsOf = (contentType: string, stored: SchemaInfo): ReadonlyArray<Finding> => {
  const read = payloadSchemaOf(stored)
  const [, format, types] = readersOf.find(([pattern]) => pattern.test(contentType)) ?? []
  if (read === undefined || types === undefined || types.includes(read.type)) return []
  const advice = format === "Avro" && read.type === "AVRO"
    ? "leave out Codec.withoutSchema, and set register: false to register nothing; " +
      "inside a codec of your own, give it the option definition"
    : "use a codec of the topic's type, or another topic"
  return [
    errorAt(
      "",
      `the codec sends ${format} without a schema, and the topic has ${read.type}, so its consumers would misread it; ${advice}`
    )
  ]
}
