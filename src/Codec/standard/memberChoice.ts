/** Finds the member of a Standard Schema's union that takes a value. */
import * as Effect from "effect/Effect"
import { memoize } from "../effectSchema/members.ts"
import { refusesAbsence } from "./absence.ts"
import { readerOf } from "./defaults.ts"
import { likenessOf } from "./differences.ts"
import { type Draft, type Place, refuse } from "./draft.ts"
import { isPlain } from "./json.ts"
import type { Shape } from "./shape.ts"
import { read } from "./validation.ts"

const requiredOf = memoize((shape: Shape): ReadonlyArray<string> =>
  shape.kind === "object" ? [...shape.fields].flatMap(([name, it]) => refusesAbsence(it) ? [name] : []) : []
)

/** The members of a union that an object has the required fields for. A run of a member that refuses the object is slow. */
export const candidatesOf = (members: ReadonlyArray<Shape>, json: unknown): ReadonlyArray<Shape> =>
  isPlain(json) ? members.filter((it) => requiredOf(it).every((name) => name in json)) : members

export const firstFit = Effect.fnUntracedEager(function*(members: ReadonlyArray<Shape>, place: Place) {
  for (const member of members) {
    const it = yield* read(member.schema ?? readerOf(member), place.json)
    if (it.problem === undefined) return { member, value: it.value }
  }
  return undefined
})

/** Fails if an earlier member of a union takes the completed value, and makes another output. */
export const checkRivals = Effect.fnUntracedEager(
  function*(member: Shape, rivals: ReadonlyArray<Shape>, place: Place, draft: Draft) {
    const other = yield* firstFit(rivals, place)
    if (other === undefined || likenessOf((yield* firstFit([member], place))?.value, other.value) === "same") return
    yield* refuse(
      `without its undeclared keys and with its defaults, ${draft.pathOf(place)} fits an earlier member of its ` +
        "union, so consumers would read another value; give each member a tag"
    )
  }
)
