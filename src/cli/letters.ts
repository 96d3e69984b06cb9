/**
 * `effect-pulsar letters`: shows dead letters.
 */
import * as Command from "effect/cli/Command"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import * as Client from "./client.ts"
import * as Flags from "./flags.ts"
import { choice, chosenLetters, findKeeper, whyOf } from "./letterList.ts"
import * as Output from "./output.ts"
import { size } from "./progress.ts"
import { resend } from "./resend.ts"
import { counted, fullName, shortName, table } from "./table.ts"
import { formatId } from "./values.ts"

const listFlags = {
  ...choice,
  all: Flags.toggle("all", "Show acknowledged letters too. Needs no admin API"),
  json: Flags.toggle("json", "Write one JSON object a letter, without its payload"),
  ...Flags.adminConnection
}

/** The topics that have the default name of a topic's dead letter topics. None for a role that may not list them. */
const deadLetterTopicsOf = Effect.fnUntraced(function*(topic: string) {
  const name = fullName(topic)
  const namespace = name.split("/").slice(2, 4).join("/")
  const all = yield* Effect.orElseSucceed((yield* PulsarAdmin.PulsarAdmin).topics.list(namespace), () => [])
  return all.filter((one) => one.startsWith(`${name}-`) && one.slice(name.length + 1).endsWith("-DLQ")).map(shortName)
})

const showLetters = Effect.fnUntraced(function*(input: Command.Command.Config.Infer<typeof listFlags>) {
  const keeper = input.all ? undefined : yield* Client.runAdmin("letters", input, findKeeper(input))
  const letters = chosenLetters(input, keeper)
  if (input.json) return yield* Stream.runForEachArray(letters, Output.printJson)
  const all = yield* Stream.runCollect(letters)
  if (all.length === 0) {
    const others = input.all ? [] : yield* Client.runAdmin("letters", input, deadLetterTopicsOf(input.topic))
    if (others.length > 0) yield* Effect.logWarning(`the dead letters of ${input.topic} are in ${others.join(", ")}`)
    return yield* Output.print(["no letters"])
  }
  const groups = Map.groupBy(all, ({ errorTag, reason }) => errorTag ?? reason ?? "without a reason")
  yield* Output.print([
    ...table(
      ["ID", "TIME", "FROM", "SUBSCRIPTION", "KEY", "SIZE", "WHY"],
      all.map((letter) => [
        formatId(letter.messageId),
        letter.publishTime?.replace(/\.\d+/, "") ?? "",
        shortName(letter.originTopic ?? ""),
        letter.originSubscription ?? "",
        letter.key?.slice(0, 40) ?? "",
        size(letter.size),
        whyOf(letter)
      ])
    ),
    "",
    `${counted(all.length, "letter")}: ${Array.from(groups, ([why, same]) => `${same.length} ${why}`).join(", ")}`
  ])
})

const list = Command.make("list", listFlags, (input) => Client.run("letters", input, () => showLetters(input))).pipe(
  Command.withShortDescription("Show the letters that wait; the word list may be left out"),
  Command.withDescription("Show the unacknowledged letters of a dead letter topic, with their origin and their error.")
)

export const letters = Command.make("letters").pipe(
  Command.withDescription("Show dead letters, and send them back"),
  Command.withSubcommands([list, resend]),
  Command.withExamples([
    { command: "effect-pulsar letters orders-billing-DLQ", description: "Show why messages failed" },
    {
      command: "effect-pulsar letters resend orders-billing-DLQ --error Timeout",
      description: "Send some letters back"
    }
  ])
)
