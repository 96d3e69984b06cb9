/**
 * Streams of 200 MB and 1 GB through a real SeaweedFS and back. The client's memory must grow by less than 200 MiB.
 *
 *     npm run test:s3
 *
 * It uses the broker of PULSAR_URL, or starts one.
 */
import assert from "node:assert/strict"
import { join } from "node:path"
import { startBroker } from "../../test/pulsar/broker.ts"
import { run } from "../../test/pulsar/cache.ts"
import { startSeaweed } from "../../test/servers/seaweed.ts"

const program = join(import.meta.dirname, "../../test/ClaimCheck/bigStream.ts")
const broker = process.env["PULSAR_URL"] ? undefined : await startBroker()
const serviceUrl = broker?.serviceUrl ?? process.env["PULSAR_URL"]!
const seaweed = await startSeaweed()
try {
  for (const [bytes, http] of [["200e6", "node"], ["1e9", "node"], ["1e9", "fetch"]]) {
    const { stdout } = await run(process.execPath, [program, seaweed.bucketUrl, serviceUrl, bytes, http])
    console.log(stdout.trim())
    const { growthMiB, isEqual } = JSON.parse(stdout)
    assert.ok(isEqual && growthMiB < 200)
  }
} finally {
  await seaweed.stop()
  await broker?.stop()
}
