/**
 * Ends a run by naming the tests that it skipped, and why.
 */
import type { Reporter, TestModule, Vitest } from "vitest/node"

const reasonsOf = (file: TestModule): ReadonlyArray<string> => {
  const { broker } = file.project.getProvidedContext()
  if (broker !== undefined && "missing" in broker) return [`there is no real Pulsar: ${broker.missing}`]
  const recorded = file.meta().skipReasons ?? []
  const others = [...file.children.allTests("skipped")].flatMap((test) => {
    const result = test.result()
    if (result.state === "skipped" && result.note !== undefined) return [result.note]
    return recorded.length > 0 ? [] : [`no reason given for "${test.name}"`]
  })
  return [...new Set([...recorded, ...others])]
}

export default class SkipReporter implements Reporter {
  private vitest!: Vitest

  onInit(vitest: Vitest): void {
    this.vitest = vitest
  }

  onTestRunEnd(files: ReadonlyArray<TestModule>): void {
    // A filter by title skips all other tests, and a failed hook those of its suite.
    if (this.vitest.getGlobalTestNamePattern() !== undefined) return
    const skips = files.filter((file) => file.ok()).flatMap((file) =>
      reasonsOf(file).map((reason) => ({ reason, file }))
    )
    const lines = [...Map.groupBy(skips, ({ reason }) => reason)].flatMap(([reason, group]) => [
      `  ${reason}`,
      ...group.map(({ file }) => {
        const count = [...file.children.allTests("skipped")].length
        const isWhole = [...file.children.allTests("passed")].length === 0
        return `    ${file.relativeModuleId} (${isWhole ? "the whole file" : `${count} skipped`})`
      }).sort()
    ])
    if (lines.length > 0) this.vitest.logger.log(["Skipped, and why:", ...lines].join("\n"))
  }
}
