/**
 * The client for programs with `async` and `await`. It runs the Effect API, and has the same options and errors.
 *
 * @example A producer and a consumer
 * ```ts
 * import { Client, Codec, Topic } from "effect-pulsar/promises"
 *
 * const topic = Topic.make("greetings", { codec: Codec.string })
 * const client = new Client({ serviceUrl: "pulsar://localhost:6650" })
 * process.once("SIGTERM", () => client.close())
 *
 * const consumer = await client.subscribe({ topic, subscription: "greeter" })
 * const producer = await client.createProducer({ topic })
 * await producer.send("hello")
 * await consumer.run(async (message) => console.log(message.value))
 * ```
 */
export { letterInfo, type RunReport, sentWith } from "./Consumer.ts"
export type { Delivery, Message } from "./Message.ts"
export type { SendOptions, SendReceipt } from "./Producer.ts"
export * as PulsarAdmin from "./promises/admin.ts"
export type { AdminOptions } from "./promises/adminLayer.ts"
export * as Auth from "./promises/auth.ts"
export * as Checkpoint from "./promises/checkpoint.ts"
export * as ClaimCheck from "./promises/claimCheck.ts"
export { Client } from "./promises/client.ts"
export type { Cluster, ClusterSource } from "./promises/clusters.ts"
export * as Codec from "./promises/codec.ts"
export type { Acknowledgeable, Consumer, ConsumerOptions } from "./promises/consumer.ts"
export * as Encryption from "./promises/encryption.ts"
export type { Handler, HandlerContext, HandlerOptions, RetryOptions } from "./promises/handlers.ts"
export type { LogEntry, Logger, LogLevel, LogOptions } from "./promises/logging.ts"
export * as MessageId from "./promises/messageId.ts"
export type { InMillis } from "./promises/millis.ts"
export type { MessageProperties, Plain } from "./promises/options.ts"
export type { Inbox, InboxHandler, InboxOptions } from "./promises/postgres/inbox.ts"
export type { Outbox, OutboxOptions, RelayOptions } from "./promises/postgres/outbox.ts"
export type { Pool, PooledConnection, Queryable, SqlTransaction } from "./promises/postgres/pool.ts"
export { createTableSql } from "./promises/postgres/tables.ts"
export type { MultiProducer, MultiProducerOptions, Producer, ProducerOptions } from "./promises/producer.ts"
export type { Reader, ReaderOptions, TableView, TableViewOptions } from "./promises/reader.ts"
export type { Connection, Resource, WaitOptions } from "./promises/resource.ts"
export type { ClientOptions, OwnOptions } from "./promises/start.ts"
export type { TlsOptions, TlsSource } from "./promises/tls.ts"
export type { OpenTelemetry } from "./promises/tracing.ts"
export { PulsarError, TransactionError } from "./PulsarError.ts"
export * as Topic from "./Topic.ts"
