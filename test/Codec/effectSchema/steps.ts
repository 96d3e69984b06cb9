/**
 * Schemas with a step whose work a test chooses.
 */
import { Context, Effect, Schema, SchemaGetter } from "effect"

export const formats = ["json", "avro"] as const

/** Adds a step that runs `work` in both directions, and leaves the value as it is. */
export const withStep = <A, I, R>(
  schema: Schema.Codec<A, I>,
  work: (value: A) => Effect.Effect<unknown, never, R>
): Schema.Codec<A, I, R, R> => {
  const step = SchemaGetter.transformEffect((value: A) => Effect.as(work(value), value))
  return schema.pipe(Schema.decode({ decode: step, encode: step }))
}

export const wait = Effect.promise(async () => {})

export const Pause = Context.Reference<Effect.Effect<void>>("test/Pause", { defaultValue: () => Effect.void })

/** A schema that is synchronous, unless `Pause` is set. */
export const pausing = <A, I>(schema: Schema.Codec<A, I>) => withStep(schema, () => Effect.flatten(Pause))
