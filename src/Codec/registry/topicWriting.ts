/**
 * Decides by which definition a producer writes, given the topic's versions, and finds what Java readers would misread.
 */
import { Buffer } from "node:buffer"
import { jsonTypesOf } from "../json/generic.ts"
import { valueCheckOf } from "../json/valueCheck.ts"
import type { Codec } from "../model.ts"
import { perSchema, type SchemaInfo } from "../schemaInfo.ts"
import { sourcesOf } from "./fieldHistory.ts"
import {
  absentFieldsOf,
  formatConflictsOf,
  hasJavaClasses,
  jsr310ConflictsAmong,
  lacksJsr310,
  namedUnitConflictsOf,
  payloadSchemaOf,
  schemalessConflictsOf
} from "./misreadings.ts"
import { meanTheSame } from "./registration.ts"
import {
  type Defined,
  errorAt,
  type Finding,
  findingOf,
  isError,
  pathsOf,
  rulesOf,
  type TopicRules,
  type UnitConflict,
  unlessBroken,
  warningAt
} from "./topicRules.ts"

export interface Decision<A> {
  readonly codec: Codec<A>
  /** Why the codec can't write at all. */
  readonly obstacles: ReadonlyArray<Finding>
  /** What Java readers would misread. A warning means that only some values or some readers are affected. */
  readonly misreadings: ReadonlyArray<Finding>
  /** Those of the misreadings that concern the unit or notation of a time. */
  readonly times: ReadonlyArray<UnitConflict>
}

export const noSchema: Finding = errorAt("", "the topic has no schema yet; its owner has to register one first")

const byTopicDefinition = <A>(
  codec: Codec<A>,
  rules: TopicRules<A>,
  versions: ReadonlyArray<SchemaInfo>
): Decision<A> => {
  const obstacles: Array<Finding> = []
  for (const [index, stored] of versions.entries()) {
    try {
      const { encode, encodeKey, schemaInfo: written = stored } = rules.writeBy(stored, versions.slice(index))
      const fitted: Codec<A> = { ...codec, encode, encodeKey, schemaInfo: { ...stored, register: false } }
      // The adopted version may be another producer's mistake.
      const doubts = compare(fitted, stored, versions.slice(index), []).map(({ message, path }) =>
        warningAt(
          path,
          `${message.split("; ")[0]}; the codec follows a version that differs from the one before it, ` +
            "so give it the definition of the topic's owner"
        )
      )
      return {
        codec: fitted,
        obstacles: [],
        misreadings: [...formatConflictsOf(written, stored), ...doubts],
        times: []
      }
    } catch (thrown) {
      obstacles.push(findingOf(thrown))
    }
  }
  return { codec, obstacles: [obstacles[0] ?? noSchema], misreadings: [], times: [] }
}

const timeConflictsOf = <A>(codec: Codec<A>, stored: SchemaInfo) =>
  unlessBroken(() => rulesOf(codec)?.unitConflicts?.(stored) ?? [])

const mayTakeUnits = <A>(codec: Codec<A>, stored: SchemaInfo): boolean =>
  timeConflictsOf(codec, stored).some(({ isDefault }) => isDefault)

/** The index of the version that the topic had before this codec came. An earlier run may have registered the latest. */
const indexBefore = (own: SchemaInfo, versions: ReadonlyArray<SchemaInfo>): number =>
  versions.length > 1 && own.register !== false && meanTheSame(own, versions[0]) ? 1 : 0

/**
 * Compares the schema that a producer registers with the topic's versions. `times` has the conflicts of the codec's times with
 * the latest. Where the versions contradict each other, nothing shows which one the readers have, so a conflict is only a warning.
 */
const compare = <A>(
  codec: Codec<A>,
  own: SchemaInfo,
  versions: ReadonlyArray<SchemaInfo>,
  times: ReadonlyArray<Finding>
): ReadonlyArray<Finding> => {
  const knowsTimes = rulesOf(codec)?.unitConflicts !== undefined
  const jsr310ConflictsOf = jsr310ConflictsAmong(versions)
  const between = (schema: SchemaInfo, stored: SchemaInfo, hasUnits = true) => [
    ...hasUnits ? namedUnitConflictsOf(schema, stored) : [],
    ...formatConflictsOf(schema, stored),
    ...jsr310ConflictsOf(schema, stored)
  ]
  const differences = perSchema((schema) => perSchema((stored) => pathsOf(between(schema, stored))))
  const absences = perSchema((stored) => new Set(absentFieldsOf(own, stored)))
  // Only a version that has the field and agrees with the codec is compared with another, so that not all pairs are.
  const isBackedByEarlier = (index: number, { path }: Finding) =>
    versions.slice(index + 1).some((earlier) =>
      !absences(earlier).has(path) && !differences(own)(earlier).has(path) &&
      differences(earlier)(versions[index]).has(path)
    )
  const timePaths = pathsOf(times)
  const conflictsAt = (index: number) => [
    ...index === 0 ? [] : timeConflictsOf(codec, versions[index]).filter(({ isDefault, path }) =>
      // A default unit is no conflict once the producer has adopted that of the version.
      (!isDefault || own.data === codec.schemaInfo?.data || differences(own)(versions[index]).has(path)) &&
      !timePaths.has(path)
    ),
    ...between(own, versions[index], !knowsTimes)
  ]
  const withLatest = sourcesOf(own, versions, 0).flatMap(({ countsFor, index }) =>
    conflictsAt(index).filter(countsFor).flatMap((it) =>
      !isBackedByEarlier(index, it) ? it : it.severity === "warning" ? [] : warningAt(
        it.path,
        `${it.message} (only for readers of the latest schema version: an earlier one agrees with the codec)`
      )
    )
  )
  // The latest version may be the mistake of an earlier run or of another producer.
  const withPrevious = (own.register === false ? [] : sourcesOf(own, versions, 1))
    .flatMap(({ countsFor, index }) =>
      conflictsAt(index).filter((it) => countsFor(it) && isError(it) && !isBackedByEarlier(index, it))
    )
    .map(({ message, path }) =>
      warningAt(path, `${message} (for readers of the previous schema version: the latest agrees with the codec)`)
    )
  const current = [...times, ...withLatest]
  const named = pathsOf(current)
  return [...current, ...withPrevious.filter(({ path }) => !named.has(path))]
}

const withUnits = <A>(codec: Codec<A>, model: SchemaInfo, versions: ReadonlyArray<SchemaInfo>): Codec<A> => {
  const { encode, encodeKey, schemaInfo } = rulesOf(codec)!.inUnitsOf!(model, versions, versions)
  return { ...codec, encode, encodeKey, schemaInfo }
}

/** Follows the topic's JSR-310 setting and Java classes. The definition changes only for times that are new to the topic. */
const withJavaSettings = <A>(
  codec: Codec<A>,
  own: SchemaInfo,
  versions: ReadonlyArray<SchemaInfo>,
  mayAdapt: boolean
): Codec<A> => {
  const { inUnitsOf } = rulesOf(codec) ?? {}
  if (inUnitsOf === undefined) return codec
  const [before, ...earlier] = sourcesOf(own, versions, indexBefore(own, versions)).map(({ index }) => versions[index])
  const model = [before, versions[0], ...earlier].find((stored) =>
    lacksJsr310(own, stored) && !mayTakeUnits(codec, stored)
  )
  if (model === undefined && !versions.some((stored) => hasJavaClasses(own, stored))) return codec
  const isOwn = ({ schemaInfo }: Partial<Defined<A>>) => schemaInfo && Buffer.compare(schemaInfo.data, own.data) === 0
  const unchanged = inUnitsOf(model ?? own, undefined, versions)
  const adapts = mayAdapt && model !== undefined && isOwn(unchanged)
  const fitted = adapts ? inUnitsOf(model, versions, versions) : unchanged
  const data = adapts && !isOwn(fitted) ? fitted.schemaInfo!.data : own.data
  // Take only the properties that are switched on, because a copy of the codec may have a `schemaInfo` of its own.
  const adopted = Object.entries(fitted.schemaInfo?.properties ?? {})
    .filter((entry) => model !== undefined && /__jsr310ConversionEnabled\W+true/.test(entry.join()))
  const properties = { ...own.properties, ...Object.fromEntries(adopted) }
  return {
    ...codec,
    encode: fitted.encode,
    encodeKey: fitted.encodeKey ?? codec.encodeKey,
    schemaInfo: { ...own, data, properties }
  }
}

/** Whether the topic has this schema, with the properties by which Java reads it. */
export const isStored = (own: SchemaInfo, versions: ReadonlyArray<SchemaInfo>): boolean => {
  const comparisons = [namedUnitConflictsOf, formatConflictsOf, jsr310ConflictsAmong(versions)]
  return versions.some((stored) =>
    meanTheSame(own, stored) && comparisons.every((compare) => !compare(own, stored).some(isError))
  )
}

/** Chooses the definition by which a codec's values are written. `versions` has the newest first. */
export const chooseDefinition = <A>(codec: Codec<A>, versions: ReadonlyArray<SchemaInfo>): Decision<A> => {
  const [rules, own, [latest]] = [rulesOf(codec), codec.schemaInfo, versions]
  const faults = rules?.writeFaults?.() ?? []
  if (faults.length > 0) return { codec, obstacles: faults, misreadings: [], times: [] }
  if (rules?.takesDefinition) return byTopicDefinition(codec, rules, versions)
  if (latest === undefined || codec.autoProduce !== undefined) {
    return { codec, obstacles: [], misreadings: [], times: [] }
  }
  if (own === undefined) {
    const [type] = jsonTypesOf([payloadSchemaOf(latest)])
    const checked = type && rules?.checkedBy?.(valueCheckOf(type, [], "integers"), type)
    const obstacles = schemalessConflictsOf(codec.contentType, latest)
    return { codec: checked ? { ...codec, encode: checked.encode } : codec, obstacles, misreadings: [], times: [] }
  }
  // Search all schema versions for the topic's time units: the latest may have a plain number where an earlier one names the
  // unit.
  const hasConflict = sourcesOf(own, own.register === false ? [latest] : versions, 0)
    .some(({ countsFor, index }) => timeConflictsOf(codec, versions[index]).some(countsFor))
  const model = hasConflict ? versions.find((stored) => mayTakeUnits(codec, stored)) : undefined
  // Don't adopt the topic's time units if the codec's own schema is already one of the topic's versions. The topic then has
  // consumers of both units.
  const mayAdapt = own.register !== false && !versions.some((stored) => meanTheSame(own, stored))
  const adapts = model !== undefined && mayAdapt
  const fitted = adapts ? withUnits(codec, model, versions) : withJavaSettings(codec, own, versions, mayAdapt)
  const times = timeConflictsOf(codec, model ?? latest).filter(({ isDefault }) => !(adapts && isDefault))
  return { codec: fitted, obstacles: [], misreadings: compare(codec, fitted.schemaInfo!, versions, times), times }
}

/** Trying a schema's samples is slow, and thousands of producers may share one codec. */
const unwritableByOwn = new WeakMap<Codec<any>, ReadonlyArray<Finding>>()

/** What a producer could never send. `fitted` is the codec with the definition that it has taken from its topic, if it takes one. */
export const unwritableBy = <A>(codec: Codec<A>, fitted = codec): ReadonlyArray<Finding> => {
  const rules = rulesOf(codec)
  if (rules?.unwritable === undefined) return []
  if (rules.takesDefinition && fitted !== codec) return rules.unwritable(fitted.schemaInfo)
  if (!unwritableByOwn.has(codec)) unwritableByOwn.set(codec, rules.unwritable())
  return unwritableByOwn.get(codec)!
}

/** Like `chooseDefinition`, with the further obstacles of a producer. Those don't concern a value that is already encoded. */
export const decideWriting = <A>(codec: Codec<A>, versions: ReadonlyArray<SchemaInfo>): Decision<A> => {
  const decision = chooseDefinition(codec, versions)
  return decision.obstacles.length > 0 ? decision : { ...decision, obstacles: unwritableBy(codec, decision.codec) }
}
