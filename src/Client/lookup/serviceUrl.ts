/**
 * Parses service URLs: `pulsar://host:port,host:port`, `pulsar+ssl://...`, `http://...` and `https://...`.
 */
import * as Result from "effect/Result"
import { unquote } from "../../internal/credentialText.ts"

/** The address of one host. */
export interface HostPort {
  readonly host: string
  readonly port: number
}

/** A parsed service URL: at least one host, all with or all without TLS. */
export interface ServiceUrl {
  readonly tls: boolean
  readonly hosts: readonly [HostPort, ...Array<HostPort>]
  /** Present if the hosts are web servers: the path before Pulsar's own paths, which is usually empty. */
  readonly webPath?: string
}

/** Formats an address as `host:port`, with an IPv6 address in brackets. */
export const format = (address: HostPort): string =>
  `${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`

const scheme = /^(pulsar|pulsar\+ssl|https?):\/\/\s*/i
const defaultPorts: Readonly<Record<string, number>> = { "pulsar": 6650, "pulsar+ssl": 6651, "http": 80, "https": 443 }
const hostPort = /^(\[[0-9a-fA-F:.]+\]|[^:[\]/\s"']+)(?::(\d{1,5}))?\/?$/

/**
 * Parses a service URL. Spaces and quotes may surround the URL and its hosts, and each host may repeat the scheme. The
 * failure is an error message for the user.
 */
export const parse = (url: string): Result.Result<ServiceUrl, string> => {
  // Never echo a malformed value: a misplaced configuration value may be a secret.
  if (typeof url !== "string") return Result.fail(`a service URL is a text, not ${url === null ? "null" : typeof url}`)
  if (url.includes("@")) {
    return Result.fail("a service URL holds no user name and no password; credentials go into the option auth")
  }
  const list = url.split(/[,;]/).map((part) => unquote(part).replace(/^["'“‘]|["'”’]$/g, "").trim())
  const match = scheme.exec(list[0])
  if (match === null || /[?#=]/.test(url)) {
    // Hide the URL's query in the error, because it may contain a token.
    const shown = url.replace(/([?#=]).*/s, "$1...")
    return Result.fail(
      `${JSON.stringify(shown)} is not a service URL; write pulsar://host:6650, pulsar+ssl://host:6651, ` +
        "http://host:8080 or https://host:8443"
    )
  }
  const kind = match[1].toLowerCase()
  const isWeb = kind.startsWith("http")
  const hosts: Array<HostPort> = []
  let webPath = ""
  for (const part of list) {
    const own = scheme.exec(part)?.[1].toLowerCase() ?? kind
    if (own !== kind) return Result.fail(`the service URL mixes ${kind}:// and ${own}://; all its hosts need the same`)
    const [, address, tail] = /^([^/]*)(.*)$/s.exec(part.replace(scheme, ""))!
    const path = isWeb ? tail.replace(/(\/admin\/v2)?\/*$/, "") : ""
    const parts = hostPort.exec(isWeb ? address : address + tail)
    const port = parts?.[2] === undefined ? defaultPorts[kind] : Number(parts[2])
    if (parts === null || port < 1 || port > 65535 || (isWeb && !URL.canParse(`http://${address}`))) {
      return Result.fail(`${JSON.stringify(part)} in the service URL is not host:port`)
    }
    if (path !== "" && webPath !== "" && path !== webPath) {
      return Result.fail("the hosts of the service URL have different paths; write one path, after the last host")
    }
    webPath ||= path
    hosts.push({ host: parts[1].replace(/^\[|\]$/g, ""), port })
  }
  return Result.succeed({
    tls: kind === "pulsar+ssl" || kind === "https",
    hosts: hosts as [HostPort, ...Array<HostPort>],
    ...(isWeb && { webPath })
  })
}

/** An IPv6 address has many spellings. */
const usualHost = (host: string): string =>
  (host.includes(":") ? URL.parse(`http://[${host}]`)?.hostname : undefined) ?? host.toLowerCase()

/**
 * A text that is equal for two service or admin URLs if their schemes, hosts, ports and paths are. The order of the hosts doesn't
 * count. A malformed URL equals only itself.
 */
export const keyOf = (url: string): string =>
  Result.match(parse(url), {
    onFailure: () => `malformed ${url}`,
    onSuccess: ({ hosts, tls, webPath }) => {
      const addresses = new Set(hosts.map(({ host, port }) => `${usualHost(host)}:${port}`))
      return [tls, webPath ?? "binary", ...[...addresses].sort()].join()
    }
  })
