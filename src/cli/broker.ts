/** `effect-pulsar broker`: runs the test broker as a process, for experiments. */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Client from "./client.ts"
import * as Flags from "./input/flags.ts"
import * as Errors from "./output/errors.ts"
import * as Output from "./output/output.ts"

const defaultPort = 6650

const flags = {
  port: Flag.withDefault(
    Flags.port("port", "The port to listen on; 0 picks a free one. Default: 6650"),
    defaultPort
  ),
  adminPort: Flag.optional(
    Flags.port("admin-port", "Serve the admin API on this port, like 8080. Its URL is the second line")
  ),
  maxMessageSize: Flags.size(
    "max-message-size",
    "The broker's maximum message size. Default: 5MiB",
    0x3fff_ffff
  )
}

type Input = Command.Command.Config.Infer<typeof flags>

const serve = Effect.fnUntraced(function*(input: Input) {
  const TestBroker = yield* Effect.promise(() => import("../testing/TestBroker.ts"))
  const adminPort = Option.getOrUndefined(input.adminPort)
  const broker = yield* Effect.mapError(
    TestBroker.make({ port: input.port, adminPort, maxMessageSize: Option.getOrUndefined(input.maxMessageSize) }),
    ({ reason }) =>
      reason.message.includes(`:${adminPort}:`)
        ? Errors.ofListening("--admin-port", adminPort!, reason)
        : Errors.ofListening("--port", input.port, reason)
  )
  yield* Output.print([broker.serviceUrl, broker.adminUrl].filter((url) => url !== undefined))
  if (!(yield* Flags.Quiet)) {
    yield* Output.note("everything is in memory, and gone with this process; end with Ctrl-C")
  }
  return yield* Effect.never
}, Effect.scoped)

export const broker = Command.make(
  "broker",
  flags,
  (input) => Client.frame(serve(input), () => ({ command: "broker" }))
).pipe(
  Command.withShortDescription("Run a small broker in memory, for experiments"),
  Command.withDescription(
    "Run the broker of this package's tests: it speaks the real protocol, listens on this machine only, and keeps " +
      "everything in memory. Its URL is the first line on standard output. Runs until interrupted."
  ),
  Command.withExamples([
    { command: "effect-pulsar broker", description: "Listen on pulsar://127.0.0.1:6650" },
    {
      command: "effect-pulsar broker --port 0 --max-message-size 65536",
      description: "Any free port; messages over 64 KiB need chunking"
    }
  ])
)
