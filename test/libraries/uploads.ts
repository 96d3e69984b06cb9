/**
 * Uploads through the real HTTP libraries to a worker, on a real broker. It needs Linux, which shows a spool's nameless file.
 * `npm run verify -- libraries -- libraries/uploads` runs only this file.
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
