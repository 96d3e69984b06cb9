/**
 * Random event sequences for the chunk reducer. Several producers send interleaved messages in several attempts, with
 * lost, duplicate, redelivered and invalid chunks, between sweeps and new epochs.
 *
 * The normal suite runs a few thousand. `npm run verify -- generated` runs 10,000 of each, set by `CHUNK_HISTORIES`.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import * as ChunkSplitter from "../../src/Chunking/chunkSplitter.ts"
import type * as ChunkTelemetry from "../../src/Chunking/chunkTelemetry.ts"
import { awaitsReading, isRead } from "../../src/Chunking/internal/partialMessage.ts"
import * as Slots from "../../src/Chunking/internal/slots.ts"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import type { EntryId } from "../../src/MessageId.ts"
import { assertSums, contentOf, fingerprint, heldEntries, id, pendingOf, piece, policies, source } from "./support.ts"

const runs = Number(process.env["CHUNK_HISTORIES"] ?? 2000)
const options = { arbitrary: { runs, size: 60 }, timeout: 60_000 + runs * 60 }

type Chunk = ChunkAssembly.Chunk<number>
type State = ChunkAssembly.State<number>

const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))

/** Very tight limits, for messages of 9 to 16 bytes. */
const Limits = Schema.Struct({
  maxPendingChunkedMessages: Schema.Literals([0, 1, 2, 3]),
  maxPendingChunkBytes: Schema.Literals([0, 8, 25, 60]),
  maxIncompleteAge: Schema.Literals([1e15, 300]),
  gathersCopies: Schema.Boolean,
  rememberedMessages: Schema.Literals([0, 1, 3, 1000]),
  onIncomplete: Schema.Literals([...policies]),
  streaming: Schema.Literals([false, false, true])
})

const configOf = (limits: typeof Limits.Type): ChunkAssembly.Config => ({
  ...limits,
  expireIncompleteAfter: 100,
  maxChunks: 24,
  maxTotalSize: 1000,
  telemetry: false,
  waitsForRoom: false,
  keepsExpired: false
})

/** A random operation: its kind, its message (`who`), and three numbers as its parameters. */
const Op = Schema.Struct({
  kind: Schema.Literals([
    "chunk",
    "chunk",
    "run",
    "run",
    "message",
    "gap",
    "redeliver",
    "redeliver",
    "again",
    "lie",
    "sweep",
    "epoch",
    "stalled",
    "take",
    "take",
    "acknowledged"
  ]),
  who: Schema.Literals([0, 0, 0, 0, 1, 1, 2, 2, 3, 4, 5, 6, 6, 7]),
  a: int(0, 11),
  b: int(0, 11),
  c: int(0, 11)
})
type Op = typeof Op.Type

const cuts = [2, 3, 4, 7]

const otherSource: ChunkTelemetry.ConsumerSource = { ...source, topic: "another" }

/**
 * The test messages: three producers with two uuids each, and the first producer again on a second topic. There the
 * names and uuids repeat, with different bytes.
 */
const messageOf = (who: number) => {
  const producerName = `p${who === 6 || who === 7 ? 0 : who >> 1}`
  const uuid = `u${who & 1}`
  return { source: who < 6 ? source : otherSource, producerName, uuid, content: contentOf(`message ${who}`, 9 + who) }
}

const whoOf = (topic: string, producerName: string, uuid: string): number =>
  Number(producerName.slice(1)) * 2 + Number(uuid.slice(1)) + (topic === source.topic ? 0 : 6)

const chunkOf = (who: number, cut: number, chunkId: number, entryId: number, now: number): Chunk => {
  const { content, producerName, source, uuid } = messageOf(who)
  const payload = piece(content, cut, chunkId)
  return {
    _tag: "Chunk",
    source,
    producerName,
    uuid,
    chunkId,
    numChunks: ChunkSplitter.chunkCount(content.length, cut),
    totalSize: content.length,
    publishTime: 1000,
    // One message counts as compressed, so it can't be streamed.
    isPlain: who !== 1,
    batchSize: 1,
    entry: { ledgerId: BigInt(1 + Math.floor(entryId / 50)), entryId: BigInt(entryId % 50) },
    payload,
    heldBytes: payload.length + (who & 1),
    metadata: entryId,
    redeliveryCount: 0,
    now
  }
}

const lie = (chunk: Chunk, which: number): Chunk => {
  switch (which) {
    case 0:
      return { ...chunk, numChunks: chunk.numChunks + 10 }
    case 1:
      return { ...chunk, totalSize: chunk.totalSize + 1 }
    case 2:
      return { ...chunk, chunkId: chunk.numChunks }
    case 3:
      return { ...chunk, chunkId: -1 }
    case 4:
      return { ...chunk, numChunks: 2 ** 31 - 1 }
    case 5:
      return { ...chunk, batchSize: 3 }
    case 6:
      return { ...chunk, payload: new Uint8Array(chunk.totalSize + 1) }
    case 7:
      return { ...chunk, uuid: "" }
    default:
      return { ...chunk, payload: new Uint8Array(0), heldBytes: 0 }
  }
}

/** One step of a history: a reducer event, a redelivery of all requested entries (`again`), or a read. */
type Act = { readonly event: ChunkAssembly.Event<number> } | "again" | {
  /** Selects the streamed message whose next chunk the application reads. */
  readonly takesOf: number
}

const actsOf = (ops: ReadonlyArray<Op>): Array<Act> => {
  const acts: Array<Act> = []
  const log: Array<Chunk> = []
  let now = 0
  const send = (chunk: Chunk) => {
    log.push(chunk)
    acts.push({ event: chunk })
  }
  for (const { a, b, c, kind, who } of ops) {
    now += a
    // Mostly the same chunk size, so that attempts can combine, and sometimes another.
    const cut = cuts[(who + (c < 9 ? 0 : c)) % cuts.length]
    const count = ChunkSplitter.chunkCount(messageOf(who).content.length, cut)
    switch (kind) {
      case "chunk": {
        send(chunkOf(who, cut, b % count, log.length, now))
        break
      }
      case "run": {
        for (let chunkId = a % count; chunkId <= b % count; chunkId++) send(chunkOf(who, cut, chunkId, log.length, now))
        break
      }
      case "message": {
        for (let chunkId = 0; chunkId < count; chunkId++) send(chunkOf(who, cut, chunkId, log.length, now))
        break
      }
      case "gap": {
        for (let chunkId = 0; chunkId < count; chunkId++) {
          if (chunkId !== b % count) send(chunkOf(who, cut, chunkId, log.length, now))
        }
        break
      }
      case "redeliver": {
        for (let i = 0; i <= b % 4 && log.length > 0; i++) {
          const chunk = log[Math.max(0, log.length - 1 - a - i * (c % 3))]
          acts.push({ event: { ...chunk, redeliveryCount: chunk.redeliveryCount + 1, now } })
        }
        break
      }
      case "take": {
        acts.push({ takesOf: a })
        break
      }
      case "again": {
        acts.push("again")
        break
      }
      case "lie": {
        send(lie(chunkOf(who, cut, b % count, log.length, now), a % 9))
        break
      }
      case "sweep": {
        // The sweep's time may also jump back, or far ahead.
        const topic = c < 2 ? otherSource.topic : source.topic
        acts.push({ event: { _tag: "Sweep", topic, now: now + [0, 10, 99, 100, 101, 500, -1000, 1e9][b % 8] } })
        break
      }
      case "acknowledged": {
        const { producerName, source: { topic }, uuid } = messageOf(who)
        acts.push({ event: { _tag: "Acknowledged", topic, producerName, uuid } })
        break
      }
      case "stalled": {
        acts.push({ event: { _tag: "Stalled", topic: c < 2 ? otherSource.topic : source.topic, before: now - b } })
        break
      }
      case "epoch": {
        acts.push({ event: { _tag: "Epoch", topic: c < 2 ? otherSource.topic : source.topic } })
        break
      }
    }
  }
  return acts
}

const permitsOf = (outputs: ReadonlyArray<ChunkAssembly.Output<number>>): number =>
  outputs.reduce(
    (sum, output) => sum + ("permits" in output ? output.permits : 0),
    0
  )

/** Asserts that each payload belongs to the entry, message and topic that it is listed with. */
const assertBytes = (parts: ChunkAssembly.Parts<number>, byEntry: ReadonlyMap<string, Chunk>): void => {
  parts.payloads.forEach((payload, i) => {
    const chunk = byEntry.get(id(parts.entries[i]))
    if (
      chunk?.payload !== payload || chunk.uuid !== parts.uuid || chunk.producerName !== parts.producerName ||
      chunk.source !== parts.source
    ) {
      assert.fail("a payload is not that of its entry")
    }
  })
}

const assertWhole = (message: ChunkAssembly.Deliver<number>): void => {
  const who = whoOf(message.source.topic, message.producerName, message.uuid)
  const expected = Buffer.from(messageOf(who).content)
  if (!Buffer.concat(message.payloads).equals(expected)) assert.fail(`wrong bytes of ${message.uuid}`)
  assert.strictEqual(message.payloads.length, message.numChunks)
  assert.strictEqual(message.permits, 1)
}

/**
 * The next eviction candidates of a topic: the pending message and the group of late chunks longest without progress.
 * Messages being read are excluded.
 */
const withoutProgressForLongest = (state: State, topic: string): ReadonlyArray<string> =>
  ["assembling", "late"].flatMap((kind) =>
    pendingOf(state)
      .filter((one) => one.source.topic === topic && one.state === kind && !isRead(one))
      .sort((a, b) => a.turn - b.turn)
      .slice(0, 1)
      .map(({ producerName, uuid }) => `${topic}/${producerName}/${uuid}`)
  )

describe("random chunk histories", () => {
  it.prop("the reducer keeps its invariants for entries, permits, bytes and limits in any history", {
    limits: Limits,
    ops: Schema.Array(Op)
  }, ({ limits, ops }) => {
    const config = configOf(limits)
    const step = ChunkAssembly.step(config)
    const byEntry = new Map<string, Chunk>()
    const here = new Set<string>()
    let asked: Array<EntryId> = []
    let state: State = ChunkAssembly.initial
    /** The emitted chunks of each streamed message, and how many the application has read. */
    const flows = new Map<number, { readonly chunks: Array<Chunk>; taken: number }>()
    const trace: Array<{ state: State; event: ChunkAssembly.Event<number>; outputs: string; held: string }> = []

    const leave = (entries: ReadonlyArray<EntryId>) => {
      for (const entry of entries) {
        if (!here.delete(id(entry))) assert.fail(`${id(entry)} left without having been here, or twice`)
      }
    }

    const perform = (event: ChunkAssembly.Event<number>) => {
      if (event._tag === "Chunk") {
        byEntry.set(id(event.entry), event)
        here.add(id(event.entry))
      }
      const before = heldEntries(state)
      const oldest = event._tag === "Chunk" ? withoutProgressForLongest(state, event.source.topic) : []
      const [next, outputs] = step(state, event)
      const held = heldEntries(next)
      trace.push({ state, event, outputs: fingerprint(outputs), held: held.join() })
      state = next
      if (event._tag === "Epoch") {
        const kept = new Set(held)
        for (const entry of before) if (!kept.has(entry)) here.delete(entry)
      }
      for (const output of outputs) {
        switch (output._tag) {
          case "Deliver": {
            leave([...output.entries, ...output.stale])
            assertBytes(output, byEntry)
            assertWhole(output)
            break
          }
          case "Incomplete": {
            if (output.settledBy === "shell") leave([...output.entries, ...output.stale])
            if (!config.streaming) assertBytes(output, byEntry)
            assert.strictEqual(output.settledBy === "shell", /deadLetter|handOver/.test(config.onIncomplete))
            // The newest message is evicted when all others are being read.
            const isNewest = event._tag === "Chunk" && event.uuid === output.uuid &&
              event.producerName === output.producerName
            if (output.reason === "queue_full" && !isNewest) {
              assert.include(oldest, `${output.source.topic}/${output.producerName}/${output.uuid}`)
            }
            break
          }
          case "Flow": {
            const { chunk, flow } = output
            if (chunk.chunkId === 0) flows.set(flow, { chunks: [], taken: 0 })
            assert.strictEqual(chunk.payload, byEntry.get(id(chunk.entry))!.payload)
            assert.strictEqual(flows.get(flow)!.chunks.push(chunk), chunk.chunkId + 1)
            break
          }
          case "FlowEnd": {
            leave([...output.entries, ...output.stale])
            const { chunks } = flows.get(output.flow)!
            assert.deepStrictEqual(output.entries, chunks.map(({ entry }) => entry))
            assertWhole({ ...output, _tag: "Deliver", payloads: chunks.map(({ payload }) => payload), permits: 1 })
            flows.delete(output.flow)
            break
          }
          case "FlowLost": {
            assert.isTrue(flows.delete(output.flow))
            break
          }
          case "AckStale": {
            leave(output.entries)
            break
          }
          case "AskAgain": {
            leave(output.entries)
            asked.push(...output.entries)
            break
          }
        }
      }
      // A new epoch drops all entries of its own topic, and no others.
      if (event._tag === "Epoch") {
        const ofOthers = before.filter((entry) => byEntry.get(entry)!.source.topic !== event.topic)
        assert.deepStrictEqual([...held].sort(), ofOthers.sort())
      }
      if (event._tag === "Stalled") {
        for (const left of pendingOf(state)) {
          // After a stall, a group of duplicates keeps only its waiting time.
          if (left.state === "copies" && left.stale.size === 0) continue
          assert.isTrue(left.source.topic !== event.topic || left.lastProgress > event.before || awaitsReading(left))
        }
        assert.isTrue(
          outputs.every((output) => output._tag !== "AskAgain" || output.source.topic === event.topic)
        )
      }
      // Each entry's permits are returned in the step in which it arrived.
      const cost = event._tag === "Chunk" ? event.batchSize : 0
      assert.strictEqual(permitsOf(outputs), cost)
      // Every entry is either held exactly once, or has left in an output.
      assert.strictEqual(held.length, here.size)
      assert.isTrue(held.every((entry) => here.has(entry)))
      // The limits hold, and the byte counts match the held chunks.
      assertSums(state)
      const { maxPendingChunkBytes, maxPendingChunkedMessages } = config
      const isOver = maxPendingChunkBytes > 0 && ChunkAssembly.pendingBytes(state) > maxPendingChunkBytes
      for (const { topic } of [source, otherSource]) {
        const all = pendingOf(state).filter((assembly) => assembly.source.topic === topic)
        const held = all.filter((one) => one.state !== "copies")
        assert.isTrue(maxPendingChunkedMessages === 0 || all.length - held.length <= maxPendingChunkedMessages)
        const pending = ChunkAssembly.pendingMessages(state, topic)
        const tails = held.length - pending
        assert.isFalse(held.some(({ slots, state }) => state === "late" && Slots.get(slots, 0) !== undefined))
        assert.isTrue(maxPendingChunkedMessages === 0 || pending <= maxPendingChunkedMessages)
        assert.isTrue(maxPendingChunkedMessages === 0 || tails <= maxPendingChunkedMessages)
        assert.isTrue(tails === 0 || config.onIncomplete === "deadLetter" || config.onIncomplete === "handOver")
        // Above the byte budget, each topic keeps at most one message besides those being read.
        assert.isTrue(!isOver || held.filter((assembly) => !isRead(assembly)).length <= 1)
      }
      // The open streams are exactly the streamed messages that the state holds.
      const alive = pendingOf(state).filter(({ flow }) => (flow?.out ?? 0) > 0)
      assert.deepStrictEqual(alive.map(({ flow }) => flow!.id).sort(), [...flows.keys()].sort())
      // The state has freed exactly the chunks that the application has read.
      for (const { flow, slots } of alive) {
        assert.strictEqual(flow!.taken, flows.get(flow!.id)!.taken)
        Slots.forEach(slots, ({ entry, heldBytes, payload }, index) => {
          const isHere = index >= flow!.taken
          assert.strictEqual(payload.length, isHere ? byEntry.get(id(entry))!.payload.length : 0)
          if (!isHere) assert.strictEqual(heldBytes, 0)
        })
      }
    }

    const take = (flow: number) => {
      const { chunks, taken } = flows.get(flow)!
      if (taken === chunks.length) return
      flows.get(flow)!.taken++
      const { chunkId, now, producerName, source: { topic }, uuid } = chunks[taken]
      perform({ _tag: "Taken", topic, producerName, uuid, flow, chunkId, now })
    }

    for (const act of actsOf(ops)) {
      if (act !== "again") {
        if ("event" in act) {
          perform(act.event)
          continue
        }
        const flow = [...flows.keys()][act.takesOf % Math.max(1, flows.size)]
        if (flow !== undefined) take(flow)
        continue
      }
      const again = asked
      asked = []
      for (const entry of again) {
        const chunk = byEntry.get(id(entry))!
        perform({ ...chunk, redeliveryCount: chunk.redeliveryCount + 1 })
      }
    }
    // After any history, a new message is delivered once the pending ones have expired. Unread chunks never expire, so
    // read them first.
    for (const flow of [...flows.keys()]) while (flows.get(flow)!.taken < flows.get(flow)!.chunks.length) take(flow)
    for (const { topic } of [source, otherSource]) perform({ _tag: "Sweep", topic, now: 1e12 })
    assert.strictEqual(pendingOf(state).length, 0)
    let fresh: ReadonlyArray<ChunkAssembly.Output<number>> = []
    for (const chunkId of [0, 1, 2]) {
      const chunk = { ...chunkOf(0, 3, chunkId, 1_000_000 + chunkId, 1e12), uuid: "fresh" }
      ;[state, fresh] = step(state, chunk)
    }
    assert.isTrue(fresh.some(({ _tag }) => _tag === (config.streaming ? "FlowEnd" : "Deliver")))

    // States are immutable: replaying the steps in reverse gives the same outputs.
    for (const { event, held, outputs, state } of trace.reverse()) {
      const [next, again] = step(state, event)
      assert.strictEqual(fingerprint(again), outputs)
      assert.strictEqual(heldEntries(next).join(), held)
    }
  }, options)

  it.prop(
    "splitting and assembling returns the original bytes, for any size, chunk size, order and duplicates",
    {
      size: int(1, 400),
      cut: int(1, 60),
      streaming: Schema.Boolean,
      order: Schema.Array(int(0, 1_000_000)),
      copies: Schema.Array(int(0, 1_000_000))
    },
    ({ copies, cut, order, size, streaming }) => {
      const content = contentOf("identity", size)
      const { numChunks, ranges } = splitOf(size, cut)
      if (numChunks === 1) return
      const chunks = Array.from(ranges, ({ end, start }, chunkId): Chunk => ({
        ...chunkOf(0, 2, 0, chunkId, 0),
        chunkId,
        numChunks,
        totalSize: size,
        payload: content.subarray(start, end)
      }))
      const arrivals = [...chunks]
      order.forEach((at, i) => {
        const j = at % numChunks
        const k = i % numChunks
        ;[arrivals[j], arrivals[k]] = [arrivals[k], arrivals[j]]
      })
      // Insert redeliveries and duplicates after their originals. Chunk 0 gets no duplicate, as that would restart the
      // message.
      copies.forEach((at, i) => {
        const chunk = arrivals[at % arrivals.length]
        const copy = i % 2 === 0 || chunk.chunkId === 0
          ? chunk
          : { ...chunk, entry: { ledgerId: 9n, entryId: BigInt(1000 + i) } }
        arrivals.splice(arrivals.indexOf(chunk) + 1, 0, copy)
      })
      const step = ChunkAssembly.step({ ...ChunkAssembly.defaultConfig, maxPendingChunkBytes: 0, streaming })
      let state: State = ChunkAssembly.initial
      const delivered: Array<ChunkAssembly.Parts<number>> = []
      const handedOut: Array<Uint8Array> = []
      for (const chunk of arrivals) {
        const [next, outputs] = step(state, chunk)
        state = next
        for (const output of outputs) {
          if (output._tag === "Flow") handedOut.push(output.chunk.payload)
          if (output._tag === "Deliver" || output._tag === "FlowEnd") delivered.push(output)
        }
        if (delivered.length > 0) break
      }
      assert.strictEqual(delivered.length, 1)
      const payloads = streaming ? handedOut : delivered[0].payloads
      assert.isTrue(Buffer.concat(payloads).equals(Buffer.from(content)))
      assert.strictEqual(delivered[0].entries.length, numChunks)
    },
    options
  )
})

const splitOf = (
  total: number,
  chunkSize: number
): { numChunks: number; ranges: ReadonlyArray<ChunkSplitter.Range> } => {
  const numChunks = ChunkSplitter.chunkCount(total, chunkSize)
  return {
    numChunks,
    ranges: Array.from({ length: numChunks }, (_, i) => ChunkSplitter.chunkRange(i, total, chunkSize))
  }
}

/**
 * A burst of a correct producer: it writes `chunks` chunks. After a broken connection it resumes at the first chunk
 * without a receipt.
 */
const Send = Schema.Struct({
  who: int(0, 5),
  chunks: int(1, 4),
  broken: Schema.Literals([false, false, true]),
  acked: int(0, 3)
})

describe("correct producers and a broker that redelivers", () => {
  it.prop(
    "every message arrives whole, and nothing stays in the backlog",
    {
      limits: Limits,
      sends: Schema.Array(Send),
      arrivals: Schema.Array(
        Schema.Struct({
          kind: Schema.Literals(["next", "next", "next", "skip", "any", "sweep", "epoch", "stalled", "nack"]),
          a: int(0, 20)
        })
      )
    },
    ({ arrivals, limits, sends }) => {
      const config: ChunkAssembly.Config = {
        ...configOf(limits),
        rememberedMessages: 1000,
        onIncomplete: limits.onIncomplete === "ack" ? "redeliver" : limits.onIncomplete,
        streaming: false
      }
      const topic = writeHonestly(sends)
      const step = ChunkAssembly.step(config)
      const backlog = new Set(topic.keys())
      const arrived = new Set<number>()
      let state: State = ChunkAssembly.initial
      let now = 0
      let nack = false
      const entryIndex = new Map(topic.map((chunk, index) => [id(chunk.entry), index]))
      const perform = (event: ChunkAssembly.Event<number>) => {
        const [next, outputs] = step(state, event)
        state = next
        for (const output of outputs) {
          if (output._tag === "AckStale") {
            for (const entry of output.entries) backlog.delete(entryIndex.get(id(entry))!)
          }
          if (output._tag === "Deliver") {
            assertWhole(output)
            const who = whoOf(output.source.topic, output.producerName, output.uuid)
            // Nack only without limits. With limits, later duplicates are already acknowledged, and a message that is
            // evicted on every redelivery would have needed them.
            if (nack && config.maxPendingChunkedMessages === 0 && config.maxPendingChunkBytes === 0) {
              nack = false
              continue
            }
            arrived.add(who)
            for (const entry of [...output.entries, ...output.stale]) backlog.delete(entryIndex.get(id(entry))!)
            const { producerName, uuid } = output
            perform({ _tag: "Acknowledged", topic: source.topic, producerName, uuid })
          }
        }
      }
      let at = 0
      for (const { a, kind } of arrivals) {
        now += 3
        // Skip acknowledged entries, which the session would drop.
        while (kind === "next" && at < topic.length && !backlog.has(at)) at++
        if (kind === "next" && at < topic.length) perform({ ...topic[at++], now })
        else if (kind === "skip") at++
        else if (kind === "any" && backlog.size > 0) perform({ ...topic[[...backlog][a % backlog.size]], now })
        else if (kind === "sweep") perform({ _tag: "Sweep", topic: source.topic, now: now + a * 20 })
        else if (kind === "epoch") perform({ _tag: "Epoch", topic: source.topic })
        else if (kind === "stalled") perform({ _tag: "Stalled", topic: source.topic, before: now - a })
        else nack = true
      }
      nack = false
      // From here on the broker delivers all unacknowledged entries in order, once per round.
      for (let round = 0; round < 20 && backlog.size > 0; round++) {
        now += 1e6
        perform({ _tag: "Sweep", topic: source.topic, now })
        for (const index of [...backlog]) if (backlog.has(index)) perform({ ...topic[index], now })
      }
      const left = [...backlog].map((index) => whoOf(source.topic, topic[index].producerName, topic[index].uuid))
      assert.deepStrictEqual(left, [])
      assert.deepStrictEqual([...arrived].sort(), [...new Set(sends.map(({ who }) => who))].sort())
    },
    options
  )
})

/** Builds a topic with interleaved messages and broken-off attempts. Every message has a final, complete attempt. */
const writeHonestly = (sends: ReadonlyArray<typeof Send.Type>): Array<Chunk> => {
  const topic: Array<Chunk> = []
  /** For each message: the first chunk without a receipt, and the next chunk to write. */
  const progress = new Map<number, { acked: number; next: number }>()
  const write = (who: number): void => {
    const at = progress.get(who)!
    topic.push(chunkOf(who, cutOf(who), at.next++, topic.length, 0))
  }
  for (const { acked, broken, chunks, who } of sends) {
    const at = progress.get(who) ?? { acked: 0, next: 0 }
    progress.set(who, at)
    const count = countOf(who)
    for (let i = 0; i < chunks && at.next < count; i++) write(who)
    if (broken) {
      at.acked = Math.min(at.next, at.acked + acked)
      at.next = at.acked
    }
  }
  for (const who of progress.keys()) while (progress.get(who)!.next < countOf(who)) write(who)
  return topic
}

const cutOf = (who: number): number => cuts[who % cuts.length]
const countOf = (who: number): number => ChunkSplitter.chunkCount(messageOf(who).content.length, cutOf(who))
