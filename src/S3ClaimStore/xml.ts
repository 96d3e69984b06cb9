/**
 * The little XML that S3's answers need: elements without attributes, and text with entities.
 */
const entities: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: `"`, apos: "'" }

const unescape = (text: string): string =>
  text.replace(
    /&(?:#(x[\da-f]{1,5}|\d{1,6})|(amp|lt|gt|quot|apos));/gi,
    (whole, code?: string, name?: string) =>
      name === undefined ? String.fromCodePoint(Number(`0${code}`)) : entities[name] ?? whole
  )

export const escape = (text: string): string => text.replace(/[&<>]/g, (char) => `&#${char.charCodeAt(0)};`)

/** The content of each element of this name. */
export const elementsOf = (xml: string, name: string): ReadonlyArray<string> =>
  Array.from(xml.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, "gs")), ([, content]) => content)

/** The text of the first element of this name. */
export const textOf = (xml: string, name: string): string | undefined => {
  const content = elementsOf(xml, name).at(0)
  return content && unescape(content)
}
