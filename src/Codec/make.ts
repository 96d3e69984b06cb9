/** Checks the parts of a codec, and gives it the defaults for its content type. */
import { checkedIfAsync } from "../internal/userResult.ts"
import { isCodec, refuse } from "./arguments.ts"
import type { Codec, MakeOptions } from "./model.ts"

/** A content type without its parameters. */
export const essence = (contentType: string): string => contentType.split(";", 1)[0].trim().toLowerCase()

export const isJson = (contentType: string): boolean => /^application\/(.*\+)?json$/.test(essence(contentType))

export const makeCodec = <A>(options: MakeOptions<A>): Codec<A> => {
  if (!isCodec(options)) {
    refuse("Codec.make", "the options argument", options, "an object with the functions encode and decode")
  }
  const contentType = options.contentType ?? "application/octet-stream"
  if (typeof contentType !== "string") refuse("Codec.make", "the option contentType", contentType, "text")
  const own = essence(contentType)
  return {
    contentType,
    schemaInfo: options.schemaInfo,
    encode: checkedIfAsync(options.encode),
    decode: checkedIfAsync(options.decode),
    canDecode: (contentType) =>
      contentType === undefined || contentType === null ||
      (options.canDecode?.(contentType) ?? essence(contentType) === own),
    ...(options.storesValues === undefined ? undefined : { storesValues: options.storesValues }),
    ...(options.hasOwnTimeout === undefined ? undefined : { hasOwnTimeout: options.hasOwnTimeout }),
    ...(options.needsSchema === undefined ? undefined : { needsSchema: options.needsSchema }),
    ...(options.encodeKey === undefined ? undefined : { encodeKey: options.encodeKey }),
    ...(options.loaded === undefined ? undefined : { loaded: options.loaded }),
    ...(options.autoProduce === undefined ? undefined : { autoProduce: options.autoProduce }),
    ...(options.onUnsent === undefined ? undefined : { onUnsent: options.onUnsent }),
    ...(options.encodeStream === undefined ? undefined : { encodeStream: options.encodeStream })
  }
}
