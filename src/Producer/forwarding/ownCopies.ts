/**
 * Makes a new message of a copy that is sent to its original's own topic, where an inbox would skip it as a duplicate.
 *
 * The copy's id derives from the original's and from its subscription, so a repeat of the send is still a duplicate.
 */
import { Buffer } from "node:buffer"
import { NIL, v5 as uuidV5 } from "uuid"
import type { Properties } from "../../internal/properties.ts"
import { baseOf } from "../../TopicName.ts"
import { property } from "./letterProperties.ts"

/** What a copy's id depends on. An application's test may pass a message that no consumer has received. */
export interface Original {
  readonly topic?: string
  readonly properties: Properties
  readonly received?: { readonly session: { readonly settings: object } }
}

interface Settings {
  readonly isRetry?: boolean
  readonly subscribe?: { readonly durable?: boolean; readonly subscription: string }
}

/**
 * Marks a copy for an inbox with the option `id`, which can't be given another id. It has two UUIDs: that of the original's id, and the
 * copy's own. So it means nothing on a message with another id.
 */
const copyProperty = "INBOX_COPY"

const uuidOf = (text: string): string => uuidV5(Buffer.from(text), NIL)

/** The ids that an inbox's option `id` has given. */
const inboxIds = new WeakMap<Original, string>()

export const noteInboxId = (message: Original, id: string): void => void inboxIds.set(message, id)

export const hasId = (message: Original): boolean =>
  message.properties["OUTBOX_ID"] !== undefined || inboxIds.has(message)

/** What tells a copy from the other messages with this id. Undefined for an original. */
export const copyIdOf = ({ properties }: Original, inboxId: string): string | undefined => {
  const [, original, own] = /^(\S{36}) ([\da-f-]{36})$/.exec(properties[copyProperty] ?? "") ?? []
  return original !== undefined && original === uuidOf(inboxId) ? own : undefined
}

/** The properties to replace in a copy for this topic. Undefined unless it is the original's own, also for a retry message. */
export const idsOfCopy = (original: Original, given: Properties, topic: string): Properties | undefined => {
  const { isRetry, subscribe }: Settings = original.received?.session.settings ?? {}
  const ownTopics = [original.topic, isRetry === true ? original.properties[property.realTopic] : undefined]
  if (!ownTopics.some((it) => it !== undefined && baseOf(it) === baseOf(topic))) return undefined
  // A reader's subscription has another name after each start.
  const next = (id: string) => uuidOf(`${subscribe?.durable === true ? subscribe.subscription : ""} ${id}`)
  const [outboxId, inboxId] = [original.properties["OUTBOX_ID"], inboxIds.get(original)]
  return {
    ...(outboxId !== undefined && given["OUTBOX_ID"] === outboxId && { OUTBOX_ID: next(outboxId) }),
    ...(inboxId !== undefined && { [copyProperty]: `${uuidOf(inboxId)} ${next(copyIdOf(original, inboxId) ?? "")}` })
  }
}
