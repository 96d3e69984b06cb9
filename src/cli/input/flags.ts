/** The flags that commands have in common, with their help texts. */
import * as Argument from "effect/cli/Argument"
import * as CliError from "effect/cli/CliError"
import type * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as GlobalFlag from "effect/cli/GlobalFlag"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Redacted from "effect/Redacted"
import { choiceOf } from "../../options/rules.ts"
import { hashingSchemes } from "../../Producer/router.ts"
import * as Values from "./values.ts"

/** A flag without a value. */
export const toggle = (name: string, description: string, alias?: string) =>
  (alias === undefined ? Flag.Boolean(name) : Flag.withAlias(Flag.Boolean(name), alias)).pipe(
    Flag.withoutNegation,
    Flag.withDescription(description),
    Flag.withDefault(false)
  )

/** Whether anything but failures is written to standard error. */
export const Quiet = GlobalFlag.Setting("quiet")({
  flag: toggle("quiet", "No progress bar, no summary, no warnings; only failures", "q")
})

/** Whether failures show their causes. */
export const Verbose = GlobalFlag.Setting("verbose")({
  flag: toggle("verbose", "Log each step, and the causes of a failure")
})

/** A whole number, written with digits alone. */
export const wholeNumber = (name: string, minimum: number, maximum: number, what: string) =>
  Flag.String(name).pipe(
    Flag.withMetavar("N"),
    Flag.filterMap(
      (text) =>
        /^\d{1,15}$/.test(text) && Number(text) >= minimum && Number(text) <= maximum
          ? Option.some(Number(text))
          : Option.none(),
      () => what
    )
  )

export const topic = Argument.String("topic").pipe(
  Argument.withDescription(
    "The topic: persistent://tenant/namespace/name, or just name for persistent://public/default/name. " +
      "A scalable one: topic://tenant/namespace/name"
  )
)

/** A required text. */
export const named = (name: string, metavar: string, description: string) =>
  Flag.String(name).pipe(Flag.withMetavar(metavar), Flag.withDescription(description))

/** An optional text. */
export const text = (name: string, metavar: string, description: string) =>
  Flag.optional(named(name, metavar, description))

export const parsed = <A>(
  name: string,
  metavar: string,
  description: string,
  parse: (text: string) => A | undefined,
  expected: string
) =>
  Flag.filterMap(
    named(name, metavar, description),
    (text) => Option.fromUndefinedOr(parse(text)),
    () => `expected ${expected}`
  )

const within = (value: number | undefined, least: number, most: number) =>
  value !== undefined && value >= least && value <= most ? value : undefined

/** An optional size in bytes. */
export const size = (name: string, description: string, most: number) =>
  Flag.optional(parsed(
    name,
    "SIZE",
    description,
    (text) => within(Values.parseSize(text), 1, most),
    `a whole number of bytes up to ${most}, like 1048576, 5MB or 512KiB`
  ))

/** A time to wait, in milliseconds. A bare number means seconds. */
export const duration = (name: string, description: string, fallback: number, least = 0) =>
  parsed(
    name,
    "DURATION",
    description,
    (text) => within(Values.parseDuration(/^[\d.]+$/.test(text) ? `${text}s` : text), least, 1e9),
    `a duration${least > 0 ? ` of ${least}ms or more` : ""}, like 10, 5s or 2m`
  ).pipe(Flag.withDefault(fallback))

/** An age in milliseconds. It needs a unit, because data may be deleted by it. */
export const age = (name: string, description: string) =>
  parsed(name, "AGE", description, Values.parseDuration, "an age like 90s, 30m, 12h or 7d")

export const position = (name: string, description: string) =>
  parsed(
    name,
    "POSITION",
    `${description}: ${Values.positionHelp}`,
    (text) => Values.parsePosition(text, Date.now()),
    Values.positionHelp
  )

export const ids = (description: string) =>
  Flag.atLeast(parsed("id", "ID", description, Values.parseId, "an id like 12:3:-1"), 0)

export const count = (description: string) =>
  wholeNumber("count", 1, Number.MAX_SAFE_INTEGER, "expected a whole number above 0").pipe(
    Flag.withAlias("n"),
    Flag.withDescription(description),
    Flag.optional
  )

export const port = (name: string, description: string) =>
  Flag.withDescription(wholeNumber(name, 0, 65535, "expected a port, 0 to 65535"), description)

export const subscription = (description: string) => Flag.withAlias(named("subscription", "NAME", description), "s")

export const key = (description: string) => named("key", "TEXT", description).pipe(Flag.withAlias("k"), Flag.optional)

export const property = (description: string) =>
  parsed("property", "K=V", description, (text) => {
    const at = text.indexOf("=")
    return at < 1 ? undefined : [text.slice(0, at), text.slice(at + 1)] as const
  }, "NAME=VALUE").pipe(Flag.withAlias("p"), Flag.atLeast(0))

export const filters = {
  key: key("Only messages with this key"),
  property: property("Only messages with this property. Repeatable; all must match")
}

export const subscriptionPrefix = Flag.withDefault(
  named(
    "subscription-prefix",
    "TEXT",
    "The start of the name of the reader's subscription. Some namespaces demand your role. Default: effect-pulsar"
  ),
  "effect-pulsar"
)

export const allowSystem = toggle(
  "allow-system",
  "Allow the system subscription __compaction. Changing it deletes compacted messages"
)

export const stalledAfter = duration(
  "stalled-after",
  "A subscription counts as stalled after this time with a backlog and no acknowledgement. Default: 10s",
  10_000
)

/** Refuses a command line for which `misuseOf` returns a message. */
export const refuse = <Input>(misuseOf: (input: Input) => string | undefined) => (input: Input) => {
  const message = misuseOf(input)
  return message === undefined ? Effect.void : Effect.fail(new CliError.ValidationError({ message }))
}

/** How to reach the broker. */
export const connection = {
  url: text(
    "url",
    "URL",
    "The broker: pulsar://HOST:6650, pulsar+ssl://HOST:6651, or its http(s):// URL; several hosts with commas. " +
      "Default: PULSAR_URL"
  ),
  token: Flag.Redacted("token").pipe(
    // The token itself would be the next argument, such as the topic.
    Flag.filter((token) => !/^bearer$/i.test(Redacted.value(token)), () => "leave out the word Bearer"),
    Flag.withMetavar("TOKEN"),
    Flag.withDescription(
      "The authentication token. Prefer PULSAR_TOKEN, which the process list doesn't show"
    ),
    Flag.optional
  ),
  tokenFile: text("token-file", "FILE", "A file that holds the token. Default: PULSAR_TOKEN_FILE"),
  basicAuth: Flag.Redacted("basic-auth").pipe(
    Flag.withMetavar("USER:PASSWORD"),
    Flag.withDescription("Basic authentication. Prefer PULSAR_BASIC_AUTH"),
    Flag.optional
  ),
  oauth2KeyFile: text("oauth2-key-file", "FILE", "OAuth 2: the key file (JSON). Default: PULSAR_OAUTH2_KEY_FILE"),
  oauth2Issuer: text("oauth2-issuer", "URL", "OAuth 2: the issuer. Default: PULSAR_OAUTH2_ISSUER, or the key file's"),
  oauth2TokenEndpoint: text(
    "oauth2-token-endpoint",
    "URL",
    "OAuth 2: for an issuer that publishes no configuration. Default: PULSAR_OAUTH2_TOKEN_ENDPOINT"
  ),
  oauth2ClientId: text("oauth2-client-id", "ID", "OAuth 2 without a key file. Default: PULSAR_OAUTH2_CLIENT_ID"),
  oauth2ClientSecret: Flag.Redacted("oauth2-client-secret").pipe(
    Flag.withMetavar("SECRET"),
    Flag.withDescription("OAuth 2 without a key file. Prefer PULSAR_OAUTH2_CLIENT_SECRET"),
    Flag.optional
  ),
  oauth2Cert: text(
    "oauth2-cert",
    "FILE",
    "OAuth 2: a certificate in place of the secret. Default: PULSAR_OAUTH2_CERT_FILE"
  ),
  oauth2CertKey: text(
    "oauth2-cert-key",
    "FILE",
    "The private key of --oauth2-cert. Default: PULSAR_OAUTH2_CERT_KEY_FILE, or the key in the same file"
  ),
  oauth2Ca: text("oauth2-ca", "FILE", "With --oauth2-cert: the issuer's authority. Default: PULSAR_OAUTH2_CA_FILE"),
  oauth2Audience: text("oauth2-audience", "TEXT", "OAuth 2: the audience. Default: PULSAR_OAUTH2_AUDIENCE"),
  oauth2Scope: text("oauth2-scope", "TEXT", "OAuth 2: the scopes. Default: PULSAR_OAUTH2_SCOPE"),
  ca: text("ca", "FILE", "Certificates to trust instead of Node's own, for TLS. Default: PULSAR_CA_FILE"),
  cert: text("cert", "FILE", "The client's own certificate, for a broker that asks for one. Default: PULSAR_CERT_FILE"),
  certKey: text(
    "cert-key",
    "FILE",
    "The private key of --cert. Default: PULSAR_CERT_KEY_FILE, or the key in the same file"
  ),
  allowInsecure: toggle(
    "allow-insecure",
    "Accept any certificate of the broker, and an OAuth 2 issuer without TLS. For tests only: the connection can be intercepted"
  ),
  config: text("config", "FILE", "Pulsar's client.conf, in place of all variables. Default: PULSAR_CLIENT_CONF"),
  context: text("context", "NAME", "As --config ~/.config/effect-pulsar/NAME.conf. Default: PULSAR_CONTEXT"),
  /** How long the broker may take to answer, in seconds. */
  timeout: Flag.map(
    duration("timeout", "How long the broker may take to answer. Default: 10s", 10_000, 1),
    (millis) => millis / 1000
  )
}

export type Connection = Command.Command.Config.Infer<typeof connection>

/** How to reach the broker and its admin API. */
export const adminConnection = {
  adminUrl: text(
    "admin-url",
    "URL",
    "The admin API: http://HOST:8080, or https://HOST:8443. Default: PULSAR_ADMIN_URL, " +
      "or --url's host with port 8080 in place of 6650, or 8443 in place of 6651"
  ),
  ...connection
}

export type AdminConnection = Command.Command.Config.Infer<typeof adminConnection>

export const hashingScheme = parsed(
  "hashing-scheme",
  "NAME",
  `The hash that picks a key's partition: ${hashingSchemes.join(", ")}. Default: javaStringHash`,
  (text) => text === "JavaStringHash" ? undefined : choiceOf(hashingSchemes, text),
  `one of ${hashingSchemes.join(", ")}; the last is the Node addon's JavaStringHash`
).pipe(Flag.withDefault(undefined))
