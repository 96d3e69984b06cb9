/** Defaults that a broker stores, with the brokers that can load them again. */
import type { SchemaInfo, SchemaType } from "../../../src/Codec.ts"
import { writerOf } from "../golden.ts"

export type Loaders = "all" | "from 4.1" | "none"

const inner = (fields: string) => `{"type":"record","name":"Inner","fields":[${fields}]}`

/** A field's type and default are JSON text, because the spelling of a number matters. */
export const defaults: ReadonlyArray<readonly [type: string, fallback: string, Loaders]> = [
  [`["null","string"]`, `""`, "from 4.1"],
  [`["string","null"]`, "null", "from 4.1"],
  [`["int","double"]`, "0.0", "from 4.1"],
  [`{"type":"array","items":["null","int"]}`, "[1]", "from 4.1"],
  [`{"type":"map","values":["null","int"]}`, `{"a":1}`, "from 4.1"],
  [inner(`{"name":"y","type":["null","int"]}`), `{"y":1}`, "from 4.1"],
  [`["null",${inner(`{"name":"y","type":["null","int"],"default":1}`)}]`, "null", "from 4.1"],
  [`"long"`, "0.0", "none"],
  [`"int"`, "1e2", "none"],
  [`"int"`, "2147483648", "none"],
  [`"int"`, `"1"`, "none"],
  [`"string"`, "null", "none"],
  [`"boolean"`, `"true"`, "none"],
  [`["double","null"]`, `"NaN"`, "none"],
  [`{"type":"array","items":"int"}`, "{}", "none"],
  [inner(`{"name":"y","type":"int"}`), "{}", "none"],
  [`["null","string"]`, "null", "all"],
  [`["string","null"]`, `""`, "all"],
  [`"long"`, "9223372036854775807", "all"],
  [`"double"`, "0", "all"],
  [`"float"`, "1.50", "all"],
  [`"double"`, `"NaN"`, "all"],
  [`"double"`, `"1.5"`, "all"],
  [`{"type":"enum","name":"E","symbols":["A"]}`, `"B"`, "all"],
  [`{"type":"fixed","name":"F","size":2}`, `""`, "all"],
  [inner(`{"name":"y","type":"double","default":"NaN"}`), `{"z":1}`, "all"]
]

export const definitionWith = (type: string, fallback: string): string =>
  `{"type":"record","name":"R","fields":[{"name":"x","type":${type},"default":${fallback}}]}`

export const schemaWith = (type: string, fallback: string, format: SchemaType = "AVRO"): SchemaInfo =>
  writerOf(definitionWith(type, fallback), format)
