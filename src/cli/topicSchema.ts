/**
 * The warning for bytes that go to a topic whose consumers expect a binary format.
 */
import * as Effect from "effect/Effect"
import { getSchema } from "../Client/schemas.ts"
import { fromWire } from "../Codec/schemaInfo.ts"
import { PulsarClient } from "../PulsarClient.ts"
import { fullName } from "./table.ts"

const binaryTypes: ReadonlyArray<string | undefined> = ["AVRO", "PROTOBUF", "PROTOBUF_NATIVE"]

/** Says nothing when the broker cannot be asked: the send has its own errors. */
export const warnOfRawBytes = Effect.fnUntraced(
  function*(name: string) {
    const { internals } = yield* PulsarClient
    const topic = fullName(name)
    const stored = yield* getSchema(yield* internals.pool.get(yield* internals.lookup.broker(topic)), topic)
    const type = stored && fromWire(stored.schema)?.type
    if (binaryTypes.includes(type)) {
      yield* Effect.logWarning(
        `${topic} has a schema of the type ${type}, and these bytes are sent as they are; ` +
          "consumers cannot decode text or JSON there"
      )
    }
  },
  Effect.scoped,
  (check) => Effect.ignore(check)
)
