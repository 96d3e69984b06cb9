/** Plays histories on a real broker, to this client and to Java's, and collects the differences. */
import { randomUUID } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import * as Current from "../../src/index.ts"
import { type Admin, admin } from "../pulsar/admin.ts"
import { makePair } from "../support/keys.ts"
import { type History, readsCompacted, type Send, type SideName, sideNames, type Step } from "./history.ts"
import { type JavaSide, startJava } from "./java.ts"
import { type BySide, compareMessages, compareViews, describe, type Difference, type Sent } from "./judge.ts"
import { type Link, makeLink } from "./link.ts"
import { isAfter, Operator } from "./operator.ts"
import { type Library, type OurObservers, type OurSide, startOurs } from "./ours.ts"
import { rules } from "./rules.ts"
import {
  chunkSize,
  type Content,
  type Entries,
  type NewReader,
  type Observers,
  type Position,
  subscriptionsOf
} from "./side.ts"

export interface Report {
  readonly seed: number
  /** The messages that this client gave, and the keys of its views. */
  readonly compared: number
  /** The name of a rule for each difference that one explains. */
  readonly explained: ReadonlyArray<string>
  readonly unexplained: ReadonlyArray<string>
  /** The steps, and what the clients gave. */
  readonly trace: ReadonlyArray<string>
}

export interface Bench {
  play(history: History): Promise<Report>
  close(): Promise<void>
}

interface Sides {
  readonly java: JavaSide
  readonly ours: OurSide
}

export const startBench = async (
  broker: { readonly serviceUrl: string; readonly adminUrl: string },
  library: Library = Current
): Promise<Bench> => {
  const pair = makePair("rsa")
  const sides = {
    java: await startJava(broker.serviceUrl, pair),
    ours: await startOurs(library, broker.serviceUrl, pair)
  }
  return {
    play: async (history) => new Play(history, sides, admin(broker.adminUrl), await makeLink(broker.serviceUrl)).run(),
    close: async () => void await Promise.all([sides.java.close(), sides.ours.close()])
  }
}

/** How long a client may be silent before a message that it owes counts as missing. */
const patienceMillis = 20_000
const takers = ["consumer", "reader"] as const
type Taker = typeof takers[number]

const onBoth = async <A>(call: (side: SideName) => Promise<A>): Promise<BySide<A>> => {
  const [java, ours] = await Promise.all([call("java"), call("ours")])
  return { java, ours }
}

const numbersOf = (messages: ReadonlyArray<Content>) => messages.map(({ n }) => n)

class Play {
  private readonly history: History
  private readonly sides: Sides
  private readonly link: Link
  private readonly operator: Operator
  private observers!: { readonly java: Observers; readonly ours: OurObservers }
  private readonly sent = new Map<number, Sent>()
  /** What each side has delivered. A reset takes out the messages that have to come again. */
  private readonly given: Record<Taker, Record<SideName, Array<Content>>> = {
    consumer: { java: [], ours: [] },
    reader: { java: [], ours: [] }
  }
  private readonly stalledOnChunks = new Set<Taker>()
  private lastNumber = 0
  private lastSendAt = 0
  private isDown = false
  private hasReconnected = false
  private hadOutage = false
  private compared = 0
  /** By the difference in words, because each check finds the earlier ones again. */
  private readonly verdicts = new Map<string, string | undefined>()
  private readonly trace: Array<string> = []

  constructor(history: History, sides: Sides, admin: Admin, link: Link) {
    this.history = history
    this.sides = sides
    this.link = link
    const topic = `persistent://public/default/differential-${history.seed}-${randomUUID().slice(0, 8)}`
    this.operator = new Operator(admin, topic, history.setup.partitions)
  }

  async run(): Promise<Report> {
    const { history: { seed, setup, steps }, link, operator, sides, trace, verdicts } = this
    trace.push(`${operator.topic} ${JSON.stringify(setup)}`)
    try {
      await operator.create()
      const [java, ours] = await Promise.all([
        sides.java.observe(operator.topic, setup, link.port),
        sides.ours.observe(operator.topic, setup, link.port)
      ])
      this.observers = { java, ours }
      for (const step of steps) {
        trace.push(
          `${new Date().toISOString().slice(11, 23)} ${step._tag === "send" ? "send" : Object.values(step).join(" ")}`
        )
        await this.step(step)
        if ([...verdicts.values()].includes(undefined)) break
      }
    } catch (error) {
      verdicts.set(`failure: ${error}`, undefined)
    }
    this.setDown(false)
    await onBoth(async (side) => this.observers?.[side].close())
    link.close()
    await operator.delete().catch((error) => trace.push(`the topic was not deleted: ${error}`))
    return {
      seed,
      compared: this.compared,
      explained: [...verdicts.values()].filter((rule) => rule !== undefined),
      unexplained: [...verdicts.keys()].filter((difference) => verdicts.get(difference) === undefined),
      trace
    }
  }

  private async step(step: Step): Promise<unknown> {
    const { operator } = this
    this.hasReconnected ||= ["unload", "trim", "recreate", "reset", "cut", "outage"].includes(step._tag)
    this.hadOutage ||= step._tag === "outage"
    switch (step._tag) {
      case "send":
        return Promise.all(step.sends.map((send) => this.send(send)))
      case "take":
        return onBoth((side) => Promise.all(takers.map((who) => this.take(side, who, { ...step, idleMillis: 400 }))))
      case "check":
        return this.check()
      case "cut":
        return this.link.cut(step.afterBytes)
      case "outage":
      case "restore":
        return this.setDown(step._tag === "outage")
      case "compact":
        for (const message of this.stored) message.precedesCompaction = true
        return operator.compact()
      case "unload":
        return operator.unload()
      case "trim":
        for (const message of this.stored) message.precedesTrimInOutage ||= this.isDown
        return operator.trim()
      case "addPartition":
        return this.history.setup.partitions > 0 && operator.addPartition()
      case "recreate":
        return this.recreate()
      case "skip":
        return this.drop((part, subscription) => operator.skip(part, subscription, step.entries))
      case "expire":
        await sleep(Math.max(0, this.lastSendAt + 1100 - Date.now()))
        return this.drop((part, subscription) => operator.expire(part, subscription))
      case "reset":
        return this.reset(step.to)
    }
  }

  private setDown(isDown: boolean): void {
    this.isDown = isDown
    if (isDown) this.link.outage()
    else this.link.restore()
  }

  /** The messages of the present topic. */
  private get stored(): ReadonlyArray<Sent> {
    return [...this.sent.values()].filter(({ isDeleted }) => !isDeleted)
  }

  private send({ by, isEncrypted, messages, shape, where }: Send): Promise<ReadonlyArray<Sent>> {
    const index = Math.floor(where * this.operator.parts.length)
    const contents = messages.map(({ key, value }) => {
      const n = ++this.lastNumber
      const text = `${n}:`.padEnd(shape === "chunked" ? chunkSize * (2 + n % 3) : 0, `${n}.`)
      // A key stays on one partition, because partitions have no common order.
      return { n, key: key === undefined ? null : `${index}-${key}`, value: { text, null: null, empty: "" }[value] }
    })
    return this.store(by, this.operator.parts[index], { shape, isEncrypted }, contents)
  }

  private async store(
    by: SideName,
    part: string,
    how: Pick<Send, "shape" | "isEncrypted">,
    contents: ReadonlyArray<Content>
  ): Promise<ReadonlyArray<Sent>> {
    const receipts = await this.sides[by].send(part, how, contents)
    this.lastSendAt = Date.now()
    const fate = {
      isDeleted: false,
      wasReset: false,
      isAckedOverReset: false,
      wasInOpenBatchOfJava: false,
      precedesTrimInOutage: false,
      precedesCompaction: false
    }
    const stored = contents.map((it, i) => ({
      ...it,
      ...receipts[i],
      ...how,
      ...fate,
      part,
      skippedOn: new Set<string>(),
      splitOn: new Set<string>()
    }))
    for (const message of stored) this.sent.set(message.n, message)
    const lines = stored.map(({ key, last, n, value }) => `${n}@${last.join(":")}=${key}${value ? "" : `(${value})`}`)
    this.trace.push(`  ${by} ${how.shape}${how.isEncrypted ? " encrypted" : ""}: ${lines.join(" ")}`)
    return stored
  }

  private async take(side: SideName, who: Taker, limit: Parameters<Observers["take"]>[1]): Promise<void> {
    const messages = await this.observers[side].take(who, limit)
    this.given[who][side].push(...messages)
    this.trace.push(`  ${side} ${who}: ${numbersOf(messages).join(" ")}`)
    const unconfirmed = this.unconfirmedEntries
    for (const it of this.stored) {
      it.isAckedOverReset ||= this.isDown && it.wasReset && unconfirmed.includes(String(it.last))
    }
  }

  private get unconfirmedEntries(): ReadonlyArray<string> {
    return [...this.observers.ours.unconfirmed].map((n) => String(this.sent.get(n)!.last))
  }

  private async recreate(): Promise<void> {
    const wasDown = this.isDown
    // A client that finds a partitioned topic missing gives up, and Java may create single partitions again.
    this.setDown(wasDown || this.history.setup.partitions > 0)
    await this.operator.delete()
    for (const message of this.sent.values()) message.isDeleted = true
    await this.operator.create()
    this.setDown(wasDown)
  }

  /** Moves the subscriptions of the consumers and the readers forward. */
  private async drop(move: (part: string, subscription: string) => Promise<void>): Promise<void> {
    const subscriptions = sideNames.flatMap((side) => Object.values(subscriptionsOf(side)))
    for (const part of this.operator.parts) {
      await Promise.all(subscriptions.map((subscription) => move(part, subscription)))
      await this.noteMarks(part, subscriptions)
    }
  }

  private async noteMarks(part: string, subscriptions: ReadonlyArray<string>): Promise<void> {
    const marks = await this.operator.marks(part)
    this.trace.push(`  marks: ${[...marks].map(([name, mark]) => `${name} ${mark.join(":")}`).join(", ")}`)
    for (const subscription of subscriptions) {
      const mark = marks.get(subscription)
      for (const { first, last, skippedOn, splitOn } of this.stored.filter((message) => message.part === part)) {
        if (mark === undefined || isAfter(first, mark)) continue
        skippedOn.add(subscription)
        if (isAfter(last, mark)) splitOn.add(subscription)
      }
    }
  }

  private async reset(to: number | "earliest"): Promise<void> {
    const { given, operator, stored } = this
    const target = to === "earliest" ? undefined : stored[Math.floor(to * stored.length)]
    const unconfirmed = this.unconfirmedEntries
    const ofJava = new Set(numbersOf(given.consumer.java))
    const openInJava = new Set(stored.filter(({ n }) => !ofJava.has(n)).map(({ last }) => String(last)))
    for (const part of target === undefined ? operator.parts : [target.part]) {
      await onBoth((side) => operator.reset(part, side, target?.first))
      const messages = stored.filter((message) => message.part === part)
      for (const message of messages) {
        for (const side of sideNames) message.skippedOn.delete(side)
        message.wasReset = true
        message.wasInOpenBatchOfJava ||= ofJava.has(message.n) && openInJava.has(String(message.last))
        message.isAckedOverReset = unconfirmed.includes(String(message.last))
      }
      await this.noteMarks(part, sideNames)
      const again = new Set(numbersOf(messages))
      for (const side of sideNames) given.consumer[side] = given.consumer[side].filter(({ n }) => !again.has(n))
    }
  }

  /**
   * Our new readers and views go first, and have to find the end themselves. Then each partition gets a last message, which
   * tells Java and the running observers where to stop.
   */
  private async check(): Promise<void> {
    const { given, history: { setup }, operator: { topic }, sides } = this
    this.setDown(false)
    const start = this.stored[Math.floor(this.stored.length * 0.7)]
    const readers: ReadonlyArray<NewReader> = [
      { topic, readCompacted: false },
      { topic, readCompacted: true },
      ...(start === undefined ? [] : [{ topic: start.part, readCompacted: setup.readCompacted, after: start.id }])
    ]
    const read = () =>
      Promise.all([sides.ours.newView(topic), ...readers.map((reader) => sides.ours.newReader(reader))])
    const [ourView, ...ourReads] = await read().catch(async (error) => {
      const java = await sides.java.newView(topic).then(() => undefined, String)
      this.judge([{ observer: "new view", kind: "failure", ours: String(error), java }])
      await this.sendEnds()
      return read()
    })

    const compareSeeks = await this.seekToAbsent()
    const ends = await this.sendEnds()
    const [javaView, ...javaReads] = await Promise.all([
      sides.java.newView(topic),
      ...readers.map((reader) => {
        const until = numbersOf(ends.filter(({ part }) => reader.after === undefined || part === reader.topic))
        return sides.java.newReader(reader, { until, idleMillis: patienceMillis })
      })
    ])
    const readable = (readCompacted: boolean) => new Set(numbersOf(javaReads[readCompacted ? 1 : 0]))

    const views = await onBoth(async (side) => {
      await Promise.all(takers.map((who) => {
        const until = numbersOf([...ends, ...(who === "consumer" ? this.delayedFor(side, readable(false)) : [])])
        return this.take(side, who, { until, idleMillis: patienceMillis })
      }))
      return this.caughtUp(this.observers[side], ends)
    })

    for (const who of takers) {
      const hasStalled = ends.some(({ n }) => !numbersOf(given[who].java).includes(n))
      if (hasStalled && this.stored.some(({ shape }) => shape === "chunked")) this.stalledOnChunks.add(who)
    }
    const withEnds = { ...ourView, ...Object.fromEntries(ends.map(({ key, value }) => [key, value])) }
    this.judge([
      ...readers.flatMap(({ after, readCompacted }, i) => {
        const java = javaReads[i].filter(({ n }) => !numbersOf(ends).includes(n))
        this.trace.push(
          `  new readers ${i}: java ${numbersOf(java).join(" ")}; ours ${numbersOf(ourReads[i]).join(" ")}`
        )
        const observer = after === undefined ? "new reader" : "resumed reader"
        return compareMessages(observer, { java, ours: ourReads[i] }, this.sent, readable(readCompacted))
      }),
      ...compareMessages(
        "consumer",
        given.consumer,
        this.sent,
        readable(readsCompacted(setup))
      ),
      ...await compareSeeks(ends, readable(false)),
      ...compareMessages("reader", given.reader, this.sent, readable(setup.readCompacted)),
      ...compareViews("new view", { java: javaView, ours: withEnds }, javaView, this.stored, readable(false)),
      ...compareViews("view", views, javaView, this.stored, readable(false))
    ])
    this.compared +=
      [...ourReads, given.consumer.ours, given.reader.ours, Object.keys(ourView), Object.keys(views.ours)].flat().length
  }

  /**
   * Both clients seek to a position that the topic doesn't have. The result compares what they get up to the last message.
   * The position lies before the end, because this client refuses one beyond it.
   */
  private async seekToAbsent() {
    const part = this.stored.at(-1)?.part ?? this.operator.parts[0]
    const entries = this.stored.filter((message) => message.part === part).map(({ last }) => last)
    const [first, last] = [entries.at(0)?.[0] ?? 1, entries.at(-1)?.[0] ?? 1]
    const absent: ReadonlyArray<Position> = [first - 1, last - 1, Math.min(first, last - 1), 0].map((
      ledger
    ) => [ledger, 10_000])
    const to = absent[(this.history.seed + this.lastNumber) % absent.length]
    const reads = await onBoth((side) => this.sides[side].seek(part, to))
    return async (ends: ReadonlyArray<Sent>, readable: ReadonlySet<number>) => {
      const until = numbersOf(ends.filter((end) => end.part === part))
      const got = await onBoth((side) => reads[side]({ until, idleMillis: patienceMillis }))
      this.trace.push(`  seek to ${to.join(":")}: java ${numbersOf(got.java)}; ours ${numbersOf(got.ours)}`)
      this.compared += got.ours.length
      return compareMessages("consumer after a seek", got, this.sent, readable)
    }
  }

  private async sendEnds(): Promise<ReadonlyArray<Sent>> {
    const sends = this.operator.parts.map((part, index) => {
      const n = ++this.lastNumber
      return this.store("ours", part, { shape: "plain", isEncrypted: false }, [{
        n,
        key: `end-${index}`,
        value: `${n}:`
      }])
    })
    return (await Promise.all(sends)).flat()
  }

  /** The delayed messages that a Shared consumer may get after the last message. */
  private delayedFor(side: SideName, readable: ReadonlySet<number>): ReadonlyArray<Sent> {
    if (this.history.setup.type !== "shared") return []
    const seen = new Set(numbersOf(this.given.consumer[side]))
    return this.stored.filter(({ isAckedOverReset, n, shape, skippedOn }) =>
      shape === "delayed" && readable.has(n) && !seen.has(n) && !skippedOn.has(side) && !isAckedOverReset
    )
  }

  private async caughtUp(observers: Observers, ends: ReadonlyArray<Sent>): Promise<Entries> {
    for (const deadline = Date.now() + patienceMillis;; await sleep(50)) {
      const entries = await observers.entries()
      if (Date.now() > deadline || ends.every(({ key, value }) => entries[key!] === value)) return entries
    }
  }

  private judge(differences: ReadonlyArray<Difference>): void {
    const circumstances = {
      setup: this.history.setup,
      hasReconnected: this.hasReconnected,
      hadOutage: this.hadOutage,
      warnedOfKeptKeys: this.observers.ours.viewLog.some((line) => line.includes("the table view keeps")),
      stalledOnChunks: this.stalledOnChunks,
      sent: [...this.sent.values()]
    }
    for (const difference of differences) {
      const words = describe(difference)
      if (this.verdicts.get(words) !== undefined) continue
      this.verdicts.set(words, rules.find(({ explains }) => explains(difference, circumstances))?.name)
    }
  }
}
