/**
 * The admin client with promises. Its code is loaded by `make`.
 */
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Record from "effect/Record"
import * as Struct from "effect/Struct"
import * as O from "../options/rules.ts"
import * as Core from "../PulsarAdmin.ts"
import { isPulsarError } from "../PulsarError.ts"
import { Silenced } from "../Warnings/log.ts"
import { adminLayer, type AdminOptions } from "./adminLayer.ts"
import { rejection } from "./callerStack.ts"
import { Lifetime } from "./lifetime.ts"
import { loggingContext, type LogOptions, logRules } from "./logging.ts"
import { type InMillis, inMillis } from "./millis.ts"
import { withoutTraceHeaders } from "./tracing.ts"

/** The calls whose result `setPolicies` takes again, and which so keep the unit of each time. */
const withUnits = ["policies", "retention"] as const
type Result<Name, A> = InMillis<A, Name extends typeof withUnits[number] ? `${number} millis` | number : number>

/** Calls of the Effect API as functions that give promises. A duration in a result is milliseconds, in a policy as `"5000 millis"`. */
export type Calls<Group> = {
  readonly [K in keyof Group]: Group[K] extends Core.Call<infer A> ? () => Promise<InMillis<A>>
    : Group[K] extends (...args: infer Args) => Core.Call<infer A> ? (...args: Args) => Promise<Result<K, A>>
    : Calls<Group[K]>
}

const names = ["clusters", "tenants", "namespaces", "topics", "subscriptions", "schemas", "request"] as const

/** The calls of Pulsar's REST API, grouped by resource. */
export interface PulsarAdmin extends Calls<Pick<Core.Service, typeof names[number]>>, AsyncDisposable {
  /** The `adminUrl` option, unchanged. */
  readonly adminUrl: string
  /** Reports which subscriptions of a topic are stalled, and why. */
  readonly diagnose: (topic: string, options?: Core.DiagnoseOptions) => Promise<InMillis<Core.Diagnosis>>
  /** Rejects the unfinished calls, and closes the connections. An idle admin client keeps no process alive. */
  readonly close: () => Promise<void>
}

const rules = O.struct<LogOptions>()(logRules)

/**
 * Makes an admin client. It needs no `Client`, and sends no request yet.
 *
 * Its options include `tls` and logging. A duration in a call's result is milliseconds. In a policy it is a
 * text like `"60000 millis"`, which `setPolicies` takes again.
 *
 * @example Create a topic, and give a client the same options
 * ```ts
 * import { Auth, Client, PulsarAdmin } from "effect-pulsar/promises"
 *
 * const auth = Auth.tokenFile("/run/secrets/pulsar")
 * const options = { adminUrl: "https://pulsar.example:8443", auth }
 *
 * const admin = await PulsarAdmin.make(options)
 * await admin.topics.create("orders", { partitions: 4 }).catch((error) => {
 *   if (!PulsarAdmin.isAlreadyThere(error)) throw error
 * })
 * console.log(await admin.tenants.list(), await admin.diagnose("orders"))
 *
 * const client = new Client({ serviceUrl: "pulsar+ssl://pulsar.example:6651", auth, admin: options })
 * ```
 */
export const make = async (options: AdminOptions & LogOptions): Promise<PulsarAdmin> => {
  const { logger, logLevel, silence, ...rest } = { ...options }
  const own = await Effect.runPromise(O.check(rules, { logger, logLevel, silence }, { operation: "admin" }))
    .catch(rejection)
  const context = Context.add(loggingContext(own.logger, own.logLevel), Silenced, new Set(own.silence))
  const life = new Lifetime<never>("admin client", withoutTraceHeaders(context), Duration.zero)
  const services = await life.call(Layer.buildWithScope(adminLayer(rest), life.scope))
  const core = Context.get(services, Core.PulsarAdmin)

  // A member is an Effect, a function or a group of them. `Calls` states the types that this walk keeps.
  const toPromises = (member: any, name?: string): unknown =>
    Effect.isEffect(member)
      ? toPromises(() => member)
      : typeof member !== "function"
      ? Record.map(member, toPromises)
      : async (...args: ReadonlyArray<unknown>) => {
        if (life.isClosing) throw life.closedError("admin")
        const result = await life.interruptibly("admin", Effect.provide(member(...args) as Core.Call, services))
        return inMillis(result, withUnits.some((it) => it === name))
      }
  const close = () => life.close()
  const calls = toPromises({ ...Struct.pick(core, names), diagnose: Core.diagnose }) as PulsarAdmin
  return { ...calls, adminUrl: core.adminUrl, close, [Symbol.asyncDispose]: close }
}

/** Whether a call failed because the cluster, tenant, namespace, topic, subscription or schema does not exist. */
export const isNotFound = (error: unknown): boolean => isPulsarError(error) && Core.isNotFound(error)

/** Whether a call failed because the resource to create already exists. */
export const isAlreadyThere = (error: unknown): boolean => isPulsarError(error) && Core.isAlreadyThere(error)

/** Whether the current state forbids the change, for example because clients are connected. */
export const isConflict = (error: unknown): boolean => isPulsarError(error) && Core.isConflict(error)

/** Whether a call failed because the role lacks a permission, or the broker doesn't allow the request. */
export const isNotAllowed = (error: unknown): boolean => isPulsarError(error) && Core.isNotAllowed(error)
