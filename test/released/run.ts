/**
 * Runs a prepared release's test files with Vitest.
 */
import { join } from "node:path"
import { stripVTControlCharacters } from "node:util"
import { type SerializedError, startVitest, type TestModule, type TestUserConfig } from "vitest/node"
import type { Outcome } from "./verdict.ts"

/** One line, so that a difference's pattern can span the message and the value. An Effect can fail with any value. */
const textOf = (error: SerializedError): string => {
  const { message = JSON.stringify({ ...error, stacks: undefined }), name } = error
  const text = name === undefined ? message : `${name}: ${message}`
  return stripVTControlCharacters(error.actual === undefined ? text : `${text}; actual: ${error.actual}`)
    .replace(/\s+/g, " ")
}

const failureOf = (errors: ReadonlyArray<SerializedError>) => ({
  state: "failed" as const,
  errors: errors.map(textOf),
  place: errors[0]?.stacks?.filter(({ file }) => /\/(test|examples)\//.test(file) && !file.includes("/test/released/"))
    .map(({ file, line }) => `${file}:${line}`)[0]
})

const outcomesOf = (module: TestModule): ReadonlyArray<Outcome> => {
  const file = module.relativeModuleId
  // A file that doesn't load and a failed hook belong to no test.
  const broken = [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0)
  return [
    ...broken.map((suite) => ({
      file,
      test: suite.type === "suite" ? suite.fullName : "(the file)",
      usage: {},
      ...failureOf(suite.errors())
    })),
    ...Array.from(module.children.allTests(), (test): Outcome => {
      const { errors = [], state } = test.result()
      const identity = { file, test: test.fullName, usage: test.meta().usage ?? {} }
      if (state === "passed" || state === "skipped") return { ...identity, state, errors: [] }
      return {
        ...identity,
        ...failureOf(state === "pending" ? [{ name: "Error", message: "the test did not end" }] : errors)
      }
    })
  ]
}

export const needsBroker = (file: string): boolean => file.endsWith(".broker.test.ts")

/** The settings follow those of the releases. A missing broker and an unhandled error are failed outcomes too. */
export const runFiles = async (
  folder: string,
  files: ReadonlyArray<string>,
  testNamePattern: string | undefined
): Promise<ReadonlyArray<Outcome>> => {
  const project = (name: string, test: TestUserConfig) => ({
    test: {
      name,
      root: folder,
      alias: [
        { find: /^effect-pulsar$/, replacement: join(folder, "bridge/index.ts") },
        { find: /^effect-pulsar\/(.*)/, replacement: join(folder, "bridge/$1.ts") }
      ],
      setupFiles: [
        "test/support/properties.ts",
        ...["../support/assertions.ts", "setup.ts"].map((file) => join(import.meta.dirname, file))
      ],
      // Node loads these itself, which is faster than through Vite.
      server: { deps: { external: [/\/released\/\w+\/(bridge|dist)\//, /\/released\/usage\.ts$/] } },
      testTimeout: 60_000,
      hookTimeout: 60_000,
      maxWorkers: 3,
      ...test
    }
  })
  // Some tests name files from their working directory.
  process.chdir(folder)
  const vitest = await startVitest([], {
    root: folder,
    config: false,
    watch: false,
    silent: true,
    ...(testNamePattern === undefined ? undefined : { testNamePattern }),
    projects: [
      project("unit", { include: files.filter((file) => !needsBroker(file)), sequence: { groupOrder: 0 } }),
      project("broker", {
        include: files.filter(needsBroker),
        globalSetup: ["test/support/globalSetup.ts"],
        testTimeout: 120_000,
        hookTimeout: 120_000,
        maxConcurrency: 4,
        sequence: { groupOrder: 1 }
      })
    ],
    reporters: [{
      onTestModuleEnd: (module) => {
        console.log(`  ${module.relativeModuleId} (${Math.round(module.diagnostic().duration / 1000)} s)`)
      }
    }]
  })
  await vitest.close()
  // A release's setup leaves its broker's address in this process, and the next release would use the stopped broker.
  Reflect.deleteProperty(globalThis, "pulsarOfTheRun")
  const modules = vitest.state.getTestModules()
  const { broker } = vitest.getProjectByName("broker").getProvidedContext()
  const strayErrors = [
    ...vitest.state.getUnhandledErrors() as Array<SerializedError>,
    ...(broker !== undefined && "missing" in broker ? [{ name: "No real Pulsar", message: broker.missing }] : [])
  ]
  return [
    ...modules.flatMap(outcomesOf),
    ...strayErrors.map((error) => ({ file: "(the run)", test: "(no test)", usage: {}, ...failureOf([error]) }))
  ]
}
