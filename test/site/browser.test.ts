/**
 * Builds the site, and reads it in headless Chromium. `SCREENSHOTS=folder` keeps a picture of each kind of page.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { execFileSync } from "node:child_process"
import { readdirSync } from "node:fs"
import { join } from "node:path"
import type { Browser, Page } from "playwright-core"
import { consumerRules, runRules } from "../../src/Consumer/optionRules.ts"
import * as O from "../../src/options/rules.ts"
import { settingsOf } from "../../src/Producer/options.ts"
import { chromiumPath, launchChromium } from "../support/chromium.ts"
import { isMissing } from "../support/skipping.ts"

const root = join(import.meta.dirname, "../..")
const site = new URL("../../site/", import.meta.url)

/** The rules name an object's keys when they refuse a list in its place. Returns paths such as `batching.maxDelay`. */
const optionsOf = (refusalOf: (given: unknown) => string, path: ReadonlyArray<string> = []): Array<string> => {
  const refusal = refusalOf(path.reduceRight<unknown>((value, key) => ({ [key]: value }), []))
  const name = path.join(".") || "the options argument"
  const [, keys] = new RegExp(`${name} is [^;]*; it must be an object with the keys ([\\w, ]+?)(?:, or |\\.|$)`)
    .exec(refusal) ?? []
  return (keys?.split(", ") ?? []).flatMap((key) => [[...path, key].join("."), ...optionsOf(refusalOf, [...path, key])])
}

const refusalBy = (rule: O.Rule<unknown>) => (given: unknown) => {
  const result = O.read(rule, given)
  return result._tag === "Failure" ? result.failure : ""
}

const owners = [
  {
    owner: "producer",
    options: optionsOf((given) =>
      Effect.runSync(Effect.flip(settingsOf(given as never, { longestGathering: Duration.zero }))).message
    ),
    some: ["sendTimeout", "accessMode", "sending", "batching.maxDelay"],
    pages: /Producer\.(Sending)?Options\./,
    innerPages: /(Producer\.\w*|Encryption\.Producer)Options\./
  },
  {
    owner: "consumer",
    options: optionsOf(refusalBy(consumerRules)),
    some: ["ackTimeout", "ackGrouping.maxDelay", "chunks.spooling.folder"],
    pages: /Consumer\.(Stream)?Options\./,
    innerPages: /\/(Consumer|Chunking|Encryption)\./
  },
  {
    owner: "handler",
    options: optionsOf(refusalBy(runRules)),
    some: ["concurrency"],
    pages: /Consumer\.RunOptions\./,
    innerPages: /Consumer\./
  }
]

const isSkipped = isMissing(chromiumPath, "the site needs Chromium on the PATH, or its path in CHROMIUM")

describe.skipIf(isSkipped)("the site", { timeout: 300_000 }, () => {
  let browser: Browser
  let page: Page

  beforeAll(async () => {
    execFileSync(process.execPath, ["scripts/site.ts"], { cwd: root })
    browser = await launchChromium()
    page = await browser.newPage({ viewport: { width: 1300, height: 1000 } })
  }, 300_000)
  afterAll(() => browser?.close())

  const open = (path: string) => page.goto(new URL(path, site).href)

  const openSearch = async () => {
    await open("documents/Sending.html")
    await page.waitForFunction(`"searchData" in window`)
    await page.click("#tsd-search-trigger")
  }

  /** The addresses of the first three hits. */
  const search = async (text: string) => {
    await page.evaluate(`document.querySelector("#tsd-search-results").replaceChildren()`)
    await page.fill("#tsd-search-input", text)
    const hits = page.locator("#tsd-search-results a")
    await hits.first().waitFor()
    return hits.evaluateAll((links) => links.slice(0, 3).map((link) => link.href as string))
  }

  it.for([
    ["Consuming", "run", "interfaces/Consumer.Consumer.html#run"],
    ["Producer_reference", "sendTimeout", "types/Producer.Options.html#sendtimeout"],
    ["Chunked_messages", "rescueAfter", "interfaces/Chunking.ChunkOptions.html#rescueafter"],
    ["Promises__without_Effect", "run", "interfaces/promises.Consumer.html#run"]
  ])("leads from %s to the entry of %s", async ([guide, name, entry]) => {
    await open(`documents/${guide}.html`)
    await page.locator(".col-content a.name").getByText(name, { exact: true }).first().click()
    await page.waitForURL(new URL(entry, site).href)
    assert.include(await page.locator(":target").textContent(), name)
    await page.waitForFunction(`Math.abs(document.querySelector(":target").getBoundingClientRect().top - 300) < 300`)
  })

  it.for(owners)("finds each option of a $owner among the first three hits", async (owner) => {
    assert.includeMembers(owner.options, owner.some)
    await openSearch()
    const missed: Record<string, ReadonlyArray<string>> = {}
    for (const option of owner.options) {
      const anchor = option.split(".").at(-1)!.toLowerCase()
      const pages = option.includes(".") ? owner.innerPages : owner.pages
      const hits = await search(option)
      // One short page explains the three options that depend on each other.
      const isEntry = (url: string) =>
        url.endsWith(/^(sending|batching|maxMessageSize)$/.test(option) ? "SendingOptions.html" : anchor)
      if (!hits.some((url) => pages.test(url) && isEntry(url))) missed[option] = hits
    }
    assert.deepStrictEqual(missed, {})
  })

  it("finds each type of producers and consumers first by its full name, and early by its short one", async () => {
    await openSearch()
    const files = ["interfaces", "types"].flatMap((folder) => readdirSync(new URL(folder, site)))
      .filter((file) => /^(Producer|Consumer)\./.test(file))
    assert.includeMembers(files, ["Producer.Options.html", "Consumer.Options.html"])
    for (const file of files) {
      const [module, type] = file.split(".")
      assert.include((await search(`${module}.${type}`))[0], `/${file}`)
      assert.include((await search(type)).join(), `/${file}`)
    }
  })

  it("finds the manual first for a subject that is also an option", async () => {
    await openSearch()
    for (const word of ["compression", "encryption", "tracing"]) assert.include((await search(word))[0], "/documents/")
  })

  it("shows a duration's type with its module", async () => {
    await open("interfaces/Consumer.Options.html")
    const types = await page.locator(".tsd-signature-type").allTextContents()
    assert.include(types, "Duration.Input")
    assert.notInclude(types, "Input")
  })

  it("has no label twice in the sidebar", async () => {
    await open("index.html")
    const labels = await page.locator("nav.manual a").allTextContents()
    assert.include(labels, "Failures")
    assert.deepStrictEqual(labels, [...new Set(labels)])
  })

  it.for([
    "index",
    "documents/Consuming",
    "documents/Producer_reference",
    "modules/Producer",
    "interfaces/Consumer.Options",
    "types/Producer.Options",
    "classes/promises.Client",
    "functions/Consumer.make",
    "variables/Codec.string"
  ])("fits %s on a desktop and on a phone", async (path) => {
    for (const width of [390, 1300]) {
      await page.setViewportSize({ width, height: 1000 })
      await open(`${path}.html`)
      const folder = process.env["SCREENSHOTS"]
      if (folder) await page.screenshot({ path: join(folder, `site-${path.replace("/", "-")}-${width}.png`) })
      assert.isAtMost(await page.evaluate<number>("document.documentElement.scrollWidth"), width)
    }
  })
})
