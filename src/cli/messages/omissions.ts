/** Collects what a command's readers leave out. */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { Envelope } from "../../Message.ts"
import { compareEntries } from "../../MessageId.ts"
import type { Omission } from "../../Reader/omissions.ts"
import { silence } from "../../Warnings.ts"
import { logWarning } from "../../Warnings/log.ts"
import * as Errors from "../output/errors.ts"
import { counted } from "../output/table.ts"

/** Gets the omissions of all readers that `reading.ts` opens. Without it they only warn. */
export const OnOmitted = Context.Reference<((omission: Omission) => void) | undefined>("effect-pulsar/cli/OnOmitted", {
  defaultValue: () => undefined
})

const textOf = ({ text, topic }: Omission) => `${topic}: ${text}`

/** Runs `read`, and adds what its readers may have left out to its reasons. It gets the unfinished messages itself. */
export const withOmissions = Effect.fnUntraced(function*<E, R>(read: Effect.Effect<ReadonlyArray<string>, E, R>) {
  const omissions = new Set<string>()
  const reasons = yield* Effect.provideService(read, OnOmitted, (omission) => {
    if (omission.why !== "incomplete") omissions.add(textOf(omission))
  })
  return [...omissions, ...reasons]
})

/**
 * For a reader that starts at an id from the user. If the topic lacks that id, the reader goes to the first message, and `isLacking`
 * says so from its first read on. The command has its own error for that.
 */
export const atTypedId = Effect.fnUntraced(function*<A, E, R>(open: Effect.Effect<A, E, R>) {
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const report = (yield* OnOmitted) ?? ((it: Omission) => runFork(logWarning(it.code, it.topic, textOf(it))))
  let isLacking = false
  const opened = yield* open.pipe(
    Effect.provideService(OnOmitted, (it) => void (it.code === "topic_replaced" ? isLacking = true : report(it))),
    Effect.provide(silence("id_beyond_end"))
  )
  return { opened, isLacking: () => isLacking }
})

export type Entry = Pick<Envelope, "topic" | "messageId">

/** Whether `a` is stored before `b` in one partition. A message doesn't name its segment's topic, so there the ledger decides. */
export const precedes = (a: Entry, b: Entry): boolean =>
  (a.topic === b.topic || a.messageId.ledgerId === b.messageId.ledgerId) && compareEntries(a.messageId, b.messageId) < 0

/** Declares damaged entries to be outside of the user's selection. A command reads ahead and searches, so it also meets such entries. */
export type ExcludeEntries = (isOutside: (damaged: Entry) => boolean) => void

/** Runs `work` to its end, and then fails if it has left out a damaged entry. Each omission gets one warning. */
export const failIfDamaged = Effect.fnUntraced(
  function*<E, R>(work: (exclude: ExcludeEntries) => Effect.Effect<void, E, R>) {
    const omissions = new Map<string, Omission>()
    const exclusions: Array<(damaged: Entry) => boolean> = []
    const runFork = Effect.runForkWith(yield* Effect.context<never>())
    yield* Effect.provideService(work((isOutside) => exclusions.push(isOutside)), OnOmitted, (omission) => {
      const text = textOf(omission)
      if (!omissions.has(text)) runFork(logWarning(omission.code, omission.topic, text))
      omissions.set(text, omission)
    })
    const { length } = [...omissions.values()].filter(({ id, topic, why }) =>
      why === "damaged" && !exclusions.some((isOutside) => isOutside({ topic, messageId: id! }))
    )
    if (length > 0) {
      return yield* Errors.failure(`${counted(length, "damaged entry", "damaged entries")} could not be read`)
    }
  }
)
