/**
 * The limit on the memory of one decoded message.
 *
 * A byte of a message can become an object of hundreds of bytes, and a full heap ends the process. So each reader estimates
 * what it builds. The content of text and bytes is not counted: it is no larger than the message.
 */
import * as Option from "effect/Option"
import type * as SchemaAST from "effect/SchemaAST"
import { itemsOf, literalsOf, type Member, membersOf, propertiesOf } from "../effectSchema/members.ts"
import { mismatch } from "../mismatch.ts"
import { hasFields, ownField } from "../plainData.ts"

/** Approximate sizes in V8, in bytes. A slot is a value's reference in its list or object. */
export const sizes = { slot: 8, number: 24, text: 24, list: 48, object: 64, entry: 64, date: 112, bytes: 208 } as const

let heapLimit: number | undefined

/**
 * The default memory limit for decoding one message: an eighth of the heap, which leaves room for other messages, garbage
 * and estimation error. A large message may take up to 32 times its size, within a sixth of a small heap, or nearly half of a large one.
 */
const defaultLimit = (messageSize: number): number => {
  // Assume 4 GB on Bun: its heap has no limit, and the limit in its statistics grows with use.
  heapLimit ??= "bun" in process.versions
    ? 4e9
    : process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit
  return Math.max(heapLimit / 8, Math.min(32 * messageSize, Math.max(heapLimit / 6, (heapLimit - 400e6) / 2)))
}

/** Below this size a message comes near the default limit only in a very small heap. */
const smallMessage = 16 * 1024

export class Budget {
  private readonly limit: number
  private left: number

  constructor(message: ArrayLike<unknown>, limit: number = defaultLimit(message.length)) {
    this.limit = this.left = limit
  }

  /** Whether to estimate a message's decoded size in a separate pass before decoding it. */
  static measures(message: ArrayLike<unknown>, limit: number | undefined): boolean {
    return limit !== undefined || message.length >= smallMessage
  }

  allows(size: number): boolean {
    return size <= this.left
  }

  get isSpent(): boolean {
    return this.left < 0
  }

  /**
   * Charges the budget for a numeric key of an object. V8 keeps such keys in an array, so `{ "999": 0 }` takes a thousand
   * slots. `reach` is the object's largest such key so far; the result is the new largest.
   */
  spendOnKey(key: string, reach: number): number {
    const index = key.length <= 4 ? Number(key) : NaN
    if (!(index > reach && index < 5000)) return reach
    this.spend(1.5 * sizes.slot * (index - reach + (reach === 0 ? 16 : 0)))
    return index
  }

  spend(size: number): void {
    if ((this.left -= size) >= 0) return
    mismatch(
      `the value would take more than ${Math.floor(this.limit)} bytes of memory; ` +
        "raise the codec's maxDecodedSize, or give the process a larger heap"
    )
  }
}

const memberFor = (value: unknown, members: ReadonlyArray<Member>): Member | undefined => {
  if (members.length === 1) return members[0]
  if (hasFields(value)) {
    return members.find((it) =>
      (it.form === "struct" || it.form === "Record") &&
      literalsOf(it).every(({ literal, name }) => value[name] === literal)
    )
  }
  return members.find(({ form }) =>
    form === (Array.isArray(value) ? "array" : value === null ? "null" : typeof value)
  ) ??
    members.find(({ form }) => form !== "null")
}

const keptForms = new Set(["null", "undefined", "string", "number", "boolean", "unknown", "Json"])

/** The classes whose values the Avro reader has already built and counted against the memory budget. */
const keptClasses = new Set(["Date", "DateTimeUtc", "BigDecimal", "Uint8Array"])

/**
 * Charges the memory budget for the objects that an Effect Schema will build from an encoded value. Where the schema is
 * unknown, every part of the value is assumed to become a new object.
 */
export const spendOnDecoding = (budget: Budget, value: unknown, ast: SchemaAST.AST | undefined): void => {
  const member = ast && memberFor(value, membersOf(ast))
  const form = member?.form ?? "other"
  if (typeof value !== "object" || value === null) {
    const isKept = keptForms.has(form) && member!.node === member!.wire && ast!.encoding === undefined
    return budget.spend(
      isKept || (typeof value === "bigint" && member?.node === member?.wire) ? sizes.slot : sizes.date
    )
  }
  if (form === "unknown" || (keptClasses.has(form) && !Array.isArray(value) && member!.node === member!.wire)) return
  if (form === "Option" && Option.isOption(value)) {
    budget.spend(sizes.object)
    return spendOnDecoding(budget, Option.getOrNull(value), Option.isSome(value) ? itemsOf(member!) : undefined)
  }
  budget.spend(member?.node === member?.wire ? sizes.object : 2 * sizes.object)
  if (Array.isArray(value) || value instanceof Set || value instanceof Map) {
    const isKnown = form === "array" || form === "ReadonlySet" || (form === "ReadonlyMap" && value instanceof Map)
    if (form !== "array") budget.spend(sizes.entry * (Array.isArray(value) ? value.length : value.size))
    for (const item of value.values()) spendOnDecoding(budget, item, isKnown ? itemsOf(member!) : undefined)
  } else if (hasFields(value) && form === "struct") {
    for (const { ast, name } of propertiesOf(member!).values()) {
      const part = ownField(value, name)
      // An absent key counts against the memory budget too, if decoding may give it a default.
      if (part !== undefined || ast.encoding !== undefined) spendOnDecoding(budget, part, ast)
    }
  } else if (hasFields(value)) {
    let reach = 0
    for (const key in value) {
      reach = budget.spendOnKey(key, reach)
      budget.spend(sizes.entry)
      spendOnDecoding(budget, value[key], form === "Record" ? itemsOf(member!) : undefined)
    }
  }
}
