/**
 * Keeps polls out of the application's OpenTelemetry, whose instrumentation of a driver would begin a trace for each.
 */

interface ContextManager {
  active(): { setValue(key: symbol, value: unknown): object }
  with<A>(context: object, work: () => A): A
}

/** All copies of OpenTelemetry's packages meet through these symbols, so the client needs neither an import nor an option. */
const registry = Symbol.for("opentelemetry.js.api.1")
const suppressTracing = Symbol.for("OpenTelemetry SDK Context Key SUPPRESS_TRACING")

export const untraced = <A>(work: () => A): A => {
  const manager: ContextManager | undefined = Reflect.get(globalThis, registry)?.context
  return manager === undefined ? work() : manager.with(manager.active().setValue(suppressTracing, true), work)
}
