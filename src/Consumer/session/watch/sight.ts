/** What the checks that are due together learn from the broker. Each question is sent at its first use, and only once. */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { BrokerView, Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { comparePositions, earliest, isEntry } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { CalmLast, CheckDeps, Sight } from "./check.ts"

/** One message may have come and another have gone, so the positions of a backlog of the same size are asked again after this time. */
const staleMillis = 900_000

/** The latest positions, if they have shown a backlog. */
interface Known {
  readonly positions: Last
  readonly at: number
  readonly arrivals: number
  /** Whether they differ from those before. */
  readonly hasMoved: boolean
  /** The size of the backlog at these positions, if the statistics were asked too. */
  size: number | undefined
}

const showsBacklog = ({ last, mark }: Last): boolean => isEntry(last) && (mark === undefined || isBefore(mark, last))

const isSame = (a: Last, b: Last): boolean =>
  comparePositions(a.last, b.last) === 0 && comparePositions(a.mark ?? earliest, b.mark ?? earliest) === 0

const once = <A>(question: () => Answer<A>): Answer<A> => {
  let cached: Answer<A> | undefined
  return Effect.suspend(() => cached ??= Effect.runSync(Effect.cached(question())))
}

export class Sights extends SessionComponent<Pick<CheckDeps, "chunks" | "watch">> {
  private known: Known | undefined

  onSubscribed(): void {
    this.known = undefined
  }

  open(connection: Connection, isMinute: boolean): Sight {
    const { subscription } = this.deps
    let positions: Last | undefined
    let size: number | undefined
    const pair = () => {
      if (this.known !== undefined && this.known.positions === positions) this.known.size = size ?? this.known.size
    }
    const last = once(() =>
      Effect.map(subscription.last(connection), (answer) => {
        this.onLast(positions = answer)
        pair()
        return answer
      })
    )
    const view = once(() =>
      Effect.map(subscription.viewIfAttached(connection), (answer) => {
        size = answer.backlog
        pair()
        return answer
      })
    )
    // A non-durable session needs the positions themselves, which show a lost or moved cursor. But delayed messages may stay for long.
    const { positionKind, singleActive } = this.settings
    const mayReuse = positionKind === "durable" || (!singleActive && this.known !== undefined)
    const calmLast = mayReuse ? once(() => this.askCalmly(last, view)) : last
    return { connection, isMinute, last, view, calmLast }
  }

  private onLast(positions: Last): void {
    const { deps: { chunks, timers: { now }, watch: { arrivals } }, known } = this
    const hasMoved = known === undefined || !isSame(known.positions, positions)
    const size = hasMoved ? undefined : known.size
    this.known = showsBacklog(positions) ? { positions, at: now, arrivals, hasMoved, size } : undefined
    chunks.streamed?.starving.onTopicEnd(positions.last)
  }

  /** Begins with the question that is likely to be enough: the positions of a backlog that flows, and otherwise the statistics. */
  private askCalmly(last: Answer<Last>, view: Answer<BrokerView>): Answer<CalmLast> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { timers: { now }, watch: { arrivals, furthest } }, known } = this
      if (known !== undefined) {
        const hasGrown = furthest !== undefined && isBefore(known.positions.last, furthest)
        if (hasGrown || (known.hasMoved && arrivals !== known.arrivals)) return yield* last
        if (now - known.at >= staleMillis) {
          const positions = yield* last
          return isSame(known.positions, positions) ? "unchanged" : positions
        }
      }
      const size = (yield* Effect.orElseSucceed(view, () => undefined))?.backlog
      if (size !== 0) return size !== undefined && size === known?.size ? known.positions : yield* last
      this.known = undefined
      return "empty"
    })
  }
}
