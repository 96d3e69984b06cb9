/**
 * The accepted differences between a release's tests and today's code.
 *
 * A failed test has broken a program of that release, unless it is of one of the kinds below. An entry names the test and
 * its error, so the same test still fails the run when it fails in another way. A test ends at its first failure, so today's
 * version of it has to check the rest.
 */
import { type Release, releases } from "./history.ts"

/** The test file below `test/` without `.test.ts`, a part of the title, and a pattern for each of the test's errors. */
export type AcceptedFailure = readonly [file: string, title: string, error: RegExp]

export interface Difference {
  readonly kind:
    /** The release gave a wrong result. */
    | "correction"
    /** The project has decided on this change. */
    | "decision"
    /** One of the exceptions in docs/upgrading.md. */
    | "exception"
    /** The client behaves as in the release, and the test fails now and then. Prefer an entry in repairs.ts. */
    | "race"
  readonly reason: string
  readonly failures: Partial<Record<Release, ReadonlyArray<AcceptedFailure>>>
}

/** The error of `Effect.flip` on an effect that succeeds without a value. */
const succeeds = /^Error: Unknown error: undefined$/

/** The same failure in several releases. */
const inEach = (some: ReadonlyArray<Release>, failure: AcceptedFailure): Difference["failures"] =>
  Object.fromEntries(some.map((release) => [release, [failure]]))

/** From 203e16d on, some test files are in subfolders. */
const withSubfolders = ["203e16d", "fa8f3fff", "1900dd74", "fa492579"] as const
const readsSchema = /"PRODUCER", "SUBSCRIBE", "GET_SCHEMA", "GET_LAST_MESSAGE_ID", "FLOW", \]/
const readsSchemaByRest = /a%20b", "[\w/]+\/t\/schema", "[\w/]+\/t\/schema\/0", \]/
const unquotedKey = /nothing was sent; to delete the key on purpose pass --message "" --key k\b/

const ackForEachEntry: ReadonlyArray<AcceptedFailure> = [
  ["conformance/TestBroker", "one transaction spans partitions", /a length of 6 but got 14/],
  ["Transaction/transactions.broker", "one transaction spans partitions", /a length of 6 but got 14/]
]

const rewordedCommands: ReadonlyArray<AcceptedFailure> = [
  ["cli/cli", "a certificate for a plain connection", /--ca needs TLS/],
  ["cli/cli", "a second exclusive consumer is refused", /already has a consumer/],
  ["cli/cli.broker", "a second exclusive consumer is refused", /already has a consumer/]
]

const boostHashIsAccepted: ReadonlyArray<AcceptedFailure> = [
  ["options", "producer", /actual: (Array )?\[ (Array )?\[ "hashingScheme", "BoostHash", "accepted", \], \]$/]
]

const emptyAckIsProgress: ReadonlyArray<AcceptedFailure> = [
  ["cli/roles.broker", "an open transaction is named", / ok SUBSCRIPTION CONSUMER .* 0 s ago/]
]

/** The tests flip the result of `make`, so their error is the consumer. */
const madeConsumer = /^Error: \{"_id":"Consumer",/
const streamsHaveLetters: ReadonlyArray<AcceptedFailure> = [
  ["Consumer/Streaming", "assembly stream refuses", madeConsumer]
]

/** For tests that all releases have, and that 0fbd6d1 has under another title. */
const inEveryRelease = (
  ...tests: ReadonlyArray<readonly [file: string, oldTitle: string, title: string, error: RegExp]>
): Difference["failures"] => {
  const later = tests.map(([file, , title, error]) => [file, title, error] as const)
  return {
    "0fbd6d1": tests.map(([file, title, , error]) => [file, title, error]),
    ae51ba5: later,
    c7c8f2d: later,
    "203e16d": later
  }
}

export const differences: ReadonlyArray<Difference> = [
  {
    kind: "decision",
    reason: "The log quotes no payload, and these errors have the payload as their message.",
    failures: {
      ...inEveryRelease(["Consumer/Run", "the application has judged is one line", "logs one info line", /Error: …/]),
      fa8f3fff: [["Consumer/Run", "logs one info line", /Error: …/]]
    }
  },
  {
    kind: "correction",
    reason: "The log had the values of an error's fields. It has their names.",
    failures: { fa8f3fff: [["Warnings/Traps", "has the fields and place of", /to match/]] }
  },
  {
    kind: "exception",
    reason: "By default a broken upload is acknowledged without a dead letter.",
    failures: {
      "fa8f3fff": [
        ["Consumer/BrokenUploads", "is acknowledged only after the receipt of its dead letter", /never ends/],
        ["Consumer/StreamedLetters", "has the chunks of a broken upload", /never ends/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "A chunked message without room was redelivered, and came late. It arrives in its place.",
    failures: inEveryRelease(
      [
        "Reader",
        "for which there was no room come later",
        "evicted chunked messages arrive once",
        /expected \[ 'between', 'xyz', 'abc', 'end' \]/
      ],
      [
        "Reader",
        "they are asked for again after a while",
        "evicted chunked messages are redelivered",
        /expected \[ 'xyz', 'abc', 'end' \]/
      ],
      [
        "Chunking/ChunkScenarios",
        "asked for again when pushed out",
        "an evicted message is redelivered",
        /expected \[ 'u0\/end', 'u1\/end' \]/
      ],
      [
        "Consumer/Streaming",
        "what is read is not pushed out",
        "eviction spares a message that is being read",
        /expected \+0 to equal 2;/
      ]
    )
  },
  {
    kind: "correction",
    reason:
      "The chunks of an unfinished message were redelivered again and again. By default the consumer keeps their ids.",
    failures: inEveryRelease(
      [
        "Consumer/Chunks",
        "an incomplete message is asked for, after the nack delay",
        "by default an expired message's chunks",
        /expected \[\] to deeply equal \[ \[ \+0, 1 \] \]/
      ],
      [
        "Consumer/Incomplete",
        "exclusive, where asking means everything",
        "only a few full redeliveries per hour",
        /expected \+0 to be at least 2;/
      ]
    )
  },
  {
    kind: "correction",
    reason: "A read to the end waited for the expiry of an unfinished message. It gives the same messages at once.",
    failures: inEveryRelease(
      [
        "Reader",
        "a chunked message that nobody finishes",
        "an unfinished chunked message is skipped",
        /to equal undefined; actual: .*\[ "a", \]/
      ]
    )
  },
  {
    kind: "race",
    reason: "On a slow machine the consumer has found the new partition, whose message the test doesn't expect.",
    failures: { ae51ba5: [["cli/inUse.broker", "partitions and unload lose nothing", /'abcdefh' to equal 'abcdefg'/]] }
  },
  {
    kind: "race",
    reason: "The test expects no warning, and a busy machine blocks the event loop.",
    failures: { "0fbd6d1": [["Inspector", "serves a topic to this machine only", /the event loop was blocked/]] }
  },
  {
    kind: "decision",
    reason: "As in c7c8f2d, an idle consumer asks once for the topic's end with an empty ACK. " +
      "`stats --stalled-after 0s` takes it for progress if it arrives during the command.",
    failures: { ae51ba5: emptyAckIsProgress }
  },
  {
    kind: "race",
    reason: "On a busy machine, code that is compiled late counts as garbage in most of the test's five rounds.",
    failures: { ae51ba5: [["hotPaths", "leaves no garbage", /expected [5-9]\d(\.\d+)? to be below 50/]] }
  },
  {
    kind: "decision",
    reason: "The Node addon's BoostHash is a hashing scheme.",
    failures: { ae51ba5: boostHashIsAccepted, c7c8f2d: boostHashIsAccepted }
  },
  {
    kind: "decision",
    reason: "A text that members inside and outside a nested union can read goes to the narrowest one that writes it.",
    failures: {
      c7c8f2d: [[
        "Codec/KeptKeys",
        "values of its flat form: json",
        /seed 251: .*back: out \{ root: 2024-01-01T00:00:00\.000Z \}/
      ]]
    }
  },
  {
    kind: "decision",
    reason: "A service URL may begin with http://. These tests use one as an invalid URL.",
    failures: {
      "0fbd6d1": [
        ["Client/ServiceUrl", "a client with such a URL fails typed", /PulsarClient/],
        ["Clusters/Failover", "switchTo switches nothing for a wrong URL", /Test timed out/],
        ["cli/cli", "a URL of the web", /not a service URL/]
      ],
      "ae51ba5": [
        ["Client/ServiceUrl", "PulsarClient.make fails with InvalidConfigError", /PulsarClient/],
        ["Clusters/Failover", "switchTo rejects an invalid URL", /Test timed out/],
        ["cli/cli", "a URL of the web", /not a service URL/],
        ["options", "an invalid value is refused: client", /http:\/\/a/]
      ]
    }
  },
  {
    kind: "decision",
    reason: "A topic:// name is no longer refused.",
    failures: { ae51ba5: [["TopicName", "a scalable topic is not supported", /'' to include 'scalable topics/]] }
  },
  {
    kind: "decision",
    reason: "A probable mistake logs a warning. These programs never acknowledge, or repeat a sequence id.",
    failures: {
      "ae51ba5": [
        ["Telemetry", "Telemetry.layer", /closes without having acknowledged any message/],
        ["Sql/sql.broker", "work without the CREATE privilege", /closes without having acknowledged any message/],
        ["Telemetry", "slow listener effects delay shutdown once", /to have a length of 1 but got 2/],
        ["options", "an unknown key is reported once in nested options", /null \(reading 'slice'\)/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "The acknowledged messages of a batch were redelivered after a close, although the broker could keep them.",
    failures: {
      "ae51ba5": [["guarantees/consuming", "stopping inside a batch redelivers all of it", /actual: \[ "b", "c", \]/]]
    }
  },
  {
    kind: "decision",
    reason: "The texts of logs and errors may change.",
    failures: {
      "0fbd6d1": [
        ["ClaimCheck/Sending", "has another length", /match \/500 bytes that were said.*declared length of 500/],
        ["Consumer/Run", "what failed is counted by its kind", /actual: \[ "Warn: [^"]*it will be redelivered/],
        ["Consumer/Run", "the application has judged", /retry topic; Error: later", "it will be redelivered; Error: n/],
        ["Encryption/Consuming", "options that can't be right", /to include .*encryption\.keys is missing/],
        ["Encryption/Producing", "options that can't be right", /to include .*encryption\.keyNames is \[\]/],
        ["Encryption/Producing", "without one of its public keys", /to include .*"missing" is not available/],
        ["Producer/Codecs", "the send timeout counts", /actual: no receipt within 8000 ms: the producer is connected/],
        ["Producer/Streams", "too short or too long", /to include .*ended after 449 bytes/]
      ]
    }
  },
  {
    kind: "decision",
    reason: "The command line's texts for people may change. Scripts read the exit code and `--json`.",
    failures: {
      "0fbd6d1": [
        ...rewordedCommands,
        ["cli/cli", "a wrong token, none", /requires authentication/],
        ["cli/cli", "names no store that is none", /is not a claim store/],
        ["cli/cli.broker", "names no store that is none", /is not a claim store/]
      ],
      ae51ba5: [
        ...rewordedCommands,
        ["cli/cli", "a wrong or missing token", /requires authentication/],
        ["cli/cli", "one that is not a store", /is not a claim store/],
        ["cli/cli.broker", "one that is not a store", /is not a claim store/],
        ["cli/changes.broker", "spares a topic that holds no letters", /may not be a dead letter topic/],
        ["cli/changes.broker", "names an id that it does not find", /no unacknowledged dead letter/],
        ["cli/roles.broker", "an abort hides what was sent", /no consumer gets what it has sent/],
        ["cli/schema", "generates a module from a schema file", /is not an Avro definition/]
      ]
    }
  },
  {
    kind: "decision",
    reason:
      "The client's commands may change. A consumer asks for the last message after each subscribe, and a quiet " +
      "one probes its backlog. A partition that is still opening doesn't wait for its close. A Stream pulls less ahead.",
    failures: {
      "0fbd6d1": [
        ["Client/ConnectionPool", "made at once", readsSchema],
        ["Client/Reconnect", "a consumer comes back under its id", /"SUBSCRIBE", "GET_LAST_MESSAGE_ID", "FLOW", \]/],
        ["Client/Reconnect", "hands over > and the consumer", /"SUBSCRIBE", "GET_LAST_MESSAGE_ID", "FLOW", \]/],
        ["Consumer/Silence", "a busy consumer asks nothing", /expected 1 to equal \+0/],
        ["Client/AllOrNothing", "leaves nothing of SUBSCRIBE", /expected \[ \[\], \[ \+0, 1, 3 \] \]/],
        ["Consumer/HandOver", "nor what comes again by itself", /expected 2 to equal 1/]
      ]
    }
  },
  {
    kind: "decision",
    reason:
      "An Avro producer sends a GET_SCHEMA too. These tests count it, or it takes the answer meant for a consumer.",
    failures: {
      "0fbd6d1": [
        ["Codec/WriterSchemas", "is asked for once a version", /expected 8 to equal \+0/],
        ["Codec/WriterSchemas", "is waited for through", /expected \[ 24, \[\] \] to deeply equal \[ 4, \[\] \]/],
        ["Codec/WriterSchemas", "is waited for across a seek", /Test timed out/],
        ["Codec/WriterSchemas", "undecodable for 30 seconds", /arguments \(object and string\) is invalid/],
        ["Codec/WriterSchemas", "is doubted once", /expected 3 to equal 2/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "A transaction sends one ACK for each entry. With several in one, an unload let a message commit twice.",
    failures: {
      "0fbd6d1": ackForEachEntry,
      ae51ba5: ackForEachEntry
    }
  },
  {
    kind: "correction",
    reason: "Counters of failures and dead letters begin at zero, because an alert on their increase missed the first.",
    failures: {
      "0fbd6d1": [
        ["Producer/Metrics", "gauges follow what is in hand", /to deeply equal \[\]; actual: \[ \{ "count": 0,/],
        // Its assertion fails while receipts are withheld, so the producer never closes.
        ["Producer/Metrics", "a full queue is counted", /(Test|Hook) timed out/],
        // It takes the counter's existence for the handler's end, and so finds no duration yet.
        ["Inspector", "follow the convention", /to match \/handler_duration(?!.*handler_duration_seconds_count\S* 1)/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "After a nack of a part of a batch, the batch's queued messages still count as unacknowledged.",
    failures: {
      "0fbd6d1": [["Inspector", "unacknowledged messages are counted", /expected \[ 1 \] to deeply equal \[ \+0 \]/]]
    }
  },
  {
    kind: "correction",
    reason: "A message is not delivered again while its dead letter is in flight. The test waits for that copy.",
    failures: {
      "0fbd6d1": [["Consumer/Letters", "while its letter is under way gets no second", /(Test|Hook) timed out/]]
    }
  },
  {
    kind: "correction",
    reason: "A reader that starts between the chunks of a message delivers that message, which it used to lose.",
    failures: {
      "0fbd6d1": [
        ["conformance/TestBroker", "a chunk in the middle", /equal \[ 'good' \]; actual: \[ "x{35}", \]/],
        ["conformance/pulsar.broker", "a chunk in the middle", /equal \[ 'good' \]; actual: \[ "x{35}", \]/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "`letters resend` keeps a dead letter whose copy nothing would keep.",
    failures: {
      "0fbd6d1": [["cli/input", "whose copy has no receipt", /stays: t has no subscription and no retention/]]
    }
  },
  {
    kind: "decision",
    reason: "`produce` sends empty input without a key, and `consume` creates a missing topic, as they did at first.",
    failures: {
      "0fbd6d1": [
        ["cli/input", "sends nothing for empty input", /expected \+0 to equal 1/],
        // `consume` waits for messages.
        ["cli/operating.broker", "read begins anywhere", /Test timed out/]
      ]
    }
  },
  {
    kind: "decision",
    reason: "A claim check gives a message without a frame to its inner codec, so it can be added to a topic in use.",
    failures: {
      "0fbd6d1": [
        ["ClaimCheck/ClaimCheck", "wrong framing is no parser error", /^Error: \{"id":"1"\}$/],
        ["ClaimCheck/ClaimCheck", "a stream's claim is that of its bytes", succeeds],
        ["ClaimCheck/ClaimCheck", "the payload may be a stream as well", succeeds],
        ["cli/cli", "claim show: stored, missing", /\[ "inline", "10", "-", \], \[ "foreign", "8", "-", \], \]/],
        ["cli/cli.broker", "claim show: stored, missing", /\[ "inline", "10", "-", \], \[ "foreign", "8", "-", \], \]/],
        ["ClaimCheck/claims.broker", "leads out of the store", /"ClaimFramingError", ("Message", ){3}\]/]
      ]
    }
  },
  {
    kind: "decision",
    reason:
      "Input that was refused now works: `Schema.Option` and a default of a later branch in Avro, and compaction " +
      "on TestBroker.",
    failures: {
      "0fbd6d1": [
        ["Codec/Avro", "can't be made: OptionFromNullOr", /to throw PulsarError; actual: undefined/],
        ["Codec/Avro", "can't be made: a: the default 1", /to throw PulsarError; actual: undefined/],
        ["PulsarAdmin/admin", "says what TestBroker lacks", succeeds]
      ]
    }
  },
  {
    kind: "decision",
    reason:
      "Spans have the server's address, and an `AuthenticationError` says whether its source is down for a while.",
    failures: {
      "0fbd6d1": [
        ["Tracing", "a handler is a child of the send", /expected \{ 'server.address': '127.0.0.1', …\(6\) \}/],
        ["errors", "describes AuthenticationError", /\[ 'outdated' \] to have .* as \[ 'outdated', 'temporary' \]/]
      ]
    }
  },
  {
    kind: "decision",
    reason:
      "A table view keeps its keys and warns, unless it has evidence that its topic is another one. It used to empty " +
      "itself after a trim, which looks like a topic that was deleted and created again.",
    failures: {
      ae51ba5: [
        ["TableView", "when GET_LAST_MESSAGE_ID fails", /expected \{ b: 2, a: 1 \} to deeply equal \{ b: 2 \}/],
        ["TableView", "never has keys of a deleted topic", /Test timed out/],
        ...["conformance/continuity", "conformance/continuity.broker"].flatMap((file): Array<AcceptedFailure> => [
          [file, "a cluster with higher ids", /the view: \[\["0","0"\],\["1","1"\],\["2","2"\],\["old","old"\]\]/],
          [file, "after its topic is created again", /expected \{ b: 'b', c: 'c', a: 'a' \} to deeply equal \{ b: /],
          [file, "also trims the view's read", /the view: \[\["a","a"\],\["b","b"\],\["c","c"\],\["d","d"\]\]/]
        ])
      ]
    }
  },
  {
    kind: "correction",
    reason:
      "A negative `drainTimeout` or `maxDelay`, and a reset to a future time, work again as in the release before.",
    failures: {
      ae51ba5: [
        ["options", "is refused: consumer ackGrouping", /expected \[ \[ 'maxDelay', -5, 'accepted' \] \]/],
        // The loop starts, and nothing ends it.
        ["options", "an invalid value is refused: run ", /Test timed out/],
        ["options", "an invalid value is refused: runBatches ", /Test timed out/],
        ["PulsarAdmin/admin", "and a time in the future", succeeds],
        ["PulsarAdmin/admin.broker", "and a time in the future", succeeds],
        ["cli/changes.broker", "a dry run counts messages", /is in the future, so the backlog is dropped.*expected 5/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "A row that the broker refuses is no longer overtaken by a later one of its key.",
    failures: {
      ae51ba5: [["Sql/sql.broker", "is overtaken without the producer's limits", /\[ '1', '1' \] to deeply equal/]]
    }
  },
  {
    kind: "decision",
    reason:
      "A relay deletes before it sends, and gives up a round at its `lockTimeout`. These tests demand a duplicate.",
    failures: {
      ae51ba5: [
        // The relay sends no late copy, so a fenced one learns of its fencing only at its next row.
        ["Sql/sql.broker", "takes over from a frozen relay", /Test timed out/],
        // It kills relays at their DELETE.
        ["Sql/sql.broker", "each commit takes effect exactly once", /the storm has killed nobody/]
      ]
    }
  },
  {
    kind: "correction",
    reason: "A streaming consumer refused the option `deadLetter`.",
    failures: {
      "0fbd6d1": [["Consumer/Streaming", "what can't be with it is refused", madeConsumer]],
      ae51ba5: streamsHaveLetters,
      c7c8f2d: streamsHaveLetters,
      "203e16d": streamsHaveLetters
    }
  },
  {
    kind: "correction",
    reason: "The S3 store took any server's answer for an object. This test's has neither an ETag nor a request id.",
    failures: {
      ae51ba5: [[
        "ClaimCheck/s3.broker",
        "the response of a partly read stream",
        /the answer is no result of GetObject/
      ]]
    }
  },
  {
    kind: "correction",
    reason: "Codec.standard left out a getter that its schema reads. This test demands the warning of that loss.",
    failures: { "203e16d": [["Codec/standard/StandardValues", "is a getter of their class", /expected '' to match/]] }
  },
  {
    kind: "correction",
    reason:
      "A non-durable Shared consumer kept its cursor after a seek, and could skip messages. It now takes a new one.",
    failures: {
      fa8f3fff: [["Consumer/StaleRead", "sends SEEK SUBSCRIBE SEEK SUBSCRIBE", /actual: SEEK SUBSCRIBE CLOSE_CONSUMER/]]
    }
  },
  {
    kind: "correction",
    reason: "Without a temporary subscription, a reader or view failed at 12 small uploads, which 203e16d could read.",
    failures: {
      fa8f3fff: [
        ["Consumer/Parking", "fails every read of a reader, and a view", /"_tag":"Message"/],
        ["large/overlap.broker", "a reader fails before it skips a message", /^Error: \[(\{"key":"key-[^}]*\},?)+\]$/],
        ["large/overlap.broker", "a view fails", /"_id":"TableView".*"size":12/]
      ]
    }
  },
  {
    kind: "exception",
    reason:
      "The rescue is on by default, and a consumer that holds the oldest message shows that with a temporary subscription.",
    failures: {
      "203e16d": [["Consumer/SharedChunks", "the survivors name the stall", /expected \[ \[ 'a:0' \], 2 \]/]],
      fa8f3fff: [
        ["Consumer/SharedChunks", "the survivors name the stall", /expected \[ \[ 'a:0' \], 2 \]/],
        ["Consumer/Rescue", "stays by default", /expected \[ 'a:0' \] to be empty/],
        ["Consumer/Rescue", "without a trace on other subscriptions", /other-held-/]
      ]
    }
  },
  {
    kind: "exception",
    reason: "The tests count requests. A search keeps no lock, so each consumer makes its own.",
    failures: {
      fa8f3fff: [["Consumer/BrokenUploads", "is searched only once", /expected \[ 1, \[\] \]/]],
      "1900dd74": [
        ["Consumer/BrokenUploads", "is searched only once", /the lock's checks .* expected \+0 to equal 6/],
        ["Consumer/Rescue", "lets one consumer search", /length of 1 but got 3/],
        ["Consumer/PlainBacklog", "one of six consumers searches", /expected \[ 6, \[\], \[ 's' \] \]/],
        ["Consumer/PlainBacklog", "a search gives its place", /expected \[ 's' \] to have a length of 2/]
      ]
    }
  },
  {
    kind: "exception",
    reason: "The test names requests. An idle consumer asks for statistics, for which the broker reads no entry.",
    failures: Object.fromEntries(
      releases.slice(1, releases.indexOf("fa492579")).map((
        release
      ) => [release, [["Consumer/Silence", "a busy consumer", /expected \[ 'CONSUMER_STATS', 'CONSUMER_STATS' \]/]]])
    )
  },
  {
    kind: "exception",
    reason: "A consumer checks an idle topic with a subscription, which the test counts although it reads nothing.",
    failures: {
      fa8f3fff: [
        [
          "Consumer/BrokenUploads",
          "is not read again and again",
          /\[ 7, \+0 \].*\[ 6, \+0 \]|\[ 9, 12 \].*\[ 8, 12 \]/
        ],
        ["Consumer/BrokenUploads", "is read once by each survivor", /expected 26 to equal 24/]
      ]
    }
  },
  {
    kind: "decision",
    reason: "A consumer that can't read the topic advises no unload, because the messages may only be delayed.",
    failures: { fa8f3fff: [["Consumer/Rescue", "if the broker refuses temporary", /to match \/effect-pulsar unload/]] }
  },
  {
    kind: "exception",
    reason: "The test names requests. A text producer reads the topic's schema, to compare the charset.",
    failures: {
      ...inEach(["ae51ba5", "c7c8f2d"], ["Client/ConnectionPool", "created concurrently", readsSchema]),
      ...inEach(withSubfolders, ["Client/connection/ConnectionPool", "created concurrently", readsSchema])
    }
  },
  {
    kind: "exception",
    reason: "The test names requests. With an http:// URL, a text producer reads the topic's schema by REST.",
    failures: {
      c7c8f2d: [["Client/HttpLookup", "asks by REST under", readsSchemaByRest]],
      ...inEach(withSubfolders, ["Client/rest/HttpLookup", "asks by REST under", readsSchemaByRest])
    }
  },
  {
    kind: "exception",
    reason: "The wording of advice. A key is quoted as a shell needs it.",
    failures: {
      ...inEach(["ae51ba5", "c7c8f2d"], ["cli/input", "empty input", unquotedKey]),
      ...inEach(withSubfolders, ["cli/input/input", "empty input", unquotedKey])
    }
  },
  {
    kind: "decision",
    reason: "On Shared without `ordering`, a restarted loop starts at once, as in 0.4.0. No order is promised there.",
    failures: { fa492579: [["promises/restarts", "keeps the order", /expected \[ '2', '3', '1' \]/]] }
  },
  {
    kind: "decision",
    reason:
      "The test counts fibers. An asynchronous decoding has one of its own in `run` too, so that it can outlive the loop and end at a seek.",
    failures: { fb49be1b: [["Codec/effectSchema/EffectfulTopics", "costs no fiber in run", /expected 3 to equal 1/]] }
  }
]

export const acceptedIn = (release: Release): ReadonlyArray<AcceptedFailure> =>
  differences.flatMap(({ failures }) => failures[release] ?? [])
