/**
 * Policies as people type and read them. Pure.
 */
import * as ByteSize from "effect/ByteSize"
import * as Duration from "effect/Duration"
import type { NamespaceChanges, QuotaPolicy, TopicChanges } from "../../PulsarAdmin.ts"
import { parseDuration, parseSize } from "../input/values.ts"
import { size } from "../output/progress.ts"

export type Changes = NamespaceChanges & TopicChanges

export const policyHelp = "like retention=7d,10GB, ttl=12h, backlogQuota=1GB,producer_exception, deduplication=true"

/** Parses a time. It must have a unit, because these policies delete data. */
const time = (text: string) => {
  const millis = text === "0" ? 0 : parseDuration(text)
  return millis === undefined ? undefined : Duration.millis(millis)
}
/** Parses a size. It must end in B, because 7M could be minutes, months or megabytes. */
const bytes = (text: string) => /b$/i.test(text) ? parseSize(text) : undefined
const count = (text: string) => /^\d{1,9}$/.test(text) ? Number(text) : undefined
const flag = (text: string) => text === "true" ? true : text === "false" ? false : undefined

const quotaPolicies: ReadonlyArray<string> = [
  "producer_request_hold",
  "producer_exception",
  "consumer_backlog_eviction"
] satisfies ReadonlyArray<QuotaPolicy>

const quota = (field: string, read: (text: string) => unknown) => (text: string) => {
  const [amount, policy, ...rest] = text.split(",").map((part) => part.trim())
  const limit = read(amount)
  return limit !== undefined && quotaPolicies.includes(policy) && rest.length === 0
    ? { [field]: limit, policy }
    : undefined
}

const retention = (text: string) => {
  if (text === "unlimited") return {}
  const parts = text.split(",").map((part) => part.trim())
    .map((part) =>
      time(part) === undefined
        ? ["size", bytes(part) === undefined ? undefined : `${bytes(part)} B`]
        : ["time", time(part)]
    )
  const limits = Object.fromEntries(parts)
  return Object.values(limits).filter((limit) => limit !== undefined).length === parts.length ? limits : undefined
}

const readers: { readonly [Name in keyof Changes]-?: (text: string) => unknown } = {
  retention,
  ttl: time,
  backlogQuota: quota("size", bytes),
  backlogAgeQuota: quota("age", time),
  deduplication: flag,
  schemaCompatibility: (text) =>
    /^(ALWAYS_(IN)?COMPATIBLE|(BACKWARD|FORWARD|FULL)(_TRANSITIVE)?)$/.exec(text.toUpperCase())?.[0],
  maxUnackedPerConsumer: count,
  maxUnackedPerSubscription: count,
  autoCreateTopics: (text) => count(text) === undefined ? flag(text) : { partitions: count(text) },
  autoCreateSubscriptions: flag,
  maxMessageSize: parseSize
}

/** Parses an argument like `ttl=12h` into the policy's name and value. */
export const parsePolicy = (text: string): readonly [name: string, value: unknown] | undefined => {
  const [, name = "", given] = /^(\w+)=(.+)$/.exec(text) ?? []
  const value = Object.hasOwn(readers, name) ? readers[name as keyof Changes](given.trim()) : undefined
  return value === undefined ? undefined : [name, value]
}

/** A policy's size in bytes. That of a retention is a text. */
export const bytesOf = (size: unknown): number =>
  typeof size === "number" ? size : Number(ByteSize.fromInputUnsafe(size as ByteSize.Input))

export const formatPolicy = (value: unknown): string =>
  value === undefined || value === null
    ? "not set"
    : Duration.isDuration(value)
    ? Duration.format(value)
    : typeof value === "object"
    ? Object.entries(value).map(([key, one]) =>
      `${key} ${key === "size" && one !== Infinity ? size(bytesOf(one)) : formatPolicy(one)}`
    ).join(", ") || "unlimited"
    : String(value)
