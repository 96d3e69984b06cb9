/** The promises of `receivingTable.ts` hold for a slow decoding too, with and without reading ahead. */
import { describe } from "@effect/vitest"
import { Effect } from "effect"
import { ClaimCheck, Codec } from "../../src/index.ts"
import { DistantStore } from "../support/distantStore.ts"
import { receivingTable } from "./receivingTable.ts"

const codec: Codec.Codec<string> = { ...Codec.string, decode: (bytes) => Effect.delay(Codec.string.decode(bytes), 200) }

describe("a slow step", () => receivingTable(() => ({ codec })))

describe("a slow step that is read ahead", () => receivingTable(() => ({ codec, decodeConcurrency: 4 })))

describe("claims that are read ahead", () =>
  receivingTable(() => {
    const distant = new DistantStore()
    distant.before = () => Effect.sleep(200)
    return { codec: ClaimCheck.wrap(Codec.string, { store: distant.store }), payloadOf: (it) => distant.claim(it) }
  }))
