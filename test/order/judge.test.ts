/**
 * Each exception of the judge has a history that it allows, and a close one that must fail. Random histories of a correct client
 * can't show that an exception is too wide.
 */
import { assert, describe, it } from "@effect/vitest"
import { type History, historyOf, type Send, type Trouble } from "./history.ts"
import { faultsOf } from "./judge.ts"
import { type Attempt, type Outcome, Record } from "./record.ts"

/** A call of a handler, with the places of its messages. By default it is on `w0`, takes 10 ms, and succeeds. */
interface Call {
  readonly at: number
  readonly places: ReadonlyArray<number>
  readonly to?: number
  readonly worker?: string
  readonly outcome?: Outcome
  readonly count?: number
  readonly pause?: Attempt["pause"]
}

interface Story extends Partial<History> {
  readonly calls: ReadonlyArray<Call>
  readonly happenings?: ReadonlyArray<readonly [Trouble["kind"], number]>
  /** The times of the only worker's seeks. */
  readonly seeks?: ReadonlyArray<number>
  /** The time at which `a0` has become a dead letter. */
  readonly letterAt?: number | undefined
  /** Whether `a2` is a dead letter in the end. */
  readonly isLastLetter?: boolean
  /** The flaw of `a0`. */
  readonly flaw?: Send["flaw"]
  readonly output?: ReadonlyArray<number>
}

const noticeMillis = 500

const plain: History = {
  ...historyOf(0, { isReal: false, joinersWait: false }, {}),
  type: "exclusive",
  loop: "run",
  payloads: "small",
  batchIndexAck: false,
  maxRedeliverCount: undefined,
  retries: undefined,
  timeLimit: undefined
}

/** The kinds of the faults, such as `overtaking`. */
const kindsOf = (
  { calls, flaw, happenings = [], isLastLetter, letterAt, output = [], seeks = [], ...options }: Story
) => {
  const sends = [0, 1, 2].map((place): Send => (
    {
      name: `a${place}`,
      key: "a",
      place,
      isLarge: false,
      handlerMillis: 0,
      flaw: place === 0 ? flaw : undefined,
      times: 0
    }
  ))
  const moment = (millis: number) => ({ millis, tick: millis })
  const record = new Record()
  for (const { at, count = 0, outcome = "ok", pause, places, to = at + 10, worker = "w0" } of calls) {
    const call = { worker, redeliveryCount: count, start: moment(at), end: moment(to), outcome, ...pause && { pause } }
    record.attempts.push(...places.map((place) => ({ ...call, send: sends[place] })))
  }
  for (const [kind, at] of [...happenings, ...seeks.map((at) => ["seek", at] as const)]) {
    record.happenings.push({ kind, target: "w0", from: at, to: at })
  }
  record.seeks.push(...seeks.map(moment))
  if (letterAt !== undefined) record.letters.set("a0", letterAt)
  if (isLastLetter) record.letters.set("a2", Infinity)
  record.output.push(...output.map((place) => sends[place].name))
  return faultsOf({ ...plain, ...options, sends }, record, noticeMillis).map(({ text }) => text.split(":")[0])
}

/** The story has no fault of this kind, and each of the changes gives it one. */
const exception = (title: string, kind: string, story: Story, changes: { readonly [title: string]: Partial<Story> }) =>
  describe(title, () => {
    it("is allowed", () => assert.notInclude(kindsOf(story), kind))
    for (const [how, change] of Object.entries(changes)) {
      it(`is refused ${how}`, () => assert.include(kindsOf({ ...story, ...change }), kind))
    }
  })

const call = (at: number, places: number | ReadonlyArray<number>, rest?: Partial<Call>): Call => (
  { at, places: [places].flat(), ...rest }
)
const failed = (at: number, place: number, rest?: Partial<Call>) => call(at, place, { outcome: "failed", ...rest })
const inOrder = [call(0, 0), call(20, 1), call(40, 2)]
const onPeer = { worker: "w1" }

it("finds no fault in messages that succeed one after the other", () => assert.isEmpty(kindsOf({ calls: inOrder })))

// ---- overtaking ------------------------------------------------------------------------------------------------

exception(
  "a start beside an earlier message of the group",
  "overtaking",
  { calls: [call(0, [0, 1])] },
  { "if the group leaves one out": { calls: [call(0, [0, 2])] } }
)

exception(
  "a group",
  "group",
  { calls: [call(0, [0, 1])] },
  { "in the wrong order": { calls: [call(0, [1, 0])] }, "with a message twice": { calls: [call(0, [0, 0])] } }
)

for (const outcome of ["late", "dropped"] as const) {
  exception(
    `a start after a ${outcome} call`,
    "overtaking",
    { calls: [call(0, 0, { outcome }), call(20, 1)] },
    {
      "while it runs": { calls: [call(0, 0, { outcome, to: 30 }), call(20, 1)] },
      "after a failed one": { calls: [failed(0, 0), call(20, 1)] },
      "after an interrupted one": { calls: [call(0, 0, { outcome: "undone" }), call(20, 1)] }
    }
  )
}

exception(
  "a start after a dead letter",
  "overtaking",
  { calls: [failed(0, 0), call(20, 1)], letterAt: 15 },
  { "before the letter is written": { letterAt: 25 } }
)

exception("a start before the dead letter of a transaction", "overtaking", {
  loop: "runTransactions",
  maxRedeliverCount: 2,
  calls: [failed(0, 0, { count: 2 }), call(20, 1)]
}, {
  "in another loop": { loop: "runBatches" },
  "while the message has attempts left": { calls: [failed(0, 0, { count: 1 }), call(20, 1)] },
  "unless it has failed alone": { calls: [call(0, [0, 1], { outcome: "failed", count: 2 }), call(20, 1)] },
  "before that failure": { calls: [failed(0, 0, { count: 2, to: 30 }), call(20, 1)] }
})

exception("a start before the rest of a batch in conflict", "overtaking", {
  type: "keyShared",
  loop: "runTransactions",
  batchIndexAck: true,
  calls: [call(0, 0), call(20, 0, onPeer), call(40, 2)],
  happenings: [["cut", 15]]
}, {
  "without batch index acknowledgement": { batchIndexAck: false },
  "without transactions": { loop: "runBatches" },
  "on Failover": { type: "failover" },
  "without a rewind": { happenings: [] },
  "without a copy": { calls: [call(0, 0), call(40, 2)] }
})

exception(
  "a repeat that leaves out a message",
  "overtaking",
  { calls: [...inOrder, call(1000, 0), call(1020, 2)], happenings: [["cut", 100]] },
  { "whose repeat has just failed": { calls: [...inOrder, failed(1000, 0), call(1020, 2)] } }
)

// ---- repeats ---------------------------------------------------------------------------------------------------

const repeated = [call(1000, 0), call(1020, 1), call(1040, 0)]

for (const kind of ["leave", "kill", "cut", "unload", "crash", "seek"] as const) {
  exception(`a repeat after the trouble "${kind}"`, "repeat", {
    type: "failover",
    calls: repeated,
    happenings: [[kind, 600]]
  }, {
    "long after it": { happenings: [[kind, 400]] },
    "before it": { happenings: [[kind, 1050]] }
  })
}

exception("a repeat after the backoff of an Exclusive consumer", "repeat", {
  type: "exclusive",
  calls: repeated,
  happenings: [["cut", 0]]
}, {
  "long after it": { happenings: [["cut", -3000]] },
  "on Failover": { type: "failover" },
  "on a non-durable subscription": { durable: false }
})

exception(
  "a repeat after a join",
  "repeat",
  { type: "failover", calls: repeated, happenings: [["join", 1030]] },
  {
    "on Key_Shared": { type: "keyShared" },
    "after a stop": { happenings: [["stop", 1030]] },
    "after a pause": { happenings: [["pause", 1030]] }
  }
)

exception(
  "a repeat of a message that has failed",
  "repeat",
  { calls: [call(0, 0), failed(20, 1), call(40, 1)] },
  { "if it takes an earlier one along": { calls: [call(0, 0), failed(20, 1), call(40, [0, 1])] } }
)

exception(
  "a repeat of a transaction's success",
  "repeat",
  { loop: "runTransactions", calls: repeated },
  { "in another loop": { loop: "run" } }
)

const copied = [call(0, 0), call(2000, 1), call(3000, 0, onPeer)]

exception("a peer's late copy", "repeat", {
  type: "keyShared",
  durable: false,
  calls: copied,
  happenings: [["cut", 5]]
}, {
  "on a durable subscription": { durable: true },
  "on Failover": { type: "failover" },
  "without a rewind": { happenings: [] },
  "on the same worker": { calls: copied.map((it) => ({ ...it, worker: "w0" })) }
})

exception(
  "a repeat for a consumer that never acknowledges",
  "repeat",
  { loop: "receive", calls: repeated, happenings: [["cut", 1030], ["unload", 1030]] },
  { "on a non-durable subscription": { durable: false } }
)

// ---- the last value --------------------------------------------------------------------------------------------

const goneBack = [...inOrder, call(1000, 1)]
/** A peer handles two messages while the first still runs here. */
const overtaken = (
  at: number,
  to: number
) => [call(at, 0, { to }), call(at + 100, 0, onPeer), call(at + 120, 1, onPeer)]

exception(
  "a repeat that goes on to the newest message",
  "stale",
  { calls: [...goneBack, call(1020, 2)] },
  {
    "if it stops before": { calls: goneBack },
    "if the older one ends later": { calls: [...inOrder, call(1000, 1, { to: 2000 }), call(1020, 2, onPeer)] }
  }
)

exception(
  "an older last value without the promise",
  "stale",
  { calls: goneBack, durable: false },
  { "on a durable subscription": { durable: true }, "with runBatches": { durable: true, loop: "runBatches" } }
)

exception("an older last value before a dead letter", "stale", {
  calls: [...goneBack, failed(1020, 2)],
  isLastLetter: true
}, {
  "without the letter": { isLastLetter: false },
  "if the failure came before": { calls: [...inOrder, failed(500, 2), call(1000, 1)] }
})

exception("an older last value before a dropped repeat", "stale", {
  calls: [...goneBack, call(1020, 2, { outcome: "dropped" })]
}, {
  "if the repeat was only interrupted": { calls: [...goneBack, call(1020, 2, { outcome: "undone" })] }
})

exception(
  "an older last value of a handler that ignores its signal",
  "stale",
  { timeLimit: "timeout", calls: overtaken(0, 2500) },
  { "if it honours the signal": { timeLimit: "ackTimeout" }, "within its time limit": { calls: overtaken(0, 900) } }
)

exception(
  "an older last value of a handler that outlasts its consumer's seek",
  "stale",
  { calls: overtaken(0, 900), happenings: [["seek", 50]] },
  { "after the handler's end": { happenings: [["seek", 950]] }, "at a cut": { happenings: [["cut", 50]] } }
)

const interrupted = call(0, 0, { outcome: "undone" })

exception("an older last value after two cuts during one message", "stale", {
  calls: [interrupted, ...overtaken(2000, 2900)],
  happenings: [["cut", 10], ["cut", 2050]]
}, {
  "after only the first": { happenings: [["cut", 10]] },
  "after only the second": { happenings: [["cut", 2050]] },
  "if the second is a takeover": { happenings: [["cut", 10], ["join", 2050]] },
  "if the first has met another worker": { calls: [{ ...interrupted, worker: "w2" }, ...overtaken(2000, 2900)] }
})

// ---- seeks -----------------------------------------------------------------------------------------------------

exception(
  "a start after a seek",
  "overtaking",
  { calls: [call(0, 0), call(20, 0), call(40, 1)], seeks: [15] },
  {
    "at the old position": { calls: [call(0, 0), call(40, 1)] },
    "if the replay leaves out a message": { calls: [...inOrder, call(100, 0), call(120, 2)], seeks: [60] }
  }
)

exception(
  "a message that is not handled again after a peer's seek",
  "loss",
  { calls: inOrder, happenings: [["seek", 60]] },
  { "after the only worker's seek": { seeks: [60] } }
)

// ---- overlaps --------------------------------------------------------------------------------------------------

exception("a key on two workers", "overlap", {
  type: "failover",
  calls: [call(0, 0, { to: 100 }), call(20, 0, onPeer)],
  happenings: [["cut", 10]]
}, {
  "without a rewind": { happenings: [] },
  "on one worker": { calls: [call(0, 0, { to: 100 }), call(20, 0)] }
})

exception("a call beside a peer's copy", "overlap", {
  type: "keyShared",
  durable: false,
  calls: [call(0, 0), call(2000, 0, { ...onPeer, to: 3000 }), call(2500, 1)],
  happenings: [["cut", 5]]
}, {
  "on a durable subscription": { durable: true },
  "on Failover": { type: "failover" },
  "without a rewind": { happenings: [] }
})

exception("a call beside a message whose copy has overtaken it", "overlap", {
  type: "keyShared",
  durable: false,
  calls: [call(2000, 0, { to: 4000 }), call(2100, 0, onPeer), call(2500, 1, onPeer)],
  happenings: [["cut", 5]]
}, {
  "on a durable subscription": { durable: true },
  "without that copy": { calls: [call(2000, 0, { to: 4000 }), call(2500, 1, onPeer)] },
  "without a rewind": { happenings: [] }
})

/** Each group starts after the ack timeout of the one before it, and all of them still run when the last one starts. */
const overrunning = (...groups: ReadonlyArray<ReadonlyArray<number>>) =>
  groups.map((places, i) => call(1200 * i, places, { count: i, to: 9000 + i, outcome: "late" }))

exception("the retry of a late group beside the late retry of its first message", "overlap", {
  loop: "runBatches",
  timeLimit: "ackTimeout",
  calls: overrunning([0, 1, 2], [0], [0, 1])
}, {
  "without an ack timeout": { timeLimit: "timeout" },
  "before the ack timeout": { calls: [call(0, 0, { to: 9000 }), call(400, 0)] },
  "for a message without a late handler of its own": { calls: overrunning([0], [0, 1]) },
  "for the last message without one": { calls: overrunning([0, 1], [0], [0, 1, 2]) },
  "if it leaves out the earlier message of a late handler": { calls: overrunning([0, 1, 2], [0], [1, 2]) }
})

// ---- output, losses and dead letters ---------------------------------------------------------------------------

exception("output that overtakes a hidden message", "output", {
  loop: "runTransactions",
  calls: [call(0, 0), call(20, 1), call(2000, 0)],
  happenings: [["cut", 15]],
  output: [1, 0]
}, {
  "without a rewind": { happenings: [] },
  "if that was handled only once": { calls: [call(0, 0), call(20, 1)] },
  "with a message twice": { output: [0, 1, 0] }
})

exception(
  "output that overtakes the rest of a batch in conflict",
  "output",
  {
    type: "keyShared",
    loop: "runTransactions",
    batchIndexAck: true,
    calls: [call(0, 0), call(20, 0, onPeer), call(40, 2), call(60, 1)],
    happenings: [["cut", 15]],
    output: [0, 2, 1]
  },
  { "without batch index acknowledgement": { batchIndexAck: false } }
)

exception(
  "a message that never succeeds",
  "loss",
  { calls: [failed(0, 0), ...inOrder.slice(1)], letterAt: 15 },
  {
    "without a dead letter": { letterAt: undefined },
    "if its successors' transactions never commit": { loop: "runTransactions" }
  }
)

const failures = (count: number) => Array.from({ length: count }, (_, i) => failed(20 * i, 0))
const lettered = { maxRedeliverCount: 2, letterAt: 5000 } as const

exception(
  "a dead letter",
  "letter",
  { ...lettered, calls: [...failures(2), call(40, 0, { outcome: "undone" })] },
  {
    "with an attempt left": { calls: failures(2) },
    "without a failure of its own": { calls: failures(3).map((it) => ({ ...it, outcome: "undone" })) }
  }
)

exception(
  "a dead letter that onFailure has chosen",
  "letter",
  { ...lettered, calls: failures(1), flaw: "rejected" },
  { "for another failure": { flaw: "fails" } }
)

for (const unseen of [{ payloads: "claims" }, { loop: "runTransactions" }] as const) {
  exception(`a dead letter after unseen attempts of ${Object.values(unseen)}`, "letter", {
    ...lettered,
    ...unseen,
    calls: failures(1)
  }, {
    "without a failure of its own": { calls: [call(0, 0, { outcome: "undone" })] },
    "where the handler sees all": { payloads: "small", loop: "run" }
  })
}

const brokenOff = (places: ReadonlyArray<number>, millis: number) =>
  [0, 1200, 2400].map((at) => call(at, places, { to: at + millis, outcome: "undone" }))

exception("a dead letter after ack timeouts", "letter", {
  ...lettered,
  flaw: "overruns",
  timeLimit: "ackTimeout",
  calls: brokenOff([0], 1000)
}, {
  "after shorter calls": { calls: brokenOff([0], 900) },
  "if it was never alone": { calls: brokenOff([0, 1], 1000) },
  "without an ack timeout": { timeLimit: "timeout" },
  "for a message that doesn't overrun": { flaw: undefined }
})

exception("a failure beyond the limit after a rewind", "limit", {
  maxRedeliverCount: 2,
  calls: failures(4),
  happenings: [["cut", 30]]
}, {
  "after a stop": { happenings: [["stop", 30]] },
  "after a join on Key_Shared": { type: "keyShared", happenings: [["join", 30]] },
  "after a pause": { happenings: [["pause", 30]] }
})

exception("a further retry after a stop", "limit", {
  maxRedeliverCount: 2,
  retries: 1,
  calls: failures(7),
  happenings: [["stop", 30]]
}, {
  "twice": { calls: failures(8) },
  "after a stop that came later": { happenings: [["stop", 500]] }
})

// ---- pauses ----------------------------------------------------------------------------------------------------

const throttled = call(0, 0, { outcome: "paused", pause: { retryAfter: 2000 } })
const inOutage = call(0, 0, { outcome: "paused", pause: "outage" })

exception(
  "a dead letter after pauses and failures",
  "letter",
  { ...lettered, calls: [inOutage, ...failures(3)] },
  {
    "if a pause stands for a failure": { calls: [inOutage, ...failures(2)] },
    "after pauses alone": { calls: [inOutage, inOutage, inOutage] }
  }
)

for (const kind of ["cut", "storeDown"] as const) {
  exception(`a higher count after a pause and a ${kind}`, "attempt", {
    calls: [inOutage, call(3000, 0, { count: 1 })],
    happenings: [[kind, 100]]
  }, {
    "after the pause alone": { happenings: [] },
    "after a stop": { happenings: [["stop", 100]] },
    "if that came later": { happenings: [[kind, 4000]] }
  })
}

exception(
  "a call at the end of retryAfter",
  "early",
  { calls: [throttled, call(2010, 0)] },
  { "just before it": { calls: [throttled, call(2007, 0)] } }
)

for (const kind of ["cut", "stop"] as const) {
  exception(
    `an early call after a ${kind}`,
    "early",
    { calls: [throttled, call(500, 0)], happenings: [[kind, 100]] },
    {
      "after a pause of the consumer": { happenings: [["pause", 100]] },
      "in an outage": { happenings: [["outage", 100]] },
      "if that came later": { happenings: [[kind, 600]] }
    }
  )
}

exception(
  "a late call on a busy worker",
  "overdue",
  { calls: [throttled, call(20, 1, { to: 5000 }), call(5000, 0)] },
  {
    "on an idle one": { calls: [throttled, call(5000, 0)] },
    "if only a peer is busy": { calls: [throttled, call(20, 1, { to: 5000, ...onPeer }), call(5000, 0)] }
  }
)

exception(
  "a wait for the longest pause and a probe",
  "overdue",
  { calls: [inOutage, call(40_000, 0)] },
  {
    "for longer": { calls: [inOutage, call(41_000, 0)] },
    "after a success has ended the outage": { calls: [inOutage, call(1000, 1), call(40_000, 0)] }
  }
)
