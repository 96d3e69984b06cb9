/**
 * Finds a member of a union that JSON can never carry, because an earlier member with the same fields reads all its values as another class.
 */
import type * as SchemaAST from "effect/SchemaAST"
import { isDeepStrictEqual } from "node:util"
import {
  isCollection,
  itemsOf,
  linksOf,
  type Member,
  membersOf,
  propertiesOf,
  titleOf
} from "../effectSchema/members.ts"
import { hasChecks } from "../effectSchema/schemaNodes.ts"
import { pathTo } from "../mismatch.ts"
import { errorAt, type Finding } from "../registry/topicRules.ts"

/** A struct or a class, without further steps. */
const isPlainStruct = ({ form, isClass, node }: Member): boolean =>
  form === "struct" && linksOf(node).length === Number(isClass)

const hides = (earlier: Member, later: Member): boolean => {
  if (!isPlainStruct(earlier) || !(earlier.isClass || later.isClass)) return false
  const [reads, writes] = [propertiesOf(earlier), propertiesOf(later)]
  return earlier.identifier !== later.identifier && !hasChecks(earlier.node) && !hasChecks(earlier.wire) &&
    [...reads.values()].every(({ isOptional, name }) => isOptional || writes.has(name)) &&
    [...writes.values()].every(({ ast, name }) => isDeepStrictEqual(reads.get(name)?.ast, ast))
}

/** A function that makes a new schema for each level has members without end. */
const maxMembers = 2000

export const hiddenClassesOf = (root: SchemaAST.AST): ReadonlyArray<Finding> => {
  const findings: Array<Finding> = []
  const seen = new Set<Member>()
  const pending: Array<readonly [SchemaAST.AST, string]> = [[root, ""]]
  for (const [ast, path] of pending) {
    const members = membersOf(ast)
    for (const [i, member] of members.entries()) {
      const isTagged = propertiesOf(member).has("_tag")
      const earlier = isTagged || !isPlainStruct(member)
        ? undefined
        : members.slice(0, i).find((it) => hides(it, member))
      if (earlier !== undefined) {
        const problem = `every ${titleOf(member)} would arrive as ${titleOf(earlier)}, which has its fields`
        findings.push(errorAt(path, `${problem}; give each member of the union a _tag`))
      }
      if (seen.has(member) || seen.size >= maxMembers) continue
      seen.add(member)
      for (const { ast, name } of propertiesOf(member).values()) pending.push([ast, pathTo(path, name)])
      if (isCollection(member) || member.form === "Option") pending.push([itemsOf(member), path])
    }
  }
  return findings
}
