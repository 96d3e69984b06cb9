/** As `judge.test.ts`, for the rules of several topics. */
import { call, exception, type Story } from "./story.ts"

const unordered = { ordering: "none", concurrency: 8 } as const
const pausesTopic = { outcome: "paused", pause: { retryAfter: 2000, scope: "topic" } } as const
const throttled = call(0, 0, pausesTopic)

// ---- concurrencyPerTopic ---------------------------------------------------------------------------------------

const atOnce = [call(0, 0, { to: 1500 }), call(1100, 1)]
const limited = { ...unordered, concurrencyPerTopic: 1, calls: atOnce }

exception(
  "two calls at once",
  "excess",
  { ...limited, concurrencyPerTopic: 2 },
  { "if the topic may have one": { concurrencyPerTopic: 1 } }
)

exception(
  "a call beside another topic's",
  "excess",
  { ...limited, topicOf: [0, 1, 0] },
  { "beside its own topic's": { topicOf: [0, 0, 0] } }
)

exception(
  "a call beside another loop's",
  "excess",
  { ...limited, calls: [atOnce[0], call(1100, 1, { loop: 1 })] },
  { "beside its own loop's": { calls: atOnce } }
)

exception(
  "a call beside one that has outlived its timeout",
  "excess",
  { ...limited, timeLimit: "timeout" },
  { "before that timeout": { calls: [atOnce[0], call(900, 1)] }, "after an ack timeout": { timeLimit: "ackTimeout" } }
)

exception("a call beside work that another attempt's success has interrupted", "excess", {
  ...unordered,
  concurrencyPerTopic: 2,
  timeLimit: "ackTimeout",
  calls: [call(0, 0, { to: 2500 }), call(1300, 0, { to: 3800, isUnstoppable: true }), call(2600, 1), call(2605, 2)]
}, {
  "without an ack timeout": { timeLimit: undefined }
})

exception(
  "a group of two topics",
  "mixed",
  { topicOf: [0, 1, 0], calls: [call(0, [0, 1])] },
  { "with concurrencyPerTopic": { concurrencyPerTopic: 8 } }
)

// ---- pauses ----------------------------------------------------------------------------------------------------

const early = { ...unordered, calls: [throttled, call(500, 1)] }

exception(
  "a call at the end of its topic's pause",
  "paused",
  { ...unordered, calls: [throttled, call(2010, 1)] },
  { "just before it": { calls: [throttled, call(2007, 1)] } }
)

exception(
  "another topic's call in a pause",
  "paused",
  { ...early, topicOf: [0, 1, 0] },
  { "if it is the same topic": { topicOf: [0, 0, 0] } }
)

exception(
  "a peer's call in a pause",
  "paused",
  { ...early, calls: [throttled, call(500, 1, { worker: "w1" })] },
  { "in the loop that has paused": early }
)

exception(
  "a call in a pause after a cut",
  "paused",
  { ...early, happenings: [["cut", 100]] },
  { "after a peer's cut": { happenings: [["cut", 100, "w1"]] } }
)

exception("a call right after a group whose topics have all asked for a pause", "paused", {
  topicOf: [0, 1, 0],
  calls: [call(0, [0, 1], pausesTopic), call(100, 0)]
}, {
  "if the group had one topic": { topicOf: [0, 0, 0] }
})

exception("calls at once after a probe", "trial", {
  ...unordered,
  calls: [throttled, call(2010, 0), call(2030, 1, { to: 2100 }), call(2040, 2)]
}, {
  "beside it": { calls: [throttled, call(2010, 0), call(2015, 1)] }
})

exception("two probes among eight workers", "probes", {
  concurrency: 8,
  topicOf: [0, 1, 0],
  calls: [throttled, call(20, 1, { ...pausesTopic, to: 1500 }), call(4100, 0), call(4105, 1)]
}, {
  "among two": { concurrency: 2 }
})

exception("a further probe after a quick call", "probes", {
  concurrency: 2,
  topicOf: [0, 1, 2],
  calls: [throttled, call(20, 1, pausesTopic), call(2100, 0), call(2105, 1)]
}, {
  "twice": {
    calls: [throttled, call(20, 1, pausesTopic), call(40, 2, pausesTopic), call(2100, 0), call(2103, 1), call(2105, 2)]
  }
})

// ---- turns -----------------------------------------------------------------------------------------------------

const noisy = (count: number) => Array.from({ length: count }, (_, i) => call(100 * i, 0, { to: 100 * i + 100 }))
const twoTopics = { ordering: "none", concurrency: undefined, topicOf: [0, 1, 0] } as const

exception(
  "a wait for two calls of another topic",
  "starvation",
  { ...twoTopics, calls: [...noisy(3), call(300, 1)] },
  { "for three": { calls: [...noisy(4), call(400, 1)] } }
)

/** Topic 0 has these batches, and all their calls come before the only batch of topic 1. */
const afterBatches = (sizes: ReadonlyArray<number>, own: number): Story => {
  const batches = [...sizes, own]
  const topicOf = batches.flatMap((size, at) => Array<number>(size).fill(at < sizes.length ? 0 : 1))
  return { ...twoTopics, batches, topicOf, calls: topicOf.map((_, at) => call(100 * at, at, { to: 100 * at + 100 })) }
}

exception("a batch's wait for batches of about its size", "starvation", afterBatches([8, 7, 5], 6), {
  "for more of one topic": afterBatches([8, 7, 5, 8], 6),
  "for a larger one": afterBatches([9], 6),
  "for single messages": afterBatches([1, 1, 1, 1], 6),
  "as a single message's wait": afterBatches([8], 1)
})

exception("a wait for the only worker", "starvation", {
  ...twoTopics,
  calls: [call(0, 0, { to: 2000 }), call(2000, 1)]
}, {
  "if there are two": { concurrency: 2 }
})

exception("a wait for the end of the topic's pause", "starvation", {
  ...unordered,
  flaw: "throttled",
  calls: [throttled, call(2100, 1)]
}, {
  "for longer": { calls: [throttled, call(3000, 1)] },
  "if only a key has paused": { calls: [{ ...throttled, pause: { retryAfter: 2000 } }, call(2100, 1)] }
})

const halved = [call(0, [0, 1], { outcome: "undone" }), call(11, 0), call(22, 1, { to: 2000 })]

exception("a key's wait for the other half of its group", "starvation", {
  loop: "runBatches",
  concurrency: 2,
  concurrencyPerTopic: 2,
  topicOf: [0, 1, 0],
  calls: [...halved, call(2010, 2)]
}, {
  "for another group": { calls: [call(0, 0), halved[2], call(2010, 2)] }
})

exception("a stream that begins long after the arrival of a lost copy", "starvation", {
  payloads: "streams",
  areLarge: true,
  arrivals: [0],
  happenings: [["cut", 100]],
  calls: [call(2000, 0)]
}, {
  "without the loss": { happenings: [] },
  "if it is no stream": { payloads: "chunks" }
})

// ---- the shared connection -------------------------------------------------------------------------------------

exception("a repeat after a request for statistics has met another topic's unload", "repeat", {
  calls: [call(0, 0), call(1000, 0)],
  happenings: [["unload", 100, "q"]],
  hangUp: { at: 110, wasAsking: true }
}, {
  "without that request": { hangUp: { at: 110, wasAsking: false } },
  "without the unload": { happenings: [] }
})
