/**
 * The Avro definition that Java's `Schema.PROTOBUF` registers for a Protobuf message. It describes no bytes; brokers
 * only compare it.
 */
import { mismatch } from "../mismatch.ts"
import { jsonNumber } from "../plainData.ts"
import { camelCase, type Declarations, type Declared, type FieldDescriptor, fieldTypes, labels } from "./descriptors.ts"

/** The Avro namespace of a Protobuf type: its Java package and the Java classes that enclose it. */
const namespaceOf = ({ file: { name, options = {}, package: own }, outer }: Declared<unknown>): string => {
  const fileClass = options.javaOuterClassname ?? camelCase(`_${name.replace(/^.*\/|\.[^.]*$/g, "").toLowerCase()}`)
  const classes = options.javaMultipleFiles ? outer : [fileClass, ...outer]
  return [options.javaPackage ?? own, classes.join("$")].filter(Boolean).join(".")
}

const realOf = (text: string): unknown => {
  const value = Number(text.replace("inf", "Infinity"))
  return Number.isInteger(value) ? jsonNumber(value.toFixed(1)) : Number.isFinite(value) ? value : String(value)
}

export const avroDefinitionOf = ({ enums, messages }: Declarations, typeName: string): unknown => {
  const defined = new Set<unknown>()

  const define = (
    type: string,
    declared: Declared<{ readonly name: string }>,
    around: string,
    body: (namespace: string) => object
  ) => {
    const { name } = declared.descriptor
    const namespace = namespaceOf(declared)
    if (defined.has(declared)) return namespace === around || namespace === "" ? name : `${namespace}.${name}`
    defined.add(declared)
    return { type, name, ...(namespace === around ? undefined : { namespace }), ...body(namespace) }
  }

  const recordOf = (typeName: string, around: string): unknown => {
    const declared = messages.get(typeName) ?? mismatch(`the descriptors lack the type ${typeName}`)
    return define("record", declared, around, (namespace) => ({
      fields: declared.descriptor.field.map((field) => {
        const { label, name } = field
        const [type, fallback] = typeOf(field, namespace)
        if (label === labels.repeated) return { name, type: { type: "array", items: type }, default: [] }
        if (label === labels.required) return { name, type }
        return { name, type: fallback === null ? ["null", type] : type, default: fallback }
      })
    }))
  }

  const typeOf = (field: FieldDescriptor, around: string): readonly [type: unknown, fallback: unknown] => {
    const { defaultValue, typeName = "" } = field
    const type = fieldTypes[field.type - 1]
    switch (type) {
      case "message":
        return [recordOf(typeName, around), null]
      case "group":
        return mismatch(`PROTOBUF has no form for the group ${field.name}; use Codec.protobufNative`)
      case "enum": {
        const declared = enums.get(typeName) ?? mismatch(`the descriptors lack the type ${typeName}`)
        const symbols = declared.descriptor.value.map(({ name }) => name)
        return [define("enum", declared, around, () => ({ symbols })), defaultValue ?? symbols[0]]
      }
      case "string":
        return [{ type, "avro.java.string": "String" }, defaultValue ?? ""]
      case "bytes":
        return [type, ""]
      case "bool":
        return ["boolean", defaultValue === "true"]
      case "float":
      case "double":
        return [type, realOf(defaultValue ?? "0")]
      default: {
        const bits = type.endsWith("64") ? 64 : 32
        return [bits === 64 ? "long" : "int", BigInt.asIntN(bits, BigInt(defaultValue ?? 0))]
      }
    }
  }

  return recordOf(`.${typeName}`, "")
}
