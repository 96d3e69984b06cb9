/** One instance of a worker under its supervisor, which starts a new process whenever the last has ended. */
import { Cause, Clock, Context, Deferred, Effect, Logger, Metric, Random, References, Scheduler } from "effect"
import { PulsarError, Warnings } from "../../src/index.ts"
import { memoryTransport, type TestBroker } from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { linkTo } from "../order/link.ts"
import type { DatabaseServer } from "./database.ts"
import { topicsOf } from "./shop.ts"
import type { Version } from "./version.ts"
import { type EffectWorker, type PromiseWorker, type Shop, storesOf, type Worker } from "./worker.ts"

type OnWarning = (code: Warnings.Code) => void

interface Setting {
  readonly version: Version
  readonly worker: Worker
  readonly pod: string
  readonly broker: TestBroker
  readonly database: DatabaseServer
  /** Gets the error of a process that has ended by itself. */
  readonly onCrash: (text: string) => void
  readonly onWarning: OnWarning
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

const withEffect = ({ effect }: Version, worker: EffectWorker, shop: Shop, onWarning: OnWarning) => {
  const logger = Logger.make(({ fiber }) => {
    const code = fiber.getRef(References.CurrentLogAnnotations)[Warnings.annotation]
    if (code !== undefined) onWarning(code as Warnings.Code)
  })
  return Effect.scoped(worker.effect(effect, shop)).pipe(
    Effect.provide(effect.PulsarClient.layer({ serviceUrl: newServiceUrl() }), { local: true }),
    Effect.provideService(Metric.MetricRegistry, new Map()),
    Effect.provideService(Logger.CurrentLoggers, new Set([logger])),
    Effect.provideService(References.MinimumLogLevel, "Warn")
  )
}

const withPromises = Effect.fnUntraced(
  function*({ promises, testServices }: Version, worker: PromiseWorker, shop: Shop, onWarning: OnWarning) {
    const serviceUrl = newServiceUrl()
    const services = yield* Effect.context<Transport>()
    testServices.set(serviceUrl, Context.pick(Transport, Clock.Clock, Scheduler.Scheduler, Random.Random)(services))
    const client = new promises.Client({ serviceUrl, logLevel: "warn", logger: ({ code }) => code && onWarning(code) })
    const close = Effect.promise(() => client.close().finally(() => testServices.delete(serviceUrl)))
    yield* Effect.tryPromise({ try: () => worker.promises(client, shop), catch: (error) => error }).pipe(
      Effect.ensuring(close)
    )
  }
)

/** A standby on Exclusive fails like this for as long as it isn't needed. */
const isBusy = (error: unknown) => PulsarError.isPulsarError(error) && error.reason._tag === "BusyError"

export const startInstance = Effect.fnUntraced(function*(setting: Setting) {
  const { broker, database, onCrash, pod, version, worker } = setting
  const topics = topicsOf(version)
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
    const shop = { ...topics, stores: storesOf(worker, topics), database: database.connect(end.signal), pod }
    // The fibers of a killed process still end, but it logs no more.
    const onWarning: OnWarning = (code) => end.signal.aborted || setting.onWarning(code)
    const program = "effect" in worker
      ? withEffect(version, worker, shop, onWarning)
      : withPromises(version, worker, shop, onWarning)
    const fiber = yield* program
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
