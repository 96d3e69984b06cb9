/**
 * Builds the drivers and the stub broker. A peer whose tools are missing is left out, with a line that says so.
 */
import { cpSync, globSync, mkdirSync, rmSync } from "node:fs"
import { basename, delimiter, join, resolve } from "node:path"
import { javaV5Args } from "../test/interop/peers.ts"
import { javaCommand, maven, nettyAccess, run } from "../test/pulsar/cache.ts"
import { installNodePeers } from "./nodePeers.ts"
import type { Client, Command } from "./table.ts"

const root = join(import.meta.dirname, "..")
export const buildFolder = join(root, ".cache/bench")

type Driver = "bytes" | "service" | "scale" | "worker" | "overlap" | "replicas" | "latency" | "isolation"

const javaClasses: Record<Driver, string> = {
  bytes: "Bytes",
  service: "Service",
  scale: "Scale",
  latency: "Latency",
  worker: "Worker",
  overlap: "Overlap",
  replicas: "Replicas",
  isolation: "Isolation"
}

export interface Clients {
  /** Java first, because the other rows are compared with it. */
  readonly peers: (driver: Driver) => ReadonlyArray<Client>
  /** The typed service on a scalable topic, if Java is there. Built on demand, because it needs the jars of Pulsar 5. */
  readonly javaV5: () => Promise<ReadonlyArray<Client>>
  /** This checkout, and those that are measured beside it. With a `label`, the others' names follow it. */
  readonly own: (driver: Driver | "servicePromises" | "bytesPromises", label?: string) => ReadonlyArray<Client>
  /** The byte workloads with the Node addon, if it loads. Installed on demand. */
  readonly addon: () => Promise<Command | undefined>
  /** A program that does the work without a client. */
  readonly floor: (driver: "chunks" | "keyed" | "service" | "scale") => Command
  readonly stubBroker: string | undefined
}

export interface Settings {
  readonly clients: Clients
  /** Chooses workloads by their names. */
  readonly only: RegExp
  /** Keeps the rows whose labels `--clients` matches. */
  readonly choose: <Row extends { readonly label: string }>(rows: ReadonlyArray<Row>) => ReadonlyArray<Row>
  readonly rounds: number
  /** Whether a row and those of the other checkouts share one core at the same time. */
  readonly together: boolean
  /** A factor for the counts of messages. */
  readonly scale: number
  readonly maxPending: number
}

export const optional = async <A>(name: string, build: () => Promise<A>): Promise<A | undefined> => {
  try {
    return await build()
  } catch (error) {
    console.error(`${name} is left out: ${(error as Error).message}`)
    return undefined
  }
}

/** `Blocks.java` reads the CPU time of the compiler's threads, so none of them may end. */
const jvm = [javaCommand(), "-XX:-UseDynamicNumberOfCompilerThreads"]

const buildJava = async (): Promise<Command> => {
  const [jars, classes] = [join(buildFolder, "java/lib"), join(buildFolder, "java/classes")]
  const pom = join(root, "bench/drivers/java/pom.xml")
  // The jars of another version would stay on the class path.
  rmSync(jars, { recursive: true, force: true })
  await maven("copy-dependencies", { outputDirectory: jars, includeScope: "runtime" }, pom)
  const sources = globSync(join(root, "bench/drivers/java/*.java"))
  await run(javaCommand("javac"), ["-proc:none", "-cp", join(jars, "*"), "-d", classes, ...sources])
  return [
    ...jvm,
    ...nettyAccess,
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
    "-cp",
    classes + delimiter + join(jars, "*")
  ]
}

const buildGo = async (folder: string): Promise<string> => {
  const program = join(buildFolder, basename(folder))
  await run("go", ["build", "-C", join(root, "bench", folder), "-o", program, "."])
  return program
}

/** `checkouts` must be built. Each gets a copy of the drivers, so that `effect-pulsar` names its own code. `prefix` goes in front of their commands. */
export const buildClients = async (checkouts: ReadonlyArray<string>, prefix: Command = []): Promise<Clients> => {
  mkdirSync(buildFolder, { recursive: true })
  await run("npm", ["run", "-s", "bench:build"], { cwd: root })
  const drivers = join(buildFolder, "drivers")
  const others = checkouts.map((checkout) => {
    const copy = resolve(checkout, ".cache/bench/drivers")
    cpSync(drivers, copy, { recursive: true })
    return { name: basename(checkout), folder: copy }
  })
  const java = await optional("Java", buildJava)
  const go = await optional("Go", () => buildGo("drivers/go"))
  return {
    peers: (driver) => [
      ...java === undefined ? [] : [{ label: "Java", command: [...java, javaClasses[driver]] }],
      ...go === undefined || driver !== "bytes" ? [] : [{ label: "Go", command: [go] }]
    ],
    javaV5: async () => {
      const sources = ["Blocks", "Orders", "v5/ScalableService"].map((name) =>
        join(root, `bench/drivers/java/${name}.java`)
      )
      const args = await optional("Java v5", () => javaV5Args(...sources))
      return args === undefined ? [] : [{ label: "Java", command: [...jvm, ...args, "ScalableService"] }]
    },
    own: (driver, label) => {
      const node = [...prefix, process.execPath, ...driver === "scale" ? ["--expose-gc"] : []]
      const twin = label ?? "effect-pulsar"
      return [
        { label: twin, twin, command: [...node, join(drivers, `${driver}.js`)] },
        ...others.map(({ folder, name }) => ({
          label: label === undefined ? name : `${label}, ${name}`,
          twin,
          command: [...node, join(folder, `${driver}.js`)]
        }))
      ]
    },
    addon: () => optional("The addon", async () => [...(await installNodePeers()).node, join(drivers, "addon.js")]),
    floor: (driver) => [process.execPath, join(drivers, `${driver}Floor.js`)],
    stubBroker: await optional("The stub broker", () => buildGo("stub-broker"))
  }
}
