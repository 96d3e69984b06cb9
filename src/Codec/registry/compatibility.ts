/** Explains field by field why a codec's schema is incompatible with a topic's. The broker only reports that it is. */
import { advice } from "../../internal/advice.ts"
import type { Schema } from "../../Protocol/PulsarApiGenerated.js"
import { type Meeting, obstaclesOf } from "../avro/resolution.ts"
import { branchesOf, describe, takesNull, type Type } from "../avro/type.ts"
import { jsonTypeOf } from "../json/generic.ts"
import { splitSchema } from "../keyValue.ts"
import { rootShapeOf } from "../protobuf/nativeSchema.ts"
import { fromWire, type SchemaInfo } from "../schemaInfo.ts"
import { meansTheSame } from "./registration.ts"
import { errorAt, type Finding, inPart, listOf, textOfFinding } from "./topicRules.ts"

/** `"backward"`: the codec's schema must read the topic's. `"forward"`: the topic's must read the codec's. */
export type Direction = "backward" | "forward"

const contrast = (topic: Type, codec: Type): string => {
  const isEqualOnNull = takesNull(topic) === takesNull(codec)
  const nameOf = (type: Type) =>
    branchesOf(type).filter(({ kind }) => kind !== "null" || !isEqualOnNull).map((branch) =>
      branch.kind === "enum" && describe(topic) === describe(codec) ? `the enum ${branch.fullName}` : describe(branch)
    ).join(" or ")
  return `the topic has ${nameOf(topic)}, the codec has ${nameOf(codec)}`
}

const noDefault: Readonly<Record<Direction, string>> = {
  backward: "the topic lacks this field, and the codec has no default for it",
  forward: "the codec lacks this field, and the topic has no default for it"
}

const findingOf = ({ path, wanted, written }: Meeting, direction: Direction): Finding => {
  if (written === undefined) return errorAt(path, noDefault[direction])
  return errorAt(path, direction === "backward" ? contrast(written, wanted) : contrast(wanted, written))
}

export const differencesOf = (
  stored: SchemaInfo | undefined,
  own: SchemaInfo | undefined,
  directions: ReadonlyArray<Direction>
): ReadonlyArray<Finding> => {
  const differ = (a: unknown, b: unknown) => a === b ? [] : [errorAt("", `the topic has ${a}, the codec has ${b}`)]
  if (stored === undefined || stored.type !== own?.type) return differ(stored?.type ?? "BYTES", own?.type ?? "BYTES")
  if (own.type === "PROTOBUF_NATIVE") return differ(rootShapeOf(stored.data).fullName, rootShapeOf(own.data).fullName)
  if (own.type === "KEY_VALUE") {
    return (["key", "value"] as const).flatMap((part) =>
      differencesOf(splitSchema(stored)[part], splitSchema(own)[part], directions).map((it) => inPart(part, it))
    )
  }
  const [topic, codec] = [jsonTypeOf(stored.data), jsonTypeOf(own.data)]
  if (topic === undefined || codec === undefined) return []
  const findings = directions.flatMap((direction) =>
    (direction === "backward" ? obstaclesOf(topic, codec) : obstaclesOf(codec, topic))
      .map((meeting) => findingOf(meeting, direction))
  )
  return [...new Map(findings.map((finding) => [textOfFinding(finding), finding])).values()]
}

const isText = ({ type }: SchemaInfo): boolean => type === "STRING" || type === "JSON"

/**
 * The advice for an incompatible schema. A producer of a binary format is never advised to drop its schema: Java would
 * decode its unversioned messages with the wrong one.
 */
const adviceFor = (
  stored: SchemaInfo,
  own: SchemaInfo,
  differences: ReadonlyArray<Finding>,
  isProducer: boolean
): string => {
  if (own.register === false) return "change the codec to a version that the topic has"
  if (own.type === stored.type && ["AVRO", "JSON", "KEY_VALUE"].includes(own.type)) {
    // The topic's definition has no place for a new field, so it would not help.
    const onlyAdds = differences.length > 0 && differences.every(({ message }) => message === noDefault.backward)
    return onlyAdds ? advice.makeOptional : advice.takeDefinition
  }
  return !isProducer || (isText(own) && isText(stored))
    ? advice.registerNothing
    : advice.changeCodec
}

const judgeFor = (isProducer: boolean) => ({
  isProducer,
  meansTheSame,
  explain: (refusal: string, ownWire: Schema & Pick<SchemaInfo, "register">, latest: Schema): string | undefined => {
    const [stored, given] = [fromWire(latest), fromWire(ownWire)]
    if (stored === undefined || given === undefined) return undefined
    const own = { ...given, register: ownWire.register }
    let differences: ReadonlyArray<Finding>
    try {
      differences = differencesOf(stored, own, isProducer ? ["backward", "forward"] : ["backward"])
    } catch {
      return undefined
    }
    // The broker's error text contains both definitions in full, so it is shortened.
    const said = refusal.replace(/; change the codec$/, "")
    const reason = differences.length > 0 && own.type === stored.type
      ? `the schema doesn't fit the topic's: ${listOf(differences)}`
      : said.replace(/^(.{40,}?)[{[]\s*".{200,}$/, "$1…")
    return `${reason}; ${adviceFor(stored, own, differences, isProducer)}`
  }
})

export const producerJudge = judgeFor(true)
export const consumerJudge = judgeFor(false)
