/**
 * Runs before each of a release's test files, and attaches a record of its calls to each test.
 */
import { aroundEach } from "vitest"
import { current, type Usage } from "./usage.ts"

declare module "vitest" {
  interface TaskMeta {
    usage?: Usage
  }
}

aroundEach((runTest, { task }) => current.run(task.meta.usage = {}, runTest))
