/** Records that are written by hand, for the tests of the judge. A story has one key, `a`, whose three messages are in part `p`. */
import { assert, describe, it } from "@effect/vitest"
import { MessageId } from "../../src/MessageId.ts"
import type { Send } from "./draw/sends.ts"
import type { Trouble } from "./draw/troubles.ts"
import { type History, historyOf, inMemory } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { type Facts, kindOf } from "./judge/facts.ts"
import { type Attempt, type Loss, type Outcome, Record } from "./record.ts"

/** A call of a handler, with the places of its messages. By default it is on `w0`, takes 10 ms, and succeeds. */
interface Call extends Pick<Attempt, "pause" | "hasAcked" | "isUnstoppable" | "hasWrongBytes"> {
  readonly loop?: number
  readonly at: number
  readonly places: ReadonlyArray<number>
  readonly to?: number
  readonly worker?: string
  readonly outcome?: Outcome
  readonly count?: number
}

/** A trouble or a Failover peer's takeover, its time, and its target. That is `w0` or `p` by default. */
type Event = readonly [kind: Trouble["kind"] | "takeover", at: number, target?: string]

export interface Story extends Partial<Omit<History, "seeks">> {
  readonly calls: ReadonlyArray<Call>
  readonly happenings?: ReadonlyArray<Event>
  /** The times of the only worker's seeks. */
  readonly seeks?: ReadonlyArray<number>
  /** The times at which all messages reach `w0`. Default: at 0, and after each of its losses. */
  readonly arrivals?: ReadonlyArray<number>
  /** The time at which `a0` has become a dead letter. */
  readonly letterAt?: number | undefined
  /** The time at which `a2` has become a dead letter. */
  readonly lastLetterAt?: number | undefined
  /** The places of the messages that the first skip or expiry has removed. */
  readonly removed?: ReadonlyArray<number>
  readonly areLarge?: boolean
  /** Whether the messages are one batch. */
  readonly isBatch?: boolean
  /** The sizes of the entries, for a story with as many messages as `topicOf` has. */
  readonly batches?: ReadonlyArray<number>
  /** A connection of `w0` that ends without a cut. */
  readonly hangUp?: { readonly at: number; readonly wasAsking: boolean }
  /** Whether a peer's seek leaves `w0` open. */
  readonly missesSeek?: boolean
  /** The topic of each message. Each topic has a key of its own. */
  readonly topicOf?: ReadonlyArray<number>
  /** The flaw of `a0`. */
  readonly flaw?: Send["flaw"]
  readonly output?: ReadonlyArray<number>
}

const plain: History = {
  ...historyOf(0, inMemory),
  type: "exclusive",
  durable: true,
  loop: "run",
  loops: 1,
  ordering: undefined,
  payloads: "small",
  batchIndexAck: false,
  maxReceiveBytes: undefined,
  maxRedeliverCount: undefined,
  retries: undefined,
  timeLimit: undefined
}

const moment = (millis: number) => ({ millis, tick: millis })

const isOfPart = (kind: Event[0]) => kind === "unload" || kind === "skip" || kind === "expiry"

const lossesAt = ([kind, at, target = isOfPart(kind) ? "p" : "w0"]: Event): ReadonlyArray<Loss> => {
  const loss = (cause: Loss["cause"], worker = target, part = "p") => ({ worker, part, cause, at: moment(at) })
  const workers = ["w0", "w1", "w2"]
  if (kind === "unload") return workers.map((worker) => loss("closed", worker, target))
  if (kind === "crash") return workers.map((worker) => loss("connection", worker))
  if (kind === "seek") return workers.map((worker) => loss(worker === target ? "seek" : "closed", worker))
  if (kind === "cut" || kind === "takeover") return [loss(kind === "cut" ? "connection" : "passive")]
  return kind === "leave" || kind === "kill" || kind === "redeliver" ? [loss(kind)] : []
}

export const factsOf = (story: Story): Facts => {
  const { arrivals, calls, flaw, happenings = [], isBatch, output = [], removed = [], seeks = [], ...options } = story
  const { topicOf = [0, 0, 0] } = story
  const sends = topicOf.map((_, place): Send => (
    {
      name: `a${place}`,
      topic: topicOf[place],
      key: topicOf[place] === 0 ? "a" : `${topicOf[place]}/a`,
      place,
      isLarge: story.areLarge ?? false,
      handlerMillis: 0,
      flaw: place === 0 ? flaw : undefined,
      times: 0
    }
  ))
  const record = new Record()
  for (const { at, count = 0, outcome = "ok", places, to = at + 10, worker = "w0", ...rest } of calls) {
    const call = { loop: 0, ...rest, worker, redeliveryCount: count, start: moment(at), end: moment(to), outcome }
    record.attempts.push(...places.map((place) => ({ ...call, send: sends[place] })))
  }
  for (const event of [...happenings, ...seeks.map((at): Event => ["seek", at])]) {
    const [kind, at, target = isOfPart(kind) ? "p" : "w0"] = event
    if (kind !== "takeover") record.happenings.push({ kind, target, from: at, to: at })
    record.losses.push(...lossesAt(event).filter(({ worker }) => !(story.missesSeek && worker === "w0")))
  }
  if (story.hangUp !== undefined) {
    record.losses.push({ ...story.hangUp, worker: "w0", part: "p", cause: "connection", at: moment(story.hangUp.at) })
  }
  const ids = story.batches?.flatMap((size, entry) =>
    Array.from({ length: size }, (_, index) => new MessageId(1n, BigInt(entry), -1, index, size))
  )
  for (const { name, place } of sends) {
    record.stored.set(name, { part: "p", id: ids?.[place] ?? new MessageId(1n, isBatch ? 0n : BigInt(place)) })
  }
  const afterLosses = record.losses.filter(({ worker }) => worker === "w0").map(({ at }) => at.millis + 1)
  for (const at of arrivals ?? [-1, ...afterLosses]) {
    for (const { place } of sends) {
      record.deliveries.push({ worker: "w0", part: "p", entry: `1:${place}`, at: moment(at) })
    }
  }
  const removal = record.happenings.find(({ kind }) => kind === "skip" || kind === "expiry")
  for (const place of removed) record.removals.set(sends[place].name, removal!)
  record.seeks.push(...seeks.map(moment))
  if (story.letterAt !== undefined) record.letters.set("a0", [story.letterAt])
  if (story.lastLetterAt !== undefined) record.letters.set("a2", [story.lastLetterAt])
  record.output.push(...output.map((place) => sends[place].name))
  return { history: { ...plain, ...options, topics: new Set(topicOf).size, sends }, record, noticeMillis: 100 }
}

/** The kinds of the faults, such as `overtaking`. */
export const kindsOf = (story: Story) => faultsOf(factsOf(story)).map(kindOf)

/** The story has no fault of this kind, and each of the changes gives it one. */
export const exception = (
  title: string,
  kind: string,
  story: Story,
  changes: { readonly [title: string]: Partial<Story> }
) =>
  describe(title, () => {
    it("is allowed", () => assert.notInclude(kindsOf(story), kind))
    for (const [how, change] of Object.entries(changes)) {
      it(`is refused ${how}`, () => assert.include(kindsOf({ ...story, ...change }), kind))
    }
  })

export const call = (at: number, places: number | ReadonlyArray<number>, rest?: Partial<Call>): Call => (
  { at, places: [places].flat(), ...rest }
)

export const failed = (at: number, place: number, rest?: Partial<Call>) =>
  call(at, place, { outcome: "failed", ...rest })
