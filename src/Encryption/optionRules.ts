/** The validation rules and defaults of the option `encryption`. */
import type * as Encryption from "../Encryption.ts"
import * as O from "../options/rules.ts"

const keySource = <Keys>(method: keyof Keys & string) =>
  O.required(
    O.shaped<Keys>("a key source, such as Encryption.fromPem(...)", (keys) => typeof keys[method] === "function")
  )

const timeout = O.withDefault(O.positiveDuration, "10 seconds")

export const encryptionRules = O.struct<Encryption.ProducerOptions>()({
  keyNames: O.required(O.rule<Encryption.ProducerOptions["keyNames"]>(
    "a list of one or more names, none of them empty or there twice",
    (names) =>
      Array.isArray(names) && names.length > 0 && new Set(names).size === names.length &&
        names.every((name) => typeof name === "string" && name !== "")
        ? [names[0], ...names.slice(1)]
        : undefined
  )),
  keys: keySource<Encryption.PublicKeys>("publicKey"),
  onFailure: O.withDefault(O.oneOf(["fail", "send"]), "fail"),
  renewAfter: O.withDefault(O.durationWhere("a duration of at least 1 second", (millis) => millis >= 1000), "4 hours"),
  timeout
})

export const decryptionRules = O.struct<Encryption.ConsumerOptions>()({
  keys: keySource<Encryption.PrivateKeys>("privateKey"),
  onFailure: O.withDefault(O.oneOf(["fail", "discard", "consume"]), "fail"),
  timeout
})
