/** The JSON of one send, while the completion changes it. */
import * as Effect from "effect/Effect"
import { EncodeError } from "../../PulsarError.ts"
import type { Doubts } from "../doubts.ts"
import { ownField, type PlainObject, setOwn } from "../plainData.ts"
import { fieldPath, type Keys } from "./paths.ts"

/** The place of a part in the JSON. The part may be absent. */
export class Place {
  readonly holder: PlainObject
  readonly key: string | number
  readonly parent: Place | undefined

  constructor(holder: object, key: string | number, parent?: Place) {
    this.holder = holder as PlainObject
    this.key = key
    this.parent = parent
  }

  get json(): unknown {
    return ownField(this.holder, this.key as string)
  }

  get keys(): Keys {
    return this.parent === undefined ? [] : [...this.parent.keys, this.key]
  }

  at(key: string | number): Place {
    return new Place(this.json as object, key, this)
  }
}

export type Step = Effect.Effect<void, EncodeError>

export class Draft {
  readonly root: Place
  readonly schema: object
  readonly doubts: Doubts
  changes = 0
  /** Whether a change was made that no trial has checked in its surroundings. */
  isUnchecked = false
  /** The keys that were removed because the final output doesn't depend on them. */
  readonly unused: Array<Place> = []

  constructor(json: unknown, schema: object, doubts: Doubts) {
    this.root = new Place({ json }, "json")
    this.schema = schema
    this.doubts = doubts
  }

  set(place: Place, json: unknown): void {
    this.isUnchecked = true
    this.setOnTrial(place, json)
  }

  setOnTrial({ holder, key }: Place, json: unknown): void {
    this.changes++
    if (json === undefined) delete holder[key]
    else setOwn(holder, key as string, json)
  }

  pathOf(place: Place, isCulprit = false): string {
    return fieldPath(this.schema, place.keys, isCulprit ? String(place.key) : undefined)
  }
}

export const refuse = (message: string): Effect.Effect<never, EncodeError> => Effect.fail(new EncodeError({ message }))
