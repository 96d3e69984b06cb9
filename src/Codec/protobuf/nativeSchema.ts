/**
 * The data of a PROTOBUF_NATIVE schema: a descriptor set and the name of its root message, as Java writes and reads them.
 */
import { Buffer } from "node:buffer"
import { asBuffer } from "../../internal/bytes.ts"
import { mismatch } from "../mismatch.ts"
import { utf8 } from "../plainData.ts"
import {
  declarationsOf,
  decodeFiles,
  encodeFiles,
  type EnumDescriptor,
  type FieldDescriptor,
  fieldTypes,
  type FileDescriptor,
  labels
} from "./descriptors.ts"
import type { FieldType, Shape } from "./wire.ts"

/** Sorts files in the order of Java's `HashMap` by name, because a broker compares the schema's bytes. */
const inJavaOrder = (files: ReadonlyArray<FileDescriptor>): ReadonlyArray<FileDescriptor> => {
  let buckets = 16
  while (files.length > 0.75 * buckets) buckets *= 2
  const bucketOf = ({ name }: FileDescriptor): number => {
    const hash = name.split("").reduce((hash, char) => (Math.imul(hash, 31) + char.charCodeAt(0)) | 0, 0)
    return (hash ^ (hash >>> 16)) & (buckets - 1)
  }
  return files.toSorted((a, b) => bucketOf(a) - bucketOf(b))
}

/**
 * Builds the PROTOBUF_NATIVE schema data. Each file comes after its imports, so the root message's file is the last.
 */
export const nativeDefinitionOf = (files: ReadonlyArray<FileDescriptor>, typeName: string): object => ({
  fileDescriptorSet: asBuffer(encodeFiles(inJavaOrder(files))).toString("base64"),
  rootMessageTypeName: typeName,
  rootFileDescriptorName: files.at(-1)!.name
})

const implicitPresence = 2

const isImplicit = ({ oneofIndex, options }: FieldDescriptor, file: FileDescriptor): boolean =>
  oneofIndex === undefined && (file.syntax === "proto3" ||
    (options?.features?.fieldPresence ?? file.options?.features?.fieldPresence) === implicitPresence)

/** An enum without a stated default has its first symbol. */
const otherDefaultOf = ({ defaultValue }: FieldDescriptor, type: FieldType, { value }: Partial<EnumDescriptor>) => {
  const symbol = value?.find(({ name }) => name === (defaultValue ?? name))
  if (symbol !== undefined) return symbol.number === 0 ? undefined : symbol.name
  const isZero = type === "string" || type === "bytes"
    ? defaultValue === ""
    : defaultValue === "false" || Number(defaultValue) === 0
  return isZero ? undefined : defaultValue
}

/** Finds a type from the innermost scope outwards. `protoc` writes full names, and other tools don't. */
const findType = <A>(types: ReadonlyMap<string, A>, name: string, scope: string): A => {
  const found = types.get(name.startsWith(".") ? name : `${scope}.${name}`)
  if (found !== undefined) return found
  if (scope === "") return mismatch(`the descriptor set lacks the type ${name}`)
  return findType(types, name, scope.slice(0, scope.lastIndexOf(".")))
}

export const rootShapeOf = (data: Uint8Array): Shape => {
  const { fileDescriptorSet, rootMessageTypeName } = JSON.parse(utf8.decode(data))
  if (typeof fileDescriptorSet !== "string" || /[^A-Za-z0-9+/=]/.test(fileDescriptorSet)) {
    mismatch("the schema's fileDescriptorSet is not base64")
  }
  return shapeOf(decodeFiles(Buffer.from(fileDescriptorSet, "base64")), String(rootMessageTypeName))
}

export const shapeOf = (files: ReadonlyArray<FileDescriptor>, typeName: string): Shape => {
  const { enums, messages } = declarationsOf(files)
  const shapes = new Map<string, Shape>()
  for (const [fullName, { descriptor }] of messages) {
    shapes.set(fullName, { fullName, isMapEntry: descriptor.options?.mapEntry === true, fields: new Map() })
  }
  const symbols = new Map<string, ReadonlyMap<number, string>>()
  for (const [fullName, { descriptor }] of enums) {
    // If several enum names share a number, the first one wins.
    symbols.set(fullName, new Map(descriptor.value.toReversed().map(({ name, number }) => [number, name])))
  }
  for (const [fullName, { descriptor, file }] of messages) {
    for (const field of descriptor.field) {
      const { name, typeName = "" } = field
      const type = fieldTypes[field.type - 1] ?? mismatch(`the field ${name} has the unknown type ${field.type}`)
      shapes.get(fullName)!.fields.set(field.number, {
        name,
        type,
        isRepeated: field.label === labels.repeated,
        isRequired: field.label === labels.required,
        isImplicit: isImplicit(field, file),
        otherDefault: otherDefaultOf(
          field,
          type,
          type === "enum" ? findType(enums, typeName, fullName).descriptor : {}
        ),
        oneof: field.proto3Optional ? undefined : field.oneofIndex,
        message: type === "message" || type === "group" ? findType(shapes, typeName, fullName) : undefined,
        symbols: type === "enum" ? findType(symbols, typeName, fullName) : undefined
      })
    }
  }
  return findType(shapes, typeName, "")
}
