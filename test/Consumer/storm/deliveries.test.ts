import { assert, it } from "@effect/vitest"
import { Deliveries } from "./deliveries.ts"

it.for(
  [
    [101, true],
    [99, false]
  ] as const
)("a kill at 100 explains a second delivery at %i: %s, in either order of the reports", ([time, expected]) => {
  const reports = [{ worker: {}, received: 90 }, { worker: {}, received: time }]
  for (const order of [reports, reports.toReversed()]) {
    const deliveries = new Deliveries()
    deliveries.addKill(reports[0].worker, 100)
    assert.deepStrictEqual(order.map((report) => deliveries.add(7, report)), [false, expected])
  }
})
