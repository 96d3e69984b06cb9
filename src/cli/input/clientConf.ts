/**
 * Pulsar's own `client.conf`, translated into the command line's variables. Pure.
 */
import * as Result from "effect/Result"
import { isMisread, misread, unquote } from "../../internal/credentialText.ts"

export type Variables = Readonly<Record<string, string | undefined>>

const controls: Variables = { t: "\t", n: "\n", r: "\r", f: "\f" }

const unescape = (text: string): string =>
  text.replace(
    /\\(?:u([\da-f]{4})|(.))/gi,
    (_, code: string | undefined, one: string) =>
      code === undefined ? controls[one] ?? one : String.fromCharCode(parseInt(code, 16))
  )

/** Reads the format of Java's `Properties`. The last value of a key counts. `lines` gets the number of the line on which it ends. */
export const parseProperties = (text: string, lines = new Map<string, number>()): ReadonlyMap<string, string> => {
  const properties = new Map<string, string>()
  let line = ""
  for (const [index, part] of [...text.split(/\r\n?|\n/).map((one) => one.trimStart()), ""].entries()) {
    if (line === "" && /^[#!]/.test(part)) continue
    // An odd number of backslashes continues the line.
    const continues = /(?<!\\)(?:\\\\)*\\$/.test(part)
    line += continues ? part.slice(0, -1) : part
    if (continues) continue
    const [, key, value] = /^((?:\\.|[^\s=:\\])*)\s*[=:]?\s*(.*)$/s.exec(line)!
    if (key !== "") properties.set(unescape(key), unescape(value))
    lines.set(unescape(key), index + 1)
    line = ""
  }
  return properties
}

/** `authParams` is a JSON object, or a list like `tlsCertFile:a.pem,tlsKeyFile:b.pem`. */
const parseParams = (text: string): Variables => {
  if (!text.startsWith("{")) {
    return Object.fromEntries(text.split(",").map((pair) => /^\s*([^:]*):?(.*)$/s.exec(pair)!.slice(1)))
  }
  // Drop the JSON parser's error, which would quote the secret.
  const json: unknown = Result.getOrUndefined(Result.try(() => JSON.parse(text)))
  if (json === undefined) throw new Error("authParams begins with { and is not JSON")
  return Object.fromEntries(Object.entries(json as object).filter(([, value]) => typeof value === "string"))
}

const loginOf = (plugin: string, text: string): Variables => {
  const params = (...required: ReadonlyArray<string>): Variables => {
    const all = parseParams(text)
    const missing = required.find((name) => !all[name])
    if (missing !== undefined) throw new Error(`authParams lacks ${missing}`)
    return all
  }
  switch (plugin.split(".").at(-1)) {
    case "":
    case "AuthenticationDisabled":
      return {}
    case "AuthenticationToken":
      if (text === "") throw new Error("authParams lacks the token")
      return { PULSAR_TOKEN: text.startsWith("{") ? params("token")["token"] : text }
    case "AuthenticationTls": {
      if (text === "") return {}
      const { tlsCertFile, tlsKeyFile } = params("tlsCertFile", "tlsKeyFile")
      return { PULSAR_CERT_FILE: tlsCertFile, PULSAR_CERT_KEY_FILE: tlsKeyFile }
    }
    case "AuthenticationBasic": {
      const { password, userId } = params("userId", "password")
      return { PULSAR_BASIC_AUTH: `${userId}:${password}` }
    }
    case "AuthenticationOAuth2": {
      const byCertificate = params()["tokenEndpointAuthMethod"]?.toLowerCase() === "tls_client_auth"
      const all = byCertificate ? params("issuerUrl", "tlsCertFile", "tlsKeyFile") : params("privateKey")
      return {
        ...(!byCertificate ? { PULSAR_OAUTH2_KEY_FILE: all["privateKey"] } : {
          // The default of Pulsar's Java client.
          PULSAR_OAUTH2_CLIENT_ID: all["clientId"] || "pulsar-client",
          PULSAR_OAUTH2_CERT_FILE: all["tlsCertFile"],
          PULSAR_OAUTH2_CERT_KEY_FILE: all["tlsKeyFile"],
          PULSAR_OAUTH2_CA_FILE: all["trustCertsFilePath"]
        }),
        PULSAR_OAUTH2_ISSUER: all["issuerUrl"],
        PULSAR_OAUTH2_AUDIENCE: all["audience"],
        PULSAR_OAUTH2_SCOPE: all["scope"]
      }
    }
    default:
      throw new Error(`authPlugin ${plugin} is not supported; use a token, OAuth 2, TLS or basic authentication`)
  }
}

/** Translates the text of a `client.conf` into variables. Fails with a message that contains no secret. */
export const variablesOf = (text: string): Result.Result<Variables, string> =>
  Result.try({
    try: () => {
      const properties = parseProperties(text)
      // A comment may be in any encoding.
      const get = (key: string) => {
        const value = unquote(properties.get(key) ?? "")
        if (isMisread(value)) throw new Error(`${key} ${misread}`)
        return value
      }
      const isOn = (key: string) => get(key).toLowerCase() === "true"
      if (isOn("useKeyStoreTls")) {
        throw new Error("Java's key stores are not supported; name PEM files in tlsTrustCertsFilePath")
      }
      if (get("proxyServiceUrl") !== "") {
        throw new Error("proxyServiceUrl is not supported; name the proxy in brokerServiceUrl")
      }
      const adminUrl = get("webServiceUrl") || get("serviceUrl")
      if (adminUrl === "" && get("brokerServiceUrl") === "") {
        throw new Error("it has neither brokerServiceUrl nor webServiceUrl")
      }
      return {
        PULSAR_URL: get("brokerServiceUrl") || adminUrl,
        PULSAR_ADMIN_URL: adminUrl,
        PULSAR_CA_FILE: get("tlsTrustCertsFilePath"),
        PULSAR_CERT_FILE: get("tlsCertificateFilePath"),
        PULSAR_CERT_KEY_FILE: get("tlsKeyFilePath"),
        [allowInsecure]: isOn("tlsAllowInsecureConnection") ? "true" : "",
        ...loginOf(get("authPlugin"), get("authParams"))
      }
    },
    catch: (error) => (error as Error).message
  })

/** Where a file has its settings, for errors and warnings. They show no value, which may be a secret. */
export interface Places {
  readonly url: string | undefined
  readonly adminUrl: string | undefined
  /** The settings that seem to end with a comment. As in Java, it is a part of the value. */
  readonly commented: ReadonlyArray<string>
}

export const placesOf = (name: string, text: string): Places => {
  const lines = new Map<string, number>()
  const properties = parseProperties(text, lines)
  const placeOf = (key: string) => `${key} in line ${lines.get(key)} of ${name}`
  const firstOf = (...keys: ReadonlyArray<string>) => keys.filter((key) => properties.get(key)).map(placeOf).at(0)
  const adminUrl = firstOf("webServiceUrl", "serviceUrl")
  const commented = [...properties].filter(([key, value]) => /^(auth|tls)[A-Z]|Url$/.test(key) && /(^|\s)#/.test(value))
  return { url: firstOf("brokerServiceUrl") ?? adminUrl, adminUrl, commented: commented.map(([key]) => placeOf(key)) }
}

/** The setting that turns certificate checks off. Only a file can set it, so that an inherited variable can't. */
export const allowInsecure = "tlsAllowInsecureConnection"
