/**
 * Effect Schemas of any shape, for property tests.
 */
import { Arbitrary, Schema } from "effect"

/** Whether `null` is among a schema's JSON: it can't be told from the `null` of another type around it. */
interface Made {
  readonly schema: Schema.Codec<any, any>
  readonly mayBeNull?: boolean
}

const leaves: ReadonlyArray<Made> = [
  ...[Schema.String, Schema.Number, Schema.Int, Schema.Boolean, Schema.BigInt, Schema.Date, Schema.Uint8Array],
  ...[Schema.DateFromString, Schema.FiniteFromString, Schema.Literals(["a", 1])]
].map((schema) => ({ schema }))

const orNull = (made: Made): Made => made.mayBeNull ? made : { schema: Schema.NullOr(made.schema), mayBeNull: true }
const orUndefined = (made: Made): Made =>
  made.mayBeNull ? made : { schema: Schema.UndefinedOr(made.schema), mayBeNull: true }

/** A schema from any numbers: each picks what comes next. */
const schemaOf = (numbers: Array<number>, depth = 0): Made => {
  const next = () => Math.abs(numbers.pop() ?? 0)
  const inner = () => schemaOf(numbers, depth + 1)
  const kind = next() % 12
  if (kind < 3 || depth > 3) return leaves[next() % leaves.length]
  switch (kind) {
    case 3:
      return { schema: Schema.Array(inner().schema) }
    case 4:
      return { schema: Schema.Record(Schema.String, inner().schema) }
    case 5:
      return { schema: Schema.Option(inner().schema) }
    case 6:
      return { schema: Schema.ReadonlyMap(Schema.String, inner().schema) }
    case 7:
      return { schema: Schema.Tuple([inner().schema, inner().schema]) }
    case 8:
      return orNull(inner())
    case 9:
      return orUndefined(inner())
    default:
      return {
        schema: Schema.Struct({
          a: inner().schema,
          b: Schema.optionalKey(inner().schema),
          c: Schema.optional(inner().schema),
          d: Schema.optional(orNull(inner()).schema)
        })
      }
  }
}

export const schemas = Arbitrary.schema(Schema.Array(Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 1000 }))))
  .pipe(
    Arbitrary.map((numbers) => schemaOf([...numbers]).schema)
  )
