/**
 * Judges two schemas as a broker does, and explains field by field why they are incompatible. The broker only reports that they are.
 */
import { advice } from "../../internal/advice.ts"
import type { Schema } from "../../Protocol/PulsarApiGenerated.js"
import { baseOf, isPersistent, isScalable, namespaceIn } from "../../TopicName.ts"
import { namespacePolicyCommand, policyCommand } from "../../Warnings/commandText.ts"
import { isReadable, type Meeting, pairFields } from "../avro/resolution.ts"
import { branchesOf, describe, type Named, type RecordType, source, takesNull, type Type } from "../avro/type.ts"
import { jsonTypeOf } from "../json/generic.ts"
import { splitSchema } from "../keyValue.ts"
import { pathTo } from "../mismatch.ts"
import { rootShapeOf } from "../protobuf/nativeSchema.ts"
import { fromWire, type SchemaInfo } from "../schemaInfo.ts"
import { exactDifferencesOf } from "./exactDifferences.ts"
import { meansTheSame } from "./registration.ts"
import { errorAt, type Finding, inPart, listOf, textOfFinding, warningAt } from "./topicRules.ts"
import { whyUnloadable } from "./unloadableDefaults.ts"

/** `"backward"`: the codec's schema must read the topic's. `"forward"`: the topic's must read the codec's. */
export type Direction = "backward" | "forward"

/** Whether a written type has the full name of a reader's type, or of one of its aliases. */
const isNamedAs = (written: Named, wanted: Type & Named): boolean => {
  const namespace = wanted.fullName.slice(0, -wanted.name.length)
  const aliases = (wanted[source]?.aliases ?? []) as ReadonlyArray<string>
  return written.fullName === wanted.fullName ||
    aliases.some((it) => written.fullName === (it.includes(".") ? it.replace(/^\./, "") : namespace + it))
}

/** Whether two types are equal but for namespaces. A broker pairs the members of two such unions by their position. */
const areAlike = (a: Type, b: Type, seen = new Map<Type, Type>()): boolean => {
  if (a.kind !== b.kind || ("name" in a && "name" in b && a.name !== b.name && !isNamedAs(a, b))) return false
  if (seen.get(a) === b) return true
  seen.set(a, b)
  const labelOf = (type: Type) =>
    type.kind === "record"
      ? type.fields.map((it) => it.name).join()
      : type.kind === "enum"
      ? type.symbols.join()
      : type.kind === "fixed"
      ? type.size
      : ""
  const partsOf = (type: Type): ReadonlyArray<Type> =>
    type.kind === "record"
      ? type.fields.map((it) => it.type)
      : type.kind === "union"
      ? type.branches
      : type.kind === "array"
      ? [type.items]
      : type.kind === "map"
      ? [type.values]
      : []
  const [ours, theirs] = [partsOf(a), partsOf(b)]
  return labelOf(a) === labelOf(b) && ours.length === theirs.length &&
    ours.every((it, i) => areAlike(it, theirs[i], seen))
}

/** The aliases of fields count only in a record of the same name. */
const fieldsOf = (written: RecordType, wanted: RecordType) =>
  pairFields(
    written.fields,
    isNamedAs(written, wanted) ? wanted.fields : wanted.fields.map((it) => ({ ...it, aliases: [] }))
  )

const recordsOf = (type: Type) => branchesOf(type).filter((it): it is RecordType => it.kind === "record")

const hasRequiredFields = (written: RecordType, wanted: RecordType): boolean =>
  fieldsOf(written, wanted).unwritten.every((it) => it.default !== undefined)

/**
 * The type, or the member of a union, as which Java reads a written type that is no union. For a record whose name a union lacks,
 * it takes a member whose fields fit at first sight. `open` has the records whose fields are being compared.
 */
const readerFor = (written: Type, wanted: Type, open: ReadonlyArray<Type> = []): Type | undefined => {
  if (wanted.kind !== "union") return isReadable(written, wanted) ? wanted : undefined
  const alike = wanted.branches.filter(({ kind }) => kind === written.kind)
  if (!("name" in written)) return alike[0] ?? wanted.branches.find((it) => isReadable(written, it))
  const named = alike.find((it) => isNamedAs(written, it as Type & Named))
  if (named !== undefined || written.kind !== "record") return named && (isReadable(written, named) ? named : undefined)
  const fieldFits = (from: Type, type: Type): boolean => {
    if (from.kind === "union") return true
    const to = readerFor(from, type, [...open, written])
    return to !== undefined && (from.kind !== "record" || type.kind !== "record" || hasRequiredFields(from, type))
  }
  const fitting = recordsOf(wanted).filter((it) =>
    open.includes(written) || (hasRequiredFields(written, it) &&
      fieldsOf(written, it).targets.every((target, i) =>
        target === undefined || fieldFits(written.fields[i].type, target.type)
      ))
  )
  return fitting.findLast(({ name }) => name === written.name) ?? fitting[0]
}

/** Whether a member of a written union stands for none of the reader's, as opposed to being a changed or renamed one. */
const isNewMember = ({ from, wanted, written }: Meeting): boolean => {
  if (from === undefined || written?.kind !== "union" || from.kind === "null") return false
  if (written.branches.filter(({ kind }) => kind !== "null").length < 2) return false
  return !branchesOf(wanted).some((it) =>
    "name" in from ? "name" in it && (it.name === from.name || isNamedAs(from, it)) : it.kind === from.kind
  )
}

/** The places at which a broker finds that a reader can't read a writer, and the new members that it lets Java read as others. */
const resolve = (writer: Type, reader: Type) => {
  const obstacles: Array<Meeting> = []
  const mistaken: Array<Meeting> = []
  const seen = new Map<Type, Set<Type>>()
  const visitRecords = (from: RecordType, to: RecordType, path: string): void => {
    if (seen.get(from)?.has(to)) return
    seen.set(from, (seen.get(from) ?? new Set<Type>()).add(to))
    const { targets, unwritten } = fieldsOf(from, to)
    for (const { name, type: wanted } of unwritten.filter((it) => it.default === undefined)) {
      obstacles.push({ path: pathTo(path, name), from: undefined, to: undefined, written: undefined, wanted })
    }
    targets.forEach((target, i) => target && visit(from.fields[i].type, target.type, pathTo(path, target.name)))
  }
  const visit = (written: Type, wanted: Type, path: string): void => {
    if (written.kind === "union" && areAlike(written, wanted)) return
    for (const from of branchesOf(written)) {
      const to = readerFor(from, wanted)
      const meeting = { path, from, to, written, wanted }
      const count = obstacles.length
      // The fields of a sole record tell more than its name.
      const shown = to ?? (recordsOf(wanted).length === 1 ? recordsOf(wanted)[0] : undefined)
      if (from.kind === "record" && shown?.kind === "record") visitRecords(from, shown, path)
      if (from.kind === "array" && to?.kind === "array") visit(from.items, to.items, path)
      if (from.kind === "map" && to?.kind === "map") visit(from.values, to.values, path)
      const hasInner = obstacles.length > count
      if (isNewMember(meeting) && (to === undefined || hasInner)) obstacles.splice(count, Infinity, meeting)
      else if (to === undefined && !hasInner) obstacles.push(meeting)
      else if (from.kind === "record" && isNewMember(meeting)) mistaken.push(meeting)
    }
  }
  visit(writer, reader, "")
  return { obstacles, mistaken }
}

/** Whether a broker finds that a reader of one type can read the other. It accepts a new symbol of an enum. */
export const brokerLetsRead = (writer: Type, reader: Type): boolean => resolve(writer, reader).obstacles.length === 0

const contrast = (topic: Type, codec: Type): string => {
  const isEqualOnNull = takesNull(topic) === takesNull(codec)
  const textOf = (type: Type) =>
    branchesOf(type).filter(({ kind }) => kind !== "null" || !isEqualOnNull).map((branch) =>
      branch.kind === "enum" && describe(topic) === describe(codec) ? `the enum ${branch.fullName}` : describe(branch)
    ).join(" or ")
  return `the topic has ${textOf(topic)}, the codec has ${textOf(codec)}`
}

const noDefault: Readonly<Record<Direction, string>> = {
  backward: "the topic lacks this field, and the codec has no default for it",
  forward: "the codec lacks this field, and the topic has no default for it"
}

const newMember = "the topic's union lacks the member"

const nameOf = (type: Type): string => "name" in type ? type.name : describe(type)

const findingOf = (meeting: Meeting, direction: Direction): Finding => {
  const { from, path, wanted, written } = meeting
  if (direction === "forward" && isNewMember(meeting)) return errorAt(path, `${newMember} ${nameOf(from!)}`)
  if (from?.kind === "record" && isNewMember(meeting)) {
    return errorAt(path, `the codec's union lacks the member ${from.name}`)
  }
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
    (direction === "backward" ? resolve(topic, codec) : resolve(codec, topic)).obstacles
      .map((meeting) => findingOf(meeting, direction))
  )
  return [...new Map(findings.map((finding) => [textOfFinding(finding), finding])).values()]
}

/** The new members of a codec's unions that a broker accepts, because their fields fit another member of a stored schema. */
export const mistakenMembersOf = (stored: SchemaInfo, own: SchemaInfo): ReadonlyArray<Finding> => {
  if (stored.type === "KEY_VALUE" && own.type === "KEY_VALUE") {
    return (["key", "value"] as const).flatMap((part) => {
      const [theirs, ours] = [splitSchema(stored)[part], splitSchema(own)[part]]
      return theirs && ours ? mistakenMembersOf(theirs, ours).map((it) => inPart(part, it)) : []
    })
  }
  const [topic, codec] = [stored, own].map((it) => it.type === "AVRO" ? jsonTypeOf(it.data) : undefined)
  return topic === undefined || codec === undefined ?
    [] :
    resolve(codec, topic).mistaken.map(({ from, path, to }) =>
      warningAt(
        path,
        `${newMember} ${nameOf(from!)}, and Java consumers of that version read it as ${
          nameOf(to!)
        }; deploy consumers first`
      )
    )
}

/** The broker's refusal doesn't tell its strategy. Only one that checks old consumers refuses a new member. */
const allowNewMember = (topic: string): string => {
  const setting = "schemaCompatibility=BACKWARD"
  const command = isPersistent(topic) && !isScalable(topic)
    ? policyCommand(baseOf(topic), setting)
    : namespacePolicyCommand(namespaceIn(topic), setting)
  return "old consumers can't read a new member, so the compatibility strategy FULL, which is the default, refuses it, " +
    "as do FORWARD and their transitive forms. Deploy the consumers first, and then run: " + command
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
  { isProducer, needsEqual }: { readonly isProducer: boolean; readonly needsEqual: boolean },
  topic: string
): string => {
  const hasDefinition = own.type === stored.type && ["AVRO", "JSON", "KEY_VALUE"].includes(own.type)
  if (needsEqual) return hasDefinition ? advice.takeDefinition : "change the codec to a version that the topic has"
  if (hasDefinition) {
    if (differences.length > 0 && differences.every(({ message }) => message.startsWith(newMember))) {
      return allowNewMember(topic)
    }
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
  whyUnloadable: (own: Schema, anyMember: boolean): string | undefined => {
    const schema = fromWire(own)
    return schema && whyUnloadable(schema, anyMember)
  },
  explain: (
    refusal: string,
    ownWire: Schema & Pick<SchemaInfo, "register">,
    latest: Schema,
    topic: string
  ): string | undefined => {
    const [stored, given] = [fromWire(latest), fromWire(ownWire)]
    if (stored === undefined || given === undefined) return undefined
    const own = { ...given, register: ownWire.register }
    // Neither such a codec nor such a topic adds a version, so a compatible schema doesn't do.
    const needsEqual = own.register === false || refusal.includes("auto updating is disabled")
    let differences: ReadonlyArray<Finding>
    try {
      differences = needsEqual
        ? exactDifferencesOf(stored, own)
        : differencesOf(stored, own, isProducer ? ["backward", "forward"] : ["backward"])
    } catch {
      return undefined
    }
    // The broker's error text contains both definitions in full, so it is shortened.
    const said = refusal.replace(/; change the codec$/, "")
    const lead = needsEqual
      ? `${said.replace(/\.$/, "")}. It differs from the latest version`
      : "the schema doesn't fit the topic's"
    const reason = differences.length > 0 && own.type === stored.type
      ? `${lead}: ${listOf(differences)}`
      : said.replace(/^(.{40,}?)[{[]\s*".{200,}$/, "$1…")
    return `${reason}; ${adviceFor(stored, own, differences, { isProducer, needsEqual }, topic)}`
  }
})

export const producerJudge = judgeFor(true)
export const consumerJudge = judgeFor(false)
export const runningConsumerJudge = { ...consumerJudge, isRunning: true }
