/**
 * Finds the entry of the API reference that a piece of code in a sentence names. A wrong link is worse than none, so a name with two
 * meanings has no entry. Pure.
 */

export interface Entry {
  /** The entry's own name, such as `Chunking.ChunkOptions.rescueAfter`, and then others: `Consumer.Options.chunks.rescueAfter`. */
  readonly paths: ReadonlyArray<string>
  /** From the site's root. */
  readonly url: string
  /** An inherited member whose original has an entry too. */
  readonly isCopy: boolean
}

/** What the text around a name is about. */
export interface Scope {
  /** The modules or types in which a short name is looked up first. */
  readonly homes: ReadonlyArray<string>
  readonly isPromises: boolean
  /** The text also has names of other programs or of the sources, so a short name means nothing. */
  readonly isMixed: boolean
}

/** The manual's names for values, and their types with Effect and with promises. */
const values: Readonly<Record<string, ReadonlyArray<string>>> = {
  admin: ["PulsarAdmin.PulsarAdmin", "promises.PulsarAdmin.PulsarAdmin"],
  broker: ["TestBroker.TestBroker", "promises.TestBroker"],
  client: ["PulsarClient.PulsarClient", "promises.Client"],
  consumer: ["Consumer.Consumer", "promises.Consumer"],
  error: ["PulsarError.PulsarError"],
  inbox: ["SqlInbox.SqlInbox", "promises.Inbox"],
  message: ["Message.Message"],
  outbox: ["SqlOutbox.SqlOutbox", "promises.Outbox"],
  producer: ["Producer.Producer", "promises.Producer"],
  reader: ["Reader.Reader", "promises.Reader"],
  view: ["TableView.TableView", "promises.TableView"]
}

export const isOption = ({ paths }: Entry): boolean => /Options\./.test(paths[0])

/** Each end of a path: `a.b.c`, `b.c` and `c`. */
export const endsOf = (path: string): Array<string> => path.split(".").map((_, i, parts) => parts.slice(i).join("."))

/** A type of a module, or a member of its main type, such as `Consumer.Consumer.ack`. */
const isMain = ({ paths }: Entry) =>
  /^\w+\.[A-Z]\w*$|^(\w+)\.\1\.\w+$|^promises\.(Client|Consumer|Producer|Reader)\.\w+$/.test(paths[0])

/** These repeat the names of the everyday API, in other forms of it, in reports and in tools. */
const isEcho = ({ paths }: Entry) =>
  /\.Multi\w+\.|^(Inspector|Telemetry|TestBroker|Chunking\.(Assembly|Splitter)|PulsarError\.\w+)\.|Stats\./.test(
    paths[0]
  )

/** These are as often a column, a field of the user's, or another library's type. */
const commonNames = new Set([
  "id",
  "key",
  "name",
  "topic",
  "type",
  "timeout",
  "properties",
  "HttpServerRequest",
  "Pool"
])

const isIn = (home: string, path: string) => path.startsWith(`${home}.`)

/** Those that pass the test, or all if none does. */
const prefer = <A>(all: ReadonlyArray<A>, test: (it: A) => boolean) => all.some(test) ? all.filter(test) : all

interface Use {
  readonly entry: Entry
  readonly path: string
}

export const makeFinder = (entries: ReadonlyArray<Entry>) => {
  const uses = entries.flatMap((entry) => entry.paths.map((path) => ({ entry, path })))
  // A type and a constant can share a path. The type comes first, and has the comment.
  const byPath = Map.groupBy(uses, ({ path }) => path)
  const byEnd = Map.groupBy(
    uses.filter(({ entry }) => !entry.isCopy).flatMap((use) => endsOf(use.path).map((end) => ({ ...use, end })))
      .filter(({ end, entry, path }) => end.includes(".") || path === entry.paths[0]),
    ({ end }) => end
  )
  const at = (path: string): Entry | undefined => byPath.get(path)?.[0].entry

  /** Takes `name`, `a.name`, `name(…)` and `name: …`. */
  const find = (code: string, { homes, isMixed, isPromises }: Scope): Entry | undefined => {
    const [, name, form] = /^(?:yield\* |await |new )?([\w./-]+)(?:([(<]).*[)>]|(:) .*)?$/.exec(code)
      ?.filter((it) => it !== undefined) ?? []
    if (name === undefined) return undefined
    const [head, ...rest] = name.split(".")
    const [withEffect, withPromises = withEffect] = rest.length > 0 && Object.hasOwn(values, head) ? values[head] : []
    const full = withEffect === undefined
      ? [...isPromises ? [`promises.${name}`] : [], name]
      : [...isPromises ? [withPromises] : [], withEffect].map((type) => [type, ...rest].join("."))
    const exact = form === ":" || name === "promises" ? undefined : full.map(at).find(Boolean)
    if (exact !== undefined || withEffect !== undefined || (isMixed && rest.length === 0)) return exact
    if (commonNames.has(name) && (form === undefined || homes.length === 0)) return undefined

    // A single word, such as `start` or `Order`, can be anything. Without a value it needs a home, and must be a type, a call or an option there.
    const isWord = form !== ":" && /^[A-Za-z][a-z\d]*$/.test(name)
    const named = (byEnd.get(name) ?? []).filter(({ entry }) =>
      form === undefined || isOption(entry) === (form === ":")
    )
    // The API with promises has calls and types of its own, but takes the options of the Effect API.
    const ofApi = prefer(named, ({ entry }) => isIn("promises", entry.paths[0]) === isPromises)
    const found = isPromises ? named.filter((it) => ofApi.includes(it) || isOption(it.entry)) : ofApi
    const isAtHome = ({ path }: Use) => homes.some((home) => isIn(home, path))
    const meanings = prefer(isPromises ? found : prefer(found, isAtHome), ({ entry }) => !isEcho(entry))
    if (new Set(meanings.map(({ entry }) => entry.paths[0])).size !== 1) return undefined
    const [{ entry }] = meanings
    return !isWord || (isAtHome(meanings[0]) && (isOption(entry) || isMain(entry))) ? entry : undefined
  }

  return { at, find }
}

export type Finder = ReturnType<typeof makeFinder>
