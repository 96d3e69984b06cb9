/** Draws what happens to a history's workers and their broker. */
import { diceOf } from "./dice.ts"
import { isStuck, type Send } from "./sends.ts"
import { isDurableRun, type Limits, mayRemove, type SetUp } from "./setUp.ts"

export interface Trouble {
  readonly kind:
    | "stop"
    | "pause"
    | "join"
    | "leave"
    | "kill"
    | "cut"
    | "unload"
    /** The broker is killed, and forgets its latest acknowledgements. */
    | "crash"
    | "seek"
    /** A worker calls `redeliverUnacknowledged`. */
    | "redeliver"
    /** An operator skips the oldest entries of a partition, or clears its backlog. */
    | "skip"
    /** A partition's messages expire, up to one of them. */
    | "expiry"
    | "storeDown"
    | "lettersRefused"
    /** A dependency of all keys is down, and `onFailure` returns `"outage"`. */
    | "outage"
  readonly at: number
  /** Chooses the worker or the partition. */
  readonly pick: number
  /** Whether it waits for a slow handler, and then hits that handler's worker or partition. */
  readonly isAimed?: boolean
  /** The message whose worker or partition it hits. A skip or an expiry removes it. Any other waits until the rest is done. */
  readonly meets?: Send
}

type Kind = Trouble["kind"]

/** The troubles are due within this time. */
const spanMillis = 7000

const kindsOf = (setUp: SetUp): ReadonlyArray<Kind> => {
  const kinds: Array<Kind> = ["pause", "leave", "kill", "kill", "cut", "cut", "unload", "unload"]
  // A `receive` that is stopped in the middle of its message would drop that.
  if (setUp.loop !== "receive") kinds.push("stop", "stop")
  if (!setUp.isAlone) kinds.push("join", "join", "join")
  if (isDurableRun(setUp)) kinds.push("redeliver")
  if (setUp.family === "peers") kinds.push("cut", "cut", "cut")
  return kinds
}

/** The troubles of a rolling deploy and a flaky network. */
const churnOf = (seed: number, setUp: SetUp): ReadonlyArray<Trouble> => {
  const { below, oneIn, oneOf } = diceOf("churn", seed)
  // Non-durable peers may lose messages if all of them are away at once, as the comment of `durable` says.
  const mayAllBeAway = setUp.durable || setUp.isAlone
  const away: ReadonlyArray<Kind> = mayAllBeAway ? [] : oneOf(["unload", "cut"], ["unload", "leave", "kill"])
  const kinds = kindsOf(setUp).filter((kind) => !away.includes(kind))
  // Only a calm history shows that nothing repeats, and that the limit of attempts holds.
  const count = setUp.family === "peers" ? 5 + below(6) : setUp.family === "mixed" ? 3 + below(5) : oneOf(0, 1, 2, 4, 6)
  return Array.from(
    { length: count },
    (): Trouble => ({ kind: oneOf(...kinds), at: below(spanMillis), pick: below(12), isAimed: !oneIn(3) })
  ).filter(({ kind }, i, all) => mayAllBeAway || kind !== "cut" || all.findIndex((it) => it.kind === kind) === i)
}

export const troublesOf = (seed: number, setUp: SetUp, sends: ReadonlyArray<Send>, { crashAt, isReal }: Limits) => {
  const { below, oneIn, oneOf } = diceOf("troubles", seed)
  const troubles = [...churnOf(seed, setUp)]
  const add = (kind: Kind, at: number, rest?: Partial<Trouble>) => troubles.push({ kind, at, pick: below(12), ...rest })
  for (let i = 0; i < setUp.seeks; i++) add("seek", below(spanMillis), { isAimed: oneIn(2) })
  if (isDurableRun(setUp) && (isReal ? crashAt !== undefined : oneIn(4))) add("crash", crashAt ?? below(spanMillis))
  if (mayRemove(setUp) && oneIn(setUp.family === "mixed" ? 8 : 4)) {
    add(oneOf("skip", "expiry"), below(spanMillis), { isAimed: true })
  }
  for (const meets of sends.filter(isStuck)) add(oneOf("skip", "expiry"), spanMillis, { meets })
  for (const meets of sends.filter(({ flaw }) => flaw === "straggles")) {
    add(oneOf("kill", "kill", "unload"), spanMillis, { meets })
  }
  if (setUp.payloads === "claims") add("storeDown", below(1500))
  if (setUp.outageMillis > 0) add("outage", below(1500))
  if (setUp.hasLetters && !isReal && oneIn(3)) add("lettersRefused", 0)
  return troubles.sort((a, b) => a.at - b.at)
}
