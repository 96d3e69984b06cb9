/**
 * `effect-pulsar produce`: text, standard input, files and folders of files as messages.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stdio from "effect/Stdio"
import * as Stream from "effect/Stream"
import * as Codec from "../../Codec.ts"
import * as Producer from "../../Producer.ts"
import * as Compression from "../../Protocol/compression.ts"
import { isPulsarError, type PulsarError } from "../../PulsarError.ts"
import { type Event, Telemetry } from "../../Telemetry.ts"
import * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import { flagText } from "../../Warnings/commandText.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import { withNotes } from "../output/help.ts"
import * as Output from "../output/output.ts"
import * as Progress from "../output/progress.ts"
import { admitRawBytes, makeEncoder, warnOfRawBytes } from "../schemas/topicSchema.ts"
import { type Copy, idOf, makeCopier } from "./copies.ts"
import * as Files from "./files.ts"
import { makeLineReader } from "./jsonLine.ts"
import { lines } from "./lines.ts"
import { pacedInput } from "./pacedInput.ts"

const flags = {
  topic: Flags.topic,
  more: Argument.String("more").pipe(
    Argument.withMetavar("PATH"),
    Argument.withDescription("More files after --file, so that a shell can expand --file *.jpg"),
    Argument.variadic()
  ),
  message: Flags.text("message", "TEXT", "Send this text").pipe(Flag.withAlias("m")),
  file: Flags.named(
    "file",
    "PATH",
    "Send this file as one message; a folder: each file in it. The name is sent as the property filename. Repeatable"
  ).pipe(Flag.withAlias("f"), Flag.atLeast(0)),
  lines: Flags.toggle("lines", "Send each line of standard input as a message, instead of all of it as one"),
  json: Flags.toggle(
    "json",
    "Send the JSON lines of read --json from standard input"
  ),
  encode: Flags.toggle(
    "encode",
    "The input is JSON, to be encoded by the topic's latest schema. With --json: the field value of each line"
  ),
  empty: Flag.Boolean("empty").pipe(
    Flag.withDescription(
      "Send empty standard input as an empty message without a warning; --no-empty fails instead, also for a file"
    ),
    Flag.optional
  ),
  summary: Flags.toggle("summary", "At the end write one JSON object: topic, messages, bytes, messageIds"),
  key: Flags.key("The messages' key: picks the partition, and the consumer of a key_shared subscription"),
  hashingScheme: Flags.hashingScheme,
  property: Flags.property("A property of every message. Repeatable"),
  compression: Flag.Literals("compression", Compression.types).pipe(
    Flag.withDescription("How the messages are compressed. Default: none"),
    Flag.withDefault("none")
  ),
  sending: Flag.Literals("sending", ["batch", "chunk", "auto"]).pipe(
    Flag.withDescription(
      "batch: small messages share an entry, a large one fails; chunk: a large message is split into chunks; auto: both. " +
        "Default: auto, for JSON lines chunk, on a non-persistent topic batch"
    ),
    Flag.optional
  ),
  maxMessageSize: Flags.size(
    "max-message-size",
    "The largest chunk. Default, and at most: what the broker accepts",
    Files.maxSize
  ),
  ...Flags.connection
}

type Input = Command.Command.Config.Infer<typeof flags>

const misuseOf = (input: Input): string | undefined => {
  if (input.more.length > 0 && input.file.length === 0) {
    const [extra] = input.more
    return `${JSON.stringify(extra)} is not expected here; write ${flagText("--message", extra)} to send it, ` +
      `or ${flagText("--file", extra)} to send a file`
  }
  if (Option.isSome(input.message) && input.file.length > 0) {
    return "--message and --file exclude each other; send one, then the other"
  }
  if (input.lines && (Option.isSome(input.message) || input.file.length > 0)) {
    return "--lines reads standard input; leave out --message and --file, and redirect with < FILE"
  }
  if (input.json && (Option.isSome(input.message) || input.file.length > 0 || input.lines)) {
    return "--json reads JSON lines from standard input; for a report in JSON write --summary"
  }
  if (input.encode && input.file.length > 0) {
    return "--encode takes no --file; redirect standard input with < FILE"
  }
  if (!TopicName.isPersistent(input.topic) && sendingOf(input).sending !== "batch") {
    return "a non-persistent topic can't carry chunks; use --sending batch, and no --max-message-size"
  }
  if (Option.isSome(input.maxMessageSize) && Option.getOrUndefined(input.sending) === "batch") {
    return "--max-message-size is the size of chunks; use --sending auto or chunk with it"
  }
  return undefined
}

const sendingOf = (input: Input): Producer.SendingOptions => {
  const maxMessageSize = Option.getOrUndefined(input.maxMessageSize)
  const fallback = !TopicName.isPersistent(input.topic) && maxMessageSize === undefined ? "batch" : "auto"
  const sending = Option.getOrElse(input.sending, () => fallback)
  return sending === "batch" ? { sending } : { sending, maxMessageSize }
}

/** Updates the progress bar as the chunks of a large message are sent. */
const follow = (state: Progress.State, sizeOf: () => number) => {
  let total = 1
  let sent = 0
  return (event: Event): void => {
    if (event._tag === "ProducerChunkStart") {
      total = Math.max(1, event.measurements.total_size)
      sent = 0
    } else if (event._tag === "ProducerChunkSent") {
      sent += event.measurements.chunk_size
      // The chunks are compressed, but the progress bar counts uncompressed bytes.
      state.partial = Math.min(1, sent / total) * sizeOf()
    }
  }
}

const standardInput = Stream.unwrap(Effect.gen(function*() {
  const isQuiet = yield* Flags.Quiet
  const stdio = yield* Stdio.Stdio
  if (!isQuiet && (yield* stdio.stdinIsTerminal)) yield* Output.note("reading from the terminal; end with Ctrl-D")
  return Stream.mapError(
    stdio.stdin,
    (error) => Errors.failure(`can't read standard input: ${Errors.whyNot(error)}`, error)
  )
}))

const inputLines = lines(pacedInput(standardInput))

const producerOptionsOf = (input: Input) => ({
  compression: input.compression,
  hashingScheme: input.hashingScheme,
  sendTimeout: Client.sendTimeoutOf(input)
})

/** The sending options for copies: each is an entry of its own, unless --sending asks for batches. */
const copyingOf = (input: Input): Producer.SendingOptions => {
  const options = sendingOf(input)
  if (Option.isSome(input.sending)) return options
  return options.sending === "auto" ? { sending: "chunk", maxMessageSize: options.maxMessageSize } : { batching: false }
}

const emptyInput = (what: string) =>
  Errors.failure(`${what} is empty, so nothing was sent; for an empty message pass --message "" without --no-empty`)

const refusesEmpty = ({ empty, key }: Input) => Option.isSome(key) || Option.contains(empty, false)

/** Empty input is often the output of a failed job. */
const refuseEmpty = ({ key }: Input, what: string) =>
  Option.isNone(key) ? emptyInput(what) : Errors.failure(
    `${what} is empty, and an empty message would delete its key on a compacted topic, so nothing was sent; ` +
      `to delete the key on purpose pass --message "" ${flagText("--key", key.value)}`
  )

const isBlank = (line: Uint8Array): boolean => line.every((byte) => byte === 0x20 || byte === 0x09 || byte === 0x0d)

/** The callback for messages whose receipts have arrived, with their ids and their size. */
type OnSent = (ids: ReadonlyArray<string | null>, bytes: number) => Effect.Effect<void>

/** Gives a function that sends copies with the key and the properties of the flags. */
const makeSender = Effect.fnUntraced(function*(input: Input, onSent: OnSent) {
  const sendCopies = yield* makeCopier({ ...producerOptionsOf(input), ...copyingOf(input) })
  const checkSchema = yield* Effect.cached(warnOfRawBytes(input.topic))
  const given = Object.fromEntries(input.property)
  const withFlags = ({ fields, ...copy }: Copy): Copy => {
    const key = Option.getOrElse(input.key, () => fields.key)
    return { ...copy, fields: { ...fields, key, properties: { ...fields.properties, ...given } } }
  }
  return Effect.fnUntraced(function*(copies: ReadonlyArray<Copy>) {
    const bytes = copies.reduce((sum, { payload }) => sum + (payload?.length ?? 0), 0)
    if (copies.length > 0) yield* onSent(yield* sendCopies(input.topic, copies.map(withFlags)), bytes)
    if (copies.some(({ payload, schema }) => schema === undefined && payload !== null)) yield* checkSchema
  })
})

const encoderOf = Effect.fnUntraced(function*({ key, topic }: Input) {
  const encoder = yield* makeEncoder(topic)
  return encoder.setsKey && Option.isSome(key)
    ? yield* Errors.usage(`the key of a message of ${topic} comes from its key/value pair; leave out --key`)
    : encoder
})

const isOfSend = ({ operation }: PulsarError): boolean => operation === "send" || operation === "registerSchema"

/** Whether a `sendAll` has refused one of its values, and so has sent none of them. */
const isRefused = ({ reason }: PulsarError): boolean =>
  reason._tag === "MessageTooLargeError"
    ? reason.wasSent !== true
    : ["InvalidConfigError", "EncodeError", "IncompatibleSchemaError"].includes(reason._tag)

/**
 * Sends the values of the lines with these numbers in one call. If one is refused, it halves them until all before that one are sent.
 * The error says where to resume.
 */
const sendNumbered = <A, E, R>(
  values: ReadonlyArray<A>,
  numbers: ReadonlyArray<number>,
  send: (values: ReadonlyArray<A>) => Effect.Effect<void, E, R>
): Effect.Effect<void, E | Errors.Midway, R> =>
  Effect.catch(send(values), (cause): Effect.Effect<void, E | Errors.Midway, R> => {
    const [first, last] = [numbers[0], numbers.at(-1)]
    // A producer that can't start says nothing about any line.
    if (!isPulsarError(cause) || !(isOfSend(cause) || first > 1)) return Effect.fail(cause)
    const midway = (done: string) => Effect.fail(new Errors.Midway({ cause, done }))
    if (!isOfSend(cause) || !isRefused(cause)) {
      return midway(
        first > 1
          ? `the lines before line ${first} are sent, and any up to line ${last} may be`
          : `any line up to line ${last} may be sent`
      )
    }
    if (values.length === 1) {
      return midway(`that is line ${first}${first > 1 ? ", and the lines before it are sent" : ""}`)
    }
    const part = (from: number, to?: number) =>
      Effect.suspend(() => sendNumbered(values.slice(from, to), numbers.slice(from, to), send))
    const half = values.length >> 1
    return Effect.andThen(part(0, half), part(half))
  })

/** Sends the lines up to the first invalid one, so that the error can say where to resume. */
const sendLines = <E, R>(
  read: (line: Uint8Array) => Effect.Effect<Copy, string>,
  send: (copies: ReadonlyArray<Copy>) => Effect.Effect<void, E, R>
) => {
  let number = 0
  return Stream.runForEachArray(
    inputLines,
    Effect.fnUntraced(function*(lines) {
      const copies: Array<Copy> = []
      const numbers: Array<number> = []
      for (const line of lines) {
        number++
        if (isBlank(line)) continue
        const copy = yield* Effect.result(read(line))
        if (copy._tag === "Failure") {
          yield* sendNumbered(copies, numbers, send)
          const before = number > 1 ? "; the lines before it are sent" : ""
          return yield* Errors.failure(`line ${number}: ${copy.failure}${before}`)
        }
        copies.push(copy.success)
        numbers.push(number)
      }
      yield* sendNumbered(copies, numbers, send)
    })
  )
}

const sendJsonLines = Effect.fnUntraced(function*(input: Input, onSent: OnSent) {
  const encoder = input.encode ? yield* encoderOf(input) : undefined
  const send = yield* makeSender(input, onSent)
  const ignored = new Set<string>()
  let warnedFields = 0
  const warnOfFields = Effect.gen(function*() {
    const names = [...ignored].slice(warnedFields)
    warnedFields = ignored.size
    if (names.length > 0) yield* Effect.logWarning(`unknown fields of the lines are not sent: ${names.join(", ")}`)
  })
  const readLine = makeLineReader((name) => ignored.add(name), input.encode)
  const read = (line: Uint8Array) => {
    const copy = Effect.fromResult(readLine(line))
    return encoder === undefined ? copy : Effect.flatMap(copy, (one) => encoder.ofLine(line, one))
  }
  yield* sendLines(read, (copies) => Effect.andThen(warnOfFields, send(copies)))
})

const sendValues = Effect.fnUntraced(function*(input: Input, onSent: OnSent) {
  const { ofValue } = yield* encoderOf(input)
  const send = yield* makeSender(input, onSent)
  if (input.lines) return yield* sendLines(ofValue, send)
  const text = Option.isSome(input.message) ? Buffer.from(input.message.value) : yield* wholeInput
  yield* send([yield* Effect.mapError(ofValue(text), (why) => Errors.failure(`nothing was sent: ${why}`))])
})

const sendBytes = Effect.fnUntraced(function*(
  input: Input,
  files: ReadonlyArray<Files.Found>,
  { state, visible }: Progress.Progress,
  onSent: OnSent
) {
  if (Option.contains(input.message, "") && Option.contains(input.empty, false)) return yield* emptyInput("--message")
  let current = 0
  const producer = yield* Effect.provideService(
    Producer.make({
      ...producerOptionsOf(input),
      ...sendingOf(input),
      topic: Topic.make(input.topic, { codec: Codec.bytes })
    }),
    Telemetry,
    visible ? follow(state, () => current) : undefined
  )
  yield* admitRawBytes(input.topic)
  const key = Option.getOrUndefined(input.key)
  const given = Object.fromEntries(input.property)
  const optionsOf = (file: Files.Found) => ({ key, properties: { filename: file.name, ...given } })

  const sendAll = Effect.fnUntraced(function*(values: ReadonlyArray<Uint8Array>, of?: ReadonlyArray<Files.Found>) {
    current = values.length === 1 ? values[0].length : 0
    const receipts = yield* producer.sendAll(
      values,
      of ? (_, index) => optionsOf(of[index]) : { key, properties: given }
    )
    yield* onSent(receipts.map(idOf), values.reduce((sum, { length }) => sum + length, 0))
  })

  /** Streams a file, without holding all of it in memory. */
  const sendFile = Effect.fnUntraced(function*(file: Files.Found) {
    current = file.size
    const receipt = yield* producer.sendStream(Files.stream(file), { ...optionsOf(file), length: file.size }).pipe(
      Effect.catchReason(
        "PulsarError",
        "StreamError",
        (reason) => Effect.fail(Errors.failure(`${file.path} changed while it was sent: ${reason.message}`, reason))
      )
    )
    yield* onSent([idOf(receipt)], file.size)
  })

  if (Option.isSome(input.message)) return yield* sendAll([new TextEncoder().encode(input.message.value)])
  if (files.length === 0) {
    if (input.lines) {
      const warn = yield* Effect.cached(Effect.logWarning(
        "a line holds carriage returns, and only a line feed ends a line; if they are line ends, add | tr '\\r' '\\n'"
      ))
      let number = 0
      return yield* Stream.runForEachArray(inputLines, (values) =>
        Effect.andThen(
          values.some((line) => line.includes(0x0d)) ? warn : Effect.void,
          sendNumbered(values, values.map(() => ++number), sendAll)
        ))
    }
    const value = yield* wholeInput
    if (value.length === 0 && refusesEmpty(input)) return yield* refuseEmpty(input, "standard input")
    if (value.length === 0 && Option.isNone(input.empty)) {
      yield* Effect.logWarning("standard input is empty, so an empty message is sent; pass --no-empty to fail instead")
    }
    yield* sendAll([value])
  }
  // Only reading shows whether a pipe is empty, and a pipe can be read only once.
  const readEarly = new Map<Files.Found, Uint8Array>()
  for (const file of refusesEmpty(input) ? files.filter(({ size }) => size === 0) : []) {
    const bytes = yield* Files.read(file)
    if (bytes.length === 0) return yield* refuseEmpty(input, file.path)
    readEarly.set(file, bytes)
  }
  const read = (file: Files.Found) => readEarly.has(file) ? Effect.succeed(readEarly.get(file)!) : Files.read(file)
  // A file must be read whole if it is compressed, or if the topic is non-persistent and so has no chunking.
  const streams = input.compression === "none" && TopicName.isPersistent(input.topic)
  for (const group of Files.groups(files)) {
    state.subject = group[0].name
    if (streams && group[0].size > Files.groupBytes) yield* sendFile(group[0])
    else yield* sendAll(yield* Effect.forEach(group, read, { concurrency: 8 }), group)
  }
})

const send = Effect.fnUntraced(function*(input: Input) {
  const files = yield* Files.find([...input.file, ...input.more])
  const progress = yield* Progress.make({
    verb: "sending",
    totalBytes: files.length === 0 ? undefined : files.reduce((sum, { size }) => sum + size, 0),
    totalMessages: files.length === 0 ? undefined : files.length
  })
  const { state } = progress
  const messageIds: Array<ReadonlyArray<string | null>> = []
  const onSent: OnSent = (ids, bytes) => {
    state.messages += ids.length
    state.bytes += bytes
    state.partial = 0
    if (input.summary) messageIds.push(ids)
    return Effect.logDebug(`sent ${ids.map((id) => id ?? "a duplicate").join(", ")}`)
  }
  if (input.json) yield* sendJsonLines(input, onSent)
  else if (input.encode) yield* sendValues(input, onSent)
  else yield* sendBytes(input, files, progress, onSent)
  // Empty input is usually no error, because a filter like grep may yield no lines.
  if (state.messages === 0 && (input.json || Option.contains(input.empty, false))) {
    return yield* Errors.failure("standard input is empty, so nothing was sent")
  }
  yield* progress.finish("sent")
  const { bytes, messages } = state
  if (input.summary) yield* Output.printJson([{ topic: input.topic, messages, bytes, messageIds: messageIds.flat() }])
})

/** All of standard input. */
const wholeInput = Effect.gen(function*() {
  const parts: Array<Uint8Array> = []
  let size = 0
  yield* Stream.runForEach(standardInput, (bytes) => {
    parts.push(bytes)
    size += bytes.length
    return size > Files.maxSize
      ? Errors.failure(
        `standard input has more than ${Files.maxSize} bytes, the most that a message can have; use --lines`
      )
      : Effect.void
  })
  return parts.length === 1 ? parts[0] : Buffer.concat(parts, size)
})

export const produce = Command.make("produce", flags, (input) => Client.run("produce", input, send(input))).pipe(
  Command.validate(Flags.refuse(misuseOf)),
  Command.withShortDescription("Send text, standard input, files or folders as messages"),
  Command.withDescription(withNotes(
    "Send messages to a topic: a text, standard input, files, or all files of a folder. A message may have any size: " +
      "one above the broker's maximum message size is sent in chunks. " +
      "Ends when the broker has confirmed every message.",
    [
      "--json skips blank lines, and warns of unknown fields.",
      "--lines drops a byte order mark, Windows line ends and blank lines at the end. Other carriage returns get a " +
      "warning.",
      "Lines that have already been read are sent together, up to 4 MiB. If a send fails, the error says which lines " +
      "are sent, and which may be.",
      "Empty input is sent as an empty message, with a warning. With --lines nothing is sent. With --no-empty, " +
      "--json or --key the command fails. With --no-empty or --key it also fails for an empty file.",
      "--encode reads UTF-8 and UTF-16. It refuses a value that doesn't fit the schema, and an object that fits " +
      "several branches of a union. For a JSON schema it checks the fields' names and whole numbers. PROTOBUF schemas lack field " +
      "numbers, so only PROTOBUF_NATIVE works.",
      "A time without a zone is local. But --encode stores an Avro date, a local-timestamp or a timestamp of Debezium " +
      "as it is written, and converts it to UTC only if it has a zone."
    ]
  )),
  Command.withExamples([
    { command: `effect-pulsar produce orders --message "hello"`, description: "Send a text" },
    { command: "effect-pulsar produce orders < order.json", description: "Send standard input as one message" },
    {
      command: "effect-pulsar produce orders --json < orders.jsonl",
      description: "Send the messages that read --json wrote"
    },
    {
      command: `effect-pulsar produce orders --encode --message '{"id":"7"}'`,
      description: "Send JSON as the topic's Avro or Protobuf"
    },
    { command: "tail -f app.log | effect-pulsar produce logs --lines", description: "Send each line as it comes" },
    {
      command: "effect-pulsar produce backups --file dump.sql --compression zstd",
      description: "Send a large file, compressed and in chunks"
    },
    {
      command: "effect-pulsar produce photos --file ./album --property album=summer",
      description: "Send each file of a folder; consume --output restores the folder"
    }
  ])
)
