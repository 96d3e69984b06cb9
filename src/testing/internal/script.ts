/**
 * The script rules with which a test injects faults: each selects received commands, and gives an action for them.
 */
import type * as Effect from "effect/Effect"
import { CommandType } from "../../Protocol/frame.ts"
import type { BaseCommand, BaseCommandInput, MessageMetadata } from "../../Protocol/PulsarApiGenerated.js"
import { codeOf, type ServerErrorName } from "./refusal.ts"

/** The name of a protocol command, such as `"SEND"` or `"SUBSCRIBE"`. */
export type CommandName = keyof typeof CommandType

const names = new Map<number, CommandName>(
  Object.entries(CommandType).map(([name, type]) => [type, name as CommandName])
)

export const nameOf = (command: BaseCommand): CommandName | undefined => names.get(command.type)

/** A command that the test broker has received. */
export interface ReceivedCommand {
  /** The command's name. */
  readonly type: CommandName
  /** The decoded command. */
  readonly command: BaseCommand
  /** The number of the connection, counted from 1. */
  readonly connection: number
  /** The time of arrival, in milliseconds of the Effect clock. */
  readonly at: number
  /** The message metadata of a SEND. */
  readonly metadata: MessageMetadata | undefined
  /** The payload size of a SEND in bytes, and 0 for other commands. */
  readonly payloadSize: number
  /** The bytes that follow a SEND command in its frame, if the option `recordBodies` is set. */
  readonly body: Uint8Array | undefined
}

/** What a script can do with a connection. */
export interface ScriptConnection {
  /** The number of the connection, counted from 1. */
  readonly id: number
  /** Writes a command to the client. */
  readonly send: (command: BaseCommandInput) => void
  /** Writes a command followed by an entry. Build the body with `TestBroker.encodeEntry`. */
  readonly sendEntry: (command: BaseCommandInput, body: Uint8Array) => void
  /** Writes arbitrary bytes to the client. */
  readonly sendBytes: (bytes: Uint8Array) => void
  /** Closes the connection, after the client has been sent all earlier writes. */
  readonly close: () => void
}

/** The argument of a `TestBroker.run` action. */
export interface ScriptContext {
  /** The command that triggered the action. */
  readonly received: ReceivedCommand
  /** The connection on which the command arrived. */
  readonly connection: ScriptConnection
  /** Processes the command as the broker would without a script. Each call processes it again. */
  readonly handle: () => void
}

/** The command or commands that `TestBroker.reply` sends. */
export type Answers = BaseCommandInput | ReadonlyArray<BaseCommandInput>

/**
 * What the broker does with a command that matches a rule of `on`. Create it with `reply`, `drop`, `delay` and the
 * like.
 */
export type Action =
  | { readonly _tag: "Reply"; readonly answers: (received: ReceivedCommand) => Answers }
  | { readonly _tag: "Drop" }
  | { readonly _tag: "Mute" }
  | { readonly _tag: "Delay"; readonly millis: number }
  | { readonly _tag: "CloseSocket" }
  | { readonly _tag: "Run"; readonly run: (context: ScriptContext) => void | Effect.Effect<unknown, unknown> }

interface Rule {
  readonly nth: number | "always"
  readonly where: (received: ReceivedCommand) => boolean
  readonly action: Action
  seen: number
}

export class Script {
  private readonly rules = new Map<CommandName, Array<Rule>>()

  /** Adds a script rule. The returned function removes it. */
  add(type: CommandName, nth: number | "always", where: Rule["where"], action: Action): () => void {
    const rule: Rule = { nth, where, action, seen: 0 }
    const rules = this.rules.get(type) ?? []
    this.rules.set(type, [...rules, rule])
    return () => this.remove(type, rule)
  }

  clear(): void {
    this.rules.clear()
  }

  /** Returns the scripted action for a command. If several rules match, the oldest wins. */
  match(received: ReceivedCommand): Action | undefined {
    const rules = this.rules.get(received.type)
    if (rules === undefined) return undefined
    let chosen: Rule | undefined
    for (const rule of rules) {
      if (!rule.where(received)) continue
      rule.seen++
      if (chosen === undefined && (rule.nth === "always" || rule.nth === rule.seen)) chosen = rule
    }
    for (const rule of rules) {
      if (typeof rule.nth === "number" && rule.seen >= rule.nth) this.remove(received.type, rule)
    }
    return chosen?.action
  }

  private remove(type: CommandName, rule: Rule): void {
    const left = (this.rules.get(type) ?? []).filter((other) => other !== rule)
    if (left.length === 0) this.rules.delete(type)
    else this.rules.set(type, left)
  }
}

/** Builds the error response with which a broker rejects this command. */
export const errorAnswer = (
  { command }: ReceivedCommand,
  errorName: ServerErrorName | number,
  message: string
): BaseCommandInput => {
  const error = codeOf(errorName)
  if (command.send != null) {
    const { producerId, sequenceId } = command.send
    return { type: CommandType.SEND_ERROR, sendError: { producerId, sequenceId, error, message } }
  }
  if (command.partitionMetadata != null) {
    const { requestId } = command.partitionMetadata
    return {
      type: CommandType.PARTITIONED_METADATA_RESPONSE,
      partitionMetadataResponse: { requestId, response: 1, error, message }
    }
  }
  if (command.lookupTopic != null) {
    const { requestId } = command.lookupTopic
    return { type: CommandType.LOOKUP_RESPONSE, lookupTopicResponse: { requestId, response: 2, error, message } }
  }
  if (command.ack != null) {
    const { consumerId, requestId } = command.ack
    return { type: CommandType.ACK_RESPONSE, ackResponse: { consumerId, requestId, error, message } }
  }
  if (command.getSchema != null) {
    const { requestId } = command.getSchema
    return {
      type: CommandType.GET_SCHEMA_RESPONSE,
      getSchemaResponse: { requestId, errorCode: error, errorMessage: message }
    }
  }
  if (command.getOrCreateSchema != null) {
    const { requestId } = command.getOrCreateSchema
    return {
      type: CommandType.GET_OR_CREATE_SCHEMA_RESPONSE,
      getOrCreateSchemaResponse: { requestId, errorCode: error, errorMessage: message }
    }
  }
  if (command.scalableTopicLookup != null) {
    const { sessionId } = command.scalableTopicLookup
    return { type: CommandType.SCALABLE_TOPIC_UPDATE, scalableTopicUpdate: { sessionId, error, message } }
  }
  if (command.scalableTopicSubscribe != null) {
    const { requestId } = command.scalableTopicSubscribe
    return {
      type: CommandType.SCALABLE_TOPIC_SUBSCRIBE_RESPONSE,
      scalableTopicSubscribeResponse: { requestId, error, message }
    }
  }
  if (command.watchScalableTopics != null) {
    const { watchId } = command.watchScalableTopics
    return { type: CommandType.WATCH_SCALABLE_TOPICS_UPDATE, watchScalableTopicsUpdate: { watchId, error, message } }
  }
  if (command.watchTcAssignments != null) {
    const { watchId } = command.watchTcAssignments
    return { type: CommandType.WATCH_TC_ASSIGNMENTS_UPDATE, watchTcAssignmentsUpdate: { watchId, error, message } }
  }
  return { type: CommandType.ERROR, error: { requestId: requestIdOf(command) ?? noRequest, error, message } }
}

/** The request id -1, which a broker uses in commands that answer no request. */
export const noRequest = { low: -1, high: -1, unsigned: true } as const

const requestIdOf = (command: BaseCommand) => {
  for (const field of Object.values(command)) {
    if (typeof field === "object" && field !== null && "requestId" in field) return field.requestId
  }
  return undefined
}
