/**
 * Protobuf's descriptors as plain data, and the bytes of a descriptor set.
 *
 * A codec has its schema as soon as it is made, before any Protobuf library could be loaded. So descriptors are read and
 * written here, by the table of `descriptor.proto` that protobufjs ships. A field is set when it is an own property.
 */
import table from "protobufjs/google/protobuf/descriptor.json" with { type: "json" }
import protobuf from "protobufjs/minimal.js"
import type { PlainObject } from "../plainData.ts"
import { type FieldType, readMessage, type Shape, wireTypes } from "./wire.ts"

export interface FileDescriptor {
  readonly name: string
  readonly package?: string | undefined
  readonly dependency: ReadonlyArray<string>
  readonly messageType: ReadonlyArray<MessageDescriptor>
  readonly enumType: ReadonlyArray<EnumDescriptor>
  readonly options?: Options | undefined
  readonly syntax?: string | undefined
  readonly edition?: number | undefined
}

export interface MessageDescriptor {
  readonly name: string
  readonly field: ReadonlyArray<FieldDescriptor>
  readonly nestedType: ReadonlyArray<MessageDescriptor>
  readonly enumType: ReadonlyArray<EnumDescriptor>
  readonly oneofDecl?: ReadonlyArray<{ readonly name: string }>
  readonly options?: Options | undefined
}

export interface FieldDescriptor {
  readonly name: string
  readonly number: number
  readonly label: number
  readonly type: number
  readonly typeName?: string | undefined
  readonly defaultValue?: string | undefined
  readonly oneofIndex?: number | undefined
  readonly proto3Optional?: boolean | undefined
  readonly options?: Options | undefined
}

export interface EnumDescriptor {
  readonly name: string
  readonly value: ReadonlyArray<{ readonly name: string; readonly number: number }>
  readonly options?: Options | undefined
}

/** The Protobuf options that affect a schema. Other options are passed through. */
export interface Options {
  readonly javaPackage?: string
  readonly javaOuterClassname?: string
  readonly javaMultipleFiles?: boolean
  readonly mapEntry?: boolean
  readonly features?: { readonly fieldPresence?: number }
}

export const labels = { optional: 1, required: 2, repeated: 3 } as const

/** The names of the field types. A descriptor's type number n is at index n - 1. */
export const fieldTypes = Object.keys(wireTypes) as ReadonlyArray<FieldType>

export const camelCase = (name: string): string => name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase())

interface TableNode {
  readonly nested?: Readonly<Record<string, TableNode>>
  readonly fields?: Readonly<Record<string, { readonly id: number; readonly type: string; readonly rule?: string }>>
  readonly values?: Readonly<Record<string, number>>
}

const shapes = new Map<TableNode, Shape>()

/** Builds the field table of a descriptor type. `scopes` are the enclosing nodes, the innermost first. */
const shapeOf = (fullName: string, node: TableNode, scopes: ReadonlyArray<TableNode>): Shape => {
  if (shapes.has(node)) return shapes.get(node)!
  const shape: Shape = { fullName, isMapEntry: false, fields: new Map() }
  shapes.set(node, shape)
  const around = [node, ...scopes]
  for (const [name, { id, rule, type }] of Object.entries(node.fields!).sort(([, a], [, b]) => a.id - b.id)) {
    const named = around
      .map((scope) => type.split(".").reduce<TableNode | undefined>((at, part) => at?.nested?.[part], scope))
      .find((found) => found !== undefined)
    shape.fields.set(id, {
      name,
      type: named === undefined ? type as FieldType : named.fields === undefined ? "enum" : "message",
      isRepeated: rule === "repeated",
      isImplicit: false,
      message: named?.fields && shapeOf(type, named, around)
    })
  }
  return shape
}

const setShape = (): Shape => {
  const scope = table.nested.google.nested.protobuf as unknown as TableNode
  return shapeOf("FileDescriptorSet", scope.nested!.FileDescriptorSet, [scope])
}

/** A custom option, as @bufbuild/protobuf keeps it. */
interface UnknownField {
  readonly no: number
  readonly wireType: number
  readonly data: Uint8Array
}

/**
 * Whether to omit a descriptor field, to match Java's generated classes. They have no source positions. They omit a
 * default JSON name, except in Protobuf's own files.
 */
const isOmitted = (descriptor: PlainObject, name: string, isWellKnown: boolean): boolean =>
  !Object.hasOwn(descriptor, name) || descriptor[name] === undefined || name === "sourceCodeInfo" ||
  (name === "jsonName" && !isWellKnown && descriptor.jsonName === camelCase(descriptor.name as string))

const writeDescriptor = (
  writer: protobuf.Writer,
  shape: Shape,
  descriptor: PlainObject,
  inWellKnown = false
): protobuf.Writer => {
  const isWellKnown = inWellKnown || descriptor.package === "google.protobuf"
  for (const [number, { message, name, type }] of shape.fields) {
    if (isOmitted(descriptor, name, isWellKnown)) continue
    for (const value of [descriptor[name]].flat()) {
      writer.uint32(number * 8 + wireTypes[type])
      if (type === "message" || type === "group") {
        writeDescriptor(writer.fork(), message!, value as PlainObject, isWellKnown).ldelim()
      } else writer[type === "enum" ? "int32" : type]((typeof value === "bigint" ? String(value) : value) as never)
    }
  }
  for (const { data, no, wireType } of (descriptor.$unknown ?? []) as ReadonlyArray<UnknownField>) {
    writer.uint32(no * 8 + wireType).raw(data)
  }
  return writer
}

export const encodeFiles = (files: ReadonlyArray<FileDescriptor>): Uint8Array =>
  writeDescriptor(protobuf.Writer.create(), setShape(), { file: files }).finish()

export const decodeFiles = (bytes: Uint8Array): ReadonlyArray<FileDescriptor> =>
  readMessage(setShape(), bytes).file as ReadonlyArray<FileDescriptor>

/** A Protobuf message or enum, and where it is declared. */
export interface Declared<D> {
  readonly descriptor: D
  readonly file: FileDescriptor
  /** The names of the messages around it, the outermost first. */
  readonly outer: ReadonlyArray<string>
}

/** The messages and enums of some files, by their full names with a leading dot. */
export const declarationsOf = (files: ReadonlyArray<FileDescriptor>) => {
  const messages = new Map<string, Declared<MessageDescriptor>>()
  const enums = new Map<string, Declared<EnumDescriptor>>()
  for (const file of files) {
    const collect = (
      scope: Pick<MessageDescriptor, "nestedType" | "enumType">,
      prefix: string,
      outer: ReadonlyArray<string>
    ) => {
      for (const descriptor of scope.enumType) enums.set(`${prefix}.${descriptor.name}`, { descriptor, file, outer })
      for (const descriptor of scope.nestedType) {
        messages.set(`${prefix}.${descriptor.name}`, { descriptor, file, outer })
        collect(descriptor, `${prefix}.${descriptor.name}`, [...outer, descriptor.name])
      }
    }
    collect({ nestedType: file.messageType, enumType: file.enumType }, file.package ? `.${file.package}` : "", [])
  }
  return { messages, enums }
}

export type Declarations = ReturnType<typeof declarationsOf>
