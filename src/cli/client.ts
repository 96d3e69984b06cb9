/** Builds the client from the command line's flags, and sets up logging and error handling for every command. */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Logger from "effect/Logger"
import * as Option from "effect/Option"
import * as References from "effect/References"
import * as ServiceUrl from "../Client/lookup/serviceUrl.ts"
import * as NodeTransport from "../NodeTransport.ts"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import { parseAdminUrl } from "../PulsarAdmin/rest.ts"
import * as PulsarClient from "../PulsarClient.ts"
import * as Warnings from "../Warnings.ts"
import { authOf, tlsOf, withTlsVariables } from "./input/credentials.ts"
import { type AdminConnection, type Connection, Quiet, Verbose } from "./input/flags.ts"
import { differs, overrides, placeOf, setting, withConfigFile } from "./input/variables.ts"
import * as Errors from "./output/errors.ts"
import * as Output from "./output/output.ts"

export interface Subject {
  readonly topic?: string
  readonly subscription?: string | Option.Option<string>
}

const circumstancesOf = (
  command: string,
  { subscription, timeout, topic }: Connection & Subject
): Errors.Circumstances => ({
  command,
  topic,
  subscription: typeof subscription === "string" ? subscription : undefined,
  timeoutSeconds: timeout
})

const hasTls = (url: string): boolean => /^(pulsar\+ssl|https):/i.test(url)

/** The cluster's service URL. */
export const urlOf = (input: Connection) => setting(input.url, "PULSAR_URL")

/** The send timeout: `--timeout`, but at least 30 seconds, because a receipt may take longer than other responses. */
export const sendTimeoutOf = ({ timeout }: Connection): Duration.Duration => Duration.seconds(Math.max(30, timeout))

/**
 * Runs a command's `work` with a client and a scope. Warnings go to standard error, and every error becomes a printable
 * `Failure`.
 */
export const run = <A, E, R>(command: string, input: Connection & Subject, work: Effect.Effect<A, E, R>) => {
  let circumstances = circumstancesOf(command, input)
  return frame(
    Effect.gen(function*() {
      const url = yield* urlOf(input)
      if (url === undefined) {
        return yield* Errors.usage("no service URL: pass --url pulsar://HOST:6650, or set PULSAR_URL")
      }
      const isSecure = hasTls(url)
      const isOtherCluster = yield* overrides(input.url, "PULSAR_URL")
      const connection = yield* withTlsVariables(input, isSecure, isOtherCluster)
      const tls = yield* tlsOf(
        connection,
        isOtherCluster,
        isSecure ? undefined : "use a --url that begins with pulsar+ssl:// or https://"
      )
      const { auth, secret, source } = yield* authOf(connection, isOtherCluster)
      circumstances = {
        ...circumstances,
        url,
        urlPlace: yield* placeOf("url", input),
        credentials: source,
        secret,
        isOtherCluster
      }
      const client = PulsarClient.layer({
        serviceUrl: url,
        auth,
        tls,
        operationTimeout: Duration.seconds(input.timeout),
        connectTimeout: Duration.seconds(Math.min(10, input.timeout)),
        metrics: "none"
      })
      // Commands leave messages unacknowledged on purpose, and wait for a prompt or a slow pipe. They have no dead letters.
      const byDesign = Warnings.silence(
        "nothing_acknowledged",
        "message_not_settled",
        "nobody_receives",
        "closed_inside_batch"
      )
      return yield* Effect.provide(Effect.scoped(work), [Layer.provide(client, NodeTransport.layer), byDesign])
    }).pipe(withConfigFile(input)),
    () => circumstances
  )
}

/** The admin API of brokers on Pulsar's usual ports. With other ports, 8080 could belong to another cluster. */
export const usualAdminUrl = (url: string): string | undefined => {
  if (/^https?:/i.test(url)) return url
  const parsed = ServiceUrl.parse(url)
  if (parsed._tag === "Failure") return undefined
  const [scheme, usual, port] = parsed.success.tls ? ["https", 6651, 8443] : ["http", 6650, 8080]
  const { hosts } = parsed.success
  return hosts.every((host) => host.port === usual)
    ? `${scheme}://${hosts.map(({ host }) => ServiceUrl.format({ host, port })).join(",")}`
    : undefined
}

/** The admin API that a flag, a variable or a file names. */
export const namedAdminUrlOf = Effect.fnUntraced(function*(input: AdminConnection) {
  // PULSAR_ADMIN_URL belongs to the cluster of PULSAR_URL. Ignore it if --url names another cluster, or the command would
  // change the wrong one.
  const isOtherCluster = Option.isNone(input.adminUrl) && (yield* differs(input.url, "PULSAR_URL"))
  return isOtherCluster ? undefined : yield* setting(input.adminUrl, "PULSAR_ADMIN_URL")
})

export const adminUrlOf = Effect.fnUntraced(function*(input: AdminConnection) {
  return (yield* namedAdminUrlOf(input)) ?? usualAdminUrl((yield* urlOf(input)) ?? "")
})

/** As `run`, with an admin client. */
export const runAdmin = <A, E, R>(command: string, input: AdminConnection & Subject, work: Effect.Effect<A, E, R>) => {
  let circumstances: Errors.Circumstances = { ...circumstancesOf(command, input), isAdmin: true }
  return frame(
    Effect.gen(function*() {
      const adminUrl = yield* adminUrlOf(input)
      if (adminUrl === undefined) {
        return yield* Errors.usage("no admin URL: pass --admin-url http://HOST:8080, or set PULSAR_ADMIN_URL")
      }
      const urlPlace = yield* placeOf("adminUrl", input)
      yield* Effect.mapError(
        Effect.fromResult(parseAdminUrl(adminUrl, urlPlace ?? "--admin-url", "--basic-auth")),
        Errors.usage
      )
      const isSecure = /^https:/i.test(adminUrl)
      const isTlsForClient = !isSecure && hasTls((yield* urlOf(input)) ?? "")
      const hint = isSecure ? undefined : "use an --admin-url that begins with https://"
      const isOtherCluster = Option.isSome(input.adminUrl) && (yield* setting(Option.none(), "PULSAR_ADMIN_URL"))
        ? yield* overrides(input.adminUrl, "PULSAR_ADMIN_URL")
        : yield* overrides(input.url, "PULSAR_URL")
      const connection = yield* withTlsVariables(input, isSecure, isOtherCluster)
      const tls = isTlsForClient ? undefined : yield* tlsOf(connection, isOtherCluster, hint)
      const { auth, secret, source } = yield* authOf(connection, isOtherCluster)
      circumstances = { ...circumstances, url: adminUrl, urlPlace, credentials: source, secret, isOtherCluster }
      // A user is waiting, so the retries end after about two seconds.
      const admin = PulsarAdmin.layer({
        adminUrl,
        auth,
        operationTimeout: Duration.seconds(input.timeout),
        maxRetries: 4
      })
      return yield* Effect.provide(Effect.scoped(work), Layer.provide(admin, PulsarAdmin.layerHttpClient({ tls })))
    }).pipe(withConfigFile(input)),
    () => circumstances
  )
}

/** As `runAdmin`, for a generator that takes the admin client. */
export const useAdmin = <Step extends Effect.Effect<unknown, unknown, unknown>, A>(
  command: string,
  input: AdminConnection & Subject,
  work: (admin: PulsarAdmin.Service) => Generator<Step, A, never>
) => runAdmin(command, input, PulsarAdmin.PulsarAdmin.use((admin) => Effect.gen(() => work(admin))))

/** As `run`, without a client. */
export const frame = Effect.fnUntraced(function*<A, E, R>(
  work: Effect.Effect<A, E, R>,
  circumstances: () => Errors.Circumstances
) {
  const quiet = yield* Quiet
  const verbose = yield* Verbose
  return yield* work.pipe(
    Effect.catchCause((cause) => {
      if (Cause.hasInterruptsOnly(cause)) return Effect.failCause(cause as Cause.Cause<never>)
      const { code, details, message } = Errors.describe(cause, circumstances())
      return Effect.fail(new Errors.Failure({ code, message, details: verbose ? details : undefined }))
    }),
    Effect.provideService(References.MinimumLogLevel, verbose ? "Debug" : quiet ? "Error" : "Warn"),
    Effect.provideService(Logger.CurrentLoggers, new Set([Output.logger]))
  )
})
