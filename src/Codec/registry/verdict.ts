/**
 * Judges a producer's codec by the schema versions that its start has read. Pure.
 */
import { Buffer } from "node:buffer"
import type { Codec } from "../model.ts"
import type { SchemaInfo } from "../schemaInfo.ts"
import { absentFieldsOf, getsVersion, hasKnownFormat } from "./misreadings.ts"
import { headersOf, meanTheSame } from "./registration.ts"
import { type Finding, isError, listOf, rulesOf } from "./topicRules.ts"
import { chooseDefinition, type Decision, isStored } from "./topicWriting.ts"

export interface History {
  /** The newest first. */
  readonly versions: ReadonlyArray<SchemaInfo>
  /**
   * What lies before these versions. `"unreadable"`: the broker withholds it, or has lost it. No other failure of a read gives a
   * history, so none can pass for a topic without a schema.
   */
  readonly rest: "none" | "unread" | "unreadable"
}

export type Verdict<A> =
  | { readonly _tag: "ReadMore"; readonly upTo: number }
  | { readonly _tag: "Refuse"; readonly message: string }
  | { readonly _tag: "Write"; readonly codec: Codec<A>; readonly warnings: ReadonlyArray<Finding> }

/** The number of latest versions that show whether a codec has a conflict. Earlier ones only help to judge it. */
const comparedVersions = 2

/** The number of latest versions among which a producer looks for a field that those lack. Each costs a request. */
const searchedVersions = 20

/** The same for a codec that equals the latest version. */
const searchedVersionsIfEqual = 5

/**
 * When a producer has to know the topic's schemas. `"after"` it has opened saves a lookup, and is for a codec that can neither
 * change its schema nor register a wrong one.
 */
export const whenToJudge = <A>(codec: Codec<A>): "before" | "after" | "never" => {
  const [rules, own] = [rulesOf(codec), codec.schemaInfo]
  if (rules?.takesDefinition || rules?.writeFaults?.().length) return "before"
  if (codec.autoProduce !== undefined) return "never"
  if (own === undefined) return hasKnownFormat(codec.contentType) ? "after" : "never"
  if (own.type === "JSON") return rules?.unitConflicts ? "before" : rules?.inUnitsOf ? "after" : "never"
  if (own.type === "STRING") return "after"
  return ["AVRO", "KEY_VALUE", "PROTOBUF", "PROTOBUF_NATIVE"].includes(own.type) ? "before" : "never"
}

/** How many versions the decision needs, judged by those that have come. */
const wantedVersions = <A>(
  codec: Codec<A>,
  versions: ReadonlyArray<SchemaInfo>,
  decision: () => Decision<A>
): number => {
  const [own, { takesDefinition = false } = {}] = [codec.schemaInfo, rulesOf(codec)]
  if (!takesDefinition && (own === undefined || own.type === "STRING")) return 1
  if (versions.length < comparedVersions) return comparedVersions
  const isEqual = own !== undefined && (headersOf(own).length > 0 ? getsVersion : meanTheSame)(own, versions[0])
  const lacksFields = own !== undefined && versions.some((stored) => absentFieldsOf(own, stored).length > 0)
  if (!isEqual && lacksFields && versions.length < searchedVersions) return searchedVersions
  const { codec: fitted, misreadings, obstacles, times } = decision()
  if (isEqual && (lacksFields || misreadings.length > 0) && versions.length < searchedVersionsIfEqual) {
    return versions.length + 1
  }
  // An earlier version may be one that the codec can write, may name a time's unit, or may agree with the codec.
  const needsAll = obstacles.length > 0 || times.length > 0 ||
    (!takesDefinition && fitted.schemaInfo?.data !== own?.data) ||
    misreadings.some((it) => isError(it) || !isEqual)
  return needsAll ? Infinity : 0
}

export const refuse = (findings: ReadonlyArray<Finding>, advice = "") => ({
  _tag: "Refuse" as const,
  message: `the codec can't write to the topic: ${listOf(findings)}${advice}`
})

export const judge = <A>(codec: Codec<A>, { rest, versions }: History): Verdict<A> => {
  const faults = rulesOf(codec)?.writeFaults?.() ?? []
  if (faults.length > 0) return refuse(faults)
  let decided: Decision<A> | undefined
  const decision = () => decided ??= chooseDefinition(codec, versions)
  const upTo = rest === "unread" ? wantedVersions(codec, versions, decision) : 0
  if (upTo > versions.length) return { _tag: "ReadMore", upTo }
  const { codec: fitted, misreadings, obstacles } = decision()
  if (obstacles.length > 0) return refuse(obstacles)
  const errors = misreadings.filter(isError)
  const own = rulesOf(codec)?.takesDefinition ? undefined : fitted.schemaInfo
  // A schema that the topic has was chosen on purpose, or is that of a running service.
  if (errors.length === 0 || (own !== undefined && isStored(own, versions))) {
    return { _tag: "Write", codec: fitted, warnings: misreadings }
  }
  // A broker stores no version that differs only in its properties.
  const isNew = own !== undefined && versions.every(({ data }) => Buffer.compare(data, own.data) !== 0)
  const advice =
    ". For a deliberate change, update the topic's readers, and register the codec's schemaInfo with admin.schemas.create"
  return refuse(errors, isNew ? advice : "")
}
