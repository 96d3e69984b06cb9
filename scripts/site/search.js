/**
 * A TypeDoc plugin that replaces the search index. TypeDoc indexes a whole page as one text, which ranks below every API name.
 * This index has one entry for each section of the manual, and one for each row of its tables of options.
 */
import lunr from "lunr"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { deflateSync, inflateSync } from "node:zlib"
import { PageEvent, ReflectionKind } from "typedoc"

const textOf = (html) =>
  html.replace(/<[^>]*>/g, " ").replace(/&#39;/g, "'").replace(/&\w+;/g, " ").replace(/\s+/g, " ").trim()

/** Reads the labels that layout.js has given to the cells. */
const optionsIn = (html) =>
  Array.from(html.matchAll(/<tr>\s*<td data-label="option[^>]*>(.*?)<\/td>/g), ([, cell]) => textOf(cell).match(/\w+/g))
    .flat()

const sectionsOf = ({ contents, model, url }) => {
  const article = contents.slice(contents.indexOf("tsd-typography"), contents.indexOf("col-sidebar"))
  const [introduction, ...rest] = article.split(/<h[23] id="([^"]+)"[^>]*>(.*?)<\/h[23]>/)
  const kind = ReflectionKind.Document
  const sections = [{ row: { kind, name: model.name, url }, text: textOf(introduction) }]
  for (let i = 0; i < rest.length; i += 3) {
    const [id, heading, body] = rest.slice(i, i + 3)
    const row = { kind, name: textOf(heading), url: `${url}#${id}`, parent: model.name }
    sections.push({ row, text: textOf(body) }, ...optionsIn(body).map((name) => ({ row: { ...row, name }, text: "" })))
  }
  return sections
}

/**
 * Runs in the browser, in place of TypeDoc's `*word*`, with which "to" finds "automatic" and "read" finds "threads". A word
 * matches from its start and without its ending. A match within a word counts little, and is for names such as `sendTimeout`.
 */
const queryOf = (typed) => {
  const words = typed.toLowerCase().match(/[\w]+/g) ?? []
  const telling = words.filter((word) => !/^(an?|do|for|from|how|i|in|is|my|of|on|the|to|with)$/.test(word))
  return (telling.length > 0 ? telling : words).map((word) => {
    if (word.length < 3) return word
    const stem = word.replace(/(?<=\w{4})(tly|ing|ed|es|s|e|y)$/, "")
    // Nearly every page is about messages.
    return stem === "messag" ? "messag*^0.3" : `${stem}* *${word}*^0.1`
  }).join(" ")
}

const replaceQuery = (file) => {
  const script = readFileSync(file, "utf8")
  const own = /(\w+)\.split\(" "\)\.map\(\w+=>\w+\.length\?`\*\$\{\w+\}\*`:""\)\.join\(" "\)/
  if (!own.test(script)) throw new Error("TypeDoc builds its search query in another way now")
  writeFileSync(file, script.replace(own, (_, typed) => `(${queryOf})(${typed})`))
}

/**
 * Rare words rank high. As headings, options such as `maxPendingMessages` and codes such as
 * `message_dropped` would outrank every guide in a search for "message".
 */
const fieldOf = (name, text) =>
  text === undefined ? "name" : /^[a-z]+[A-Z_\d]\w*$/.test(name) ? "identifier" : "heading"

export const load = (app) => {
  const sections = []
  app.renderer.on(PageEvent.END, (page) => {
    if (page.model.isDocument?.()) sections.push(...sectionsOf(page))
  })
  app.on("generateOutputsEnd", () => {
    replaceQuery(join(app.options.getValue("out"), "assets/main.js"))
    const file = join(app.options.getValue("out"), "assets/search.js")
    const [, packed] = readFileSync(file, "utf8").split("\"")
    // The generated protocol types would crowd out the client's own names.
    const names = JSON.parse(inflateSync(Buffer.from(packed, "base64"))).rows
      .filter(({ kind, parent }) => kind !== ReflectionKind.Document && !parent?.startsWith("Protocol"))
    const entries = [...sections, ...names.map((row) => ({ row }))]

    const builder = new lunr.Builder()
    builder.pipeline.add(lunr.trimmer)
    // With the default weight of a field's length, a heading of one word outranks a longer one that has all words of the search.
    builder.b(0.02)
    builder.field("heading", { boost: 100 })
    builder.field("identifier", { boost: 10 })
    builder.field("name")
    builder.field("text")
    for (const [id, { row, text }] of entries.entries()) {
      builder.add({ id, [fieldOf(row.name, text)]: row.name, text })
    }
    const data = JSON.stringify({ rows: entries.map(({ row }) => row), index: builder.build() })
    writeFileSync(file, `window.searchData = "${deflateSync(data).toString("base64")}";`)
  })
}
