import { describe } from "@effect/vitest"
import { Codec } from "../../src/index.ts"
import { receivingTable } from "./receivingTable.ts"

describe("each way of receiving", () => receivingTable(() => ({ codec: Codec.string })))
