/** The module that `schema --typescript` writes for a file. */
import { assert, it } from "@effect/vitest"
import { moduleOf } from "../../../src/cli/schemas/schemaModule.ts"
import { writeModules } from "../../Codec/generatedModules.ts"
import { definitionText } from "../../Codec/golden.ts"
import { schemaWith } from "../../Codec/registry/unloadableDefaults.ts"

it("the module of a definition's file registers the default 0.0 as it is spelled", async () => {
  const schema = schemaWith(`"double"`, "0.0")
  const [file] = writeModules("spelled-defaults", [moduleOf(schema, { comment: "" })])
  assert.strictEqual(definitionText((await import(file)).codec.schemaInfo), definitionText(schema))
})
