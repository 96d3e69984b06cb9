/** The counts of a run, and the rules that judge them. */
import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import { cells } from "./cells.ts"
import { type Counts, countsOf, type Run } from "./counts.ts"
import type { Call } from "./database.ts"
import { accepted, bounds, expectedFailures } from "./expectations.ts"
import {
  type CountName,
  type Expectations,
  isClearlyWorse,
  missingSteps,
  onlyWarnings,
  ownProblemsOf,
  regressionsOf
} from "./judge.ts"
import type { OrderEvent, Tenant } from "./shop.ts"

const none: Counts = {
  events: 1000,
  lost: 0,
  staleKeys: 0,
  deadLetters: 0,
  missingLetters: 0,
  repeats: 0,
  overlaps: 0,
  waiting: 0,
  delayed: 0,
  failedCalls: 0,
  drainSeconds: 0,
  requests: 0,
  calmRequests: 0
}

describe("the counts", () => {
  const eventOf = (tenant: Tenant, version: number): OrderEvent => ({ tenant, order: tenant, version, kind: "changed" })
  const [first, second, other] = [eventOf("acme", 1), eventOf("acme", 2), eventOf("birch", 1)]
  const call = (events: Call["events"], from: number, to: number, outcome: Call["outcome"] = "written"): Call => ({
    events,
    from,
    to,
    outcome
  })
  const owed = [first, second, other].map((event) => ({ event, at: 0 }))
  const empty = { calls: [], letters: [], commands: [], warnings: [], invalid: undefined, victim: undefined }
  const assertCounts = (run: Partial<Run>, counts: Partial<Counts>) =>
    assert.deepStrictEqual(
      countsOf({ ...empty, isOrdered: true, owed, calmAt: 0, ...run }),
      { ...none, events: 3, ...counts }
    )

  it("a bulk insert doesn't overlap itself, nor a call the one that begins at its end", () =>
    assertCounts({ calls: [call([first, second], 0, 5), call([second, other], 5, 9)] }, { repeats: 1 }))

  it("an event is lost unless it is written or a dead letter", () => {
    const calls = [call([first], 0, 1, "failed"), call([second], 1, 2, "aborted"), call([other], 0, 1)]
    assertCounts({ calls, letters: [first, first] }, { lost: 1, deadLetters: 1, failedCalls: 1 })
  })

  it("a late write makes its key stale, if the worker relies on an order", () => {
    const calls = [call([other], 0, 1), call([first], 1, 2), call([second], 2, 3), call([first], 0, 9)]
    assertCounts({ calls }, { staleKeys: 1, repeats: 1, overlaps: 2 })
    assertCounts({ calls, isOrdered: false }, { repeats: 1, overlaps: 1 })
  })

  it("an event waits from the end of a trouble that concerns it, and otherwise from its send", () => {
    const calls = [call([first, second, other], 60_000, 60_001)]
    assertCounts({ calls, calmAt: 59_000 }, { drainSeconds: 1 })
    assertCounts({ calls, calmAt: 40_000 }, { delayed: 3, drainSeconds: 20 })
    assertCounts({ calls, calmAt: 59_000, victim: "acme" }, { waiting: 1, delayed: 1, drainSeconds: 1 })
  })

  it("the drain lasts from the last send to the last event's first write", () => {
    const calls = [call([first, second, other], 8000, 9000), call([other], 9000, 50_000)]
    assertCounts({ calls, owed: owed.with(2, { event: other, at: 2000 }) }, { drainSeconds: 7, repeats: 1 })
  })

  it("an invalid event must become a dead letter", () => {
    assertCounts({ calls: [call([second, other], 0, 1)], letters: [first], invalid: first }, {})
    assertCounts({ calls: [call([first, second, other], 0, 1)], invalid: first }, { missingLetters: 1 })
  })

  it("a request is calm from two minutes after the trouble until the last send", () => {
    const questions = [0, 125_000, 135_000, 205_000].map((at) => ({ type: "CONSUMER_STATS" as const, at }))
    assertCounts(
      {
        owed: owed.map(({ event }) => ({ event, at: 200_000 })),
        commands: [...questions, { type: "ACK", at: 135_000 }],
        calmAt: 10_000
      },
      { lost: 3, requests: 4, calmRequests: 1 }
    )
  })

  it("each code has its own count of warnings", () =>
    assertCounts({ warnings: ["outage", "not_connected", "outage"] }, { lost: 3, outage: 2, not_connected: 1 }))
})

describe("clearly worse", () => {
  it.each<[CountName, number, number]>([
    ["staleKeys", 0, 1],
    ["deadLetters", 0, 1],
    ["deadLetters", 100, 151],
    ["overlaps", 10, 16],
    ["repeats", 0, 21],
    ["repeats", 100, 171],
    ["failedCalls", 100, 171],
    ["waiting", 0, 21],
    ["drainSeconds", 20, 41],
    ["requests", 100, 161],
    ["calmRequests", 4, 9],
    ["subscription_skipped", 0, 1],
    ["not_connected", 2, 6]
  ])("%s: after %i, that begins at %i", (name, before, least) => {
    const isWorse = (count: number) => isClearlyWorse(name, { ...none, [name]: count }, { ...none, [name]: before })
    assert.deepStrictEqual([0, before, least - 1, least].map(isWorse), [false, false, false, true])
  })

  it("events that waited for over half the time before may wait", () =>
    assert.isFalse(isClearlyWorse("waiting", { ...none, waiting: 500, delayed: 500 }, { ...none, delayed: 400 })))
})

describe("a cell", () => {
  const cells = ["plain/cut"] as const
  const bounds = [{ cells, atMost: { repeats: 30 } }]
  const expectedFailures = [{ name: "it repeats", cells, counts: ["repeats"] as const }]
  const accepted = [{ cells, count: "repeats" as const, upTo: 50, upgradeStep: "Expect repeats" }]
  const outcomeOf = (counts: Partial<Counts>) => ({ counts: { ...none, ...counts }, faults: [] })
  const judge = (tested: Partial<Counts>, released: Partial<Counts>, given: Partial<Expectations> = {}) => {
    const lists = { bounds: [], expectedFailures: [], accepted: [], ...given }
    return [
      ...ownProblemsOf(cells[0], outcomeOf(tested), lists),
      ...regressionsOf(cells[0], outcomeOf(tested), outcomeOf(released), lists)
    ].join("\n")
  }

  it("fails for a loss that the release has too", () =>
    assert.match(judge({ lost: 1 }, { lost: 9 }), /1 events are lost/))

  it("fails for a fault, and if the release's run has broken", () => {
    const lists = { bounds, expectedFailures, accepted }
    const broken = { counts: undefined, faults: ["it spins"] }
    assert.deepStrictEqual(ownProblemsOf("plain/kill", broken, lists), ["it spins"])
    assert.deepStrictEqual(ownProblemsOf("plain/kill", { counts: none, faults: ["a stall"] }, lists), [
      "a stall"
    ])
    assert.match(regressionsOf("plain/kill", outcomeOf({}), broken, lists)[0], /the release gives no counts/)
  })

  it("may be worse as far as that is accepted, while it is", () => {
    assert.match(judge({ repeats: 50 }, {}), /repeats is 50, which is clearly worse/)
    assert.strictEqual(judge({ repeats: 50 }, {}, { accepted }), "")
    assert.match(judge({ repeats: 51 }, {}, { accepted }), /50 are accepted/)
    assert.match(judge({ repeats: 50, overlaps: 1 }, {}, { accepted }), /overlaps is 1/)
    assert.match(judge({ repeats: 50 }, { repeats: 50 }, { accepted }), /remove that from the accepted differences/)
    assert.match(judge({ repeats: 50 }, {}, { accepted, bounds }), /the right value is at most 30/)
  })

  it("may exceed a bound only as an expected failure, while it does", () => {
    assert.strictEqual(judge({ repeats: 30 }, { repeats: 40 }, { bounds }), "")
    assert.match(judge({ repeats: 40 }, { repeats: 40 }, { bounds }), /the right value is at most 30/)
    assert.strictEqual(judge({ repeats: 40 }, { repeats: 40 }, { bounds, expectedFailures }), "")
    assert.match(judge({ repeats: 30 }, { repeats: 40 }, { bounds, expectedFailures }), /no longer fails.*"it repeats"/)
    assert.match(judge({ repeats: 90 }, { repeats: 40 }, { bounds, expectedFailures }), /clearly worse/)
  })

  it("may log only the warnings that its bound names, whatever the release logs", () => {
    const bounds = [{ cells, atMost: onlyWarnings("not_connected") }]
    const logged = { not_connected: 1, keys_moved: 1 }
    assert.strictEqual(judge(logged, logged, { bounds }), "keys_moved is 1, and the right value is at most 0")
  })

  it("needs its upgrade step in the changelog", () => {
    assert.deepStrictEqual(missingSteps(accepted, "| Expect\n  repeats |"), [])
    assert.deepStrictEqual(missingSteps(accepted, "Expect nothing"), ["Expect repeats"])
    assert.deepStrictEqual(missingSteps([{ ...accepted[0], upgradeStep: "" }], "Expect nothing"), [""])
  })
})

it("the changelog has the upgrade step of each accepted difference", () =>
  assert.deepStrictEqual(missingSteps(accepted, readFileSync(`${import.meta.dirname}/../../CHANGELOG.md`, "utf8")), []))

it("each bound has a cell that runs, and each exception has no others", () => {
  assert.deepStrictEqual(bounds.filter((bound) => !bound.cells.some((cell) => cells.includes(cell))), [])
  assert.includeMembers([...cells], [...expectedFailures, ...accepted].flatMap((it) => it.cells))
})
