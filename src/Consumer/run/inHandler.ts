/** Tells a loop whether a handler of any consumer has started it. An Effect passes that on in its context, and a promise in Node's. */
import * as Context from "effect/Context"
import type * as Fiber from "effect/Fiber"
import { AsyncLocalStorage } from "node:async_hooks"
import { type AsyncContext, captureAsyncContext } from "../../internal/asyncContext.ts"

export const InHandler = Context.Reference<boolean>("effect-pulsar/InHandler", { defaultValue: () => false })

/** Whether a loop's handler itself reports the promise that it leaves running at an interruption, as those of the promises API do. */
export const ReportsPromises = Context.Reference<boolean>("effect-pulsar/ReportsPromises", {
  defaultValue: () => false
})

const inAsyncHandler = new AsyncLocalStorage<true>()

/**
 * Keeps the current async context, as the one in which a loop calls its async handlers. Only a loop with a signal marks them, because no
 * other can be stopping while its consumer starts a new loop.
 */
export const captureForHandlers = (signal: AbortSignal | undefined): AsyncContext =>
  signal === undefined ? captureAsyncContext() : inAsyncHandler.run(true, captureAsyncContext)

export const isInHandler = (fiber: Fiber.Fiber<unknown, unknown>): boolean =>
  fiber.getRef(InHandler) || inAsyncHandler.getStore() === true
