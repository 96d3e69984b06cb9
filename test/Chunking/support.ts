/**
 * Helpers for the chunk assembly tests: messages with known bytes, a consumer without a network, and a fingerprint of
 * outputs.
 */
import { assert } from "@effect/vitest"
import * as HashMap from "effect/HashMap"
import * as ChunkSplitter from "../../src/Chunking/chunkSplitter.ts"
import type { ConsumerChunkEvent, ConsumerSource } from "../../src/Chunking/chunkTelemetry.ts"
import { isOpen } from "../../src/Chunking/internal/assemblyState.ts"
import { type Assembly, isRead } from "../../src/Chunking/internal/partialMessage.ts"
import * as Slots from "../../src/Chunking/internal/slots.ts"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import type { EntryId } from "../../src/MessageId.ts"
import * as EntrySet from "../../src/MessageId/entrySet.ts"

export const source: ConsumerSource = {
  topic: "persistent://public/default/t-partition-2",
  baseTopic: "persistent://public/default/t",
  partition: 2,
  subscriptionName: "s",
  consumerId: 7
}

export const policies = ["redeliver", "ack", "deadLetter", "handOver"] as const

export const text = (bytes: ReadonlyArray<Uint8Array>): string => Buffer.concat(bytes).toString()

export const id = (entry: EntryId): string => `${entry.ledgerId}:${entry.entryId}`

/** Pseudo-random bytes seeded by a name, so that a mix of two messages is detected. */
export const contentOf = (name: string, length: number): Uint8Array => {
  let seed = 17
  for (const letter of name) seed = (seed * 31 + letter.charCodeAt(0)) >>> 0
  return Uint8Array.from({ length }, (_, i) => (seed = (seed * 1103515245 + 12345 + i) >>> 0) >>> 16)
}

/** One chunk of `content`, cut into pieces of `chunkSize`. */
export const piece = (content: Uint8Array, chunkSize: number, index: number): Uint8Array => {
  const { end, start } = ChunkSplitter.chunkRange(index, content.length, chunkSize)
  return content.subarray(start, end)
}

/** Serializes reducer outputs, so that they can be compared as text. */
export const fingerprint = (outputs: ReadonlyArray<ChunkAssembly.Output<unknown>>): string =>
  JSON.stringify(
    outputs,
    (_, value) =>
      typeof value === "bigint" ? `${value}n` : value instanceof Uint8Array ? Buffer.from(value).toString("hex") : value
  )

/** The messages under assembly, on all topics. */
export const pendingOf = <M>(state: ChunkAssembly.State<M>): Array<Assembly<M>> =>
  Array.from(HashMap.values(state.topics)).flatMap(({ pending }) => Array.from(HashMap.values(pending)))

/** All entries that the state holds, stale duplicates included. */
export const heldEntries = (state: ChunkAssembly.State<unknown>): Array<string> => {
  const held: Array<string> = []
  for (const assembly of pendingOf(state)) {
    Slots.forEach(assembly.slots, (chunk) => held.push(id(chunk.entry)))
    for (const entry of EntrySet.toArray(assembly.stale)) held.push(id(entry))
  }
  return held
}

/** Asserts that the state's byte and chunk counts match the chunks that it holds. */
export const assertSums = (state: ChunkAssembly.State<unknown>): void => {
  const wrong: Array<string> = []
  let bytes = 0
  for (const assembly of pendingOf(state)) {
    let held = 0
    let payload = 0
    let count = 0
    Slots.forEach(assembly.slots, (chunk, index) => {
      if (chunk.chunkId !== index) wrong.push("a chunk is in another's slot")
      held += chunk.heldBytes
      payload += chunk.payload.length
      count++
    })
    // The payloads of chunks that the application has read are freed.
    const isRight = isRead(assembly) ? assembly.payloadBytes >= payload : assembly.payloadBytes === payload
    if (assembly.heldBytes !== held || !isRight || assembly.slots.count !== count) {
      wrong.push(`sums of ${assembly.uuid}`)
    }
    if (assembly.payloadBytes > assembly.totalSize || count >= assembly.numChunks) {
      wrong.push(`${assembly.uuid} is over`)
    }
    bytes += held
  }
  if (ChunkAssembly.pendingBytes(state) !== bytes) wrong.push("bytes")
  if (wrong.length > 0) assert.fail(wrong.join(", "))
}

export interface ChunkInput {
  readonly payload?: string
  readonly totalSize?: number
  readonly producerName?: string
  readonly entry?: EntryId
  readonly publishTime?: number
  readonly checksum?: number | undefined
  readonly batchSize?: number
  readonly isPlain?: boolean
  readonly isStored?: boolean
  readonly redeliveryCount?: number
  readonly heldBytes?: number
  readonly topic?: string
}

/**
 * Drives the reducer like a consumer, without a network. Each call such as `chunk("u0", 0, 3)` is one entry, numbered
 * from 0 in ledger 1. A chunk's payload is `chunk-<uuid>-<chunkId>|` by default.
 */
export class Consumer {
  readonly step: ReturnType<typeof ChunkAssembly.step>
  state: ChunkAssembly.State<string> = ChunkAssembly.initial
  now = 0
  chunks = 0
  /** All returned permits, whether returned at once or with a message. */
  permits = 0
  readonly delivered: Array<ChunkAssembly.Deliver<string>> = []
  readonly incomplete: Array<ChunkAssembly.Incomplete<string>> = []
  readonly acked: Array<string> = []
  readonly askedAgain: Array<string> = []
  readonly events: Array<ConsumerChunkEvent> = []
  /** The emitted chunks of streamed messages, by stream id. */
  readonly flows = new Map<number, ReadonlyArray<ChunkAssembly.Chunk<string>>>()
  readonly ended: Array<ChunkAssembly.FlowEnd<string>> = []
  readonly lost: Array<ChunkAssembly.FlowLost> = []
  /** The outputs of the last event. */
  outputs: ReadonlyArray<ChunkAssembly.Output<string>> = []
  private nextEntry = 0n
  private readonly log: Array<ChunkAssembly.Chunk<string>> = []

  constructor(config: Partial<ChunkAssembly.Config> = {}) {
    this.step = ChunkAssembly.step({
      ...ChunkAssembly.defaultConfig,
      waitsForRoom: false,
      keepsExpired: false,
      gathersCopies: true,
      telemetry: true,
      ...config
    })
  }

  /** Feeds a chunk in a new entry. */
  chunk(uuid: string, chunkId: number, numChunks: number, input: ChunkInput = {}): this {
    const payload = Buffer.from(input.payload ?? `chunk-${uuid}-${chunkId}|`)
    const entry = input.entry ?? { ledgerId: 1n, entryId: this.nextEntry++ }
    const chunk: ChunkAssembly.Chunk<string> = {
      _tag: "Chunk",
      source: input.topic === undefined ? source : { ...source, topic: input.topic },
      producerName: input.producerName ?? "p",
      uuid,
      chunkId,
      numChunks,
      totalSize: input.totalSize ?? numChunks * payload.length,
      publishTime: input.publishTime ?? 1000,
      checksum: input.checksum,
      isPlain: input.isPlain ?? true,
      isStored: input.isStored,
      batchSize: input.batchSize ?? 1,
      entry,
      payload,
      heldBytes: input.heldBytes ?? payload.length,
      metadata: `${uuid}/${chunkId}`,
      redeliveryCount: input.redeliveryCount ?? 0,
      now: this.now
    }
    this.log.push(chunk)
    return this.event(chunk)
  }

  /** Redelivers an earlier entry, given by its order of arrival. */
  redeliver(index: number): this {
    const chunk = this.log[index]
    return this.event({ ...chunk, redeliveryCount: chunk.redeliveryCount + 1, now: this.now })
  }

  /** Reads a chunk of the latest streamed message. */
  take(chunkId: number): this {
    const flow = Math.max(...this.flows.keys())
    const { producerName, source: { topic }, uuid } = this.flows.get(flow)![0]
    return this.event({ _tag: "Taken", topic, producerName, uuid, flow, chunkId, now: this.now })
  }

  sweep(now: number): this {
    this.now = now
    return this.event({ _tag: "Sweep", topic: source.topic, now })
  }

  epoch(topic = source.topic): this {
    return this.event({ _tag: "Epoch", topic })
  }

  event(event: ChunkAssembly.Event<string>): this {
    if (event._tag === "Chunk") this.chunks++
    const [state, outputs] = this.step(this.state, event)
    this.state = state
    this.outputs = outputs
    assertSums(state)
    for (const output of outputs) {
      switch (output._tag) {
        case "Deliver": {
          this.delivered.push(output)
          this.permits += output.permits
          break
        }
        case "Incomplete": {
          this.incomplete.push(output)
          break
        }
        case "AckStale": {
          this.acked.push(...output.entries.map(id))
          break
        }
        case "AskAgain": {
          this.askedAgain.push(...output.entries.map(id))
          break
        }
        case "Permits": {
          this.permits += output.permits
          break
        }
        case "Flow": {
          this.permits += output.permits
          this.flows.set(output.flow, [...this.flows.get(output.flow) ?? [], output.chunk])
          break
        }
        case "FlowEnd": {
          this.ended.push(output)
          break
        }
        case "FlowLost": {
          this.lost.push(output)
          break
        }
        case "Emit": {
          this.events.push(output.event)
          break
        }
      }
    }
    return this
  }

  get pending(): number {
    return pendingOf(this.state).filter(isOpen).length
  }

  /** The payloads of the delivered messages, as text. */
  get texts(): Array<string> {
    return this.delivered.map((message) => text(message.payloads))
  }

  get reasons(): Array<string> {
    return this.incomplete.map((message) => message.reason)
  }

  /** The entries that acknowledging this message would cover. */
  acknowledged(message: ChunkAssembly.Parts<unknown>): Array<string> {
    return [...message.stale, ...message.entries].map(id).sort()
  }
}
