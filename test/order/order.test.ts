/** A key keeps its order through failures, with default options. `scripts/soak/order.ts` plays more histories, also on Pulsar. */
import { assert, it } from "@effect/vitest"
import { checkOnTestBroker } from "./check.ts"
import { expectedFailures } from "./expectedFailures.ts"

const check = async (seed: number) => {
  const verdict = await checkOnTestBroker(seed)
  if (verdict.faults !== undefined) assert.fail(verdict.faults)
  return verdict
}

/** Without withdrawals, or without waiting acknowledgements, several of these fail. */
for (let seed = 0; seed < 30; seed++) it(`history ${seed}`, () => check(seed))

/** Each of these meets a fault that is mended, or a rule of the manual, that few histories meet. A change of the draw must find such seeds anew. */
const pinned = {
  810000128: "a non-durable consumer keeps a failed message that the broker no longer has",
  810000367: "the success of a message that was lost since its outage ends no other's pause",
  356322255: "a topic's probe is a copy that takes over a pause, and so makes no call",
  339465257: "a spared attempt's acknowledgement arrives after a peer has got its message",
  339465275: "a topic waits for its retry, while another has every turn",
  339464737: "a second loss meets a half of the group that was spared",
  2012: "in runTransactions, a claim's neighbours wait with it for its store, and use no attempt",
  10159: "the halves of an older group wait for a topic's probe",
  182: "another loop ends the message before one that waits for this loop's outage",
  716: "redeliverUnacknowledged meets a group's call that then pauses",
  1513: "a loss meets a group that is being halved",
  1939: "redeliverUnacknowledged meets a message's last attempt",
  424: "a Failover peer comes and goes within the broker's delay, so the active consumer gets its messages twice",
  1326: "a late call settles a part of a retried group",
  1383: "a group pauses a message while its loop drains",
  59: "concurrencyPerTopic keeps a group to one topic although it is not below concurrency"
}
for (const [seed, title] of Object.entries(pinned)) it(`history ${seed}: ${title}`, () => check(Number(seed)))

/** Histories with several topics. Together they fail if the turns, a topic's limits, or a pile-up's share of the memory are broken. */
const amongTenants = {
  49: "topics share eight workers, with one call each",
  56: "four topics pause, and their probes share two workers",
  60: "topics take turns on one worker",
  71: "a topic is down, and shares groups with another on three consumers",
  75: "topics pause on two Shared consumers",
  265: "a topic's keys pile up in a small memory"
}
for (const [seed, title] of Object.entries(amongTenants)) it(`history ${seed}: ${title}`, () => check(Number(seed)))

for (const failure of expectedFailures) {
  it(`history ${failure.seed} fails as expected: ${failure.name}`, async () => {
    const { expected } = await check(failure.seed)
    assert.isTrue(
      expected.has(failure),
      "The fault no longer appears. If it is mended, delete its entry in expectedFailures.ts"
    )
  })
}
