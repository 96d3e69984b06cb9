/** What an inbox compares to tell whether two messages are the same: their payloads and their topics. Pure. */
import { hash } from "node:crypto"
import * as Content from "../../ClaimCheck/content.ts"
import * as Framing from "../../ClaimCheck/framing.ts"
import { isObject, jsonNumber, utf8 } from "../../Codec/plainData.ts"
import type { Properties } from "../../internal/properties.ts"
import { baseOf } from "../../TopicName.ts"
import { property } from "./letterProperties.ts"

/** What a copy depends on. An application's test may pass a message that no consumer has received. */
export interface Original {
  readonly topic?: string
  readonly payload?: Uint8Array | null
  readonly properties: Properties
  readonly received?: { readonly session: { readonly settings: object } }
}

interface Settings {
  readonly isRetry?: boolean
  readonly streaming?: boolean
  readonly subscribe?: { readonly durable?: boolean; readonly subscription: string }
}

export const settingsOf = (message: Original): Settings => message.received?.session.settings ?? {}

/** The digests only tell the messages of one id apart, so 96 bits are plenty. */
const digestLength = 24

export const shortDigestOf = (content: string | Uint8Array): string => hash("sha256", content).slice(0, digestLength)

/**
 * Undefined for a streamed message, whose bytes only its handler reads. A claim's key has the digest of its object. The key itself won't
 * do, because it may be unique to one send.
 */
export const digestOf = (message: Original): string | undefined => {
  const { payload } = message
  if (!payload) return settingsOf(message).streaming === false ? "null" : undefined
  const framed = Framing.isMarked(payload) ? Framing.parse(payload) : undefined
  const claimed = framed?._tag === "Claim" ? Content.parse(framed.key) : undefined
  return claimed?.sha256.slice(0, digestLength) ?? shortDigestOf(payload)
}

/** No two such numbers become the same double. */
const shortNumber = /^-?[\d.]{1,15}(e[+-]?\d\d?)?$/i

const inOneForm = (_: string, value: unknown, context?: { readonly source: string }): unknown =>
  typeof value === "number" && !shortNumber.test(context!.source)
    ? jsonNumber(context!.source)
    : isObject(value)
    ? Object.fromEntries(Object.keys(value).sort().map((key) => [key, value[key]]))
    : value

/**
 * Like {@link digestOf}, but the same for all spellings of one JSON value. A schema may give the keys in another order than the sender's,
 * and another client may write `5.0` for 5, so a value that is sent on seldom has its first bytes.
 */
export const contentDigestOf = (message: Original): string | undefined => {
  if (!message.payload) return digestOf(message)
  try {
    return shortDigestOf(JSON.stringify(JSON.parse(utf8.decode(message.payload), inOneForm)))
  } catch {
    return digestOf(message)
  }
}

/** Whether it is a retry message or a dead letter. On other topics `REAL_TOPIC` may have been copied from another message. */
export const isLetter = (message: Original): boolean =>
  settingsOf(message).isRetry === true || /-(RETRY|DLQ)$/.test(baseOf(message.topic ?? ""))

/** A letter counts as a message of its first topic. */
export const originOf = (message: Original): string => {
  const topic = baseOf(message.topic ?? "")
  const first = baseOf(message.properties[property.realTopic] ?? topic)
  return first === topic || isLetter(message) ? first : `${first} ${topic}`
}
