/**
 * Names with a blank or a line end around them, as from a CRLF file or `"a, b".split(",")`. Pure.
 *
 * Such a name is refused and not trimmed, because the broker takes it for another name, which may hold a backlog.
 */

const padding = /^[\s\p{Cc}\p{Cf}]|[\s\p{Cc}\p{Cf}]$/u

export const isPadded = (name: string): boolean => padding.test(name)

/** Writes invisible characters, other than a blank, as escapes. */
export const escapeInvisible = (text: string): string =>
  text.replace(
    /[^\S ]|[\p{Cc}\p{Cf}]/gu,
    (character) => `\\u${character.codePointAt(0)!.toString(16).padStart(4, "0")}`
  )

/** The error text for a padded name. JSON alone would leave some invisible characters as they are, such as a byte order mark. */
export const paddedText = (name: string, cure = "trim the name"): string =>
  `${escapeInvisible(JSON.stringify(name))} begins or ends with a blank or an invisible character; ${cure}`

export const subscriptionCure =
  "trim the name. If the untrimmed subscription has a backlog, run effect-pulsar subscribe " +
  "--at earliest for the trimmed one, or reset --to earliest if it exists, which repeats all stored messages. Then remove the " +
  "untrimmed one with effect-pulsar unsubscribe"
