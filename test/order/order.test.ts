/** A key keeps its order through failures, with default options. `npm run verify -- order` plays more histories, also on Pulsar. */
import { assert, it } from "@effect/vitest"
import { checkOnTestBroker } from "./check.ts"
import { type Variant, variantOf } from "./history.ts"

/** In these, a Failover peer comes and goes within the broker's delay, so the active consumer gets its messages twice. */
const rewound = [2042, 2605]

const check = (seed: number, variant?: Variant) =>
  it(`history ${seed}`, async () => {
    const { faults } = await checkOnTestBroker(seed, variant)
    if (faults !== undefined) assert.fail(faults)
  })

for (let seed = 0; seed < 30; seed++) check(seed)
/** In these, a key ends on an older message unless its consumer starts over, and its acknowledgements wait. */
for (const seed of [56, 66, 221, 227, 278, 383, 425, 502, 507, 515, 2511, 3622]) {
  check(seed, { ...variantOf(seed), waits: undefined })
}
/** In three of these a group pauses a message while its loop drains. In 895 a late call settles a part of a retried group. */
for (const seed of [626, 895, 1459, 1469]) check(seed)
for (const seed of rewound) check(seed, {})
