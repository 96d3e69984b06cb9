/** A key keeps its order through failures, with default options. `npm run verify -- order` plays more histories, also on Pulsar. */
import { assert, it } from "@effect/vitest"
import { checkOnTestBroker } from "./check.ts"
import type { Variant } from "./history.ts"

/** In these, a Failover peer comes and goes within the broker's delay, so the active consumer gets its messages twice. */
const rewound = [2042, 2605]

const check = (seed: number, variant?: Variant) =>
  it(`history ${seed}`, async () => {
    const faults = await checkOnTestBroker(seed, variant)
    if (faults !== undefined) assert.fail(faults)
  })

for (let seed = 0; seed < 30; seed++) check(seed)
for (const seed of rewound) check(seed, {})
