/**
 * Where a setting comes from when no flag gives it: the environment, or a `client.conf` that takes its place.
 */
import * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Option from "effect/Option"
import * as Redacted from "effect/Redacted"
import { homedir } from "node:os"
import { join } from "node:path"
import { keyOf } from "../../Client/lookup/serviceUrl.ts"
import { readCredentialFile, shownName } from "../../internal/credentialFile.ts"
import { decodeText, unquote } from "../../internal/credentialText.ts"
import * as Errors from "../output/errors.ts"
import { type Places, placesOf, type Variables, variablesOf } from "./clientConf.ts"
import type { Connection } from "./flags.ts"

type Given = Option.Option<string | Redacted.Redacted>

/**
 * The `client.conf` in use. It replaces all environment variables, whose addresses and credentials may be another
 * cluster's.
 */
export const ConfigFile = Context.Reference<
  { readonly name: string; readonly variables: Variables; readonly places: Places } | undefined
>(
  "effect-pulsar/cli/ConfigFile",
  { defaultValue: () => undefined }
)

/** A flag's value, or else a variable's. An empty text counts as none. */
export const setting = Effect.fnUntraced(function*(flag: Given, variable: string) {
  const file = yield* ConfigFile
  const given = Option.isSome(flag)
    ? flag
    : file === undefined
    ? yield* Config.option(Config.String(variable))
    : Option.fromUndefinedOr(file.variables[variable])
  const value = Option.getOrElse(given, () => "")
  return unquote(Redacted.isRedacted(value) ? Redacted.value(value) : value) || undefined
})

/** The line of the `client.conf` from which an address comes. Undefined if it comes from elsewhere. */
export const placeOf = (address: "url" | "adminUrl", input: Connection & { readonly adminUrl?: Given }) =>
  ConfigFile.useSync((file) =>
    Option.isSome(input.url) || Option.isSome(input[address] ?? Option.none()) ? undefined : file?.places[address]
  )

const variable = (name: string) => setting(Option.none(), name)

/** Whether a variable names an address, and the command uses another one. */
export const differs = Effect.fnUntraced(function*(flag: Given, name: string) {
  const usual = yield* variable(name)
  return usual !== undefined && keyOf(usual) !== keyOf((yield* setting(flag, name)) ?? "")
})

/** Whether a flag names another address than its variable does. The environment's credentials then belong to another cluster. */
export const overrides = Effect.fnUntraced(function*(flag: Given, name: string) {
  return (yield* ConfigFile) === undefined && (yield* differs(flag, name))
})

const fileOfContext = Effect.fnUntraced(function*(name: string) {
  const folder = join((yield* variable("XDG_CONFIG_HOME")) ?? join(homedir(), ".config"), "effect-pulsar")
  const files = yield* Effect.orElseSucceed((yield* FileSystem.FileSystem).readDirectory(folder), () => [])
  const known = files.filter((file) => file.endsWith(".conf")).map((file) => file.slice(0, -".conf".length)).sort()
  if (known.includes(name)) return join(folder, `${name}.conf`)
  return yield* Errors.usage(
    `there is no context ${name}, only ${known.join(", ") || "none"}; save its client.conf in ${folder} as ${name}.conf`
  )
})

const chooseFile = Effect.fnUntraced(function*(input: Connection & { readonly adminUrl?: Given }) {
  const { config, context } = input
  if (Option.isSome(config) && Option.isSome(context)) {
    return yield* Errors.usage("--config and --context exclude each other")
  }
  if (Option.isSome(context)) return yield* fileOfContext(context.value)
  if (Option.isSome(config)) return config.value
  // Pulsar's own tools set PULSAR_CLIENT_CONF too. It must not redirect a command that names its cluster.
  const address = (yield* setting(input.url, "PULSAR_URL")) ??
    (yield* setting(input.adminUrl ?? Option.none(), "PULSAR_ADMIN_URL"))
  if (address !== undefined) return undefined
  const name = yield* variable("PULSAR_CONTEXT")
  return name === undefined ? yield* variable("PULSAR_CLIENT_CONF") : yield* fileOfContext(name)
})

const readConfigFile = Effect.fnUntraced(function*(input: Connection) {
  const current = yield* ConfigFile
  const path = current === undefined ? yield* chooseFile(input) : undefined
  if (path === undefined) return current
  const bytes = yield* readCredentialFile(yield* FileSystem.FileSystem, path, Errors.failure)
  const [name, text] = [shownName(path), decodeText(bytes)]
  const [variables, places] = [variablesOf(text), placesOf(name, text)]
  for (const place of places.commented) {
    yield* Effect.logWarning(`${place} has a #, which is a part of its value; give a comment a line of its own`)
  }
  return variables._tag === "Success"
    ? { name, variables: variables.success, places }
    : yield* Errors.usage(`${name}: ${variables.failure}`)
})

/** Runs a command with the `client.conf` that its flags or the environment name, if any. */
export const withConfigFile = (input: Connection) => <A, E, R>(work: Effect.Effect<A, E, R>) =>
  Effect.provideServiceEffect(work, ConfigFile, readConfigFile(input))
