/**
 * The store and the topics that the `claim` commands look at.
 */
import type * as Command from "effect/cli/Command"
import * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import { HttpClient } from "effect/http/HttpClient"
import * as Option from "effect/Option"
import * as FileSystemStore from "../../ClaimCheck/fileSystemStore.ts"
import { decodeText } from "../../internal/credentialText.ts"
import type { Delivery } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"

export const storeFlags = {
  store: Flags.named(
    "store",
    "DIR|URL",
    "The folder that holds the objects, or the URL of their S3 bucket. A bucket needs AWS_ACCESS_KEY_ID and " +
      "AWS_SECRET_ACCESS_KEY, and reads AWS_SESSION_TOKEN and AWS_REGION"
  ),
  storePrefix: Flags.text("store-prefix", "TEXT", "The prefix of the objects' names in a bucket"),
  storeHeaders: Flags.text(
    "store-headers",
    "FILE",
    "A file of headers for a bucket, such as a customer's key: one NAME: VALUE a line"
  )
}

type StoreInput = Command.Command.Config.Infer<typeof storeFlags>

export const isBucket = (store: string): boolean => /^(https?|s3):\/\//i.test(store)

const variable = (name: string) =>
  Config.map(Config.withDefault(Config.String(name), ""), (value) => value || undefined)

/** Headers come from a file, because other users can see a command's arguments. An error shows no line of it. */
const readHeaders = Effect.fnUntraced(function*(file: string) {
  const fs = yield* FileSystem.FileSystem
  const bytes = yield* Effect.mapError(fs.readFile(file), Errors.unreadable(file, "--store-headers"))
  const headers = new Map<string, string>()
  for (const [index, line] of decodeText(bytes).split(/\r\n?|\n/).entries()) {
    if (line.trim() === "") continue
    const [, name, value] = /^([\w.-]+):(.*)$/.exec(line.trim()) ?? []
    if (name === undefined) return yield* Errors.usage(`--store-headers: line ${index + 1} must be NAME: VALUE`)
    headers.set(name, value)
  }
  return Object.fromEntries(headers)
})

const openBucket = Effect.fnUntraced(function*({ store: bucketUrl, storeHeaders, storePrefix }: StoreInput) {
  const accessKeyId = yield* variable("AWS_ACCESS_KEY_ID")
  const secretAccessKey = yield* variable("AWS_SECRET_ACCESS_KEY")
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    return yield* Errors.usage("--store names a bucket; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
  }
  const credentials = { accessKeyId, secretAccessKey, sessionToken: yield* variable("AWS_SESSION_TOKEN") }
  const headers = Option.isSome(storeHeaders) ? yield* readHeaders(storeHeaders.value) : undefined
  const [prefix, region] = [Option.getOrUndefined(storePrefix), yield* variable("AWS_REGION")]
  const S3ClaimStore = yield* Effect.promise(() => import("../../S3ClaimStore.ts"))
  return yield* S3ClaimStore.make({ bucketUrl, prefix, credentials, region, headers }).pipe(
    // The HTTP client for the admin API has the broker's TLS options.
    Effect.updateContext(Context.omit(HttpClient)<never>),
    Effect.mapError(({ reason }) => Errors.usage(`--store: ${reason.message}`))
  )
})

/** Opens the store in an existing folder. A mistyped folder must not be created and then look empty. */
const openFolder = Effect.fnUntraced(function*(folder: string) {
  const fs = yield* FileSystem.FileSystem
  const info = yield* Effect.mapError(fs.stat(folder), Errors.unreadable(folder, "--store"))
  if (info.type !== "Directory") return yield* Errors.failure(`${folder} is not a folder; check --store`)
  if (!(yield* FileSystemStore.isStore(fs, folder))) {
    return yield* Errors.failure(`${folder} is not a claim store; check --store`)
  }
  return yield* FileSystemStore.make({ folder })
})

export const openStore = Effect.fnUntraced(function*(input: StoreInput) {
  if (isBucket(input.store)) return yield* openBucket(input)
  for (
    const [flag, value] of [["--store-prefix", input.storePrefix], ["--store-headers", input.storeHeaders]] as const
  ) {
    if (Option.isSome(value)) return yield* Errors.usage(`${flag} is for a bucket, and --store names a folder`)
  }
  return yield* openFolder(input.store)
})

/** Treats a missing topic as empty: a dead letter topic exists only after its first dead letter. */
export const unlessMissing = <A, R>(topic: string, open: Effect.Effect<A, PulsarError, R>) =>
  Effect.catchReason(
    open,
    "PulsarError",
    "TopicNotFoundError",
    () => Effect.as(Effect.logWarning(`${topic} does not exist`), undefined)
  )

/** Whether a consumer could still get the message. It can't if the first chunk is deleted. */
export const isDeliverable = (message: Delivery<unknown>): boolean =>
  message._tag !== "Incomplete" || message.raw[0].chunkId === 0

export const requireReadable = (message: Delivery<unknown>) =>
  message._tag === "Undecodable"
    ? Effect.fail(
      Errors.failure(`${message.topic}: message ${message.messageId} cannot be read: ${message.error.message}`)
    )
    : Effect.void
