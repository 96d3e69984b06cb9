/**
 * The ways in which applications take messages. Each settles what its handler has done, and may end at any time.
 */
import { Effect, Stream } from "effect"
import type { Consumer, Message } from "../../src/index.ts"

type Handler = (message: Message.Envelope) => Effect.Effect<void, "failed">
type Worker = (consumer: Consumer.Consumer<Uint8Array>, handle: Handler) => Effect.Effect<unknown, unknown>

/** A Stream whose handler acknowledges, and whose failure ends the Stream. */
const streaming =
  (
    build: (
      consumer: Consumer.Consumer<Uint8Array>,
      settle: (message: Message.Envelope) => Effect.Effect<void, unknown>
    ) => Stream.Stream<unknown, unknown>
  ): Worker =>
  (consumer, handle) =>
    Stream.runDrain(build(consumer, (message) => Effect.andThen(handle(message), consumer.ack(message))))

export const workers = {
  run: (consumer, handle) => consumer.run(handle, { drainTimeout: 0 }),
  runByKey: (consumer, handle) => consumer.run(handle, { concurrency: 50, ordering: "key", drainTimeout: 0 }),
  oneByOne: streaming(({ messages }, settle) => Stream.mapEffect(messages, settle)),
  concurrent: streaming(({ messages }, settle) => Stream.mapEffect(messages, settle, { concurrency: 4 })),
  flatMapped: streaming(({ deliveries }, settle) =>
    Stream.flatMap(deliveries, (message) => Stream.fromEffect(settle(message)), { concurrency: 3 })
  ),
  buffered: streaming(({ messages }, settle) =>
    messages.pipe(Stream.buffer({ capacity: 8 }), Stream.mapEffect(settle), Stream.take(5))
  ),
  merged: streaming(({ deliveries, messages }, settle) => Stream.mapEffect(Stream.merge(messages, deliveries), settle)),
  grouped: (consumer, handle) =>
    Stream.runForEach(
      Stream.groupedWithin(consumer.messages, 4, "1 second"),
      (group) => Effect.andThen(Effect.forEach(group, handle), consumer.ackAll(group))
    )
} satisfies Record<string, Worker>
