/** What an inbox compares to tell whether two messages are the same: their payloads and their topics. Pure. */
import { hash } from "node:crypto"
import * as Content from "../../ClaimCheck/content.ts"
import * as Framing from "../../ClaimCheck/framing.ts"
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

/** Whether it is a retry message or a dead letter. On other topics `REAL_TOPIC` may have been copied from another message. */
export const isLetter = (message: Original): boolean =>
  settingsOf(message).isRetry === true || /-(RETRY|DLQ)$/.test(baseOf(message.topic ?? ""))

/** A letter counts as a message of its first topic. */
export const originOf = (message: Original): string => {
  const topic = baseOf(message.topic ?? "")
  const first = baseOf(message.properties[property.realTopic] ?? topic)
  return first === topic || isLetter(message) ? first : `${first} ${topic}`
}
