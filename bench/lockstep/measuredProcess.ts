/** A Node process on one core, which tells its CPU time and its allocations. It ends with this one, and this one with it. */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync } from "node:fs"

const reportAllocations = `process.on("SIGUSR2", () => process.getBuiltinModule("fs").writeSync(3,
  String(process.getBuiltinModule("v8").getHeapStatistics().total_allocated_bytes)))`

/** On a busy machine, the work of V8's other threads would swamp a difference. With these flags the main thread does it. */
const flags = [
  "--single-threaded",
  "--no-memory-reducer",
  `--import=data:text/javascript,${encodeURIComponent(reportAllocations)}`
]

export class MeasuredProcess {
  private readonly child: ChildProcess

  constructor(core: string, args: ReadonlyArray<string>) {
    this.child = spawn("taskset", ["--cpu-list", core, process.execPath, ...flags, ...args], {
      stdio: ["ignore", "ignore", "inherit", "pipe"]
    })
    this.child.on("exit", () => process.exit(1))
    process.on("exit", () => this.child.kill())
  }

  /** Ends the process, and lets this one go on. */
  stop(): void {
    this.child.removeAllListeners("exit").kill()
  }

  get cpuNanos(): number {
    return Number.parseInt(readFileSync(`/proc/${this.child.pid}/schedstat`, "latin1"))
  }

  async allocatedBytes(): Promise<number> {
    this.child.kill("SIGUSR2")
    return Number(await once(this.child.stdio[3]!, "data"))
  }
}
