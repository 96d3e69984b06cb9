/**
 * The state machine of a received message, against the table in the guide and against the promises of the manual.
 */
import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import { Event, isClaimed, isFinal, isUnsettled, State, step } from "../../../src/Consumer/messages/messageState.ts"

const states = Object.keys(State) as Array<keyof typeof State>
const events = Object.keys(Event) as Array<keyof typeof Event>
const all = states.flatMap((state) =>
  events.map((event) => {
    const { action, next } = step(State[state], Event[event])
    return { state, event, next: states[next], action }
  })
)

describe("the state machine of a message", () => {
  it("the message state machine matches the table in docs/invariants.md", () => {
    const guide = readFileSync(`${import.meta.dirname}/../../../docs/invariants.md`, "utf8")
    const table = /\| event \| in state \|.*\n.*\n((?:\|.*\n)+)/.exec(guide)![1]
    const groups: Record<string, ReadonlyArray<string>> = {
      open: ["queued", "taken", "delivered", "outdated"],
      unfinished: states.filter((state) => !isFinal(State[state]))
    }
    const rows = table.trim().split("\n").map((line) =>
      line.split("|").slice(1, 5).map((cell) => (cell.match(/\w+/g) ?? []).flatMap((word) => groups[word] ?? [word]))
    )
    const documented = all.map(({ event, state }) => {
      const row = rows.findLast(([events, states]) => events.includes(event) && states.includes(state))
      return { state, event, next: row?.[2][0] ?? state, action: row?.[3][0] }
    })
    assert.deepStrictEqual<unknown>(all, documented)
  })

  it("a message is acknowledged only by an ack, or by a handler's success without a nack", () => {
    const acknowledging = all.filter(({ action }) => action === "acknowledge")
    assert.sameMembers([...new Set(acknowledging.map(({ event }) => event))], ["ack", "handled"])
    assert.sameMembers(
      acknowledging.filter(({ event }) => event === "handled").map(({ state }) => state),
      ["queued", "taken", "delivered", "redelivering", "outdated"]
    )
  })

  it("a message stops being unsettled only by an acknowledgement, a redelivery, a seek or a withdrawal", () => {
    const reasons = [
      "acknowledge",
      "redeliverLater",
      "redeliverNow",
      "covered",
      "entryRedelivered",
      "newEpoch",
      "seek",
      "withdraw"
    ]
    const forgotten = all.filter(({ action, event, next, state }) =>
      isUnsettled(State[state]) && !isUnsettled(State[next]) && !reasons.includes(action ?? event)
    )
    assert.deepStrictEqual(forgotten, [])
  })

  it("no redelivery is requested while a transaction or a dead letter write may still acknowledge", () => {
    const claimed = states.filter((state) => isClaimed(State[state]))
    assert.deepStrictEqual(claimed, states.filter((state) => /^(inTransaction|deadLettering)/.test(state)))
    const requests = all.filter(({ action, state }) => claimed.includes(state) && action?.startsWith("redeliver"))
    assert.deepStrictEqual(requests.map(({ event }) => event), ["letterFailed"])
  })

  it("no event leaves the states acknowledged, void and withdrawn", () => {
    const final = states.filter((state) => all.every((it) => it.state !== state || it.next === state))
    assert.deepStrictEqual(states.filter((state) => isFinal(State[state])), final)
    assert.deepStrictEqual(final, ["acknowledged", "void", "withdrawn"])
  })
})
