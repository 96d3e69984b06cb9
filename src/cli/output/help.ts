/** The layout of a command's description in `--help`. Pure. */

const wrapped = (note: string): string => note.replace(/(.{1,110})(?: |$)/g, "$1\n    ").trimEnd()

/** A summary, and below it a list of the details that the manual leaves to the help. */
export const withNotes = (summary: string, notes: ReadonlyArray<string>): string =>
  [summary, "", ...notes.map((note) => `  - ${wrapped(note)}`)].join("\n")

export const payloadNote =
  "A pipe gets the raw payloads. A terminal gets no binary data, and shows a message with an Avro, Protobuf or " +
  "other binary schema as JSON."
