/**
 * The admin client of the Effect API, from plain options.
 */
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Core from "../PulsarAdmin.ts"
import { type Cluster, toEffectCluster } from "./clusters.ts"

/** How to reach the admin API. It takes neither `auth` nor `tls` from a client. */
export interface AdminOptions extends Omit<Core.Options, "auth">, Pick<Cluster, "auth" | "tls"> {}

export const adminLayer = ({ auth, tls, ...rest }: AdminOptions) =>
  Layer.unwrap(Effect.map(
    toEffectCluster({ auth, tls }),
    ({ auth, tls }) => Layer.provide(Core.layer({ ...rest, auth }), Core.layerHttpClient({ tls }))
  ))
