/**
 * The session state machine as a pure function. For any order of events, no broker keeps a session that the client has
 * dropped, and a closed session never reopens.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import { type Event, next, type State } from "../../../src/Client/sessions/sessionState.ts"

const anyEvent = Schema.Union([
  Schema.Struct({ _tag: Schema.Literal("Ask"), on: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 2 })) }),
  Schema.Struct({ _tag: Schema.Literals(["Made", "Refused", "Lost", "Leave", "End"]) })
])

describe("SessionState", () => {
  it.prop(
    "for any events, no broker keeps a session that the client dropped, and a closed session never reopens",
    [Schema.Array(anyEvent)],
    ([events]) => {
      let state: State<number> = { _tag: "Connecting" }
      // The connections whose brokers may still have the session.
      const kept = new Set<number>()
      let isOver = false
      for (const event of events) {
        const before: State<number> = state
        const [after, close]: ReturnType<typeof next<number>> = next(before, event)
        if (before._tag === "Connecting" && event._tag === "Ask") kept.add(event.on)
        // The broker drops the session itself when it rejects it, or when an open session is lost.
        if (before._tag === "Opening" && event._tag === "Refused") kept.delete(before.on)
        if (before._tag === "Ready" && event._tag === "Lost") kept.delete(before.on)
        if (close !== undefined) {
          assert.isTrue(kept.has(close), "told only where it may be")
          kept.delete(close)
        }
        state = after
        isOver ||= event._tag === "End"
        assert.deepStrictEqual([...kept], "on" in state ? [state.on] : [])
        assert.strictEqual(state._tag === "Closed", isOver)
      }
    }
  )

  it("a session passes through the expected states when it is refused, lost, reopened and closed", () => {
    const events: ReadonlyArray<Event<string>> = [
      { _tag: "Ask", on: "a" },
      { _tag: "Refused" },
      { _tag: "Ask", on: "a" },
      { _tag: "Made" },
      { _tag: "Lost" },
      { _tag: "Ask", on: "b" },
      { _tag: "Lost" },
      { _tag: "Ask", on: "b" },
      { _tag: "Made" },
      { _tag: "End" },
      { _tag: "Ask", on: "b" }
    ]
    let state: State<string> = { _tag: "Connecting" }
    const seen = events.map((event) => {
      const [after, close] = next(state, event)
      state = after
      return close === undefined ? after._tag : `${after._tag}, ${close} is told`
    })
    assert.deepStrictEqual(seen, [
      "Opening",
      "Connecting",
      "Opening",
      "Ready",
      "Connecting",
      "Opening",
      "Connecting, b is told",
      "Opening",
      "Ready",
      "Closed, b is told",
      "Closed"
    ])
  })
})
