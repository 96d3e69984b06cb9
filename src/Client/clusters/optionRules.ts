/**
 * Validation rules for the options that say how to reach a cluster.
 */
import * as Effect from "effect/Effect"
import type { Auth } from "../../Auth.ts"
import type { Cluster } from "../../Clusters.ts"
import * as O from "../../options/rules.ts"
import { tlsRule } from "../../Transport/tlsRule.ts"

export const authRule = O.shaped<Auth>(
  "a value of the module Auth, such as Auth.token(...)",
  (auth) => Effect.isEffect(auth.data)
)

export const clusterFields = {
  serviceUrl: O.parsedElsewhere<string>(),
  auth: authRule,
  tls: tlsRule,
  listenerName: O.name
}

export const clusterRules = O.struct<Cluster>()(clusterFields)
