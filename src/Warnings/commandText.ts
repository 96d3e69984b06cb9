/** The command lines that warnings and diagnoses advise, ready for a shell. */
import * as TopicName from "../TopicName.ts"

export const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`

/** A flag with its value. Without the `=`, a value that begins with a dash would be read as another flag. */
export const flagText = (flag: string, value: string): string =>
  `${flag}${value.startsWith("-") ? "=" : " "}${quoted(value)}`

/** A topic as an argument. A short name that begins with a dash would be read as a flag, so it is written in full. */
export const topicText = (topic: string): string => {
  const parsed = topic.startsWith("-") ? TopicName.parse(topic) : undefined
  return quoted(parsed?._tag === "Success" ? TopicName.format(parsed.success) : topic)
}

export const subscribeCommand = (topic: string, subscription: string): string =>
  `effect-pulsar subscribe ${topicText(topic)} ${flagText("-s", subscription)}`

export const policyCommand = (topic: string, setting: string): string =>
  `effect-pulsar policies ${topicText(topic)} ${flagText("--set", setting)}`

export const namespacePolicyCommand = (namespace: string, setting: string): string =>
  `effect-pulsar policies ${flagText("--namespace", namespace)} ${flagText("--set", setting)}`

/** The command may be run much later. With `--unfinished` it spares a message that has become whole by then. */
export const skipCommand = (partition: string, subscription: string, ids: ReadonlyArray<string>): string =>
  `effect-pulsar skip ${topicText(partition)} ${flagText("--subscription", subscription)} ` +
  `${ids.map((id) => flagText("--id", id)).join(" ")} --unfinished`

export const unloadCommand = (partition: string): string => `effect-pulsar unload ${topicText(partition)}`

export const statsCommand = (partition: string): string => `effect-pulsar stats ${topicText(partition)}`
