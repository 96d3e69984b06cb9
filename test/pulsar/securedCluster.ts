/**
 * A cluster of Pulsar 5.0.2 as companies run it: TLS, tokens, an advertised listener, a proxy, transactions, and no automatic
 * creation of topics.
 */
import { randomBytes } from "node:crypto"
import { mkdtemp, rm, writeFile } from "node:fs/promises"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { makeTokens, tokenSettings } from "./broker.ts"
import { type Cluster, startCluster } from "./cluster.ts"
import { freePort } from "./ports.ts"
import { startProxy5 } from "./proxy5.ts"
import { makeTlsFiles } from "./tls.ts"

/** One way for a client to the cluster. */
export interface Way {
  readonly serviceUrl: string
  readonly listenerName?: string
  /** The ports that a client on this way can reach. Tests refuse it all others, as a firewall would. */
  readonly ports: ReadonlyArray<number>
}

export type WayName = "plain" | "tls" | "listener" | "proxy" | "proxy4" | "http" | "https"

/** All that a client needs. It can be written as JSON. */
export interface Access {
  readonly ways: Readonly<Record<WayName, Way>>
  readonly adminUrls: ReadonlyArray<string>
  readonly caFile: string
  /** By role. `admin` is the superuser, and `client` has no rights yet. */
  readonly tokens: Readonly<Record<"admin" | "client", string>>
}

export interface SecuredCluster extends Cluster {
  readonly access: Access
}

const urlOf = (scheme: string, ...ports: ReadonlyArray<number>) =>
  `${scheme}://${ports.map((port) => `127.0.0.1:${port}`).join()}`

export const startSecuredCluster = async (dataDir?: string): Promise<SecuredCluster> => {
  await using cleanUp = new AsyncDisposableStack()
  const keys = cleanUp.adopt(
    await mkdtemp(join(tmpdir(), "effect-pulsar-keys-")),
    (dir) => rm(dir, { recursive: true })
  )
  const tls = await makeTlsFiles(keys)
  const secret = randomBytes(32)
  const tokens = makeTokens(secret)
  await writeFile(join(keys, "token.key"), secret, { mode: 0o600 })
  const taken = new Set<number>()
  while (taken.size < 7) taken.add(await freePort(taken))
  const [inner, outer, web, [proxy4]] = [0, 2, 4, 6].map((at) => [...taken].slice(at, at + 2))
  const secured = {
    ...tokenSettings(join(keys, "token.key"), tokens),
    tlsCertificateFilePath: tls.serverCertFile,
    tlsKeyFilePath: tls.serverKeyFile,
    tlsTrustCertsFilePath: tls.caFile,
    brokerClientTrustCertsFilePath: tls.caFile
  }
  const cluster = await startCluster({
    version: "5.0.2",
    dataDir,
    taken,
    token: tokens.admin,
    settings: {
      ...secured,
      superUserRoles: "admin,proxy",
      proxyRoles: "proxy",
      internalListenerName: "inner",
      allowAutoTopicCreation: "false",
      transactionCoordinatorEnabled: "true",
      // A broker whose session ends on a busy machine gets enough time to renew it.
      metadataStoreSessionTimeoutMillis: "10000",
      zooKeeperSessionTimeoutMillis: "10000"
    },
    brokerSettings: (i, port) => ({
      brokerServicePortTls: String(inner[i]),
      webServicePortTls: String(web[i]),
      bindAddresses: `outer:${urlOf("pulsar+ssl", outer[i])}`,
      advertisedListeners: [
        `inner:${urlOf("pulsar", port)}`,
        `inner:${urlOf("pulsar+ssl", inner[i])}`,
        `outer:${urlOf("pulsar+ssl", outer[i])}`
      ].join()
    }),
    proxySettings: {
      ...secured,
      authorizationEnabled: "false",
      forwardAuthorizationCredentials: "true",
      brokerClientAuthenticationParameters: `token:${tokens.sign("proxy")}`,
      servicePortTls: String(proxy4),
      tlsEnabledWithBroker: "true",
      // With it, the proxy passes the TLS records of a broker on to a plain connection.
      proxyZeroCopyModeEnabled: "false"
    }
  })
  cleanUp.defer(cluster.stop)
  const { brokers } = cluster
  const proxy = await startProxy5(cluster.proxy.serviceUrl, tls, () => inner.filter((_, i) => brokers[i].alive))
  cleanUp.defer(proxy.close)
  const portsOf = (url: "serviceUrl" | "adminUrl") => brokers.map((broker) => Number(new URL(broker[url]).port))
  const way = (scheme: string, ports: ReadonlyArray<number>, more: ReadonlyArray<number> = []): Way => ({
    serviceUrl: urlOf(scheme, ...ports),
    ports: [...ports, ...more]
  })
  const running = cleanUp.move()
  return {
    ...cluster,
    stop: () => running.disposeAsync(),
    access: {
      ways: {
        plain: way("pulsar", portsOf("serviceUrl")),
        tls: way("pulsar+ssl", inner),
        listener: { ...way("pulsar+ssl", outer), listenerName: "outer" },
        proxy: way("pulsar+ssl", [proxy.port]),
        proxy4: way("pulsar+ssl", [proxy4]),
        http: way("http", portsOf("adminUrl"), portsOf("serviceUrl")),
        https: way("https", web, inner)
      },
      adminUrls: brokers.map(({ adminUrl }) => adminUrl),
      caFile: tls.caFile,
      tokens: { admin: tokens.admin, client: tokens.client }
    }
  }
}
