/**
 * Builds the URL paths of tenants, namespaces, topics and subscriptions, and adds the operation and the topic to a call's
 * errors.
 *
 * A name never changes the meaning of a path: an empty subscription, or one called `..`, would address the topic itself.
 */
import * as Effect from "effect/Effect"
import * as Parts from "../Client/parts.ts"
import { isPadded, paddedText } from "../options/padding.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { Call } from "./admin.ts"
import { invalid } from "./rest.ts"

/** A topic or one partition, with its URL path. */
export interface Target extends Parts.Part {
  readonly path: string
}

/** A scalable topic. It has no `path`, so that it fits no classic route. */
export interface ScalableTarget {
  readonly topic: string
  readonly route: string
  /** The path of its namespace. */
  readonly namespace: string
  /** The classic topic of the same name, which is another topic. */
  readonly classic: Target
}

/** Validates a name, and encodes it as one segment of a URL path. */
export const segmentOf = (what: string, name: string): Call<string> =>
  typeof name !== "string" || /^\.{0,2}$/.test(name) || !name.isWellFormed()
    ? invalid(`${JSON.stringify(name)} cannot be the name of a ${what}`)
    : Effect.succeed(encodeURIComponent(name))

/**
 * Refuses to create something under a padded name, which may have several parts. The other calls take such a name, so that what has
 * it can be inspected and deleted.
 */
export const requireUnpadded = (...names: ReadonlyArray<string>): Call => {
  const padded = names.find((name) => TopicName.baseOf(String(name)).split("/").some(isPadded))
  return padded === undefined ? Effect.void : invalid(paddedText(padded))
}

const namespacePath = (namespace: string): Call<string> => {
  const parts = String(namespace).split("/")
  return parts.length === 2
    ? Effect.map(Effect.forEach(parts, (part) => segmentOf("tenant or namespace", part)), (parts) => parts.join("/"))
    : invalid("a namespace is named tenant/namespace, like public/default")
}

/** The parts of a topic for which the broker reports this many partitions. */
export const partsOf = (whole: Target, partitions: number): ReadonlyArray<Target> =>
  partitions === 0 ? [whole] : Parts.partsOf(whole, partitions).map((part) => ({
    ...part,
    path: TopicName.partitionOf(whole.path, part.partition)
  }))

/** Adds the operation's name and the topic to the errors of an admin call. */
export const named = <A>(operation: string, call: Call<A>, topic?: string): Call<A> =>
  Effect.mapError(call, ({ reason }) => PulsarError.make(operation, reason, topic))

export const onName = <A>(operation: string, name: string, call: (segment: string) => Call<A>): Call<A> =>
  named(`${operation} ${name}`, Effect.flatMap(segmentOf("tenant or cluster", name), call))

export const onNamespace = <A>(operation: string, namespace: string, call: (path: string) => Call<A>): Call<A> =>
  named(`${operation} ${namespace}`, Effect.flatMap(namespacePath(namespace), call))

/** A `topic://` name goes to `scalable`, and never to `call`: a classic route would act on the classic topic of that name. */
export const onTopic = <A>(
  operation: string,
  topic: string,
  call: (target: Target) => Call<A>,
  scalable: (target: ScalableTarget) => Call<A> = noRoute
): Call<A> => {
  if (typeof topic !== "string") return named(operation, invalid("the topic must be a name, such as topic.name"))
  const parsed = TopicName.parse(topic)
  if (parsed._tag === "Failure") return named(operation, invalid(parsed.failure))
  const { namespace, tenant, topic: local } = parsed.success
  const name = TopicName.format(parsed.success)
  const paths = Effect.all([namespacePath(`${tenant}/${namespace}`), segmentOf("topic", local)])
  return named(
    operation,
    Effect.flatMap(paths, ([namespace, encoded]) => {
      const path = `${TopicName.isPersistent(name) ? "persistent" : "non-persistent"}/${namespace}/${encoded}`
      if (!parsed.success.scalable) return call({ ...Parts.partOf(name), path })
      // Some of these routes decode the name, and the others don't. So only a name that needs no encoding means the same to all.
      if (!/^[\w.:=-]+$/.test(local)) {
        return invalid("the admin API takes only letters, digits and _ . : = - in the name of a scalable topic")
      }
      const classic = { ...Parts.partOf(TopicName.classicOf(name)), path }
      return scalable({ topic: name, route: `scalable/${namespace}/${local}`, namespace, classic })
    }),
    name
  )
}

const noRoute = (): Call<never> => invalid("Pulsar's admin API doesn't have this call for a scalable topic")

export const onScalable = <A>(operation: string, topic: string, call: (target: ScalableTarget) => Call<A>): Call<A> =>
  onTopic(operation, topic, () => invalid("this call needs a scalable topic: topic://tenant/namespace/topic"), call)
