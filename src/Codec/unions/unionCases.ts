/**
 * Makes an Effect Schema choose the right member of a union of objects.
 *
 * Effect takes the first member that fits. That member may lack fields of the value, or be another class with the same
 * fields. Here the member is the one that the value's mark or class names, or else one that keeps all keys. Avro's reader
 * and writer exchange their branch with the schema through the mark. Unions with tags need none of this, and stay as they are.
 *
 * The members are sorted by the value's own keys. The first that fits wins, unless a later one keeps more at any depth.
 */
import * as BigDecimal from "effect/BigDecimal"
import * as DateTime from "effect/DateTime"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as SchemaAST from "effect/SchemaAST"
import * as SchemaIssue from "effect/SchemaIssue"
import { copy, isClass } from "../../internal/effectInternals.ts"
import type { Doubts } from "../doubts.ts"
import {
  areTagged,
  declaredAs,
  isKeyed,
  isObjectLike,
  literalsOf,
  type Member,
  membersOf,
  needsMarks,
  propertiesOf,
  titleOf
} from "../effectSchema/members.ts"
import { isInPlainObject, unlessEncoding } from "../effectSchema/schemaEncoder.ts"
import { flatten, mapChildren, mapEncoding, oncePerNode } from "../effectSchema/schemaNodes.ts"
import { effectParserOf } from "../effectSchema/schemaParser.ts"
import { hasFields, type PlainObject } from "../plainData.ts"
import { judgedBy, spreadChecks } from "./checkedUnions.ts"
import { KeptKeys } from "./keptKeys.ts"
import { keepingKinds, mayChangeKind } from "./keptKinds.ts"
import type { Steps } from "./memberAttempt.ts"
import { asUnion, isAmbiguous, mayDropKeys, mayHaveAmbiguity, unionBy } from "./overlap.ts"
import { isTrial, withMemo } from "./unionMemo.ts"
import { withTextChoice } from "./unionText.ts"

/** Identifies the union member that a value belongs to: by the full name of its Avro branch, or by the member's schema. */
export type Mark = string | SchemaAST.AST

// A constructor that returns another object lets a subclass give that object a private field.
// oxlint-disable-next-line no-extraneous-class
class Foreign {
  constructor(target: object) {
    return target
  }
}

/** Records a value's union branch in a private field, which comparisons and copies don't see. A WeakMap would be far slower. */
class Marked extends Foreign {
  #mark: Mark | undefined

  static get(value: unknown): Mark | undefined {
    return typeof value === "object" && value !== null && #mark in value ? value.#mark : undefined
  }

  static set<A>(value: A, mark: Mark): A {
    if (typeof value === "object" && value !== null) (#mark in value ? value : new Marked(value)).#mark = mark
    return value
  }
}

export const markOf = Marked.get
export const marked = Marked.set

/**
 * Whether a node is the encoded or the decoded side of a schema. Schemas such as `encodeKeys` parse a value twice, once
 * with a copy of one side.
 */
const isSideOf = (side: SchemaAST.AST, whole: SchemaAST.AST): boolean =>
  side === SchemaAST.toEncoded(whole) || side === SchemaAST.toType(whole)

/** The indexes of the union members that a mark names. */
export const placesOf = (mark: Mark | undefined, members: ReadonlyArray<Member | undefined>): Array<number> => {
  if (typeof mark !== "object") return []
  const exact = members.findIndex((member) => member?.node === mark)
  if (exact >= 0) return [exact]
  return members.flatMap((it, i) => it !== undefined && (isSideOf(it.node, mark) || isSideOf(mark, it.node)) ? [i] : [])
}

/** Whether a value is really an object of keys. Effect accepts any object as a struct or Record, even a Date. */
const isKeyedValue = (value: unknown): value is PlainObject =>
  hasFields(value) && !BigDecimal.isBigDecimal(value) && !DateTime.isDateTime(value)

/** The keys of a decoded struct or class. */
const decodedKeysOf = ({ node }: Member): ReadonlyArray<string> | undefined => {
  const struct = isClass(node) ? node.typeParameters[0] : node
  return struct._tag === "Objects" && struct.indexSignatures.length === 0
    ? struct.propertySignatures.map(({ name }) => String(name))
    : undefined
}

const encodedKeysOf = (member: Member): ReadonlyArray<string> | undefined =>
  member.form === "struct" ? [...propertiesOf(member).keys()] : undefined

/** The structs whose records a definition names, although they have no name themselves. A topic's definition adds to them later. */
export type NamedStructs = ReadonlySet<SchemaAST.AST>

const makeChoice = (
  union: SchemaAST.Union,
  format: "AVRO" | "JSON",
  doubts: Doubts,
  namedStructs: NamedStructs,
  isDecoding: boolean
) => {
  const cases = union.types.map((type) => {
    const alternatives = membersOf(type)
    const members = alternatives.filter(isObjectLike)
    const keys = members.map(isDecoding ? encodedKeysOf : decodedKeysOf)
    const isStruct = keys.length > 0 && !keys.includes(undefined)
    return {
      members,
      keys: isStruct ? new Set(keys.flat()) : undefined,
      encodedKeys: new Set(members.flatMap((it) => encodedKeysOf(it) ?? [])),
      // In Avro a Record schema is a map, which is a union branch of its own.
      isMap: format === "AVRO" && members.some(({ form }) => form === "Record"),
      isClass: members.some((member) => member.isClass),
      isOnlyKeyed: alternatives.every(isKeyed),
      isNested: alternatives.length > 1
    }
  })
  const members = cases.flatMap((it) => it.members)
  const owners = cases.flatMap((it, i) => it.members.map(() => i))
  const all = cases.map((_, i) => i)
  const isSorted = mixesObjects(union)
  const declared = union.types.flatMap(membersOf).map(({ node }) => node._tag === "Declaration" && declaredAs(node))
  const [hasSet, hasMap] = ["ReadonlySet", "ReadonlyMap"].map((name) => declared.includes(name))

  const named = (input: unknown): ReadonlyArray<number> => {
    const identifier = hasFields(input) ? Object.getPrototypeOf(input)?.constructor?.identifier : undefined
    const byClass = members.flatMap((it, i) => it.isClass && it.identifier === identifier ? [i] : [])
    const found = [...new Set((byClass.length > 0 ? byClass : placesOf(markOf(input), members)).map((i) => owners[i]))]
    // An object may have gained keys since it got its mark.
    const isOutgrown = !isDecoding && byClass.length === 0 && found.length > 0 && found.every((i) => drops(i, input))
    return isOutgrown ? [...new Set([...found, ...all])] : found
  }

  /** Whether a union member would drop a part of the input that another member keeps. */
  const drops = (i: number, input: unknown): boolean => {
    const { isOnlyKeyed, keys, members } = cases[i]
    // A nested union may have a member for a primitive value beside its structs.
    if (typeof input !== "object" || input === null) return isOnlyKeyed
    if (!isKeyedValue(input)) return keys !== undefined || members.some(({ form }) => form === "Record")
    return keys !== undefined &&
      Object.keys(input).some((key) => !keys.has(key) && cases.some((it) => it.isMap || it.keys?.has(key)))
  }

  /** Whether it matters which of two union members is chosen: they are different classes, or different Avro branches. */
  const differ = (i: number, j: number): boolean =>
    [i, j].every((k) => cases[k].keys !== undefined || cases[k].isMap) &&
    (cases[i].isClass || cases[j].isClass || (format === "AVRO" && !isDecoding))

  const hasName = (member: Member): boolean =>
    member.identifier !== undefined || namedStructs.values().some((node) => placesOf(node, [member]).length > 0)

  /** Whether a value that fits both members may arrive as another one. Without names, either gives the same object. */
  const isCertain = (i: number, j: number): boolean =>
    cases[i].members.every((it) => it.isClass) ||
    (format === "AVRO" && !cases[j].isClass && [i, j].some((k) => hasName(cases[k].members[0])))

  const bothFit = (i: number, j: number): string => {
    const [first, second] = [Math.min(i, j), Math.max(i, j)].map((k) => titleOf(cases[k].members[0]))
    return `a value fits both ${first} and ${second}; give each member of the union a _tag`
  }

  const markLike = (input: unknown, output: unknown, { isNested, members }: typeof cases[number]): unknown => {
    if (format === "JSON" || members.length !== 1 || !isKeyed(members[0])) return output
    // A nested union may have a Date or bytes beside its one struct.
    if (isNested && !isKeyedValue(input) && !isKeyedValue(output)) return output
    const mark = markOf(input)
    return marked(output, typeof mark === "object" && isSideOf(members[0].node, mark) ? mark : members[0].node)
  }

  const run: SchemaAST.Declaration["run"] = (types) => {
    const parsers = types.map(effectParserOf)

    /** JSON doesn't name its member, so consumers take the first that reads all of it. */
    function* earlierReaderOf(
      value: unknown,
      json: unknown,
      i: number,
      options: SchemaAST.ParseOptions
    ): Steps<number | undefined> {
      if (!hasFields(json)) return undefined
      for (let j = 0; j < i; j++) {
        if (!differ(i, j) || !Object.keys(json).every((key) => cases[j].encodedKeys.has(key))) continue
        const [own, earlier] = [SchemaAST.flip(types[i]), SchemaAST.flip(types[j])]
        const reading = new KeptKeys(options, false)
        const read = yield* reading.parse(earlier, json)
        const isOther = read !== undefined && (read.value as object)?.constructor !== (value as object).constructor
        if (isOther && !(yield* reading.keepsMore(own, earlier, json))) return j
      }
      return undefined
    }

    return Effect.fnUntracedEager(function*(input, _, options) {
      const byName = isSorted ? named(input) : []
      const candidates = byName.length > 0 ? byName : all
      const whole = isSorted ? candidates.filter((i) => !drops(i, input)) : all
      // Effect sees no keys in a Set or a Map, so a struct of optional keys would take one that its own member refuses.
      const mustBeWhole = (input instanceof Set && hasSet) || (input instanceof Map && hasMap)
      const order = mustBeWhole ? whole : [...whole, ...candidates.filter((i) => !whole.includes(i))]
      // A decoded object may have gained keys further in, so its mark excludes no member that keeps more.
      const isOpen = !isDecoding && byName.length > 0 && byName.every((i) => !cases[i].isClass)
      const compared = isOpen ? all : order
      const issues: Array<SchemaIssue.Issue> = []
      for (const [place, fitting] of order.entries()) {
        const result = yield* Effect.result(parsers[fitting](input, options))
        if (Result.isFailure(result)) {
          issues.push(result.failure)
          continue
        }
        const kept = new KeptKeys(options, !isDecoding)
        let [i, output] = [fitting, result.success]
        let keepsAll = kept.isKnownWhole(input, output)
        // An earlier member may have failed only because a plain object stands for its class, or for an ambiguous value in it.
        for (const j of isDecoding ? order.slice(place + 1) : compared) {
          if (keepsAll) break
          const better = (yield* kept.keepsMore(types[j], types[i], input))
            ? yield* kept.parse(types[j], input)
            : undefined
          if (better === undefined) continue
          i = j
          output = better.value
          keepsAll = kept.isKnownWhole(input, output)
        }
        const refuse = (message: string) => Effect.fail(new SchemaIssue.InvalidValue({ message }))
        const mayRefuse = !isDecoding && !isTrial(options)
        if (mayRefuse && i !== fitting && !(yield* kept.parse(types[i], input, options))) {
          return yield* refuse("a part of the value fits two members of a nested union; give each of them a _tag")
        }
        let doubted: number | undefined
        for (const rival of whole.includes(i) ? whole.filter((j) => j > i && differ(i, j)) : []) {
          if (doubted !== undefined && !(mayRefuse && isCertain(i, rival))) continue
          // If a plain object stands for the chosen class, it may stand for a rival's classes too.
          const fits = !isDecoding && i !== fitting && cases[i].isClass
            ? (yield* kept.parse(types[rival], input)) !== undefined
            : Result.isSuccess(yield* Effect.result(parsers[rival](input, options)))
          if (!fits) continue
          if (yield* kept.keepsMore(types[i], types[rival], input)) continue
          if (mayRefuse && isCertain(i, rival)) return yield* refuse(bothFit(i, rival))
          doubted = rival
        }
        if (doubted !== undefined && !isTrial(options)) doubts.warn(bothFit(i, doubted))
        const mayBeMisread = mayRefuse && format === "JSON" && !isInPlainObject(options)
        const earlier = mayBeMisread ? yield* earlierReaderOf(input, output, i, options) : undefined
        if (earlier !== undefined) return yield* refuse(bothFit(earlier, i))
        return markLike(input, output, cases[i])
      }
      return yield* Effect.fail(new SchemaIssue.AnyOf(union, issues, input, options))
    })
  }
  return run
}

/** Whether a union's member decodes to an object such as a `Date`, which Effect would also encode as a struct. */
const isDeclared = ({ isClass, node }: Member): boolean => node._tag === "Declaration" && !isClass

/** Whether a struct or Record of one member could take the object of another. */
const mixesObjects = ({ types }: SchemaAST.Union): boolean => {
  const members = types.flatMap(membersOf)
  return types.filter((type) => membersOf(type).some((it) => isObjectLike(it) || isDeclared(it))).length > 1 &&
    (needsMarks(members) || (members.some(isDeclared) && !areTagged(members.filter(isKeyed))))
}

/** Whether members without tags, such as two lists, could take the same value and differ in the keys further in. */
const overlapsFurtherIn = ({ types }: SchemaAST.Union): boolean => {
  const isUntagged = (type: SchemaAST.AST) => membersOf(type).some((member) => literalsOf(member).length === 0)
  const untagged = new SchemaAST.Union(types.map((type) => new SchemaAST.Union(flatten(type).filter(isUntagged))))
  return mayDropKeys(untagged) && isAmbiguous(untagged)
}

const needsChoice = (node: SchemaAST.AST): node is SchemaAST.Union =>
  node._tag === "Union" && node.options?.mode !== "oneOf" &&
  (mixesObjects(node) || overlapsFurtherIn(node))

/** Whether the members that a union tries in turn may themselves have unions that do so. */
const needsMemo = (node: SchemaAST.AST): boolean => node._tag === "Union" && node.types.some(mayHaveAmbiguity)

const parseByEffect: SchemaAST.Declaration["run"] = ([union]) => {
  const parse = effectParserOf(union)
  return (input, _, options) => parse(input, options)
}

export const withExactCases = (
  root: SchemaAST.AST,
  format: "AVRO" | "JSON",
  doubts: Doubts,
  namedStructs: NamedStructs = new Set()
): SchemaAST.AST => {
  // Only a suspended schema is changed after this function has returned. The unions outside any are finite, and so are no crowd.
  let hasReturned = false
  const originOf = (node: SchemaAST.AST) => hasReturned ? node : root
  const change = oncePerNode((node): SchemaAST.AST => {
    const mayMisread = node._tag === "Union" && node.options?.mode !== "oneOf" &&
      mayChangeKind(node, needsChoice(node))
    return mayMisread ? keepingKinds(withChoice(node)) : withChoice(node)
  })
  const memoized = (node: SchemaAST.AST, run: SchemaAST.Declaration["run"]) =>
    needsMemo(node) ? withMemo(run, originOf(node)) : run
  const choiceAmong = (node: SchemaAST.Union, types: ReadonlyArray<SchemaAST.AST>): SchemaAST.AST => {
    const flat = copy(node, { types })
    const [decode, encode] = [true, false].map((isDecoding) =>
      memoized(node, makeChoice(flat, format, doubts, namedStructs, isDecoding))
    )
    return new SchemaAST.Declaration(
      types.map(change),
      unlessEncoding(withTextChoice(node, types, decode), encode),
      { ...node.annotations, ...asUnion },
      node.checks,
      mapEncoding(node, change),
      node.context,
      node.encodingChecks,
      encode
    )
  }
  const withChoice = (node: SchemaAST.AST): SchemaAST.AST => {
    const encoding = mapEncoding(node, change)
    if (node._tag === "Declaration") return copy(node, { typeParameters: node.typeParameters.map(change), encoding })
    if (needsChoice(node)) {
      const flat = node.types.flatMap((type) => flatten(type))
      const choice = choiceAmong(node, flat)
      const spread = format === "JSON" && membersOf(node).some((it) => it.isClass)
        ? flat.flatMap((type) => spreadChecks(type))
        : flat
      return spread.length === flat.length
        ? choice
        : judgedBy(choiceAmong(node, spread), choice, (run) => memoized(node, run))
    }
    const changed = mapChildren(node, change)
    const encoded = encoding === undefined ? changed : copy(changed, { encoding })
    return isAmbiguous(node) && needsMemo(node) ? unionBy(memoized(node, parseByEffect), [encoded]) : encoded
  }
  const changed = change(root)
  hasReturned = true
  return changed
}
