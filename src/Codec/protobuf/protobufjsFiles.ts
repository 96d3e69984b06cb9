/**
 * The file descriptors of a protobufjs type, made from its reflection objects.
 *
 * The library's own `toDescriptor` names no imports, and Java can't load such a set. Services, extensions and custom
 * options are left out: they change no message.
 */
import type { Enum, Field, MapField, Namespace, ReflectionObject, Type } from "protobufjs"
import { mismatch } from "../mismatch.ts"
import {
  camelCase,
  type EnumDescriptor,
  type FieldDescriptor,
  fieldTypes,
  type FileDescriptor,
  labels,
  type MessageDescriptor,
  type Options
} from "./descriptors.ts"
import { type FieldType, integerRanges } from "./wire.ts"

const isType = (object: ReflectionObject): object is Type => "fieldsArray" in object
const isEnum = (object: ReflectionObject): object is Enum => "valuesById" in object
const outermostOf = (object: ReflectionObject): ReflectionObject =>
  object.parent !== null && isType(object.parent) ? outermostOf(object.parent) : object

const optimizeModes = ["SPEED", "CODE_SIZE", "LITE_RUNTIME"]

const fileOptionsOf = ({ options }: Namespace): Options | undefined =>
  options && Object.fromEntries(
    Object.entries(options).filter(([name]) => name !== "features").map((
      [name, value]
    ) => [camelCase(name), name === "optimize_for" ? optimizeModes.indexOf(value) + 1 : value])
  )

const describeEnum = ({ name, options, values }: Enum): EnumDescriptor => ({
  name,
  value: Object.entries(values).map(([name, number]) => ({ name, number })),
  options: options?.allow_alias ? { allowAlias: true } as Options : undefined
})

const numberOf = (type: string): number => fieldTypes.indexOf(type as FieldType) + 1

const describeType = ({ delimited, resolvedType, type }: Field) => ({
  type: numberOf(resolvedType === null ? type : isEnum(resolvedType) ? "enum" : delimited ? "group" : "message"),
  typeName: resolvedType?.fullName
})

/**
 * A name as it is written in the `.proto` file, where available. protobufjs turns names into camel case, and only newer
 * versions keep the original.
 */
const nameOf = (object: ReflectionObject): string => (object as { protoName?: string }).protoName ?? object.name
const entryNameOf = (field: Field): string => camelCase(`_${nameOf(field)}Entry`)

const describeEntry = (field: Field): MessageDescriptor => ({
  name: entryNameOf(field),
  field: [
    { name: "key", number: 1, label: labels.optional, type: numberOf((field as unknown as MapField).keyType) },
    { name: "value", number: 2, label: labels.optional, ...describeType(field) }
  ],
  nestedType: [],
  enumType: [],
  options: { mapEntry: true }
})

/**
 * A field's default as text. The parser rounds it to a double, so 64-bit extremes are clamped back into their range.
 */
const defaultOf = ({ options, type }: Field): string | undefined => {
  const value: unknown = options?.default
  if (typeof value !== "number" || !type.endsWith("64")) return value?.toString()
  const [least, most] = integerRanges[type]
  return String(value >= most ? most : value <= least ? least : value)
}

/** Builds a message's descriptor. `used` collects the types of its fields. */
const describeMessage = (type: Type, used: Set<ReflectionObject>): MessageDescriptor => {
  const fields = type.fieldsArray.filter(({ declaringField }) => declaringField === null)
  for (const field of fields) if (field.resolve().resolvedType !== null) used.add(field.resolvedType!)
  // The synthetic oneofs of proto3 `optional` fields must follow the real ones.
  const rankOf = ({ fieldsArray }: Type["oneofsArray"][number]) => fieldsArray[0]?.options?.proto3_optional ? 1 : 0
  const oneofs = type.oneofsArray.toSorted((a, b) => rankOf(a) - rankOf(b))
  const describeField = (field: Field): FieldDescriptor => ({
    name: nameOf(field),
    number: field.id,
    label: field.repeated || field.map ? labels.repeated : field.required ? labels.required : labels.optional,
    ...(field.map
      ? { type: numberOf("message"), typeName: `${type.fullName}.${entryNameOf(field)}` }
      : describeType(field)),
    defaultValue: defaultOf(field),
    oneofIndex: field.partOf === null ? undefined : oneofs.indexOf(field.partOf),
    proto3Optional: field.options?.proto3_optional
  })
  return {
    name: type.name,
    field: fields.map(describeField),
    nestedType: [
      ...fields.filter(({ map }) => map).map(describeEntry),
      ...type.nestedArray.filter(isType).map((nested) => describeMessage(nested, used))
    ],
    enumType: type.nestedArray.filter(isEnum).map(describeEnum),
    oneofDecl: oneofs.map((oneof) => ({ name: nameOf(oneof) }))
  }
}

/** The type's file, after all the files that it needs. Types without a file name get one file per package. */
export const filesOfType = (root: Type): ReadonlyArray<FileDescriptor> => {
  const files: Array<FileDescriptor> = []
  const names = new Map<string, string>()
  const addFileOf = (object: ReflectionObject): string => {
    const outermost = outermostOf(object)
    const { filename } = outermost
    const parent = outermost.parent ?? mismatch(`add the type ${outermost.name} to a protobufjs Root`)
    const key = `${parent.fullName} ${filename}`
    if (names.has(key)) return names.get(key)!
    const packageName = parent.fullName.slice(1)
    const baseName = filename?.replace(/^.*[/\\]/, "") ?? `${packageName || "root"}.proto`
    const name = [...names.values()].includes(baseName) ? `${names.size}/${baseName}` : baseName
    names.set(key, name)
    const members = parent.nestedArray.filter((member) => member.filename === filename)
    const used = new Set<ReflectionObject>()
    const messageType = members.filter(isType).map((type) => describeMessage(type, used))
    const dependency = [...new Set(Array.from(used, addFileOf))].filter((other) => other !== name)
    files.push({
      name,
      package: packageName || undefined,
      dependency,
      messageType,
      enumType: members.filter(isEnum).map(describeEnum),
      options: fileOptionsOf(parent),
      // Describe a Protobuf edition as proto2, the default syntax, which can express its messages too.
      syntax: (outermost as { _edition?: string })._edition === "proto3" ? "proto3" : undefined
    })
    return name
  }
  addFileOf(root)
  return files
}
