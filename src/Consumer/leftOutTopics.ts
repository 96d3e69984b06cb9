/** Tells which topics a pattern leaves out for their ending, because a business topic may end in `-RETRY` too. */
import * as Effect from "effect/Effect"
import { makeRunFork } from "../internal/runFork.ts"
import * as TopicName from "../TopicName.ts"
import type { Selection } from "./topics.ts"

/** The same selection, whose pattern logs each such topic the first time that a list of topics has it. */
export const loggingLeftOut = Effect.fnUntraced(function*<A>(selection: Selection<A>): Effect.fn.Return<Selection<A>> {
  const { name, pattern } = selection
  if (pattern === undefined) return selection
  const runFork = yield* makeRunFork()
  const logged = new Set<string>()
  const matches = (part: string): boolean => {
    const [topic, word] = [TopicName.baseOf(part), pattern.lackingWordOf(part)]
    if (word !== undefined && !logged.has(topic)) {
      logged.add(topic)
      runFork(Effect.logInfo(
        `${name}: the pattern leaves out ${topic}, whose ending marks copies of failed messages; to consume it, ` +
          `name it in another consumer, or end the pattern with (-${word})? to match all such topics`
      ))
    }
    return pattern.matches(part)
  }
  return { ...selection, pattern: { ...pattern, matches } }
})
