/**
 * Decides by which definition a producer writes, given the topic's versions.
 */
import type { Codec } from "../model.ts"
import type { SchemaInfo } from "../schemaInfo.ts"
import { meanTheSame } from "./registration.ts"
import { errorAt, type Finding, findingOf, rulesOf } from "./topicRules.ts"

export interface Decision<A> {
  readonly codec: Codec<A>
  /** The problems found. If one of them is an error, the codec must not write. */
  readonly findings: ReadonlyArray<Finding>
}

export const dependsOnTopic = <A>(codec: Codec<A>): boolean => {
  const rules = rulesOf(codec)
  return rules !== undefined &&
    (rules.takesDefinition || (rules.unitConflicts !== undefined && codec.schemaInfo !== undefined))
}

export const noSchema: Finding = errorAt("", "the topic has no schema yet; its owner has to register one first")

/** Chooses the definition that a producer writes with. `versions` has the newest first. */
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
      // If a stored definition can't be parsed here, leave the compatibility check to the broker.
      return []
    }
  }
  if (latest === undefined || conflictsWith(latest).length === 0) return { codec, findings: [] }
  // Search all schema versions for the topic's time units: the latest may have a plain number where an earlier one names the
  // unit.
  const model = versions.find((stored) => conflictsWith(stored).some(({ isDefault }) => isDefault)) ?? latest
  const conflicts = conflictsWith(model)
  // Don't adopt the topic's time units if the codec's own schema is already one of the topic's versions. The topic then has
  // consumers of both units.
  const adapts = conflicts.some(({ isDefault }) => isDefault) && codec.schemaInfo!.register !== false &&
    !versions.some((stored) => meanTheSame(codec.schemaInfo!, stored))
  const { encode, encodeKey, schemaInfo } = adapts ? rules.inUnitsOf!(model) : codec
  const severity = rules.isStrict ? "error" : "warning"
  return {
    codec: adapts ? { ...codec, encode, encodeKey, schemaInfo } : codec,
    findings: conflicts.flatMap(({ isDefault, message, path }) =>
      adapts && isDefault ? [] : { severity, path, message }
    )
  }
}
