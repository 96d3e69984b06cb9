/** Spreads a history's messages over its topics, and adds the tenants that could stop the others. */
import { type Dice, diceOf } from "./dice.ts"
import { type Burst, isLasting, type Send } from "./sends.ts"
import { hasLoopOptions, type SetUp } from "./setUp.ts"

/** A message before it has its place. Its key is the one on the wire, which other topics use too. */
type Draft = Omit<Send, "name" | "place">

type Drafts = Array<{ readonly after: number; readonly sends: ReadonlyArray<Draft> }>

/** The key that a message has on the wire, or the partition that stands for it. */
export const wireKeyOf = ({ key }: Send) => key?.split("/").at(-1)

/** Names the messages as in `2/a3`. Those of the first topic have no prefix. */
const placed = (bursts: Drafts): ReadonlyArray<Burst> => {
  const places = new Map<string, number>()
  const place = (draft: Draft): Send => {
    const lane = `${draft.topic === 0 ? "" : `${draft.topic}/`}${draft.key ?? "_"}`
    const place = places.get(lane) ?? 0
    places.set(lane, place + 1)
    return { ...draft, name: `${lane}${place}`, key: draft.key && lane, place }
  }
  return bursts.map(({ after, sends }) => ({ after, sends: sends.map(place) }))
}

const spread = (bursts: ReadonlyArray<Burst>, setUp: SetUp, { below, oneIn }: Dice): Drafts => {
  let topic = 0
  return bursts.map(({ after, sends }) => ({
    after,
    sends: sends.map((send): Draft => {
      if (oneIn(4)) topic = below(setUp.topics)
      // The troubles know these two keys by their names.
      if (send.key === "p" || send.key === "s") return send
      const pausesTopic = hasLoopOptions(setUp) && send.flaw === "throttled" && oneIn(2)
      return { ...send, topic, scope: pausesTopic ? "topic" : undefined }
    })
  }))
}

/** One tenant's burst, with enough keys for all workers. */
const flood = (setUp: SetUp, { below, oneIn }: Dice, topic: number, rest: (index: number) => Partial<Draft>) => {
  const keys = setUp.ordering === "partition" ? "abc".slice(0, Math.max(1, setUp.partitions)) : "abcdefghij"
  const sends = Array.from({ length: 10 + below(10) }, (_, i): Draft => ({
    topic,
    key: keys[i % keys.length],
    isLarge: setUp.payloads !== "small" && oneIn(4),
    handlerMillis: 40,
    flaw: undefined,
    times: 0,
    ...rest(i)
  }))
  return { after: 0, sends }
}

/** Each message of the topic fails, and no other message waits for that topic. */
const withTopicDown = (bursts: Drafts, topic: number, scope: Send["scope"]): Drafts =>
  bursts.map(({ after, sends }) => ({
    after,
    sends: sends.map((send): Draft =>
      send.topic === topic
        ? { ...send, flaw: "down", scope, times: 0, handlerMillis: Math.min(send.handlerMillis, 350) }
        : isLasting(send)
        ? { ...send, flaw: undefined }
        : send
    )
  }))

export const amongTenants = (seed: number, setUp: SetUp, ofOneTopic: ReadonlyArray<Burst>): ReadonlyArray<Burst> => {
  if (setUp.topics === 1) return ofOneTopic
  const dice = diceOf("tenants' sends", seed)
  const { below, oneIn, oneOf } = dice
  const bursts = spread(ofOneTopic, setUp, dice)
  const add = (rest: (index: number) => Partial<Draft>, topic = below(setUp.topics)) =>
    bursts.splice(below(2), 0, flood(setUp, dice, topic, rest))

  const slowMillis = setUp.timeLimit === undefined && setUp.concurrencyPerTopic !== undefined ? 1800 : 200
  if (oneIn(2)) add(() => ({ handlerMillis: slowMillis }))
  if (!hasLoopOptions(setUp)) return placed(bursts)
  for (let left = oneOf(0, 1, 1, 2); left > 0; left--) {
    add((i) => ({ handlerMillis: oneOf(10, 200, 350), ...i < 4 && { flaw: "throttled", scope: "topic", times: 2 } }))
  }
  if (oneIn(2)) return placed(bursts)
  const last = setUp.topics - 1
  add(() => ({}), last)
  return placed(withTopicDown(bursts, last, oneOf("topic", "topic", undefined)))
}
