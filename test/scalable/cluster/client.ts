/**
 * This client on one of the ways to a secured cluster, with the role `client`.
 */
import { Effect, Layer, Redacted } from "effect"
import { readFileSync } from "node:fs"
import { Auth, NodeTransport, PulsarClient, PulsarError } from "../../../src/index.ts"
import { Transport } from "../../../src/Transport.ts"
import type { Access, WayName } from "../../pulsar/securedCluster.ts"

export const caFileOn = ({ caFile, ways }: Access, way: WayName) =>
  /^(pulsar\+ssl|https):/.test(ways[way].serviceUrl) ? caFile : undefined

export const addressOn = (access: Access, way: WayName) => {
  const { listenerName, serviceUrl } = access.ways[way]
  const caFile = caFileOn(access, way)
  return { serviceUrl, listenerName, tls: caFile === undefined ? undefined : { ca: readFileSync(caFile, "utf8") } }
}

const firewall = (ports: ReadonlyArray<number>) =>
  Layer.effect(
    Transport,
    Transport.useSync((real) =>
      Transport.of({
        connect: (address) =>
          ports.includes(address.port) ?
            real.connect(address)
            : Effect.fail(
              PulsarError.make(
                "connect",
                new PulsarError.ConnectionError({ message: `no route to port ${address.port}` })
              )
            )
      })
    )
  ).pipe(Layer.provide(NodeTransport.layer))

export const clientOn = (access: Access, way: WayName, options?: Partial<PulsarClient.Options>) =>
  PulsarClient.layer({ ...addressOn(access, way), auth: Auth.token(Redacted.make(access.tokens.client)), ...options })
    .pipe(
      Layer.provide(firewall(access.ways[way].ports))
    )
