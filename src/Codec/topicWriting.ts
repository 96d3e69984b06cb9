/**
 * Decides by which definition a producer writes, given the topic's versions.
 */
import type { Codec } from "../Codec.ts"
import { meanTheSame } from "./registration.ts"
import type { SchemaInfo } from "./schemaInfo.ts"
import { errorAt, type Finding, findingOf, rulesOf } from "./topicRules.ts"

export interface Decision<A> {
  readonly codec: Codec<A>
  /** With an error among them, the codec must not write. */
  readonly findings: ReadonlyArray<Finding>
}

export const dependsOnTopic = <A>(codec: Codec<A>): boolean => {
  const rules = rulesOf(codec)
  return rules !== undefined &&
    (rules.takesDefinition || (rules.unitConflicts !== undefined && codec.schemaInfo !== undefined))
}

export const noSchema: Finding = errorAt("", "the topic has no schema yet; its owner has to register one first")

/** `versions` has the newest first. */
export const decideWriting = <A>(codec: Codec<A>, versions: ReadonlyArray<SchemaInfo>): Decision<A> => {
  const [rules, [latest]] = [rulesOf(codec), versions]
  if (rules === undefined || !dependsOnTopic(codec)) return { codec, findings: [] }
  const writingBy = (schemaInfo: SchemaInfo): Decision<A> => {
    try {
      const { encode, encodeKey } = rules.writeBy(schemaInfo)
      return { codec: { ...codec, encode, encodeKey, schemaInfo }, findings: [] }
    } catch (thrown) {
      return { codec, findings: [findingOf(thrown)] }
    }
  }
  if (rules.takesDefinition) {
    for (const stored of versions) {
      const decision = writingBy({ ...stored, register: false })
      if (decision.findings.length === 0) return decision
    }
    return latest === undefined ? { codec, findings: [noSchema] } : writingBy(latest)
  }
  const conflictsWith = (stored: SchemaInfo) => {
    try {
      return rules.unitConflicts!(stored)
    } catch {
      // The broker judges a stored definition that can't be parsed here.
      return []
    }
  }
  if (latest === undefined || conflictsWith(latest).length === 0) return { codec, findings: [] }
  // The latest version may have a plain number where an earlier one names the unit.
  const model = versions.find((stored) => conflictsWith(stored).some(({ isDefault }) => isDefault)) ?? latest
  const conflicts = conflictsWith(model)
  // A topic that has the codec's own version too has readers of both units.
  const mayAdapt = conflicts.some(({ isDefault }) => isDefault) &&
    !versions.some((stored) => meanTheSame(codec.schemaInfo!, stored))
  const adapted = mayAdapt && codec.schemaInfo!.register !== false ? writingBy(model) : undefined
  if (adapted?.findings.length === 0) return adapted
  const severity = mayAdapt || rules.isStrict ? "error" : "warning"
  return { codec, findings: conflicts.map(({ message, path }) => ({ severity, path, message })) }
}
