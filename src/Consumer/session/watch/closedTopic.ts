/**
 * Pulsar 2.10.5 to 5.0.2 can leave a consumer on a closed topic, if its subscription is created during an unload or a deletion. This check
 * detects that. It can go when all supported brokers close such a consumer (`leavesOnClosedTopics`).
 *
 * The closed topic answers every request as an idle one does, but the broker computes rates only for the consumers of its open topics. So the
 * consumer sends *void* acknowledgements, which name no entry, and reads its rate of acknowledgements each minute. A rate that changes proves
 * that the topic is open. One reading doesn't, because the broker may have computed it while the topic was closing.
 *
 * A rate that stays the same proves nothing, because `statsUpdateFrequencyInSecs` may be longer. Then `endComparison.ts` begins, which needs a new
 * message on the topic. After six minutes without any proof, the consumer subscribes again on suspicion, if its broker is known to count void
 * acknowledgements.
 */
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Check, CheckDeps, Sight } from "./check.ts"
import { closingMillis, EndComparison } from "./endComparison.ts"

/** After so many readings without a proof, the consumer subscribes again. That allows for a period of five minutes. */
const maxReadings = 6
/** A consumer that may not subscribe again gives up after so many. */
const leastReadings = 2
/**
 * Each void acknowledgement halves the time to the next reading, while that is longer than this. So one falls into the broker's latest
 * period: at first if that lasts a minute, and later even if it lasts only a second.
 */
const halvingMillis = { first: 45_000, later: 500 }

/** What one subscribe has done to learn its rate. */
interface Trial {
  /** Whether the application has begun to receive. A paused one has not, even if it waits. */
  isReceiving: boolean
  /** The void acknowledgements since the latest reading. */
  voidAcks: number
  readings: number
  /** The latest rate that the broker has named. */
  rate: number | undefined
}

export class ClosedTopic extends SessionComponent<CheckDeps> implements Check {
  private isOpen = false
  /** The cut-offs before the latest subscribe that may have created the subscription, and its time. */
  private created: { readonly cutOffs: number; readonly at: number } | undefined
  private trial: Trial | undefined
  /** Most sessions never need it. */
  private comparison: EndComparison | undefined
  /** A broker may compute no rates at all. So after one resubscribe, the next needs a broker that has shown a rate on time. */
  private maySuspect = true

  onSubscribed({ options, serverVersion }: Connection): void {
    const { subscription: { cutOffs, subscribedAt }, watch } = this.deps
    // On Exclusive and Failover each nack brings a resubscribe. That creates no subscription, so the earlier findings hold.
    if (this.created?.cutOffs !== cutOffs || this.settings.positionKind !== "durable") {
      this.created = { cutOffs, at: subscribedAt }
      this.isOpen = false
    }
    this.comparison?.stop()
    this.trial = undefined
    if (this.isOpen) return
    // A proxy names its own version, and the broker behind it may be older.
    const isKnownToIgnore = options.proxyToBroker === undefined && BrokerVersion.ignoresVoidAcks(serverVersion)
    if (!this.settings.singleActive && !isKnownToIgnore) return this.compareEnds()
    this.trial = { isReceiving: false, voidAcks: 0, readings: 0, rate: undefined }
    watch.lookIn(this, closingMillis)
  }

  /** Begins the comparison, unless it is running or needless. */
  compareEnds(): void {
    if (this.isOpen) return
    this.comparison ??= new EndComparison(this.deps, { ...this.deps, onGrown: () => this.onOpen() })
    this.comparison.start(this.created!.at)
  }

  look(sight: Sight): Effect.Effect<number | undefined> {
    const { trial } = this
    if (trial === undefined) return Effect.undefined
    return Effect.map(sight.isMinute ? this.onMinute(trial, sight) : Effect.void, () => {
      if (this.trial !== trial) return undefined
      const { untilMinute } = this.deps.watch
      // The first rate falls by itself.
      if (trial.readings === 1 && trial.rate) return untilMinute
      this.acknowledgeVoid(trial)
      return untilMinute > halvingMillis[trial.readings === 0 ? "first" : "later"]
        ? Math.ceil(untilMinute / 2)
        : untilMinute
    })
  }

  /** Any acknowledgement makes the broker announce the end of a terminated topic, after which the application can't seek. */
  private acknowledgeVoid(trial: Trial): void {
    const { ackSender, buffer, consumer: { queue }, subscription, watch } = this.deps
    trial.isReceiving ||= watch.furthest !== undefined || (queue.isAwaited && !buffer.permits.isExhausted)
    if (!trial.isReceiving || subscription.isSeeking) return
    ackSender.sendVoid()
    trial.voidAcks++
  }

  private onMinute(trial: Trial, sight: Sight): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      if (trial.voidAcks === 0 && trial.readings === 0) return this.compareEnds()
      const { rate: before } = trial
      const rate = (yield* Effect.orElseSucceed(sight.view, () => undefined))?.ackRate
      if (this.trial !== trial) return
      trial.rate = rate ?? before
      if (before !== undefined && trial.rate !== before) return this.onOpen()
      if (++trial.readings === 1 && rate) return void (this.maySuspect = true)
      this.compareEnds()
      const maySuspect = this.maySuspect && BrokerVersion.countsVoidAcks(sight.connection.serverVersion)
      if (maySuspect && trial.readings >= maxReadings) yield* this.suspect(trial, sight)
      else if (!maySuspect && trial.readings >= leastReadings) this.trial = undefined
    })
  }

  /** Subscribes again, unless that would repeat a message or miss one. */
  private suspect(trial: Trial, sight: Sight): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { subscription, watch, watch: { arrivals } }, settings: { positionKind, singleActive } } = this
      const positions = yield* Effect.orElseSucceed(sight.last, () => undefined)
      const view = yield* Effect.orElseSucceed(sight.view, () => undefined)
      if (this.trial !== trial) return
      if (this.comparison!.showsGrowth(positions)) return this.onOpen()
      // The broker would delete a non-durable Shared subscription, and its delayed messages would be missed.
      const mayMiss = positionKind !== "durable" && !singleActive && view?.backlog !== 0
      const isIdle = watch.arrivals === arrivals && watch.holdsNothing(positions?.mark, view) && !watch.hasOldest
      if (mayMiss || !isIdle || subscription.isSeeking) return
      this.maySuspect = false
      this.trial = undefined
      this.deps.onTopicClosed(false)
    })
  }

  private onOpen(): void {
    this.isOpen = true
    this.trial = undefined
    this.comparison?.stop()
  }
}
