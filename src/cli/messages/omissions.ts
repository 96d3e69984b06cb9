/** Finds the entries that a command's readers leave out. It watches the log, because readers report them only there. */
import * as Effect from "effect/Effect"
import * as Logger from "effect/Logger"
import * as References from "effect/References"
import type { Envelope } from "../../Message.ts"
import { compareEntries, MessageId } from "../../MessageId.ts"
import * as Warnings from "../../Warnings.ts"
import * as Errors from "../output/errors.ts"
import { counted } from "../output/table.ts"

/** Runs `work`, and passes each line of its log to `listen`, which returns whether to show the line. */
const listening = Effect.fnUntraced(
  function*<A, E, R>(work: Effect.Effect<A, E, R>, listen: (code: unknown, text: string) => boolean) {
    const loggers = yield* Logger.CurrentLoggers
    const level = yield* References.MinimumLogLevel
    const listener = Logger.make((entry) => {
      const code = entry.fiber.getRef(References.CurrentLogAnnotations)[Warnings.annotation]
      if (!listen(code, String(entry.message)) || (entry.logLevel === "Warn" && level === "Error")) return
      for (const logger of loggers) logger.log(entry)
    })
    return yield* work.pipe(
      Effect.provideService(Logger.CurrentLoggers, new Set([listener])),
      // --quiet must not switch the warnings off.
      Effect.provideService(References.MinimumLogLevel, level === "Error" ? "Warn" : level)
    )
  }
)

const damagedCode: Warnings.Code = "entry_damaged"

/** The warnings that a reader logs when it may have left out entries. */
const leavesOut = new Set<unknown>(
  [damagedCode, "topic_replaced", "reader_missed_messages"] satisfies Array<Warnings.Code>
)

/** Runs `read`, and adds the warnings of omitted entries to its reasons. */
export const withOmissions = Effect.fnUntraced(function*<E, R>(read: Effect.Effect<ReadonlyArray<string>, E, R>) {
  const omissions: Array<string> = []
  const reasons = yield* listening(read, (code, text) => {
    if (leavesOut.has(code)) omissions.push(text)
    return !leavesOut.has(code)
  })
  return [...omissions, ...reasons]
})

export type Entry = Pick<Envelope, "topic" | "messageId">

/** Whether `a` is stored before `b` in one partition. A message doesn't name its segment's topic, so there the ledger decides. */
export const precedes = (a: Entry, b: Entry): boolean =>
  (a.topic === b.topic || a.messageId.ledgerId === b.messageId.ledgerId) && compareEntries(a.messageId, b.messageId) < 0

/** Declares damaged entries to be outside of the user's selection. Readers fetch ahead, so they also meet such entries. */
export type ExcludeEntries = (isOutside: (damaged: Entry) => boolean) => void

const entryIn = (warning: string): Entry | undefined => {
  const match = /^(.*?): entry (\d+):(\d+) /s.exec(warning)
  return match === null
    ? undefined
    : { topic: match[1], messageId: new MessageId(BigInt(match[2]), BigInt(match[3]), -1) }
}

/** Runs `work` to its end, and then fails if it has left out a damaged entry. Each such entry gets one warning. */
export const failIfDamaged = Effect.fnUntraced(
  function*<E, R>(work: (exclude: ExcludeEntries) => Effect.Effect<void, E, R>) {
    const warnings = new Set<string>()
    const exclusions: Array<(damaged: Entry) => boolean> = []
    yield* listening(work((isOutside) => exclusions.push(isOutside)), (code, text) => {
      const isNew = !warnings.has(text)
      if (code === damagedCode) warnings.add(text)
      return isNew
    })
    const { length } = Array.from(warnings, entryIn)
      .filter((entry) => entry === undefined || !exclusions.some((isOutside) => isOutside(entry)))
    if (length > 0) {
      return yield* Errors.failure(`${counted(length, "damaged entry", "damaged entries")} could not be read`)
    }
  }
)
