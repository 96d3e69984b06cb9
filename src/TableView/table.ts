/**
 * Holds a table view's values, and feeds its `changes` Streams.
 */
import * as Arr from "effect/Array"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Latch from "effect/Latch"
import * as Stream from "effect/Stream"
import { directSuspend, withDirectForm } from "../internal/directForms.ts"
import type { PulsarError } from "../PulsarError.ts"

export type Change<A> =
  | { readonly _tag: "Snapshot"; readonly entries: ReadonlyMap<string, A> }
  | { readonly _tag: "Set"; readonly key: string; readonly value: A }
  | { readonly _tag: "Delete"; readonly key: string }

/** Takes the place of a key's latest value, if that can't be read. */
export class Unreadable {
  readonly error: PulsarError

  constructor(error: PulsarError) {
    this.error = error
  }
}

export type Cell<A> = A | Unreadable

/**
 * One subscriber of the `changes` Stream. It buffers at most one change per key, so a slow subscriber can't fill the
 * memory.
 */
class Listener<A> {
  /** The newest undelivered change of each key. `isKnown` says whether the Stream has seen that key. */
  private pending = new Map<string, { readonly change: Change<Cell<A>>; readonly isKnown: boolean }>()
  private readonly changed = Latch.makeUnsafe()
  private ending: Effect.Effect<never, PulsarError | Cause.Done> | undefined

  add(key: string, change: Change<Cell<A>>, existed: boolean): void {
    // Wake the Stream later, so that its code never sees a reload half applied.
    if (this.pending.size === 0) queueMicrotask(() => this.changed.openUnsafe())
    const isKnown = this.pending.get(key)?.isKnown ?? existed
    this.pending.delete(key)
    if (isKnown || change._tag === "Set") this.pending.set(key, { change, isKnown })
  }

  end(ending: Effect.Effect<never, PulsarError | Cause.Done>): void {
    this.ending = ending
    this.changed.openUnsafe()
  }

  readonly pull: Effect.Effect<Arr.NonEmptyReadonlyArray<Change<A>>, PulsarError | Cause.Done> = Effect.suspend(() => {
    const changes: Array<Change<A>> = []
    for (const [key, { change }] of this.pending) {
      if (change._tag === "Set" && change.value instanceof Unreadable) {
        if (changes.length === 0) return Effect.fail(change.value.error)
        break
      }
      changes.push(change as Change<A>)
      this.pending.delete(key)
    }
    if (Arr.isArrayNonEmpty(changes)) return Effect.succeed(changes)
    this.changed.closeUnsafe()
    return this.ending ?? Effect.andThen(this.changed.await, this.pull)
  })
}

/** How many keys `replace` compares in one turn of the event loop. */
const keysPerTurn = 20_000

export class Table<A> {
  private values = new Map<string, Cell<A>>()
  private readonly listeners = new Set<Listener<A>>()
  private failure: PulsarError | undefined

  get size(): number {
    return this.values.size
  }

  has(key: string): boolean {
    return this.values.has(key)
  }

  get(key: string): Cell<A> | undefined {
    return this.values.get(key)
  }

  read<B>(look: (values: ReadonlyMap<string, Cell<A>>) => B | Unreadable): Effect.Effect<B, PulsarError> {
    return directSuspend(() => this.readNow(look))
  }

  private readNow<B>(look: (values: ReadonlyMap<string, Cell<A>>) => B | Unreadable): Exit.Exit<B, PulsarError> {
    if (this.failure !== undefined) return Exit.fail(this.failure)
    const result = look(this.values)
    return result instanceof Unreadable ? Exit.fail(result.error) : Exit.succeed(result)
  }

  private snapshot(): ReadonlyMap<string, A> | Unreadable {
    for (const value of this.values.values()) if (value instanceof Unreadable) return value
    return new Map(this.values as Map<string, A>)
  }

  private readonly lookUpNow = (key: string): Effect.Effect<A | undefined, PulsarError> =>
    this.readNow((values) => values.get(key))

  readonly lookUp = withDirectForm((key: string) => Effect.suspend(() => this.lookUpNow(key)), this.lookUpNow)

  readonly entries: Effect.Effect<ReadonlyMap<string, A>, PulsarError> = this.read(() => this.snapshot())

  /** Takes the snapshot and registers the listener in one step, so no change falls between them. */
  private readonly listen = this.read(() => {
    const entries = this.snapshot()
    if (entries instanceof Unreadable) return entries
    const listener = new Listener<A>()
    this.listeners.add(listener)
    const snapshot: Change<A> = { _tag: "Snapshot", entries }
    return { listener, snapshot }
  })

  readonly changes: Stream.Stream<Change<A>, PulsarError> = Effect.acquireRelease(
    this.listen,
    ({ listener }) => Effect.sync(() => this.listeners.delete(listener))
  ).pipe(
    Effect.map(({ listener, snapshot }) =>
      Stream.concat(Stream.succeed(snapshot), Stream.fromPull(Effect.succeed(listener.pull)))
    ),
    Stream.unwrap
  )

  /** `null` deletes the key. */
  set(key: string, value: Cell<A> | null): void {
    const existed = this.values.has(key)
    if (value !== null) this.values.set(key, value)
    else if (!this.values.delete(key)) return
    if (this.listeners.size > 0) this.announce(key, value, existed)
  }

  private announce(key: string, value: Cell<A> | null, existed: boolean): void {
    const change: Change<Cell<A>> = value === null ? { _tag: "Delete", key } : { _tag: "Set", key, value }
    for (const listener of this.listeners) listener.add(key, change, existed)
  }

  /**
   * Takes over the map of a new read of the topic, in which the keys in `deleted` had tombstones. Gives the number of keys that
   * it knows nothing of, and keeps them unless `dropsKeys`. Readers see the old contents until the last step, and nothing may call
   * `set` meanwhile.
   */
  replace(found: Map<string, Cell<A>>, deleted: ReadonlySet<string>, dropsKeys: boolean): Effect.Effect<number> {
    return Effect.gen({ self: this }, function*() {
      const old = this.values
      const gone: Array<string> = []
      const kept = new Set<string>()
      let [compared, missing] = [0, 0]
      for (const [key, value] of old) {
        if (++compared % keysPerTurn === 0) yield* Effect.yieldNow
        if (found.has(key)) continue
        if (!deleted.has(key)) missing++
        if (dropsKeys || deleted.has(key)) gone.push(key)
        else {
          found.set(key, value)
          kept.add(key)
        }
      }
      this.values = found
      if (this.listeners.size > 0) {
        for (const key of gone) this.announce(key, null, true)
        for (const [key, value] of found) if (!kept.has(key)) this.announce(key, value, old.has(key))
      }
      return missing
    })
  }

  /** Fails all later reads, and the running Streams. */
  fail(error: PulsarError): void {
    this.end(error, Effect.fail(error))
  }

  /** Fails all later reads, and ends the running Streams. */
  close(error: PulsarError): void {
    this.end(error, Cause.done())
  }

  private end(failure: PulsarError, ending: Effect.Effect<never, PulsarError | Cause.Done>): void {
    if (this.failure !== undefined) return
    this.failure = failure
    for (const listener of [...this.listeners]) listener.end(ending)
  }
}
