/**
 * Whether a decoded message has a field that is asked for with each entry. An absent field reads as its default, so only that value needs
 * `Object.hasOwn`, which is slow.
 */
import { type MessageMetadata, pulsar } from "./PulsarApiGenerated.js"

export const hasPartitionKey = (metadata: Pick<MessageMetadata, "partitionKey">): boolean =>
  metadata.partitionKey !== "" || Object.hasOwn(metadata, "partitionKey")

/** The decoder makes a new object for each 64-bit field that it reads. */
const defaults = (pulsar.proto.MessageMetadata as unknown as { readonly prototype: MessageMetadata }).prototype

export const hasDeliveryTime = (metadata: MessageMetadata): boolean => metadata.deliverAtTime !== defaults.deliverAtTime
