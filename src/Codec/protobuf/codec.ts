/**
 * The Protobuf codecs. The user's library encodes and decodes; the schema is made here, from the type's descriptors.
 *
 * @bufbuild/protobuf is an optional peer. It is imported when a codec for one of its messages is first used, and no
 * published declaration names it.
 */
import type * as Bufbuild from "@bufbuild/protobuf"
import * as Effect from "effect/Effect"
import type { Type } from "protobufjs"
import protobuf from "protobufjs/minimal.js"
import { asPlain } from "../../internal/bytes.ts"
import { type DecodeError, type EncodeError, InvalidConfigError } from "../../PulsarError.ts"
import { Doubts } from "../doubts.ts"
import { Budget } from "../memory/decodeLimit.ts"
import { makeEncode } from "../memory/pooledEncoding.ts"
import { failDecoding, failEncoding, mismatch, tombstone } from "../mismatch.ts"
import { type Checked, type FormatOptions } from "../options.ts"
import { formatJson, isObject } from "../plainData.ts"
import { javaProperties, registerOf, type SchemaInfo } from "../schemaInfo.ts"
import { avroDefinitionOf } from "./avroDefinition.ts"
import { messageCheckOf } from "./bufbuildValues.ts"
import { declarationsOf, decodeFiles, encodeFiles, fieldTypes, type FileDescriptor, labels } from "./descriptors.ts"
import { spendOnMessage } from "./measure.ts"
import { nativeDefinitionOf, shapeOf } from "./nativeSchema.ts"
import { filesOfType } from "./protobufjsFiles.ts"
import { checkedMessage } from "./protobufjsValues.ts"
import type { Shape } from "./wire.ts"

/**
 * A generated message schema of @bufbuild/protobuf, such as `OrderSchema`, or a `Type` of protobufjs. After `protobufjs.parse` of a proto2
 * file, call `root.resolveAll()`. Otherwise the schema describes a `required` field as optional, and a group as a message.
 *
 * With protobufjs, a `bytes` field takes a `Uint8Array`, a list of bytes or exact base64. A word such as `text` is exact base64 too, so
 * send text as `Buffer.from(text)`.
 *
 * @category models
 */
export type ProtobufType =
  | { readonly kind: "message"; readonly typeName: string; readonly file: object }
  | { readonly fullName: string; readonly fieldsArray: ReadonlyArray<unknown> }

/**
 * The values of a {@link ProtobufType}.
 *
 * @category models
 */
export type ProtobufValue<T> = T extends { readonly $codegenv2: { readonly a: infer A } } ? A : Record<string, any>

interface Serializer {
  readonly write: (value: never) => Uint8Array
  readonly read: (bytes: Uint8Array) => unknown
}

let bufbuild: typeof Bufbuild | undefined

const importBufbuild = async (): Promise<Effect.Effect<void, InvalidConfigError>> => {
  // The `try` also keeps bundlers from failing when this optional package is not installed.
  try {
    bufbuild ??= await import("@bufbuild/protobuf")
    return Effect.void
  } catch (cause) {
    return Effect.fail(new InvalidConfigError({ message: `the codec needs the package @bufbuild/protobuf: ${cause}` }))
  }
}

const bufbuildSerializer = (type: Bufbuild.DescMessage): Serializer => ({
  write: (value) => {
    if (!bufbuild!.isMessage(value, type)) mismatch(`expected a message that create() made of ${type.typeName}`)
    messageCheckOf(type)(value)
    return bufbuild!.toBinary(type, value)
  },
  read: (bytes) => bufbuild!.fromBinary(type, bytes)
})

const protobufjsSerializer = (type: Type, doubts: Doubts): Serializer => ({
  write: (value) => {
    const message = checkedMessage(type, value, doubts)
    const problem = type.verify(message)
    return problem === null ? asPlain(type.encode(message).finish()) : mismatch(problem)
  },
  read: (bytes) => {
    // Keep unknown fields, so that a forwarded message retains the fields of a newer schema version.
    const reader = protobuf.Reader.create(bytes)
    reader.discardUnknown = false
    return type.decode(reader)
  }
})

/** A file and all of its imports, with each file after the files that it imports. */
const withImports = (file: Bufbuild.DescFile, files = new Set<FileDescriptor>()): Set<FileDescriptor> => {
  const descriptor = file.proto as FileDescriptor
  if (!files.has(descriptor)) { for (const imported of file.dependencies) withImports(imported, files) }
  return files.add(descriptor)
}

const schemaInfoOf = (
  type: "PROTOBUF" | "PROTOBUF_NATIVE",
  files: ReadonlyArray<FileDescriptor>,
  typeName: string
): SchemaInfo => {
  // Encode and decode the descriptors to get plain data, without the default values that a Protobuf library's objects inherit.
  const declarations = declarationsOf(decodeFiles(encodeFiles(files)))
  const definition = type === "PROTOBUF"
    ? avroDefinitionOf(declarations, typeName)
    : nativeDefinitionOf(files, typeName)
  const fields = declarations.messages.get(`.${typeName}`)!.descriptor.field.map(({ label, name, number, type }) => ({
    number,
    name,
    type: fieldTypes[type - 1].toUpperCase(),
    label: `LABEL_${Object.keys(labels)[label - 1].toUpperCase()}`,
    definition: null
  }))
  const properties = { __PARSING_INFO__: JSON.stringify(fields), ...javaProperties({}) }
  return { type, name: "", data: new TextEncoder().encode(formatJson(definition)), properties }
}

const partsOf = <A>(
  schemaType: "PROTOBUF" | "PROTOBUF_NATIVE",
  files: ReadonlyArray<FileDescriptor>,
  typeName: string,
  options: Checked<FormatOptions>,
  serializerOf: (doubts: Doubts) => Serializer
) => {
  const doubts = new Doubts(schemaType === "PROTOBUF" ? "Codec.protobuf" : "Codec.protobufNative")
  const maxSize = options.maxDecodedSize
  const { read, write } = serializerOf(doubts)
  let shape: Shape | undefined
  return {
    contentType: "application/x-protobuf",
    schemaInfo: { ...schemaInfoOf(schemaType, files, typeName), ...registerOf(options) },
    encode: makeEncode((value: A): Effect.Effect<Uint8Array, EncodeError> => {
      try {
        return doubts.logBefore(Effect.succeed(write(value as never)))
      } catch (thrown) {
        return failEncoding("the value doesn't fit its schema", thrown)
      }
    }),
    decode: (bytes: Uint8Array | null): Effect.Effect<A, DecodeError> => {
      if (bytes === null) return Effect.fail(tombstone)
      try {
        if (Budget.measures(bytes, maxSize)) {
          spendOnMessage(
            new Budget(bytes, maxSize),
            shape ??= shapeOf(decodeFiles(encodeFiles(files)), typeName),
            bytes,
            true
          )
        }
        return Effect.succeed(read(bytes) as A)
      } catch (thrown) {
        return failDecoding(`the message can't be read as ${typeName}`, thrown)
      }
    }
  }
}

export const makeProtobuf = <A>(
  schemaType: "PROTOBUF" | "PROTOBUF_NATIVE",
  given: ProtobufType,
  options: Checked<FormatOptions>
) => {
  if (!isObject(given) || !("fieldsArray" in given || given.kind === "message")) {
    mismatch(
      "expected a message schema of @bufbuild/protobuf 2 or a protobufjs Type; static protobufjs classes have no descriptors"
    )
  }
  if ("fieldsArray" in given) {
    const type = given as Type
    const typeName = type.fullName.slice(1)
    return partsOf<A>(
      schemaType,
      filesOfType(type),
      typeName,
      options,
      (doubts) => protobufjsSerializer(type, doubts)
    )
  }
  const type = given as Bufbuild.DescMessage
  const { typeName } = type
  const parts = partsOf<A>(schemaType, [...withImports(type.file)], typeName, options, () => bufbuildSerializer(type))
  const loaded = Effect.flatten(Effect.promise(importBufbuild))
  const whenLoaded =
    <I, O, E>(
      run: (input: I) => Effect.Effect<O, E>,
      fail: (subject: string, cause: unknown) => Effect.Effect<never, E>
    ) =>
    (input: I): Effect.Effect<O, E> =>
      bufbuild !== undefined
        ? run(input)
        : Effect.matchEffect(loaded, { onSuccess: () => run(input), onFailure: (error) => fail(typeName, error) })
  return {
    ...parts,
    loaded,
    encode: whenLoaded(parts.encode, failEncoding),
    decode: whenLoaded(parts.decode, failDecoding)
  }
}
