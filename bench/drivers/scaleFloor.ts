/**
 * The work of the scenarios `view` and `large` of `scale.ts` in Node alone: it parses the values into a Map, or compresses,
 * checksums and decompresses each payload off the main thread.
 */
import { randomBytes } from "node:crypto"
import { setImmediate as turn } from "node:timers/promises"
import { promisify } from "node:util"
import { crc32, zstdCompress, zstdDecompress } from "node:zlib"
import { endPhase, orderOf, serveHttp } from "./phases.js"

const [, , , , scenario, size] = process.argv
const payload = Buffer.from(randomBytes(12.5e6).toString("hex"))
const table = new Map<string, unknown>()
await serveHttp()
for (let i = 0; i < Number(size); i++) {
  if (scenario === "view") {
    table.set(JSON.parse(`"customer-${i}"`), JSON.parse(JSON.stringify(orderOf(i, ""))))
    if (i % 500 === 0) await turn()
  } else {
    const packed = await promisify(zstdCompress)(payload, { chunkSize: 1 << 22 })
    crc32(packed)
    await promisify(zstdDecompress)(packed, { chunkSize: payload.length + 64 })
  }
}
await endPhase("work")
process.exit(0)
