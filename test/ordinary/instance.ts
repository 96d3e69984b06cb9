/** One instance of a worker under its supervisor, which starts a new process whenever the last has ended. */
import { Cause, Clock, Context, Deferred, Effect, Metric, Random, Scheduler } from "effect"
import { PulsarError } from "../../src/index.ts"
import { memoryTransport, type TestBroker } from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { linkTo } from "../order/link.ts"
import type { DatabaseServer } from "./database.ts"
import { topicsOf } from "./shop.ts"
import type { Version } from "./version.ts"
import type { EffectWorker, PromiseWorker, Shop, Worker } from "./worker.ts"

interface Setting {
  readonly version: Version
  readonly worker: Worker
  readonly pod: string
  readonly broker: TestBroker
  readonly database: DatabaseServer
  /** Gets the error of a process that has ended by itself. */
  readonly onCrash: (text: string) => void
}

export interface Instance {
  /** Sends SIGTERM, and waits for the end of the process. */
  readonly terminate: Effect.Effect<void>
  readonly kill: Effect.Effect<void>
  /** Cuts its connections to the broker, and refuses new ones for a time. The database stays in reach. */
  readonly cutOff: (millis: number) => Effect.Effect<void>
}

const restartMillis = 1000

/** The link ignores the address. A name of its own lets each client with promises find its link. */
let clients = 0
const newServiceUrl = () => `pulsar://worker-${clients++}.invalid:6650`

const withEffect = ({ effect }: Version, worker: EffectWorker, shop: Shop) =>
  Effect.scoped(worker.effect(effect, shop)).pipe(
    Effect.provide(effect.PulsarClient.layer({ serviceUrl: newServiceUrl() }), { local: true }),
    Effect.provideService(Metric.MetricRegistry, new Map())
  )

const withPromises = Effect.fnUntraced(
  function*({ promises, testServices }: Version, worker: PromiseWorker, shop: Shop) {
    const serviceUrl = newServiceUrl()
    const services = yield* Effect.context<Transport>()
    testServices.set(serviceUrl, Context.pick(Transport, Clock.Clock, Scheduler.Scheduler, Random.Random)(services))
    const client = new promises.Client({ serviceUrl, logLevel: "error", logger: () => {} })
    const close = Effect.promise(() => client.close().finally(() => testServices.delete(serviceUrl)))
    yield* Effect.tryPromise({ try: () => worker.promises(client, shop), catch: (error) => error }).pipe(
      Effect.ensuring(close)
    )
  }
)

/** A standby on Exclusive fails like this for as long as it isn't needed. */
const isBusy = (error: unknown) => PulsarError.isPulsarError(error) && error.reason._tag === "BusyError"

export const startInstance = Effect.fnUntraced(function*({ broker, database, onCrash, pod, version, worker }: Setting) {
  const newLink = () => linkTo(broker.serviceUrl, memoryTransport(broker), 0)

  const startProcess = Effect.gen(function*() {
    const end = new AbortController()
    const ended = Deferred.makeUnsafe<void>()
    let link = newLink()
    const exit = Effect.sync(() => {
      end.abort()
      link.kill()
      Deferred.doneUnsafe(ended, Effect.void)
    })
    const shop = { ...topicsOf(version), database: database.connect(end.signal), pod }
    const fiber = yield* ("effect" in worker ? withEffect(version, worker, shop) : withPromises(version, worker, shop))
      .pipe(
        Effect.andThen(Effect.fail("the program has returned")),
        Effect.catchIf(isBusy, () => Effect.void),
        Effect.catchCause((cause) => Effect.sync(() => end.signal.aborted || onCrash(Cause.pretty(cause)))),
        Effect.provideService(Transport, { connect: (address) => link.transport.connect(address) }),
        Effect.ensuring(exit),
        Effect.forkScoped
      )
    const terminate = Effect.andThen(Effect.sync(() => fiber.interruptUnsafe()), Deferred.await(ended))
    const cutOff = Effect.fnUntraced(function*(millis: number) {
      link.kill()
      yield* Effect.sleep(millis)
      if (!end.signal.aborted) link = newLink()
    })
    return { ended: Deferred.await(ended), terminate, kill: Effect.andThen(exit, terminate), cutOff }
  })

  let process = yield* startProcess
  yield* Effect.forkScoped(Effect.forever(Effect.gen(function*() {
    yield* Effect.andThen(process.ended, Effect.sleep(restartMillis))
    process = yield* startProcess
  })))
  return {
    terminate: Effect.suspend(() => process.terminate),
    kill: Effect.suspend(() => process.kill),
    cutOff: (millis) => Effect.suspend(() => process.cutOff(millis))
  } satisfies Instance
})
