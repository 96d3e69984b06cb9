/**
 * Some public members have types that no module exports. The reference shows the contents of those types instead of their names.
 * If TypeDoc reports a type as "not included in the documentation", export it, or add it here.
 */

const unexported = [
  "ProducerChunk(?:Start|Sent|Complete|Attributes)",
  "ConsumerChunk(?:Received|Complete|Discarded|Expired|Attributes)",
  "ProducerEncryptionFailed",
  "ConsumerDecryptionFailed",
  "ConsumerSource",
  "Change",
  "SizeOption",
  "Abortable",
  "Bytes",
  "AckRecord",
  "AckSet"
]

/** Exported aliases that are made of unexported names. */
const aliases = ["Change", "CommandName", "HashingScheme", "ServerErrorName"]

/** Adds a tag to the comment of each type with one of these names. */
const tag = (text: string, names: ReadonlyArray<string>, tag: string): string =>
  text.replace(
    new RegExp(String.raw`(?:(\*/\n)|(?<!\*/\n))^(?=(?:export )?(?:interface|type) (?:${names.join("|")})\b)`, "gm"),
    (_, commentEnd?: string) => `${commentEnd === undefined ? "/**" : ""}\n * ${tag}\n */\n`
  )

/** An inlined event loses its comment, so its `_tag` gets a copy. */
const describeEvents = (text: string): string =>
  text.replace(
    new RegExp(
      String.raw`^/\*\*\n((?: \* .*\n)+) \*\n \* @category.*\n \*/\nexport interface (?:${
        unexported.join("|")
      }) \{\n(?= +readonly _tag)`,
      "gm"
    ),
    "$&/**\n$1 */\n"
  )

/** TypeDoc can't inline a generic type. So the body of a file's own `type Name<A extends B> = ...` replaces the text `Name<A>`. */
const inlineGenerics = (text: string): string =>
  Array.from(text.matchAll(/^type (\w+<[\w, "]+>) = ([^]*?);\n(?![ }])/gm)).reduce(
    (text, [declaration, name, body]) =>
      text.replace(declaration, "").replaceAll(name.replace(/ extends [^,>]+/g, ""), () => `(${body})`),
    text
  )

/** Rewrites the text of a declaration file. */
export const inlineTypes = (text: string): string =>
  tag(tag(describeEvents(inlineGenerics(text)), unexported, "@inline"), aliases, "@useDeclaredType")
