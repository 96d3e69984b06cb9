/**
 * `effect-pulsar policies`: shows and sets the policies of a topic or namespace.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as PulsarAdmin from "../../PulsarAdmin.ts"
import { applyInOrder, checkChanges } from "../../PulsarAdmin/policies.ts"
import { changeFlags, planned } from "../change.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import { table } from "../output/table.ts"
import { bytesOf, type Changes, formatPolicy, parsePolicy, policyHelp } from "./policyText.ts"
import { lossesOf } from "./topicChanges.ts"

const flags = {
  name: Argument.optional(Argument.withDescription(Argument.String("topic"), "The topic")),
  namespace: Flags.text("namespace", "NAME", "A namespace, like public/default, in place of a topic"),
  set: Flag.atLeast(
    Flags.parsed("set", "POLICY=VALUE", `Set a policy. Repeatable: ${policyHelp}`, parsePolicy, policyHelp),
    0
  ),
  remove: Flag.atLeast(Flags.parsed("remove", "POLICY", "Remove a policy. Repeatable", (name) => name, "a name"), 0),
  ...changeFlags,
  json: Flags.toggle("json", "Write one JSON object. Times are in milliseconds, and sizes in bytes"),
  ...Flags.adminConnection
}

type Input = Command.Command.Config.Infer<typeof flags>

const targetOf = ({ name, namespace }: Input, { namespaces, topics }: PulsarAdmin.Service) =>
  Option.isSome(name)
    ? { level: "topic" as const, name: name.value, calls: topics }
    : { level: "namespace" as const, name: Option.getOrThrow(namespace), calls: namespaces }

const inNumbers = (value: unknown): unknown =>
  Duration.isDuration(value)
    ? Duration.toMillis(value)
    : typeof value === "object" && value !== null
    ? Object.fromEntries(
      Object.entries(value).map(([key, one]) => [key, key === "size" ? bytesOf(one) : inNumbers(one)])
    )
    : value

const show = Effect.fnUntraced(function*(input: Input) {
  const { calls, level, name } = targetOf(input, yield* PulsarAdmin.PulsarAdmin)
  const all = yield* calls.policies(name)
  if (input.json) return yield* Output.printJson([inNumbers(all)])
  const rows = Object.entries(all).map(([policy, value]) => [policy, formatPolicy(value)])
  const inherited = `those of the ${level === "topic" ? "namespace" : "broker"} apply`
  yield* Output.print(rows.length === 0 ? [`no policy is set; ${inherited}`] : table(["POLICY", "VALUE"], rows))
})

/** The ways in which new policies make a broker drop messages. */
const warningsOf = ({ backlogAgeQuota, backlogQuota, retention, ttl }: Changes): ReadonlyArray<string> =>
  [
    ttl === null && "an inherited TTL then applies, and may drop the older messages of each backlog",
    retention !== undefined && "acknowledged messages beyond the retention that then applies are deleted permanently",
    [backlogQuota, backlogAgeQuota].some((quota) => quota === null || quota?.policy === "consumer_backlog_eviction") &&
    "a subscription beyond the quota that then applies may lose its oldest messages"
  ].filter((line) => line !== false)

const change = (input: Input) =>
  planned(input, function*(admin) {
    const { calls, level, name } = targetOf(input, admin)
    const changes: Changes = Object.fromEntries([...input.remove.map((policy) => [policy, null]), ...input.set])
    yield* checkChanges(level, changes)
    const before = new Map(Object.entries(yield* calls.policies(name)))
    const ttl = Duration.toMillis(Duration.fromInputUnsafe(changes.ttl ?? 0))
    const expiring = ttl === 0 ? [] : level === "namespace"
      ? ["each subscription of the namespace loses its messages above the TTL"]
      : yield* lossesOf(input, name, yield* admin.topics.stats(name), new Date(Math.max(0, Date.now() - ttl)))
    const steps = Object.entries(changes).map(([name, value]) => ({
      name,
      value,
      text: `${name}: from ${formatPolicy(before.get(name))} to ${formatPolicy(value)}`
    }))
    const made: Array<string> = []
    const apply = (step: typeof steps[number]) =>
      Effect.map(calls.setPolicies(name, { [step.name]: step.value }), () => {
        if (step.value !== null || before.has(step.name)) made.push(step.text)
      })
    const warnOfPart = () =>
      made.length === 0 ? Effect.void : Effect.logWarning(`only these changes are made: ${made.join("; ")}`)
    return {
      summary: `change the policies of ${level} ${name}`,
      details: [...steps.map(({ text }) => text), ...expiring, ...warningsOf(changes)],
      facts: { [level]: name, changes: inNumbers(changes) },
      act: Effect.tapError(applyInOrder(steps, apply), warnOfPart),
      check: Effect.map(
        calls.policies(name),
        (after) =>
          Object.entries(changes).filter(([policy, value]) => (value !== null) !== (policy in after))
            .map(([policy]) => `the broker does not show the change of ${policy}`)
      )
    }
  })

export const policies = Command.make("policies", flags, (input) =>
  Client.useAdmin("policies", input, function*() {
    if (Option.isSome(input.name) === Option.isSome(input.namespace)) {
      return yield* Errors.usage("name either a topic or a --namespace")
    }
    yield* input.set.length + input.remove.length === 0 ? show(input) : change(input)
  })).pipe(
    Command.withShortDescription("Show or set retention, TTL, quotas and other policies"),
    Command.withDescription(withNotes(
      "Show the policies that are set on a topic or namespace, or change them.",
      [
        "Before you set a topic's TTL, the plan shows how much backlog each subscription would lose."
      ]
    )),
    Command.withExamples([
      {
        command: "effect-pulsar policies orders --set retention=7d",
        description: "Keep acknowledged messages for a week"
      },
      { command: "effect-pulsar policies --namespace shop/prod", description: "Show a namespace's policies" }
    ])
  )
