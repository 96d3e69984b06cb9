/**
 * Parses and formats topic names: `persistent://tenant/namespace/topic`, with `-partition-N` for a partition. A scalable topic of
 * Pulsar 5 is `topic://tenant/namespace/topic`.
 */
import * as Result from "effect/Result"

/**
 * The parts of a topic name.
 *
 * @category models
 */
export interface TopicName {
  /** `false` for a `non-persistent://` topic, `true` for any other. */
  readonly persistent: boolean
  /** `true` for a `topic://` name, and absent for any other. */
  readonly scalable?: true
  /** The tenant, such as `public`. */
  readonly tenant: string
  /** The namespace within the tenant, such as `default`. */
  readonly namespace: string
  /** The topic's local name, including any `-partition-N` suffix. */
  readonly topic: string
  /** The partition's index, -1 when the name doesn't name a partition. */
  readonly partition: number
}

/**
 * Parses a topic name. It accepts the usual short forms: `orders` means `persistent://public/default/orders`, and
 * `tenant/namespace/orders` is persistent. The failure is an error message for the user.
 *
 * @category parsing
 */
export const parse = (name: string): Result.Result<TopicName, string> => {
  if (typeof name !== "string") {
    return Result.fail(
      Array.isArray(name)
        ? "a topic's name must be text, and not a list; make a Topic for each name"
        : "a topic's name must be text"
    )
  }
  if (segmentName.test(name)) {
    return Result.fail(`${JSON.stringify(name)} is a segment, which comes and goes; name its topic, ${baseOf(name)}`)
  }
  const match = /^(?:(persistent|non-persistent|topic):\/\/)?(.*)$/s.exec(name)
  const parts = match === null ? [] : match[2].split("/")
  const [tenant, namespace, topic] = parts.length === 1 && match?.[1] === undefined
    ? ["public", "default", parts[0]]
    : parts.length === 3
    ? parts
    : []
  if (!tenant || !namespace || !topic || /[\s\0]/.test(tenant + namespace) || topic.includes("\0")) {
    return Result.fail(
      `${JSON.stringify(name)} is not a topic name; write persistent://tenant/namespace/topic, or just topic`
    )
  }
  if (isScalable(name) && partitionSuffix.test(topic)) {
    return Result.fail(`${JSON.stringify(name)} names a partition, and a scalable topic has none`)
  }
  return Result.succeed({
    persistent: match?.[1] !== "non-persistent",
    ...(isScalable(name) ? { scalable: true } : undefined),
    tenant,
    namespace,
    topic,
    partition: partitionIn(topic)
  })
}

/**
 * Formats the full topic name, as brokers expect it.
 *
 * @category formatting
 */
export const format = (name: TopicName): string => `${domainOf(name)}://${name.tenant}/${name.namespace}/${name.topic}`

/** @internal */
export const domainOf = ({ persistent, scalable }: TopicName): string =>
  scalable ? "topic" : persistent ? "persistent" : "non-persistent"

/**
 * Returns the name of one partition of a partitioned topic.
 *
 * @category formatting
 */
export const partitionOf = (base: string, index: number): string => `${base}-partition-${index}`

/** @internal As on the broker, a suffix with a leading zero, such as -partition-01, doesn't name a partition. */
export const partitionSuffix = /-partition-(0|[1-9]\d{0,8})$/

/** @internal The partition index in a topic name, or -1 if the name has no partition suffix. */
export const partitionIn = (name: string): number => Number(partitionSuffix.exec(name)?.[1] ?? -1)

const segmentName = /^segment:\/\/([^/]+\/[^/]+\/[^/]+)\/[^/]+$/

/** @internal The name of the whole topic that a partition or a segment belongs to. Any other name stays as it is. */
export const baseOf = (name: string): string =>
  name.startsWith("segment://") ? name.replace(segmentName, "topic://$1") : name.replace(partitionSuffix, "")

const hex = (hash: number): string => hash.toString(16).padStart(4, "0")

/** @internal The topic that stores a segment of a scalable topic. */
export const segmentOf = (topic: string, { end, id, start }: Record<"id" | "start" | "end", number>): string =>
  `segment://${withoutDomain(topic)}/${hex(start)}-${hex(end)}-${id}`

/** @internal Whether this is the name of a scalable topic, or of one of its own segments. */
export const isScalable = (name: string): boolean => name.startsWith("topic://") || name.startsWith("segment://")

/** @internal The classic topic that has the same name as a scalable one. */
export const classicOf = (name: string): string => `persistent://${withoutDomain(name)}`

/** @internal The `tenant/namespace` of a full name. */
export const namespaceIn = (name: string): string => name.split("/", 4).slice(2).join("/")

/** @internal Whether the topic with this full or short name stores its messages. */
export const isPersistent = (name: string): boolean => !name.startsWith("non-persistent://")

/** @internal A name without `persistent://` or `topic://`. */
export const withoutDomain = (name: string): string => name.replace(/^(?:persistent|topic):\/\//, "")

/** @internal What the short form of a name leaves out. */
export const defaultPrefix = /^persistent:\/\/(public\/default\/)?/

/** @internal The name that a classic topic has after its migration. */
export const scalableNameOf = (name: string): string =>
  isPersistent(name) ? `topic://${withoutDomain(baseOf(name))}` : baseOf(name)

/** @internal The advice that ends every error text about the classic name of a scalable topic. */
export const useScalableName = "use that name"

/** @internal The error text for a classic topic name that is taken by a scalable topic. */
export const scalableText = (name: string): string => `this name belongs to ${scalableNameOf(name)}; ${useScalableName}`

/** @internal The error text for a classic topic that has become a scalable one. */
export const migratedText = (name: string): string =>
  `the topic was migrated, and new messages go to ${scalableNameOf(name)}; ${useScalableName}`
