/**
 * Bounds the work of ambiguous unions that are nested in each other.
 *
 * Each member that such a union tries parses the nested values again, so the work would double with each level. Here a union
 * parses an object once, and remembers the result until the outermost union is done.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as SchemaAST from "effect/SchemaAST"
import * as SchemaIssue from "effect/SchemaIssue"
import { hasAllKeys } from "./wholeOutput.ts"

type Run = SchemaAST.Declaration["run"]
type Outcome = Exit.Exit<unknown, SchemaIssue.Issue>

/** Every so many levels the fiber takes over and empties the stack, so the memo's own calls make no value too deep. */
const levelsPerStack = 16

/** Ends a value that contains itself. The stack of Effect's own parser holds far fewer levels. */
const maxLevels = 10_000

/**
 * A function that returns a new schema for each level gives the memo nothing to recognize. Its sign is a great number of unions,
 * which parse the same objects again and again.
 */
const manyUnions = 2048
const manyParsesPerObject = 32

/**
 * An earlier sign of such a function is a single object that so many unions have parsed. They count by their origin, because each
 * union has several versions for plain objects that stand for classes.
 */
const crowd = 64

const tooManyMembers = "too many members of nested unions had to be tried; " +
  "let each suspend refer to a constant, or give each member of the union a _tag"

class Memo {
  depth = 0
  isCrowded = false
  hasSkipped = false
  /** The result of every union, once a limit is reached. */
  refusal: Outcome | undefined
  private readonly outcomes = new Map<object, Map<object, Outcome>>()
  /** The findings of `answersTo`, where unknown keys are ignored and where they are errors. */
  readonly findings = [0, 1].map(() => new Map<object, Map<object, unknown>>())
  /** The outputs of unions, each with its input if it has all keys of that. */
  readonly wholeOutputs = new Map<object, unknown>()
  private readonly originsByObject = new Map<object, Set<object>>()
  private parses = 0

  outcomesOf(union: object): Map<object, Outcome> {
    return this.outcomes.get(union) ?? this.outcomes.set(union, new Map()).get(union)!
  }

  enter(input: object, origin: object): void {
    if (++this.depth > maxLevels) this.refuse("the nesting is too deep, or has no end")
    const origins = this.originsByObject.get(input) ?? new Set()
    this.originsByObject.set(input, origins.add(origin))
    this.isCrowded ||= origins.size > crowd
    if (++this.parses > manyParsesPerObject * this.originsByObject.size && this.outcomes.size > manyUnions) {
      this.refuse(tooManyMembers)
    }
  }

  /** After a skipped comparison, a key that the outermost output lacks may be one that another member would have kept. */
  finish(input: object, outcome: Outcome): void {
    if (this.hasSkipped && Exit.isSuccess(outcome) && !hasAllKeys(input, outcome.value, this.wholeOutputs)) {
      this.refuse(tooManyMembers)
    }
  }

  private refuse(message: string): void {
    this.refusal ??= Exit.fail(new SchemaIssue.InvalidValue({ message }))
  }
}

/** Effect passes the parse options on to every nested schema, so they carry the memo. */
const memoKey = Symbol("memo")
const trialKey = Symbol("trial")
type Options = SchemaAST.ParseOptions & { readonly [memoKey]?: Memo; readonly [trialKey]?: true }

/**
 * Marks the parse of a member that may keep more than the chosen one. If an ambiguous value failed that parse, the member
 * that drops keys would win.
 */
export const asTrial = (options: Options): Options => ({ ...options, [trialKey]: true })
export const isTrial = (options: Options): boolean => options[trialKey] === true

export const wholeOutputsOf = (options: Options): Map<object, unknown> | undefined => options[memoKey]?.wholeOutputs

/** Whether the work seems to double with each level, so that optional parses would get a valid value refused. */
export const skipsComparison = ({ [memoKey]: memo }: Options): boolean =>
  memo !== undefined && (memo.hasSkipped = memo.isCrowded)

/** The known answers to a question, for each object. They last as long as the outermost union. */
export const answersTo = <A>(options: Options, question: object): Map<object, A> | undefined => {
  const findings = options[memoKey]?.findings[Number(options.onExcessProperty === "error")]
  return (findings?.get(question) ?? findings?.set(question, new Map()).get(question)) as Map<object, A> | undefined
}

/** Adds the memo to the parser of a declaration that stands for a union. Unions with the same `origin` count as one towards a crowd. */
export const withMemo = (run: Run, origin: object): Run => (types) => {
  const parse = run(types)
  // The same object has another outcome where unknown keys are errors, and in a trial.
  const modes = [[{}, {}], [{}, {}]]
  return (input, ast, given: Options) => {
    if (typeof input !== "object" || input === null) return parse(input, ast, given)
    const memo = given[memoKey] ?? new Memo()
    const options: Options = given[memoKey] === undefined ? { ...given, [memoKey]: memo } : given
    const outcomes = memo.outcomesOf(modes[Number(options.onExcessProperty === "error")][Number(isTrial(options))])
    const known = memo.refusal ?? outcomes.get(input)
    if (known !== undefined) return known
    memo.enter(input, origin)
    const parsed = memo.depth % levelsPerStack === 0
      ? Effect.suspend(() => parse(input, ast, options))
      : parse(input, ast, options)
    return Effect.flatMapEager(Effect.exit(parsed), (outcome) => {
      memo.depth--
      outcomes.set(input, outcome)
      if (options !== given) memo.finish(input, outcome)
      return memo.refusal ?? outcome
    })
  }
}
