/**
 * Reads the beginning of a subscription's backlog, to find the chunked message that holds it up. Acknowledged entries are not read.
 *
 * Reading downloads the entries, and a diagnosis may be repeated every second. So an admin client remembers what it has read for as long
 * as the oldest entry stays, and the next survey goes on from there.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import { BoundedMap } from "../../internal/boundedMap.ts"
import { type EntryId, keyOf } from "../../MessageId.ts"
import { isBefore } from "../../MessageId/entryOrder.ts"
import { type Internals, PulsarClient } from "../../PulsarClient.ts"
import * as TopicName from "../../TopicName.ts"
import type { Topics } from "../admin.ts"
import type { InternalStats } from "../answers.ts"
import { entryAt, unacknowledgedOf } from "../storage.ts"
import { byClient, byPeeks, readRanges, type Source } from "./sources.ts"
import { type Entry, Tally } from "./tally.ts"

/** For how many milliseconds a diagnosis reads more than each backlog's oldest entry. */
export const SurveyMillis = Context.Reference("effect-pulsar/PulsarAdmin/SurveyMillis", { defaultValue: () => 5000 })

/** Gives a client of the admin API's cluster, or fails. By default it is the provided one. */
export const SurveyClient = Context.Reference<Effect.Effect<Internals, unknown> | undefined>(
  "effect-pulsar/PulsarAdmin/SurveyClient",
  { defaultValue: () => undefined }
)

export interface Survey {
  readonly tally: Tally
  /** Whether the oldest entry is the first chunk of a whole message. */
  readonly isWhole: boolean
  /** `"all"`: the backlog is read. `"enough"`: another survey would read no more. `"late"`: it would. `"failed"`: an entry is unreadable. */
  readonly end: "all" | "enough" | "late" | "failed"
  /** When a survey first saw the latest chunk of the oldest message. */
  readonly grownAt: number
}

interface Memory {
  readonly first: string
  readonly known: BoundedMap<string, Entry>
  last?: { readonly survey: Survey; readonly wantsAll: boolean; readonly validUntil: number }
}

const maxEntries = 10_000
/** How much is read after the latest chunk of the oldest message. */
const maxBytesPast = 256 * 1024 * 1024
/** A backlog's later entries keep changing, so repeated surveys are held to this rate. */
const bytesPerMilli = 1000
/** How long a source may give no entry, while there is another to try, and otherwise. */
const patienceMillis = { first: 2000, last: 10_000 }
/** The longest time for which a result is reused, or a failed source left alone. */
const restMillis = 60_000

class Surveyor {
  private readonly topics: Topics
  private readonly memories = new BoundedMap<string, Memory>(1000)
  private readonly silentAt = new BoundedMap<string, number>(1000)

  constructor(topics: Topics) {
    this.topics = topics
  }

  /** Tries each source in turn. Only chunks and unanswered peeks are worth the client's temporary subscription. */
  private read(partition: string, subscription: string, hasChunks: boolean, ...[ids, visit]: Parameters<Source>) {
    return Effect.gen({ self: this }, function*() {
      const provided = Option.getOrUndefined(yield* Effect.serviceOption(PulsarClient))
      const client = (yield* SurveyClient) ?? (provided && Effect.succeed(provided.internals))
      const sources: Array<readonly [string, Source<unknown>]> = [["peeks", byPeeks(this.topics, partition)]]
      if (client !== undefined) {
        sources.push([
          "client",
          (...args) => Effect.flatMap(client, (it) => byClient(it, partition, subscription)(...args))
        ])
      }
      if (hasChunks) sources.reverse()
      let latest: EntryId | undefined
      for (const [name, source] of sources) {
        const key = `${name} ${TopicName.baseOf(partition)}`
        const now = yield* Clock.currentTimeMillis
        const isLast = name === sources.at(-1)![0]
        if (now - (this.silentAt.get(key) ?? -Infinity) < restMillis) continue
        const silence = Effect.suspend(() => {
          const before = latest
          return Effect.delay(Effect.sync(() => latest === before), patienceMillis[isLast ? "last" : "first"])
        }).pipe(Effect.repeat({ until: (isSilent) => isSilent }), Effect.map(() => void this.silentAt.set(key, now)))
        const left = ids.filter((id) => latest === undefined || isBefore(latest, id))
        const reading = source(left, (entry) => (latest = entry.id, visit(entry)))
        // A client of another cluster finds none of the entries.
        if ((yield* Effect.raceFirst(Effect.isSuccess(reading), silence)) && latest !== undefined) return
      }
      return yield* Effect.fail("unreadable" as const)
    })
  }

  /** With `wantsAll` the reading goes on after a whole oldest message. Undefined if the subscription has no backlog. */
  survey(
    partition: string,
    subscription: string,
    storage: InternalStats,
    { deadline, wantsAll }: { readonly deadline: number; readonly wantsAll: boolean }
  ): Effect.Effect<Survey | undefined> {
    return Effect.gen({ self: this }, function*() {
      const clock = yield* Clock.Clock
      const now = clock.currentTimeMillisUnsafe()
      const ranges = Object.hasOwn(storage.cursors, subscription)
        ? unacknowledgedOf(storage, storage.cursors[subscription])
        : []
      if (ranges.length === 0) return undefined
      const [[start, firstGap]] = ranges
      const memory = this.memoryOf(`${partition} ${subscription}`, keyOf(entryAt(storage, start)!))
      const { known, last } = memory
      if (last?.wantsAll === wantsAll && now < last.validUntil) return last.survey

      const tally = new Tally()
      const bytes = { fresh: 0, past: 0 }
      let isLate = false
      let isWhole = false
      const source: Source<"unreadable"> = (ids, visit) => {
        let at = 0
        while (at < ids.length && known.has(keyOf(ids[at]))) if (visit(known.use(keyOf(ids[at++]))!)) return Effect.void
        if (at === ids.length) return Effect.void
        return this.read(partition, subscription, tally.oldest !== undefined, ids.slice(at), (entry) => {
          known.set(keyOf(entry.id), entry)
          bytes.fresh += entry.bytes
          return visit(entry) || (isLate = clock.currentTimeMillisUnsafe() > deadline)
        })
      }
      const add = (entry: Entry): boolean => {
        bytes.past = tally.add(entry) === tally.oldest ? 0 : bytes.past + entry.bytes
        isWhole = tally.oldest?.kind === "whole"
        return (isWhole && !wantsAll) || tally.entries >= maxEntries || bytes.past > maxBytesPast
      }
      const end = yield* Effect.gen(function*() {
        yield* source([entryAt(storage, start)!], add)
        const { oldest } = tally
        if (oldest === undefined) return "enough" as const
        // Most whole messages have adjacent chunks, and then the last one is proof.
        if (!wantsAll && oldest.kind === "unfinished" && start + oldest.count <= firstGap) {
          yield* source(
            [entryAt(storage, start + oldest.count - 1)!],
            ({ chunk }) => isWhole = chunk?.uuid === oldest.uuid && chunk.index === oldest.count - 1
          )
          if (isWhole) return "enough" as const
        }
        const isAll = yield* readRanges(source, storage, ranges.with(0, [start + 1, firstGap]), add)
        return isAll ? "all" as const : isLate ? "late" as const : "enough" as const
      }).pipe(Effect.orElseSucceed(() => "failed" as const))

      const isAsBefore = last !== undefined && last.survey.tally.oldest?.entries.length === tally.oldest?.entries.length
      const survey = { tally, isWhole, end, grownAt: isAsBefore ? last.survey.grownAt : now }
      const validFor = end === "late" ? 0 : Math.min(restMillis, Math.floor(bytes.fresh / bytesPerMilli))
      memory.last = { survey, wantsAll, validUntil: now + validFor }
      return survey
    })
  }

  private memoryOf(subject: string, first: string): Memory {
    if (this.memories.use(subject)?.first !== first) {
      this.memories.set(subject, { first, known: new BoundedMap(2 * maxEntries) })
    }
    return this.memories.get(subject)!
  }
}

const surveyors = new WeakMap<Topics, Surveyor>()

export const surveyorOf = (topics: Topics): Surveyor =>
  surveyors.get(topics) ?? surveyors.set(topics, new Surveyor(topics)).get(topics)!
