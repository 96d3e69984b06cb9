/** The dates and times that the command line parses, east and west of UTC. */
import { afterAll, assert, beforeAll, describe, it, vi } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { parsePosition } from "../../../src/cli/input/values.ts"
import { makeLineReader } from "../../../src/cli/messages/jsonLine.ts"
import { jsonCodecOf } from "../../../src/cli/schemas/jsonValue.ts"
import * as Codec from "../../../src/Codec.ts"
import { recordOf } from "../../Codec/golden.ts"

const date = { type: "int", logicalType: "date" }
const long = (logicalType: string) => ({ type: "long", logicalType })
const encoded = (type: unknown, a: unknown) =>
  Effect.runSync(jsonCodecOf(Codec.avro(recordOf({ a: type })).schemaInfo).encode({ a }))

describe.each([["Europe/Berlin", 1], ["America/Los_Angeles", -8]])("in %s", (zone, hours) => {
  beforeAll(() => void vi.stubEnv("TZ", zone))
  afterAll(() => void vi.unstubAllEnvs())
  const ten = Date.UTC(2026, 0, 31, 10)
  const localTen = ten - hours * 3_600_000

  it.each([
    ["2026-01-31", date, 20484],
    ["2026-01-31 23:00", ["null", date], 20484],
    ["1969-12-31", date, -1],
    ["2026-01-31", { type: "int", "connect.name": "org.apache.kafka.connect.data.Date" }, 20484],
    ["2026-01-31T10:00", long("local-timestamp-millis"), ten],
    ["2026-01-31T10:00", long("local-timestamp-micros"), ten * 1000],
    ["2026-01-31T10:00", { type: "long", "connect.name": "io.debezium.time.Timestamp" }, ten],
    ["2026-01-31T10:00", { type: "long", "connect.name": "io.debezium.time.MicroTimestamp" }, ten * 1000],
    ["2026-01-31T10:00", { type: "long", "connect.name": "org.apache.kafka.connect.data.Timestamp" }, localTen],
    ["2026-01-31T10:00", long("timestamp-millis"), localTen],
    ["2026-01-31T10:00", [date, long("timestamp-millis")], localTen],
    ["1965-03-02T10:00:00Z", long("timestamp-millis"), Date.UTC(1965, 2, 2, 10)]
  ])("--encode writes %s for %j", (text, type, count) => {
    assert.deepStrictEqual(encoded(type, text), encoded(type, count))
  })

  it("a position is local, and may be 1970-01-01", () => {
    assert.deepStrictEqual(parsePosition("2026-01-31 10:00", 0), new Date(localTen))
    assert.deepStrictEqual(parsePosition("1970-01-01", 0), new Date(Math.max(0, -hours * 3_600_000)))
  })

  it("the times of a JSON line are local, and none before 1970 is sent", () => {
    const read = (fields: object) => makeLineReader()(Buffer.from(JSON.stringify({ text: "", ...fields })))
    const { fields } = Result.getOrThrow(read({ eventTime: "2026-01-31 10:00", deliverAt: "1965-03-02" }))
    assert.deepStrictEqual([fields.eventTime, fields.deliverAt], [new Date(localTen), undefined])
    assert.match(Result.getOrThrow(Result.flip(read({ eventTime: "1965-03-02" }))), /before 1970/)
  })
})
