/**
 * A TypeDoc plugin that replaces the search index. TypeDoc indexes a whole page as one text, which ranks below every API name.
 * This index has one entry for each section of the manual, and one for each row of its tables of options.
 */
import lunr from "lunr"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { deflateSync } from "node:zlib"
import { PageEvent, ReflectionKind, RendererEvent } from "typedoc"
import { entriesOf } from "./entries.js"
import { keywords } from "./keywords.js"
import { endsOf, isOption } from "./names.ts"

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

/** Words that people search for, and the manual's words for the same. */
export const synonyms = [
  "ack acknowledge",
  "process handle",
  "nack negative redeliver",
  "parallel concurrency concurrent concurrently threads workers",
  "headers metadata properties",
  "big large huge size",
  "begin earliest start",
  "duplicate deduplication dedupe idempotent twice",
  "shutdown stop close sigterm exit",
  "dlq dead",
  "schedule delay later",
  "publish produce send",
  "receive consume listen",
  "ssl tls certificate",
  "login auth authentication credentials",
  "jwt token",
  "regex pattern wildcard",
  "multiple several many",
  "replay rewind seek",
  "timestamp time",
  "mock testbroker",
  "monitor metrics",
  "reconnect restart outage disconnect",
  "order ordering",
  "broadcast fanout subscriptions",
  "ttl expire retention",
  "backpressure prefetch permits",
  "speed throughput performance faster",
  "error exception",
  "setup configure options"
].map((line) => line.split(" "))

/**
 * Runs in the browser, in place of TypeDoc's search, with which "to" finds "automatic", and one word in a heading outranks a section
 * that has all words. Each word counts once for an entry: by its best form, less as a synonym, and little as the part of a longer word,
 * which is for names such as `sendTimeout`.
 */
export const rank = (index, typed, synonyms) => {
  const endings = "e s es ed ing y ies ied ly ion ions er ers".split(" ")
  const stemOf = (word) =>
    word.replace(/(?<=\w{3})(ions?|ing|ies|ied|ers?|ed|es|ly|s|e|y)$/, "").replace(/([gnpt])\1$/, "$1")
  const formsOf = (
    word
  ) => [word, ...["", ...endings].flatMap((end) => [stemOf(word) + end, stemOf(word) + stemOf(word).at(-1) + end])]
  const all = typed.toLowerCase().match(/\w+/g) ?? []
  const idle =
    /^(an?|add|avoid|can|do|does|enable|for|from|get|happens|how|i|in|is|my|of|on|set|the|to|up|use|what|when|why|with)$/
  const words = all.some((word) => !idle.test(word)) ? all.filter((word) => !idle.test(word)) : all
  const found = new Map()
  for (const word of words) {
    const same = synonyms.filter((group) => group.some((it) => stemOf(it) === stemOf(word))).flat()
    const terms = [
      ...formsOf(word).map((term) => [term, 1]),
      ...same.flatMap(formsOf).map((term) => [term, 0.7]),
      ...word.length < 3 ? [] : [[`${word}*`, 0.4], [`*${word}*`, 0.1]]
    ]
    const best = new Map()
    for (const [term, weight] of terms) {
      for (const { matchData, ref, score } of index.search(term)) {
        const fields = Object.values(matchData.metadata).flatMap(Object.keys)
        const place = Math.max(
          ...fields.map((field) => ({ heading: 3.5, keywords: 3.5, page: 2, text: 1 })[field] ?? 1.5)
        )
        // Few entries have keywords, so lunr takes each list for a very long text, and scores it far too low.
        const strength = fields.includes("keywords") ? Math.max(score, 7) : score
        best.set(ref, Math.max(best.get(ref) ?? 0, weight * place * Math.sqrt(strength)))
      }
    }
    // Nearly every page is about messages, topics and brokers.
    const share = /^(messag|topic|broker|without)/.test(word) ? 0.3 : 1
    for (const [ref, score] of best) found.set(ref, (found.get(ref) ?? 0) + share * score ** 0.7)
  }
  return Array.from(found, ([ref, score]) => ({ ref, score: score * index.weights[ref] })).sort((a, b) =>
    b.score - a.score
  )
}

/**
 * Runs in the browser, and puts the entries first whose name was typed. A plain word such as "compression" may as well be a subject. So
 * there the best section of the manual stays first, and two options follow.
 */
export const putNamesFirst = (hits, typed, { named, rows }) => {
  const name = typed.replace(/\(\)$/, "")
  const isWord = /^[a-z]+$/.test(name)
  const [, ids = []] = named.find(([it]) => it === name) ??
    named.find(([it]) => it.toLowerCase() === name.toLowerCase()) ?? []
  const section = hits.find(({ ref }) => rows[ref].url.startsWith("documents/"))
  const options = ids.filter((id) => rows[id].isOption).slice(0, 2)
  const first = !isWord ? ids.slice(0, 5) : section && options.length > 0 ? [Number(section.ref), ...options] : options
  return Array.from(new Set([...first, ...hits.map(({ ref }) => Number(ref))]), (ref) => ({ ref }))
}

/** Of the entries with one name, these come first. */
const mainEntries = [
  /^\w+$/,
  /^(Producer|Consumer)\.(Sending)?Options\.\w+$/,
  /^(PulsarClient\.|Consumer\.Run|Producer\.Send)Options\.\w+$/,
  /^(Producer|Consumer)\.|^Chunking\.ChunkOptions/,
  /^(?!promises|TestBroker|Inspector|Chunking)/,
  /^/
]

/** Lists the entries' ids for each name that they can be typed as. */
const idsByName = (entries) => {
  const placeOf = ({ paths }) => mainEntries.findIndex((pattern) => pattern.test(paths[0]))
  const named = new Map()
  for (const { id, paths } of entries.toSorted((a, b) => placeOf(a) - placeOf(b))) {
    for (const name of new Set(paths.flatMap(endsOf))) {
      // Nobody types a long way from a type to a member.
      if (name === paths[0] || name.split(".").length <= 3) named.set(name, [...named.get(name) ?? [], id])
    }
  }
  return [...named]
}

const rowOf = (entry) => {
  const [, parent, name] = /^(?:(.*)\.)?(.*)$/.exec(entry.paths[0])
  return { kind: entry.kind, name, parent, url: entry.url, isOption: isOption(entry) || undefined }
}

const replaceSearch = (file) => {
  const script = readFileSync(file, "utf8")
  const own =
    /let (\w+)=(\w+)\.split\(" "\)\.map\(\w+=>\w+\.length\?`\*\$\{\w+\}\*`:""\)\.join\(" "\);(\w+)=(\w+)\.index\.search\(\1\)/
  const sorting = /(\w+)\.sort\(\((\w+),(\w+)\)=>\3\.score-\2\.score\)/
  if (!own.test(script) || !sorting.test(script)) throw new Error("TypeDoc builds its search query in another way now")
  const call = (_, __, typed, results, state) =>
    `${results}=(${rank})(Object.assign(${state}.index,{weights:${state}.data.weights}),${typed},${
      JSON.stringify(synonyms)
    })`
  const [, , typed, results, state] = own.exec(script)
  const reorder = (sort) => `${results}=(${putNamesFirst})(${sort},${typed},${state}.data)`
  writeFileSync(file, script.replace(sorting, reorder).replace(own, call))
}

/** A guide comes before the reference, that before the names of the API, and those before the pages about the project. */
const weightOf = ({ kind, name, parent = name }, text) => {
  if (/^(Changelog|Contributing|Verification|Results|Architecture|The watch|Protocol)/.test(parent)) return 0.5
  if (kind !== ReflectionKind.Document) return 0.75
  if (parent === name) return /reference|^Warnings/i.test(name) ? 1 : 1.1
  return text === "" || /reference|^Warnings|^Command line|^Broker issues|^Coming from/i.test(parent) ? 0.85 : 1
}

/**
 * Rare words rank high. As headings, options such as `maxPendingMessages` and codes such as
 * `message_skipped` would outrank every guide in a search for "message".
 */
const fieldOf = (name, text) =>
  text === undefined ? "name" : /^[a-z]+[A-Z_\d]\w*$/.test(name) ? "identifier" : "heading"

export const load = (app) => {
  const sections = []
  let names
  app.renderer.on(RendererEvent.BEGIN, () => {
    names = entriesOf(app.renderer.router).filter(({ isCopy }) => !isCopy)
  })
  app.renderer.on(PageEvent.END, (page) => {
    if (page.model.isDocument?.()) sections.push(...sectionsOf(page))
  })
  app.on("generateOutputsEnd", () => {
    replaceSearch(join(app.options.getValue("out"), "assets/main.js"))
    const file = join(app.options.getValue("out"), "assets/search.js")
    const entries = [...sections, ...names.map((entry) => ({ row: rowOf(entry) }))]

    const builder = new lunr.Builder()
    builder.pipeline.add(lunr.trimmer)
    builder.b(0.3)
    for (const field of ["heading", "identifier", "name", "keywords", "page", "text"]) builder.field(field)
    const unused = new Map(
      Object.entries(keywords).flatMap(([page, headings]) =>
        Object.entries(headings).map(([heading, words]) => [heading === "" ? page : `${page}: ${heading}`, words])
      )
    )
    for (const [id, { row, text }] of entries.entries()) {
      const key = [row.parent, row.name].filter(Boolean).join(": ")
      builder.add({
        id,
        [fieldOf(row.name, text)]: row.name,
        keywords: unused.get(key),
        page: text && row.parent,
        text
      })
      unused.delete(key)
    }
    if (unused.size > 0) throw new Error(`keywords.js names missing sections: ${[...unused.keys()].join("; ")}`)
    const named = idsByName(names.map(({ paths }, i) => ({ id: sections.length + i, paths })))
    const weights = entries.map(({ row, text }) => weightOf(row, text))
    const data = JSON.stringify({ rows: entries.map(({ row }) => row), weights, named, index: builder.build() })
    writeFileSync(file, `window.searchData = "${deflateSync(data).toString("base64")}";`)
  })
}
