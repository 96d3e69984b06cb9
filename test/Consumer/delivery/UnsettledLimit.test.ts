/** The limit on the bytes that a Stream's unsettled messages keep. */
import { assert, it } from "@effect/vitest"
import { UnsettledMessages } from "../../../src/Consumer/delivery/unsettledMessages.ts"
import { State } from "../../../src/Consumer/messages/messageState.ts"
import { Outstanding } from "../../../src/Consumer/messages/outstanding.ts"
import type { Delivery } from "../../../src/Message.ts"

const mebi = 1024 * 1024

it("a Stream's unsettled messages keep at most 64 MiB, also after many small ones", () => {
  const unsettled = new UnsettledMessages()
  const session = { outstanding: new Outstanding() }
  const pull = (byteLength: number) => {
    const received = { session, stateOf: () => State.delivered }
    unsettled.add([
      { _tag: "Incomplete", batchIndex: -1, received, buffer: { byteLength } } as unknown as Delivery<unknown>
    ])
    unsettled.shrink()
  }
  // The message count alone triggers no sweep between 1,024 and 2,048 messages.
  for (let i = 0; i < 1100; i++) pull(1)
  for (let i = 0; i < 40; i++) {
    pull(4 * mebi)
    assert.isAtMost(unsettled.all.reduce((sum, { buffer }) => sum + buffer!.byteLength, 0), 64 * mebi)
  }
  assert.strictEqual(unsettled.overflows.size, 1)
})
