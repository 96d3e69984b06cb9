/**
 * Enum values from a newer broker are never mistaken for known ones.
 */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { CommandType } from "../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { consumer, start, topicName } from "../../support/memoryClient.ts"

it.effect("an unknown result code in a lookup or partition response is a ServerError", () =>
  Effect.gen(function*() {
    const { broker, client: { internals: { lookup } } } = yield* start()
    broker.on(
      "PARTITIONED_METADATA",
      1,
      TestBroker.reply(({ command }) => ({
        type: CommandType.PARTITIONED_METADATA_RESPONSE,
        partitionMetadataResponse: { requestId: command.partitionMetadata!.requestId, response: 9 }
      }))
    )
    broker.on(
      "LOOKUP",
      1,
      TestBroker.reply(({ command }) => ({
        type: CommandType.LOOKUP_RESPONSE,
        lookupTopicResponse: {
          requestId: command.lookupTopic!.requestId,
          response: 9,
          brokerServiceUrl: broker.serviceUrl
        }
      }))
    )
    assert.strictEqual((yield* Effect.flip(lookup.partitions(topicName))).reason._tag, "ServerError")
    assert.strictEqual((yield* Effect.flip(lookup.broker(topicName))).reason._tag, "ServerError")
  }))

it.effect("TOPIC_MIGRATED for an unknown resource type doesn't affect a consumer with the same id", () =>
  Effect.gen(function*() {
    const { broker, client } = yield* start()
    const { receive } = yield* consumer(client)
    const [{ consumers: [resourceId], send }] = broker.connections
    send({ type: CommandType.TOPIC_MIGRATED, topicMigrated: { resourceId, resourceType: 9 } })
    broker.publishRaw(topicName, {}, "still here")
    assert.strictEqual((yield* receive).value, "still here")
    assert.lengthOf(yield* broker.received("SUBSCRIBE"), 1)
  }))
