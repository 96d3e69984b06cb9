/**
 * Encodes and decodes a record of 10 fields with the Avro and JSON codecs, here and in the Java client. Prints a table.
 * No broker takes part. A figure is the best of several rounds, in CPU time of the thread.
 */
import { Effect, Schema } from "effect"
import { setImmediate } from "node:timers/promises"
import * as Codec from "../src/Codec.ts"
import { startJavaGolden } from "../test/interop/javaGolden.ts"

const Trade = Schema.Struct({
  id: Schema.String,
  account: Schema.String,
  symbol: Schema.String,
  price: Schema.Finite,
  fee: Schema.Finite,
  time: Schema.Int,
  quantity: Schema.Int,
  venue: Schema.Int.annotate({ avro: "int" }),
  buy: Schema.Boolean,
  tags: Schema.Array(Schema.String)
})
/** More numbers than fit into V8's cache of their texts, which would hide the cost of printing them. */
const trades = Array.from({ length: 20_000 }, (_, i) => ({
  id: `trade-0000${12_345_678 + i}`,
  account: "account-4711",
  symbol: "ACME",
  price: (18_725 + i) / 100,
  fee: (35 + i % 500) / 100,
  time: 1_700_000_000_123 + 17 * i,
  quantity: 1200,
  venue: 17,
  buy: true,
  tags: ["limit", "day"]
}))

const rateOf = <A>(inputs: ReadonlyArray<A>, step: (input: A) => unknown): number => {
  let best = Infinity
  for (let round = 0; round < 15; round++) {
    const start = process.threadCpuUsage()
    for (let i = 0; i < 100_000; i++) step(inputs[i % inputs.length])
    const { system, user } = process.threadCpuUsage(start)
    best = Math.min(best, system + user)
  }
  return 1e11 / best
}

const printRow = (name: string, bytes: Uint8Array, rates: ReadonlyArray<number>) =>
  console.log(
    `| ${name} | ${bytes.length} | ${
      rates.map((rate) => Number(rate.toPrecision(3)).toLocaleString("en")).join(" | ")
    } |`
  )

// The client of the Java program never connects.
const java = await startJavaGolden("pulsar://127.0.0.1:6650", [])
console.log("| codec | bytes | encodes a second | decodes a second |\n| --- | ---: | ---: | ---: |")
for (const [format, codec] of [["avro", Codec.avro(Trade)], ["json", Codec.json(Trade)]] as const) {
  const payloads = trades.map((trade) => Effect.runSync(codec.encode(trade))!)
  const context = { schema: codec.schemaInfo }
  // A codec that is used often imports Effect's compiler, which needs a turn of the event loop.
  for (const bytes of payloads) Effect.runSync(codec.decode(bytes, context))
  await import("effect/schema/SchemaJITCompiler").then(() => setImmediate())
  printRow(`\`Codec.${format}\``, payloads[0], [
    rateOf(trades, (trade) => codec.encode(trade)),
    rateOf(payloads, (bytes) => codec.decode(bytes, context))
  ])
  const rates = await java.call(
    "speed",
    `trade-${format}`,
    ...payloads.map((bytes) => Buffer.from(bytes).toString("hex"))
  )
  printRow(`Java \`Schema.${format.toUpperCase()}\``, payloads[0], rates.map(Number))
}
java.stop()
