/**
 * A real Pulsar cluster on loopback: ZooKeeper, one bookie, two brokers and a proxy. Each is a process of its own; about 3 GB of
 * memory in all, up in half a minute. The brokers can be of Pulsar 5. The other parts are always of the distribution that `broker.ts`
 * fetches. `node scripts/cluster.ts` runs one from a shell.
 */
import { realpathSync } from "node:fs"
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises"
import { connect } from "node:net"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { admin } from "./admin.ts"
import { BrokerProcess, edit, ensureDistribution, environment, quickStart } from "./broker.ts"
import { requireJava, run } from "./cache.ts"
import { freePort } from "./ports.ts"
import { ensureJars, javaArguments, startTimeoutMs } from "./versions.ts"

export interface ClusterBroker {
  readonly serviceUrl: string
  readonly adminUrl: string
  readonly alive: boolean
  /** SIGKILL. */
  kill(): Promise<void>
  /** Starts it again, with the same ports. */
  start(): Promise<void>
}

export interface Cluster {
  readonly name: string
  readonly brokers: readonly [ClusterBroker, ClusterBroker]
  /** Both brokers in one service URL. */
  readonly serviceUrl: string
  readonly proxy: { readonly serviceUrl: string }
  readonly dir: string
  stop(): Promise<void>
}

type Settings = Readonly<Record<string, string>>

export interface ClusterOptions {
  /** The brokers' version, if it is not the distribution's. */
  readonly version?: "5.0.2" | undefined
  /** The superuser's token, where the settings ask for one. */
  readonly token?: string | undefined
  /** Ports that the settings use. */
  readonly taken?: ReadonlySet<number> | undefined
  /** More settings of broker 0 or 1, which has this port for clients. */
  readonly brokerSettings?: ((index: number, port: number) => Settings) | undefined
  readonly proxySettings?: Settings | undefined
  /** Where data and logs go, and stay. By default a temporary folder, which is removed by `stop`. */
  readonly dataDir?: string | undefined
  /** Settings of both brokers' `broker.conf`. */
  readonly settings?: Settings | undefined
}

const listens = (port: number): Promise<boolean> =>
  new Promise((done) => {
    const socket = connect({ host: "127.0.0.1", port })
    socket.once("connect", () => {
      socket.destroy()
      done(true)
    })
    socket.once("error", () => done(false))
  })

export const startCluster = async (options: ClusterOptions = {}): Promise<Cluster> => {
  const java = await requireJava()
  const home = await ensureDistribution()
  const temporary = options.dataDir === undefined
  const dir = options.dataDir === undefined
    ? await mkdtemp(join(realpathSync(tmpdir()), "effect-pulsar-cluster-"))
    : resolve(options.dataDir)
  const timeoutMs = startTimeoutMs
  const answers = (adminUrl: string, path: string) =>
    admin(adminUrl, options.token, "5 seconds").request("GET", path).then(() => true, () => false)
  const jars = options.version && await ensureJars(options.version)
  /** A command of `bin/pulsar`, or its main class in the brokers' own version. */
  const commandLine = (command: string, main: ReadonlyArray<string> | undefined, own: string, memory: string) =>
    jars && main
      ? [java, ...javaArguments(jars, own, `${memory} ${quickStart} -Dlog4j2.level=info`), ...main]
      : [join(home, "bin", "pulsar"), command]
  const taken = new Set(options.taken)
  const port = async () => {
    const free = await freePort(taken)
    taken.add(free)
    return free
  }
  const processes: Array<BrokerProcess> = []

  /** A part of the cluster: its configuration, its process, how to see that it is ready. */
  const part = async (
    name: string,
    conf: { readonly file: string; readonly variable: string; readonly settings: Settings; readonly main?: string },
    memory: string,
    isReady: () => Promise<boolean>
  ) => {
    const own = join(dir, name)
    await mkdir(join(own, "tmp"), { recursive: true })
    const configuration = join(own, conf.file)
    const defaults = jars && conf.main ? "" : await readFile(join(home, "conf", conf.file), "utf8")
    await writeFile(configuration, edit(defaults, conf.settings))
    const main = conf.main === undefined ? undefined : [conf.main, "-c", configuration]
    const [command, ...args] = commandLine(name.replace(/-.*/, ""), main, own, memory)
    const process_ = new BrokerProcess(undefined, join(own, "log"), false)
    processes.push(process_)
    const start = async () => {
      process_.spawn(command, args, {
        ...environment(home, own, memory),
        BOOKIE_MEM: memory,
        [conf.variable]: configuration
      })
      await process_.ready(name, isReady, Date.now() + timeoutMs)
    }
    await start()
    return { process: process_, start }
  }

  const stop = async () => {
    // Behind the others first: brokers that lose their bookie take their time to go.
    for (const process_ of [...processes].reverse()) await process_.end("SIGKILL")
    for (const process_ of processes) await process_.removeData()
    if (temporary) await rm(dir, { recursive: true, force: true, maxRetries: 3 })
  }

  try {
    const name = "chaos"
    const [zk, metrics, bookie, bookieHttp] = [await port(), await port(), await port(), await port()]
    const ports = [0, 1].map(async () => ({ broker: await port(), web: await port() }))
    const [a, b] = [await ports[0], await ports[1]]
    const [proxy, proxyWeb] = [await port(), await port()]
    const store = `zk:127.0.0.1:${zk}`
    await part(
      "zookeeper",
      {
        file: "zookeeper.conf",
        variable: "PULSAR_ZK_CONF",
        settings: {
          "dataDir": join(dir, "zookeeper", "data"),
          "clientPort": String(zk),
          "clientPortAddress": "127.0.0.1",
          "metricsProvider.httpHost": "127.0.0.1",
          "admin.enableServer": "false",
          "metricsProvider.httpPort": String(metrics)
        }
      },
      "-Xms64m -Xmx256m",
      () => listens(zk)
    )
    const serviceUrl = `pulsar://127.0.0.1:${a.broker},127.0.0.1:${b.broker}`
    const [command, ...args] = commandLine(
      "initialize-cluster-metadata",
      ["org.apache.pulsar.PulsarClusterMetadataSetup"],
      dir,
      "-Xmx256m"
    )
    await run(command, [
      ...args,
      ...["--cluster", name],
      ...["--metadata-store", store],
      ...["--configuration-metadata-store", store],
      ...["--web-service-url", `http://127.0.0.1:${a.web},127.0.0.1:${b.web}`],
      ...["--broker-service-url", serviceUrl]
    ], { env: environment(home, dir, "-Xmx256m"), timeoutMs })
    await part(
      "bookie",
      {
        file: "bookkeeper.conf",
        variable: "PULSAR_BOOKKEEPER_CONF",
        settings: {
          journalDirectory: join(dir, "bookie", "journal"),
          ledgerDirectories: join(dir, "bookie", "ledgers"),
          metadataServiceUri: `zk+hierarchical://127.0.0.1:${zk}/ledgers`,
          bookiePort: String(bookie),
          prometheusStatsHttpPort: String(bookieHttp),
          advertisedAddress: "127.0.0.1",
          prometheusStatsHttpAddress: "127.0.0.1",
          listeningInterface: process.platform === "darwin" ? "lo0" : "lo",
          allowLoopback: "true",
          diskUsageThreshold: "0.99",
          diskUsageWarnThreshold: "0.98"
        }
      },
      "-Xms256m -Xmx512m -XX:MaxDirectMemorySize=512m",
      () => listens(bookie)
    )
    const broker = async (index: number, ports: { readonly broker: number; readonly web: number }) => {
      const adminUrl = `http://127.0.0.1:${ports.web}`
      const { process, start } = await part(
        `broker-${index}`,
        {
          file: "broker.conf",
          variable: "PULSAR_BROKER_CONF",
          main: "org.apache.pulsar.PulsarBrokerStarter",
          settings: {
            metadataStoreUrl: store,
            configurationMetadataStoreUrl: store,
            clusterName: name,
            brokerServicePort: String(ports.broker),
            webServicePort: String(ports.web),
            bindAddress: "127.0.0.1",
            advertisedAddress: "127.0.0.1",
            managedLedgerDefaultEnsembleSize: "1",
            managedLedgerDefaultWriteQuorum: "1",
            managedLedgerDefaultAckQuorum: "1",
            // Of a broker that was killed the others learn when its session in the store ends.
            metadataStoreSessionTimeoutMillis: "6000",
            zooKeeperSessionTimeoutMillis: "6000",
            ...options.settings,
            ...options.brokerSettings?.(index, ports.broker)
          }
        },
        "-Xms384m -Xmx768m -XX:MaxDirectMemorySize=768m",
        async () =>
          await answers(adminUrl, "namespaces/public/default") &&
          await answers(adminUrl, "brokers/health")
      )
      return {
        serviceUrl: `pulsar://127.0.0.1:${ports.broker}`,
        adminUrl,
        get alive() {
          return process.alive
        },
        kill: () => process.end("SIGKILL"),
        start
      }
    }
    const brokers = [await broker(0, a), await broker(1, b)] as const
    await part(
      "proxy",
      {
        file: "proxy.conf",
        variable: "PULSAR_PROXY_CONF",
        settings: {
          metadataStoreUrl: store,
          configurationMetadataStoreUrl: store,
          clusterName: name,
          // By default a proxy reaches port 6650 only, and no address of its own machine.
          brokerProxyAllowedTargetPorts: "*",
          brokerProxyAllowedIPAddresses: "*",
          servicePort: String(proxy),
          webServicePort: String(proxyWeb),
          bindAddress: "127.0.0.1",
          advertisedAddress: "127.0.0.1",
          ...options.proxySettings
        }
      },
      "-Xms128m -Xmx256m -XX:MaxDirectMemorySize=256m",
      () => listens(proxyWeb)
    )
    return { name, brokers, serviceUrl, proxy: { serviceUrl: `pulsar://127.0.0.1:${proxy}` }, dir, stop }
  } catch (error) {
    await stop()
    throw error
  }
}
