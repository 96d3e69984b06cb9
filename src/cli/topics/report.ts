/**
 * The numbers that `stats`, `subscriptions` and `top` show of a topic.
 *
 * A broker computes its rates once a minute. So the rates here come from the counters of two samples.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { countClients, countConsumers } from "../../PulsarAdmin/clients.ts"
import * as TopicName from "../../TopicName.ts"
import type { AdminConnection } from "../input/flags.ts"
import { withSurveyClient } from "../subscriptions/entries.ts"

export interface Sample extends PulsarAdmin.Diagnosis {
  readonly at: number
}

export const sample = Effect.fnUntraced(
  function*(topic: string, input: AdminConnection & { readonly stalledAfter: number }, previous?: Sample) {
    // The counters are fetched first, and reading a backlog can take seconds.
    const at = yield* Clock.currentTimeMillis
    const diagnosis = yield* withSurveyClient(
      PulsarAdmin.diagnose(topic, { stalledAfter: input.stalledAfter, previous }),
      input,
      topic
    )
    return { ...diagnosis, at } satisfies Sample
  }
)

/** Counts the messages of each backlog. The broker must read the backlogs for this, so `top` doesn't call it. */
export const countMessages = Effect.fnUntraced(function*({ stats, topic }: Sample) {
  const { subscriptions } = yield* PulsarAdmin.PulsarAdmin
  const counts = new Map<string, number | undefined>()
  for (const [name, { msgBacklog }] of Object.entries(stats?.subscriptions ?? {})) {
    const count = Effect.orElseSucceed(subscriptions.countMessages(topic, name), () => undefined)
    counts.set(name, msgBacklog === 0 ? 0 : yield* count)
  }
  return counts
})

export const stateNames: Readonly<Record<PulsarAdmin.StallCause | PulsarAdmin.SubscriptionState, string>> = {
  ok: "ok",
  unknown: "can't tell",
  system: "broker's own",
  noBroker: "no broker",
  noConsumer: "no consumer",
  blocked: "blocked",
  notAcknowledging: "held or hanging",
  redelivering: "not acknowledging",
  noPermits: "no permits",
  openTransaction: "open transaction",
  notDelivering: "not delivered",
  delayed: "delayed"
}

const problemNames = {
  unfinished: "unfinished message",
  firstChunkMissing: "inside a message",
  withheld: "message withheld"
}

/** A subscription's state for a table. */
export const stateNameOf = ({ chunkedMessage, state }: Report["subscriptions"][number]): string =>
  chunkedMessage !== undefined && state === "notDelivering" ? problemNames[chunkedMessage.problem] : stateNames[state]

/** The worst of a subscription's verdicts over all partitions: a stall if there is one, else `unknown`, else `ok`. */
const worstOf = (verdicts: ReadonlyArray<PulsarAdmin.Verdict>) => {
  const others = verdicts.filter(({ state }) => state !== "ok")
  return others.find(({ state }) => state !== "unknown") ?? others.at(0) ?? verdicts.at(0)
}

const round = (rate: number): number => Math.abs(rate) < 10 ? Math.round(rate * 10) / 10 : Math.round(rate) || 0

/** The id of a segment. One that was a classic topic has no id in its name, and keeps that name. */
export const segmentIn = (name: string): number | string =>
  TopicName.isScalable(name) ? Number(name.slice(name.lastIndexOf("-") + 1)) : name

const consumersOf = (topic: string, stats: PulsarAdmin.TopicStats, subscription: string) =>
  Object.entries(Object.keys(stats.partitions).length > 0 ? stats.partitions : { "": stats }).flatMap(
    ([name, part]) => {
      const own: PulsarAdmin.SubscriptionStats | undefined = part.subscriptions[subscription]
      return own?.consumers?.map((consumer) => ({
        name: consumer.consumerName,
        address: consumer.address.replace(/^\//, ""),
        partition: name === "" || TopicName.isScalable(topic) ? null : TopicName.partitionIn(name),
        ...(TopicName.isScalable(topic) && { segment: segmentIn(name) }),
        permits: consumer.availablePermits,
        unacknowledged: own.type.endsWith("Shared") ? consumer.unackedMessages : null,
        blocked: consumer.blockedConsumerOnUnackedMsgs,
        lastAcknowledged: consumer.lastAckedTimestamp > 0 ? new Date(consumer.lastAckedTimestamp).toJSON() : null
      })) ?? []
    }
  )

export type Report = ReturnType<typeof reportOf>

/** Builds a topic's report. Without an earlier sample the rates are the broker's own. Pure. */
export const reportOf = (
  { at, findings, stats, topic, verdicts }: Sample,
  before?: Sample,
  messages?: ReadonlyMap<string, number | undefined>
) => {
  const seconds = Math.max(0.001, (at - (before?.at ?? 0)) / 1000)
  const isScalable = TopicName.isScalable(topic)
  const parts = stats === undefined ? 0 : Object.keys(stats.partitions).length + stats.missingPartitions.length
  // A counter restarts when a broker loads the topic, so a smaller value gives no rate. A scalable topic has no counters.
  const rate = (now = 0, then: number | undefined, otherwise = 0) =>
    round(isScalable || then === undefined || now < then ? otherwise : (now - then) / seconds)
  const old = before?.stats
  const verdictsOf = Map.groupBy(verdicts, ({ subscription }) => subscription)
  return {
    topic,
    time: new Date(at).toISOString(),
    partitions: isScalable ? 0 : parts,
    ...(isScalable && { segments: parts }),
    producers: stats === undefined ? 0 : countClients(stats, ({ publishers }) => publishers.length),
    storageSize: stats?.storageSize ?? 0,
    rateIn: rate(stats?.msgInCounter, old?.msgInCounter, stats?.msgRateIn),
    rateOut: rate(stats?.msgOutCounter, old?.msgOutCounter, stats?.msgRateOut),
    bytesRateIn: rate(stats?.bytesInCounter, old?.bytesInCounter, stats?.msgThroughputIn),
    bytesRateOut: rate(stats?.bytesOutCounter, old?.bytesOutCounter, stats?.msgThroughputOut),
    subscriptions: stats === undefined ? [] : Object.keys(stats.subscriptions).sort().map((name) => {
      const own = stats.subscriptions[name]
      const verdict = worstOf(verdictsOf.get(name) ?? [])
      const isWhole = stats.missingPartitions.length === 0
      const { state, message } = verdict !== undefined && (isWhole || verdict.state !== "ok")
        ? verdict
        : { state: "unknown" as const, message: "some partitions have no broker" }
      const oldest = own.earliestMsgPublishTimeInBacklog
      return {
        name,
        type: own.type,
        durable: own.durable,
        backlog: own.msgBacklog,
        backlogMessages: messages?.get(name) ?? null,
        backlogBytes: own.msgBacklog === 0 ? 0 : own.backlogSize,
        backlogAgeSeconds: own.msgBacklog > 0 && oldest > 0 ? Math.max(0, Math.round((at - oldest) / 1000)) : null,
        backlogRate: round((own.msgBacklog - (old?.subscriptions[name]?.msgBacklog ?? own.msgBacklog)) / seconds),
        delayed: own.msgDelayed,
        unacknowledged: own.type.endsWith("Shared") ? own.unackedMessages : null,
        rateOut: rate(own.msgOutCounter, old?.subscriptions[name]?.msgOutCounter, own.msgRateOut),
        rateRedelivered: round(own.msgRateRedeliver),
        state,
        reason: message,
        ...(verdict?.chunkedMessage && { chunkedMessage: verdict.chunkedMessage }),
        cause: findings.find(({ subscription }) => subscription === name)?.cause ?? null,
        consumerCount: countConsumers(stats, name),
        consumers: consumersOf(topic, stats, name)
      }
    }),
    findings
  }
}
