/**
 * Runs each program of test/sweep with each fault at each of its frames:
 *
 *     npm run verify -- sweep -- [PROGRAM [FRAME FAULT]] [--release COMMIT] [--limit 300] [--seed 1]
 *
 * A fault is a pause of up to 40 seconds, a cut or an error. Each program must give its undisturbed result or a typed error, and no pause
 * up to 6 seconds may give an error.
 *
 * Of a program with more than `--limit` such runs, `--seed` draws that many. `--limit Infinity` makes all, in over 20 minutes.
 *
 * With a frame and a fault it replays one run, and prints its frames and warnings. With `--release` it tests a released client.
 */
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { parseArgs } from "node:util"
import { random } from "../../test/chaos/Schedule.ts"
import { parseRelease, unpack } from "../../test/released/history.ts"
import { type Fault, faults } from "../../test/sweep/relay.ts"
import { disturbancesOf, programs, runOnce } from "../../test/sweep/sweep.ts"

const { positionals: [only, frame, fault], values } = parseArgs({
  allowPositionals: true,
  options: {
    release: { type: "string" },
    limit: { type: "string", default: "300" },
    seed: { type: "string", default: "1" }
  }
})
const { release } = values
const [limit, seed] = [Number(values.limit), Number(values.seed)]
if (!(limit >= 1 && Number.isSafeInteger(seed))) throw new Error("--limit and --seed take whole numbers")
if (only !== undefined && !(only in programs)) throw new Error(`the programs are ${Object.keys(programs).join(", ")}`)
if (frame !== undefined && !(fault in faults)) throw new Error(`the faults are ${Object.keys(faults).join(", ")}`)

const root = join(import.meta.dirname, "../..")
const folder = release === undefined ? root : join(root, ".cache/sweep")
if (release !== undefined) unpack(root, parseRelease(release), folder)
const api = await import(pathToFileURL(join(folder, "src/index.ts")).href)

const count = { passed: 0, failed: 0 }
const report = (problem: string | undefined) => {
  count[problem === undefined ? "passed" : "failed"]++
  if (problem !== undefined) console.log(`  ${problem}${release === undefined ? "" : ` --release ${release}`}`)
}

if (frame !== undefined) {
  const { error, frames, problem, warnings } = await runOnce(api, only, { frame: Number(frame), fault: fault as Fault })
  const shortly = (key: string, value: { readonly low?: number }) => key === "type" ? undefined : value?.low ?? value
  frames.forEach(({ at, frame, isFromClient }, number) =>
    console.log(
      number,
      `${Math.round(at - frames[0].at)} ms`,
      isFromClient ? ">" : "<",
      JSON.stringify(frame.command, shortly)
    )
  )
  for (const { text } of warnings) console.log(text)
  if (error !== undefined) console.log(String(error))
  report(problem)
} else {
  const next = random(seed)
  const sample = <A>(all: ReadonlyArray<A>) =>
    all.map((one) => ({ one, rank: next() })).sort((a, b) => a.rank - b.rank).slice(0, limit).map(({ one }) => one)
  for (const name of only === undefined ? Object.keys(programs) : [only]) {
    const runs = [undefined, ...sample(disturbancesOf((await runOnce(api, name)).frames))]
    let errors = 0
    for (const disturbance of runs) {
      const { error, problem } = await runOnce(api, name, disturbance)
      report(problem)
      if (error !== undefined) errors++
      if (problem !== undefined && disturbance === undefined) break
    }
    console.log(`${name}: ${runs.length} runs, of which ${errors} ended with an error`)
  }
}
console.log(`${count.passed} passed, ${count.failed} failed`)
process.exitCode = count.failed === 0 ? 0 : 1
