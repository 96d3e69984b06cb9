/**
 * Registers a consumer with the controller of a scalable topic, as a member of its subscription, and hears which segments the member is
 * assigned. The controller knows a member only by its name, so each registration has a name of its own.
 */
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { randomUUID } from "node:crypto"
import type { Change } from "../../ConnectionState.ts"
import { CommandType } from "../../Protocol/frame.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Deadline } from "../sessions/supervisor.ts"
import { BrokerWatch, type Client } from "./brokerWatch.ts"
import type { LayoutWatch } from "./layoutWatch.ts"

export interface Member {
  readonly subscription: string
  /** The beginning of the member's name. */
  readonly name: string
  readonly type: keyof typeof pulsar.proto.ScalableConsumerType
  /** How long the member stays after its scope has closed, in milliseconds. It is called when the scope closes. */
  readonly lingerMillis?: () => number
  readonly onAssigned?: (segments: ReadonlySet<number>) => void
  readonly onState?: (change: Change) => void
  readonly onFailed?: (error: PulsarError) => void
}

/** Succeeds with the first assignment, and stays a member until the scope closes. */
export const join = (
  layout: LayoutWatch,
  member: Member,
  deadline: Deadline,
  client: Client
): Effect.Effect<void, PulsarError, Scope.Scope> =>
  Effect.suspend(() => {
    const { topic } = layout
    const { lingerMillis, onAssigned, onFailed, onState, subscription } = member
    const consumerName = `${member.name}-${randomUUID().slice(0, 8)}`
    const consumerType = pulsar.proto.ScalableConsumerType[member.type]
    const locate = Effect.suspend(() => {
      const { tlsUrl, url } = layout.current.controller
      const named = client.lookup.named(url, tlsUrl)
      return named === undefined ? client.lookup.broker(topic) : Effect.succeed(named)
    })
    const watch: BrokerWatch = new BrokerWatch({
      operation: "subscribe",
      topic,
      locate,
      start: (id) => ({
        type: CommandType.SCALABLE_TOPIC_SUBSCRIBE,
        scalableTopicSubscribe: { requestId: id, consumerId: id, topic, subscription, consumerName, consumerType }
      }),
      // Between two connections the member stays, so that nobody's segments change.
      stop: (consumerId, requestId) =>
        !watch.sessionState.isClosed ? undefined : {
          type: CommandType.SCALABLE_TOPIC_UNSUBSCRIBE,
          scalableTopicUnsubscribe: { requestId, consumerId }
        },
      stopAfterMillis: lingerMillis,
      onUpdate: (command) => {
        const { assignment } = command.scalableTopicAssignmentUpdate ?? command.scalableTopicSubscribeResponse!
        onAssigned?.(new Set(assignment?.segments.map(({ segmentId }) => Uint64.toNumber(segmentId))))
      },
      onState,
      ...(onFailed && { onFailed })
    })
    let { controller } = layout.current
    // A controller that has lost its place doesn't tell its members.
    const forget = layout.listen(({ controller: now }) => {
      if (now.url !== controller.url && watch.sessionState.connection !== undefined) watch.restart()
      controller = now
    })
    // When a broker notices late that a member's former connection is lost, it takes the member for lost and evicts it after a minute.
    const stayKnown = Effect.forever(Effect.map(Effect.sleep("20 seconds"), () => watch.repeat()))
    return Effect.all([
      Effect.addFinalizer(() => Effect.sync(forget)),
      watch.run(deadline, client),
      Effect.forkScoped(stayKnown)
    ], { discard: true })
  })
