/**
 * Lets the promises API make a call without a fiber, which costs about ten times as much as a call that doesn't wait.
 *
 * The *direct form* of a call does at once what it can, and returns the effect that is left: an `Exit` if nothing has to wait. That
 * effect must be run at once. A direct form sees no fiber, so it is valid only outside a transaction.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"

type AnyEffect = Effect.Effect<unknown, unknown, unknown>
/** The argument is `any`, because a function that takes a message is no function of `unknown`. `DirectForm` keeps its exact type. */
type Call = AnyEffect | ((argument: any) => AnyEffect)
type DirectForm<C extends Call> = C extends AnyEffect ? () => Effect.Effect<Effect.Success<C>, Effect.Error<C>> : C

const forms = new WeakMap<Call, unknown>()

export const withDirectForm = <C extends Call>(call: C, form: DirectForm<C>): C => {
  forms.set(call, form)
  return call
}

export const directFormOf = <C extends Call>(call: C) => forms.get(call) as DirectForm<C> | undefined

/** `Effect.suspend` with a direct form. */
export const directSuspend = <A, E>(begin: () => Effect.Effect<A, E>): Effect.Effect<A, E> =>
  withDirectForm(Effect.suspend(begin), begin)

/** `Effect.sync` with a direct form. */
export const directSync = <A>(read: () => A): Effect.Effect<A> =>
  withDirectForm(Effect.sync(read), () => Exit.succeed(read()))
