/**
 * A text as editors, shells and secret stores save it.
 */
const utf16 = (text: string) => Buffer.from(text, "utf16le")

export const savedForms = (text: string): ReadonlyArray<Buffer> => {
  const windows = `${text}\n`.replaceAll("\n", "\r\n")
  return [
    Buffer.from(text),
    Buffer.from(`\ufeff${windows}`),
    utf16(`\ufeff${windows}`),
    utf16(`\ufeff${windows}`).swap16()
  ]
}

export const pemForms = (pem: string): ReadonlyArray<Buffer> => [
  ...savedForms(pem),
  ...[
    JSON.stringify(pem),
    pem.replaceAll("\n", "\\r\\n"),
    pem.replaceAll("\n", " "),
    pem.replaceAll("\n", ""),
    pem.replace(/^/gm, "    "),
    `Bag Attributes\n  friendlyName: a\n${pem}`,
    btoa(pem),
    `data:application/x-pem-file;base64,${btoa(pem)}`
  ].map((form) => Buffer.from(form))
]
