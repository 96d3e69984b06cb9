/**
 * `effect-pulsar letters`: shows dead letters, and drops them.
 */
import * as Command from "effect/cli/Command"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import { PulsarAdmin } from "../../PulsarAdmin.ts"
import { carryOut, changeFlags } from "../change.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { formatId } from "../input/values.ts"
import { type ExcludeEntries, failIfDamaged } from "../messages/omissions.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import { size } from "../output/progress.ts"
import { counted, shortName, table } from "../output/table.ts"
import { planDrop, splitBatches } from "../subscriptions/ackByIds.ts"
import type { Backlog } from "../subscriptions/backlog.ts"
import { findNotes } from "../topics/notes.ts"
import {
  choice,
  chooseLetters,
  chosenLetters,
  deadLetterTopicsOf,
  findKeeper,
  isStranger,
  isUnchosen,
  type Letter,
  warnOfDoubts,
  whyOf
} from "./letterList.ts"
import { resend } from "./resend.ts"

const listFlags = {
  ...choice,
  all: Flags.toggle("all", "Show acknowledged dead letters too. Needs no admin API"),
  json: Flags.toggle("json", "Write one JSON object for each dead letter, without its payload"),
  ...Flags.adminConnection
}

const totalOf = (letters: ReadonlyArray<Letter>): number => letters.reduce((sum, { messages }) => sum + messages, 0)

/** Counts dead letters by their error. */
const summaryOf = (letters: ReadonlyArray<Letter>): string => {
  const groups = Map.groupBy(letters, ({ errorTag, reason }) => errorTag ?? reason ?? "without a reason")
  const counts = Array.from(groups, ([why, same]) => `${totalOf(same)} ${why}`).join(", ")
  return counted(totalOf(letters), "letter") + (counts && `: ${counts}`)
}

/** The notes are warnings here, because each line of `--json` is a letter. */
const warnOfNotes = Effect.fnUntraced(function*(topic: string, keeper: Backlog | undefined) {
  const { topics } = yield* PulsarAdmin
  const stats = keeper?.stats ?? (yield* Effect.orElseSucceed(topics.stats(topic), () => undefined))
  for (const { message } of yield* findNotes(topic, stats, { holdsLetters: true })) yield* Effect.logWarning(message)
})

const showLetters = Effect.fnUntraced(
  function*(input: Command.Command.Config.Infer<typeof listFlags>, exclude: ExcludeEntries) {
    const keeper = input.all ? undefined : yield* Client.runAdmin(
      "letters",
      input,
      Effect.tap(findKeeper(input), (keeper) => warnOfNotes(input.topic, keeper))
    )
    exclude(isUnchosen(input, keeper))
    const letters = chosenLetters(input, keeper)
    const isForeign = isStranger(input.topic)
    if (input.json) {
      let hasStranger = false
      yield* Stream.runForEachArray(letters, (some) => {
        hasStranger ||= some.some(isForeign)
        return Output.printJson(some)
      })
      return yield* warnOfDoubts(input, keeper, hasStranger)
    }
    const all = yield* Stream.runCollect(letters)
    if (all.length === 0) {
      const others = input.all ? [] : yield* Client.runAdmin("letters", input, deadLetterTopicsOf(input.topic))
      if (others.length > 0) yield* Effect.logWarning(`the dead letters of ${input.topic} are in ${others.join(", ")}`)
      yield* Output.print(["no letters"])
      return yield* warnOfDoubts(input, keeper, false)
    }
    const [strangers, known] = [all.filter(isForeign), all.filter((letter) => !isForeign(letter))]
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
      (known.length === 0 ? "no letters" : summaryOf(known)) +
      (strangers.length === 0 ? "" : `; ${counted(totalOf(strangers), "message names", "messages name")} no origin`)
    ])
    yield* warnOfDoubts(input, keeper, strangers.length > 0)
  }
)

const list = Command.make(
  "list",
  listFlags,
  (input) => Client.run("letters", input, failIfDamaged((exclude) => showLetters(input, exclude)))
).pipe(
  Command.withShortDescription("Show the unacknowledged dead letters; the word list may be left out"),
  Command.withDescription(
    "Show the unacknowledged letters of a dead letter topic, with their origin and their error. " +
      "letters --help has the special cases."
  )
)

const dropFlags = {
  ...choice,
  wholeBatches: Flags.toggle("whole-batches", "Also drop the dead letters that share a batch with a chosen one"),
  ...changeFlags,
  json: Flags.toggle("json", "Write one JSON object for each dropped dead letter, as list does"),
  ...Flags.adminConnection
}

const dropLetters = Effect.fnUntraced(function*(input: Command.Command.Config.Infer<typeof dropFlags>) {
  const keeper = yield* Client.runAdmin("letters", input, findKeeper(input))
  if (keeper === undefined) {
    return yield* Errors.failure(
      `${input.topic} has no subscription, so its retention alone keeps or drops its letters`
    )
  }
  const letters = yield* chooseLetters(input, keeper)
  // Refuse a topic that doesn't look like a dead letter topic. If the user named the original topic by mistake, the command
  // would drop a backlog that is in use.
  const stranger = input.id.length > 0 ? undefined : letters.find(isStranger(input.topic))
  if (stranger !== undefined) {
    return yield* Errors.failure(
      `message ${formatId(stranger.messageId)} names no origin, so ${input.topic} may not be a dead letter topic; ` +
        "check the name, choose letters with --id, or use skip"
    )
  }
  yield* warnOfDoubts(input, keeper, false)
  const ids = letters.map(({ messageId }) => messageId)
  const [part] = splitBatches(ids).parts
  if (part !== undefined) {
    return yield* Errors.failure(
      `letter ${part} shares a batch with letters that you did not choose, and a part of a batch would stay unacknowledged; ` +
        "pass --whole-batches"
    )
  }
  if (letters.length > 0 || input.dryRun) {
    const { check, details, join } = yield* planDrop("letters", input, keeper, ids)
    const plan = {
      summary: `drop ${counted(totalOf(letters), "letter")} of ${input.topic} on ${yield* Client.urlOf(input)}`,
      details: [`subscription ${keeper.subscription} loses ${summaryOf(letters)}`, ...details],
      json: letters
    }
    if (!(yield* carryOut({ plan, act: Effect.scoped(Effect.flatten(join)), check }, input))) return
  }
  yield* input.json ? Output.printJson(letters) : Output.print([`dropped ${counted(totalOf(letters), "letter")}`])
})

const drop = Command.make("drop", dropFlags, (input) => Client.run("letters", input, dropLetters(input))).pipe(
  Command.withShortDescription("Acknowledge dead letters without sending them back"),
  Command.withDescription("Acknowledge the dead letters that the same flags of list show. Nothing is resent.")
)

export const letters = Command.make("letters").pipe(
  Command.withShortDescription("Show dead letters, and send them back or drop them"),
  Command.withDescription(withNotes(
    "Show dead letters, and send them back or drop them.",
    [
      "list, resend and drop take the same filters, and begin with the oldest dead letter. A whole batch is shown " +
      "as long as one of its messages is unacknowledged.",
      "If a message names no original topic, and the topic's name doesn't end with -DLQ, a consumer may still need " +
      "it. list warns of such a message, and doesn't count it as a dead letter. resend warns too, and drop drops it " +
      "only if you name it with --id.",
      "All three warn if the topic is a retry topic or has an open transaction.",
      "After a damaged entry, list and resend end with code 1. With --id or --count they only warn."
    ]
  )),
  Command.withSubcommands([list, resend, drop]),
  Command.withExamples([
    { command: "effect-pulsar letters orders-billing-DLQ", description: "Show why messages failed" },
    {
      command: "effect-pulsar letters resend orders-billing-DLQ --error Timeout",
      description: "Send some dead letters back"
    }
  ])
)
