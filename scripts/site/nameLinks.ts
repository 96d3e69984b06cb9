/**
 * Makes each public name in a page's text a link to its entry in the API reference. The page, the section, a table's column and the
 * words beside a name say which entry is meant. Pure.
 */
import { posix } from "node:path"
import type { Entry, Finder, Scope } from "./names.ts"

/** What each page of the manual is about, by its title. On other pages, a short name must be unique in the whole API. */
export const homes: Readonly<Record<string, ReadonlyArray<string>>> = {
  "Admin client": ["PulsarAdmin"],
  "Chunked messages": ["Consumer", "Producer", "Chunking.ChunkOptions"],
  "Claim check": ["ClaimCheck", "ClaimCheckStore", "S3ClaimStore"],
  "Codec reference": ["Codec"],
  "Codecs and schemas": ["Codec"],
  "Connecting": ["PulsarClient", "Clusters", "Producer", "Consumer", "Reader"],
  "Consumer reference": ["Consumer"],
  "Consuming": ["Consumer"],
  "Deploying and observing": ["Consumer", "Producer"],
  "Failures, retries and dead letters": ["Consumer"],
  "Getting started": ["Producer", "Consumer"],
  "Guarantees": ["Consumer", "Producer"],
  "Large messages": ["Consumer", "Producer", "Chunking.ChunkOptions"],
  "Outbox and inbox": ["SqlOutbox", "SqlInbox"],
  "Performance": ["PulsarClient", "Producer", "Consumer"],
  "Producer reference": ["Producer"],
  "Promises: without Effect": ["promises"],
  "Readers and table views": ["Reader", "TableView"],
  "Security": ["PulsarClient", "Auth", "Transport"],
  "Sending": ["Producer"],
  "Streams": ["Consumer"],
  "Testing": ["TestBroker"],
  "Transactions": ["Transaction", "Consumer"]
}

const mixedPages = /^(Architecture|Invariants|The watch|Protocol|Contributing|Command line|Results)$/
const aboutPromises = /promises|without Effect|addon|for Node|kafkajs/i
const owners: Readonly<Record<string, string>> = {
  client: "PulsarClient",
  consumer: "Consumer",
  producer: "Producer",
  reader: "Reader",
  view: "TableView"
}

export interface Page {
  /** From the site's root. */
  readonly url: string
  /** The title of a page of the manual. */
  readonly title?: string
  /** The module of a page of the API reference. */
  readonly module?: string
}

const textOf = (html: string) => html.replace(/<[^>]*>/g, "").replaceAll("&lt;", "<").replaceAll("&gt;", ">")

/** Programs, links and headings stay as they are. The cells have the labels of layout.js. */
const tokens =
  /<(pre|a|h[1-6]|th)\b[^]*?<\/\1>|<table>[^]*?<\/th>(?=\s*<\/tr>)|<td data-label="([^"]*)"|<\/t(?:d|able)>|<code>([^<]*)<\/code>/g

export const linkNames = (html: string, { module, title = "", url }: Page, { at, find }: Finder): string => {
  const page: Scope = {
    homes: module === undefined ? homes[title] ?? [] : [module],
    isPromises: aboutPromises.test(module ?? title),
    isMixed: mixedPages.test(title)
  }
  // On a function's page, a property is a field of a parameter.
  const parameter = url.startsWith("functions/")
    ? /"tsd-kind-(?:parameter|property)">(\w+)</g
    : /"tsd-kind-parameter">(\w+)</g
  const parameters = new Set(Array.from(html.matchAll(parameter), ([, name]) => name))
  let [chapter, section, column] = ["", "", ""]
  let comparesClients = false
  let last: { readonly entry: Entry; readonly end: number } | undefined

  const entryOf = (code: string, start: number, end: number): Entry | undefined => {
    if (parameters.has(code)) return undefined
    if (comparesClients && column !== "here") return undefined
    const isPromises = column !== "with Effect" && (page.isPromises || aboutPromises.test(chapter + section + column))
    const scope = { ...page, isPromises }
    const before = html.slice(Math.max(start - 40, 0), start)

    // "`tracing` in `PulsarClient.Options`", and the column "option in `chunks`".
    const [, holder] = /^\s(?:in|of)\s<code>([\w.]+)</.exec(html.slice(end, end + 80)) ??
      /^option (?:in|of) (\w+)$/.exec(column) ?? []
    const member = holder === undefined ? undefined : find(`${holder}.${code}`, scope)
    if (member !== undefined) return member

    // "the client's option `metrics`"
    const [, owner, option] = /\b(client|consumer|producer|reader|view)(?:'|&#39;)s\s(option\s)?$/.exec(before) ?? []
    if (owner !== undefined && /^[a-z]/.test(code)) {
      return find(option ? `${code}: …` : code, { ...scope, homes: [owners[owner]] })
    }

    if (column === "option") {
      return scope.homes.map((home) => at(`${home}.Options.${code}`)).find(Boolean) ?? find(`${code}: …`, scope)
    }

    // "`Producer.Producer`, `Options` and `BatchOptions`"
    if (last !== undefined && /^[A-Z]\w+$/.test(code) && /^(,|,?\s(and|or))\s$/.test(html.slice(last.end, start))) {
      const sibling = at(last.entry.paths[0].replace(/\.[A-Z]\w*$|$/, (type) => type && `.${code}`))
      if (at(code) === undefined && sibling?.paths[0].endsWith(`.${code}`)) return sibling
    }
    return find(/\boption\s$/.test(before) && /^\w+$/.test(code) ? `${code}: …` : code, scope)
  }

  return html.replace(tokens, (token, tag?: string, label?: string, code?: string, start: number = 0) => {
    if (code === undefined) {
      if (tag === "h2" && module === undefined) [chapter, section] = [textOf(token), ""]
      if (tag === "h3" && module === undefined) section = textOf(token)
      if (/^<\/?table>/.test(token)) comparesClients = token.endsWith(">here</th>")
      if (tag === undefined) column = label ?? ""
      return token
    }
    const end = start + token.length
    const entry = entryOf(textOf(code), start, end)
    // In the Effect API's comments, `createProducer` is the name of an operation.
    const isOtherApi = module !== undefined && !page.isPromises && entry?.paths[0].startsWith("promises.")
    if (entry === undefined || isOtherApi) return token
    last = { entry, end }
    return entry.url === url
      ? token
      : `<a href="${posix.relative(posix.dirname(url), entry.url)}" class="name" title="${entry.paths[0]}">${token}</a>`
  })
}
