/**
 * Finds the links of a built site that lead to no file, or to no anchor in it.
 */
import { existsSync, globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { fileURLToPath, pathToFileURL } from "node:url"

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
  return [...pages].flatMap(([file, page]) =>
    Array.from(page.matchAll(/<(?:a|img)\b[^>]* (?:href|src)="([^"]+)"/g), ([, target]) => target)
      .filter((target) => isDead(new URL(target, pathToFileURL(file))))
      .map((target) => `${file}: ${target}`)
  )
}
