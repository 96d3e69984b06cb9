/**
 * The arguments as people type them, rewritten into the form that the parser reads. Pure.
 */

/** The connection flags. Users also type them before the command, where the parser would mistake their values for commands. */
const connection =
  /^--(url|admin-url|token|token-file|basic-auth|config|context|ca|cert|cert-key|timeout|oauth2-[a-z-]+)(=|$)/
const choice = /^(--type|-t|--position|--compression|--sending)=(.*)$/
/** A short flag with its value, like `-n1`. */
const joined = /^(-[fkmnopst])([^=].*)$/s

export const normalize = (argv: ReadonlyArray<string>): ReadonlyArray<string> => {
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length
  const rest = argv.slice(0, end)
  const words: Array<string> = []
  const moved: Array<string> = []
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const takesNext = !word.includes("=") && (connection.test(word) || choice.test(`${word}=`))
    if (takesNext && rest.length > 0 && !rest[0].startsWith("--")) word = `${word}=${rest.shift()}`
    // As -t with a value, -token=SECRET would show the secret in an error.
    if (!connection.test(`-${word}`)) word = word.replace(joined, "$1=$2")
    word = word.replace(
      choice,
      (_, flag: string, value: string) => `${flag}=${value.toLowerCase().replace(/^key-?shared$/, "key_shared")}`
    )
    if (connection.test(word) || (word === "--allow-insecure" && words.length === 0)) moved.push(word)
    else words.push(word)
  }
  const [command, next, topic] = words.filter((word) => !word.startsWith("-"))
  // `drop` is a subcommand only if a topic follows it. "letters drop" alone lists the dead letters of a topic named "drop".
  const isSubcommand = next === "list" || next === "resend" ||
    (next === "drop" && (topic !== undefined || words.some((word) => /^(--help|-h)$/.test(word))))
  if (command === "letters" && next !== undefined && !isSubcommand) {
    words.splice(words.indexOf(command) + 1, 0, "list")
  }
  return [...words, ...command === undefined ? [] : moved, ...argv.slice(end)]
}
