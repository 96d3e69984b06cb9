/**
 * Validation rules for the options that say how to reach a cluster.
 */
import * as Effect from "effect/Effect"
import type { Auth } from "../Auth.ts"
import type { Cluster } from "../Clusters.ts"
import * as O from "../internal/options.ts"
import type { TlsOptions } from "../Transport.ts"

export const authRule = O.shaped<Auth>(
  "a value of the module Auth, such as Auth.token(...)",
  (auth) => Effect.isEffect(auth.data)
)

const tlsRules = O.struct<TlsOptions>()({
  ca: O.parsedElsewhere<TlsOptions["ca"]>(),
  cert: O.parsedElsewhere<TlsOptions["cert"]>(),
  key: O.parsedElsewhere<TlsOptions["key"]>(),
  allowInsecure: O.flag,
  serverName: O.text
})

/** Validates the `tls` option. Unknown keys are kept, because a custom Transport may read them. */
const tlsRule: O.Rule<Cluster["tls"]> = {
  allowed: tlsRules.allowed,
  read: (tls, name, warn) => {
    if (tls === true) return {}
    if (Effect.isEffect(tls)) return tls as Cluster["tls"]
    const checked = tlsRules.read(tls, name, warn)
    return checked &&
      { ...tls as TlsOptions, ...checked.allowInsecure !== undefined && { allowInsecure: checked.allowInsecure } }
  }
}

export const clusterFields = {
  serviceUrl: O.parsedElsewhere<string>(),
  auth: authRule,
  tls: tlsRule,
  listenerName: O.text
}

export const clusterRules = O.struct<Cluster>()(clusterFields)
