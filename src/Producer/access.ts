/**
 * Which access mode a producer asks for when it opens again, and what a refusal then means.
 *
 * A broker that is asked for fencing first drops the topic's producers, without telling them, and only then checks the topic
 * epoch. So a replaced leader must not ask for it again: a producer first asks without fencing, to learn who has the topic.
 * Nor must it wait behind its successor, because a broker never checks the epoch of a producer that has waited.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../Client/connection/connection.ts"
import { isFencedByName, isFencedByShared, isFencedByWaiting } from "../Client/connection/serverError.ts"
import { CommandType } from "../Protocol/frame.ts"
import { type BaseCommand, type Long, pulsar } from "../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../Protocol/uint64.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Settings } from "./options.ts"

const { Exclusive, ExclusiveWithFencing, Shared, WaitForExclusive } = pulsar.proto.ProducerAccessMode

/** Twice the time that a broker takes by default to notice a dead connection. */
const lostConnectionMillis = 120_000

type Answer = Effect.Effect<BaseCommand, PulsarError.PulsarError>

export class Access {
  /** The topic epoch that this cluster has given to the producer. */
  topicEpoch: Long | undefined
  /** The connection on which the producer was last open, unless it has asked on another since. */
  onlyConnection: Connection | undefined
  /** Since when every attempt has found the producer's own name on the topic. */
  private heldSince: number | undefined
  private readonly settings: Settings
  private readonly now: () => number

  constructor(settings: Settings, now: () => number) {
    this.settings = settings
    this.now = now
  }

  /** Requests the access of a producer that was open before, under the name `name`. */
  regain(connection: Connection, name: string, ask: (mode: number) => Answer): Answer {
    const { heldSince = this.now(), settings: { accessMode, name: chosenName, topic } } = this
    this.heldSince = undefined
    if (connection !== this.onlyConnection) this.onlyConnection = undefined
    const hasFenced = accessMode === ExclusiveWithFencing && this.topicEpoch !== undefined
    const hasWaited = accessMode === WaitForExclusive && this.topicEpoch !== undefined
    const busy = ({ operation, reason: { message } }: PulsarError.PulsarError) =>
      Effect.fail(PulsarError.make(operation, new PulsarError.BusyError({ message, holder: "producer" }), topic))
    return Effect.catch(ask(hasFenced || hasWaited ? Exclusive : accessMode), (error) => {
      if ((hasFenced || hasWaited) && isFencedByShared(error)) {
        return Effect.andThen(this.requireEpoch(connection, ask(Shared)), () => ask(accessMode))
      }
      if (hasFenced && isFencedByWaiting(error)) return ask(accessMode)
      if (hasWaited && isFencedByWaiting(error)) return busy(error)
      if (!isFencedByName(error, name)) return Effect.fail(error)
      // The holder may be this producer on a lost connection. A successor that has chosen the same name gives the same refusal,
      // but to wait until the broker drops a dead connection would fail the sends of a leader without any rival.
      if (hasFenced && (chosenName === undefined || this.onlyConnection === undefined)) return ask(accessMode)
      const mayBeSuccessor = (hasFenced || hasWaited) && chosenName !== undefined
      if (mayBeSuccessor && this.now() - heldSince >= lostConnectionMillis) return Effect.fail(error)
      this.heldSince = heldSince
      return busy(error)
    })
  }

  /**
   * Fails if the producer has had a successor. A refusal for shared producers doesn't rule that out: a broker may call a successor
   * shared if the fenced producer had writes in flight. But it tells a new shared producer the topic epoch.
   */
  private requireEpoch(connection: Connection, askShared: Answer): Effect.Effect<void, PulsarError.PulsarError> {
    const { settings: { producerId, topic }, topicEpoch } = this
    return Effect.gen(function*() {
      const { producerSuccess } = yield* askShared
      yield* connection.request("createProducer", topic, (requestId) => ({
        type: CommandType.CLOSE_PRODUCER,
        closeProducer: { producerId, requestId }
      }))
      if (Uint64.toNumber(producerSuccess!.topicEpoch) <= Uint64.toNumber(topicEpoch!)) return
      const reason = new PulsarError.ProducerFencedError({
        message: "another exclusive producer has opened the topic meanwhile"
      })
      return yield* Effect.fail(PulsarError.make("createProducer", reason, topic))
    })
  }
}
