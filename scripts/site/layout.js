/**
 * A TypeDoc plugin. It shows the README's groups of pages in the sidebar, labels table cells for narrow screens, and links
 * the public names in the text.
 */
import { readFileSync } from "node:fs"
import { DefaultTheme, JSX, PageEvent, ReflectionKind, RendererEvent } from "typedoc"
import { entriesOf, pathOf } from "./entries.js"
import { homes, linkNames } from "./nameLinks.ts"
import { makeFinder } from "./names.ts"

const h = JSX.createElement

/** TypeDoc's own navigation starts closed, so it keeps only the API reference. */
class ManualTheme extends DefaultTheme {
  buildNavigation(project) {
    return super.buildNavigation(project).filter(({ kind }) => kind !== ReflectionKind.Document)
  }
}

const sidebar = (groups) => (context) => {
  const all = groups.flatMap(({ pages }) => pages)
  const link = ({ label, title }) => {
    // A guide and its reference may have one label in the README, where their rows tell them apart.
    const text = all.find((it) => it.label === label).title === title ? label : title
    const page = context.page.project.documents.find(({ name }) => name === title)
    return h("a", { href: context.urlTo(page), class: page === context.page.model ? "current" : undefined }, text)
  }
  return h(
    "nav",
    { class: "tsd-navigation manual", "aria-label": "Manual" },
    groups.map(({ name, pages }) => [h("h3", null, name), pages.map(link)]),
    h("h3", null, "API reference")
  )
}

/** On a phone site.css stacks a row's cells, and shows this label before each. */
const labelCells = (table) => {
  const labels = Array.from(table.matchAll(/<th\b[^>]*>(.*?)<\/th>/g), ([, text]) => text.replace(/<[^>]*>/g, ""))
  let cell = 0
  return table.replace(/<td\b/g, () => `<td data-label="${labels[cell++ % labels.length]}"`)
}

export const load = (app) => {
  app.renderer.defineTheme("manual", ManualTheme)
  app.renderer.hooks.on("sidebar.begin", sidebar(JSON.parse(readFileSync("groups.json", "utf8"))))
  const pointers = JSON.parse(readFileSync("pointers.json", "utf8"))
  let finder
  app.renderer.on(RendererEvent.BEGIN, ({ project }) => {
    const missing = Object.keys(homes).filter((title) => !project.documents.some(({ name }) => name === title))
    if (missing.length > 0) throw new Error(`nameLinks.ts names missing pages: ${missing.join("; ")}`)
    finder = makeFinder(entriesOf(app.renderer.router))
  })
  app.renderer.on(PageEvent.END, (page) => {
    const { model, url } = page
    const subject = model.isDeclaration() ? { module: pathOf(model).split(".")[0] } : { title: model.name }
    page.contents = linkNames(page.contents.replace(/<table>[^]*?<\/table>/g, labelCells), { ...subject, url }, finder)
    const isLinked = (name) => new RegExp(`class="name"[^>]*><code>${name}</code>`).test(page.contents)
    const plain = pointers[subject.title]?.filter((name) => !isLinked(name)) ?? []
    if (plain.length > 0) throw new Error(`${subject.title} points to comments without an entry: ${plain.join(", ")}`)
  })
}
