import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import protobuf from "protobufjs"
import { generate } from "../../scripts/protocol.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8")

interface Fact {
  readonly kind: string
  readonly name: string
  readonly member: string
  readonly number: string
  readonly rule: string
  readonly type: string
  readonly default: string
}

const facts: ReadonlyArray<Fact> = read("../fixtures/wire-facts.tsv").split("\n")
  .filter((line) => line !== "" && !line.startsWith("#")).slice(1)
  .map((line) => {
    const [kind, name, member, number, rule, type, default_] = line.split("\t")
    return { kind, name, member, number: number ?? "", rule: rule ?? "", type: type ?? "", default: default_ ?? "" }
  })

const line = (fact: Fact): string =>
  [fact.kind, fact.name, fact.member, fact.number, fact.rule, fact.type, fact.default].join("|")

/** The values of an enum, by its name inside a message or by its own. */
const enumOf = (message: string, type: string): ReadonlyMap<string, string> | undefined => {
  for (const name of [`${message}.${type}`, type]) {
    const values = facts.filter((fact) => fact.kind === "enum" && fact.name === name)
    if (values.length > 0) return new Map(values.map((fact) => [fact.member, fact.number]))
  }
  return undefined
}

/** In our file every enum is an int32, so that numbers newer than this client survive decoding. */
const expected = facts.map((fact) => {
  const values = fact.kind === "message" ? enumOf(fact.name, fact.type) : undefined
  if (["ScalableTopicDAG", "SegmentInfoProto"].includes(fact.name) && fact.rule === "required") {
    fact = { ...fact, rule: "optional" }
  }
  return line(
    values === undefined ? fact : { ...fact, type: "int32", default: values.get(fact.default) ?? fact.default }
  )
})

const root = protobuf.parse(read("../../src/Protocol/PulsarApi.proto"), { keepCase: true }).root
root.resolveAll()
const messages: Array<protobuf.Type> = []
const declared: Array<string> = []
const visit = (object: protobuf.ReflectionObject, prefix: string): void => {
  const name = `${prefix}${object.name}`
  const base = { name, rule: "", type: "", default: "" }
  if (object instanceof protobuf.Enum) {
    for (const [member, number] of Object.entries(object.values)) {
      declared.push(line({ ...base, kind: "enum", member, number: String(number) }))
    }
  }
  if (object instanceof protobuf.Type) {
    messages.push(object)
    if (object.fieldsArray.length === 0) {
      declared.push(line({ ...base, kind: "message", member: "(no fields)", number: "" }))
    }
    for (const field of object.fieldsArray) {
      const given: unknown = field.options?.["default"]
      declared.push(line({
        kind: "message",
        name,
        member: field.name,
        number: String(field.id),
        rule: field.required ? "required" : field.repeated ? "repeated" : "optional",
        type: field.type,
        default: given === undefined ? "" : String(given)
      }))
    }
    for (const nested of object.nestedArray) visit(nested, `${name}.`)
  }
}
for (const object of (root.lookup("pulsar.proto") as protobuf.Namespace).nestedArray) visit(object, "")

describe("PulsarApi.proto", () => {
  it("PulsarApi.proto declares exactly the protocol's messages and fields", () => {
    assert.isAbove(expected.length, 580)
    assert.deepStrictEqual(declared.toSorted(), expected.toSorted())
  })

  it("PulsarApi.proto declares fields in the order of their numbers", () => {
    for (const message of messages) {
      const numbers = message.fieldsArray.map((field) => field.id)
      assert.deepStrictEqual(numbers, numbers.toSorted((a, b) => a - b), message.name)
    }
  })

  it("the checked-in codec was generated from PulsarApi.proto", { timeout: 30_000 }, () => {
    for (const [name, text] of Object.entries(generate())) {
      assert.isTrue(read(`../../src/Protocol/${name}`) === text, `${name} is stale: run the protocol script`)
    }
  })
})

describe("the generated codec", () => {
  const { BaseCommand, CommandError, MessageMetadata, Schema } = pulsar.proto

  it("the generated codec reads a response with an unknown schema type", () => {
    const schema = { name: "s", schemaData: new Uint8Array([1]), type: 22 }
    const answer = BaseCommand.decode(
      BaseCommand.encode({ type: 35, getSchemaResponse: { requestId: 1, schema } }).finish()
    )
    assert.strictEqual(answer.getSchemaResponse?.schema?.type, 22)
  })

  it("the generated codec keeps unknown error, compression and command numbers", () => {
    const error = CommandError.decode(CommandError.encode({ requestId: 1, error: 4711, message: "" }).finish())
    assert.strictEqual(error.error, 4711)
    const metadata = MessageMetadata.decode(
      MessageMetadata.encode({ producerName: "p", sequenceId: 0, publishTime: 0, compression: 99 }).finish()
    )
    assert.strictEqual(metadata.compression, 99)
    assert.strictEqual(BaseCommand.decode(BaseCommand.encode({ type: 9999 }).finish()).type, 9999)
  })

  it("the generated codec refuses a message without a required field", () => {
    assert.throws(() => Schema.decode(new Uint8Array(0)), /required/)
  })

  it("the generated codec gives the defaults of fields that are absent", () => {
    const id = pulsar.proto.MessageIdData.decode(
      pulsar.proto.MessageIdData.encode({ ledgerId: 1, entryId: 2 }).finish()
    )
    assert.strictEqual(id.partition, -1)
    assert.strictEqual(id.batchIndex, -1)
    assert.strictEqual(id.batchSize, 0)
    assert.deepStrictEqual(id.ackSet, [])
  })
})
