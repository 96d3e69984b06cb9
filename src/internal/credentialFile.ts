/**
 * Reads a file with credentials. Its name is a path, or a `file:` URL as in the Java client's settings.
 */
import * as Effect from "effect/Effect"
import type * as FileSystem from "effect/FileSystem"
import { fileURLToPath } from "node:url"
import { decodeText, unquote } from "./credentialText.ts"

/**
 * The file name to show in an error. Users sometimes pass the secret itself as the name, and it must not be printed.
 */
export const shownName = (name: string): string =>
  name.length > 255 || /[{\n]|-----BEGIN |(?:^|[\s:"',])(?:eyJ|ewo|ew0K|LS0t)/.test(name)
    ? "(its name looks like a secret, not like a path)"
    : name

const reasons: Readonly<Record<string, string>> = {
  NotFound: "there is no such file",
  PermissionDenied: "permission denied",
  BadResource: "it is not a file"
}

const notText = "has a NUL, so it is binary, or UTF-16 without a byte order mark; " +
  "save it as UTF-8, and a certificate or key in PEM form"

/**
 * Reads a credential file. `onFailure` gets a description that names the file, and the cause unless it shows a secret.
 */
export const readCredentialFile = <E>(
  files: FileSystem.FileSystem,
  name: string,
  onFailure: (problem: string, cause: unknown) => E
): Effect.Effect<Uint8Array, E> => {
  const shown = shownName(name)
  const failure = (why: string, cause: unknown) =>
    onFailure(`${shown} can't be read: ${why}`, shown === name ? cause : undefined)
  const location = unquote(name)
  return Effect.flatMap(
    Effect.try({
      try: () => location.startsWith("file:") ? fileURLToPath(location) : location,
      catch: (cause) => failure("write file:///path with three slashes, or a plain path", cause)
    }),
    (path) =>
      files.readFile(path).pipe(
        Effect.mapError((cause) => failure(reasons[cause.reason._tag] ?? cause.reason._tag, cause)),
        // Of all credential files only DER, which begins with 0x30 0x8_, is no text.
        Effect.filterOrFail(
          (bytes) => (bytes[0] === 0x30 && bytes[1] > 0x80) || !decodeText(bytes).includes("\0"),
          () => onFailure(`${shown} ${notText}`, undefined)
        )
      )
  )
}
