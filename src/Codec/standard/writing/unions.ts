/**
 * Writes a part by the member of a union, or the sides of an intersection, that read it.
 *
 * A member is chosen before anything is written. Trying to write by each member would double the work at each level of a recursive union.
 */
import { isObjectOrArray } from "effect/Predicate"
import { isEqual, mergeJson } from "../json.ts"
import { candidatesOf, mayAccept, tagNamesOf } from "../shapes/candidates.ts"
import { layersOf, type Shape, type UnionShape } from "../shapes/shape.ts"
import { awaited, mapSoon, runSteps, type Soon, type Steps } from "../soon.ts"
import { isConverted, writeScalar } from "./forms.ts"
import type { Part, Write } from "./part.ts"
import { changedByJson, noMember, otherMember, Refusal } from "./refusals.ts"
import { acceptsAsJson, acceptsGiven, acceptsJson, compareWithText } from "./runs.ts"

type Members = ReadonlyArray<Shape>

/** The members that read a value: the first that accepts it, or all of those if the union has no order. */
function* readersOf(
  union: UnionShape,
  candidates: Members,
  accepts: (member: Shape) => Steps<boolean>
): Steps<Members> {
  if (candidates.length === 1) return candidates
  const readers = []
  for (const member of candidates) {
    if (!(yield* accepts(member))) continue
    readers.push(member)
    if (union.isOrdered) break
  }
  return readers
}

const readersOfJson = (union: UnionShape, json: unknown): Steps<Members> =>
  readersOf(union, candidatesOf(union, json), (member) => acceptsJson(member, json, union))

const areSame = (a: Members, b: Members): boolean => a.length === b.length && a.every((it, i) => it === b[i])

/** Writes all that any of some shapes declares. */
export function* writeSides(write: Write, sides: Members, part: Part): Steps<unknown> {
  if (sides.length === 1) return yield* awaited(write(sides[0], part))
  const written = []
  for (const side of sides) {
    const others = [...part.sides ?? [], ...sides.filter((it) => it !== side)]
    written.push({ side, json: yield* awaited(write(side, { ...part, sides: others })) })
  }
  const merged = written.map(({ json }) => json).reduce((left, right) => mergeJson(left, right, part.value))
  // A union gets the defaults of the other sides too.
  for (const { json, side } of part.functionGets === "raw" ? [] : written) {
    for (const union of layersOf(side).filter((it) => it.kind === "union")) {
      if (!areSame(yield* readersOfJson(union, json), yield* readersOfJson(union, merged))) throw otherMember(part)
    }
  }
  return merged
}

/** Dropped keys and stored defaults must not make consumers choose other members than those that have written the JSON. */
function* confirmed(union: UnionShape, writers: Members, json: unknown, part: Part): Steps<unknown> {
  const readers = yield* readersOfJson(union, json)
  // Without any reader, the run of the whole schema tells what is wrong.
  if (readers.length === 0 || areSame(readers, writers)) return json
  throw otherMember(part)
}

/** The member is the one that accepts the value as JSON has it, with the text of each `Date`. The sender must not have meant another. */
function* writeByRuns(write: Write, union: UnionShape, candidates: Members, part: Part): Steps<unknown> {
  const readers = yield* readersOf(union, candidates, (member) => acceptsAsJson(member, part))
  const meant = yield* readersOf(union, candidates, (member) => acceptsGiven(member, part))
  if (readers.length === 0 && meant.length === 0) throw noMember(part, tagNamesOf(union))
  const json = yield* writeSides(write, meant.length > 0 ? meant : readers, part)
  if (meant.length > 0 && !areSame(meant, readers)) {
    if (!(yield* acceptsJson(meant[0], json, union))) throw changedByJson(part)
    if (readers.length === 0) return yield* confirmed(union, meant, json, part)
    if (!isEqual(json, yield* writeSides(write, readers, part))) throw otherMember(part)
  }
  return yield* confirmed(union, readers, json, part)
}

const writeContainerMember = (write: Write, union: UnionShape, part: Part): Soon<unknown> => {
  const candidates = candidatesOf(union, part.value)
  if (candidates.length !== 1) return runSteps(writeByRuns(write, union, candidates, part))
  return mapSoon(write(candidates[0], part), (json) => {
    const hasRival = union.members.some((it) => it !== candidates[0] && mayAccept(it, json))
    return hasRival ? runSteps(confirmed(union, candidates, json, part)) : json
  })
}

function* writeScalarMember(write: Write, union: UnionShape, part: Part): Steps<unknown> {
  if (isConverted(part) && part.receiver === undefined) yield* compareWithText(union, part)
  const readers = (yield* readersOfJson(union, part.value)).slice(0, 1)
  if (readers.length === 0) return writeScalar(part)
  const json = yield* awaited(write(readers[0], part))
  return json === part.value ? json : yield* confirmed(union, readers, json, part)
}

/** The member that accepts a raw part as it is has to declare its keys. If the preprocessor must first make it fit, any member may. */
function* writeRawMember(write: Write, union: UnionShape, part: Part): Steps<unknown> {
  const candidates = candidatesOf(union, part.value)
  const readers = yield* readersOf(union, candidates, (member) => acceptsAsJson(member, part))
  if (readers.length > 0) return yield* writeSides(write, readers, part)
  let first: Refusal | undefined
  for (const member of candidates.length > 0 ? candidates : union.members) {
    try {
      return yield* awaited(write(member, part))
    } catch (thrown) {
      if (!(thrown instanceof Refusal) || thrown.isFinal) throw thrown
      first ??= thrown
    }
  }
  throw first ?? noMember(part, [])
}

/** Only these shapes can make the JSON of a scalar differ from it, or fail its send. */
const mayReplace = (shape: Shape): boolean => "isConstant" in shape || ("later" in shape && shape.later.length > 0)

export const writeUnion = (write: Write, union: UnionShape, part: Part): Soon<unknown> => {
  if (isObjectOrArray(part.value)) {
    return part.functionGets === "raw"
      ? runSteps(writeRawMember(write, union, part))
      : writeContainerMember(write, union, part)
  }
  return isConverted(part) || layersOf(union).some(mayReplace)
    ? runSteps(writeScalarMember(write, union, part))
    : writeScalar(part)
}
