/** The base of the components above the subscription. Each declares what it needs beyond the core. */
import * as Cause from "effect/Cause"
import type * as Clock from "effect/Clock"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { ChunkAssembler } from "../../Chunking/chunkAssembler.ts"
import type { StallCure } from "../../Client/adminServices.ts"
import type { Lookup } from "../../Client/lookup/lookup.ts"
import type { SilenceCause } from "../../ConnectionState.ts"
import type { RunFork } from "../../internal/runFork.ts"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import type { Envelope } from "../../Message.ts"
import { type EntryId, MessageId } from "../../MessageId.ts"
import type { MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import * as PulsarError from "../../PulsarError.ts"
import type { Emit } from "../../Telemetry.ts"
import type { Budget } from "../budget.ts"
import type { LetterWriter } from "../deadLetter/writer.ts"
import type { ChunkMemory } from "../messages/chunkMemory.ts"
import type { Returning } from "../messages/deliveredEntry.ts"
import type { Outstanding } from "../messages/outstanding.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { Settings } from "../settings.ts"
import type { ReceiveStats } from "../stats.ts"
import type { Timers } from "../timers.ts"
import type { ReceiveTraps } from "../warnings/traps.ts"
import { Component } from "./component.ts"
import type { OrderedLoops } from "./interfaces.ts"
import type { Omission } from "./position/readerHooks.ts"
import type { SessionPosition } from "./position/sessionPosition.ts"
import type { Subscription } from "./subscription.ts"

/** What a consumer gives each of its sessions. */
export interface ConsumerDeps {
  readonly clock: Clock.Clock
  readonly lookup: Lookup
  readonly assembler: ChunkAssembler<MessageMetadata>
  readonly queue: MessageQueue
  readonly holds: OrderedLoops
  readonly returns: Returning
  /**
   * Limits the delayed messages that a Shared or Key_Shared session holds because the broker has not. They may fill it for hours, so
   * it is apart from the budget of `holds`, without which an ordered loop would stop.
   */
  readonly earlyBudget: Budget
  readonly memory: ChunkMemory
  readonly traps: ReceiveTraps
  readonly runs: { readonly hasRunTransactions: boolean }
  /** The consumer's close begins before its loops stop. */
  readonly closing: { readonly hasBegun: boolean }
  readonly stallCure: StallCure | undefined
  readonly idleChecks: boolean
  readonly letters: LetterWriter | undefined
  readonly emit: Emit | undefined
  readonly pause: (millis: number) => Effect.Effect<void>
  readonly onSilence: (cause: SilenceCause) => void
  /** Called when the consumer becomes active or inactive on this partition. */
  readonly onActive: ((isActive: boolean) => void) | undefined
  readonly onEnded: () => void
  /** Called when someone else may have reset the subscription. */
  readonly onReset: (() => void) | undefined
  /** Called when arrived entries have been processed, even if none became a message. */
  readonly onRead: (() => void) | undefined
}

export interface Core {
  readonly consumer: ConsumerDeps
  readonly stats: ReceiveStats
  readonly settings: Settings
  readonly runFork: RunFork
  readonly timers: Timers
  readonly outstanding: Outstanding<Envelope>
  readonly position: SessionPosition
  readonly subscription: Subscription
}

export abstract class SessionComponent<Deps = unknown> extends Component<Core & Deps> {
  constructor({ consumer, outstanding, position, runFork, settings, stats, subscription, timers }: Core, deps: Deps) {
    super(settings, { consumer, outstanding, position, runFork, settings, stats, subscription, timers, ...deps })
  }

  protected idOf({ entryId, ledgerId }: EntryId): MessageId {
    return new MessageId(ledgerId, entryId, this.settings.partition, -1, 0, undefined, undefined, this.settings.segment)
  }

  /** Warns of something that the application won't get. A reader decides by itself how to report that. */
  protected warnOfOmitted(omission: Omit<Omission, "topic">): void {
    const { reader } = this.deps.position
    if (reader === undefined) this.warn(omission.code, omission.text)
    else reader.onOmitted(omission)
  }

  protected warnNoMemory(what: string, cause: Error): void {
    const reason = new PulsarError.DecodeError({ message: cause.message, cause })
    this.warn(
      "out_of_memory",
      `a message ${what}: there is no memory for it; maxUncompressedSize and ` +
        "chunks.maxChunkedMessageSize limit what a message may take",
      Cause.fail(PulsarError.make("receive", reason, this.settings.topic))
    )
  }

  /** Limits the time of a request, and labels its errors with the operation that the user called. */
  protected asOperation<A>(name: string, limit: Duration.Duration, request: Effect.Effect<A, PulsarError.PulsarError>) {
    const { topic } = this.settings
    const limited = withTimeLimit(request, limit, name, topic)
    return Effect.mapError(
      limited,
      (error) => error.operation === name ? error : PulsarError.make(name, error.reason, topic)
    )
  }
}
