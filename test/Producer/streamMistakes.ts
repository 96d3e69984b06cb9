/** Wrong calls of `sendStream`. Only the compiler reads this file. */
import { Stream } from "effect"
import type { Producer } from "../../src/index.ts"
import type * as Promises from "../../src/promises.ts"

declare const producer: Producer.Producer<Uint8Array>
declare const plain: Promises.Producer<Uint8Array>

export const mistakes = [
  // @ts-expect-error The length is a number.
  producer.sendStream(Stream.empty, { spool: true, length: "1" }),
  // @ts-expect-error A stream needs a length or the spool.
  producer.sendStream(Stream.empty, {}),
  // @ts-expect-error A stream has bytes.
  producer.sendStream(Stream.make("a"), { spool: true }),
  // @ts-expect-error A string is no source.
  plain.sendStream("a", { spool: true })
]
