/** The rules of the codecs' options. An invalid option throws a `Mismatch`, as an invalid schema does. */
import * as O from "../options/rules.ts"
import type { AvroOptions } from "./avro/codec.ts"
import type { JsonOptions } from "./json/codec.ts"
import type { KeyValueOptions } from "./keyValue.ts"
import { mismatch } from "./mismatch.ts"
import type { DecodeLimit, FormatOptions } from "./options.ts"
import type { StandardOptions } from "./standard/codec.ts"

const checker = <A>(codec: string, table: O.Rule<A | undefined>) => (given: unknown): A =>
  O.checkSync(table, given, codec, mismatch)

const limit = { maxDecodedSize: O.or(O.byteSize(1), "Infinity", (value) => value === Infinity ? value : undefined) }
const strict = O.shaped<boolean>(
  "left out, because the checks can't be switched off",
  (value: unknown) => value === true
)
const format = { ...limit, register: O.flag, strict }
const naming = { name: O.text, namespace: O.text }

const definition = <Options extends { readonly definition?: unknown }>() =>
  O.shaped<Options["definition"]>(
    "an Avro definition",
    (value) => typeof value === "object" || typeof value === "string"
  )

export const checkAuto = checker("Codec.autoWith", O.struct<DecodeLimit>()(limit))

export const checkProtobuf = checker("Codec.protobuf", O.struct<FormatOptions>()(format))

const json = O.struct<JsonOptions>()({
  ...format,
  ...naming,
  definition: O.orFalse(definition<JsonOptions>()),
  javaForms: O.flag
})

export const checkJson = checker("Codec.json", json)
export const checkEffectfulJson = checker("Codec.effectful", json)

export const checkStandard = checker(
  "Codec.standard",
  O.struct<StandardOptions>()({ ...limit, register: O.flag, name: O.text, definition: definition<StandardOptions>() })
)

const avro = O.struct<AvroOptions>()({
  ...format,
  ...naming,
  definition: definition<AvroOptions>(),
  jsr310: O.flag,
  alwaysAllowNull: O.flag,
  assumeOwnSchema: O.flag,
  envelope: O.text
})

export const checkAvro = checker("Codec.avro", avro)
export const checkEffectfulAvro = checker("Codec.effectful", avro)

export const checkKeyValue = checker(
  "Codec.keyValue",
  O.struct<KeyValueOptions>()({ encoding: O.oneOf(["inline", "separated"]) })
)
