/**
 * Writes the samples of stored data that `test/fixtures/stored` lacks, each with its release's own build from git's history.
 * Run it after you add a release to `test/released/history.ts`, or a format to `test/stored/formats`. It needs PostgreSQL.
 *
 *     npx node scripts/samples.ts
 *
 * It never replaces a sample. One that equals an earlier sample only adds its release to that one.
 */
import { Effect, References } from "effect"
import { execFile, execFileSync } from "node:child_process"
import { existsSync } from "node:fs"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { promisify } from "node:util"
import { type Release, releases, unpack } from "../test/released/history.ts"
import { subjects } from "../test/stored/formats.ts"
import { type Build, readSamples, stringify, writersOf, writeSamples } from "../test/stored/sample.ts"

const root = join(import.meta.dirname, "..")

const buildOf = async (release: Release): Promise<Build> => {
  const folder = join(root, ".cache/samples", release)
  const dist = join(folder, "dist")
  if (!existsSync(join(dist, "index.d.ts"))) {
    unpack(root, release, folder)
    execFileSync(process.execPath, ["scripts/build.ts"], { cwd: folder, stdio: "inherit" })
  }
  const load = (name: string) => import(pathToFileURL(join(dist, `${name}.js`)).href)
  const command = (args: ReadonlyArray<string>) =>
    promisify(execFile)(process.execPath, [join(dist, "cli/main.js"), ...args])
  return {
    ...await load("index"),
    load: (name) => Effect.promise(() => load(name)),
    command: (...args) => Effect.promise(async () => (await command(args)).stdout)
  } as Build
}

/** The data without the random ids and the clock's times, which differ between two runs of one release. */
const essenceOf = (data: unknown): string =>
  stringify(data)
    .replace(/(?<="\$base64":")[^"]*/g, (base64) => Buffer.from(base64, "base64").toString("latin1"))
    .replace(
      /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{5,8}-(?=DLQ|RETRY)|00-[0-9a-f]{32}-[0-9a-f]{16}-0[01]/g,
      ""
    )
    .replace(/(publishTime|deliverAtTime|_at)\\?":(\{.*?\}|\\?".*?"|\d+)/g, "")

for (const release of releases) {
  for (const [subject, formats] of Object.entries(subjects)) {
    for (const [name, format] of Object.entries(formats)) {
      const samples = readSamples(subject)
      const isWritten = samples.some((it) => it.name === name && it.releases.includes(release))
      if (isWritten || !writersOf(format).includes(release)) continue
      console.log(`${release}: ${name}`)
      const data = await format.write(await buildOf(release)).pipe(
        Effect.scoped,
        Effect.timeout("1 minute"),
        Effect.provideService(References.MinimumLogLevel, "None"),
        Effect.runPromise
      )
      const equal = samples.find((it) => it.name === name && essenceOf(it.data) === essenceOf(data))
      writeSamples(
        subject,
        equal === undefined
          ? [...samples, { name, releases: [release], data }]
          : samples.map((it) => it === equal ? { ...it, releases: [...it.releases, release] } : it)
      )
    }
  }
}
