/** Finds the dead letter and retry topics of the topics that `claim orphans` is given, by their default names. */
import * as Effect from "effect/Effect"
import { watchScalableTopics } from "../../Client/segments/scalableTopicList.ts"
import { deadlineIn } from "../../Client/sessions/supervisor.ts"
import { letterInfo } from "../../Consumer.ts"
import type { Envelope } from "../../Message.ts"
import { systemTopic } from "../../PulsarAdmin/topics.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import { baseOf, namespaceIn } from "../../TopicName.ts"
import { fullName } from "../output/table.ts"

const wholeName = (topic: string) => baseOf(fullName(topic))

/** Whether `topic` has the default name of a dead letter or retry topic of `source`. */
export const isLetterTopicOf = (topic: string, source: string): boolean => {
  const name = wholeName(topic)
  return /-(DLQ|RETRY)$/.test(name) && name.startsWith(`${wholeName(source)}-`)
}

export const makeLetterTopics = Effect.fnUntraced(function*(topics: ReadonlyArray<string>) {
  const { internals, internals: { lookup } } = yield* PulsarClient
  const given = topics.map(wholeName)
  const listable = new Set(given.map(namespaceIn))
  const failures: Array<string> = []
  const others = new Set<string>()

  const has = (topic: string): boolean => topics.some((source) => isLetterTopicOf(topic, source))

  const listIn = Effect.fnUntraced(function*(namespace: string) {
    const list = yield* Effect.result(lookup.topics({ namespace, isPersistent: true, expression: ".*" }))
    if (list._tag === "Success") {
      for (const name of list.success.topics.map(wholeName)) {
        if (!given.includes(name) && !has(name) && !systemTopic.test(name)) others.add(name)
      }
      return list.success.topics.filter(has)
    }
    listable.delete(namespace)
    const problem = `can't look for dead letter and retry topics in ${namespace}: ${list.failure.reason.message}`
    // A role may read topics without the permission to list them. Any other failure leaves the list unknown.
    if (list.failure.isRetryable) failures.push(`${problem}; try again later`)
    else yield* Effect.logWarning(`${problem}; name each of them, or its objects count as orphans`)
    return []
  })

  /** A broker before Pulsar 5 refuses the question, and has no such topics. */
  const scalableIn = (namespace: string) =>
    deadlineIn(internals.operationTimeout).pipe(
      Effect.flatMap((deadline) => watchScalableTopics({ namespace, matches: () => true }, deadline, internals)),
      Effect.map(({ current }) => [...current]),
      Effect.scoped,
      Effect.catchReason("PulsarError", "NotAllowedError", () => Effect.succeed([]))
    )

  return {
    has,
    /** Lists those that exist now. A partitioned topic is listed as its partitions. */
    list: Effect.suspend(() => Effect.map(Effect.forEach([...listable], listIn), (lists) => lists.flat())),
    isListable: (topic: string): boolean => listable.has(namespaceIn(wholeName(topic))),
    /** Why a topic that is not read may share the store. Undefined if the lists show none. */
    doubtOfOthers: Effect.gen(function*() {
      const unlisted = given.map(namespaceIn).find((namespace) => !listable.has(namespace))
      if (unlisted !== undefined) return `the topics of ${unlisted} can't be listed`
      if (others.size === 0) {
        for (const topic of (yield* Effect.forEach(listable, scalableIn)).flat()) others.add(topic)
      }
      const [first] = others
      return first && `${first}${others.size > 1 ? ` and ${others.size - 1} more topics are` : " is"} not named`
    }),
    failures: (): ReadonlyArray<string> => failures,
    /** Whether a message comes from a topic that was not given. `orders-eu-app-DLQ` may belong to `orders` or to `orders-eu`. */
    isOfOtherTopic: (message: Envelope): boolean => {
      const { topic = "" } = letterInfo(message)
      return topic !== "" && !given.includes(wholeName(topic)) && !has(topic)
    }
  }
})
