/**
 * Each module, function, method and option of the Effect API has a counterpart in `effect-pulsar/promises`, or a reason here
 * why it has none. The compiler checks the options, because they exist only as types.
 */
import type { Duration, Effect, Redacted, Stream } from "effect"
import * as Runtime from "effect/Effect"
import { globSync, readFileSync } from "node:fs"
import { assert, describe, expectTypeOf, it } from "vitest"
import manifest from "../../package.json" with { type: "json" }
import * as Core from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { input, setUp, work } from "./support.ts"

const src = `${import.meta.dirname}/../../src`

/** A counterpart under another name is written as `-> its name`. Any other text is the reason why there is none. */
type Table = Readonly<Record<string, string>>

const ofEffectOnly = "only Effect has layers"
const forTools = "for tools and other transports, not for applications"

/** A module's text stands for all its exports. */
const modules: Readonly<Record<string, Table | string>> = {
  Auth: {},
  Checkpoint: { TypeId: "isCheckpoint asks for it" },
  Chunking: forTools,
  ClaimCheck: { putStream: "a producer's sendStream stores a stream", ClaimNoStoreError: "wrap requires a store" },
  ClaimCheckStore: "ClaimCheck has fileStore, and takes a store of async functions",
  Clusters: "the option clusters takes { failover } and { poll }",
  Codec: {},
  ConnectionState: "it has only types, which connection.state gives",
  Consumer: { make: "-> subscribe" },
  Encryption: {},
  Inspector: "its page is a route of Effect's HTTP server",
  Message: "both APIs deliver the same objects",
  MessageId: { TypeId: "isMessageId asks for it" },
  NodeTransport: "the client always uses it",
  Producer: { make: "-> createProducer", makeMulti: "-> createMultiProducer", makeEncoder: "it serves the outbox" },
  Protocol: forTools,
  PulsarAdmin: { PulsarAdmin: "-> make", diagnose: "it is a method of the admin client" },
  PulsarClient: { make: "-> Client", PulsarClient: "-> Client", TypeId: "instanceof Client asks the same" },
  PulsarError: "PulsarError and TransactionError work with instanceof, and reason._tag names the reason",
  Reader: { make: "-> createReader" },
  Readiness: {},
  S3ClaimStore: "ClaimCheck has s3Store",
  SqlInbox: "the client has createInbox",
  SqlOutbox: "the client has createOutbox",
  TableView: { make: "-> createTableView" },
  Telemetry: "the option onEvent gets the events, and metrics() has the convention of Prometheus",
  Topic: {},
  TopicName: forTools,
  TopicSchema: "effect-pulsar schema does these checks",
  Tracing: "the client's option tracing takes OpenTelemetry, whose propagation.extract does what parentOf does",
  Transaction: { outside: "-> outsideTransaction" },
  Transport: "tls takes a function, which can read files",
  Warnings: "the option silence takes the codes, and a log line has its code",
  "testing/TestBroker": "startTestBroker starts it, and its methods are compared below"
}

const methods: Readonly<Record<string, Table>> = {
  client: { internals: "it is not public" },
  producer: { sink: "a Sink is of use only to Effect's Streams; sendAll sends many messages" },
  consumer: { unsubscribeWith: "-> unsubscribe" }
}

/** The names that have neither a counterpart nor a reason, and the entries of the table that are out of date. */
const gaps = (names: ReadonlyArray<string>, table: Table, has: (name: string) => boolean) => [
  ...names.filter((name) => name in table ? table[name].startsWith("-> ") && !has(table[name].slice(3)) : !has(name)),
  ...Object.keys(table).filter((name) => !names.includes(name)).map((name) => `${name} is gone`)
]

describe("the counterparts of the Effect API", () => {
  it("every module is in the table, and every export has a counterpart or a reason", () => {
    const exported = Object.keys(manifest.exports).map((path) => path.slice(2)).filter((name) => /[A-Z]\w+$/.test(name))
    assert.deepStrictEqual(Object.keys(modules).sort(), exported.sort())
    for (const [module, table] of Object.entries(modules)) {
      if (typeof table === "string") continue
      const source = readFileSync(`${src}/${module}.ts`, "utf8")
      const internal = Array.from(
        source.matchAll(/@internal(?:(?!\*\/)[^])*\*\/\s*export const (\w+)/g),
        ([, name]) => name
      )
      const names = Object.keys(Reflect.get(Core, module)).filter((name) => !internal.includes(name))
      const layers = Object.fromEntries(
        names.filter((name) => name.startsWith("layer")).map((name) => [name, ofEffectOnly])
      )
      const own: object | undefined = Reflect.get(Promises, module)
      const has = (name: string) => own ? name in own : name in Promises || name in Promises.Client.prototype
      assert.deepStrictEqual(gaps(names, { ...layers, ...table }, has), [], module)
    }
  })

  it("every method has a counterpart or a reason, and none of them is an Effect", async () => {
    const reading = { topic: input, start: "earliest" } as const
    const core = await Runtime.all({
      broker: TestBroker.TestBroker,
      client: Core.PulsarClient.PulsarClient,
      producer: Core.Producer.make({ topic: input }),
      multi: Core.Producer.makeMulti({ codec: input.codec }),
      consumer: Core.Consumer.make(work),
      reader: Core.Reader.make(reading),
      view: Core.TableView.make({ topic: input })
    }).pipe(Runtime.scoped, Runtime.provide(TestBroker.layer()), Runtime.runPromise)
    const { broker, client } = await setUp()
    const own = {
      broker,
      client,
      producer: await client.createProducer({ topic: input }),
      multi: await client.createMultiProducer({ codec: input.codec }),
      consumer: await client.subscribe(work),
      reader: await client.createReader(reading),
      view: await client.createTableView({ topic: input })
    }
    for (const [kind, object] of Object.entries(own)) {
      const names = Object.keys(Reflect.get(core, kind)).filter((name) => !/^(~|toJSON$|toString$)/.test(name))
      const has = (name: string) => name in object && !Runtime.isEffect(Reflect.get(object, name))
      assert.isAbove(names.length, 5)
      assert.deepStrictEqual(gaps(names, methods[kind] ?? {}, has), [], kind)
    }
  })

  it("every option has a counterpart or a reason, and needs no value of Effect", () => {
    type Keys<T> = T extends unknown ? keyof T : never
    /** The reason for `tracing` is that of the module Tracing. */
    type Missing<Theirs, Ours> = Exclude<Keys<Theirs>, Keys<Ours> | "tracing">
    type OfEffect = Effect.Effect<any, any, any> | Stream.Stream<any, any, any> | Redacted.Redacted<any>
    /** The paths at which a value of Effect is asked for. A codec comes from `Codec`. */
    type Leaks<T, Path extends string = ""> = unknown extends T ? never
      : T extends OfEffect ? Path
      : T extends Duration.Input | Date | Uint8Array | Core.MessageId.MessageId | AbortSignal | Promises.Auth.Auth ?
        never
      : T extends (...args: any) => infer Result ? Leaks<Awaited<Result>, `${Path}()`>
      : T extends ReadonlyArray<infer Item> | ReadonlyMap<unknown, infer Item> ? Leaks<Item, `${Path}[]`>
      : T extends object ? { [K in Exclude<keyof T & string, "topic" | "codec">]: Leaks<T[K], `${Path}.${K}`> }[
          Exclude<keyof T & string, "topic" | "codec">
        ]
      : never
    type Gaps<Theirs, Ours> = Missing<Theirs, Ours> | Leaks<Ours>
    type Of<Method extends `run${string}` & keyof Core.Consumer.Consumer<string>> = Parameters<
      Promises.Consumer<string>[Method]
    >[1]

    const none: Array<never> = [] as Array<
      | Gaps<Core.PulsarClient.Options | Core.PulsarClient.ClustersOptions, Promises.ClientOptions>
      | Gaps<Core.Clusters.Cluster, Promises.Cluster>
      | Gaps<Core.Clusters.FailoverOptions | Parameters<typeof Core.Clusters.poll>[1], Promises.ClusterSource>
      | Gaps<Core.Transport.TlsOptions, Promises.TlsOptions>
      | Gaps<Core.Auth.OAuth2Options, Promises.Auth.OAuth2Options>
      | Gaps<Core.Auth.OAuth2KeyFileOptions, Parameters<typeof Promises.Auth.oauth2KeyFile>[1]>
      | Gaps<Core.Auth.OAuth2CertificateOptions, Parameters<typeof Promises.Auth.oauth2Certificate>[0]>
      | Gaps<Core.Producer.Options<string>, Promises.ProducerOptions<string>>
      | Gaps<Core.Producer.MultiOptions<string>, Promises.MultiProducerOptions<string>>
      | Gaps<Core.Producer.SendOptions, Promises.SendOptions>
      | Gaps<Core.Consumer.Options<string> | Core.Consumer.StreamOptions, Parameters<Promises.Client["subscribe"]>[0]>
      | Gaps<Core.Consumer.RunOptions<string, unknown>, Of<"run">>
      | Gaps<Core.Consumer.RunBatchesOptions<string, unknown>, Of<"runBatches">>
      | Gaps<Core.Consumer.RunOptions<string, unknown> & Core.Consumer.ToEndOptions, Of<"runToEnd">>
      | Gaps<Core.Consumer.RunBatchesOptions<string, unknown> & Core.Consumer.ToEndOptions, Of<"runBatchesToEnd">>
      | Gaps<Core.Consumer.RunTransactionsOptions, Of<"runTransactions">>
      | Gaps<Core.Reader.Options<string>, Promises.ReaderOptions<string>>
      | Gaps<Core.TableView.Options<string>, Promises.TableViewOptions<string>>
      | Gaps<Core.Transaction.Options, Parameters<Promises.Client["withTransaction"]>[1]>
    >
    expectTypeOf(none).items.toBeNever()
    // The check finds what it looks for.
    expectTypeOf<Gaps<{ readonly added: 1 }, Core.Clusters.Cluster>>()
      .toEqualTypeOf<"added" | ".auth.data" | ".tls" | ".tls.key">()
  })

  it("advice that names a function of the Effect API also says what to do with promises", () => {
    // Only a program with Effect can make the mistakes that these texts describe.
    const forEffectOnly = /Effect\.tryPromise|must be a Redacted|Clusters\.poll\(effect\)/
    const names = /\b(?:Effect|Stream|Layer|Redacted|Transaction|Clusters)\.[a-z]|\.layer|unsubscribeWith|an Effect of/
    const texts = globSync("**/*.ts", { cwd: src }).filter((file) => !/^(cli|testing)/.test(file)).flatMap((file) =>
      readFileSync(`${src}/${file}`, "utf8")
        .replace(/\/\*\*[^]*?\*\/|^\s*\/\/.*|\$\{[^}]*\}|["`] \+\s+["`]/gm, "")
        .match(/["`](?:\\.|[^"`\n\\])*["`]/g) ?? []
    )
    const advice = texts.filter((text) => /( [a-z]+){2}/.test(text) && names.test(text))
    assert.isAbove(advice.length, 5)
    assert.deepStrictEqual(advice.filter((text) => !text.includes("with promises") && !forEffectOnly.test(text)), [])
  })
})
