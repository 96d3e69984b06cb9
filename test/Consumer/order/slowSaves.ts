/** A keyed topic, and a write that ignores its signal. */
import { Clock, Effect } from "effect"
import type { Message } from "../../../src/Message.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, keyed } from "./support.ts"

/** The first `save` takes `firstMillis`, and all others a second. The log has `+a1` for its start, and `-a1` for its write. */
export const start = Effect.fnUntraced(function*(firstMillis: number) {
  const staged = yield* keyed({ failoverDelay: 0 })
  const clock = yield* Clock.Clock
  const lines: Array<string> = []
  const save = async ({ value }: Message<string>) => {
    const millis = lines.push(`+${value}`) === 1 ? firstMillis : 1000
    await Effect.runPromise(Effect.provideService(Effect.sleep(millis), Clock.Clock, clock))
    lines.push(`-${value}`)
  }
  return {
    ...staged,
    save,
    saving: (message: Message<string>) => Effect.tryPromise(() => save(message)),
    log: () => lines.join(" "),
    backlog: () => staged.broker.backlog(topicName, "s"),
    unload: Effect.andThen(Effect.sync(() => staged.broker.unload(topicName)), after(3000, 12))
  }
})

export type Staged = Effect.Success<ReturnType<typeof start>>
