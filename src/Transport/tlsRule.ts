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

/** Unknown keys are kept, because a custom Transport may read them. */
export const tlsRule: O.Rule<Tls> = {
  allowed: tlsRules.allowed,
  read: (tls, name, warn) => {
    if (tls === true) return {}
    if (Effect.isEffect(tls)) return tls as Tls
    const checked = tlsRules.read(tls, name, warn)
    return checked &&
      { ...tls as TlsOptions, ...checked.allowInsecure !== undefined && { allowInsecure: checked.allowInsecure } }
  }
}
