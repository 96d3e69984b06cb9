/**
 * Checks a codec against the versions of a topic, by the rules that its readers, its producer and a broker apply.
 */
import { Buffer } from "node:buffer"
import type { Codec } from "../model.ts"
import type { SchemaInfo } from "../schemaInfo.ts"
import { differencesOf, type Direction, mistakenMembersOf } from "./compatibility.ts"
import { exactDifferencesOf } from "./exactDifferences.ts"
import { headerConflictOf, meanTheSame } from "./registration.ts"
import {
  errorAt,
  type Finding as Located,
  findingOf,
  pathsOf,
  readFindingsOf,
  rulesOf,
  unlessBroken,
  warningAt
} from "./topicRules.ts"
import { decideWriting, noSchema } from "./topicWriting.ts"
import { unloadableDefaultsOf } from "./unloadableDefaults.ts"

/**
 * One stored version of a topic's schema.
 *
 * @category models
 */
export interface Version {
  /** The version number that the broker assigned. */
  readonly version: number
  /** The schema of this version. */
  readonly schema: SchemaInfo
}

/**
 * A topic's rules for new schemas.
 *
 * @category models
 */
export interface Policy {
  /** The schema compatibility strategy. Default `"FULL"`. */
  readonly compatibility?:
    | `${"FULL" | "BACKWARD" | "FORWARD"}${"" | "_TRANSITIVE"}`
    | "ALWAYS_COMPATIBLE"
    | "ALWAYS_INCOMPATIBLE"
    | undefined
  /** Whether clients may register new versions. Default `true`. */
  readonly autoUpdate?: boolean | undefined
}

/**
 * A reason why a codec can't read or write some or all values of a topic.
 *
 * @category models
 */
export interface Finding {
  /** Whether the finding concerns reading or writing. */
  readonly use: "read" | "write"
  /**
   * How serious the finding is. `"warning"` means that only some values fail, such as a null that the definition allows
   * and the schema doesn't.
   */
  readonly severity: "error" | "warning"
  /** The schema versions to which the finding applies. */
  readonly versions: ReadonlyArray<number>
  /** The path of the field, with dots. Empty for the whole message. */
  readonly path: string
  /** A description of the problem. */
  readonly message: string
}

/**
 * The result of checking a codec against the schema versions of a topic.
 *
 * @category models
 */
export interface Report {
  /** Whether a consumer is accepted and reads all versions. Warnings don't count. */
  readonly canRead: boolean
  /** Whether a producer is accepted, and other clients would read its values correctly. Warnings don't count. */
  readonly canWrite: boolean
  /** All errors and warnings that the check found. */
  readonly findings: ReadonlyArray<Finding>
}

type Found = readonly [version: Version | undefined, findings: ReadonlyArray<Located>]

const attempt = (find: () => ReadonlyArray<Located>): ReadonlyArray<Located> => {
  try {
    return find()
  } catch (thrown) {
    return [findingOf(thrown)]
  }
}

/** Why a broker would refuse to register a new schema. `versions` has the newest first. */
const refusalsOf = (
  own: SchemaInfo,
  versions: ReadonlyArray<Version>,
  compatibility: NonNullable<Policy["compatibility"]>,
  directions: ReadonlyArray<Direction>
): ReadonlyArray<Found> => {
  if (compatibility === "ALWAYS_COMPATIBLE") return []
  if (compatibility === "ALWAYS_INCOMPATIBLE") return [[versions[0], [errorAt("", "the topic takes no other schema")]]]
  return (compatibility.endsWith("_TRANSITIVE") ? versions : versions.slice(0, 1))
    .map((it) => [it, attempt(() => differencesOf(it.schema, own, directions))])
}

const reading = <A>(codec: Codec<A>, versions: ReadonlyArray<Version>, policy: Policy): ReadonlyArray<Found> => {
  const { compatibility = "FULL" } = policy
  const own = codec.schemaInfo
  const found = versions.map((it): Found => [
    it,
    attempt(() =>
      rulesOf(codec) === undefined && own?.type === it.schema.type
        ? differencesOf(it.schema, own, ["backward"])
        : readFindingsOf(codec, it.schema)
    )
  ])
  if (own === undefined || own.register === false || meanTheSame(own, versions[0].schema)) return found
  const directions: Array<Direction> = compatibility === "FULL_TRANSITIVE" ? ["backward", "forward"] : ["backward"]
  const named = pathsOf(found.flatMap(([, findings]) => findings.filter(({ severity }) => severity === "error")))
  const refusals = refusalsOf(
    own,
    versions,
    compatibility.startsWith("FORWARD") ? "BACKWARD" : compatibility,
    directions
  )
  return [
    ...found,
    ...refusals.map(([version, findings]): Found => [version, findings.filter(({ path }) => !named.has(path))])
  ]
}

const registering = <A>(codec: Codec<A>, versions: ReadonlyArray<Version>, policy: Policy): ReadonlyArray<Found> => {
  const { autoUpdate = true, compatibility = "FULL" } = policy
  const [latest] = versions
  const own = codec.schemaInfo
  if (codec.autoProduce !== undefined) return []
  if (own === undefined) {
    return [[latest, [errorAt("", "the codec has no schema, so its messages would have no version")]]]
  }
  if (versions.some(({ schema }) => meanTheSame(own, schema))) return []
  const header = headerConflictOf(own, latest.schema)
  if (header !== undefined) return [[latest, [errorAt("", header)]]]
  // A broker recognizes a pair by its definitions, and primitive types have none.
  const isStoredPair = own.type === "KEY_VALUE" && latest.schema.type === own.type &&
    Buffer.compare(own.data, latest.schema.data) === 0
  if (isStoredPair && own.register !== false) return []
  if (own.register === false || !autoUpdate) {
    const why = own.register === false ? "the codec registers none" : "the topic takes no new ones"
    const missing = errorAt("", `the codec's definition is no version of the topic, and ${why}`)
    return [[latest, [missing, ...attempt(() => exactDifferencesOf(latest.schema, own))]]]
  }
  const directions = (["backward", "forward"] as const)
    .filter((it) => compatibility.startsWith("FULL") || compatibility.startsWith(it.toUpperCase()))
  const refusals = refusalsOf(own, versions, compatibility, directions)
  if (refusals.some(([, findings]) => findings.length > 0)) return refusals
  // The check doesn't know the broker's version.
  const unloadable = unloadableDefaultsOf(own).map((it) => (it.isOfLaterMember ? warningAt : errorAt)("", it.message))
  return [[undefined, [warningAt("", "the producer would register a new version"), ...unloadable]]]
}

const writing = <A>(given: Codec<A>, versions: ReadonlyArray<Version>, policy: Policy): ReadonlyArray<Found> => {
  const { codec, misreadings, obstacles } = decideWriting(given, versions.map(({ schema }) => schema))
  // A misreading is an error here, also where the topic has the schema already, and a producer only warns.
  const findings = [...obstacles, ...misreadings]
  const hasError = findings.some(({ severity }) => severity === "error")
  const own = codec.schemaInfo
  const mistaken = versions.map((
    it
  ): Found => [it, own === undefined ? [] : unlessBroken(() => mistakenMembersOf(it.schema, own))])
  return [[versions[0], findings], ...hasError ? [] : registering(codec, versions, policy), ...mistaken]
}

/** Joins equal findings of several versions. */
const joined = (use: Finding["use"], found: ReadonlyArray<Found>): ReadonlyArray<Finding> => {
  const byText = new Map<string, readonly [Located, Set<number>]>()
  for (const [it, findings] of found) {
    for (const finding of findings) {
      const key = JSON.stringify([finding.severity, finding.path, finding.message])
      if (!byText.has(key)) byText.set(key, [finding, new Set()])
      if (it !== undefined) byText.get(key)![1].add(it.version)
    }
  }
  return Array.from(byText.values(), ([{ message, path, severity }, versions]) => (
    { use, severity, versions: [...versions].sort((a, b) => a - b), path, message }
  ))
}

/** Checks a codec against a topic's schema versions. `versions` has the oldest first. */
export const checkVersions = <A>(codec: Codec<any, A>, versions: ReadonlyArray<Version>, policy: Policy): Report => {
  const [read, write] = ([["read", reading], ["write", writing]] as const).map(([use, find]) =>
    joined(use, versions.length === 0 ? [[undefined, [noSchema]]] : find(codec, versions.toReversed(), policy))
  )
  const passes = (findings: ReadonlyArray<Finding>) => findings.every(({ severity }) => severity !== "error")
  return { canRead: passes(read), canWrite: passes(write), findings: [...read, ...write] }
}
