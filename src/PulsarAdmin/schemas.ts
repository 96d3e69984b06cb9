/**
 * The admin calls on the schemas of a topic.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { takesDefaultOfAnyMember } from "../Client/schemas/schemas.ts"
import { unloadableDefaultsOf, whyUnloadable } from "../Codec/registry/unloadableDefaults.ts"
import type { SchemaInfo } from "../Codec/schemaInfo.ts"
import { IncompatibleSchemaError, type PulsarError } from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import type { Call, Schemas } from "./admin.ts"
import * as Answers from "./answers.ts"
import { onTopic, requireUnpadded, type Target } from "./names.ts"
import { fail, type Rest } from "./rest.ts"

/** The path of a topic's schemas. The local name is encoded twice, because these routes decode it twice. */
const pathOf = ({ path }: Target): string =>
  TopicName.baseOf(path).replace(/^[^/]+/, "schemas").replace(/[^/]+$/, encodeURIComponent)

/** The API takes the two parts of a key/value schema as JSON. The wire puts a length before each part. */
const definitionOf = ({ data, type }: SchemaInfo): string => {
  const bytes = Buffer.from(data)
  if (type !== "KEY_VALUE") return bytes.toString()
  const keyEnd = 4 + Math.max(0, bytes.readInt32BE(0))
  const [key, value] = [bytes.subarray(4, keyEnd), bytes.subarray(keyEnd + 4)].map((part) => part.toString() || "\"\"")
  return `{"key":${key},"value":${value}}`
}

const bodyOf = (schema: SchemaInfo) => ({
  type: schema.type,
  schema: definitionOf(schema),
  properties: schema.properties
})

const isIncompatible = ({ reason }: PulsarError) => reason._tag === "IncompatibleSchemaError"

/** A scalable topic has its schema under the classic name. */
const on = <A>(verb: string, topic: string, call: (path: string) => Call<A>): Call<A> =>
  onTopic(`schemas.${verb}`, topic, (target) => call(pathOf(target)), ({ classic }) => call(pathOf(classic)))

/** The broker is asked for its version only if a default makes that matter. Without an answer it may be an old one. */
const requireLoadable = Effect.fnUntraced(function*(rest: Rest, schema: SchemaInfo) {
  if (unloadableDefaultsOf(schema).length === 0) return
  const version = yield* Effect.match(rest.exchange("GET", "brokers/version"), {
    onSuccess: ({ body }) => /\d+\.\d+/.exec(body.toString())?.[0] ?? "",
    onFailure: () => ""
  })
  const message = whyUnloadable(schema, takesDefaultOfAnyMember(`Pulsar Server${version}`))
  if (message !== undefined) yield* fail(new IncompatibleSchemaError({ message }))
})

export const makeSchemas = (rest: Rest): Schemas => ({
  versions: (topic) =>
    Effect.map(
      on("versions", topic, (path) => rest.get(Answers.SchemaVersions, `${path}/schemas`)),
      ({ getSchemaResponses }) => getSchemaResponses.toSorted((a, b) => a.version - b.version)
    ),
  create: (topic, schema) =>
    on(
      "create",
      topic,
      (path) =>
        requireUnpadded(topic).pipe(
          Effect.andThen(requireLoadable(rest, schema)),
          Effect.andThen(rest.send("POST", `${path}/schema`, bodyOf(schema)))
        )
    ),
  isCompatible: (topic, schema) =>
    on("isCompatible", topic, (path) =>
      rest.post(Answers.Compatibility, `${path}/compatibility`, bodyOf(schema)).pipe(
        Effect.map((answer) => answer.compatibility || answer.isCompatibility),
        Effect.catchIf(isIncompatible, () => Effect.succeed(false))
      )),
  delete: (topic) => on("delete", topic, (path) => rest.send("DELETE", `${path}/schema`))
})
