/**
 * Builds the source text of a generated reader or writer, and turns it into a function.
 *
 * Generated code handles only valid values in their usual form, and describes no error. For any other value it gives up, and
 * the codec starts again with Effect's parser. Of a schema, only field names become source text, as JSON strings.
 */
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { makeParser, type Parse } from "../effectSchema/schemaParser.ts"
import { mayHaveAmbiguity } from "../unions/overlap.ts"
import { type Shape, type Struct, tagsOf, type Union } from "./shape.ts"

/** The result of generated code that has given up. In the source its name is `gaveUp`. */
export const gaveUp = Symbol("gaveUp")

export const quoted = (name: string): string => JSON.stringify(name)

const valueOf = (result: ReturnType<Parse<unknown>>): unknown => result._tag === "Success" ? result.success : gaveUp

export class Source {
  private readonly constants: Array<unknown> = []
  private readonly functions: Array<string> = []
  private readonly names = new Map<object, Map<object | undefined, string>>()
  /**
   * Whether a plain object can't stand for a class. One such object sends the whole value through `effectSchema/schemaEncoder.ts`'s second
   * pass, where an ambiguous union may choose another member.
   */
  private readonly needsInstances: boolean

  /** A writer passes the shape of its whole value. */
  constructor(written?: Shape) {
    this.needsInstances = written !== undefined && mayHaveAmbiguity(written.ast)
  }

  /** The name by which the generated code refers to a value. */
  constant(value: unknown): string {
    return `c${this.constants.push(value) - 1}`
  }

  /** The name of the function for a shape, or for a shape and a `variant`. `text` gives its parameters and its body. */
  define(shape: Shape, text: () => string, variant?: object): string {
    const names = this.names.get(shape) ?? new Map<object | undefined, string>()
    this.names.set(shape, names)
    if (!names.has(variant)) {
      const defined = text()
      names.set(variant, `f${this.functions.length}`)
      this.functions.push(`function f${this.functions.length}${defined}`)
    }
    return names.get(variant)!
  }

  /** An expression: whether `value` is a valid primitive or constant. Of a list or struct it checks only the kind and the tags. */
  test(shape: Union["members"][number], value: string): string {
    switch (shape.kind) {
      case "constant":
        return `Object.is(${value}, ${this.constant(shape.value)})`
      case "list":
        return `Array.isArray(${value})`
      case "struct":
        return [
          `typeof ${value} === "object" && ${value} !== null && !Array.isArray(${value})`,
          ...tagsOf(shape).map(([name, tag]) => `${value}[${quoted(name)}] === ${this.constant(tag)}`),
          ...this.needsInstances && shape.construct !== undefined
            ? [`${this.constant(Schema.is(Schema.make<Schema.Top>(shape.ast)))}(${value})`]
            : []
        ].join(" && ")
      default:
        return [
          `typeof ${value} === "${shape.kind}"`,
          ...shape.filters.map((filter) =>
            `!${this.constant(filter)}.run(${value}, ${this.constant(shape.ast)}, options)`
          )
        ].join(" && ")
    }
  }

  /** Statements that return a struct. Its decoded fields are in the variables `v0`, `v1` and so on, and are `gaveUp` if absent. */
  build({ construct, fields }: Struct): string {
    // The keys get the schema's order. An object literal is faster than assignments, so it has all keys that it can.
    const firstOptional = fields.findIndex(({ isOptional }) => isOptional)
    const literal = firstOptional < 0 ? fields : fields.slice(0, firstOptional)
    const assignments = fields.map(({ name }, i) => `if (v${i} !== gaveUp) struct[${quoted(name)}] = v${i}`)
    return `${fields.map(({ isOptional }, i) => isOptional ? "" : `if (v${i} === gaveUp) return gaveUp`).join("\n")}
      const struct = { ${literal.map(({ name }, i) => `${quoted(name)}: v${i}`)} }
      ${assignments.slice(literal.length).join("\n")}
      return ${construct === undefined ? "struct" : `${this.constant(construct)}(struct)`}`
  }

  /** The name of a function that decodes with Effect's parser, and returns the result or `gaveUp`. */
  decoder({ ast }: Shape): string {
    const decode = makeParser(ast)
    return this.constant((input: unknown) => valueOf(decode(input)))
  }

  /** Like `decoder`, for encoding. */
  encoder({ ast }: Shape): string {
    // Effect encodes a struct that lacks a field with a decoding default. Inside a plain object that stands for a class, the
    // codec refuses that struct, so the generated code must give up.
    const check = makeParser(SchemaAST.toType(ast))
    const encode = makeParser(SchemaAST.flip(ast))
    return this.constant((value: unknown) => check(value)._tag === "Success" ? valueOf(encode(value)) : gaveUp)
  }

  /** Evaluates an expression that uses the constants and functions. Throws where the runtime forbids code generation. */
  evaluate<A>(expression: string): A {
    const names = this.constants.map((_, i) => `c${i}`).join()
    const text = `"use strict"; const [${names}] = constants\n${this.functions.join("\n")}\nreturn ${expression}`
    return Function("constants", "gaveUp", "options", text)(this.constants, gaveUp, {})
  }
}
