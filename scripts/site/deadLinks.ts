/**
 * Finds the links and the search results of a built site that lead to no file, or to no anchor in it.
 */
import { existsSync, globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { fileURLToPath, pathToFileURL } from "node:url"
import { inflateSync } from "node:zlib"

const searchTargets = (site: string): Array<string> => {
  const [, packed] = readFileSync(join(site, "assets/search.js"), "utf8").split("\"")
  return JSON.parse(inflateSync(Buffer.from(packed, "base64")).toString()).rows.map(({ url }: { url: string }) => url)
}

export const deadLinks = (site: string): Array<string> => {
  const pages = new Map(
    globSync("**/*.html", { cwd: site }).map((name) => [join(site, name), readFileSync(join(site, name), "utf8")])
  )
  const isDead = (link: URL) => {
    if (link.protocol !== "file:") return false
    const file = fileURLToPath(link)
    const page = pages.get(file)
    if (page === undefined) return !existsSync(file)
    return link.hash !== "" && !page.includes(` id="${decodeURIComponent(link.hash.slice(1))}"`)
  }
  const deadResults = searchTargets(site).filter((url) => isDead(new URL(url, pathToFileURL(`${site}/`))))
  return [...pages].flatMap(([file, page]) =>
    Array.from(page.matchAll(/<(?:a|img)\b[^>]* (?:href|src)="([^"]+)"/g), ([, target]) => target)
      .filter((target) => isDead(new URL(target, pathToFileURL(file))))
      .map((target) => `${file}: ${target}`)
  ).concat(deadResults.map((url) => `the search: ${url}`))
}
