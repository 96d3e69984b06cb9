/**
 * What the compiler says of common mistakes. Each comment has the words that matter; `test/package.test.ts` looks for them.
 */
import { Config, Context, Effect, Schema } from "effect"
import { Codec, Consumer, Producer, PulsarClient, Reader, Topic } from "effect-pulsar"

class Order extends Schema.Class<Order>("Order")({ id: Schema.String }) {}
const orders = Topic.make("orders", { codec: Codec.json(Order) })
const files = Topic.make("files", { codec: Codec.bytes })
const subscription = "billing"

export const consumers = [
  // @ts-expect-error Property 'subscription' is missing
  Consumer.make({ topic: orders }),
  // @ts-expect-error Did you mean to write 'receiverQueueSize'?
  Consumer.make({ topic: orders, subscription, receiveQueueSize: 10 }),
  // @ts-expect-error Did you mean '"keyShared"'?
  Consumer.make({ topic: orders, subscription, type: "key_shared" }),
  // @ts-expect-error Property 'subscription' is missing
  Consumer.make({ topic: files, assembly: "stream" }),
  // @ts-expect-error 'poolMessages' does not exist in type 'StreamOptions
  Consumer.make({ topic: files, subscription, assembly: "stream", poolMessages: true }),
  // @ts-expect-error Type 'Order' is missing the following properties from type 'Uint8Array
  Consumer.make({ topic: orders, subscription, assembly: "stream" })
]

export const readers = [
  // @ts-expect-error Property 'start' is missing
  Reader.make({ topic: orders }),
  // @ts-expect-error Did you mean to write 'receiverQueueSize'?
  Reader.make({ topic: orders, start: "earliest", receiveQueueSize: 10 })
]

export const producers = [
  // @ts-expect-error Did you mean to write 'sendTimeout'?
  Producer.make({ topic: orders, sendTimeOut: "5 seconds" }),
  // @ts-expect-error Did you mean '"chunk"'?
  Producer.make({ topic: orders, sending: "chunked" }),
  // @ts-expect-error Types of property 'batching' are incompatible
  Producer.make({ topic: orders, sending: "chunk", batching: { maxMessages: 10 } }),
  // @ts-expect-error Property 'topic' is missing
  Producer.make({ name: "shop" })
]

export class Billing extends Context.Service<Billing, Consumer.Consumer<Order>>()("app/Billing") {
  static readonly layers = [
    // @ts-expect-error Property 'subscription' is missing
    Consumer.layer(this, { topic: orders }),
    // @ts-expect-error Did you mean to write 'receiverQueueSize'?
    Consumer.layer(this, { topic: orders, subscription, receiveQueueSize: 10 }),
    // @ts-expect-error Property 'subscription' is missing
    Consumer.layerConfig(this, Config.succeed({ topic: orders })),
    // @ts-expect-error Property 'subscription' is missing
    Consumer.layerConfig(this, { topic: orders, name: Config.String("NAME") }),
    // @ts-expect-error 'receiveQueueSize' does not exist
    Consumer.layerConfig(this, { topic: orders, subscription, receiveQueueSize: Config.Int("SIZE") }),
    // @ts-expect-error Type 'string' is not assignable to type 'number'
    Consumer.layerConfig(this, { topic: orders, subscription, deadLetter: { maxRedeliverCount: Config.String("N") } }),
    // @ts-expect-error Topics<Order>
    Consumer.layerConfig(this, { topic: files, subscription: Config.String("NAME") }),
    // @ts-expect-error is not assignable to type 'Topics<Order>'
    Consumer.layer(this, { topic: files, subscription })
  ]
}

export class Orders extends Context.Service<Orders, Producer.Producer<Order>>()("app/Orders") {
  static readonly layers = [
    // @ts-expect-error Did you mean to write 'compression'?
    Producer.layer(this, { topic: orders, compresion: "lz4" }),
    // @ts-expect-error Property 'topic' is missing
    Producer.layerConfig(this, Config.succeed({ name: "shop" }))
  ]
}

export const clients = [
  // @ts-expect-error 'operationTimout' does not exist
  PulsarClient.layerConfig({ serviceUrl: Config.String("URL"), operationTimout: "5 seconds" }),
  // @ts-expect-error Type 'number' is not assignable to type 'string'
  PulsarClient.layerConfig({ serviceUrl: Config.Int("URL") })
]

declare const Sealed: Schema.Codec<Order, string, Orders, Orders>

export const asDefinition = (source: Parameters<typeof Codec.avro>[0]): Codec.AvroDefinition => source

export const codecs = [
  // @ts-expect-error for services use Codec.effectful
  Codec.json(Schema.Struct({ order: Sealed })),
  // @ts-expect-error for services use Codec.effectful
  Codec.avro(Schema.Struct({ order: Sealed })),
  // @ts-expect-error for services use Codec.effectful
  Codec.avro(Sealed, { namespace: "shop" }),
  // @ts-expect-error Type 'Orders' is not assignable to type 'never'
  Effect.runSync(Codec.effectful("avro", Sealed)),
  // @ts-expect-error 'envelope' does not exist
  Codec.effectful("json", Sealed, { envelope: "event" })
]

export const sends = (producer: Producer.Producer<Order>) => [
  // @ts-expect-error Property 'id' is missing
  producer.send({}),
  // @ts-expect-error 'number' is not assignable to type 'string
  producer.send(new Order({ id: "1" }), { key: 7 }),
  Effect.void
]
