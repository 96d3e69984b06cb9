/**
 * Carries a loop's worker through a handler's promises, to the sends that they make. Each worker has one async context for all its calls,
 * because a store for each call would cost a tenth of a message's time.
 */
import type * as Fiber from "effect/Fiber"
import { AsyncLocalStorage } from "node:async_hooks"
import { type AsyncContext, captureAsyncContext } from "../internal/asyncContext.ts"
import { type Caller, CurrentCaller } from "../internal/callersSends.ts"

interface Link {
  caller: Caller | undefined
}

const links = new AsyncLocalStorage<Link | undefined>()
const contexts = new WeakMap<Caller, { readonly link: Link; readonly context: AsyncContext }>()

/** Undefined outside a handler. */
export const currentCaller = (): Caller | undefined => links.getStore()?.caller

export const outsideHandlers = <A>(work: () => A): A => links.run(undefined, work)

/** The context in which a worker's fiber calls the handler. `ofLoop` is that of its whole loop. */
export const contextOfWorker = (fiber: Fiber.Fiber<unknown, unknown>, ofLoop: AsyncContext): AsyncContext => {
  const caller = fiber.getRef(CurrentCaller)!
  const known = contexts.get(caller)
  if (known !== undefined) return known.context
  const link = { caller }
  const context = ofLoop(() => links.run(link, captureAsyncContext))
  contexts.set(caller, { link, context })
  return context
}

/**
 * Called when a call fails or is given up. That handler or a timer of an earlier one may go on, and their further sends must not excuse
 * the worker's next call.
 */
export const leaveContextOfWorker = (fiber: Fiber.Fiber<unknown, unknown>): void => {
  const caller = fiber.getRef(CurrentCaller)!
  const known = contexts.get(caller)
  if (known !== undefined) known.link.caller = undefined
  contexts.delete(caller)
}
