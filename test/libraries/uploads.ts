/**
 * Uploads through the real HTTP libraries to a worker, on a real broker. It needs Linux, which shows a spool's nameless file.
 * `npm run verify -- libraries -- libraries/uploads` runs only this file.
 *
 * The uploads are whole, oversized, cut, cancelled or used, and Chromium submits forms to the programs of docs/large-messages.md. Each file
 * must arrive whole, or leave no message and no spool.
 */
import { rmSync } from "node:fs"
import { afterAll, beforeAll } from "vitest"
import { testGuide } from "./uploads/guide.ts"
import { testResendJob } from "./uploads/resendJob.ts"
import { home, install } from "./uploads/support.ts"
import { testTable } from "./uploads/table.ts"

beforeAll(install)
afterAll(() => rmSync(home, { recursive: true, force: true }))

testTable()
testGuide()
testResendJob()
