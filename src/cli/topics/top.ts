/**
 * `effect-pulsar top`: a table of topics that is drawn again at each interval. In a pipe each interval adds lines.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stdio from "effect/Stdio"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { SurveyMillis } from "../../PulsarAdmin/backlog/survey.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import { oneLine } from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { type Cell, cut, fullName, shortName, table, widthOf } from "../output/table.ts"
import { type Report, reportOf, type Sample, sample, stateNameOf, stateNames } from "./report.ts"

const flags = {
  topics: Argument.String("topic").pipe(
    Argument.withDescription("The topics. Default: all topics of --namespace"),
    Argument.variadic()
  ),
  namespace: Flags.named("namespace", "NAME", "The namespace to show when no topic is named. Default: public/default")
    .pipe(Flag.withDefault("public/default")),
  interval: Flags.duration("interval", "The time between updates. Default: 2s", 2000, 100),
  count: Flags.count("End after this many updates. Default: run until interrupted"),
  stalledAfter: Flags.stalledAfter,
  json: Flags.toggle("json", "Write the object of stats --json for each topic and update"),
  ...Flags.adminConnection
}

type Input = Command.Command.Config.Infer<typeof flags>

const head = ["TOPIC", "SUBSCRIPTION", "IN/S", "OUT/S", "BACKLOG", "TREND/S", "UNACKED", "REDLV/S", "CONS", "STATE"]

/** The rows of the table, the largest backlog first, because a screen may be too short for all rows. */
const rowsOf = (reports: ReadonlyArray<Report>): ReadonlyArray<ReadonlyArray<Cell>> =>
  reports.flatMap(({ findings, rateIn, subscriptions, topic }): Array<Array<Cell>> => {
    const cause = findings.find(({ subscription }) => subscription === undefined)?.cause
    const state = cause === "blocked" ? "over quota" : cause && stateNames[cause]
    if (subscriptions.length === 0) return [[shortName(topic), "", rateIn, "", "", "", "", "", "", state ?? "ok"]]
    return subscriptions.map((one) => [
      shortName(topic),
      one.name,
      rateIn,
      one.rateOut,
      one.backlog,
      one.backlogRate > 0 ? `+${one.backlogRate}` : one.backlogRate,
      one.unacknowledged ?? "",
      one.rateRedelivered,
      one.consumerCount,
      (cause === "noBroker" || one.cause === null ? state : undefined) ?? stateNameOf(one)
    ])
  }).sort((a, b) => Number(b[head.indexOf("BACKLOG")]) - Number(a[head.indexOf("BACKLOG")]))

/** The columns that a narrow screen leaves out, the least important first. */
const optional = ["REDLV/S", "UNACKED", "OUT/S", "CONS", "IN/S", "TREND/S"]
/**
 * The table's layouts, from the widest to the narrowest. Each gives the width for a name, and the number of columns to
 * leave out.
 */
const layouts: ReadonlyArray<readonly [room: number, dropped: number]> = [
  ...[80, 60, 48, 40, 32, 28, 24, 20].map((room) => [room, 0] as const),
  ...optional.map((_, dropped) => [16, dropped] as const),
  ...[16, 12, 8, 4].map((room) => [room, optional.length] as const)
]

/** The lines of a screen. Long names and the lesser columns give way, so that the backlog and the state always fit. Pure. */
export const screenOf = (title: string, reports: ReadonlyArray<Report>, width: number, height: number) => {
  const all = rowsOf(reports)
  const rows = all.slice(0, Math.max(1, height - 4))
  let lines: ReadonlyArray<string> = []
  for (const [room, dropped] of layouts) {
    const narrow = <A extends Cell>(row: ReadonlyArray<A>) =>
      row.map((cell, column) => column < 2 ? cut(oneLine(`${cell}`), room, "end") : cell)
        .filter((_, column) => !optional.slice(0, dropped).includes(head[column]))
    lines = table(narrow(room < 12 ? head.with(1, "SUB") : head), rows.map(narrow))
    if (lines.every((line) => widthOf(line) < width)) break
  }
  const more = all.length > rows.length ? [`and ${all.length - rows.length} more`] : []
  return [oneLine(title), "", ...lines, ...more].map((line) => cut(line, width - 1, "start"))
}

const watch = Effect.fnUntraced(function*(input: Input, isScreen: boolean) {
  const admin = yield* PulsarAdmin.PulsarAdmin
  const write = yield* Output.stdoutWriter
  const isListed = input.topics.length === 0
  let names = input.topics.length > 0 ? input.topics : yield* admin.topics.list(input.namespace)
  let before = new Map<string, Sample>()

  for (let look = 0; look < Option.getOrElse(input.count, () => Infinity); look++) {
    if (look > 0) yield* Effect.sleep(input.interval)
    if (look > 0 && isListed) names = yield* Effect.orElseSucceed(admin.topics.list(input.namespace), () => names)
    const results = yield* Effect.forEach(
      names,
      (name) => Effect.result(sample(name, input, before.get(fullName(name)))),
      {
        concurrency: 8
      }
    )
    const samples = results.flatMap((result) => result._tag === "Success" ? [result.success] : [])
    const trouble = results.flatMap((result) => result._tag === "Failure" ? [result.failure] : [])
      .find((error) => !(isListed && PulsarAdmin.isNotFound(error)))
    // Only a failure of the first update ends the command, as for a wrong name or token. A broker that goes away later does
    // not.
    if (trouble !== undefined && look === 0 && (!isListed || samples.length === 0)) return yield* trouble
    const reports = samples.map((now) => reportOf(now, before.get(now.topic)))
    before = new Map(samples.map((one) => [one.topic, one]))
    const time = new Date().toISOString().replace(/\.\d+/, "")

    if (isScreen) {
      if (look === 0) yield* Output.alternateScreen
      const title = `${time}  ${trouble?.message ?? `${admin.adminUrl}  q ends`}`
      const lines = screenOf(title, reports, process.stdout.columns || 80, process.stdout.rows || 24)
      yield* write(Buffer.from(`\x1b[H${lines.join("\x1b[K\n")}\x1b[J`))
      continue
    }
    if (trouble !== undefined) yield* Effect.logWarning(trouble.message)
    yield* input.json
      ? Output.printJson(reports)
      : Output.print(table(["TIME", ...head], rowsOf(reports).map((row) => [time, ...row])).slice(look === 0 ? 0 : 1))
  }
})

const watchUntilQuit = Effect.fnUntraced(function*(input: Input) {
  const isScreen = !input.json && Option.isNone(input.count) && (yield* (yield* Stdio.Stdio).stdoutIsTerminal)
  yield* isScreen ? Effect.raceFirst(watch(input, true), Output.quitKey) : watch(input, false)
}, Effect.provideService(SurveyMillis, 1000))

export const top = Command.make("top", flags, (input) => Client.runAdmin("top", input, watchUntilQuit(input))).pipe(
  Command.withShortDescription("Watch rates and backlogs live"),
  Command.withDescription(
    "Watch topics: messages in and out, the backlog and its change per second, unacknowledged messages, redeliveries " +
      "and consumers. A terminal shows one live table. A pipe gets new lines at each update."
  ),
  Command.withExamples([
    { command: "effect-pulsar top orders invoices", description: "Watch two topics" },
    { command: "effect-pulsar top --namespace shop/prod --interval 1m >> night.log", description: "Keep a log" }
  ])
)
