/** The workers of a history, as they come and go. */
import { Cause, Effect, Exit, type Fiber, Schedule, Scope } from "effect"
import { PulsarError } from "../../src/index.ts"
import { Transport } from "../../src/Transport.ts"
import { linkTo } from "./link.ts"
import type { Loss, Moment, Record } from "./record.ts"
import { tapsOf } from "./tap.ts"
import { type Setting, startWorker, subscriptionOf, type Worker } from "./workers.ts"

export interface Member extends Worker {
  readonly name: string
  readonly link: ReturnType<typeof linkTo>
  readonly scope: Scope.Closeable
  /** How many loops it has started. */
  loops: number
  /** The latest of its loops. */
  running?: Fiber.Fiber<void>
}

export type Crew = Effect.Success<ReturnType<typeof crewOf>>

export const textOf = (cause: Cause.Cause<unknown>) => Cause.pretty(cause).split("\n", 2).join("")

const isBusy = (error: unknown) => PulsarError.isPulsarError(error) && error.reason._tag === "BusyError"

export const crewOf = Effect.fnUntraced(function*(
  serviceUrl: string,
  setting: Omit<Setting, "name" | "onWarning">,
  parts: ReadonlyArray<string>,
  record: Record,
  now: () => Moment
) {
  const { history } = setting
  const direct = yield* Transport
  const members: Array<Member> = []
  const everyone = yield* Scope.fork(yield* Effect.scope, "parallel")
  let started = 0

  const startLoop = Effect.fnUntraced(function*(member: Member) {
    const noteEnd = (why: string) =>
      Effect.sync(() => void (members.includes(member) && record.faults.push(`a loop has ended: ${why}`)))
    member.running = yield* member.loop(member.loops++).pipe(
      Effect.matchCauseEffect({ onSuccess: () => noteEnd("no error"), onFailure: (it) => noteEnd(textOf(it)) }),
      Effect.forkIn(member.scope)
    )
  })

  const join = Effect.gen(function*() {
    const name = `w${started++}`
    const link = linkTo(serviceUrl, direct, history.latency, tapsOf(record, now, name, subscriptionOf(history)))
    const scope = yield* Scope.fork(everyone)
    const worker = yield* startWorker({ ...setting, name, onWarning: (code) => void record.warnings.add(code) }).pipe(
      Effect.provideService(Transport, link.transport),
      Scope.provide(scope),
      Effect.onError(() => Scope.close(scope, Exit.void))
    )
    const member = { ...worker, name, link, scope, loops: 0 }
    members.push(member)
    yield* Effect.replicateEffect(startLoop(member), history.loops)
    // The broker may not have noticed yet that the previous Exclusive consumer is gone.
  }).pipe(Effect.retry({ while: isBusy, schedule: Schedule.spaced(200), times: 100 }))

  const noteLoss = ({ name: worker }: Member, cause: Loss["cause"], at = now()) =>
    void record.losses.push(...parts.map((part) => ({ worker, part, cause, at })))

  return {
    noteLoss,
    members: members as ReadonlyArray<Member>,
    nextName: () => `w${started}`,
    join,
    startLoop,
    /** Takes a member off the list, so that its loops may end. The result closes it. */
    remove: (member: Member) => {
      members.splice(members.indexOf(member), 1)
      return Scope.close(member.scope, Exit.void)
    },
    close: Effect.gen(function*() {
      const last = members.splice(0)
      yield* Scope.close(everyone, Exit.void)
      for (const member of last) noteLoss(member, "leave")
    })
  }
})
