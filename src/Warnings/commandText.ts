/** The command lines that warnings and diagnoses advise, ready for a shell. */

export const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`

/** The command may be run much later. With `--unfinished` it spares a message that has become whole by then. */
export const skipCommand = (partition: string, subscription: string, ids: ReadonlyArray<string>): string =>
  `effect-pulsar skip ${quoted(partition)} --subscription${subscription.startsWith("-") ? "=" : " "}` +
  `${quoted(subscription)} ${ids.map((id) => `--id ${id}`).join(" ")} --unfinished`

export const unloadCommand = (partition: string): string => `effect-pulsar unload ${quoted(partition)}`

export const statsCommand = (partition: string): string => `effect-pulsar stats ${quoted(partition)}`
