/**
 * Runs a program once for each of its frames and each fault. The result must be the undisturbed one, or a typed error.
 */
import { Cause, Effect, Exit, Random } from "effect"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { type Line, logged } from "../Warnings/support.ts"
import { consuming } from "./consuming.ts"
import { fits, type Program, type World } from "./program.ts"
import { reading } from "./reading.ts"
import { type Disturbance, type Fault, faults, isRequest, Relay, type Relayed } from "./relay.ts"
import { sending } from "./sending.ts"
import { runToEnd } from "./time.ts"

export const programs: Readonly<Record<string, Program>> = { ...sending, ...consuming, ...reading }

/** No default time limit is this short, so these faults must not even cause an error. */
const harmless: ReadonlyArray<Fault | undefined> = [undefined, "pause1", "pause4", "pause6"]

const brokerOptions = ({ broker }: Program): TestBroker.Options => ({
  transport: "memory",
  serverVersion: "Pulsar Server4.0.8",
  ...broker,
  quirks: { announcesEndOnce: true, deletesCursorsLate: true, losesLastId: true, ...broker?.quirks }
})

const play = Effect.fnUntraced(function*(api: World["api"], program: Program, relay: Relay, results: Array<string>) {
  const { Codec, PulsarClient, Topic, Transport } = api
  const [broker, standby] = yield* Effect.replicateEffect(TestBroker.make(brokerOptions(program)), 2)
  const through = (transportTo: Relay["transportTo"]): World["aside"] => (step, on = broker) =>
    Effect.scoped(step).pipe(
      Effect.provide(PulsarClient.layer({ serviceUrl: on.serviceUrl })),
      Effect.provideService(Transport.Transport, transportTo([broker, standby]))
    )
  const aside = through((brokers) => TestBroker.memoryTransport(...brokers))
  const world = { api, aside, broker, results, standby, topic: Topic.make("t", { codec: Codec.string }) }
  yield* through((brokers) => relay.transportTo(brokers))(Effect.gen(() => program.run(world)))
  // A pause holds up a pong too.
  const violations = broker.violations.filter(({ kind }) => kind !== "NoPong")
  if (violations.length > 0) yield* Effect.die(JSON.stringify(violations))
}, Effect.scoped)

/** Runs a program once. `wrong` says what was wrong with it. */
export const runProgram = async (api: World["api"], program: Program, disturbance?: Disturbance) => {
  const relay = new Relay(disturbance)
  const results: Array<string> = []
  let warnings: ReadonlyArray<Line> = []
  const exit = await runToEnd(logged(({ lines }) => {
    warnings = lines
    return Random.withSeed(play(api, program, relay, results), 1)
  }))
  const error = exit !== undefined && Exit.isFailure(exit) ? Cause.squash(exit.cause) : undefined
  const isExcused = exit !== undefined && Exit.hasFails(exit) && api.PulsarError.isPulsarError(error) &&
    !harmless.includes(disturbance?.fault)
  const wrong = exit === undefined
    ? "it never ends"
    : error !== undefined && !isExcused
    ? `it fails with ${error}`
    : fits(program, results, isExcused)
    ? undefined
    : "the result is wrong"
  return { error, frames: relay.frames, warnings, wrong: wrong && `${wrong}: [${results.join(" ")}]` }
}

/** Runs one of the sweep's programs. Its `problem` ends with the command that replays it. */
export const runOnce = async (api: World["api"], name: string, disturbance?: Disturbance) => {
  const run = await runProgram(api, programs[name], disturbance)
  const replay = [name, disturbance?.frame, disturbance?.fault].join(" ").trim()
  const place = disturbance === undefined ? "undisturbed" : `at ${run.frames[disturbance.frame]?.name}`
  return { ...run, problem: run.wrong && `${run.wrong} ${place}; npm run verify -- sweep -- ${replay}` }
}

/** Every fault at every frame of an undisturbed run. */
export const disturbancesOf = (frames: ReadonlyArray<Relayed>): Array<Disturbance> =>
  frames.flatMap((relayed, frame) =>
    (Object.keys(faults) as Array<Fault>)
      .filter((fault) => !("error" in faults[fault]) || isRequest(relayed))
      .map((fault) => ({ fault, frame }))
  )
