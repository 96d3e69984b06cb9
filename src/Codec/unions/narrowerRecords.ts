/**
 * Tells whether one member of a union only lacks fields of another, as an earlier version of an event does. A value that fits both has
 * none of those fields, so it is exactly a value of the narrower member.
 */
import type { AST } from "effect/SchemaAST"
import { isDeepStrictEqual } from "node:util"
import { anyAnnotationOf } from "../effectSchema/avroDefinition.ts"
import { isCollection, itemsOf, type Member, membersOf, memoize, propertiesOf } from "../effectSchema/members.ts"

/** A function that makes a new schema for each level has members without end. */
const maxPairs = 2000

const hasItems = (member: Member): boolean => isCollection(member) || member.form === "Option"

const compare = (member: Member, other: Member): boolean => {
  const pairs: Array<readonly [Member, Member]> = [[member, other]]
  const addPairs = (own: AST, others: AST): void => {
    for (const a of membersOf(own)) {
      const [b, ...rivals] = membersOf(others).filter(({ form }) => form === a.form)
      const isNew = b !== undefined && a !== b && !pairs.some(([x, y]) => x === a && y === b)
      if (isNew && rivals.length === 0 && pairs.length < maxPairs) pairs.push([a, b])
    }
  }
  let lacksField = false
  for (const [a, b] of pairs) {
    // Another type may hold less, as a `float` does.
    if (a.form !== "struct" && !isDeepStrictEqual(anyAnnotationOf(a.node), anyAnnotationOf(b.node))) return false
    if (hasItems(a)) addPairs(itemsOf(a), itemsOf(b))
    for (const { ast, name } of propertiesOf(a).values()) {
      const property = propertiesOf(b).get(name)
      if (property === undefined) return false
      addPairs(ast, property.ast)
    }
    lacksField ||= propertiesOf(a).size < propertiesOf(b).size
  }
  return lacksField
}

const comparing = memoize((member: Member) => memoize((other: Member) => compare(member, other)))

/** Whether `other` has every field of `member` at any depth, and a further one. */
export const isNarrower = (member: Member, other: Member): boolean => comparing(member)(other)
