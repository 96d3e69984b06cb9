/**
 * Registers a consumer with the controller of a scalable topic, as a member of its subscription, and hears which segments the member is
 * assigned. The controller knows a member only by its name, and tells its news to the latest registration of that name.
 */
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { randomInt, randomUUID } from "node:crypto"
import type { Change } from "../../ConnectionState.ts"
import { CommandType } from "../../Protocol/frame.ts"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { segmentOf } from "../../TopicName.ts"
import type { Connection } from "../connection/connection.ts"
import type { Target } from "../connection/connectionPool.ts"
import type { Request } from "../connection/requests.ts"
import type { Deadline } from "../sessions/supervisor.ts"
import { BrokerWatch, type Client } from "./brokerWatch.ts"
import type { LayoutWatch } from "./layoutWatch.ts"
import { findBroker } from "./namedBroker.ts"

export interface Member {
  readonly subscription: string
  readonly name: string
  readonly type: keyof typeof pulsar.proto.ScalableConsumerType
  /** How long the member stays after its scope has closed, in milliseconds. It is called when the scope closes. */
  readonly lingerMillis?: () => number
  readonly onAssigned?: (segments: ReadonlySet<number>) => void
  readonly onState?: (change: Change) => void
  readonly onFailed?: (error: PulsarError) => void
}

export const uniqueName = (name: string): string => `${name}-${randomUUID().slice(0, 8)}`

/**
 * The controller removes a member only for the id of its latest registration. A random id keeps one process from removing its successor
 * of the same name. The range is above that of request ids.
 */
const identityOf = (name: string) => ({
  // The name becomes a part of a path in the metadata store.
  consumerName: name.replace(/^\.{0,2}$/, "_$&"),
  consumerId: randomInt(2 ** 47, 2 ** 48)
})

/** Names that spread over the brokers of the topic's namespace. A lookup creates no topic. */
function* neighboursOf({ current, topic }: LayoutWatch): Generator<string> {
  for (const segment of current.active) yield segment.topic
  // A permission for the topic covers all names of segments. By HTTP, only the names of topics are found without existing.
  for (let id = 0; id < 24; id++) yield segmentOf(topic, { id, start: 0, end: 0 })
  for (let i = 0; i < 24; i++) yield `${topic}-${i}`
}

export class Membership {
  private readonly layout: LayoutWatch
  private readonly member: Member
  private readonly client: Client
  private readonly watch: BrokerWatch
  private identity: ReturnType<typeof identityOf>
  /** Every registration that was asked for. One whose answer never came would keep its share for as long as its connection lasts. */
  private readonly asked = new Map<Connection, Set<number>>()
  private isFirstSearch = true

  constructor(layout: LayoutWatch, member: Member, client: Client) {
    const { onAssigned, onFailed, onState } = member
    this.layout = layout
    this.member = member
    this.client = client
    this.identity = identityOf(member.name)
    this.watch = new BrokerWatch({
      operation: "subscribe",
      topic: layout.topic,
      locate: Effect.gen(() => this.findController()),
      start: (requestId, connection) => this.register(requestId, connection),
      updateId: () => this.identity.consumerId,
      onUpdate: (command) => {
        const { assignment } = command.scalableTopicAssignmentUpdate ?? command.scalableTopicSubscribeResponse!
        this.unregister(0, this.identity.consumerId)
        onAssigned?.(new Set(assignment?.segments.map(({ segmentId }) => Uint64.toNumber(segmentId))))
      },
      onState,
      ...(onFailed && { onFailed })
    })
  }

  /** Succeeds with the first assignment, or at once without a deadline. Stays a member until the scope closes. */
  join(deadline: Deadline | undefined): Effect.Effect<void, PulsarError, Scope.Scope> {
    return Effect.gen({ self: this }, function*() {
      const { layout, watch } = this
      let { controller } = layout.current
      // A controller that has lost its place doesn't always tell its members.
      const forget = layout.listen(({ controller: now }) => {
        if (now.url !== controller.url && watch.sessionState.connection !== undefined) watch.restart()
        controller = now
      })
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          forget()
          this.unregister(this.member.lingerMillis?.() ?? 0)
        })
      )
      yield* watch.run(deadline, this.client)
      // When Pulsar 5.0.1 notices late that a name's former connection is lost, it takes the member for lost and evicts it after a minute.
      yield* Effect.forkScoped(Effect.forever(Effect.map(Effect.sleep("20 seconds"), () => watch.repeat())))
    })
  }

  /** The former name leaves only after the new one has joined, because the controller forgets a subscription without members. */
  rename(name: string): void {
    const identity = identityOf(name)
    if (identity.consumerName === this.identity.consumerName) return
    this.identity = identity
    this.watch.restart()
  }

  private *findController(): Effect.fn.Return<Target, PulsarError> {
    const { isFirstSearch, layout, layout: { topic } } = this
    this.isFirstSearch = false
    // Pulsar 5.0.1 doesn't announce a new controller.
    const { controller } = isFirstSearch ? layout.current : yield* layout.refresh
    return yield* findBroker({
      ...controller,
      operation: "subscribe",
      topic,
      role: "the topic's controller",
      neighbours: neighboursOf(layout),
      ask: (connection) => connection.request("subscribe", topic, (requestId) => this.register(requestId, connection))
    }, this.client)
  }

  private register(requestId: number, connection: Connection): Request {
    const { asked, identity, layout: { topic }, member: { subscription, type } } = this
    for (const former of asked.keys()) if (former.lost !== undefined) asked.delete(former)
    asked.set(connection, new Set(asked.get(connection)).add(identity.consumerId))
    const consumerType = pulsar.proto.ScalableConsumerType[type]
    return {
      type: CommandType.SCALABLE_TOPIC_SUBSCRIBE,
      scalableTopicSubscribe: { ...identity, requestId, topic, subscription, consumerType }
    }
  }

  private unregister(afterMillis: number, keptId?: number): void {
    for (const [connection, ids] of this.asked) {
      for (const consumerId of ids) {
        if (consumerId === keptId) continue
        ids.delete(consumerId)
        connection.sendAfter(afterMillis, {
          type: CommandType.SCALABLE_TOPIC_UNSUBSCRIBE,
          scalableTopicUnsubscribe: { requestId: connection.takeRequestId(), consumerId }
        })
      }
    }
  }
}
