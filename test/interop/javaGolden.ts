/**
 * Builds and runs `java/Golden.java`. One process serves many commands, because a JVM takes seconds to start.
 */
import { spawn } from "node:child_process"
import { createHash } from "node:crypto"
import { chmodSync, globSync, readFileSync } from "node:fs"
import { createInterface } from "node:readline"
import { cached, javaCommand, maven, requireJava, run } from "../pulsar/cache.ts"

const protobufVersion = "3.25.5"

const build = async (): Promise<string> => {
  const [source, pom] = ["Golden.java", "pom.xml"].map((name) => `${import.meta.dirname}/java/${name}`)
  const folder = `${import.meta.dirname}/../fixtures/schemas`
  const protos = globSync("*.proto", { cwd: folder }).sort()
  const hash = createHash("sha256")
  for (const file of [source, pom, ...protos.map((name) => `${folder}/${name}`)]) hash.update(readFileSync(file))
  await requireJava()
  return cached(`interop-java-golden-${hash.digest("hex").slice(0, 12)}`, async (dir) => {
    const platform = `${process.platform === "darwin" ? "osx" : "linux"}-${
      process.arch === "arm64" ? "aarch_64" : "x86_64"
    }`
    const outputDirectory = `${dir}/lib`
    await maven("copy-dependencies", { outputDirectory, includeScope: "runtime" }, pom)
    for (const name of [`protobuf-java:${protobufVersion}`, `protoc:${protobufVersion}:exe:${platform}`]) {
      await maven("copy", { outputDirectory, artifact: `com.google.protobuf:${name}` })
    }
    const [protoc] = globSync(`${dir}/lib/protoc-*`)
    chmodSync(protoc, 0o755)
    await run(javaCommand("jar"), ["xf", `lib/protobuf-java-${protobufVersion}.jar`, "google"], { cwd: dir })
    await run(protoc, ["-I.", `-I${dir}`, `--java_out=${dir}`, ...protos], { cwd: folder })
    await run(javaCommand("javac"), [
      "-cp",
      `${dir}/lib/*`,
      "-d",
      `${dir}/classes`,
      source,
      ...globSync(`${dir}/*/*.java`)
    ])
  })
}

/** The default flags start fast, and leave out the optimizing compiler. */
export const startJavaGolden = async (serviceUrl: string, flags = ["-XX:TieredStopAtLevel=1"]) => {
  const dir = await build()
  const child = spawn(javaCommand(), [
    ...[
      "-Xmx1g",
      "-XX:+UseSerialGC",
      "-Dfile.encoding=UTF-8",
      "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
      ...flags
    ],
    ...["-cp", `${dir}/classes:${dir}/lib/*`, "Golden", serviceUrl]
  ], { stdio: ["pipe", "pipe", "inherit"] })
  const calls: Array<PromiseWithResolvers<Array<string>>> = []
  createInterface(child.stdout).on("line", (line) => {
    const [id, outcome, ...fields] = line.split("\t")
    if (outcome === "ok") calls[Number(id)].resolve(fields)
    else calls[Number(id)]?.reject(new Error(fields[0]))
  })
  child.on("close", (code) => calls.forEach(({ reject }) => reject(new Error(`Java ended with ${code}`))))
  return {
    call: (...fields: ReadonlyArray<string | number | boolean>): Promise<Array<string>> => {
      const id = calls.push(Promise.withResolvers()) - 1
      child.stdin.write(`${[id, ...fields].join("\t")}\n`)
      return calls[id].promise
    },
    stop: () => void child.stdin.end()
  }
}
