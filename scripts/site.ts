/**
 * Builds the manual and the API reference as one site in `site/`, and fails if it has a dead link or
 * names a type that users can't import.
 *
 * The generator is TypeDoc. It needs an older TypeScript than the project, so it has its own packages in `scripts/site`.
 */
import { execFileSync, execSync } from "node:child_process"
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { exportedFiles } from "./build/exports.ts"
import { deadLinks } from "./site/deadLinks.ts"
import { inlineTypes } from "./site/inlineTypes.ts"

const root = join(import.meta.dirname, "..")
const tools = join(root, "scripts/site")
const stage = join(root, ".cache/site")
const out = join(root, "site")
const read = (file: string) => readFileSync(join(root, file), "utf8")
const readStaged = (file: string) => readFileSync(join(stage, file), "utf8")
const titleOf = (page: string) => /^# (.*)/m.exec(read(page))![1]

const write = (file: string, text: string) => {
  mkdirSync(dirname(join(stage, file)), { recursive: true })
  writeFileSync(join(stage, file), text)
}

/** The README's table of pages, which becomes the sidebar. */
const readme = read("README.md")
const groups = Array.from(readme.matchAll(/^\| ([\w ]+) \| (\[.*\.md\)) \|$/gm), ([, name, links]) => ({
  name,
  pages: Array.from(links.matchAll(/\[(.+?)\]\((.+?)\)/g), ([, label, file]) => ({ label, file, title: titleOf(file) }))
}))
const pages = [...groups.flatMap(({ pages }) => pages.map(({ file }) => file)), "AGENTS.md"]

const modules = Object.values(exportedFiles(read("package.json")))
  .filter((file) => file.endsWith(".js") && !file.endsWith("index.js"))
  .map((file) => file.replace(/^\.\/dist\/(.*)\.js$/, "src/$1.d.ts"))

/** A browser downloads a `.ts` file instead of showing it, so the site has the examples as text files. */
const linkExamples = (page: string): string =>
  page.replace(/\]\((\.\.\/)?(examples\/[^)]+\.ts)\)/g, (_, up: string | undefined, file: string) => {
    write(`${file}.txt`, read(file))
    return `](${up ?? ""}${file}.txt)`
  })

/** A link to a source file points to a doc comment. The site has that in its API reference, to which `layout.js` links the name. */
const pointers: Record<string, Array<string>> = {}
const withoutSources = (page: string): string =>
  read(page).replace(/\[`([\w.]+)`\]\(\.\.\/src\/[^)]+\.ts\)/g, (_, name: string) => {
    pointers[titleOf(page)] = [...pointers[titleOf(page)] ?? [], name]
    return `\`${name}\``
  })

// TypeDoc reads the declarations that the package publishes. In the sources it would follow `@internal` members to their types.
rmSync(stage, { recursive: true, force: true })
const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")
execFileSync(process.execPath, [tsc, "-p", "tsconfig.build.json", "--outDir", join(stage, "src")], {
  cwd: root,
  stdio: "inherit"
})
for (
  const path of [...globSync("src/Protocol/PulsarApi*", { cwd: root }), "docs/images", "package.json", "tsconfig.json"]
) {
  cpSync(join(root, path), join(stage, path), { recursive: true })
}

// TypeDoc takes a page's title from front matter. It needs tags to see a module's header, and a constant as a function.
write("README.md", linkExamples(readme))
for (const page of pages) {
  write(page, `---\ntitle: ${JSON.stringify(titleOf(page))}\n---\n${linkExamples(withoutSources(page))}`)
}
for (const file of globSync("src/**/*.d.ts", { cwd: stage })) {
  write(
    file,
    inlineTypes(readStaged(file)).replace(
      /\*\/(?=\nexport declare const \w+: (?:[(<]|\{\s+[(<]))/g,
      "\n * @function\n */"
    )
  )
}
for (const file of modules) {
  const [header] = /^\/\*\*[^]*?\*\//.exec(read(file.replace(".d.ts", ".ts")))!
  const declarations = readStaged(file).replace(header, "")
  write(file, `${header.replace(/\*\/$/, "\n * @module\n */")}\n${declarations}`)
}
write("groups.json", JSON.stringify(groups))
write("pointers.json", JSON.stringify(pointers))
const settings = JSON.parse(read("scripts/site/typedoc.json"))
write(
  "typedoc.json",
  JSON.stringify({
    ...settings,
    out,
    entryPoints: modules.sort(),
    projectDocuments: pages,
    plugin: ["publicNames.js", "entries.js", "layout.js", "search.js"].map((file) => join(tools, file)),
    customCss: join(tools, "site.css")
  })
)

const typedoc = join(tools, "node_modules/typedoc/bin/typedoc")
if (!existsSync(typedoc)) execSync("npm ci", { cwd: tools, stdio: "inherit" })
execFileSync(process.execPath, [typedoc], { cwd: stage, stdio: "inherit" })

const dead = deadLinks(out)
if (dead.length > 0) throw new Error(`the site has dead links:\n${dead.join("\n")}`)
console.log(`Open ${join(out, "index.html")}`)
