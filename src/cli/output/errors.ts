/**
 * What the command line says when something fails: one line that names what to change, and an exit code.
 *
 * Pure. Nothing is printed here, and no stack trace goes through: a line has no line breaks, whatever a broker or a file
 * name put into it.
 */
import * as Cause from "effect/Cause"
import type * as CliError from "effect/cli/CliError"
import * as Config from "effect/Config"
import * as Data from "effect/Data"
import * as PlatformError from "effect/PlatformError"
import * as Predicate from "effect/Predicate"
import * as Record from "effect/Record"
import * as Runtime from "effect/Runtime"
import { isTopicFull, withoutRemedy } from "../../Client/connection/serverError.ts"
import { type Advice, advice } from "../../internal/advice.ts"
import * as PulsarError from "../../PulsarError.ts"
import * as TopicName from "../../TopicName.ts"

/** The exit codes. Scripts rely on them: change nothing here. */
export const exitCode = {
  ok: 0,
  /** An error from the broker, the network or the file system. */
  failure: 1,
  /** The command line or the configuration is invalid. Nothing was changed. */
  usage: 2,
  /** `consume --to-end` has ended before its backlog was done. */
  unfinished: 3,
  /** The command was interrupted with Ctrl-C. */
  interrupted: 130,
  /** The process that read standard output has exited, as in `consume ... | head -1`. */
  brokenPipe: 141,
  /** The command was ended by SIGTERM. */
  terminated: 143
} as const

/** A failure as the command line shows it to the user. */
export class Failure extends Data.TaggedError("CliFailure")<{
  readonly message: string
  readonly code: number
  /** The causes, outermost first, for `--verbose`. */
  readonly details?: ReadonlyArray<string> | undefined
}> {
  override readonly [Runtime.errorReported] = false
  override get [Runtime.errorExitCode](): number {
    return this.code
  }
}

/** An error, and a remark on what the command had done by then. */
export class Midway extends Data.TaggedError("CliMidway")<{ readonly cause: unknown; readonly done: string }> {}

export const failure = (message: string, cause?: unknown): Failure =>
  new Failure({ message: oneLine(message), code: exitCode.failure, details: causesOf(cause) })

export const unfinished = (message: string): Failure =>
  new Failure({ message: oneLine(message), code: exitCode.unfinished })

export const usage = (message: string): Failure => new Failure({ message: oneLine(message), code: exitCode.usage })

/** A port could not be opened. */
export const ofListening = (flag: string, port: number, error: Error): Failure =>
  failure(
    /EADDRINUSE/.test(error.message)
      ? `port ${port} is taken; use another ${flag}, or ${flag} 0 for a free port`
      : /EACCES/.test(error.message)
      ? `port ${port} needs root privileges; use a ${flag} above 1023`
      : error.message,
    error
  )

/** The failure for a standard output that the receiving process has closed. No error text is printed for it. */
export const brokenPipe = new Failure({ message: "", code: exitCode.brokenPipe })

/** A character as JSON escapes it. */
export const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`

/** Makes untrusted text safe for one terminal line: no line breaks, control characters or bidirectional overrides. */
export const oneLine = (text: string): string =>
  text.replace(/\s+/g, (blanks) => /[\r\n]/.test(blanks) ? " " : blanks).replace(/[\x00-\x1f\x7f-\x9f]/g, "?").replace(
    /\p{Bidi_Control}/gu,
    escaped
  )
    .trim()

/** The facts about the command line that error messages need. */
export interface Circumstances {
  /** The line of a `client.conf` that has given the address. */
  readonly urlPlace?: string | undefined
  readonly command: string
  readonly topic?: string | undefined
  readonly subscription?: string | undefined
  readonly url?: string | undefined
  /** The flag or variable that supplied the credentials. */
  readonly credentials?: string | undefined
  /** The kind of credentials, as error messages name it. */
  readonly secret?: "token" | "password" | "certificate" | undefined
  /** Whether a flag names another address than the environment, whose credentials are therefore ignored. */
  readonly isOtherCluster?: boolean | undefined
  /** Whether `url` is the admin API. */
  readonly isAdmin?: boolean | undefined
  readonly timeoutSeconds?: number | undefined
}

/** Whether the partition in `topic` came from a message id that the user typed, and not from the topic argument. */
const isPartitionOfId = (topic: string, it: Circumstances): boolean =>
  ["read", "inspect"].includes(it.command) && TopicName.partitionIn(topic) >= 0 &&
  TopicName.partitionIn(it.topic ?? "") < 0
const idHint = "the third number of a message id is its partition, and a time needs its date, like 2026-01-31T11:30:15"

/** Converts any error to the `Failure` that is printed. */
export const describe = (cause: Cause.Cause<unknown>, circumstances: Circumstances): Failure => {
  const found = cause.reasons.find(Cause.isFailReason) ?? cause.reasons.find(Cause.isDieReason)
  if (found === undefined) return failure("interrupted")
  const error = found._tag === "Fail" ? found.error : found.defect
  if (error instanceof Failure) return error
  if (error instanceof Midway) {
    const { code, details, message } = describe(Cause.fail(error.cause), circumstances)
    return new Failure({ code, details, message: `${message}; ${error.done}` })
  }
  if (PulsarError.isPulsarError(error)) return ofPulsar(error, circumstances)
  if (error instanceof PlatformError.PlatformError) {
    return failure(`${pathOf(error)}: ${whyNot(error)}`, error)
  }
  if (error instanceof Config.ConfigError) return usage(`the environment: ${error.message}`)
  const message = error instanceof Error ? error.message : String(error)
  return failure(
    found._tag === "Die"
      ? `a bug in effect-pulsar: ${message || "unknown"}; please report it`
      : message,
    error
  )
}

const ofPulsar = (error: PulsarError.PulsarError, it: Circumstances): Failure => {
  const { operation, reason } = error
  if (reason._tag !== "InvalidConfigError") return failure(explain(error, it), reason)
  return usage(
    operation === "client"
      ? `${reason.message}; check ${it.urlPlace ?? "--url (or PULSAR_URL)"}`
      : withFlagAdvice(reason.message)
  )
}

const explain = (error: PulsarError.PulsarError, it: Circumstances): string => {
  const { reason } = error
  const topic = error.topic ?? it.topic ?? ""
  const verb = it.command === "produce" ? "produce to" : it.command === "consume" ? "consume" : "use"
  const flag = it.urlPlace ?? (it.isAdmin ? "--admin-url" : "--url")
  const url = it.urlPlace ?? `${flag} (or ${it.isAdmin ? "PULSAR_ADMIN_URL" : "PULSAR_URL"})`
  if (reason.message.endsWith(TopicName.useScalableName)) {
    return `${topic}: ${reason.message}`
  }
  switch (reason._tag) {
    case "ConnectionError":
    case "CertificateError":
      return `can't reach ${it.url}: ${network(reason.message, url)}`
    case "ProtocolError":
      return it.isAdmin
        ? withFlagAdvice(reason.message)
        : `${reason.message}; is that the port of a Pulsar broker? Check ${url}`
    case "TimeoutError":
      return error.operation === "send"
        ? `${topic}: ${withFlagAdvice(reason.message)}; try again, or allow more time with --timeout`
        : `no answer from ${it.url} (${error.operation}) within ${reason.afterMillis / 1000} s; ` +
          `check ${flag}, or allow more time with --timeout`
    case "AuthenticationError":
      return it.credentials !== undefined
        ? `${it.url} refused the ${it.secret ?? "token"}: ${reason.message}; check ${it.credentials}`
        : it.isOtherCluster
        ? `${it.url} requires authentication, and the environment's credentials are ignored, because it names another address; ` +
          "pass --token-file, or put this address into PULSAR_URL or PULSAR_ADMIN_URL"
        : `${it.url} requires authentication; pass --token or set PULSAR_TOKEN`
    case "AuthorizationError":
      return `not allowed to ${verb} ${
        topic || "the namespace"
      }: ${reason.message}; use other credentials, or have the permission granted${prefixHint(it)}`
    case "TopicNotFoundError":
      if (it.isAdmin) {
        return `${topic || error.operation}: ${withoutRemedy(reason.message)}; check the name`
      }
      if (it.command !== "produce") {
        return `${topic} does not exist; ${isPartitionOfId(topic, it) ? idHint : "check the name"}`
      }
      return `${topic} does not exist, and the broker doesn't create it: ${withoutRemedy(reason.message)}; ` +
        `check the name, or have the topic created`
    case "TopicTerminatedError":
      return `${topic} is terminated: nothing can be written to it any more; use another topic`
    case "BusyError":
      if (isTopicFull(error)) return `${topic}: ${reason.message}`
      if (it.command === "letters" || it.command === "skip") {
        return `${topic}: ${withoutRemedy(reason.message)}; stop the other client first`
      }
      return reason.holder === "consumer"
        ? `subscription ${it.subscription} of ${topic} already has a consumer: ${withoutRemedy(reason.message)}; ` +
          `use another --subscription, or start all its consumers with --type key_shared or --type failover, which keep the order`
        : `another producer is connected to ${topic}: ${reason.message}`
    case "MessageTooLargeError":
      return `a message of ${
        bothSizes.exec(reason.message)?.[0] ?? `${reason.size} bytes`
      } is over the limit of ${reason.limit} bytes; ${
        !TopicName.isPersistent(topic)
          ? "use a persistent topic, which allows chunking"
          : "use --sending auto (or chunk)"
      }`
    case "QuotaExceededError":
      return `${topic}: the backlog quota is exceeded: ${reason.message}; consume the backlog, or raise the quota`
    case "ServiceNotReadyError":
      return `the broker can't serve ${topic} yet: ${reason.message}; try again later`
    default:
      return withFlagAdvice(error.message)
  }
}

/** The producer's words for a payload that it has compressed. */
const bothSizes = /\d+ bytes, \d+ when compressed,/

const prefixHint = ({ command, isAdmin }: Circumstances): string =>
  isAdmin || command === "produce"
    ? ""
    : command === "consume"
    ? "; some namespaces demand a --subscription that begins with your role"
    : "; if subscriptions must begin with your role, pass it as --subscription-prefix"

/** Turns a system error of a failed connection into plain words with advice. */
const network = (message: string, source: string): string => {
  const address = /^connection to (\S+): /.exec(message)?.[1] ?? "it"
  const url = `check ${source}`
  switch (/\bE[A-Z_]{4,}\b/.exec(message)?.[0]) {
    case "ECONNREFUSED":
      return `nothing listens on ${address}; start the broker, or ${url}`
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return `can't resolve the host name of ${address}; ${url}`
  }
  if (message.includes("before secure TLS connection") || /wrong version number|packet length too long/.test(message)) {
    return `${address} does not speak TLS; ${url}`
  }
  return /certificate|altname|self.signed/i.test(message)
    ? `${message}; pass the CA certificate with --ca, or ${url}`
    : `${message}; ${url}`
}

const fitSchema = "the topic takes only messages with a compatible schema, as produce --encode sends them"

const flagAdvice: Readonly<Record<Advice, string>> = {
  checkAdminUrl: "check --admin-url",
  useTlsForIssuer: "write https://, or pass --allow-insecure",
  trustTokenEndpoint: "if you trust that address, pass it as --oauth2-token-endpoint",
  checkIssuerTls: "check --oauth2-ca and --oauth2-cert",
  nameIssuer: "add the field, or pass --oauth2-issuer",
  registerNothing: fitSchema,
  changeCodec: fitSchema,
  takeDefinition: fitSchema,
  makeOptional: fitSchema,
  dedicateConnection: "look at the topic's limits",
  lowerBatchSize: "use --sending chunk, which makes no batches",
  lowerChunkSize: "pass a --max-message-size well below that limit",
  useChunks: "pass --sending auto and a --max-message-size well below that limit"
}

/**
 * Rewrites the advice in an error text of the client library, so that it names the command line's flags and not the
 * library's options.
 */
export const withFlagAdvice = (message: string): string =>
  Record.reduce(advice, message, (text, sentence, name) => text.replace(`; ${sentence}`, `; ${flagAdvice[name]}`))

const fileProblems: Readonly<Record<string, string>> = {
  ENOENT: "no such file or folder",
  EACCES: "permission denied",
  EPERM: "permission denied",
  EROFS: "the file system is read-only",
  ENOSPC: "the disk is full",
  EDQUOT: "the disk quota is used up",
  ENOTDIR: "not a folder",
  EISDIR: "a folder, not a file",
  EEXIST: "it exists already",
  ENAMETOOLONG: "the name is too long",
  EMFILE: "too many open files",
  ERR_INVALID_ARG_VALUE: "not a file name"
}

/** Describes a file system error in plain words. */
export const whyNot = ({ message, reason: { cause } }: PlatformError.PlatformError): string => {
  const code = Predicate.hasProperty(cause, "code") ? cause.code : undefined
  return typeof code === "string" ? fileProblems[code] ?? code : message
}

/** The failure for a file or folder that a flag names. */
export const unreadable = (path: string, flag: string) => (error: PlatformError.PlatformError): Failure =>
  failure(`can't read ${path}: ${whyNot(error)}; check ${flag}`, error)

const pathOf = (error: PlatformError.PlatformError): string =>
  error.reason._tag !== "BadArgument" && error.reason.pathOrDescriptor !== undefined
    ? String(error.reason.pathOrDescriptor)
    : error.reason.method

/** The messages of a chain of causes, without their stacks. */
const causesOf = (cause: unknown): ReadonlyArray<string> => {
  const out: Array<string> = []
  for (let at = cause; out.length < 8 && at !== undefined && at !== null;) {
    if (typeof at !== "object") {
      out.push(oneLine(String(at)))
      break
    }
    const { _tag, cause, code, message, name } = at as Readonly<Record<string, unknown>>
    const text = oneLine(
      [_tag ?? name, code, message].filter((part) => typeof part === "string" && part !== "").join(": ")
    )
    if (text !== "" && text !== out[out.length - 1]) out.push(text)
    at = cause
  }
  return out
}

/** The search ends at the last `@`. Otherwise it would scan the rest of the word again for each URL in it. */
const hideLogin = (word: string): string => {
  const end = word.lastIndexOf("@") + 1
  return word.slice(0, end).replace(/((?:https?|pulsar|ssl):\/\/)(?:[^/:]*:(?!\d+\/).+|[^/]+)@/g, "$1<user>@") +
    word.slice(end)
}

/** Masks secrets in an error text: a JWT that the user typed in the wrong place, and the user and password of a URL. */
export const hideSecrets = (text: string): string =>
  text.replace(/\beyJ[\w-]{8,}(\.[\w.-]*)?/g, (word, rest) => rest === undefined ? word : "<token>")
    .replace(/\S+/g, hideLogin)

/**
 * The messages for usage errors. An unknown flag or a refused token hides the other errors, which might quote a secret that follows it. A stray
 * argument may be the second word of a secret, as in `--basic-auth USER PASSWORD`.
 */
export const usageMessages = (
  errors: ReadonlyArray<CliError.NonShowHelpErrors>,
  argv: ReadonlyArray<string>
): string => {
  const secretFlag = argv.map((it) => it.split("=")[0]).find((it) => /^--(token|basic-auth|.*-secret)$/.test(it))
  const messageOf = (error: CliError.NonShowHelpErrors) =>
    error._tag === "UnexpectedArgument" && secretFlag !== undefined
      ? `an argument is not expected here, and is not shown because it may be a part of ${secretFlag}`
      : usageMessage(error)
  const hiding = errors.find((it) =>
    it._tag === "UnrecognizedOption" || (it._tag === "InvalidValue" && it.option === "token")
  )
  return (hiding === undefined ? errors : [hiding]).map(messageOf).join("; ")
}

/** What is wrong with a command line, without the command's help. */
export const usageMessage = (error: CliError.NonShowHelpErrors): string => {
  switch (error._tag) {
    case "UnrecognizedOption":
      return `there is no flag ${error.option.split("=")[0]}${suggestion(error.suggestions)}`
    case "MissingOption":
      return `--${error.option} is missing`
    case "MissingArgument":
      return `${error.argument.toUpperCase()} is missing`
    case "UnexpectedArgument":
      return `${error.arguments.map((argument) => JSON.stringify(argument)).join(" ")} is not expected here`
    case "InvalidValue": {
      const name = error.kind === "flag" ? `--${error.option}` : error.option.toUpperCase()
      const expected = /^".*"( \| |$)/.test(error.expected)
        ? `expected one of ${error.expected.replaceAll("\"", "").split(" | ").join(", ")}`
        : error.expected
      return error.value === ""
        ? `${name} needs a value: ${expected}`
        : `${name} is ${JSON.stringify(error.value)}: ${expected}`
    }
    case "UnknownSubcommand":
      return `there is no command ${JSON.stringify(error.subcommand)}${suggestion(commandsFor(error))}`
    default:
      return error.message
  }
}

/** The commands that pulsar-admin and other tools have under another name. */
const foreignNames = {
  read: ["peek", "peek-messages", "tail", "cat"],
  produce: ["send", "publish"],
  consume: ["receive"],
  topics: ["list", "ls"],
  reset: ["seek", "reset-cursor"],
  skip: ["clear-backlog"],
  letters: ["dlq"]
}

const commandsFor = ({ parent = [], subcommand, suggestions }: CliError.UnknownSubcommand): ReadonlyArray<string> => {
  const ours = Object.entries(foreignNames).find(([, theirs]) => theirs.includes(subcommand))
  return ours === undefined || parent.length > 1 ? suggestions : [ours[0]]
}

const suggestion = (names: ReadonlyArray<string>): string =>
  names.length === 0 ? "" : `; did you mean ${names.join(" or ")}?`
