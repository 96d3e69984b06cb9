/**
 * Decryption in front of a consumer session: encrypted entries come in, decrypted ones go on, in their order.
 *
 * A plain class with mutable fields, driven by calls. With its data key at hand an entry goes on at once. Otherwise it
 * waits, and everything behind it, until the key source has answered or its time is up; its permits stay spent, so the
 * broker sends no more than the window. Data keys are kept: the source is asked once for each. A failure is remembered for
 * a moment only, so that the key that comes later is found, and a backlog doesn't ask for each of its entries.
 *
 * Each chunk is decrypted on its own, before anything is put together. Of a chunked message whose first chunk can't be
 * decrypted none of the others is let through, whatever has become of the key meanwhile: they would be the tail of
 * nothing.
 *
 * Decryption looks into no message: batches and chunks are the entry reader's.
 */
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import * as Result from "effect/Result"
import { createHash } from "node:crypto"
import * as ChunkAssembly from "../../Chunking/reducer.ts"
import * as Cipher from "../../Encryption/cipher.ts"
import * as DataKey from "../../Encryption/dataKey.ts"
import * as EncryptionContext from "../../Encryption/encryptionContext.ts"
import type { ConsumerDecryptionFailed } from "../../Encryption/encryptionTelemetry.ts"
import { Fifo } from "../../internal/fifo.ts"
import type { EntryId } from "../../MessageId.ts"
import {
  type BrokerEntryMetadata,
  type CommandMessage,
  type EncryptionKeys,
  type MessageMetadata,
  pulsar
} from "../../Protocol/PulsarApiGenerated.js"
import { EncryptionError } from "../../PulsarError.ts"
import type { OnDecryptionFailure, Settings } from "../settings.ts"
import type { Acknowledgements } from "./acknowledgements.ts"
import type { SessionBuffer } from "./sessionBuffer.ts"
import type { Subscription } from "./subscription.ts"
import type { RunFork, Timers } from "./timers.ts"

/** An entry whose permits are spent. */
export interface Arrived {
  readonly command: CommandMessage
  readonly entry: EntryId
  readonly metadata: MessageMetadata
  readonly payload: Uint8Array
  readonly brokerEntryMetadata: BrokerEntryMetadata | undefined
  readonly checksum: number | undefined
  readonly cost: number
  /** The entry's weight while it is here, in bytes. */
  readonly weight: number
}

/** The entry reader, as far as entries go back to it. */
interface Reader {
  /** An entry goes on, decrypted or as it came. */
  onEntry(arrived: Arrived): void
  /** An entry isn't handed over, and is wanted again. */
  askAgain(arrived: Arrived): void
}

interface Deps {
  readonly timers: Timers
  readonly runFork: RunFork
  readonly emit: ((event: ConsumerDecryptionFailed) => void) | undefined
  readonly reader: Reader
  readonly acks: Acknowledgements
  readonly subscription: Subscription
  /** The buffer counts the entries that wait here, and offers those that go on after their read. */
  readonly buffer: SessionBuffer
}

interface Failed {
  readonly error: EncryptionError
  readonly until: number
}

/** Data keys that are remembered. A producer has one at a time. */
const maxKnown = 1000
/** A failure counts for so long, in milliseconds. */
export const failureMillis = 1000
/** Data keys that are asked for at the same time. */
const maxAsking = 16
/** Chunked messages that are remembered because their first chunk was not let through. */
const maxBroken = 1000

export class Decryption {
  private readonly settings: Settings
  private readonly deps: Deps
  private readonly waiting = new Fifo<Arrived>()
  /** By the encrypted data key, the one used last at the end. */
  private readonly known = new Map<string, EncryptionContext.Found>()
  private readonly failures = new Map<string, Failed>()
  private readonly asking = new Map<string, Fiber.Fiber<void>>()
  private readonly broken = new Map<string, EncryptionError>()

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
  }

  /** Whether entries wait, and those that come have to wait behind them. */
  get isHolding(): boolean {
    return this.waiting.length > 0
  }

  /** The first entry that waits. */
  get first(): EntryId | undefined {
    return this.waiting.peek()?.entry
  }

  decryptEntry(arrived: Arrived): void {
    const way = this.isHolding ? undefined : this.wayOf(arrived)
    if (way !== undefined) return way()
    this.waiting.push(arrived)
    this.deps.buffer.permits.hold(arrived.weight)
    this.prepare(arrived.metadata.encryptionKeys)
  }

  /** Forgets what waits, and gives it. What is being asked for may still be of use. */
  forgetEpoch(): ReadonlyArray<Arrived> {
    this.broken.clear()
    return this.waiting.clear()
  }

  stop(): void {
    this.waiting.clear()
    for (const fiber of this.asking.values()) fiber.interruptUnsafe()
    this.asking.clear()
  }

  /** How an entry goes on. Undefined when its data key has to be waited for. */
  private wayOf(arrived: Arrived): (() => void) | undefined {
    const { deps } = this
    const { metadata } = arrived
    if (metadata.encryptionKeys.length === 0) return () => deps.reader.onEntry(arrived)
    const { decryption } = this.settings
    if (decryption === undefined) return () => this.letThrough(arrived, undefined)
    const isTail = ChunkAssembly.isChunk(metadata) && metadata.chunkId !== 0
    const broken = isTail ? this.broken.get(messageOf(metadata)) : undefined
    if (broken !== undefined) return () => this.fail(arrived, broken, decryption.onFailure)
    const found = this.find(metadata.encryptionKeys)
    return found && (() => this.open(arrived, found, decryption.onFailure, isTail))
  }

  private open(
    arrived: Arrived,
    found: Result.Result<EncryptionContext.Found, EncryptionError>,
    onFailure: OnDecryptionFailure,
    isTail: boolean
  ): void {
    const { metadata, payload } = arrived
    const plain = Result.flatMap(found, ({ dataKey }) =>
      Result.mapError(
        Cipher.open(dataKey, metadata.encryptionParam, payload),
        (why) => new EncryptionError({ message: `the message can't be decrypted: ${why}`, kind: "payload" })
      ))
    const isHead = !isTail && ChunkAssembly.isChunk(metadata)
    if (Result.isSuccess(plain) && Result.isSuccess(found)) {
      if (isHead) this.broken.delete(messageOf(metadata))
      EncryptionContext.markOpened(metadata, found.success.keys, payload.length)
      this.deps.reader.onEntry({ ...arrived, payload: plain.success })
      this.deps.subscription.recycle(payload)
    } else if (Result.isFailure(plain)) {
      if (isHead) remember(this.broken, messageOf(metadata), plain.failure, maxBroken)
      // What came before it of the same message is decrypted: one half of each would be of no use to anybody.
      this.fail(arrived, plain.failure, isTail && onFailure === "consume" ? "fail" : onFailure)
    }
  }

  private letThrough(arrived: Arrived, error: EncryptionError | undefined): void {
    EncryptionContext.markSealed(arrived.metadata, arrived.payload.length, error)
    this.deps.reader.onEntry(arrived)
  }

  private fail(arrived: Arrived, error: EncryptionError, action: OnDecryptionFailure): void {
    const { deps } = this
    const { command, entry, metadata, payload } = arrived
    deps.emit?.({
      _tag: "ConsumerDecryptionFailed",
      measurements: { size: payload.length, redelivery_count: command.redeliveryCount },
      attributes: {
        topic: this.settings.topic,
        subscription_name: this.settings.subscribe.subscription,
        message_id: `${entry.ledgerId}:${entry.entryId}`,
        key_names: metadata.encryptionKeys.map(({ key }) => key).join(","),
        action,
        error: error.message
      }
    })
    // A key that is missing is told of where it was asked for, once for all that wait for it.
    if (error.kind === "payload") this.warn(`entry ${entry.ledgerId}:${entry.entryId}: ${error.message}`, action)
    if (action === "consume") return this.letThrough(arrived, error)
    if (action === "fail") return deps.reader.askAgain(arrived)
    deps.acks.refuseEntries([entry], pulsar.proto.CommandAck.ValidationError.DecryptionError)
    deps.buffer.permits.giveBack(arrived.cost)
  }

  private warn(message: string, action: OnDecryptionFailure): void {
    this.deps.runFork(Effect.logWarning(`${this.settings.topic}: ${message}; ${outcome[action]}`))
  }

  // ---- data keys -----------------------------------------------------------------------------------------------

  private find(
    keys: ReadonlyArray<EncryptionKeys>
  ): Result.Result<EncryptionContext.Found, EncryptionError> | undefined {
    const id = idOf(keys)
    const found = this.known.get(id)
    if (found !== undefined) {
      this.known.delete(id)
      this.known.set(id, found)
      return Result.succeed(found)
    }
    const failed = this.failures.get(id)
    return failed !== undefined && this.deps.timers.now < failed.until ? Result.fail(failed.error) : undefined
  }

  /** Asks for a data key that isn't known, unless that is done already, or too much of it. */
  private prepare(keys: ReadonlyArray<EncryptionKeys>): void {
    const { decryption } = this.settings
    if (decryption === undefined || keys.length === 0 || this.find(keys) !== undefined) return
    const id = idOf(keys)
    if (this.asking.has(id) || this.asking.size >= maxAsking) return
    const wrapped = EncryptionContext.keysOf(keys)
    const asked = Effect.flatMap(
      Effect.result(DataKey.recover(wrapped, decryption.keys, decryption.timeout)),
      (result) =>
        Effect.sync(() => {
          this.asking.delete(id)
          if (result._tag === "Success") {
            this.failures.delete(id)
            remember(this.known, id, { dataKey: result.success, keys: wrapped }, maxKnown)
          } else {
            this.warn(result.failure.message, decryption.onFailure)
            remember(
              this.failures,
              id,
              { error: result.failure, until: this.deps.timers.now + failureMillis },
              maxKnown
            )
          }
          this.drain()
        })
    )
    // Never before the caller is done.
    this.asking.set(id, this.deps.runFork(Effect.andThen(Effect.yieldNow, asked)))
  }

  private drain(): void {
    for (let next = this.waiting.peek(); next !== undefined; next = this.waiting.peek()) {
      const way = this.wayOf(next)
      if (way === undefined) {
        this.prepare(next.metadata.encryptionKeys)
        break
      }
      this.waiting.shift()
      this.deps.buffer.permits.hold(-next.weight)
      way()
    }
    this.deps.buffer.onReadEnd()
  }
}

const messageOf = ({ producerName, uuid }: MessageMetadata): string => `${producerName} ${uuid}`

const outcome: Record<OnDecryptionFailure, string> = {
  fail: "what needs it is asked for again later",
  discard: "what needs it is acknowledged and lost",
  consume: "what needs it is handed over encrypted"
}

/** Adds to a map that forgets its oldest. */
const remember = <A>(map: Map<string, A>, id: string, value: A, most: number): void => {
  map.delete(id)
  map.set(id, value)
  if (map.size > most) map.delete(map.keys().next().value!)
}

/** One text for one data key and its recipients, of one length, whatever is in their names. */
const idOf = (keys: ReadonlyArray<EncryptionKeys>): string => {
  const hash = createHash("sha256")
  const add = (text: string) => hash.update(`${text.length}:`).update(text)
  for (const { key, metadata, value } of keys) {
    add(key)
    hash.update(`${value.length}:`).update(value).update(`${metadata.length}:`)
    for (const { key, value } of metadata) {
      add(key)
      add(value)
    }
  }
  return hash.digest("base64")
}
