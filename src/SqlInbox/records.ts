/**
 * The rows that record a handled message, and the decision whether a message is new. Pure.
 *
 * `sentWith` passes an id on, so messages of several topics can share one. A message is a duplicate if its id has come from the same
 * topic or with the same payload. The names of the further rows are the id and a suffix, whose `\d`, `\o` or `\p` is no JSON escape.
 * So they can't collide with an id.
 */
import type { Settings } from "../Consumer/settings.ts"
import { BoundedMap } from "../internal/boundedMap.ts"
import type { Envelope } from "../Message.ts"
import { originOf, shortDigestOf } from "../Producer/forwarding/likeness.ts"
import { meantDigestOf } from "../Producer/forwarding/ownCopies.ts"

export interface Rows {
  readonly id: string
  /** Says that the id's messages have the further rows. An id without it stops every message, because its topic is unknown. */
  readonly described: string
  readonly origin: string
  /** Undefined for a streamed message, whose bytes only its handler reads. */
  readonly payload: string | undefined
}

/** An application's test may pass a message that no consumer has received. */
export const settingsOf = (message: Envelope) => message.received?.session.settings as Settings | undefined

/** An inbox sees few origins, and needn't hash one for each message. */
const originDigests = new BoundedMap<string, string>(1000)

const originDigestOf = (origin: string): string => {
  let digest = originDigests.get(origin)
  if (digest === undefined) originDigests.set(origin, digest = shortDigestOf(origin))
  return digest
}

/** `id` is in its stored form. */
export const rowsOf = (id: string, message: Envelope): Rows => {
  const digest = meantDigestOf(message)
  return {
    id,
    described: `${id}\\described`,
    origin: `${id}\\origin:${originDigestOf(originOf(message))}`,
    payload: digest && `${id}\\payload:${digest}`
  }
}

/** Adds a message's rows to a set. */
export const addRows = (set: Set<string>, { described, id, origin, payload }: Rows): void => {
  set.add(id).add(described).add(origin)
  if (payload !== undefined) set.add(payload)
}

/** `"reused"` is a message that is skipped although its payload has not come before. */
export type Verdict = "new" | "duplicate" | "reused"

/** Judges a group's messages in order. `inserted` has those of their rows that the table lacked. */
export const judge = (group: ReadonlyArray<Rows>, inserted: ReadonlySet<string>): Array<Verdict> => {
  const ofEarlier = new Set<string>()
  const has = (row: string | undefined) => row !== undefined && (!inserted.has(row) || ofEarlier.has(row))
  return group.map((rows, index) => {
    const { described, id, origin, payload } = rows
    if (has(id) && !has(described)) return "duplicate"
    // An operator deletes the row of an id to have its message handled again. Expiry takes both rows.
    const isReleased = !has(id) && has(described)
    if (!isReleased && has(payload)) return "duplicate"
    if (!isReleased && has(origin)) return payload === undefined ? "duplicate" : "reused"
    if (index + 1 < group.length) addRows(ofEarlier, rows)
    return "new"
  })
}
