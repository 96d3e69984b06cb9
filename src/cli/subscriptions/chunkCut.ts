/**
 * Keeps a cursor move from ending between the chunks of a message. The remaining chunks would never make a message, and can
 * stall a Shared subscription.
 */
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import type { Entry } from "./entries.ts"

/** An entry with its index among the partition's stored entries. */
export interface Numbered extends Entry {
  readonly index: number
  /** Whether the subscription has not acknowledged the entry, or will get it again. */
  readonly isDue: boolean
}

/** How far after a cut to look for chunks of earlier messages. */
const window = { entries: 1000, bytes: 16 * 1024 * 1024 }

/** Finds the chunks whose message begins before these entries: the `leading` ones, and whether others follow further on. */
const findStrays = Effect.fnUntraced(function*<E>(entries: Stream.Stream<Numbered, E>) {
  const leading: Array<Numbered> = []
  const begun = new Set<string>()
  const seen = { entries: 0, bytes: 0, hasDue: false }
  let hasOthers = false
  yield* Stream.runForEachWhile(entries, (entry) =>
    Effect.sync(() => {
      const { chunk, isDue, size } = entry
      if (chunk?.index === 0) begun.add(chunk.uuid)
      const isStray = isDue && chunk !== undefined && !begun.has(chunk.uuid)
      if (isStray && !seen.hasDue) return leading.push(entry) > 0
      seen.hasDue ||= isDue
      hasOthers = isStray
      return !isStray && ++seen.entries < window.entries && (seen.bytes += size) < window.bytes
    }))
  return { leading, hasOthers }
})

/**
 * Shifts a cut to the boundary of its chunked message, if no other message lies between the chunks. `keptFrom` streams the entries
 * after a cut. `isInside` means that the cut still parts the chunks of a message.
 */
export const alignCut = Effect.fnUntraced(function*<E>(
  cut: number,
  shift: "forward" | "back" | "never",
  keptFrom: (cut: number) => Stream.Stream<Numbered, E>
) {
  const { hasOthers, leading } = yield* findStrays(keptFrom(cut))
  const first = leading.at(0)
  if (first === undefined) return { cut, isInside: hasOthers }
  if (shift === "forward") return { cut: leading.at(-1)!.index + 1, isInside: hasOthers }
  const start = first.index - first.chunk!.index
  if (shift === "never" || start < 0) return { cut, isInside: true }
  const [atStart] = yield* Stream.runCollect(Stream.take(keptFrom(start), 1))
  if (atStart?.chunk?.uuid !== first.chunk!.uuid || atStart.chunk.index > 0) return { cut, isInside: true }
  const others = yield* findStrays(keptFrom(start))
  return { cut: start, isInside: others.hasOthers }
})
