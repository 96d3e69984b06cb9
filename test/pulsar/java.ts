/** Finds a Java that is new enough for a broker, also where the system's default is older. */
import { globSync } from "node:fs"
import { join } from "node:path"
import { cacheDir, exec, javaCommand } from "./cache.ts"

/** Where the packages of Linux and macOS install Java. */
const installed = ["/usr/lib/jvm/*/bin/java", "/Library/Java/JavaVirtualMachines/*/Contents/Home/bin/java"]
/** Where `.ci/run` installs one. */
const cached = join(cacheDir(), "openjdk/bin/java")

/** Undefined for a command that doesn't run, or doesn't tell its version. */
const majorVersion = async (command: string): Promise<number | undefined> => {
  const result = await exec(command, ["-version"]).catch(() => undefined)
  const found = result && /version "(?:1\.)?(\d+)/.exec(result.stderr + result.stdout)?.[1]
  return found === undefined ? undefined : Number(found)
}

/** The first `java` of at least this version: that of `JAVA_HOME`, of the `PATH`, or of the system's folder. */
export const findJava = async (major: number): Promise<string> => {
  const older = new Set<number>()
  for (const command of new Set([javaCommand(), "java", ...globSync(installed).sort(), cached])) {
    const version = await majorVersion(command)
    if (version === undefined) continue
    if (version >= major) return command
    older.add(version)
  }
  const found = older.size === 0 ? "no Java was found" : `only Java ${[...older].join(" and ")} was found`
  throw new Error(
    `this broker needs Java ${major} or later, and ${found}: install one, and set JAVA_HOME to its folder`
  )
}
