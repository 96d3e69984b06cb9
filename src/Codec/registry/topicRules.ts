/**
 * What a codec knows about the schemas of a topic, beyond its own `schemaInfo`: which of them it reads, and how it writes
 * by one of them.
 *
 * The rules belong to the codec's `encode` function. A copy of the codec with another `encode` has none, because writing by
 * the topic's definition would bypass that function.
 */
import * as Effect from "effect/Effect"
import { EncodeError } from "../../PulsarError.ts"
import type { Type } from "../avro/type.ts"
import type { ValueCheck } from "../json/valueCheck.ts"
import { Mismatch, problemOf } from "../mismatch.ts"
import type { Codec } from "../model.ts"
import type { SchemaInfo } from "../schemaInfo.ts"

/** A reason why a codec can't read or write some or all values. */
export interface Finding {
  /**
   * How serious the finding is. `"warning"` means that only some values fail, such as a null that the definition allows
   * and the schema doesn't.
   */
  readonly severity: "error" | "warning"
  /** The path of the field, with dots. Empty for the whole message. */
  readonly path: string
  readonly message: string
}

export const errorAt = (path: string, message: string): Finding => ({ severity: "error", path, message })
export const warningAt = (path: string, message: string): Finding => ({ severity: "warning", path, message })
export const isError = ({ severity }: Pick<Finding, "severity">): boolean => severity === "error"
export const findingOf = (thrown: unknown): Finding =>
  thrown instanceof Mismatch ? errorAt(thrown.path, thrown.problem) : errorAt("", problemOf(thrown))
/** Prefixes a finding's path with the key or value part of a pair. */
export const inPart = <F extends Finding>(part: string, finding: F): F => ({
  ...finding,
  path: finding.path === "" ? part : `${part}.${finding.path}`
})
export const pathsOf = (found: ReadonlyArray<{ readonly path: string }>) => new Set(found.map(({ path }) => path))
export const textOfFinding = ({ message, path }: Finding): string => path === "" ? message : `${path}: ${message}`

const maxListed = 10

export const listOf = (findings: ReadonlyArray<Finding>): string =>
  findings.slice(0, maxListed).map(textOfFinding).join("; ") +
  (findings.length > maxListed ? `; and ${findings.length - maxListed} more` : "")

/** The result of each `encode` of a codec with {@link TopicRules.writeFaults}. */
export const refusal = (faults: ReadonlyArray<Finding>): Effect.Effect<never, EncodeError> =>
  Effect.fail(new EncodeError({ message: `the codec can't write: ${listOf(faults)}` }))

/** A definition that can't be parsed here is left to the broker. */
export const unlessBroken = <A>(find: () => ReadonlyArray<A>): ReadonlyArray<A> => {
  try {
    return find()
  } catch {
    return []
  }
}

/** A time that the codec writes in another unit than the topic's definition has. */
export interface UnitConflict extends Finding {
  /**
   * Whether the codec may switch to the topic's time unit: the user didn't choose the codec's unit, and the topic's loses
   * no precision.
   */
  readonly isDefault: boolean
}

/** The parts of a codec that depend on the definition it writes by. */
export type Writing<A> = Pick<Codec<A>, "encode" | "encodeKey">

/** A schema definition, and the codec functions that write with it. */
export type Defined<A> = Writing<A> & Pick<Codec<A>, "schemaInfo">

/** A codec's rules for a topic's schemas. Each function throws a `Mismatch` for a schema that it can't use at all. */
export interface TopicRules<A> {
  /** Whether the codec has no definition of its own, and encodes with the topic's. */
  readonly takesDefinition: boolean
  /** Why the codec would write wrong values, whatever the topic has. It still reads. */
  readonly writeFaults?: (() => ReadonlyArray<Finding>) | undefined
  /**
   * The absent fields and the members of the codec's schema that can never be written, by its own definition or else by `stored`.
   * They refuse a producer, but the codec still encodes its other values.
   */
  readonly unwritable?: ((stored?: SchemaInfo) => ReadonlyArray<Finding>) | undefined
  /** Logs what the codec has to say once for each topic. A producer and a consumer run it at their start. */
  readonly onTopic?: ((topic: string) => Effect.Effect<void>) | undefined
  readonly readFindings: (writer: SchemaInfo) => ReadonlyArray<Finding>
  /** Writes by a stored schema. The result's `schemaInfo` describes its bytes, also where a part of a pair keeps its own form. */
  readonly writeBy: (stored: SchemaInfo, readers?: Versions) => Writing<A> & Partial<Defined<A>>
  /** Writes the codec's own JSON, for a producer without a schema, and refuses what a check of the topic's definition does. */
  readonly checkedBy?: ((values: ValueCheck | undefined, type: Type) => Writing<A>) | undefined
  /** Finds the times whose unit differs from a stored schema's. Undefined for a codec without times. */
  readonly unitConflicts: ((stored: SchemaInfo) => ReadonlyArray<UnitConflict>) | undefined
  /**
   * The codec's own definition, with the time units and the JSR-310 setting of a stored schema in place of its defaults. The
   * result checks each value against the Java classes of `readers`. `versions` decide the units of the times that `stored` lacks.
   */
  readonly inUnitsOf?:
    | ((stored: SchemaInfo, versions?: Versions, readers?: Versions) => Writing<A> & Partial<Defined<A>>)
    | undefined
  /**
   * The codec for encoding stored messages again, if this one can't write its own output. A Standard Schema only reads, so its values are
   * then the JSON itself.
   */
  readonly forStored?: (() => Rewriting) | undefined
}

export type Rewriting = Writing<any> & Pick<Codec<any>, "decode">

/** A topic's versions, newest first. One is undefined where it is a pair's part of plain bytes, or no pair. */
export type Versions = ReadonlyArray<SchemaInfo | undefined>

/**
 * All copies of this package share the rules, because a global command line or Next.js gets its codecs from another copy.
 * An incompatible change of `TopicRules` needs a new key.
 */
const key = Symbol.for("effect-pulsar/TopicRules/1")
const known = (globalThis as { [key]?: WeakMap<Codec<never>["encode"], unknown> })[key] ??= new WeakMap()

export const rulesOf = <A>({ encode }: Writing<A>) => known.get(encode) as TopicRules<A> | undefined

export const withRules = <C extends Writing<any>>(codec: C, rules: TopicRules<any>): C => {
  known.set(codec.encode, rules)
  return codec
}

/** A codec with the same schema, which encodes what it decodes. */
export const forStored = (codec: Codec<any>): Codec<any> => {
  const rewriting = rulesOf(codec)?.forStored?.()
  if (rewriting === undefined) return codec
  const { decode, encode, encodeKey } = rewriting
  return { ...codec, decode, encode, encodeKey }
}

/** Why a codec can't read the messages of a writer's schema. An undefined `writer` means plain bytes. */
export const readFindingsOf = (codec: Codec<any>, writer: SchemaInfo | undefined): ReadonlyArray<Finding> => {
  const rules = rulesOf(codec)
  const [own, written] = [codec.schemaInfo?.type, writer?.type ?? "BYTES"]
  if (rules === undefined || writer === undefined) {
    const fits = own === undefined ? rules?.takesDefinition !== true : own === written
    return fits ? [] : [errorAt("", `the writer's schema is ${written}, and the codec's is ${own ?? "another"}`)]
  }
  try {
    return rules.readFindings(writer)
  } catch (thrown) {
    return [findingOf(thrown)]
  }
}

/**
 * Makes an `encode` that always fails, for a codec that needs the topic's definition to encode. It is a new function each
 * time, because a codec's topic rules are looked up by its `encode`.
 */
export const encodeNeedsTopic = <A>(): Codec<A>["encode"] => () =>
  Effect.fail(
    new EncodeError({
      message: "the codec takes its definition from the topic, so only a producer can encode with it; " +
        "give it the option definition to call encode yourself, or to wrap it in a codec of your own"
    })
  )

/** Wraps a codec, and carries its `TopicRules` over to the result. */
export const wrapWithRules = <A, I, C extends Defined<any> & Rewriting>(
  inner: Codec<A, I>,
  wrap: (inner: Codec<A, I>) => C
): C => {
  const rules = rulesOf(inner)
  if (rules === undefined) return wrap(inner)
  return withRules(wrap(inner), {
    ...rules,
    writeBy: (...topic) => wrap({ ...inner, ...rules.writeBy(...topic) }),
    checkedBy: (...topic) => wrap({ ...inner, ...rules.checkedBy?.(...topic) }),
    inUnitsOf: (...topic) => wrap({ ...inner, ...rules.inUnitsOf?.(...topic) }),
    forStored: rules.forStored && (() => wrapWithRules(forStored(inner as Codec<any>), wrap))
  })
}
