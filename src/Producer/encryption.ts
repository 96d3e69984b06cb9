/**
 * The data key with which a producer encrypts its entries, shared by all its partitions, and the renewal of that key.
 *
 * When the data key is too old, a new one is requested. New messages stay in the wait queue until their pipeline is
 * notified of the key or of the failure. A message is encrypted with the key that was current when it left that queue,
 * so encrypting itself never waits.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import * as Cipher from "../Encryption/cipher.ts"
import * as DataKey from "../Encryption/dataKey.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import { makeRunFork } from "../internal/runFork.ts"
import type { EncryptionError } from "../PulsarError.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Emit } from "../Telemetry.ts"
import { logWarning } from "../Warnings/log.ts"
import type { EncryptionSettings } from "./options.ts"

/**
 * Creates a producer's encryption, including its first data key. So a missing public key fails the creation of the
 * producer, not its first send.
 */
export const makePayloadEncryption = Effect.fnUntraced(function*(
  { keyNames, keys, onFailure, renewMillis, timeout }: EncryptionSettings,
  topic: string,
  emit: Emit | undefined
): Effect.fn.Return<PayloadEncryption, PulsarError.PulsarError, Scope.Scope> {
  const clock = yield* Clock.Clock
  const runFork = yield* makeRunFork()
  const make = DataKey.make(keyNames, keys, timeout)
  const first = yield* Effect.mapError(make, (error) => PulsarError.make("createProducer", error, topic))
  let renewing: Fiber.Fiber<void> | undefined
  yield* Effect.addFinalizer(() => renewing === undefined ? Effect.void : Fiber.interrupt(renewing))

  const tell = (error: PulsarError.EncryptionError): Effect.Effect<void> => {
    emit?.({
      _tag: "ProducerEncryptionFailed",
      measurements: { keys: keyNames.length },
      attributes: { topic, key_names: keyNames.join(","), action: onFailure, error: error.message }
    })
    const so = onFailure === "fail" ? "what waits to be sent fails" : "messages are sent in plain text"
    return logWarning("data_key_not_renewed", topic, `${topic}: the data key can't be renewed, ${so}: ${error.message}`)
  }

  return new PayloadEncryption(first, {
    renewMillis,
    onFailure,
    now: () => monotonicMillis(clock),
    renew: (done) => {
      // Yield first, so that `done` never runs before `renew` has returned.
      renewing = runFork(
        Effect.andThen(Effect.yieldNow, make.pipe(Effect.tapError(tell), Effect.result, Effect.map(done)))
      )
    }
  })
})

/** After a failed renewal with `onFailure: "send"`, how long messages go in plain text before the next attempt. */
const pauseMillis = 1000

export interface Sealed extends Cipher.Sealed {
  readonly dataKey: DataKey.DataKey
}

/** Called when a data key renewal has finished. With an error, the waiting sends must fail. */
export type Admission = (error: EncryptionError | undefined) => void

export interface PayloadEncryptionDeps {
  readonly renewMillis: number
  readonly onFailure: "fail" | "send"
  /** The monotonic time, in milliseconds. */
  readonly now: () => number
  /** Creates a new data key. It calls `done` once, and never synchronously. */
  readonly renew: (done: (result: Result.Result<DataKey.DataKey, EncryptionError>) => void) => void
}

export class PayloadEncryption {
  private readonly deps: PayloadEncryptionDeps
  /** The current data key. While it is undefined, new messages are sent in plain text. */
  dataKey: DataKey.DataKey | undefined
  /** The most bytes that encryption adds to an entry, over all data keys used so far. */
  overhead: number
  private since: number
  private count = 0
  private isRenewing = false
  private plainUntil = -Infinity
  private readonly waiting = new Set<Admission>()

  constructor(first: DataKey.DataKey, deps: PayloadEncryptionDeps) {
    this.deps = deps
    this.dataKey = first
    this.overhead = first.overhead
    this.since = deps.now()
  }

  /**
   * Whether new messages may leave the wait queue now. If not, the data key is being renewed, and `admission` is called
   * once when the renewal has finished.
   */
  admits(admission: Admission): boolean {
    const now = this.deps.now()
    const isFresh = this.dataKey === undefined
      ? now < this.plainUntil
      : now - this.since < this.deps.renewMillis && this.count < Cipher.maxEntries
    if (isFresh && !this.isRenewing) return true
    this.waiting.add(admission)
    if (!this.isRenewing) {
      this.isRenewing = true
      this.deps.renew((result) => this.onRenewed(result))
    }
    return false
  }

  private onRenewed(result: Result.Result<DataKey.DataKey, EncryptionError>): void {
    this.isRenewing = false
    let error: EncryptionError | undefined
    if (result._tag === "Success") {
      this.dataKey = result.success
      this.overhead = Math.max(this.overhead, result.success.overhead)
      this.since = this.deps.now()
      this.count = 0
    } else if (this.deps.onFailure === "fail") {
      error = result.failure
    } else {
      this.dataKey = undefined
      this.plainUntil = this.deps.now() + pauseMillis
    }
    const waiting = [...this.waiting]
    this.waiting.clear()
    for (const admission of waiting) admission(error)
  }

  /** Encrypts a payload with one of this producer's data keys and a fresh IV. */
  seal(dataKey: DataKey.DataKey, payload: Uint8Array): Sealed {
    this.count++
    const sealed = Cipher.seal(dataKey.key, payload)
    return { iv: sealed.iv, payload: sealed.payload, dataKey }
  }
}

/** Decrypts a payload that this producer has encrypted. */
export const unseal = ({ dataKey, iv, payload }: Sealed): Uint8Array => {
  const plain = Cipher.open(dataKey.key, iv, payload)
  if (plain._tag === "Failure") throw new Error(plain.failure)
  return plain.success
}
