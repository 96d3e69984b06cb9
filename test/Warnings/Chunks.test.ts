/** Which type of subscription a consumer of chunked messages is told to use, by the broker's version. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { type Options, test } from "../Consumer/chunkWorld.ts"

const keyShared = { type: "keyShared" } as const
const cases: ReadonlyArray<readonly [version: string, options: Options, cure?: string]> = [
  ["4.0.8", {}, `use the type "keyShared"`],
  ["4.0.8", { chunks: { rescueAfter: "30 seconds" } }, `use the type "keyShared"`],
  ["4.0.8", { chunks: { rescueAfter: 0 } }, "leave out chunks.rescueAfter"],
  ["4.0.8", { chunks: { rescueAfter: 0, unloadOnStall: true } }],
  ["3.0.7", {}],
  ["3.0.7", { chunks: { rescueAfter: 0 } }, "leave out chunks.rescueAfter"],
  ["5.0.1", { chunks: { rescueAfter: 0 } }],
  ["4.0.8", keyShared],
  ["3.0.7", keyShared, `use the type "shared"`],
  ["3.0.7", { ...keyShared, keyShared: { allowOutOfOrder: true } }],
  ["2.10.5", keyShared, `use the type "failover"`]
]

for (const [version, options, cure] of cases) {
  test(`chunks on ${version} with ${JSON.stringify(options)}: ${cure ?? "no warning"}`, function*(world) {
    yield* world.worker(options)
    for (const name of "ab") world.put(name)
    yield* Effect.sleep("1 second")
    const warnings = ["chunks_on_shared", "chunks_on_key_shared"].flatMap(world.warnings)
    assert.deepStrictEqual(world.names(), ["a", "b"])
    assert.lengthOf(warnings, cure === undefined ? 0 : 1)
    if (cure !== undefined) assert.include(warnings[0], cure)
  }, version)
}
