/**
 * A library over effect-pulsar as teams share them. Everything it exports has a type that the compiler finds by itself and
 * writes into the library's declarations; `test/package.test.ts` compiles it, and then `service.ts`, which sees only those.
 */
import { Config, Context, Effect, Layer, Schema, Stream } from "effect"
import type {
  ClaimCheck,
  ClaimCheckStore,
  ConnectionState,
  Encryption,
  Message,
  MessageId,
  PulsarError,
  TableView,
  Telemetry,
  Transport
} from "effect-pulsar"
import { Chunking, Codec, Consumer, NodeTransport, Producer, PulsarClient, Reader, Topic } from "effect-pulsar"
import type { Producer as PromiseProducer } from "effect-pulsar/promises"
import * as TestBroker from "effect-pulsar/testing/TestBroker"

export class Order extends Schema.Class<Order>("Order")({ id: Schema.String }) {}
export const orders = Topic.make("orders", { codec: Codec.json(Order) })
export const files = Topic.make("files", { codec: Codec.bytes })

export const client = PulsarClient.layer({ serviceUrl: "pulsar://127.0.0.1:6650" })
export const clientOfConfig = PulsarClient.layerConfig({ serviceUrl: Config.String("PULSAR_URL") })
export const live = client.pipe(Layer.provide(NodeTransport.layer))

export class Billing extends Context.Service<Billing, Consumer.Consumer<Order>>()("orders/Billing") {
  static readonly layer = Consumer.layer(this, { topic: orders, subscription: "billing" })
}
export const consumer = Consumer.make({ topic: orders, subscription: "audit" })
export const fileConsumer = Consumer.make({ topic: files, subscription: "disk", assembly: "stream" })
export const reader = Reader.make({ topic: orders, start: "earliest" })
export const producer = Producer.make({ topic: orders })
export const send = (order: Order) => Effect.flatMap(producer, (producer) => producer.send(order))
export const resend = (message: Message.Envelope) => Consumer.sentWith(message)
export const test = TestBroker.make({ transport: "memory" })
export const entry = (message: Message.Message<Order>) => message.raw[0]
export const properties = (message: Message.Message<Order>) => message.raw[0].properties
export const subscribed = (broker: TestBroker.TestBroker) =>
  Effect.map(broker.received("SUBSCRIBE"), ([{ command }]) => command.subscribe)
export const states = (consumer: Consumer.Consumer<Order>) => Stream.take(consumer.connection.changes, 1)

/** All that somebody can pick out of a value of this type, each with its own type. */
declare const membersOf: <A>() => { [K in keyof A & string]: A[K] }
type Member<A> = A extends unknown ? { [K in keyof A & string]: A[K] } : never

export const members = () => ({
  client: membersOf<PulsarClient.PulsarClient>(),
  clientOptions: membersOf<PulsarClient.Options>(),
  consumer: membersOf<Consumer.Consumer<Order>>(),
  consumerOptions: membersOf<Consumer.Options<Order>>(),
  streamOptions: membersOf<Consumer.StreamOptions>(),
  runOptions: membersOf<Consumer.RunOptions<Order, string>>(),
  producer: membersOf<Producer.Producer<Order>>(),
  promisedSendStream: membersOf<PromiseProducer<Order>>().sendStream,
  producerOptions: membersOf<Producer.Options<Order>>(),
  sendOptions: membersOf<Producer.SendOptions>(),
  receipt: membersOf<Producer.SendReceipt>(),
  reader: membersOf<Reader.Reader<Order>>(),
  view: membersOf<TableView.TableView<Order>>(),
  viewOptions: membersOf<TableView.Options<Order>>(),
  readerOptions: membersOf<Reader.Options<Order>>(),
  message: membersOf<Message.Message<Order>>(),
  undecodable: membersOf<Message.UndecodableMessage>(),
  incomplete: membersOf<Message.IncompleteMessage>(),
  chunk: membersOf<Message.ChunkInfo>(),
  id: membersOf<MessageId.MessageId>(),
  codec: membersOf<Codec.Codec<Order>>(),
  pattern: membersOf<Topic.Pattern<Order>>(),
  error: membersOf<PulsarError.PulsarError>(),
  encryption: membersOf<Encryption.EncryptionContext>(),
  transport: membersOf<Transport.Transport["Service"]>(),
  broker: membersOf<TestBroker.TestBroker>(),
  brokerOptions: membersOf<TestBroker.Options>(),
  script: membersOf<TestBroker.ScriptContext>(),
  state: null! as Member<ConnectionState.ConnectionState>,
  action: null! as Member<TestBroker.Action>,
  event: null! as Member<Telemetry.Event>,
  claimCheck: membersOf<ClaimCheck.ClaimCheck<Order>>(),
  store: membersOf<ClaimCheckStore.Store>(),
  chunks: membersOf<Chunking.ChunkOptions>(),
  assembly: { ...Chunking.Assembly, ...Chunking.Splitter }
})
