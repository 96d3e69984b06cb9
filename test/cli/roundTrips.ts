/** Counts the round trips that a command waits for in turn. */
import { Effect } from "effect"
import { setImmediate, setTimeout } from "node:timers/promises"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { scopedProxy } from "../support/proxy.ts"
import { type Options, run } from "./runCli.ts"

/**
 * A TestBroker whose answers are held until the client has nothing more to ask. Each release is one round trip. Both run in this
 * process, so the silence is counted in turns of the event loop, which a busy machine doesn't change.
 */
export const distantBroker = Effect.fnUntraced(function*(options?: TestBroker.Options) {
  const broker = yield* TestBroker.make({ proxyThroughServiceUrl: true, ...options })
  const held: Array<() => void> = []
  let [roundTrips, pieces] = [0, 0]
  const releaseAtSilence = async () => {
    for (let seen = -1; seen !== pieces;) {
      seen = pieces
      // The pause lets a producer's batch leave.
      await setTimeout(2)
      for (let turn = 0; turn < 100; turn++) await setImmediate()
    }
    roundTrips++
    for (const write of held.splice(0)) write()
  }
  const { serviceUrl } = yield* scopedProxy(broker.serviceUrl, (client, dial) => {
    const server = dial()
    client.on("data", () => pieces++).on("close", () => server.destroy()).pipe(server)
    server.on("data", (bytes) => {
      pieces++
      if (held.push(() => client.write(bytes)) === 1) void releaseAtSilence()
    })
  })
  const cli = Effect.fnUntraced(function*(command: string, options?: Options) {
    const before = roundTrips
    const { code, stderr, stdout } = yield* run([...command.split(" "), "--url", serviceUrl], options)
    return { code, stderr, lines: `${stdout}`.split("\n").slice(0, -1), roundTrips: roundTrips - before }
  })
  return { broker, cli }
})
