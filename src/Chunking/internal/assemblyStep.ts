/**
 * One call of the reducer on one topic: the state as it is so far, and the outputs. An `AssemblyStep` decides nothing. It changes only
 * its own fields, never a state or an assembly.
 */
import * as HashMap from "effect/HashMap"
import type { EntryId } from "../../MessageId.ts"
import * as EntrySet from "../../MessageId/entrySet.ts"
import { type ConsumerChunkEvent, consumerEvent, type ConsumerSource, type DiscardReason } from "../chunkTelemetry.ts"
import type { AskAgain, Chunk, Config, FlowLost, Output } from "../model.ts"
import { isParked } from "./assemblyState.ts"
import * as Memory from "./lruMap.ts"
import {
  ageOf,
  allEntriesOf,
  assembliesOf,
  type Assembly,
  byProgress,
  find,
  type OfTopic,
  ofTopic,
  open,
  type Past,
  type State
} from "./partialMessage.ts"

/**
 * The memory allowance per completed message that the reducer remembers, counted in ranges of consecutive entry ids.
 * Most messages need one range. If the average exceeds this allowance, the oldest messages are forgotten early.
 */
const runsPerMessage = 16

/**
 * Estimates the memory that the record of a remembered message takes, to limit the total. One unit stands for a range
 * of consecutive entry ids, or for sixteen checksums.
 */
export const weightOf = ({ asked, finished }: Past): number =>
  (finished === undefined ? 0 : finished.known.runs.length + (finished.checksums.length >> 4)) +
  (asked?.seen.runs.length ?? 0)

export class AssemblyStep<M> implements OfTopic<M> {
  readonly config: Config
  readonly outputs: Array<Output<M>>
  pending: OfTopic<M>["pending"]
  parked: OfTopic<M>["parked"]
  past: OfTopic<M>["past"]
  turn: number
  private readonly topic: string
  private readonly sums: { -readonly [name in keyof State<M>]: State<M>[name] }

  constructor(config: Config, state: State<M>, topic: string, outputs: Array<Output<M>>) {
    const { parked, past, pending } = ofTopic(state, topic)
    this.config = config
    this.topic = topic
    this.outputs = outputs
    this.pending = pending
    this.parked = parked
    this.past = past
    this.sums = { ...state }
    this.turn = state.turn
  }

  /** The state after this step. */
  end(): State<M> {
    const { parked, past, pending, sums, topic, turn } = this
    return { ...sums, topics: HashMap.set(sums.topics, topic, { pending, parked, past }), turn }
  }

  // ---- the state -----------------------------------------------------------------------------------------------

  held(key: string): Assembly<M> | undefined {
    return find(this, key)
  }

  byProgress(): Array<Assembly<M>> {
    return byProgress(assembliesOf(this))
  }

  open(key: string, chunk: Chunk<M>, asked?: Past["asked"]): Assembly<M> {
    return open(this.config, key, chunk, ++this.turn, asked)
  }

  /** Adds or replaces a message. */
  put(assembly: Assembly<M>): void {
    const before = this.held(assembly.key)
    if (before?.state === assembly.state) this.count(before, -1)
    else this.drop(assembly.key)
    this.count(assembly, 1)
    if (isParked(assembly)) this.parked = HashMap.set(this.parked, assembly.key, assembly)
    else this.pending = HashMap.set(this.pending, assembly.key, assembly)
  }

  drop(key: string): void {
    const assembly = this.held(key)
    if (assembly === undefined) return
    this.count(assembly, -1)
    if (isParked(assembly)) this.parked = HashMap.remove(this.parked, key)
    else this.pending = HashMap.remove(this.pending, key)
  }

  private count(assembly: Assembly<M>, sign: 1 | -1): void {
    const { sums } = this
    if (assembly.state === "assembling") sums.reservedBytes += sign * assembly.totalSize
    if (!isParked(assembly)) return void (sums.bytes += sign * assembly.heldBytes)
    sums.parkedBytes += sign * assembly.heldBytes
    sums.idBytes += sign * assembly.idBytes
  }

  recall(key: string): Past | undefined {
    return Memory.get(this.past, key)
  }

  remember(key: string, past: Past): void {
    const size = this.config.rememberedMessages
    this.past = Memory.put(this.past, { size, weight: size * runsPerMessage }, key, past, weightOf(past))
  }

  // ---- the outputs ---------------------------------------------------------------------------------------------

  acknowledge(assembly: Assembly<M>): void {
    this.drop(assembly.key)
    const entries = EntrySet.toArray(allEntriesOf(assembly))
    if (entries.length > 0) this.outputs.push({ _tag: "AckStale", source: assembly.source, entries })
  }

  lost({ flow, source }: Assembly<M>, reason: FlowLost["reason"]): void {
    // Report the loss of a streamed message only if a chunk of it was emitted. Otherwise the application never saw it.
    if (flow !== undefined && flow.out > 0) this.outputs.push({ _tag: "FlowLost", source, flow: flow.id, reason })
  }

  requestRedelivery(
    source: ConsumerSource,
    entries: ReadonlyArray<EntryId>,
    when: AskAgain["when"],
    redeliveryCount: number
  ): void {
    this.outputs.push({ _tag: "AskAgain", source, entries, when, redeliveryCount })
  }

  received({ chunkId, numChunks, source, uuid }: Chunk<M>): void {
    this.emit("ConsumerChunkReceived", source, uuid, { chunk_id: chunkId, num_chunks: numChunks })
  }

  expired(assembly: Assembly<M>, now: number): void {
    const { numChunks, slots, source, uuid } = assembly
    const measurements = { age_ms: ageOf(assembly, now), received_chunks: slots.count, num_chunks: numChunks }
    this.emit("ConsumerChunkExpired", source, uuid, measurements, "expired")
  }

  late({ numChunks, source, uuid }: Chunk<M>): void {
    this.emit("ConsumerChunkDiscarded", source, uuid, { received_chunks: 1, num_chunks: numChunks }, "late")
  }

  discarded({ numChunks, slots, source, uuid }: Assembly<M>, reason: DiscardReason): void {
    this.emit("ConsumerChunkDiscarded", source, uuid, { received_chunks: slots.count, num_chunks: numChunks }, reason)
  }

  private emit<Tag extends ConsumerChunkEvent["_tag"]>(...event: Parameters<typeof consumerEvent<Tag>>): void {
    if (this.config.telemetry) this.outputs.push({ _tag: "Emit", event: consumerEvent<Tag>(...event) })
  }
}
