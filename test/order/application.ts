/** The handlers, the codec and the store of a history, apart from the API that calls them. They write the record. */
import { type Clock, Effect } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, PulsarError } from "../../src/index.ts"
import type { Envelope } from "../../src/Message.ts"
import { type History, isBlameless, largeBytes, type Send } from "./history.ts"
import type { Attempt, Moment, Outcome, Record } from "./record.ts"

export const timeLimitMillis = 1000

/** The length of the pattern shares no factor with that of a chunk, so a chunk in the wrong place shows. */
export const bytesOf = ({ isLarge, name }: Send): Buffer =>
  Buffer.alloc(isLarge ? 2.5 * largeBytes : 20, name.padEnd(101, "."))

export const nameOf = ({ properties }: Envelope) => properties["name"]

export type Application = ReturnType<typeof applicationOf>

export const applicationOf = (history: History, record: Record, clock: Clock.Clock) => {
  const sends = new Map(history.sends.map((send) => [send.name, send]))
  const dead = new Set<string>()
  const succeeded = new Set<Send>()
  const met = new Map<Send, number>()
  /** The attempt that has caused an error alone. In a group, the answer of `onFailure` ends no message. */
  const culprits = new WeakMap<object, Attempt>()
  /** The pause that an error calls for, and the attempts of its call that are to get it. */
  const pauses = new WeakMap<object, { readonly pause: NonNullable<Attempt["pause"]>; readonly of: Array<Attempt> }>()
  let tick = 0
  let activeAt = 0
  let isStoreDown = false
  let hasOutage = false
  const now = (): Moment => ({ millis: activeAt = clock.currentTimeMillisUnsafe(), tick: tick++ })

  const meetsFlaw = (send: Send) => {
    if (send.flaw === "outlasts") {
      const isOpen = (other: Send) => other.flaw !== "rejected" && !succeeded.has(other)
      return history.sends.some((other) => other.key !== send.key && isOpen(other))
    }
    if (send.flaw === undefined || (send.flaw === "relapses" && !succeeded.has(send))) return false
    met.set(send, (met.get(send) ?? 0) + 1)
    if (met.get(send)! <= send.times) return true
    const isOpen = (other: Send) => isBlameless(other) && !succeeded.has(other)
    return send.flaw === "criesOutage" && history.sends.some((other) => other.key !== send.key && isOpen(other))
  }

  /** In an outage, a handler gets only as far as the check that refuses a hopeless message. */
  const isCulprit = ({ send }: Attempt) =>
    send.flaw !== "undecodable" && (!hasOutage || send.times === Infinity) && meetsFlaw(send)

  const pauseFor = (flaw: Send["flaw"]): Attempt["pause"] => {
    if (flaw === "throttled") return { retryAfter: history.waits!.retryAfter! }
    return flaw === "criesOutage" || (flaw === undefined && hasOutage) ? "outage" : undefined
  }

  /** Whether the answer `"nack"` applies although a message hasn't failed alone, because the call has spent its payload. */
  const isNackedInGroup = ({ isLarge }: Send) =>
    history.loop === "runBatches" && isLarge && (history.payloads === "streams" || history.payloads === "transfers")

  const finish = (attempt: Attempt, outcome: Outcome) => {
    if (attempt.end !== undefined) return
    attempt.end = now()
    const isLate = history.timeLimit !== undefined && attempt.end.millis - attempt.start.millis > timeLimitMillis / 2
    attempt.outcome = isLate && outcome === "ok" ? "late" : isLate && outcome === "paused" ? "undone" : outcome
    if (outcome === "ok") succeeded.add(attempt.send)
  }

  /** Records the start of a call, and says what its handler is to do. */
  const begin = <M extends Envelope>(worker: string, messages: ReadonlyArray<M>) => {
    const start = now()
    const attempts = messages.map((message): Attempt => {
      return { send: sends.get(nameOf(message))!, worker, redeliveryCount: message.redeliveryCount, start }
    })
    // A killed worker still runs in this process, but nothing that it does has happened.
    const isAlive = !dead.has(worker)
    if (isAlive) record.attempts.push(...attempts)
    const culprit = isAlive ? attempts.find(isCulprit)?.send : undefined
    const flaw = culprit?.flaw
    const pause = pauseFor(flaw)
    // A handler that nacks a message of its group also leaves the later ones of that key.
    const isNacked = ({ key, place }: Send) => flaw === "nacks" && key === culprit!.key && place >= culprit!.place
    const fails = flaw !== undefined && flaw !== "nacks" && flaw !== "overruns"
    const endAll = (outcomeOf: (send: Send) => Outcome) => {
      if (isAlive) { for (const attempt of attempts) finish(attempt, outcomeOf(attempt.send)) }
    }
    const error = fails || pause !== undefined ? new Error(flaw ?? "outage") : undefined
    if (error !== undefined && attempts.length === 1) culprits.set(error, attempts[0])
    const getsPause = (send: Send) => culprit === undefined || send === culprit || !history.waits!.namesCulprit
    if (pause !== undefined) pauses.set(error!, { pause, of: attempts.filter(({ send }) => getsPause(send)) })
    const outcomeOf = (send: Send): Outcome => {
      if (pause !== undefined) return getsPause(send) || !isNackedInGroup(send) ? "paused" : "undone"
      return isNacked(send) || (fails && send === culprit) ? "failed" : fails ? "undone" : "ok"
    }
    return {
      millis: flaw === "overruns" ? 2.5 * timeLimitMillis : Math.max(...attempts.map(({ send }) => send.handlerMillis)),
      overruns: flaw === "overruns",
      nacks: messages.filter((_, i) => isNacked(attempts[i].send)),
      error,
      dies: flaw === "dies",
      check: (message: M, bytes: Uint8Array) => {
        if (!bytesOf(sends.get(nameOf(message))!).equals(bytes)) {
          record.faults.push(`${nameOf(message)} has wrong bytes`)
        }
        const isOwn = message.chunk !== undefined && bytes.byteLength === bytes.buffer.byteLength
        if (history.payloads === "transfers" && isOwn) (bytes.buffer as ArrayBuffer).transfer()
      },
      end: () => endAll(outcomeOf),
      /** Does nothing after `end`. */
      breakOff: () => endAll(() => "undone")
    }
  }

  const onFailure = (error: unknown, message: Envelope) => {
    const asked = pauses.get(error as Error)
    const pausing = asked?.of.find(({ send }) => send.name === nameOf(message))
    if (pausing !== undefined) return pausing.pause = asked!.pause
    if ((error as Error).message !== "rejected") return "nack"
    const attempt = culprits.get(error as Error)
    if (history.onFailure === "ack" && attempt?.outcome === "failed") attempt.outcome = "dropped"
    return history.onFailure!
  }

  const fussy = Codec.make<Uint8Array>({
    encode: (bytes) => Effect.succeed(bytes),
    decode: (bytes) => {
      const send = sends.get(Buffer.from(bytes!).toString("latin1", 0, 10).split(".")[0])!
      if (send.flaw !== "undecodable" || !meetsFlaw(send)) return Effect.succeed(bytes!)
      now()
      record.undecoded.push(send.name)
      return Effect.fail(new PulsarError.DecodeError({ message: "only the next deploy knows this value" }))
    }
  })
  const objects = new Map<string, Uint8Array>()
  const store = ClaimCheckStore.make({
    put: (key, bytes) => Effect.sync(() => void objects.set(key, new Uint8Array(bytes))),
    get: (key) =>
      Effect.andThen(Effect.sleep(5), () =>
        isStoreDown
          ? Effect.fail(new ClaimCheck.ClaimStoreError({ key, operation: "get", message: "the store is down" }))
          : Effect.succeed(objects.get(key))),
    has: (key) => Effect.sync(() => objects.has(key)),
    remove: (key) => Effect.sync(() => void objects.delete(key))
  })

  return {
    begin,
    now,
    onFailure: (history.onFailure ?? history.waits) && onFailure,
    codec: history.payloads === "claims"
      ? ClaimCheck.wrap(fussy, { store, threshold: largeBytes })
      : history.payloads === "streams" || history.payloads === "transfers"
      ? Codec.bytes
      : fussy,
    /** When a handler or the codec last did something. */
    activeAt: () => activeAt,
    setStoreDown: (isDown: boolean) => void (isStoreDown = isDown),
    setOutage: (isOn: boolean) => void (hasOutage = isOn),
    kill: (worker: string) => {
      dead.add(worker)
      for (const attempt of record.attempts) if (attempt.worker === worker) finish(attempt, "undone")
    }
  }
}
