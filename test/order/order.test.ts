/** A key keeps its order through failures, with default options. `npm run verify -- order` plays more histories, also on Pulsar. */
import { assert, it } from "@effect/vitest"
import { checkOnTestBroker } from "./check.ts"

/** In these, a Failover peer comes and goes within the broker's delay, so the active consumer gets its messages twice. */
const rewound = [2042, 2605]

for (const seed of [...new Array(30).keys(), ...rewound]) {
  it(`history ${seed}`, async () => {
    const faults = await checkOnTestBroker(seed)
    if (faults !== undefined) assert.fail(faults)
  })
}
