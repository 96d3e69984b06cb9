/**
 * The progress bar: a terminal line that is redrawn ten times a second, and is not shown in a pipe. `render` is pure. The
 * bar only counts bytes and messages, and the caller updates those counts.
 */
import * as ByteSize from "effect/ByteSize"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as Stdio from "effect/Stdio"
import { Quiet } from "../input/flags.ts"
import * as Output from "./output.ts"
import { counted } from "./table.ts"

/** The progress of the work. The command updates these fields in place. */
export interface State {
  /** The word at the start of the bar, such as `sending` or `receiving`. */
  readonly verb: string
  /** What is being worked on now. */
  subject: string
  /** The bytes of the messages that are completely transferred. */
  bytes: number
  /** The bytes transferred so far of the message that is in progress. */
  partial: number
  totalBytes: number | undefined
  messages: number
  /**
   * The number of messages received, counting a partly received one as a fraction. The bar uses it if it exceeds
   * `messages`.
   */
  arrived: number
  totalMessages: number | undefined
  readonly since: number
}

/** Formats a size in bytes, like `25.0 MiB`. */
export const size = (bytes: number): string =>
  ByteSize.format(ByteSize.bytes(Math.round(bytes)), { system: "binary", precision: 1, trailingZeros: bytes >= 1024 })

const fractionOf = ({ arrived, bytes, messages, partial, totalBytes, totalMessages }: State): number | undefined => {
  const [done, total] = totalBytes === undefined
    ? [Math.max(messages, arrived), totalMessages]
    : [bytes + partial, totalBytes]
  return total === undefined || total === 0 ? undefined : Math.min(1, done / total)
}

const maxBar = 30
const minBar = 8

/** The line for a terminal of that width: the bar and the name of what is sent get the room that the numbers leave. */
export const render = (state: State, width: number, now: number): string => {
  const bytes = state.bytes + state.partial
  const seconds = Math.max(0.001, (now - state.since) / 1000)
  const fraction = fractionOf(state)
  const count = state.totalMessages === undefined
    ? [counted(state.messages, "message")]
    : state.totalMessages === 1
    ? []
    : [`${state.messages} of ${counted(state.totalMessages, "message")}`]
  const percent = fraction === undefined ? [] : [`${Math.floor(fraction * 100)}%`]
  const amount = state.totalBytes === undefined ? size(bytes) : `${size(bytes)} of ${size(state.totalBytes)}`
  const numbers = [...percent, amount, ...count, `${size(bytes / seconds)}/s`].join(", ")
  // The last column stays free: writing into it makes some terminals begin a new line.
  const room = width - 1 - numbers.length - 1
  const head = state.subject === "" ? state.verb : `${state.verb} ${state.subject}`
  const headRoom = room - (fraction === undefined ? 0 : minBar + 3)
  const name = head.length <= headRoom ? head : `${head.slice(0, Math.max(0, headRoom - 3))}...`
  const bar = Math.min(maxBar, room - name.length - 3)
  if (headRoom < state.verb.length) return numbers.slice(0, width - 1)
  return fraction === undefined ? `${name} ${numbers}` : `${name} ${drawBar(fraction, bar)} ${numbers}`
}

const drawBar = (fraction: number, width: number): string => {
  const full = Math.round(fraction * width)
  return `[${"#".repeat(full)}${".".repeat(width - full)}]`
}

/** The line that is left when the work is done. */
export const summary = (state: State, done: string, now: number): string => {
  const seconds = Math.max(0.001, (now - state.since) / 1000)
  return `${done} ${counted(state.messages, "message")}, ${size(state.bytes)} in ${seconds.toFixed(1)} s (${
    size(state.bytes / seconds)
  }/s)`
}

export interface Progress {
  /** Whether the bar is shown. If not, nothing needs to be measured. */
  readonly visible: boolean
  readonly state: State
  /** Replaces the bar with a summary line. */
  readonly finish: (done: string) => Effect.Effect<void>
}

/** Shows a bar until the scope closes. */
export const make = Effect.fnUntraced(function*(options: {
  readonly verb: string
  /** Whether the messages are printed to the same terminal. The bar is then hidden, because they would tear it apart. */
  readonly shared?: boolean | undefined
  readonly totalBytes?: number | undefined
  readonly totalMessages?: number | undefined
}) {
  const stdio = yield* Stdio.Stdio
  const visible = !(yield* Quiet) && options.shared !== true && (yield* stdio.stderrIsTerminal)
  const state: State = {
    verb: options.verb,
    subject: "",
    bytes: 0,
    partial: 0,
    totalBytes: options.totalBytes,
    messages: 0,
    arrived: 0,
    totalMessages: options.totalMessages,
    since: yield* Clock.currentTimeMillis
  }
  if (visible) {
    yield* Effect.addFinalizer(() => Effect.sync(() => Output.setStatus("")))
    const draw = Effect.map(
      Clock.currentTimeMillis,
      (now) => Output.setStatus(render(state, Output.columns(), now))
    )
    yield* Effect.forkScoped(Effect.repeat(draw, Schedule.spaced("100 millis")))
  }
  return {
    visible,
    state,
    finish: (done) =>
      visible
        ? Effect.flatMap(Clock.currentTimeMillis, (now) => {
          Output.setStatus("")
          return Output.note(summary(state, done, now))
        })
        : Effect.void
  } satisfies Progress
})
