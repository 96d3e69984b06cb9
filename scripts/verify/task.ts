/** What `npm run verify` runs: a suite, or a step of the check of a change. */

type Words = ReadonlyArray<string>

export interface Command {
  /** A program and its arguments. */
  readonly words: Words
  readonly env?: Readonly<Record<string, string>>
}

export interface Task {
  /** An estimate for an idle machine. */
  readonly minutes: number
  /** A task that keeps at most one core busy, and has no tight time limit, runs beside another such task. */
  readonly cores: 1 | 2
  /** They run one after the other. */
  readonly commands: ReadonlyArray<Command>
}

export type Tasks = Readonly<Record<string, Task>>

export const alone = (minutes: number, ...commands: Task["commands"]): Task => ({ minutes, cores: 2, commands })
export const paired = (minutes: number, ...commands: Task["commands"]): Task => ({ minutes, cores: 1, commands })

export const npm = (script: string, ...args: Words): Command => ({ words: ["npm", "run", script, "--", ...args] })
export const vitest = (args: Words, env: Command["env"] = {}): Command => ({ ...npm("test:only", ...args), env })
export const soak = (name: string, ...args: Words): Command => ({
  words: [process.execPath, `scripts/soak/${name}.ts`, ...args]
})

/** Starts the tasks in their order, each as soon as two cores have room for it. */
export const onTwoCores = async <A>(tasks: Tasks, run: (name: string) => Promise<A>): Promise<Array<A>> => {
  const results: Array<Promise<A>> = []
  const running = new Set<Promise<A>>()
  let freeCores = 2
  for (const [name, { cores }] of Object.entries(tasks)) {
    while (freeCores < cores) await Promise.race(running)
    freeCores -= cores
    const result: Promise<A> = run(name).finally(() => {
      freeCores += cores
      running.delete(result)
    })
    running.add(result)
    results.push(result)
  }
  return Promise.all(results)
}
