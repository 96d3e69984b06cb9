/** Why a send fails. Each message names the key or the field and what to change, and shows no part of the value. */
import { adviceFor, doubtAboutDefault, lateDefaultProblem } from "../advice.ts"
import { fieldPathOf, type Part, pathOf, type Place, type Send } from "./part.ts"

/** It is not an `Error`, because a union may throw one for each member, and a stack trace would cost more than the send. */
export class Refusal {
  readonly message: string
  /** Whether another member of a union or a fallback is not to be tried. */
  readonly isFinal: boolean

  constructor(message: string, isFinal = false) {
    this.message = message
    this.isFinal = isFinal
  }
}

const at = (place: Place): string => place.parent === undefined ? "" : `${pathOf(place)}: `

export const unwritable = (place: Place, problem: string, isFinal = false) =>
  new Refusal(`the value can't be written as JSON: ${at(place)}${problem}`, isFinal)

/** Turns anything thrown into a refusal. What the application's code throws may quote the value, so it is not passed on. */
export const refusalOf = (thrown: unknown, place: Place): Refusal =>
  thrown instanceof Refusal ? thrown : unwritable(place, "a getter, a toJSON or a default threw, or has no end", true)

const unfit = (problem: string) => new Refusal(`the value doesn't fit its schema: ${problem}`)

/** The schema has run, and has refused the JSON. */
export const unfitJson = ({ hasText, schema }: Send, problem: string, place?: Place) => {
  const hint = ". A Date or a bigint is sent as text. Where a preprocessor, a fallback or another member of a union " +
    `may get that text, the schema has to accept text for it, as ${adviceFor(schema).date} does for a Date`
  return unfit(`${place === undefined ? "" : at(place)}${problem}${hasText ? hint : ""}`)
}

export const otherType = (part: Part) =>
  unfit(
    `${at(part)}this ${Array.isArray(part.value) ? "array" : "object"} is refused, because the schema declares ` +
      "another type. Convert it before the send, also for a schema that coerces"
  )

export const instanceOnly = (part: Part) =>
  unwritable(
    part,
    "the schema takes an instance, but JSON has only its fields; send a plain object, and let the schema accept that"
  )

export const strictKey = (holder: Part, key: string | number) =>
  unfit(
    `${pathOf(holder, [key])}: the schema refuses this further ${
      typeof key === "string" ? "key" : "item"
    }; leave it out`
  )

export const noMember = (part: Part, tags: ReadonlyArray<string>) =>
  unfitJson(
    part.send,
    `it fits no member of its union${tags.length === 0 ? "" : `; check its ${tags.join(" and ")}`}`,
    part
  )

export const undeclaredKey = (holder: Part, key: string) => {
  const { declaring, dropping, keeping } = adviceFor(holder.send.schema)
  const isRaw = holder.functionGets === "raw"
  const cure = isRaw
    ? `or declare the input of that function, as in ${declaring}`
    : `drop such keys with ${dropping}, or store them with ${keeping}`
  return new Refusal(
    `a transform${isRaw ? " or a preprocessor" : ""} would get the key ${
      pathOf(holder, [key])
    }, which the schema doesn't declare. ` +
      `Leave it out of the value, ${cure}`
  )
}

export const removedKey = (part: Part, keys: ReadonlyArray<string | number>) =>
  new Refusal(
    `a preprocessor removes the key ${pathOf(part, keys)}, but the message would hold it. Leave it out of the value, ` +
      `or declare the input of that function without it, as in ${adviceFor(part.send.schema).declaring}`
  )

export const droppedKey = (place: Place, keys: ReadonlyArray<string | number>) =>
  new Refusal(
    `a transform or a pipe drops the key ${pathOf(place, keys)}, but the message would hold it. Take it out of the ` +
      `schema in front of that step with ${adviceFor(place.send.schema).omitting}, ` +
      "or leave it out of a record's value. If the message may hold the key, drop it in your handler"
  )

export const hiddenField = (holder: Part, key: string) =>
  new Refusal(
    `${pathOf(holder, [key])}: the instance has this field, but its toJSON leaves it out, ` +
      "so consumers would not get its value. Let toJSON give it, send a plain object, " +
      `or take it out of the schema with ${adviceFor(holder.send.schema).omitting}`
  )

export const lateDefault = (part: Part, path: string) => {
  const field = [part.parent === undefined ? "" : fieldPathOf(part), path].filter(Boolean).join(".")
  return new Refusal(`${field || "the value"}: ${lateDefaultProblem(part.send.schema)}`)
}

export const unstorableDefault = (part: Part) =>
  new Refusal(
    `the default of ${fieldPathOf(part)} can't be stored, so each consumer would make another value. ` +
      "Make it a constant, send the field, or let it give a value that the schema reads back from JSON. " +
      "If a transform makes the field's value, give the default as that transform's input, with .prefault() in zod 4" +
      doubtAboutDefault(part.send.schema)
  )

export const changedByJson = (part: Part) =>
  new Refusal(
    `consumers would read another value${
      part.parent ? ` at ${pathOf(part)}` : ""
    }, because JSON has only the text of a Date or a bigint, ` +
      "the fields of an instance, and no undefined. Send that form, or let the schema accept it before any fallback or " +
      `other member of a union does, as ${adviceFor(part.send.schema).date} does for a Date`
  )

export const otherMember = (part: Part) =>
  new Refusal(
    `as JSON, without its undeclared keys and with its defaults, ${pathOf(part)} fits another member of its union, ` +
      "so consumers would read another value; give each member a tag"
  )

export const foreignKey = (part: Part, keys: ReadonlyArray<string | number>) =>
  new Refusal(
    `the schema drops or adds the key ${
      pathOf(part, keys)
    }, doesn't show its fields, and doesn't read its own output back. ` +
      "Send exactly the keys of its output, move its transform into your handler, or use an object of zod, valibot or ArkType"
  )
