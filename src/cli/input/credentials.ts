/**
 * The client's `auth` and `tls`, made of flags and the environment. A failure names the flag and shows no secret.
 */
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as Option from "effect/Option"
import * as Redacted from "effect/Redacted"
import * as Auth from "../../Auth.ts"
import { readCredentialFile, shownName } from "../../internal/credentialFile.ts"
import { decodePemFile, readPem } from "../../internal/credentialText.ts"
import { makeSecureContext } from "../../NodeTransport/secureContext.ts"
import type { TlsOptions } from "../../Transport.ts"
import * as Errors from "../output/errors.ts"
import * as ClientConf from "./clientConf.ts"
import type { Connection } from "./flags.ts"
import { ConfigFile, setting } from "./variables.ts"

const orVariable = (flag: Option.Option<string>, name: string) =>
  Option.isSome(flag) ? Effect.succeed(flag) : Effect.map(setting(flag, name), Option.fromUndefinedOr)

/** The flags, with the variables of TLS filled in. An address without TLS ignores those variables, and another cluster gets no certificate from them. */
export const withTlsVariables = Effect.fnUntraced(
  function*(input: Connection, isSecure: boolean, isOtherCluster: boolean) {
    if (!isSecure) return input
    const ca = yield* orVariable(input.ca, "PULSAR_CA_FILE")
    if (isOtherCluster) return { ...input, ca }
    return {
      ...input,
      ca,
      cert: yield* orVariable(input.cert, "PULSAR_CERT_FILE"),
      // With --cert, ignore the private key from the environment, which belongs to the environment's certificate.
      certKey: Option.isSome(input.cert) ? input.certKey : yield* orVariable(input.certKey, "PULSAR_CERT_KEY_FILE"),
      allowInsecure: input.allowInsecure || (yield* ConfigFile)?.variables[ClientConf.allowInsecure] === "true"
    }
  }
)

const readPemFile = Effect.fnUntraced(function*(flag: string, what: string, given: Option.Option<string>) {
  if (Option.isNone(given)) return undefined
  const pem = decodePemFile(
    yield* readCredentialFile(
      yield* FileSystem.FileSystem,
      given.value,
      (problem, cause) => Errors.failure(`${problem}; check ${flag}`, cause)
    )
  )
  const blocks = readPem(pem)
  return blocks._tag === "Success" && blocks.success.some(({ label }) => label.toLowerCase().endsWith(what))
    ? pem
    : yield* Errors.failure(`${shownName(given.value)} holds no ${what} in PEM form; check ${flag}`)
})

/** Reads the files of the flags `ca`, `cert` and `cert-key`, whose names begin with `prefix`. */
const readTls = Effect.fnUntraced(function*(
  prefix: string,
  { allowInsecure, ca, cert, certKey }: Pick<Connection, "allowInsecure" | "ca" | "cert" | "certKey">
) {
  const certificates = {
    ca: yield* readPemFile(`${prefix}ca`, "certificate", ca),
    cert: yield* readPemFile(`${prefix}cert`, "certificate", cert)
  }
  const key = yield* readPemFile(`${prefix}cert-key`, "private key", Option.orElse(certKey, () => cert))
  const tls: TlsOptions = { ...certificates, key: key === undefined ? undefined : Redacted.make(key), allowInsecure }
  const checked = makeSecureContext(tls)
  return checked._tag === "Success"
    ? tls
    : yield* Errors.failure(checked.failure.replaceAll("tls.key", `${prefix}cert-key`).replaceAll("tls.", prefix))
})

/** Builds the TLS options. `hint` tells the user how to turn TLS on, and is undefined if the URL already uses TLS. */
export const tlsOf = Effect.fnUntraced(function*(input: Connection, isOtherCluster: boolean, hint: string | undefined) {
  const { allowInsecure, ca, cert, certKey } = input
  if (hint !== undefined) {
    const flags = Object.entries({ "--ca": ca, "--cert": cert, "--cert-key": certKey })
    // --allow-insecure also allows an OAuth 2 issuer without TLS, whatever the broker has.
    const isInsecureUnused = allowInsecure && !isOAuth2Way(yield* choose(input, isOtherCluster))
    const flag = isInsecureUnused ? "--allow-insecure" : flags.find(([, value]) => Option.isSome(value))?.[0]
    return flag === undefined ? undefined : yield* Errors.usage(`${flag} needs TLS; ${hint}`)
  }
  return yield* readTls("--", input)
})

/** Chooses the authentication method. A method given by a flag overrides the variables of the other methods. */
const choose = Effect.fnUntraced(function*(input: Connection, isOtherCluster: boolean) {
  const ways = [
    ["--token", "PULSAR_TOKEN", input.token],
    ["--token-file", "PULSAR_TOKEN_FILE", input.tokenFile],
    ["--basic-auth", "PULSAR_BASIC_AUTH", input.basicAuth],
    ["--oauth2-key-file", "PULSAR_OAUTH2_KEY_FILE", input.oauth2KeyFile],
    ["--oauth2-client-id", "PULSAR_OAUTH2_CLIENT_ID", input.oauth2ClientId]
  ] as const
  const flagged = ways.filter(([, , given]) => given._tag === "Some")
  const chosen = []
  for (const [flag, variable, given] of flagged.length > 0 || isOtherCluster ? flagged : ways) {
    const value = yield* setting(given, variable)
    if (value !== undefined) {
      chosen.push({ flag, value, source: flagged.length > 0 ? flag : (yield* ConfigFile)?.name ?? variable })
    }
  }
  if (chosen.length > 1) return yield* Errors.usage(`${chosen[0].source} and ${chosen[1].source} exclude each other`)
  return chosen.at(0)
})

const isOAuth2Way = (way: { readonly flag: string } | undefined): boolean => way?.flag.startsWith("--oauth2") === true

/** The certificate for the issuer, if any. `--oauth2-client-secret` overrides one from the environment. */
const issuerTlsOf = Effect.fnUntraced(
  function*({ oauth2Ca, oauth2Cert, oauth2CertKey, oauth2ClientSecret }: Connection) {
    const cert = Option.isSome(oauth2ClientSecret)
      ? oauth2Cert
      : yield* orVariable(oauth2Cert, "PULSAR_OAUTH2_CERT_FILE")
    if (Option.isNone(cert)) {
      if (Option.isNone(oauth2Ca) && Option.isNone(oauth2CertKey)) return undefined
      return yield* Errors.usage("--oauth2-ca and --oauth2-cert-key need --oauth2-cert")
    }
    if (Option.isSome(oauth2ClientSecret)) {
      return yield* Errors.usage("--oauth2-cert and --oauth2-client-secret exclude each other")
    }
    return yield* readTls("--oauth2-", {
      cert,
      certKey: Option.isSome(oauth2Cert)
        ? oauth2CertKey
        : yield* orVariable(oauth2CertKey, "PULSAR_OAUTH2_CERT_KEY_FILE"),
      ca: yield* orVariable(oauth2Ca, "PULSAR_OAUTH2_CA_FILE"),
      allowInsecure: false
    })
  }
)

const oauth2Of = Effect.fnUntraced(function*(input: Connection, flag: string, value: string) {
  // With --oauth2-issuer, ignore the token endpoint from the environment. It belongs to another issuer, and must not get this
  // client secret.
  const tokenEndpoint = Option.isSome(input.oauth2Issuer) && Option.isNone(input.oauth2TokenEndpoint)
    ? undefined
    : yield* setting(input.oauth2TokenEndpoint, "PULSAR_OAUTH2_TOKEN_ENDPOINT")
  const issuerUrl = (yield* setting(input.oauth2Issuer, "PULSAR_OAUTH2_ISSUER")) ?? tokenEndpoint
  const options = {
    tokenEndpoint,
    audience: yield* setting(input.oauth2Audience, "PULSAR_OAUTH2_AUDIENCE"),
    scope: yield* setting(input.oauth2Scope, "PULSAR_OAUTH2_SCOPE")
  }
  const { allowInsecure } = input
  if (flag === "--oauth2-key-file") {
    if (Option.isSome(input.oauth2Cert)) {
      return yield* Errors.usage("--oauth2-cert needs --oauth2-client-id, and no key file")
    }
    return yield* Auth.oauth2KeyFile(Redacted.make(value), { ...options, allowInsecure, issuerUrl })
  }
  const tls = yield* issuerTlsOf(input)
  if (issuerUrl !== undefined && tls !== undefined) {
    return yield* Auth.oauth2Certificate({ ...options, issuerUrl, clientId: value, tls })
  }
  const secret = yield* setting(input.oauth2ClientSecret, "PULSAR_OAUTH2_CLIENT_SECRET")
  if (issuerUrl === undefined || secret === undefined) {
    return yield* Errors.usage(
      `${flag} needs --oauth2-issuer and --oauth2-client-secret (or PULSAR_OAUTH2_CLIENT_SECRET, or --oauth2-cert)`
    )
  }
  return yield* Auth.oauth2({
    ...options,
    allowInsecure,
    issuerUrl,
    clientId: value,
    clientSecret: Redacted.make(secret)
  })
}, Effect.provide(FetchHttpClient.layer))

/** Builds the client's `auth`. `source` is the flag or variable that supplied the credentials. Another cluster gets only those of flags. */
export const authOf = Effect.fnUntraced(function*(input: Connection, isOtherCluster: boolean) {
  const way = yield* choose(input, isOtherCluster)
  const isOAuth2 = isOAuth2Way(way)
  const details = [
    input.oauth2Issuer,
    input.oauth2TokenEndpoint,
    input.oauth2Audience,
    input.oauth2Scope,
    input.oauth2ClientSecret,
    input.oauth2Cert,
    input.oauth2CertKey,
    input.oauth2Ca
  ]
  if (!isOAuth2 && details.some(({ _tag }) => _tag === "Some")) {
    return yield* Errors.usage("OAuth 2 needs --oauth2-key-file or --oauth2-client-id")
  }
  if (way === undefined) {
    return Option.isSome(input.cert)
      ? { auth: Auth.tls, source: "--cert", secret: "certificate" as const }
      : { auth: Auth.none, source: undefined }
  }
  const { flag, value } = way
  if (flag === "--basic-auth") {
    const [, user, password] = /^([^:]+):(.*)$/s.exec(value) ?? []
    if (user === undefined) return yield* Errors.usage(`${way.source} must have the form USER:PASSWORD`)
    return { auth: Auth.basic(user, Redacted.make(password)), source: way.source, secret: "password" as const }
  }
  const source = flag === "--oauth2-client-id" ? "the --oauth2 flags" : way.source
  const auth = isOAuth2
    ? yield* oauth2Of(input, flag, value)
    : flag === "--token-file" || value.startsWith("file:")
    ? yield* Auth.tokenFile(value)
    : Auth.token(Redacted.make(value))
  // Load the credentials now. Later, a failure to load them would look like a rejection by the broker.
  yield* auth.data.pipe(
    Effect.mapError(({ reason }) =>
      Errors.failure(`${Errors.withFlagAdvice(reason.message)}; check ${source}`, reason)
    ),
    Effect.timeoutOrElse({
      duration: input.timeout * 1000,
      orElse: () => Errors.failure(`no token came within ${input.timeout} s; check ${source}`)
    })
  )
  return { auth, source }
})
