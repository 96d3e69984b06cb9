/**
 * Other Pulsar clients as programs: the Java client (5.0.2) and the Python one (3.13.0, the C++ core). Both have the
 * command line that `java/Interop.java` describes. What they need is fetched and built on first use, into the cache
 * folder of `test/pulsar/cache.ts`.
 */
import * as Effect from "effect/Effect"
import { spawn } from "node:child_process"
import { createHash } from "node:crypto"
import { readFile } from "node:fs/promises"
import { devNull } from "node:os"
import { delimiter, join } from "node:path"
import { fileURLToPath } from "node:url"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { cached, exec, javaCommand, maven, nettyAccess, requireJava, run } from "../pulsar/cache.ts"
import { ensureJars } from "../pulsar/versions.ts"
import { findPython, needsPython, pythonVersion } from "./python.ts"

/** What `produce` prints of a message. */
export interface ProducedLine {
  readonly index: number
  readonly sha256: string
  readonly size: number
  readonly messageId: string
  /** The id as the client serializes it (`MessageIdData`), in hex. */
  readonly idBytesHex: string
}

/** What `consume` prints of a message. */
export interface ConsumedLine {
  readonly sha256: string
  readonly size: number
  readonly key: string | null
  readonly orderingKey: string | null
  readonly properties: Readonly<Record<string, string>>
  readonly messageId: string
  readonly idBytesHex: string
  readonly redeliveryCount: number
  readonly eventTime: number
  readonly publishTime: number
  readonly producerName: string
  /** `null` of the Python client. */
  readonly sequenceId: number | null
  readonly topic: string
  /** The names of the keys, with commas, of the Java client and a message that came encrypted. */
  readonly encryptedFor?: string
  readonly isEncrypted?: boolean
}

export interface PeerRunOptions {
  /** The program is killed after this time; 120 s by default. */
  readonly timeoutMs?: number | undefined
}

export interface Peer {
  readonly name: "java" | "python"
  readonly version: string
  /** Runs a command line to its end; its lines of JSON. Fails where the program does, with what it said. */
  run(args: ReadonlyArray<string>, options?: PeerRunOptions): Promise<Array<unknown>>
  /** `run(["produce", ...args])` */
  produce(args: ReadonlyArray<string>, options?: PeerRunOptions): Promise<Array<ProducedLine>>
  /** `run(["consume", ...args])` */
  consume(args: ReadonlyArray<string>, options?: PeerRunOptions): Promise<Array<ConsumedLine>>
}

export const javaClientVersion = "5.0.2"
export const pythonClientVersion = "3.13.0"

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url))

/** The Java client; needs a JDK 25 and, the first time, Maven. */
export const javaPeer = async (): Promise<Peer> =>
  makePeer("java", javaClientVersion, javaCommand(), [...await javaArgs(), "Interop"])

/** Runs `java/Schemas.java`; its lines, as fields. */
export const javaSchemas = async (...args: ReadonlyArray<string>): Promise<Array<ReadonlyArray<string>>> => {
  const result = await exec(javaCommand(), [...await javaArgs(), "Schemas", ...args], { timeoutMs: 120_000 })
  if (result.code !== 0) throw new Error(`java ${args.join(" ")} failed (${result.code}): ${result.stderr.trim()}`)
  return result.stdout.split("\n").filter((line) => line !== "").map((line) => line.split("\t"))
}

/** Runs `java/Transactions.java`; its lines, as fields. `optimize` gives the JVM all its compilers, for a measurement. */
export const javaTransactions = async (
  args: ReadonlyArray<string>,
  { optimize = false } = {}
): Promise<Array<ReadonlyArray<string>>> => {
  const options = (await javaArgs()).filter((option) => !(optimize && option.includes("TieredStopAtLevel")))
  const result = await exec(javaCommand(), [...options, "Transactions", ...args], { timeoutMs: 120_000 })
  if (result.code !== 0) throw new Error(`java ${args.join(" ")} failed (${result.code}): ${result.stderr.trim()}`)
  return result.stdout.trim().split("\n").map((line) => line.split("\t"))
}

/** Starts a program of `java/` that talks on its standard input and output. `JAVA_LOG=info` shows the client's log. */
export const spawnJava = async (program: string, ...args: ReadonlyArray<string>) => {
  const log = `-Dorg.slf4j.simpleLogger.defaultLogLevel=${process.env["JAVA_LOG"] ?? "off"}`
  return spawn(javaCommand(), [...await javaArgs(), log, program, ...args], { stdio: ["pipe", "pipe", "inherit"] })
}

/** Compiles programs for the Java v5 client, which is among the jars of Pulsar 5. Gives the arguments of `java` that find them. */
export const javaV5Args = async (...sources: ReadonlyArray<string>): Promise<ReadonlyArray<string>> => {
  await requireJava()
  const jars = join(await ensureJars("5.0.2"), "lib", "*")
  const classes = await cached(`interop-v5-${await hashOf(...sources)}`, async (dir) => {
    await run(javaCommand("javac"), ["-proc:none", "-cp", jars, "-d", dir, ...sources])
  })
  return [
    ...nettyAccess,
    "-Dlog4j2.level=off",
    `-Djava.util.logging.config.file=${devNull}`,
    "-cp",
    classes + delimiter + jars
  ]
}

const javaArgs = async (): Promise<ReadonlyArray<string>> => {
  const sources = ["Interop", "Schemas", "Transactions", "Differential"].map((name) => here(`java/${name}.java`))
  const pom = here("java/pom.xml")
  await requireJava()
  const name = `interop-jar-${javaClientVersion}-${await hashOf(...sources, pom)}`
  const dir = await cached(name, async (dir) => {
    await maven("copy-dependencies", { outputDirectory: join(dir, "lib"), includeScope: "runtime" }, pom)
    await run(javaCommand("javac"), ["-cp", join(dir, "lib", "*"), "-d", join(dir, "classes"), ...sources])
    await run(javaCommand("jar"), ["cf", join(dir, "lib", "interop.jar"), "-C", join(dir, "classes"), "."])
  })
  const args = [
    ...["-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"],
    ...[...nettyAccess, "-Xlog:disable", "-cp", join(dir, "lib", "*")]
  ]
  const archive = await cached(`${name}-classes`, (dir) => archiveClasses(args, join(dir, "classes.jsa")))
  return [...args, `-XX:SharedArchiveFile=${join(archive, "classes.jsa")}`]
}

/** Stores the classes that one run loads, which shortens each of some seventy later starts. Java also runs without the file. */
const archiveClasses = (args: ReadonlyArray<string>, file: string): Promise<void> =>
  Effect.runPromise(Effect.scoped(Effect.gen(function*() {
    const { serviceUrl } = yield* TestBroker.make()
    const produce = ["Interop", "produce", "--url", serviceUrl, "--topic", "t", "--size", "10"]
    yield* Effect.promise(() =>
      exec(javaCommand(), [...args, `-XX:ArchiveClassesAtExit=${file}`, ...produce], { timeoutMs: 120_000 })
    )
  })))

/** The Python client; needs the Python of `.python-version` with venv and, the first time, pip. */
export const pythonPeer = async (): Promise<Peer> => {
  const source = here("python/interop.py")
  const python = findPython()
  if (python === undefined) throw new Error(needsPython)
  const key = createHash("sha256").update(python).digest("hex").slice(0, 8)
  const dir = await cached(`interop-python-${pythonClientVersion}-${pythonVersion}-${key}`, async (dir) => {
    await run(python, ["-m", "venv", dir])
    const pip = ["-m", "pip", "install", "-q", "--disable-pip-version-check", `pulsar-client==${pythonClientVersion}`]
    await run(join(dir, "bin", "python"), pip)
  })
  return makePeer("python", pythonClientVersion, join(dir, "bin", "python"), [source])
}

const makePeer = (
  name: Peer["name"],
  version: string,
  command: string,
  prefix: ReadonlyArray<string>
): Peer => {
  const runPeer = async (args: ReadonlyArray<string>, options: PeerRunOptions = {}): Promise<Array<unknown>> => {
    const result = await exec(command, [...prefix, ...args], { timeoutMs: options.timeoutMs ?? 120_000 })
    if (result.code !== 0) {
      // The stack of a harmless warning would hide the cause.
      const said = result.stderr.trim().split("\n").filter((line) => !line.startsWith("\tat ")).slice(0, 15).join("\n")
      throw new Error(`${name} ${args.join(" ")} failed (${result.code}): ${said}`)
    }
    return result.stdout.split("\n").filter((line) => line !== "").map((line) => JSON.parse(line) as unknown)
  }
  return {
    name,
    version,
    run: runPeer,
    produce: async (args, options) => await runPeer(["produce", ...args], options) as Array<ProducedLine>,
    consume: async (args, options) => await runPeer(["consume", ...args], options) as Array<ConsumedLine>
  }
}

const hashOf = async (...files: ReadonlyArray<string>): Promise<string> => {
  const hash = createHash("sha256")
  for (const file of files) hash.update(await readFile(file)).update("\0")
  return hash.digest("hex").slice(0, 12)
}

/** The payload of message `index` that the Java program makes from a seed; see `java/Interop.java`. */
export const peerPayload = (seed: number, index: number, size: number): Buffer => {
  const bytes = Buffer.allocUnsafe((size + 3) & ~3)
  let x = (Math.imul(seed, 0x9e3779b1) ^ Math.imul(index, 0x85ebca77)) | 0
  if (x === 0) x = 1
  for (let at = 0; at < bytes.length; at += 4) {
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    bytes.writeInt32LE(x, at)
  }
  return bytes.subarray(0, size)
}

/** The payload with `--text`. */
export const peerText = (seed: number, index: number, size: number): Buffer => {
  const lines: Array<string> = []
  for (let n = 0, length = 0; length < size; n++) {
    const line = `seed ${seed} message ${index} line ${n}: the quick brown fox jumps over the lazy dog\n`
    lines.push(line)
    length += line.length
  }
  return Buffer.from(lines.join(""), "latin1").subarray(0, size)
}
