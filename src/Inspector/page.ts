/**
 * The inspector's page: one HTML file with its style and script, kept as text so that a bundler needs no asset.
 *
 * The script makes text nodes only, and the content security policy allows no other script.
 */
import { createHash } from "node:crypto"
import { defaultPrefix, partitionSuffix } from "../TopicName.ts"

const style = `
:root {
  color-scheme: light dark;
  --page: light-dark(#f5f6f8, #14171c);
  --card: light-dark(#fff, #1d2229);
  --line: light-dark(#dde1e7, #343c47);
  --dim: light-dark(#586270, #a3aebd);
  --good: light-dark(#14733c, #62d391);
  --bad: light-dark(#b3261e, #ff9a91);
  --accent: light-dark(#1a62c9, #7ab2ff);
}
body { margin: 0 auto; padding: 1rem; max-width: 78rem; background: var(--page); font: 15px/1.45 system-ui, sans-serif }
header { display: flex; flex-wrap: wrap; gap: .4rem 1rem; align-items: center }
h1 { margin: 0; font-size: 1.3rem }
h2 { margin: 0; font-size: 1rem; display: inline }
#url, p, thead, summary span { color: var(--dim) }
#url, td, p { overflow-wrap: anywhere }
.address { display: inline-block; margin-right: .5rem }
.trend { width: 4rem; height: 1rem; margin-right: .5rem; vertical-align: middle; fill: none; stroke: var(--accent); stroke-width: 1.5; overflow: visible }
#state { font-weight: 600; color: var(--good) }
#state.bad, .bad { color: var(--bad) }
button { margin-left: auto; min-width: 6rem; min-height: 2.75rem; font: inherit; color: inherit }
button, details { background: var(--card); border: 1px solid var(--line); border-radius: .5rem }
button, summary { cursor: pointer }
:focus-visible { outline: 3px solid var(--accent); outline-offset: 1px }
details { margin-top: .75rem }
summary { padding: .7rem 1rem }
details > div:not(:empty) { padding: 0 1rem .6rem }
p { margin: 0 0 .3rem }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums }
th, td { padding: .35rem 1rem .35rem 0; text-align: left; unicode-bidi: isolate }
th { font-size: .8rem; white-space: nowrap }
tbody tr { border-top: 1px solid var(--line) }
.number { text-align: right; white-space: nowrap }
.bar { position: relative; min-width: 10rem; height: .9rem; border-radius: .2rem; overflow: hidden; background: var(--accent) }
.bar i { position: absolute; height: 100%; min-width: 2px; background: var(--line) }
.stale main { opacity: .6 }
@media (min-width: 56.01rem) { .address { white-space: nowrap } }
@media (max-width: 56rem) {
  thead { display: none }
  body { padding: .5rem; font-size: 14px; line-height: 1.3 }
  details { margin-top: .5rem }
  tbody tr { display: flex; flex-wrap: wrap; gap: 0 .7rem; padding: .3rem 0 }
  td { padding: 0 }
  summary { padding: .6rem .7rem }
  details > div:not(:empty) { padding: 0 .7rem .3rem }
  .trend { width: 2.5rem }
  td:first-child { font-weight: 600 }
  td.number::before { content: attr(data-label) " "; font-size: .75rem; color: var(--dim) }
  td:has(.bar) { flex-basis: 100% }
}
`

const script = String.raw`
const maxRows = 500
const trendLength = 60
const byId = (id) => document.getElementById(id)
/** Escapes Unicode bidirectional controls, with which a name could reverse the text around it. */
const escaped = (child) =>
  typeof child === "string"
    ? child.replace(/\p{Bidi_Control}/gu, (one) => "\\u" + one.charCodeAt(0).toString(16).padStart(4, "0"))
    : child
const element = (tag, attributes, ...children) => {
  const node = document.createElement(tag)
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value)
  node.append(...children.map(escaped))
  return node
}
const setText = (node, text) => {
  if (node.textContent !== text) node.textContent = text
}

const count = (value) => value === null ? "–" : Math.round(value).toLocaleString("en")
const size = (bytes) => {
  const power = Math.min(3, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return (bytes / 1024 ** power).toFixed(power && 1) + " " + ["B", "KiB", "MiB", "GiB"][power]
}
const bad = (text) => element("span", { class: "bad" }, text)

/** Draws a filled bar with gaps. A gap is a range that includes both ends. */
const bar = (label, value, total, gaps) => {
  const aria = { role: "progressbar", "aria-label": label, "aria-valuenow": value, "aria-valuemax": total }
  return element("div", { class: "bar", ...aria }, ...gaps.slice(0, 200).map(([first, last]) => {
    const gap = element("i", {})
    gap.style.left = 100 * first / total + "%"
    gap.style.width = 100 * (last - first + 1) / total + "%"
    return gap
  }))
}

const text = (label, cell) => ({ label, kind: "", cell: typeof cell === "string" ? (row) => row[cell] : cell })
const number = (label, field, format = count) => ({ label, kind: "number", cell: (row) => format(row[field]) })
const topic = text("Topic", (row) => row.topic.replace(${defaultPrefix}, "") || "–")
const address = (text) => element("span", { class: "address" }, text)
const broker = text("Broker", ({ parts }) => {
  const down = parts.filter((part) => part.broker === null).length
  if (down > 0) return bad(parts.length > 1 ? down + " of " + parts.length + " not connected" : "not connected")
  return element("span", {}, ...[...new Set(parts.map((part) => part.broker))].map(address))
})
const last = number("Last", "time", (time) => new Date(time).toLocaleTimeString())
const oldestUnsettled = {
  label: "Oldest unsettled",
  kind: "number",
  cell: ({ parts }) => {
    const [oldest] = parts.flatMap((part) => part.oldestUnsettled ?? []).sort((a, b) => b.ageMillis - a.ageMillis)
    // A busy consumer always has a young one, whose id would only flicker.
    return oldest === undefined || oldest.ageMillis < 2000 ? "–" : count(oldest.ageMillis / 1000) + " s, " + oldest.messageId
  }
}
const partitions = { label: "Partitions", kind: "number", cell: (row) => count(row.parts.length) }

/** Merges the rows of a client's partitions into one row per client and topic. The numbers in the given fields are added up. */
const fold = (views, keyOf, fields) => {
  const rows = new Map()
  for (const view of views) {
    const topic = view.topic.replace(${partitionSuffix}, "")
    const key = JSON.stringify([topic, keyOf(view)])
    const row = rows.get(key)
    if (row === undefined) rows.set(key, { ...view, key, topic, parts: [view] })
    else {
      row.parts.push(view)
      for (const field of fields) row[field] = row[field] === null || view[field] === null ? null : row[field] + view[field]
    }
  }
  const isDown = (row) => Number(row.parts.some((part) => part.broker === null))
  return [...rows.values()].sort((a, b) => isDown(b) - isDown(a))
}

const trendLine = (values) => {
  const svg = (tag, attributes) => {
    const node = document.createElementNS("http://www.w3.org/2000/svg", tag)
    for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value)
    return node
  }
  const top = Math.max(1, ...values)
  const points = values.map((value, i) => (60 * i / Math.max(1, values.length - 1)).toFixed(1) + "," + (15 - 15 * value / top).toFixed(1))
  const line = svg("svg", { class: "trend", viewBox: "0 0 60 15", "aria-hidden": "true" })
  line.append(svg("polyline", { points: points.join(" ") }))
  return line
}

/**
 * A table column that shows a number and a sparkline of its recent values. valueOf computes the number from the current
 * row, and from the same row of the previous update and its age.
 */
const trend = (label, valueOf) => {
  let known = new Map()
  return {
    label,
    kind: "number",
    observe: (rows, time) => {
      known = new Map(rows.map((row) => {
        const before = known.get(row.key)
        const value = valueOf(row, before && { row: before.row, seconds: (time - before.time) / 1000 })
        const values = [...before?.values ?? [], value].filter(Number.isFinite).slice(-trendLength)
        return [row.key, { row, time, values }]
      }))
    },
    cell: (row) => {
      const { values } = known.get(row.key)
      return element("span", {}, trendLine(values), count(values.at(-1) ?? null))
    }
  }
}
const rate = (label, field) =>
  trend(label, (row, before) => before && Math.max(0, row[field] - before.row[field]) / before.seconds)
const ofTopics = (field) => (data) => data.topics.flatMap((one) => one[field].map((row) => ({ ...one, ...row })))
const ranges = (all) =>
  all.slice(0, 8).map(([first, last]) => first === last ? first : first + "–" + last).join(", ") + (all[8] ? ", …" : "")

const sections = [{
  title: "Standing still",
  needsTopics: true,
  rows: (data) => data.topics.flatMap(({ topic, problems }) => problems.map((problem) => ({ topic, problem }))),
  columns: [topic, text("Cause", (row) => bad(row.problem))]
}, {
  title: "Incidents",
  rows: (data) =>
    fold(data.incidents, (row) => row.text, ["count"]).map((row) => row.parts.length > 1 ? row : row.parts[0]),
  columns: [topic, text("Incident", "text"), number("Times", "count"), last]
}, {
  title: "Warnings",
  rows: (data) => data.warnings,
  columns: [topic, text("Code", "code"), number("Times", "count"), last]
}, {
  title: "Subscriptions on the broker",
  needsTopics: true,
  rows: (data) => fold(ofTopics("subscriptions")(data), (row) => [row.name, row.topic], []),
  columns: [
    topic, text("Subscription", "name"), text("Type", "type"), trend("Backlog", (row) => row.backlog),
    number("Out/s", "rate"), number("Consumers", "consumers"), number("Permits", "permits"), number("Unacked", "unacknowledged")
  ]
}, {
  title: "Producers on the broker",
  needsTopics: true,
  // Group by the name without its numeric suffix, because the broker generates a different name for each partition of an
  // unnamed producer.
  rows: (data) => fold(ofTopics("producers")(data), (row) => [row.address, row.name?.replace(/-\d+-\d+$/, "")], ["rate"]),
  columns: [
    topic, text("Name", ({ name, parts }) => parts.every((part) => part.name === name) ? name : name + ", …"),
    text("Address", (row) => address(row.address ?? "–")), number("Messages/s", "rate")
  ]
}, {
  title: "Connections",
  rows: (data) => data.connections,
  columns: [text("Broker", (row) => address(row.broker)), number("Partitions written", "producers"), number("Partitions read", "consumers")]
}, {
  title: "Producers",
  note: ({ memory: { used, limit } }) => "Memory budget: " + size(used) + (limit ? " of " + size(limit) : ", no limit"),
  rows: (data) => fold(data.producers, (row) => row.id, ["pending", "pendingBytes", "waiting", "receipts", "failures"]),
  columns: [
    topic, text("Name", "name"), broker, partitions, rate("Sent/s", "receipts"), number("Pending", "pending"),
    number("Budget", "pendingBytes", size), number("Waiting", "waiting"), number("Receipts", "receipts"), number("Failures", "failures")
  ]
}, {
  title: "Consumers",
  rows: (data) =>
    fold(data.consumers, (row) => row.id, ["permits", "queued", "unacknowledged", "handlers", "received", "redelivered"]),
  columns: [
    topic, text("Subscription", "subscription"), broker, partitions, rate("Received/s", "received"),
    number("Permits", "permits"), number("Queued", "queued"), number("Unacked", "unacknowledged"),
    number("Handlers", "handlers"), oldestUnsettled, number("Received", "received"), number("Redelivered", "redelivered")
  ]
}, {
  title: "Chunked messages",
  rows: (data) => data.consumers.flatMap((one) => one.assemblies.map((row) => ({ ...one, ...row }))),
  columns: [
    topic, text("Subscription", "subscription"), text("Message", "uuid"),
    text("Progress", (row) => bar("Received chunks", row.receivedChunks, row.chunks, row.missing)),
    text("Missing chunks", (row) => ranges(row.missing) + " of " + row.chunks),
    number("Size", "size", size), number("Age", "ageMillis", (millis) => count(millis / 1000) + " s")
  ]
}]

// Each section's element is created once, so that focus and collapsed state survive updates.
for (const section of sections) {
  section.total = element("span", {})
  section.body = element("div", {})
  const summary = element("summary", {}, element("h2", {}, section.title), " ", section.total)
  section.frame = element("details", { open: "", hidden: "" }, summary, section.body)
  byId("sections").append(section.frame)
}

const table = ({ title, columns }, rows) => {
  const head = columns.map(({ label, kind }) => element("th", { scope: "col", class: kind }, label))
  const line = (row) => columns.map(({ label, kind, cell }) => element("td", { class: kind, "data-label": label }, cell(row)))
  const body = element("tbody", {}, ...rows.map((row) => element("tr", {}, ...line(row))))
  return element("table", { "aria-label": title }, element("thead", {}, element("tr", {}, ...head)), body)
}

const draw = (section, data) => {
  const rows = section.rows(data)
  for (const column of section.columns) column.observe?.(rows, data.time)
  const body = element("div", {})
  if (rows.length > 0 && section.note) body.append(element("p", {}, section.note(data)))
  if (rows.length > 0) body.append(table(section, rows.slice(0, maxRows)))
  if (!body.isEqualNode(section.body)) section.body.replaceChildren(...body.children)
  setText(section.total, (rows.length > maxRows ? "the first " + maxRows + " of " : "") + rows.length)
  section.frame.hidden = section.needsTopics === true && data.topics.length === 0
}

let isPaused = false
const showState = (state) => {
  setText(byId("state"), state)
  byId("state").className = state === "Connected" || state === "Idle" ? "" : "bad"
}
byId("pause").addEventListener("click", () => {
  isPaused = !isPaused
  setText(byId("pause"), isPaused ? "Resume" : "Pause")
  if (isPaused) showState("Page paused")
})

const load = async () => {
  const url = new URL(location.origin + location.pathname + location.search)
  url.searchParams.set("json", "")
  const response = await fetch(url, { signal: AbortSignal.timeout(10000) })
  return response.ok ? response.json() : undefined
}

const update = async () => {
  const data = await load().catch(() => undefined)
  if (isPaused) return
  document.body.classList.toggle("stale", data === undefined)
  showState(data?.state ?? "The application does not answer")
  if (data === undefined) return
  setText(byId("url"), data.serviceUrl)
  for (const section of sections) draw(section, data)
}

const poll = async () => {
  if (!isPaused && !document.hidden) await update()
  setTimeout(poll, 1000)
}
poll()
`

const hashOf = (text: string): string => `'sha256-${createHash("sha256").update(text).digest("base64")}'`

export const contentSecurityPolicy = `default-src 'none'; script-src ${hashOf(script)}; style-src ${hashOf(style)}; ` +
  "connect-src 'self'; img-src data:; base-uri 'none'; frame-ancestors 'self'"

export const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Pulsar inspector</title>
<link rel="icon" href="data:,">
<style>${style}</style>
<header>
  <h1>Pulsar inspector</h1>
  <span id="url"></span>
  <span id="state" role="status">Loading</span>
  <button id="pause" type="button">Pause</button>
</header>
<main id="sections"><noscript>This page needs JavaScript. <a href="?json">The data as JSON</a></noscript></main>
<script type="module">${script}</script>
</html>
`
