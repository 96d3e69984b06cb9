/** The database of the shop, which records its calls. It has a shard for each tenant. */
import { type Clock, Duration, Effect } from "effect"
import { idOf, type OrderEvent, type Tenant } from "./shop.ts"

export class DatabaseDown extends Error {}
export class ShardDown extends Error {}
export class InvalidOrder extends Error {}

/** What a worker sees of the database. A call stops at once, and writes nothing, if its signal aborts. */
export interface Database {
  readonly save: (event: OrderEvent, signal?: AbortSignal) => Promise<void>
  readonly saveAll: (events: ReadonlyArray<OrderEvent>, signal?: AbortSignal) => Promise<void>
  /** Throws at once if `save` would refuse the event as invalid. */
  readonly validate: (event: OrderEvent) => void
}

/** Its times are milliseconds of the run's clock. */
export interface Call {
  readonly events: ReadonlyArray<OrderEvent>
  readonly from: number
  readonly to: number
  readonly outcome: "written" | "failed" | "aborted"
}

/** A write that waits for a lock takes this much longer. */
const lockMillis = 6000
const refusalMillis = 25

/** A call that takes this long, whatever the others do. */
export interface SlowCall {
  readonly millis: number
  readonly outcome: "written" | "failed"
}

export class DatabaseServer {
  /** In the order of their ends. */
  readonly calls: Array<Call> = []
  running = 0
  isDown = false
  deadShard: Tenant | undefined
  invalid: OrderEvent | undefined
  nextCall: SlowCall | undefined
  /** Calls that begin meanwhile wait for a lock. */
  isLocked = false
  private readonly clock: Clock.Clock
  private readonly writeMillis: number

  constructor(clock: Clock.Clock, writeMillis: number) {
    this.clock = clock
    this.writeMillis = writeMillis
  }

  /** The connections of one process. Its calls end with it, and it can begin no more. */
  connect(processEnd: AbortSignal): Database {
    const saveAll: Database["saveAll"] = (events, signal) =>
      this.call(events, signal === undefined ? processEnd : AbortSignal.any([processEnd, signal]))
    const validate = (event: OrderEvent) => {
      if (!this.isInvalid(event)) return
      const now = this.clock.currentTimeMillisUnsafe()
      this.calls.push({ events: [event], from: now, to: now, outcome: "failed" })
      throw new InvalidOrder("no such product")
    }
    return { saveAll, save: (event, signal) => saveAll([event], signal), validate }
  }

  private async call(events: ReadonlyArray<OrderEvent>, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const from = this.clock.currentTimeMillisUnsafe()
    const slow = this.nextCall
    this.nextCall = undefined
    const refusal = slow?.outcome === "failed" ? new DatabaseDown("connection reset") : this.refusalOf(events)
    const millis = slow?.millis ??
      (refusal !== undefined ? refusalMillis : this.writeMillis + (this.isLocked ? lockMillis : 0))
    this.running++
    const { _tag } = await Effect.runPromiseExit(this.clock.sleep(Duration.millis(millis)), { signal })
    this.running--
    const to = this.clock.currentTimeMillisUnsafe()
    const outcome = _tag === "Failure" ? "aborted" : refusal === undefined ? "written" : "failed"
    this.calls.push({ events, from, to, outcome })
    if (outcome !== "written") throw outcome === "aborted" ? signal.reason : refusal
  }

  private isInvalid(event: OrderEvent): boolean {
    return this.invalid !== undefined && idOf(event) === idOf(this.invalid)
  }

  private refusalOf(events: ReadonlyArray<OrderEvent>): Error | undefined {
    if (this.isDown) return new DatabaseDown("connection refused")
    if (events.some((event) => this.isInvalid(event))) return new InvalidOrder("no such product")
    return events.some(({ tenant }) => tenant === this.deadShard) ? new ShardDown("no such shard") : undefined
  }
}
