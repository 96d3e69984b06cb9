/** The text of a failed history. */
import { callsOf, deliveriesOf, type Facts, type Fault, partOf } from "./judge/facts.ts"

type Event = readonly [millis: number, text: string]

/** So many events are shown before the first fault, and half as many after it. */
const shown = 40

/** What has happened to the key of a fault, or to all keys if they share the workers with other topics. */
const eventsOf = (facts: Facts, { send }: Fault): ReadonlyArray<Event> => {
  const { history, record } = facts
  const own = history.sends.filter(({ key }) => history.topics > 1 || key === send?.key)
  const since = (millis: number) => millis - record.beganAt
  const short = (target: string) =>
    target.replace(/^persistent:.*?((tenant\d-?)?(partition-\d+)?)$/, (_, it) => it || "the topic")
  const workers = [...new Set(record.deliveries.map(({ worker }) => worker))]
  return [
    ...callsOf(record.attempts.filter(({ send }) => own.includes(send))).map((call): Event => {
      const [{ end, hasAcked, loop, start, worker }] = call
      const names = call.map(({ outcome, pause, redeliveryCount, send }) =>
        `${send.name}#${redeliveryCount} ${outcome}${typeof pause === "object" && pause.scope ? " its topic" : ""}`
      )
      return [
        start.millis,
        `to ${end && since(end.millis)} ${worker}.${loop}: ${names.join(", ")}${hasAcked ? ", acked" : ""}`
      ]
    }),
    ...record.happenings.map(({ from, kind, target, to }): Event => [from, `to ${since(to)} ${kind} ${short(target)}`]),
    ...record.losses.filter(({ part }) => send !== undefined && part === partOf(facts, send))
      .map(({ at, cause, worker }): Event => [at.millis, `${worker} loses its messages: ${cause}`]),
    ...workers.flatMap((worker) => send === undefined ? [] : deliveriesOf(facts, send, worker))
      .map(({ at, worker }): Event => [at.millis, `${send!.name} reaches ${worker}`]),
    ...own.flatMap(({ name }) => (record.letters.get(name) ?? []).map((at): Event => [at, `letter ${name}`]))
  ].sort(([a], [b]) => a - b)
}

/** The first faults, the options, and the events around the first fault. */
export const explain = (facts: Facts, faults: ReadonlyArray<Fault>): string => {
  const { history: { bursts: _, sends, troubles: __, ...options }, record } = facts
  const [first] = faults
  const events = eventsOf(facts, first)
  const faultAt = first.attempts?.at(-1)?.start.millis ?? Infinity
  const from = Math.max(0, events.findLastIndex(([at]) => at <= faultAt) - shown)
  const described = sends.filter(({ key }) => key === first.send?.key).map(({ flaw, isLarge, name, times }) =>
    `${name}${isLarge ? "+" : ""}${flaw === undefined ? "" : `(${flaw} ${times})`}`
  )
  return [
    `seed ${options.seed}: ${[...new Set(faults.map(({ text }) => text))].slice(0, 3).join("; ")}`,
    JSON.stringify(options, (_, value) => value === false ? undefined : value).replaceAll("\"", ""),
    `warnings: ${[...record.warnings].join(" ")}`,
    `sent (+ is large): ${described.join(" ")}`,
    ...from > 0 ? ["…"] : [],
    ...events.slice(from, from + 1.5 * shown).map(([at, text]) => `${at - record.beganAt} ${text}`)
  ].join("\n  ")
}
