/**
 * The validation rule for the option `tls`.
 */
import * as Effect from "effect/Effect"
import * as O from "../options/rules.ts"
import type { TlsOptions } from "../Transport.ts"

type Tls = TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined

const tlsRules = O.struct<TlsOptions>()({
  ca: O.parsedElsewhere<TlsOptions["ca"]>(),
  cert: O.parsedElsewhere<TlsOptions["cert"]>(),
  key: O.parsedElsewhere<TlsOptions["key"]>(),
  allowInsecure: O.flag,
  serverName: O.text
})

export const tlsRule: O.Rule<Tls> = {
  allowed: tlsRules.allowed,
  read: (tls, name) => tls === true ? {} : Effect.isEffect(tls) ? tls as Tls : tlsRules.read(tls, name)
}
