/**
 * Completes the usual value of a preprocessor with one trial.
 *
 * An output can't show whether a field came from a key or from an equal default, so `openKeys.ts` needs several trials. The result
 * of the function does show it. `guess.ts` derives the JSON from that result, and one run confirms it. Any other value is left to the
 * separate trials.
 */
import * as Effect from "effect/Effect"
import { type PlainObject, setOwn } from "../plainData.ts"
import { isNeeded } from "./absence.ts"
import { likenessOf } from "./differences.ts"
import { showsGiven, showsMoved, snapshotOf, suitsEnd } from "./finalOutput.ts"
import { doubtOf, guess, type Move } from "./guess.ts"
import { type Halves, type Reading, readInHalves, runStages } from "./halves.ts"
import { copyJson, hasJson, jsonOf } from "./json.ts"
import { looseDefaultsOf } from "./probes.ts"

/** Whether the field has another value without the key. An equal value alone may be chance. */
const isRead = ({ prepare }: Halves, json: PlainObject, { key, name }: Move): Effect.Effect<boolean> => {
  const others: PlainObject = {}
  for (const it in json) if (it !== key) setOwn(others, it, copyJson(json[it]))
  return Effect.mapEager(
    runStages(prepare, others),
    (it) => it.problem === undefined && (it.value as PlainObject | undefined)?.[name] !== json[key]
  )
}

/** Gives `guessed`, if the schema makes the same output of it. */
const confirmed = (halves: Halves, guessed: unknown, output: unknown, moves?: Array<Move>): Effect.Effect<unknown> =>
  Effect.mapEager(readInHalves(halves, guessed), (it) => {
    // A second guess without changes shows that the function passes each stored default on, even one that is the current time.
    const isRight = it !== undefined && likenessOf(output, it.value, output, "all") === "same" &&
      guess(halves.shape, guessed, it.prepared, it.value, doubtOf(halves), moves) === guessed
    return isRight ? guessed : undefined
  })

/** Gives the JSON to store, or undefined if the separate trials have to find it. It adds the keys that seem moved to `moves`. */
const completed = (
  halves: Halves,
  json: unknown,
  { prepared, value }: Reading,
  moves: Array<Move>
): Effect.Effect<unknown> => {
  if (hasJson(value, json) && looseDefaultsOf(halves.shape).length === 0) return Effect.succeed(json)
  const guessed = guess(halves.shape, json, prepared, value, doubtOf(halves), moves)
  if (guessed === json || guessed === undefined) return Effect.succeed(guessed)
  if (halves.finish.length > 0 && !moves.every(({ field }) => isNeeded(field))) return Effect.undefined
  const confirmFrom = (i: number): Effect.Effect<unknown> =>
    i === moves.length ? confirmed(halves, guessed, value, moves) : Effect.flatMapEager(
      isRead(halves, json as PlainObject, moves[i]),
      (isMoved) => isMoved ? confirmFrom(i + 1) : Effect.undefined
    )
  return confirmFrom(0)
}

export interface Completed {
  /** The output of the whole schema. */
  readonly value: unknown
  /** The JSON to store, or undefined if the separate trials have to find it. */
  readonly stored: unknown
  /** Whether `stored` may hold a key whose field the last functions drop. */
  readonly mayHoldUnused?: boolean
  readonly problem?: undefined
}

/**
 * Validates and completes the JSON, which is not changed. Undefined if it is refused. `output` is that of the whole schema, if it
 * is known.
 */
export const completeAtOnce = (
  halves: Halves,
  json: unknown,
  output?: unknown
): Effect.Effect<Completed | undefined> => {
  const { finish, shape } = halves
  return Effect.flatMapEager(readInHalves(halves, json, finish.length === 0 ? output : undefined), (reading) => {
    if (reading === undefined) return Effect.undefined
    const moves: Array<Move> = []
    return Effect.flatMapEager(completed(halves, json, reading, moves), (stored) => {
      if (finish.length === 0) return Effect.succeed({ value: reading.value, stored })
      const made = snapshotOf(reading.value, json)
      // These functions run last, because they may change their argument.
      return Effect.mapEager(runStages(finish, reading.value), (end) =>
        end.problem === undefined
          ? {
            value: end.value,
            stored: suitsEnd(shape, stored, end.value) ? stored : undefined,
            mayHoldUnused: !showsGiven(shape, json, made, end.value) ||
              !moves.every((it) => showsMoved(it, json as PlainObject, end.value))
          }
          : undefined)
    })
  })
}

/**
 * Gives the JSON of the schema's output, if the function passes it on and the schema reads it back. It holds the defaults that have no
 * place in the given JSON, as when the function drops an empty text or makes a list of one item.
 */
export const outputAsInput = (halves: Halves, given: unknown): Effect.Effect<unknown> =>
  Effect.flatMapEager(readInHalves(halves, given), (it) => {
    const json = it && jsonOf(it.value)
    return it === undefined || json === undefined ? Effect.undefined : confirmed(halves, json, it.value)
  })
