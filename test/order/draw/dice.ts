import { Effect, Random } from "effect"

export type Dice = ReturnType<typeof diceOf>

/** Each part of a history has dice of its own, so a new draw in one part leaves the others as they are. */
export const diceOf = (part: string, seed: number) => {
  const random = Effect.runSync(Random.withSeed(Effect.service(Random.Random), `${part} ${seed}`))
  const below = (count: number) => Math.floor(random.nextDoubleUnsafe() * count)
  return {
    below,
    oneOf: <const A>(...values: ReadonlyArray<A>) => values[below(values.length)],
    oneIn: (count: number) => below(count) === 0
  }
}
