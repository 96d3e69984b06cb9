/**
 * Decrypts a session's entries, in their order of arrival. Mutable, one per session.
 *
 * An entry whose data key is cached passes at once. Otherwise it waits, with all later entries, until the key source
 * answers or times out. Waiting entries keep their permits, which limits how many the broker sends. A failed key
 * request is cached briefly, so a backlog doesn't repeat it per entry, and a key added later is still found.
 *
 * Each chunk is decrypted separately, before assembly. If the first chunk of a message fails, its other chunks fail
 * too, even if the key has become available.
 *
 * Where the subscription keeps an order, an entry with a key that fails is queued *sealed*, so that an ordered loop can hold that key. Each take
 * tries it again.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Result from "effect/Result"
import { createHash } from "node:crypto"
import * as ChunkAssembly from "../../../Chunking/reducer.ts"
import * as Cipher from "../../../Encryption/cipher.ts"
import * as DataKey from "../../../Encryption/dataKey.ts"
import * as EncryptionContext from "../../../Encryption/encryptionContext.ts"
import { BoundedMap } from "../../../internal/boundedMap.ts"
import { Fifo } from "../../../internal/fifo.ts"
import type { Envelope } from "../../../Message.ts"
import type { EntryId } from "../../../MessageId.ts"
import type { Entry } from "../../../Protocol/frame.ts"
import { type EncryptionKeys, type MessageMetadata, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import { EncryptionError } from "../../../PulsarError.ts"
import { fateOn } from "../../errors.ts"
import type { Arrived, DeliveredEntry } from "../../messages/deliveredEntry.ts"
import { hasKey } from "../../messages/messageKeys.ts"
import type { OnDecryptionFailure } from "../../settings.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"

export interface DecryptionDeps {
  /** `onEntry` gets each entry, decrypted or unchanged. The others get one that could not be decrypted. */
  readonly reader: Record<"onEntry" | "redeliverLater" | "onSealedChunk", (arrived: Arrived) => void>
  readonly ackSender: AckSender
  /** Counts the bytes of waiting entries, and queues the messages that are decrypted after their socket read. */
  readonly buffer: SessionBuffer
}

interface Failed {
  readonly error: EncryptionError
  readonly until: number
}

/** The most data keys to cache. A producer uses one at a time. */
const maxKnown = 1000
const maxAsking = 16
/** The most chunked messages to remember whose first chunk could not be decrypted. */
const maxBroken = 1000

export class Decryption extends SessionComponent<DecryptionDeps> {
  private readonly waiting = new Fifo<Arrived>()
  /** The decrypted data keys, by the hash of their encrypted form. */
  private readonly known = new BoundedMap<string, EncryptionContext.Found>(maxKnown)
  private readonly failures = new BoundedMap<string, Failed>(maxKnown)
  private latest: { readonly keys: ReadonlyArray<EncryptionKeys>; readonly id: string } | undefined
  private readonly asking = new Map<string, Fiber.Fiber<void>>()
  private readonly broken = new BoundedMap<string, EncryptionError>(maxBroken)
  /** How many pauses `awaitKey` has made for each sealed message. They are no attempts, because no handler has had it. */
  private readonly pauses = new WeakMap<DeliveredEntry, number>()

  /** Whether entries wait for a data key, so that new entries must queue after them. */
  get awaitsKey(): boolean {
    return this.waiting.length > 0
  }

  get first(): EntryId | undefined {
    return this.waiting.peek()?.entry
  }

  decryptEntry(arrived: Arrived): void {
    const action = this.awaitsKey ? undefined : this.actionFor(arrived)
    if (action !== undefined) return action()
    this.waiting.push(arrived)
    this.deps.buffer.permits.charge(arrived.weight)
    this.requestKey(arrived.metadata.encryptionKeys)
  }

  /**
   * Drops and returns the entries that wait for a data key, because the broker redelivers them. Running key requests
   * continue, as their results stay useful.
   */
  forgetEpoch(): ReadonlyArray<Arrived> {
    this.broken.clear()
    return this.waiting.clear()
  }

  /** Decrypts an entry that was read beside the subscription, and so need not wait for earlier ones. */
  decryptApart({ metadata, payload }: Entry): Effect.Effect<Uint8Array | undefined> {
    const { decryption } = this.settings
    if (decryption === undefined) return Effect.undefined
    const id = idOf(metadata.encryptionKeys)
    const keys = EncryptionContext.keysOf(metadata.encryptionKeys)
    const known = this.known.use(id)
    return Effect.match(
      known ? Effect.succeed(known.dataKey) : DataKey.recover(keys, decryption.keys, decryption.timeout),
      {
        onFailure: () => undefined,
        onSuccess: (dataKey) => {
          this.known.set(id, { dataKey, keys })
          return Result.getOrUndefined(Cipher.open(dataKey, metadata.encryptionParam, payload))
        }
      }
    )
  }

  stop(): void {
    this.waiting.clear()
    for (const fiber of this.asking.values()) fiber.interruptUnsafe()
    this.asking.clear()
  }

  /** Returns the function that processes an entry. Undefined while the entry's data key is pending. */
  private actionFor(arrived: Arrived): (() => void) | undefined {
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
    const plain = found._tag === "Failure"
      ? found
      : Cipher.open(found.success.dataKey, metadata.encryptionParam, payload)
    const isHead = !isTail && ChunkAssembly.isChunk(metadata)
    if (plain._tag === "Success" && found._tag === "Success") {
      if (isHead) this.broken.delete(messageOf(metadata))
      EncryptionContext.markOpened(metadata, found.success.keys, payload.length)
      this.deps.reader.onEntry({ ...arrived, payload: plain.success })
      this.deps.subscription.recycle(payload)
    } else if (plain._tag === "Failure") {
      const error = typeof plain.failure === "string"
        ? new EncryptionError({ message: `the message can't be decrypted: ${plain.failure}`, kind: "payload" })
        : plain.failure
      if (isHead) this.broken.set(messageOf(metadata), error)
      // Never queue a later chunk still encrypted, even with `onFailure: "consume"`. The message's earlier chunks are
      // decrypted, and the mix would be useless.
      this.fail(arrived, error, isTail && onFailure === "consume" ? "fail" : onFailure, !isTail)
    }
  }

  private letThrough(arrived: Arrived, error: EncryptionError | undefined): void {
    EncryptionContext.markSealed(arrived.metadata, arrived.payload.length, error)
    this.deps.reader.onEntry(arrived)
  }

  private fail(arrived: Arrived, error: EncryptionError, action: OnDecryptionFailure, maySeal = true): void {
    const { deps } = this
    const { command, entry, metadata, payload } = arrived
    deps.consumer.emit?.({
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
    // Log only a payload that fails to decrypt. A missing key is logged once by `requestKey`, and not for each entry.
    if (error.kind === "payload") {
      this.report(`entry ${entry.ledgerId}:${entry.entryId}: ${error.message}`, action)
    }
    if (action === "consume") return this.letThrough(arrived, error)
    if (action === "fail") {
      return maySeal && this.mayHoldKeys && hasKey(metadata)
        ? this.seal(arrived, error)
        : deps.reader.redeliverLater(arrived)
    }
    deps.ackSender.refuseEntries([entry], pulsar.proto.CommandAck.ValidationError.DecryptionError)
    deps.buffer.permits.giveBack(arrived.cost)
  }

  private seal(arrived: Arrived, error: EncryptionError): void {
    if (!this.settings.streaming || !ChunkAssembly.isChunk(arrived.metadata)) return this.letThrough(arrived, error)
    EncryptionContext.markSealed(arrived.metadata, arrived.payload.length, error)
    this.deps.reader.onSealedChunk(arrived)
  }

  private get mayHoldKeys(): boolean {
    const { isPersistent, subscribe: { keySharedMeta, subType } } = this.settings
    return isPersistent && this.deps.position.reader === undefined &&
      subType !== pulsar.proto.CommandSubscribe.SubType.Shared && keySharedMeta?.allowOutOfOrderDelivery !== true
  }

  // ---- sealed messages -----------------------------------------------------------------------------------------

  /** Decrypts a sealed message in place, if its data key is known by now. Returns whether the application may get the message. */
  unseal(message: Envelope): boolean {
    const { decryption } = this.settings
    const opened = isOneMessage(message) ? this.openFirstEntry(message) : undefined
    if (opened === undefined) return decryption === undefined || decryption.onFailure === "consume"
    EncryptionContext.markOpened(message.received.metadata[0], opened.keys, message.payload!.length)
    Object.assign(message, { payload: opened.plain, checksum: undefined, entrySum: undefined })
    return true
  }

  /**
   * Asks again for a sealed message's data key, and pauses if that doesn't help. Gives undefined if the message can be
   * decrypted now, and is a batch or has chunks. Those must arrive again.
   */
  awaitKey<M extends Envelope>(message: M): Effect.Effect<M | undefined> {
    return Effect.gen({ self: this }, function*() {
      const keys = message.received.metadata[0].encryptionKeys
      this.requestKey(keys)
      const asking = this.asking.get(idOf(keys))
      if (asking !== undefined) yield* Fiber.await(asking)
      if (this.openFirstEntry(message) !== undefined) return isOneMessage(message) ? message : undefined
      // With `"consume"` the message fails as undecodable, and so has its pause already.
      if (this.settings.decryption!.onFailure === "consume") return message
      const count = this.pauses.get(message.received) ?? 0
      this.pauses.set(message.received, count + 1)
      yield* Effect.sleep(Math.max(DataKey.failureMillis, this.settings.retryDelayOf(count)))
      return message
    })
  }

  private openFirstEntry({ encryption, payload, received: { metadata: [metadata] } }: Envelope) {
    const found = this.known.use(idOf(metadata.encryptionKeys))
    if (found === undefined || payload === null) return undefined
    const plain = Cipher.open(found.dataKey, metadata.encryptionParam, payload.subarray(0, encryption!.parts[0].size))
    return Result.isSuccess(plain) ? { keys: found.keys, plain: plain.success } : undefined
  }

  private report(message: string, action: OnDecryptionFailure): void {
    const fate = action === "fail" ? fateOn(this.settings) : outcome[action]
    const holding = action === "fail" && this.mayHoldKeys
      ? "; in an ordered loop they hold their keys, and consumer.heldKeys has their ids"
      : ""
    this.warn("decryption_failed", `${message}; the affected messages ${fate}${holding}`)
  }

  // ---- data keys -----------------------------------------------------------------------------------------------

  private find(
    keys: ReadonlyArray<EncryptionKeys>
  ): Result.Result<EncryptionContext.Found, EncryptionError> | undefined {
    // Consecutive entries mostly have the same data key, and comparing costs far less than hashing.
    if (this.latest === undefined || !areSame(this.latest.keys, keys)) {
      this.latest = { keys, id: idOf(keys) }
      this.known.use(this.latest.id)
    }
    const { id } = this.latest
    const found = this.known.get(id)
    if (found !== undefined) return Result.succeed(found)
    const failed = this.failures.get(id)
    return failed !== undefined && this.deps.timers.now < failed.until ? Result.fail(failed.error) : undefined
  }

  private requestKey(keys: ReadonlyArray<EncryptionKeys>): void {
    const { decryption } = this.settings
    if (decryption === undefined || keys.length === 0 || this.find(keys) !== undefined) return
    const id = idOf(keys)
    if (this.asking.has(id) || this.asking.size >= maxAsking) return
    const wrapped = EncryptionContext.keysOf(keys)
    const asked = Effect.map(Effect.result(DataKey.recover(wrapped, decryption.keys, decryption.timeout)), (result) => {
      this.asking.delete(id)
      if (result._tag === "Success") {
        this.failures.delete(id)
        this.known.set(id, { dataKey: result.success, keys: wrapped })
      } else {
        this.report(result.failure.message, decryption.onFailure)
        this.failures.set(id, { error: result.failure, until: this.deps.timers.now + DataKey.failureMillis })
      }
      this.drain()
    })
    // Yield first, so that the key request can't finish before it is registered in `asking`.
    this.asking.set(id, this.deps.runFork(Effect.andThen(Effect.yieldNow, asked)))
  }

  private drain(): void {
    for (let next = this.waiting.peek(); next !== undefined; next = this.waiting.peek()) {
      const action = this.actionFor(next)
      if (action === undefined) {
        this.requestKey(next.metadata.encryptionKeys)
        break
      }
      this.waiting.shift()
      this.deps.buffer.permits.charge(-next.weight)
      action()
    }
    this.deps.buffer.onReadEnd()
  }
}

const isOneMessage = ({ received: { chunk, metadata } }: Envelope): boolean =>
  chunk === undefined && !Object.hasOwn(metadata[0], "numMessagesInBatch")

const messageOf = ({ producerName, uuid }: MessageMetadata): string => `${producerName} ${uuid}`

const outcome: Record<Exclude<OnDecryptionFailure, "fail">, string> = {
  discard: "are acknowledged and lost",
  consume: "are delivered encrypted"
}

/** Whether `idOf` gives the same for both. */
const areSame = (a: ReadonlyArray<EncryptionKeys>, b: ReadonlyArray<EncryptionKeys>): boolean =>
  a === b || (
    a.length === b.length &&
    a.every(({ key, metadata, value }, i) =>
      key === b[i].key && Buffer.compare(value, b[i].value) === 0 && metadata.length === b[i].metadata.length &&
      metadata.every((pair, k) => pair.key === b[i].metadata[k].key && pair.value === b[i].metadata[k].value)
    )
  )

/**
 * A fixed-length cache key for an encrypted data key and its recipients. Length prefixes keep different names from
 * colliding.
 */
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
