/**
 * One OAuth 2 token for all connections. Connections that need a new token at the same time share one request. A token
 * is renewed before it expires, and stays in use while the issuer fails or doesn't respond.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { PulsarError } from "../PulsarError.ts"
import { logWarning } from "../Warnings/log.ts"
import type { IssuedToken } from "./issuer.ts"

type Token = IssuedToken["token"]

/** A token is renewed this long before it expires, or a tenth of its lifetime before if that is longer. */
const earlyMillis = 10_000
/** How long a connection waits for a token renewal before it uses the old token, if that is still valid. */
const patienceMillis = 1000

interface Renewal {
  readonly fiber: Fiber.Fiber<Token, PulsarError>
  readonly since: number
  waiters: number
}

export const makeTokenCache = (fetchToken: Effect.Effect<IssuedToken, PulsarError>): {
  readonly data: Effect.Effect<Token, PulsarError>
  readonly forget: (token: Token) => boolean
} => {
  /**
   * The cached token, with its renewal and expiry times. They are wall-clock times, which advance while the machine
   * sleeps.
   */
  let kept: { readonly token: Token; readonly renewAt: number; readonly endsAt: number } | undefined
  let renewal: Renewal | undefined
  /** Tokens that came from the cache. If a broker refuses one of them, a fresh token may help. */
  const reused = new WeakSet<Token>()

  const reuse = (token: Token): Token => (reused.add(token), token)

  const renew = (now: number) =>
    Effect.map(fetchToken, ({ lifeMillis, token }) => {
      const endsAt = now + lifeMillis
      kept = { token, endsAt, renewAt: endsAt - Math.max(earlyMillis, lifeMillis / 10) }
      return token
    }).pipe(Effect.tapError(({ reason }) =>
      kept !== undefined && now < kept.endsAt
        ? logWarning(
          "oauth2_not_renewed",
          undefined,
          `the OAuth 2 token could not be renewed, and is used until it ends: ${reason.message}`
        )
        : Effect.void
    ))

  const livingTokenOr = (otherwise: Effect.Effect<Token, PulsarError>) =>
    Effect.flatMap(
      Clock.currentTimeMillis,
      (now) => kept !== undefined && now < kept.endsAt ? Effect.succeed(reuse(kept.token)) : otherwise
    )

  const awaitRenewal = (joined: Renewal, now: number) => {
    joined.waiters++
    return Effect.raceFirst(
      Effect.catch(Fiber.join(joined.fiber), (error) => livingTokenOr(Effect.fail(error))),
      Effect.andThen(Effect.sleep(Math.max(0, joined.since + patienceMillis - now)), livingTokenOr(Effect.never))
    ).pipe(Effect.onInterrupt(() =>
      Effect.sync(() => {
        // Cancel the token request when no connection waits for it any more. It may hang, and the next connection must
        // not join it.
        if (--joined.waiters > 0) return
        if (renewal === joined) renewal = undefined
        joined.fiber.interruptUnsafe()
      })
    ))
  }

  return {
    data: Effect.gen(function*() {
      const context = yield* Effect.context<never>()
      const now = yield* Clock.currentTimeMillis
      if (kept !== undefined && now < kept.renewAt) return reuse(kept.token)
      if (renewal === undefined || renewal.fiber.pollUnsafe() !== undefined) {
        renewal = { fiber: Effect.runForkWith(context)(renew(now)), since: now, waiters: 0 }
      }
      return yield* awaitRenewal(renewal, now)
    }),
    forget: (token) => {
      if (kept?.token === token) kept = undefined
      // A retry may help if the rejected token came from the cache, or if another connection has since fetched a new
      // one.
      return reused.has(token) || kept !== undefined
    }
  }
}
