/**
 * The types of Pulsar's binary protocol, under the protocol's own names. They describe `raw` of a received message, and
 * the commands in a `TestBroker` script. `PulsarApi.proto` in the package documents them. This module has only types.
 */

/**
 * The generated types of all protocol messages.
 *
 * @category models
 */
export type * from "./Protocol/PulsarApiGenerated.js"
