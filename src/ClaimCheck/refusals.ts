/**
 * Tells a store's outage from its refusal of one object, as for a disabled KMS key.
 *
 * Both can have the same error, because a withdrawn right refuses every object. So the evidence is that the store has refused this
 * object several times, and has served another one in between. Refusals of most objects are an outage too, because a cache
 * may still serve a few.
 */
import * as Effect from "effect/Effect"
import * as Predicate from "effect/Predicate"
import { BoundedMap } from "../internal/boundedMap.ts"
import { causesOf } from "../internal/unwrapUnknown.ts"
import { ClaimStoreError, isStoreOutage, type StoreError } from "./errors.ts"
import type { Store } from "./store.ts"

/** After this many refusals, the object is to blame. */
export const refusalsToBlame = 3
/** By how many the refused objects may outnumber the served ones. */
const maxExcess = 10
const maxRemembered = 100_000

const definite =
  /Access ?Denied|Permission ?Denied|Forbidden|KMS\.?(?:InvalidState|NotFound)|KMS.{0,500}disabled|DisabledException|\b(?:EACCES|EPERM|EISDIR|ENOENT|(?:status|code|HTTP) 4(?:03|10))\b/i
/** Some stores throttle with the status 400 or 403. */
const temporary = /timed? ?out|throttl|SlowDown|rate ?limit|quota|too many|\b(?:status|code|HTTP) (?:408|429|5\d\d)\b/i

const signsOf = (error: unknown): string => {
  const { $metadata, code, message, name, response, status, statusCode } = Object(error)
  const statuses = [code, status, statusCode, $metadata?.httpStatusCode, response?.status, response?.statusCode]
  return [error, name, code, message, ...statuses.filter(Predicate.isNumber).map((it) => `status ${it}`)]
    .filter(Predicate.isString).join("\n")
    // The name of a role, an account, a bucket or a folder may contain any word.
    .replace(/[^\s",]+/g, (word) => /[/\\@]|arn:/.test(word) ? "" : word)
}

/** Whether the request has not reached the store. A missing file that isn't the object's may be a socket, or hold credentials. */
const isUnanswered = (error: unknown): boolean => {
  const { code, path, syscall } = Object(error)
  return syscall === "connect" || (code === "ENOENT" && path !== undefined)
}

/** Whether the store has answered with a definite refusal, which may concern one object or all. */
export const isRefusal = (error: unknown): boolean => {
  if (!isStoreOutage(error)) return false
  const signs = causesOf(error).map(signsOf).join("\n")
  return definite.test(signs) && !temporary.test(signs) && !causesOf(error).some(isUnanswered)
}

/** Whether the store keeps refusing this object while it serves others. */
export const isRefusedAlone = (error: unknown): boolean =>
  causesOf(error).some((it) => it instanceof ClaimStoreError && it.servesOthers === true)

type Get = (key: string) => Effect.Effect<Uint8Array | undefined, StoreError>

/** What one store has served and refused. */
class Answers {
  private served = 0
  /** How often the store has served another object than the last one, since the first refusal in `refused`. */
  private othersServed = 0
  private lastServed: string | undefined
  /** For each key: how many of its refusals count, and the value of `served` at the last one. */
  private readonly refused = new BoundedMap<string, { times: number; served: number }>(maxRemembered)

  fetch(key: string, get: Get, isAhead: boolean): ReturnType<Get> {
    const fetch = this.noting(key, get)
    return isAhead ? fetch : Effect.catchIf(fetch, isRefusal, (error) => this.judge(key, error, get))
  }

  private noting(key: string, get: Get): ReturnType<Get> {
    return Effect.map(get(key), (object) => {
      if (object === undefined) return object
      this.served++
      // The store has taken a refusal back, so its other refusals may be temporary too.
      if (this.refused.has(key)) this.refused.clear()
      if (this.refused.size === 0) this.othersServed = 0
      else if (key !== this.lastServed) this.othersServed++
      this.lastServed = key
      return object
    })
  }

  private judge(key: string, error: StoreError, get: Get): Effect.Effect<never, StoreError> {
    return Effect.gen({ self: this }, function*() {
      const record = this.refused.get(key) ?? { times: 0, served: -1 }
      this.refused.set(key, record)
      if (record.times < refusalsToBlame && this.refused.size <= this.othersServed + maxExcess) {
        // On a quiet topic, nothing else would show that the store works.
        if (record.served === this.served && this.lastServed !== undefined && this.lastServed !== key) {
          yield* Effect.ignore(this.noting(this.lastServed, get))
        }
        record.times = record.served === this.served ? 1 : record.times + 1
        record.served = this.served
      }
      if (record.times < refusalsToBlame) return yield* error
      const message = `${error.message}; the store serves other objects`
      return yield* new ClaimStoreError({ key, operation: "get", message, cause: error.cause, servesOthers: true })
    })
  }
}

const answers = new WeakMap<Store, Answers>()

/** Fetches an object with `get`. The error has `servesOthers` once the store's answers show that. The refusal of a fetch ahead is no evidence, because it is repeated. */
export const fetchJudged = (store: Store, key: string, get: Get, isAhead: boolean): ReturnType<Get> => {
  if (!answers.has(store)) answers.set(store, new Answers())
  return answers.get(store)!.fetch(key, get, isAhead)
}
