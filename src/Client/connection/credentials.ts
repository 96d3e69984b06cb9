/**
 * The credentials of one connection, and their renewal when the broker rejects them or sends a challenge. A credential
 * supplier is user code: it runs detached, and each of its failures becomes an `AuthenticationError`. The secret is
 * only ever written to the socket.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Redacted from "effect/Redacted"
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"
import type * as Auth from "../../Auth.ts"
import { runDetached } from "../../internal/runDetached.ts"
import * as PulsarError from "../../PulsarError.ts"

/** The credential fields of CONNECT and AUTH_RESPONSE. */
export interface Shown {
  readonly authMethodName: string
  readonly authData?: Uint8Array
}

/** Writes a JSON text as `JSON.stringify` would, because servers differ in what they escape. Any other text stays. */
const withUsualEscapes = (text: string): string =>
  text.includes("\\") ? Result.getOrElse(Result.try(() => JSON.stringify(JSON.parse(text))), () => text) : text

export class Credentials {
  private readonly auth: Auth.Auth
  /** The credentials that were last sent to the broker. */
  private last: Redacted.Redacted<Uint8Array> | undefined
  private isRenewing = false

  constructor(auth: Auth.Auth) {
    this.auth = auth
  }

  /** Loads the credentials from their supplier. It runs for every connection and every challenge. */
  readonly show: Effect.Effect<Shown, PulsarError.PulsarError> = Effect.suspend(() => {
    const { data, method } = this.auth
    return Effect.map(
      // Treat a supplier's defect or self-interruption as a failure to load the credentials.
      Effect.catchCauseIf(runDetached(data), (cause) => !Cause.hasFails(cause), (cause) =>
        Effect.fail(PulsarError.make(
          "connect",
          new PulsarError.AuthenticationError({ message: "could not load the credentials", cause })
        ))),
      (data) => {
        this.last = data
        return { authMethodName: method, ...(data === undefined ? undefined : { authData: Redacted.value(data) }) }
      }
    )
  })

  /**
   * Loads fresh credentials for a challenge. Returns undefined while a renewal is running, whose response covers this
   * challenge too.
   */
  renew(): Effect.Effect<Shown, PulsarError.PulsarError> | undefined {
    if (this.isRenewing) return undefined
    this.isRenewing = true
    this.forget()
    return Effect.ensuring(
      this.show,
      Effect.sync(() => {
        this.isRenewing = false
      })
    )
  }

  /** Removes the credentials from a server's words. A gateway or a broker's plugin may quote those that it refuses. */
  hideIn(text: string): string {
    const sent = Buffer.from(this.last === undefined ? [] : Redacted.value(this.last))
    const password = this.auth.method === "basic" ? sent.toString("utf8", sent.indexOf(":") + 1) : ""
    // A very short secret would match parts of ordinary words.
    const forms = [sent.toString("base64"), sent.toString(), password].filter(({ length }) => length >= 8)
    return forms.flatMap((form) => [form, JSON.stringify(form).slice(1, -1)])
      .reduce((rest, form) => rest.replaceAll(form, "<redacted>"), withUsualEscapes(text))
  }

  /**
   * Enriches the broker's authentication error: marks cached credentials as outdated, or adds a hint about a likely
   * mistake.
   */
  refused(reason: PulsarError.Reason): PulsarError.Reason {
    if (reason._tag !== "AuthenticationError") return reason
    const { message } = reason
    if (this.forget()) return new PulsarError.AuthenticationError({ message, outdated: true })
    const hint = this.hint()
    return hint === undefined ? reason : new PulsarError.AuthenticationError({ message: `${message}; ${hint}` })
  }

  /**
   * Guesses the configuration mistake behind rejected credentials. This is not checked before connecting, because a
   * broker without authentication accepts any credentials.
   */
  private hint(): string | undefined {
    if (this.auth.method === "none") return "the client has no credentials, set its option auth"
    if (this.auth.method !== "token" || this.last === undefined) return undefined
    const token = new TextDecoder().decode(Redacted.value(this.last))
    if (token === "") return "the token in the option auth is empty"
    return /^(?:file:|[.~]*\/|[a-z]:\\)/i.test(token)
      ? "the token in the option auth looks like the name of a file; Auth.tokenFile reads one"
      : undefined
  }

  private forget(): boolean {
    return this.last !== undefined && this.auth.forget?.(this.last) === true
  }
}
