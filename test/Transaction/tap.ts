/**
 * A client behind the proxy, whose relay records the commands, and holds back or cuts at the one that a test names.
 */
import { Deferred, Effect, type Scope } from "effect"
import type * as Net from "node:net"
import { PulsarClient } from "../../src/index.ts"
import type * as Frame from "../../src/Protocol/frame.ts"
import type { BaseCommand } from "../../src/Protocol/PulsarApiGenerated.js"
import type { CommandName } from "../../src/testing/internal/script.ts"
import type { Broker } from "../conformance/broker.ts"
import { testOn } from "../conformance/support.ts"
import { Lane } from "../support/lane.ts"
import { scopedProxy, transportThrough } from "../support/proxy.ts"

/**
 * `pause` forwards the frame later, and lets no other overtake it. `strand` breaks only the sender's end of the connection, and returns
 * the function that delivers this frame and the later ones, and then ends the other end.
 */
type Rule = (
  forward: () => void,
  cut: () => void,
  frame: Frame.Frame,
  pause: (millis: number) => void,
  strand: () => () => void
) => void

export type Tap = Effect.Success<ReturnType<typeof tap>>

export const tap = Effect.fnUntraced(function*(
  serviceUrl: string,
  options: Partial<PulsarClient.Options> = {}
) {
  const passed: Array<{ readonly name: CommandName; readonly command: BaseCommand }> = []
  const rules = new Map<CommandName, Rule>()
  const lastingRules = new Map<CommandName, Rule>()
  const pump = (from: Net.Socket, to: Net.Socket) => {
    const cut = () => [from, to].forEach((socket) => socket.destroy())
    let isStranded = false
    const lane: Lane = new Lane(({ bytes, frame, name }) => {
      if (from.destroyed && !isStranded) return
      const forward = () => {
        passed.push({ name, command: frame.command })
        to.write(bytes)
      }
      const rule = rules.get(name) ?? lastingRules.get(name) ?? forward
      rules.delete(name)
      rule(forward, cut, frame, (millis) => void setTimeout(lane.pause(forward), millis), () => {
        isStranded = true
        const deliver = lane.pause(forward)
        lane.afterFrames(() => to.end())
        from.destroy()
        return deliver
      })
    })
    from.on("close", () => isStranded || cut()).on("data", (bytes: Buffer) => lane.push(bytes))
  }
  const proxy = yield* scopedProxy(serviceUrl, (client, dial) => {
    const broker = dial()
    pump(client, broker)
    pump(broker, client)
  })
  const webPort = options.serviceUrl?.startsWith("http") ? Number(new URL(options.serviceUrl).port) : undefined
  return {
    client: yield* Effect.provide(PulsarClient.make({ serviceUrl, ...options }), transportThrough(proxy, webPort)),
    /** For a client that is led here in another way. */
    url: proxy.serviceUrl,
    /** Decides about each command of this name, until it is called without a rule. */
    onEach: (name: CommandName, rule?: Rule) => void (rule ? lastingRules.set(name, rule) : lastingRules.delete(name)),
    /** Cuts the client off for good, as a crash of its process does. */
    stop: proxy.stop,
    /** The names of the commands that have passed, in both directions. */
    names: (pattern: RegExp) => passed.map(({ name }) => name).filter((name) => pattern.test(name)),
    commands: (name: CommandName) => passed.filter((one) => one.name === name).map(({ command }) => command),
    /** Cuts the connection instead of passing the next command of this name. */
    cutAt: (name: CommandName) => void rules.set(name, (_, cut) => cut()),
    /** Holds the next command of this name, while later ones overtake it. The effect waits for it, and gives its release. */
    hold: (name: CommandName): Effect.Effect<() => void> => {
      const held = Deferred.makeUnsafe<() => void>()
      rules.set(name, (forward) => Deferred.doneUnsafe(held, Effect.succeed(forward)))
      return Deferred.await(held)
    },
    /** Breaks the client's end at the next command of this name, which stays on its way. The effect waits for that, and gives its arrival. */
    strandAt: (name: CommandName): Effect.Effect<() => void> => {
      const stranded = Deferred.makeUnsafe<() => void>()
      rules.set(name, (_, __, ___, ____, strand) => Deferred.doneUnsafe(stranded, Effect.succeed(strand())))
      return Deferred.await(stranded)
    }
  }
})

/** Like `testOn`, with a client whose commands the test can tap. */
export const tappedTestOn =
  (getBroker: () => Broker) =>
  (
    title: string,
    body: (broker: Broker, wire: Tap) => Effect.gen.Return<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>,
    options?: Partial<PulsarClient.Options>
  ) =>
    testOn(getBroker)(
      title,
      Effect.fnUntraced(function*(broker) {
        const wire = yield* tap(broker.serviceUrl, { ...options, serviceUrl: broker.clientUrl })
        yield* Effect.provideService(Effect.gen(() => body(broker, wire)), PulsarClient.PulsarClient, wire.client)
      })
    )
