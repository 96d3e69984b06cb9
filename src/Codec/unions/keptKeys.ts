/**
 * Compares how much of a value two members of a union keep, at any depth.
 *
 * A struct drops the keys that it doesn't name. The comparison follows the value through the input sides of both members. It
 * parses only to find the member of a nested union, and shares the memo of nested unions, so the work stays linear.
 *
 * The memo is no help where a function makes a new union for each level. So a member that has dropped nothing is compared with
 * no other, and the remaining comparisons skip nested unions once the memo is crowded.
 */
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import * as Predicate from "effect/Predicate"
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { isClass } from "../../internal/effectInternals.ts"
import { declaredAs, linksOf, memoize, onTheWire } from "../effectSchema/members.ts"
import { isOpened, openClasses, withOpened } from "../effectSchema/schemaEncoder.ts"
import { effectParserOf } from "../effectSchema/schemaParser.ts"
import { type Attempt, attempt, type Steps } from "./memberAttempt.ts"
import { mayAccept, standsForUnion } from "./overlap.ts"
import { answersTo, asTrial, skipsComparison, wholeOutputsOf } from "./unionMemo.ts"
import { hasAllKeys, isPlain } from "./wholeOutput.ts"

type AST = SchemaAST.AST

/** What a change of member would do. A loss in one place outweighs gains in others, so the greatest value counts. */
const [same, gain, loss] = [0, 1, 2]

const mayRecover = ({ transformation }: SchemaAST.Link): boolean =>
  transformation._tag === "Middleware" && transformation.decode !== identity

/** The node that gets a schema's input. It is `Never` if the schema may replace a wrong value, as `catchDecoding` does. */
const inputOf: (ast: AST) => AST = memoize((ast) => {
  if (linksOf(ast).some(mayRecover)) return SchemaAST.never
  const node = onTheWire(ast)
  return node._tag === "Suspend" ? inputOf(node.thunk()) : isClass(node) ? inputOf(node.typeParameters[0]) : node
})

const fieldsOf = memoize((node: AST) =>
  new Map((node._tag === "Objects" ? node.propertySignatures : []).map(({ name, type }) => [String(name), type]))
)

/** The schema of a key that a node doesn't name. `Unknown`, and a struct without fields, pass on the whole value. */
const restOf = (node: AST): AST | undefined =>
  node._tag !== "Objects"
    ? node
    : node.indexSignatures[0]?.type ?? (node.propertySignatures.length === 0 ? node : undefined)

const itemOf = (node: AST, index: number, length: number): AST | undefined => {
  if (node._tag !== "Arrays") return restOf(node)
  const { elements, rest } = node
  return elements[index] ?? rest[Math.max(0, rest.length - (length - index))]
}

/** How Effect turns a container, such as an `Option` or a `Map`, into structs and lists. */
const linkOf = memoize(({ annotations, typeParameters }: SchemaAST.Declaration): SchemaAST.Link | undefined => {
  const toCodec = annotations?.toCodec as ((types: ReadonlyArray<Schema.Top>) => SchemaAST.Link) | undefined
  return typeParameters.length === 0
    ? undefined
    : toCodec?.(typeParameters.map((type) => Schema.make<Schema.Top>(type)))
})

const unionMembersOf = (node: AST): ReadonlyArray<AST> | undefined =>
  node._tag === "Union"
    ? node.types
    : node._tag === "Declaration" && standsForUnion(node)
    ? node.typeParameters
    : undefined

/** An object that stands for two nodes in the memo. */
const pairOf = memoize((from: AST) => memoize((to: AST) => [from, to]))

const parserOf = memoize((ast: AST) => effectParserOf(ast))

type Options = SchemaAST.ParseOptions

export class KeptKeys {
  private readonly options: Options
  private readonly isWriting: boolean

  constructor(options: Options, isWriting: boolean) {
    this.options = isWriting ? asTrial(options) : options
    this.isWriting = isWriting
  }

  /**
   * Whether a member's output shows that no other member can keep more. The answer is recorded for the unions around this one.
   * Without nested unions it is false, because comparing is cheap there.
   */
  isKnownWhole(input: unknown, output: unknown): boolean {
    const known = wholeOutputsOf(this.options)
    if (known === undefined || !Predicate.isObjectOrArray(output)) return false
    const isWhole = hasAllKeys(input, output, known)
    known.set(output, isWhole ? input : undefined)
    return isWhole
  }

  /** Whether `other` would keep everything of the value that `member` keeps, and more. Only `member` is known to fit. */
  *keepsMore(other: AST, member: AST, value: unknown): Steps<boolean> {
    const found = this.compare(member, other, value)
    return (typeof found === "number" ? found : yield* found) === gain
  }

  /** The member's result, if the value fits. */
  *parse(member: AST, value: unknown, given = this.options): Steps<Attempt> {
    const parse = (input: unknown, options: Options) => {
      const parsed = parserOf(member)(input, options)
      if (!this.isWriting || isOpened(options)) return parsed
      return Effect.catchEager(
        parsed,
        () => parserOf(SchemaAST.flip(openClasses(SchemaAST.flip(member))))(input, withOpened(options, true))
      )
    }
    return yield* attempt(parse, value, given)
  }

  /** The node that gets the value, inside any unions. Undefined if no member fits. */
  private *resolve(node: AST, value: object): Steps<AST | undefined> {
    const members = unionMembersOf(node)
    if (members === undefined) return node
    const candidates = members.filter((member) => mayAccept(member, value))
    if (candidates.length > 1 && skipsComparison(this.options)) return SchemaAST.unknown
    const chosen = candidates.length > 1 ? yield* this.choose(members, candidates, value) : candidates[0]
    return chosen && (yield* this.resolve(inputOf(chosen), value))
  }

  private *choose(members: ReadonlyArray<AST>, candidates: ReadonlyArray<AST>, value: object): Steps<AST | undefined> {
    const answers = answersTo<AST | undefined>(this.options, members)
    if (answers?.has(value)) return answers.get(value)
    let best: AST | undefined
    for (const it of candidates) {
      if ((best === undefined || (yield* this.keepsMore(it, best, value))) && (yield* this.parse(it, value))) best = it
    }
    answers?.set(value, best)
    return best
  }

  /** Most values need no look inside. Their answer is a plain number, because a generator for each would be slow. */
  private compare(member: AST, other: AST, value: unknown): number | Steps<number> {
    const [from, to] = [inputOf(member), inputOf(other)]
    if (from === to || value === undefined) return same
    // `Void` takes any value, and keeps nothing of it.
    if (to._tag === "Void" || to._tag === "Never") return loss
    if (from._tag === "Void") return gain
    if (!Predicate.isObjectOrArray(value)) return same
    return this.compareObject(from, to, value)
  }

  private *compareObject(from: AST, to: AST, value: object): Steps<number> {
    const answers = answersTo<number>(this.options, pairOf(from)(to))
    const known = answers?.get(value)
    if (known !== undefined) return known
    const a = unionMembersOf(from) === undefined ? from : yield* this.resolve(from, value)
    const b = unionMembersOf(to) === undefined ? to : yield* this.resolve(to, value)
    const found = a === undefined || b === undefined
      ? loss
      : a === from && b === to
      ? this.compareNodes(a, b, value)
      : this.compare(a, b, value)
    const change = typeof found === "number" ? found : yield* found
    answers?.set(value, change)
    return change
  }

  private *compareNodes(a: AST, b: AST, value: object): Steps<number> {
    if (!mayAccept(b, value)) return loss
    // A struct takes any object, but only its own declaration keeps a `Date` or an `Option`.
    if (!isPlain(value)) {
      if (a._tag === "Declaration") return b._tag === "Declaration" ? yield* this.compareContents(a, b, value) : loss
      if (b._tag === "Declaration") return restOf(a) === a ? same : gain
    }
    let change = same
    if (Array.isArray(value)) {
      for (let i = 0; i < value.length && change !== loss; i++) {
        const [from, to] = [itemOf(a, i, value.length), itemOf(b, i, value.length)]
        const found = from === undefined || to === undefined ? loss : this.compare(from, to, value[i])
        change = Math.max(change, typeof found === "number" ? found : yield* found)
      }
      return change
    }
    // Only a named key is a gain. A Record or `Unknown` is often the last resort behind a struct. If an extra key made it take
    // the value, the struct's fields would lose their encodings.
    for (const [key, part] of Object.entries(value)) {
      if (part === undefined) continue
      const named = fieldsOf(b).get(key)
      const [from, to] = [fieldsOf(a).get(key) ?? restOf(a), named ?? restOf(b)]
      if (from !== undefined) {
        const found = to === undefined ? loss : this.compare(from, to, part)
        change = Math.max(change, typeof found === "number" ? found : yield* found)
      } else if (named !== undefined) change = gain
      if (change === loss) break
    }
    return change
  }

  private *compareContents(a: SchemaAST.Declaration, b: SchemaAST.Declaration, value: object): Steps<number> {
    if (declaredAs(a) === undefined || declaredAs(a) !== declaredAs(b)) return same
    const [from, to] = [linkOf(a), linkOf(b)]
    const getter = from?.transformation._tag === "Transformation" ? from.transformation.encode : undefined
    if (getter?._tag !== "Transform" || to === undefined) return same
    const found = this.compare(from!.to, to.to, getter.transform(value))
    return typeof found === "number" ? found : yield* found
  }
}
