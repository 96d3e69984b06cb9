/**
 * A TypeDoc plugin. It shows the README's groups of pages in the sidebar, and labels table cells for narrow screens.
 */
import { readFileSync } from "node:fs"
import { DefaultTheme, JSX, PageEvent, ReflectionKind } from "typedoc"

const h = JSX.createElement

/** TypeDoc's own navigation starts closed, so it keeps only the API reference. */
class ManualTheme extends DefaultTheme {
  buildNavigation(project) {
    return super.buildNavigation(project).filter(({ kind }) => kind !== ReflectionKind.Document)
  }
}

const sidebar = (groups) => (context) => {
  const link = ({ label, title }) => {
    const page = context.page.project.documents.find(({ name }) => name === title)
    return h("a", { href: context.urlTo(page), class: page === context.page.model ? "current" : undefined }, label)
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
  app.renderer.on(PageEvent.END, (page) => {
    page.contents = page.contents.replace(/<table>[^]*?<\/table>/g, labelCells)
  })
}
