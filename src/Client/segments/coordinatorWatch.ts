/**
 * Finds the transaction coordinators of scalable topics. No topic stands for them, so a broker is asked to name them, and to tell of
 * each move.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import { CommandType } from "../../Protocol/frame.ts"
import type { TcAssignment, TcAssignmentsSnapshot } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Target } from "../connection/connectionPool.ts"
import * as Supervisor from "../sessions/supervisor.ts"
import { assignTopic, connectTo, noTransactions } from "../transactions/coordinatorSession.ts"
import { BrokerWatch, type Client } from "./brokerWatch.ts"
import { findBroker } from "./namedBroker.ts"

export class CoordinatorWatch {
  private readonly client: Omit<Client, "clusters">
  private readonly onMoved: (id: number) => void
  private readonly starting = Semaphore.makeUnsafe(1)
  private isWatching = false
  private parallelism = 0
  private assignments = new Map<number, TcAssignment>()

  constructor(client: Omit<Client, "clusters">, onMoved: (id: number) => void) {
    this.client = client
    this.onMoved = onMoved
  }

  /** The number of coordinators. The first use starts the watch, which lasts until the scope closes. */
  readonly count: Effect.Effect<number, PulsarError.PulsarError, Scope.Scope> = Effect.map(
    this.starting.withPermit(Effect.suspend(() => this.isWatching ? Effect.void : this.start())),
    () => this.parallelism
  )

  locate(id: number): Effect.Effect<Target, PulsarError.PulsarError, Scope.Scope> {
    return Effect.flatMap(this.count, () => {
      const assignment = this.assignments.get(id)
      if (assignment === undefined) {
        const message = `no broker runs coordinator ${id} yet`
        return Effect.fail(PulsarError.make("transaction", new PulsarError.ServiceNotReadyError({ message })))
      }
      return findBroker({
        operation: "transaction",
        topic: undefined,
        role: `coordinator ${id}`,
        url: assignment.brokerServiceUrl,
        tlsUrl: assignment.brokerServiceUrlTls,
        neighbours: [],
        ask: (connection) => connection.request("transaction", undefined, connectTo(id, { scalable: true }))
      }, this.client)
    })
  }

  private start(): Effect.Effect<void, PulsarError.PulsarError, Scope.Scope> {
    const watch = new BrokerWatch({
      operation: "transaction",
      topic: assignTopic,
      locate: this.client.lookup.anyBroker,
      refusal: (connection) => connection.knowsScalableCoordinators ? undefined : noTransactions(),
      start: (watchId) => ({ type: CommandType.WATCH_TC_ASSIGNMENTS, watchTcAssignments: { watchId } }),
      stop: (watchId) => ({ type: CommandType.WATCH_TC_ASSIGNMENTS_CLOSE, watchTcAssignmentsClose: { watchId } }),
      onUpdate: ({ watchTcAssignmentsUpdate }) => this.hear(watchTcAssignmentsUpdate!.snapshot),
      onFailed: () => this.isWatching = false
    })
    // Give up before the transaction does, so that its error can say why.
    return Supervisor.deadlineIn(Duration.times(this.client.operationTimeout, 0.5)).pipe(
      Effect.flatMap((deadline) => watch.run(deadline, this.client)),
      Effect.map(() => void (this.isWatching = !watch.sessionState.isClosed)),
      Supervisor.allOrNothing
    )
  }

  private hear(snapshot: TcAssignmentsSnapshot | null | undefined): void {
    if (!snapshot) return
    const before = this.assignments
    this.parallelism = snapshot.parallelism
    this.assignments = new Map(snapshot.assignments.map((one) => [Uint64.toNumber(one.tcId), one]))
    for (const [id, now] of this.assignments) {
      const old = before.get(id)
      if (old?.brokerServiceUrl !== now.brokerServiceUrl || old.brokerServiceUrlTls !== now.brokerServiceUrlTls) {
        this.onMoved(id)
      }
    }
  }
}
