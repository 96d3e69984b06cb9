/**
 * Each exception of the judge has a history that it allows, and a close one that must fail. Random histories of a correct client
 * can't show that an exception is too wide.
 */
import { assert, it } from "@effect/vitest"
import { call, exception, failed, kindsOf } from "./story.ts"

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
  { durable: false, calls: [...inOrder, call(1000, 0), call(1020, 2)], happenings: [["cut", 100]] },
  { "whose repeat has just failed": { calls: [...inOrder, failed(1000, 0), call(1020, 2)] } }
)

exception("a start after a removed message", "overtaking", {
  calls: [failed(0, 0), call(20, 1)],
  happenings: [["skip", 15]],
  removed: [0]
}, {
  "before the removal": { happenings: [["skip", 25]] },
  "if another message was removed": { removed: [2] }
})

exception(
  "a start after a killed handler that has acknowledged",
  "overtaking",
  { calls: [call(0, 0, { outcome: "undone", hasAcked: true }), call(20, 1)] },
  { "without the acknowledgement": { calls: [call(0, 0, { outcome: "undone" }), call(20, 1)] } }
)

exception(
  "any order without an ordering",
  "overtaking",
  { ordering: "none", calls: [call(0, 1), call(20, 0)] },
  { "with one": { ordering: undefined } }
)

// ---- repeats ---------------------------------------------------------------------------------------------------

const repeated = [call(1000, 0), call(1020, 1), call(1040, 0)]

for (const kind of ["leave", "kill", "cut", "redeliver", "takeover"] as const) {
  exception(`a repeat after its worker's ${kind}`, "repeat", {
    type: "failover",
    calls: repeated,
    happenings: [[kind, 1030]]
  }, {
    "after another worker's": { happenings: [[kind, 1030, "w1"]] },
    "if that came before the success": { happenings: [[kind, 1015]] },
    "long before it": { happenings: [[kind, 1200]] }
  })
}

for (const kind of ["unload", "crash", "seek"] as const) {
  exception(
    `a repeat after a ${kind}`,
    "repeat",
    { type: "failover", calls: repeated, happenings: [[kind, 1030]] },
    {
      "long after it": { happenings: [[kind, 900]] },
      "long before it": { happenings: [[kind, 1200]] },
      "after the unload of another partition": { happenings: [["unload", 1030, "q"]] }
    }
  )
}

exception("a repeat when a consumer that doesn't start over returns from a crash", "repeat", {
  durable: false,
  calls: repeated,
  happenings: [["crash", 0]],
  arrivals: [-1, 1035]
}, {
  "long after its return": { arrivals: [-1, 500] },
  "on a durable subscription": { durable: true }
})

exception(
  "a repeat after a takeover",
  "repeat",
  { type: "failover", calls: repeated, happenings: [["takeover", 1030]] },
  {
    "after a join alone": { happenings: [["join", 1030]] },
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

// ---- the newest message ----------------------------------------------------------------------------------------

const goneBack = [...inOrder, call(1000, 1)]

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
  "a repeat of all later messages",
  "gap",
  { calls: [...inOrder, call(1000, 0), call(1020, 1), call(1040, 2)] },
  { "if it leaves one out": { calls: [...inOrder, call(1000, 0), call(1040, 2)] } }
)

exception(
  "an older last value without the promise",
  "stale",
  { calls: goneBack, durable: false },
  { "on a durable subscription": { durable: true }, "with runBatches": { durable: true, loop: "runBatches" } }
)

exception("an older last value before a dead letter", "stale", {
  calls: [...goneBack, failed(1020, 2)],
  lastLetterAt: 1040
}, {
  "without the letter": { lastLetterAt: undefined },
  "if the message has succeeded since its letter": { lastLetterAt: 30 }
})

exception("an older last value before a dropped repeat", "stale", {
  calls: [...goneBack, call(1020, 2, { outcome: "dropped" })]
}, {
  "if the repeat was only interrupted": { calls: [...goneBack, call(1020, 2, { outcome: "undone" })] }
})

exception("an older last value before a removed message", "stale", {
  calls: goneBack,
  happenings: [["expiry", 1005]],
  removed: [0, 1, 2]
}, {
  "if that message is left": { removed: [0, 1] }
})

exception("an older last value after a takeover that an acknowledgement has crossed", "stale", {
  type: "failover",
  calls: [...inOrder, call(1000, 1, onPeer)],
  happenings: [["takeover", 60], ["kill", 1015, "w1"]]
}, {
  "if the peer keeps its messages": { happenings: [["takeover", 60]] },
  "if the handler has ended after the takeover": { happenings: [["takeover", 45], ["kill", 1015, "w1"]] },
  "after a cut": { happenings: [["cut", 60], ["kill", 1015, "w1"]] }
})

exception("an older last value after a seek that a replaced consumer has missed", "stale", {
  type: "failover",
  calls: [...inOrder, call(1000, 1, onPeer)],
  happenings: [["seek", 30, "w1"]],
  missesSeek: true
}, {
  "if the seek has closed that consumer": { missesSeek: false },
  "on Key_Shared": { type: "keyShared" }
})

const besideLate = (isUnstoppable: boolean) => [
  call(0, [0, 1, 2], { to: 2500, outcome: "late" }),
  call(2000, [0, 1], { to: 4000, outcome: "late", isUnstoppable })
]

exception("an older last value of a needless retry that can't be stopped", "stale", {
  timeLimit: "ackTimeout",
  calls: besideLate(true)
}, {
  "if it can be": { calls: besideLate(false) },
  "without an ack timeout": { timeLimit: "timeout" }
})

/** The first loss interrupts `a2`, and the second one meets its next attempt. */
const sparedLast = [call(0, 2, { to: 15, outcome: "undone" }), call(500, 1), call(520, 2, { to: 900 }), call(1000, 0)]

exception("an older last value after a spared handler and the rest of its batch", "stale", {
  calls: sparedLast,
  happenings: [["cut", 10], ["cut", 600]],
  isBatch: true
}, {
  "for a message of another entry": { isBatch: false },
  "after only the second loss": { happenings: [["cut", 600]] }
})

// ---- a key on two workers --------------------------------------------------------------------------------------

/** A peer handles two messages while the first still runs here. */
const overtaken = (at: number, to: number, rest?: Parameters<typeof call>[2]) => [
  call(at, 0, { to, ...rest }),
  call(at + 100, 0, onPeer),
  call(at + 120, 1, onPeer)
]

const interrupted = call(0, 0, { to: 15, outcome: "undone" })

for (const kind of ["overlap", "stale"]) {
  exception(`the ${kind} of a worker that hasn't noticed its loss`, kind, {
    type: "failover",
    calls: overtaken(0, 150),
    happenings: [["cut", 140]]
  }, {
    "without a loss": { happenings: [] },
    "after the peer's loss": { happenings: [["cut", 140, "w2"]] },
    "if it goes on after the news": { calls: overtaken(0, 900) }
  })

  exception(`the ${kind} of work that can't be stopped`, kind, {
    type: "failover",
    calls: overtaken(0, 900, { isUnstoppable: true }),
    happenings: [["cut", 50]]
  }, {
    "without a loss": { happenings: [] },
    "on its own worker": { calls: overtaken(0, 900, { isUnstoppable: true }).map((it) => ({ ...it, worker: "w0" })) }
  })

  exception(`the ${kind} of a handler that has acknowledged`, kind, {
    type: "keyShared",
    calls: overtaken(0, 900, { hasAcked: true })
  }, {
    "without the acknowledgement": { calls: overtaken(0, 900) },
    "on Failover without a loss": { type: "failover" }
  })

  exception(`the ${kind} of a handler whose message has expired`, kind, {
    type: "keyShared",
    calls: [call(0, 0, { to: 900 }), call(120, 1, onPeer)],
    happenings: [["expiry", 50]],
    removed: [0]
  }, {
    "on Failover": { type: "failover" },
    "before the expiry": { happenings: [["expiry", 800]] }
  })

  exception(`the ${kind} of a handler that outlasts its consumer's seek`, kind, {
    type: "failover",
    calls: overtaken(0, 900),
    happenings: [["seek", 50]]
  }, {
    "after the handler's end": { happenings: [["seek", 950]] },
    "at a peer's seek": { happenings: [["seek", 50, "w1"]] },
    "at a cut": { happenings: [["cut", 50]] }
  })

  exception(`the ${kind} of a handler that is spared at a second loss`, kind, {
    type: "failover",
    calls: [interrupted, ...overtaken(2000, 2900)],
    happenings: [["cut", 10], ["cut", 2050]]
  }, {
    "after only the first": { happenings: [["cut", 10]] },
    "after only the second": { happenings: [["cut", 2050]] },
    "if the second is a takeover": { happenings: [["cut", 10], ["takeover", 2050]] },
    "if a takeover follows": { happenings: [["cut", 10], ["cut", 2050], ["takeover", 2200]] },
    "if the first has met another worker": { calls: [{ ...interrupted, worker: "w2" }, ...overtaken(2000, 2900)] },
    "if another attempt lies between": { calls: [interrupted, failed(1000, 0), ...overtaken(2000, 2900)] },
    "if the spared message is another one of the key": {
      calls: [call(0, 1, { to: 15, outcome: "undone" }), ...overtaken(2000, 2900)]
    },
    "if one crash stands for both": { calls: [interrupted, ...overtaken(20, 900)], happenings: [["crash", 10]] }
  })
}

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

for (const without of [{ durable: false }, { loop: "runTransactions" }] as const) {
  exception(`a key on two workers with ${JSON.stringify(without)}`, "overlap", {
    ...without,
    type: "failover",
    calls: overtaken(0, 900),
    happenings: [["cut", 10]]
  }, {
    "without a rewind": { happenings: [] },
    "in a durable run": { durable: true, loop: "run" },
    "on one worker": { calls: [call(0, 0, { to: 100 }), call(20, 0)] }
  })
}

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

exception("a dead letter after the unseen attempts of a transaction", "letter", {
  ...lettered,
  loop: "runTransactions",
  calls: failures(1)
}, {
  "without a failure of its own": { calls: [call(0, 0, { outcome: "undone" })] },
  "where the handler sees all": { loop: "run" }
})

exception("a dead letter after redeliverUnacknowledged", "letter", {
  ...lettered,
  ordering: "none",
  calls: [call(0, 0, { to: 100 })],
  happenings: [["redeliver", 10], ["redeliver", 20], ["redeliver", 30]]
}, {
  "in an ordered loop": { ordering: undefined },
  "if none has met its handler": { calls: [], happenings: [["redeliver", 10]] }
})

exception("a dead letter after failures and a failed group", "letter", {
  ...lettered,
  calls: [...failures(2), call(40, [0, 1], { outcome: "undone" })]
}, {
  "if redeliverUnacknowledged has interrupted that group": { happenings: [["redeliver", 45]] }
})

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

exception("a higher count after a pause and a cut", "attempt", {
  calls: [inOutage, call(3000, 0, { count: 1 })],
  happenings: [["cut", 100]]
}, {
  "after the pause alone": { happenings: [] },
  "after a stop": { happenings: [["stop", 100]] },
  "after an outage of the claim store": { happenings: [["storeDown", 100]] },
  "if the cut came later": { happenings: [["cut", 4000]] }
})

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
      "if that came later": { happenings: [[kind, 700]] }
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
    "after a paused message has succeeded": {
      calls: [inOutage, { ...inOutage, at: 20, places: [1] }, call(1000, 1), call(40_000, 0)]
    }
  }
)

// ---- starvation, removals and bytes ----------------------------------------------------------------------------

const retries = (count: number) =>
  Array.from({ length: count + 1 }, (_, i) => call(100 * i, 0, { to: 100 * i + 99, outcome: "paused" }))

exception(
  "a good message's wait for two retries",
  "starvation",
  { ordering: "none", flaw: "throttled", calls: [...retries(2), call(300, 1)] },
  {
    "for three": { calls: [...retries(3), call(400, 1)] },
    "on an idle worker": { calls: [...retries(2), call(900, 1)] }
  }
)

exception("a good message's wait for its key", "starvation", {
  flaw: "throttled",
  calls: [...retries(5), call(2000, 0), call(2020, 1)]
}, {
  "without an ordering": { ordering: "none" },
  "after the key is free": { calls: [...retries(5), call(2000, 0), call(3000, 1)] }
})

exception("a good message's wait in a paused consumer", "starvation", {
  calls: [call(2000, 0)],
  happenings: [["pause", 1900]]
}, {
  "in another one": { happenings: [["pause", 1900, "w1"]] }
})

exception("an attempt within a minute of its message's removal", "removed", {
  calls: [failed(0, 0), failed(60_000, 0)],
  happenings: [["skip", 100]],
  removed: [0]
}, {
  "after that": { calls: [failed(0, 0), failed(62_000, 0)] }
})

exception(
  "a removed message that is never handled",
  "loss",
  { calls: inOrder.slice(1), happenings: [["skip", 5]], removed: [0] },
  { "if it is not removed": { removed: [] } }
)

exception(
  "a message's own bytes",
  "bytes",
  { calls: inOrder },
  { "if they are another's": { calls: [call(0, 0, { hasWrongBytes: true })] } }
)

const sparedBesidePeer = [call(200, 0, { to: 1000 }), call(600, 0, { to: 3000, ...onPeer }), call(1100, 1)]

exception("a peer's call of a message that a spared attempt has acknowledged", "overlap", {
  type: "keyShared",
  calls: [call(0, 0, { to: 101, outcome: "undone" }), ...sparedBesidePeer],
  happenings: [["cut", 100], ["cut", 500]]
}, {
  "on Failover": { type: "failover" },
  "if that was the first attempt": { calls: sparedBesidePeer }
})
