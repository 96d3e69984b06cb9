/**
 * Normalises tokens, certificates and keys that editors, shells or web consoles have altered, so that brokers and
 * OpenSSL can read them. Pure. No failure quotes its input, because the input may be a secret.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js"
import * as Result from "effect/Result"
import { Buffer } from "node:buffer"

/** The text of a file in UTF-8, or in UTF-16 with a byte order mark. */
export const decodeText = (bytes: Uint8Array, options?: { readonly fatal: boolean }): string =>
  new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", options).decode(bytes)

/** Whether a credential was decoded from another encoding than its own. */
export const isMisread = (text: string): boolean => text.includes("\0") || text.includes("\ufffd")

/** Continues a sentence that begins with the name of such a credential. */
export const misread = "has a NUL or U+FFFD, so it was not read in its own encoding; save it as UTF-8"

/** Strips white space and quotes around a value. */
export const unquote = (text: string): string => {
  const trimmed = text.trim()
  return /^(".*"|'.*'|“.*”|‘.*’)$/s.test(trimmed) ? trimmed.slice(1, -1).trim() : trimmed
}

/** Strips the prefix of an HTTP header, or the `token:` of the Java client's settings, from a token. */
export const cleanToken = (text: string): string => {
  const token = unquote(unquote(text).replace(/^(?:(?:authorization:\s*)?bearer\s+|token:)/i, ""))
  // White space in a JWT means that an editor wrapped the line. Other kinds of token may really contain some.
  const joined = token.replace(/\s+/g, "")
  return /^eyJ[\w-]*\.[\w-]+\.[\w-]*$/.test(joined) ? joined : token
}

export interface PemBlock {
  /** The label after BEGIN in a PEM block, such as `CERTIFICATE`. */
  readonly label: string
  readonly text: string
}

const pemBlock = (label: string, base64: string): PemBlock => ({
  label,
  text: `-----BEGIN ${label}-----\n${base64.replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`
})

/** The text of a certificate file or key file. A certificate in DER, which Windows exports, becomes PEM. */
export const decodePemFile = (bytes: Uint8Array): string =>
  bytes[0] === 0x30 && bytes[1] === 0x82 && bytes[4] === 0x30 && bytes[5] > 0x80
    ? pemBlock("CERTIFICATE", Buffer.from(bytes).toString("base64")).text
    : decodeText(bytes)

const whyNoPem = (text: string): string => {
  if (text === "") return "is empty"
  if (isMisread(text) && text.replaceAll("\0", "").includes("-----BEGIN ")) return misread
  return /^(?:file:|[.~]*[/\\]|[a-z]:\\).*$|^.*\.(?:pem|crt|cer|key)$/i.test(text)
    ? "looks like the name of a file; it must be the file's contents"
    : "is not in PEM form: it has no line -----BEGIN ...-----"
}

/**
 * The blocks of a PEM text. The text may be one line, have `\n` written out, or be in Base64 as a whole, as Kubernetes
 * and `data:` URLs have it. The failure continues a sentence that begins with the option's name.
 */
export const readPem = (input: string): Result.Result<ReadonlyArray<PemBlock>, string> => {
  const given = unquote(input)
  const decoded = given.includes("-----BEGIN ")
    ? given
    : decodeText(Buffer.from(given.replace(/^data:[^,]*,/, ""), "base64"))
  const blocks: Array<PemBlock> = []
  // A bundle may have certificates that are commented out. They must not become trusted.
  const active = decoded.replace(/\\+[rn]/g, "\n").replace(/^[ \t]*#.*/gm, "")
  for (const part of active.split("-----BEGIN ").slice(1)) {
    const match = /^([A-Z0-9 ]+)-----(.*?)-----END \1-----/s.exec(part)
    if (match === null) return Result.fail("is cut off: a line -----END ...----- is missing")
    const [, label, body] = match
    blocks.push(pemBlock(body.includes("Proc-Type:") ? `ENCRYPTED ${label}` : label, body.replace(/\s+/g, "")))
  }
  return blocks.length > 0 ? Result.succeed(blocks) : Result.fail(whyNoPem(given))
}

/** A PEM text in its regular form. A text that is no PEM stays as it is. */
export const cleanPem = (input: string): string => {
  const blocks = readPem(input)
  return Result.isSuccess(blocks) ? blocks.success.map(({ text }) => text).join("") : input
}
