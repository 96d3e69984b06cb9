/**
 * `effect-pulsar inspect`: the inspector's page for one topic, on this machine only.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import * as Inspector from "../../Inspector.ts"
import { isMessageId } from "../../MessageId.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { openReader, topicOf } from "../messages/reading.ts"
import * as Output from "../output/output.ts"
import { requireClassic } from "../subscriptions/backlog.ts"

const flags = {
  topic: Flags.topic,
  port: Flag.withDefault(Flags.port("port", "The port of the page. Default: a free port"), 0),
  from: Flag.withDefault(Flags.position("from", "Where the reader begins, by default at the end"), "latest" as const),
  json: Flags.toggle("json", "Write one JSON object: url, and the url of the page's data"),
  subscriptionPrefix: Flags.subscriptionPrefix,
  ...Flags.adminConnection
}

/** How long to wait for a chunk: the same as a consumer's default. */
const chunkPatienceSeconds = 60

const inspectTopic = Effect.fnUntraced(function*(input: Command.Command.Config.Infer<typeof flags>) {
  const { from, topic } = input
  if (isMessageId(from)) yield* requireClassic(topic, "--from with an id", "give a time")
  const { serveOnLoopback } = yield* Effect.promise(() => import("./loopback.ts"))
  const look = {
    ...input,
    topic: isMessageId(from) ? topicOf(topic, from) : topic,
    timeout: chunkPatienceSeconds,
    follow: true
  }
  const reader = yield* openReader(look, from, isMessageId(from))
  // Ignore the reader's failure here, because the page shows it.
  yield* Effect.forkScoped(Effect.ignore(Stream.runDrain(reader.deliveries)))
  const announce = (url: string) =>
    Effect.andThen(input.json ? Output.printJson([{ url, data: `${url}?json` }]) : Output.print([url]), Effect.never)

  if ((yield* Client.adminUrlOf(input)) === undefined) {
    yield* Effect.logWarning("the page shows no other clients of the topic; pass --admin-url to see them")
    return yield* announce(yield* serveOnLoopback(Inspector.layer({ path: "/" }), input.port))
  }
  const page = serveOnLoopback(Inspector.layer({ path: "/", topics: [topic] }), input.port)
  return yield* Client.runAdmin("inspect", input, Effect.flatMap(page, announce))
})

export const inspect = Command.make("inspect", flags, (input) => Client.run("inspect", input, inspectTopic(input)))
  .pipe(
    Command.withShortDescription("Serve a live page about a topic on this machine"),
    Command.withDescription(
      "Serve a read-only page with a topic's subscriptions, producers and chunked messages, and write its URL. A reader " +
        "receives all new messages to show their chunks; it leaves no subscription. Runs until interrupted."
    ),
    Command.withExamples([{
      command: "effect-pulsar inspect videos --port 9464",
      description: "Open http://127.0.0.1:9464/"
    }])
  )
