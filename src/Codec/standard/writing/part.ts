/** A part of the value that is being sent, with what the schemas around it mean for its JSON. */
import type { RoomCheck } from "../definitionRoom.ts"
import { shownPath } from "../paths.ts"
import type { AnySchema, FunctionShape, Shape } from "../shapes/shape.ts"
import type { Soon } from "../soon.ts"

export interface Send {
  readonly schema: AnySchema
  readonly value: unknown
  /** Undefined unless an Avro definition describes the JSON. */
  readonly hasRoomFor: RoomCheck | undefined
  /** Whether a `Date` or a `bigint` has become text. */
  hasText: boolean
  /** The functions that get an object or a list, the inner ones first. */
  calls: Array<Call> | undefined
}

export interface Call {
  readonly shape: FunctionShape
  readonly part: Part
}

export interface Place {
  readonly send: Send
  readonly parent: Place | undefined
  readonly key: string | number | undefined
}

export interface Part extends Place {
  readonly parent: Part | undefined
  readonly depth: number
  readonly given: unknown
  /** What JSON has for `given`. It differs for a `bigint` and for an object with a `toJSON`, such as a `Date`. */
  readonly value: unknown
  /**
   * How a function gets this part, if one does. A `"parsed"` part has passed its shape. A `"raw"` part goes to a preprocessor, so it must
   * stay as it is, and its shape is the one after that function.
   */
  readonly functionGets: "parsed" | "raw" | undefined
  /** The function that gets exactly this part, and not an object or a list around it. */
  readonly receiver: FunctionShape | undefined
  /** Whether to leave it to the consumers what a function makes of this part, if it is `undefined` or `null`. */
  readonly staysEmpty: boolean
  /** The other sides of the intersections that get this part. They may declare a key too. */
  readonly sides: ReadonlyArray<Shape> | undefined
  /** What to log if this JSON is sent. */
  readonly warnings: Array<string>
}

/** Gives the JSON of a part, which is undefined for an absent one, or throws a `Refusal`. Each rule gets it for the parts within its own. */
export type Write = (shape: Shape, part: Part) => Soon<unknown>

export const keysOf = (place: Place): Array<string | number> => {
  const keys = []
  for (let it = place; it.parent !== undefined; it = it.parent) keys.push(it.key!)
  return keys.reverse()
}

/** The path of a place. `below` leads further down, and its last key is shown although the schema may not declare it. */
export const pathOf = (place: Place, below: ReadonlyArray<string | number> = []): string => {
  const { schema, value } = place.send
  return shownPath(schema, [...keysOf(place), ...below], value, below.at(-1)) || "the value"
}

/** The path without its indexes, so that the items of a list share one text. */
export const fieldPathOf = (place: Place): string =>
  shownPath(place.send.schema, keysOf(place), undefined) || "the value"
