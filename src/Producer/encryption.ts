/**
 * The data key of one producer, shared by its partitions: what entries are sealed with, until it has to be renewed.
 *
 * A plain class, driven by calls. Sealing never waits. Whether a message may be admitted does: when the data key is too
 * old the next one is asked for, and whoever wanted to admit something is told when there is one, or why there isn't.
 * What was admitted before is sealed with the key that it was admitted under.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import * as Cipher from "../Encryption/cipher.ts"
import * as DataKey from "../Encryption/dataKey.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import * as PulsarError from "../PulsarError.ts"
import type { EncryptionError } from "../PulsarError.ts"
import type { TelemetryEvent } from "../Telemetry.ts"
import type { Sealing } from "./options.ts"

/**
 * Makes the encryption of a producer. Its first data key is made here, so that a producer
 * without its recipients' keys is never made.
 */
export const makePayloadEncryption = Effect.fnUntraced(function*(
  { keyNames, keys, onFailure, renewMillis, timeout }: Sealing,
  topic: string,
  emit: ((event: TelemetryEvent) => void) | undefined
): Effect.fn.Return<PayloadEncryption, PulsarError.PulsarError, Scope.Scope> {
  const clock = yield* Clock.Clock
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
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
    return Effect.logWarning(`${topic}: the data key can't be renewed, ${so}: ${error.message}`)
  }

  return new PayloadEncryption(first, {
    renewMillis,
    onFailure,
    now: () => monotonicMillis(clock),
    renew: (done) => {
      // Never before the caller is done.
      renewing = runFork(Effect.andThen(
        Effect.yieldNow,
        Effect.flatMap(Effect.result(Effect.tapError(make, tell)), (result) => Effect.sync(() => done(result)))
      ))
    }
  })
})

/** After a failure with `onFailure: "send"` it isn't asked again for so long, in milliseconds. */
const pauseMillis = 1000

export interface Sealed extends Cipher.Sealed {
  readonly dataKey: DataKey.DataKey
}

/** Told when messages can be admitted again; with an error, what waited has to fail. */
export type Admission = (error: EncryptionError | undefined) => void

export interface PayloadEncryptionDeps {
  readonly renewMillis: number
  readonly onFailure: "fail" | "send"
  /** Milliseconds that only grow. */
  readonly now: () => number
  /** Makes a new data key. Calls back once, never before it has returned. */
  readonly renew: (done: (result: Result.Result<DataKey.DataKey, EncryptionError>) => void) => void
}

export class PayloadEncryption {
  private readonly deps: PayloadEncryptionDeps
  /** Undefined: what is admitted now goes in plain text. */
  dataKey: DataKey.DataKey | undefined
  /** The bytes that an entry grows by, at most, whichever of the data keys so far it is sealed with. */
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

  /** Whether messages may be admitted now. If not, `admission` is called once. */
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

  /** Seals a payload with a data key of this sealer, under an IV of its own. */
  seal(dataKey: DataKey.DataKey, payload: Uint8Array): Sealed {
    this.count++
    return { ...Cipher.seal(dataKey.key, payload), dataKey }
  }
}

/** The payload that was sealed here. */
export const unseal = ({ dataKey, iv, payload }: Sealed): Uint8Array => {
  const plain = Cipher.open(dataKey.key, iv, payload)
  if (plain._tag === "Failure") throw new Error(plain.failure)
  return plain.success
}
