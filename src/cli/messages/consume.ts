/**
 * `effect-pulsar consume`: a subscription's messages to standard output or into a folder.
 *
 * A message is acknowledged when the operating system has all of it, and not before: whatever happens in between, it
 * comes again.
 */
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stdio from "effect/Stdio"
import * as Stream from "effect/Stream"
import * as ClaimCheck from "../../ClaimCheck.ts"
import * as Consumer from "../../Consumer.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { type Event, Telemetry } from "../../Telemetry.ts"
import * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import * as Warnings from "../../Warnings.ts"
import { subscribeCommand } from "../../Warnings/commandText.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { payloadNote, withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import * as Progress from "../output/progress.ts"
import { protectSystem } from "../subscriptions/backlog.ts"
import * as Inbox from "./inbox.ts"
import { fieldsOf } from "./jsonLine.ts"
import { makePrinter } from "./printer.ts"
import { rawTopic } from "./reading.ts"
import { messageRowOf } from "./rows.ts"
import { toEnd } from "./toEnd.ts"

const flags = {
  topic: Flags.topic,
  subscription: Flags.subscription(
    "The subscription. It stays on the broker and keeps messages; to look only, use read"
  ),
  create: Flag.Boolean("create").pipe(
    Flag.withDescription("Create a missing topic without a warning; --no-create fails instead"),
    Flag.optional
  ),
  allowSystem: Flags.allowSystem,
  type: Flag.Literals("type", ["exclusive", "shared", "failover", "key_shared"]).pipe(
    Flag.withAlias("t"),
    Flag.withDescription(
      "exclusive: one consumer only; failover: one active consumer, the others stand by; shared: each message to one consumer; " +
        "key_shared: each key to one consumer. Default: exclusive"
    ),
    Flag.withDefault("exclusive")
  ),
  position: Flag.Literals("position", ["earliest", "latest"]).pipe(
    Flag.withDescription(
      "Where a new subscription begins: at the oldest stored message, or at the next new one. Default: latest"
    ),
    Flag.withDefault("latest")
  ),
  count: Flags.count("End after this many messages. Default: wait for more until interrupted"),
  toEnd: Flags.toggle(
    "to-end",
    "End when the backlog of the start is done. If the rest of it doesn't come for 5 seconds, end with the exit code 3"
  ),
  output: Flags.text(
    "output",
    "DIR",
    "Write each message to a file in this folder, named by its property filename, else by its id; never replaces a file"
  ).pipe(Flag.withAlias("o")),
  json: Flags.toggle(
    "json",
    "Write one JSON object a line: messageId, key, properties, publishTime, eventTime, redeliveryCount, size, chunks, " +
      "schema, value or claim, and text, or base64 when the message is not UTF-8; with --output, file replaces the content"
  ),
  ...Flags.connection
}

type Input = Command.Command.Config.Infer<typeof flags>
type Received = Message<Uint8Array | null>
type Arriving = Message<Consumer.ByteStream>

const types = { exclusive: "exclusive", shared: "shared", failover: "failover", key_shared: "keyShared" } as const

/** Updates the progress bar as the chunks of a large message arrive. */
const follow = (state: Progress.State) => {
  let whole = 0
  return (event: Event): void => {
    if (event._tag !== "ConsumerChunkReceived") return
    const { chunk_id, num_chunks } = event.measurements
    const isLast = chunk_id + 1 >= num_chunks
    if (isLast) whole++
    state.arrived = isLast ? whole : whole + (chunk_id + 1) / num_chunks
    state.subject = isLast ? "" : `chunk ${chunk_id + 1} of ${num_chunks}`
  }
}

const messagesAhead = 1000

/** Subscribes, and warns if that creates the topic, because a missing topic is often a typing error. */
const subscribe = <A, R>(
  { create, topic }: Input,
  make: (createTopic: boolean) => Effect.Effect<A, PulsarError, R>
) => {
  // Always create a non-persistent topic, which exists only while it is in use.
  if (!TopicName.isPersistent(topic)) return make(true)
  if (Option.isSome(create)) return make(create.value)
  const warning = `${topic} did not exist and was created; pass --no-create to fail instead, or --create for no warning`
  return Effect.catchReason(
    make(false),
    "PulsarError",
    "TopicNotFoundError",
    () => Effect.tap(make(true), Effect.logWarning(warning))
  )
}

const receive = Effect.fnUntraced(function*(input: Input) {
  if (input.subscription.trim() === "") {
    return yield* Errors.usage("--subscription is empty; give the subscription a name")
  }
  if (input.toEnd && Option.isSome(input.count)) {
    return yield* Errors.usage("--to-end and --count both say when to end; leave out one of them")
  }
  yield* protectSystem(input.subscription, input.allowSystem)
  if (TopicName.isScalable(input.topic) && input.type !== "failover") {
    yield* Effect.logWarning(
      `the broker can lose messages of ${input.subscription} while no consumer runs, unless you have once run ` +
        subscribeCommand(input.topic, input.subscription)
    )
  }
  const stdio = yield* Stdio.Stdio
  const count = Option.getOrUndefined(input.count)
  const toTerminal = yield* stdio.stdoutIsTerminal
  const inbox = Option.isSome(input.output) ? yield* Inbox.make(input.output.value) : undefined
  const printer = yield* makePrinter(input.json)
  const progress = yield* Progress.make({
    verb: "receiving",
    shared: toTerminal && (inbox === undefined || input.json),
    totalMessages: count
  })
  const { state } = progress

  const options = {
    subscription: input.subscription,
    type: types[input.type],
    initialPosition: input.position,
    delays: "ignore" as const,
    batchIndexAck: true
  }
  const upToCount = <A, E, R>(all: Stream.Stream<A, E, R>) => count === undefined ? all : Stream.take(all, count)
  const watched = Effect.provideService(Telemetry, progress.visible ? follow(state) : undefined)
  /**
   * The partitions whose last acknowledged message is in the middle of a batch, so that the batch is only partly
   * acknowledged.
   */
  const insideBatch = new Set<string>()
  const done = ({ messageId: { batchIndex, batchSize, segment }, topic }: Envelope, bytes: number): void => {
    state.messages++
    state.bytes += bytes
    if (batchIndex < batchSize - 1) insideBatch.add(`${topic} ${segment}`)
    else insideBatch.delete(`${topic} ${segment}`)
  }

  const printAll = Effect.gen(function*() {
    const consumer = yield* subscribe(input, (createTopic) =>
      watched(Consumer.make({
        ...options,
        createTopic,
        topic: rawTopic(input.topic),
        receiverQueueSize: Math.min(messagesAhead, count ?? Infinity),
        // The command never seeks, and prints an array in one write.
        maxMessagesPerPull: options.type === "exclusive" ? messagesAhead / 2 : undefined
      })))
    const print = (messages: ReadonlyArray<Received>) => {
      // Only the write to standard output can be interrupted. The messages then stay unacknowledged, and are redelivered.
      return Effect.uninterruptibleMask((restore) =>
        restore(Effect.flatMap(Effect.forEach(messages, (it) => messageRowOf(it, printer.isDescribed)), printer.print))
          .pipe(
            Effect.andThen(consumer.ackAll(messages)),
            Effect.andThen(Effect.sync(() => {
              for (const message of messages) done(message, message.payload?.length ?? 0)
            }))
          )
      )
    }
    yield* input.toEnd
      ? toEnd(
        print,
        (each, options) => consumer.runBatchesToEnd(each, { ...options, maxMessages: messagesAhead / 2, maxWait: 0 })
      )
      : Stream.runForEachArray(upToCount(consumer.messages), print)
    return consumer.topic
  })

  /** Writes each message to a file while it arrives. A message whose transfer fails is redelivered. */
  const saveAll = (inbox: Inbox.Inbox) =>
    Effect.gen(function*() {
      const consumer = yield* subscribe(input, (createTopic) =>
        watched(Consumer.make({
          ...options,
          createTopic,
          topic: Topic.make(input.topic, { codec: ClaimCheck.frames }),
          assembly: "stream",
          reuseBuffers: true
        })))
      const save = (message: Arriving) =>
        Effect.uninterruptibleMask((restore) =>
          Effect.gen(function*() {
            const saved = yield* inbox.save(message, restore)
            yield* Effect.logDebug(`wrote ${saved.file}`)
            if (input.json) yield* restore(Output.printJson([{ ...fieldsOf(message, undefined), ...saved }]))
            yield* consumer.ack(message)
            done(message, saved.size)
            return true
          })
        ).pipe(
          Effect.catchReasons("PulsarError", {
            IncompleteError: ({ message }) =>
              Effect.as(Effect.logWarning(`${message}; waiting for its redelivery`), false),
            // The consumer has settled a message that it can't decompress.
            DecodeError: ({ message }) => Effect.as(Effect.logWarning(message), false)
          })
        )
      const saved = Stream.filter(Stream.mapEffect(consumer.messages, save), (isSaved) => isSaved)
      yield* input.toEnd ? toEnd(save, consumer.runToEnd) : Stream.runDrain(upToCount(saved))
      return consumer.topic
    })

  const topic = yield* inbox === undefined ? printAll : saveAll(inbox)
  if (count !== undefined && state.messages < count) {
    return yield* Errors.failure(
      `${topic} is terminated and had ${state.messages} of ${count} messages; ask for fewer with --count`
    )
  }
  if (insideBatch.size > 0 && !input.toEnd) {
    yield* Effect.logWarning(
      "--count ends inside a batch; its first messages are redelivered, unless the broker has batch index acknowledgement"
    )
  }
  yield* progress.finish("received")
})

// The client's warning names a cure for programs, so `receive` has its own.
const inOwnWords = Warnings.silence("subscription_unprotected")

export const consume = Command.make(
  "consume",
  flags,
  (input) => Client.run("consume", input, Effect.provide(receive(input), inOwnWords))
).pipe(
  Command.withShortDescription("Write a subscription's messages to standard output or into a folder"),
  Command.withDescription(withNotes(
    "Receive the messages of a subscription: as text, a line each, as JSON lines, or as files. A message is acknowledged " +
      "when it has been written, never before; one that was written and could not be acknowledged is redelivered. " +
      "The text of a message may hold line feeds: with --json each line is exactly one message.",
    [
      payloadNote,
      "--output refuses a message of a claim check, and leaves it unacknowledged.",
      "A missing topic is created with a warning, unless you pass --no-create.",
      "A damaged entry gets a warning, which doesn't change the exit code."
    ]
  )),
  Command.withExamples([
    {
      command: "effect-pulsar consume orders --subscription me",
      description: "Wait for messages and print them, until Ctrl-C"
    },
    {
      command: "effect-pulsar consume orders -s me --position earliest --count 10",
      description: "Print the first 10 messages and end"
    },
    {
      command: "effect-pulsar consume orders -s audit --to-end",
      description: "Print the backlog and end"
    },
    {
      command: "effect-pulsar consume orders -s audit --json | jq -r .properties.customer",
      description: "Show a property of each message"
    },
    {
      command: "effect-pulsar consume backups -s restore --position earliest --count 1 --output ./restored",
      description: "Receive a file"
    }
  ])
)
