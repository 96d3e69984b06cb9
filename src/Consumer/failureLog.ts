/**
 * Keeps a consumer's log readable when many messages fail. In each minute a kind of error gets one line for each message, and a
 * limited number in all. The others are summed up when the minute ends.
 */
import * as Effect from "effect/Effect"
import type { RunFork } from "../internal/runFork.ts"
import type { Envelope } from "../Message.ts"
import * as TopicName from "../TopicName.ts"
import type { Code } from "../Warnings/codes.ts"
import { aboutMessage, logLazily, logWarning } from "../Warnings/log.ts"
import { copiesKeyOf } from "./messages/messageKeys.ts"
import type { Timers } from "./timers.ts"

const windowMillis = 60_000
const maxLinesOfKind = 20
/** An application may put data into the names of its errors. Further kinds are counted as one. */
const maxKinds = 20

export interface Failure {
  readonly message: Envelope
  /** The code of the line. One at the level info has none. */
  readonly code: Code | undefined
  /** The tag or name of the error. */
  readonly kind: string
  /** Whether the message is dropped or becomes a dead letter. That is always logged. */
  readonly isFinal: boolean
}

interface Kind {
  readonly code: Code | undefined
  readonly name: string
  readonly topic: string
  readonly logged: Set<string>
  repeats: number
}

interface Deps {
  readonly timers: Timers
  readonly runFork: RunFork
}

export class FailureLog {
  private readonly kinds = new Map<string, Kind>()
  private readonly subscription: string
  private readonly deps: Deps

  constructor(subscription: string, deps: Deps) {
    this.subscription = subscription
    this.deps = deps
  }

  /** Gives the line with the message's fields, or nothing if the failure is only counted. */
  line(failure: Failure, line: Effect.Effect<void>): Effect.Effect<void> {
    const { messageId, topic } = failure.message
    return failure.isFinal || this.isNews(failure)
      ? aboutMessage(line, { messageId, subscription: this.subscription, topic })
      : Effect.void
  }

  private isNews({ code, kind: given, message }: Failure): boolean {
    const { kinds } = this
    const topic = TopicName.baseOf(message.topic)
    const keyOf = (name: string) => `${code} ${topic} ${name}`
    const name = kinds.size < maxKinds || kinds.has(keyOf(given)) ? given : "other errors"
    const kind = kinds.get(keyOf(name)) ?? { code, name, topic, logged: new Set(), repeats: 0 }
    kinds.set(keyOf(name), kind)
    this.deps.timers.startIn(this.sumUp, windowMillis)
    const key = copiesKeyOf(message)
    const isNews = kind.logged.size < maxLinesOfKind && !kind.logged.has(key)
    if (isNews) kind.logged.add(key)
    else kind.repeats++
    return isNews
  }

  private readonly sumUp = (): void => {
    const { subscription } = this
    for (const { code, name, repeats, topic } of this.kinds.values()) {
      if (repeats === 0) continue
      const text =
        `${topic}: subscription ${subscription} had ${repeats} more failures in the last minute than the log shows (${name})`
      const line = code === undefined ? logLazily("Info", text) : logWarning(code, topic, text)
      this.deps.runFork(Effect.ignoreCause(aboutMessage(line, { subscription, topic })))
    }
    this.kinds.clear()
  }

  close(): void {
    this.deps.timers.stop()
    this.sumUp()
  }
}
