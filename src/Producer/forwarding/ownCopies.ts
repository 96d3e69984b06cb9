/**
 * Makes a new message of a copy that is sent to its original's own topic, where an inbox would skip it as a duplicate.
 *
 * The copy's id derives from the original's and from its subscription, so a repeat of the send is still a duplicate. If its content is
 * unchanged, it only postpones that subscription's work. So it also names its original, whose ids the other subscriptions go by.
 */
import { Buffer } from "node:buffer"
import { NIL, v5 as uuidV5 } from "uuid"
import type { Properties } from "../../internal/properties.ts"
import { baseOf } from "../../TopicName.ts"
import { property } from "./letterProperties.ts"
import { contentDigestOf, digestOf, isLetter, type Original, originOf, settingsOf, shortDigestOf } from "./likeness.ts"

const idProperty = "OUTBOX_ID"

/**
 * Marks a copy for an inbox with the option `id`, which can't be given another id. It has two UUIDs: that of the original's id, and the
 * copy's own. So it means nothing on a message with another id.
 */
const copyProperty = "INBOX_COPY"

/** Has a {@link Source} as JSON. */
const sourceProperty = "INBOX_COPY_OF"

/** The properties by which an inbox tells the messages of a topic apart. */
export interface Ids {
  readonly [idProperty]?: string | undefined
  readonly [copyProperty]?: string | undefined
}

/** What a copy says of its original. That is the first message with this content, and so no such copy itself. */
interface Source extends Ids {
  /** The subscription that has sent the copy. */
  readonly subscription: string
  /** The digest of the original's payload. */
  readonly payload: string
  /** The digest of its content, which the copy must have too. */
  readonly content: string
  /** The digest of the copy's topic and ids. Properties get passed on, and this one means nothing on another message. */
  readonly copy: string
}

const uuidOf = (text: string): string => uuidV5(Buffer.from(text), NIL)

const sealOf = (topic: string, ids: Ids): string =>
  shortDigestOf(JSON.stringify([baseOf(topic), ids[idProperty], ids[copyProperty]]))

const isOptionalText = (value: unknown) => value === undefined || typeof value === "string"

const sourceIn = (properties: Properties, topic: string): Source | undefined => {
  try {
    const source: Source = JSON.parse(properties[sourceProperty])
    return source.copy === sealOf(topic, properties) && typeof source.payload === "string" &&
        [source[idProperty], source[copyProperty]].every(isOptionalText)
      ? source
      : undefined
  } catch {
    return undefined
  }
}

/** Undefined unless the message is a copy with its original's content. */
const sourceOf = (message: Original): Source | undefined => {
  if (message.properties[sourceProperty] === undefined) return undefined
  const source = sourceIn(message.properties, originOf(message))
  return source !== undefined && source.content === contentDigestOf(message) ? source : undefined
}

/** A reader has none, because its subscription has another name after each start. */
const subscriptionOf = (message: Original): string | undefined => {
  const { subscribe } = settingsOf(message)
  return subscribe?.durable === true ? subscribe.subscription : undefined
}

/** Undefined unless the message is such a copy by another subscription than its receiver's. It then stands for its original. */
const foreignSourceOf = (message: Original): Source | undefined => {
  const source = sourceOf(message)
  if (source === undefined) return undefined
  const ofLetter = isLetter(message) ? message.properties[property.realSubscription] : undefined
  return source.subscription === (ofLetter ?? subscriptionOf(message)) ? undefined : source
}

/** The ids that a message has for its receiver. */
export const idsOf = (message: Original): Ids => {
  const source = foreignSourceOf(message)
  return source === undefined
    ? message.properties
    : { [idProperty]: source[idProperty] ?? message.properties[idProperty], [copyProperty]: source[copyProperty] }
}

/** The digest of the payload that a message has for its receiver. */
export const meantDigestOf = (message: Original): string | undefined =>
  foreignSourceOf(message)?.payload ?? digestOf(message)

/**
 * The properties with which a message is passed on. A durable subscription passes another one's copy on as its original, so that the next
 * inbox sees a duplicate. A reader may be moving a topic, whose waiting copies must stay new.
 */
export const propertiesToPassOn = (message: Original): Properties => {
  const ids = subscriptionOf(message) === undefined ? message.properties : idsOf(message)
  if (ids === message.properties) return message.properties
  const entries = Object.entries({ ...message.properties, ...ids, [sourceProperty]: undefined })
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as Properties
}

/** The ids that an inbox's option `id` has given. */
const inboxIds = new WeakMap<Original, string>()

/** Notes the result of an inbox's option `id`, and returns it for these `ids`. That option may have read the copy's own `OUTBOX_ID`. */
export const noteInboxId = (message: Original, ids: Ids, given: string): string => {
  const [own, meant] = [message.properties[idProperty], ids[idProperty]]
  const id = own === meant || own === undefined ? given : given.replaceAll(own, () => meant!)
  inboxIds.set(message, id)
  return id
}

export const hasId = (message: Original): boolean =>
  message.properties[idProperty] !== undefined || inboxIds.has(message)

/** What tells a copy from the other messages with this id. Undefined for an original. */
export const copyIdOf = (ids: Ids, inboxId: string): string | undefined => {
  const [, original, own] = /^(\S{36}) ([\da-f-]{36})$/.exec(ids[copyProperty] ?? "") ?? []
  return original !== undefined && original === uuidOf(inboxId) ? own : undefined
}

/** The properties to replace in a copy for this topic. Undefined unless it is the original's own, also for a retry message. */
export const idsOfCopy = (original: Original, given: Properties, topic: string): Properties | undefined => {
  const ownTopics = [
    original.topic,
    settingsOf(original).isRetry === true ? original.properties[property.realTopic] : undefined
  ]
  if (!ownTopics.some((it) => it !== undefined && baseOf(it) === baseOf(topic))) return undefined
  const subscription = subscriptionOf(original)
  const next = (id: string) => uuidOf(`${subscription ?? ""} ${id}`)
  const [known, inboxId] = [subscription === undefined ? original.properties : idsOf(original), inboxIds.get(original)]
  const outboxId = known[idProperty] === undefined ? undefined : next(known[idProperty])
  const hasOwnId = ![original.properties[idProperty], known[idProperty]].includes(given[idProperty]) &&
    given[idProperty] !== outboxId
  const ids = {
    ...(outboxId !== undefined && !hasOwnId && { [idProperty]: outboxId }),
    ...(inboxId !== undefined && { [copyProperty]: `${uuidOf(inboxId)} ${next(copyIdOf(known, inboxId) ?? "")}` })
  }
  const payload = subscription === undefined || hasOwnId ? undefined : digestOf(original)
  if (subscription === undefined || payload === undefined) return ids
  const earlier = sourceOf(original)
  const first: Ids = earlier ?? original.properties
  const source: Source = {
    subscription,
    [idProperty]: first[idProperty],
    [copyProperty]: first[copyProperty],
    payload: earlier?.payload ?? payload,
    content: earlier?.content ?? contentDigestOf(original)!,
    copy: sealOf(topic, { ...given, ...ids })
  }
  return { ...ids, [sourceProperty]: JSON.stringify(source) }
}

/** The property to replace in such a copy when an outbox gives it a new id. */
export const sourceForId = (properties: Properties, topic: string, id: string): Properties | undefined => {
  const source = sourceIn(properties, topic)
  return source &&
    { [sourceProperty]: JSON.stringify({ ...source, copy: sealOf(topic, { ...properties, [idProperty]: id }) }) }
}
