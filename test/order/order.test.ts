/** A key keeps its order through failures, with default options. `npm run verify -- order` plays more histories, also on Pulsar. */
import { assert, it } from "@effect/vitest"
import { checkOnTestBroker } from "./check.ts"

for (let seed = 0; seed < 30; seed++) {
  it(`history ${seed}`, async () => {
    const faults = await checkOnTestBroker(seed)
    if (faults !== undefined) assert.fail(faults)
  })
}
