/**
 * Fills the cache with the brokers and the other clients that the two test commands need. A test would fetch them at their first use,
 * but the download would then count towards its time limit.
 */
import { javaPeer, pythonPeer } from "../test/interop/peers.ts"
import { ensureDistribution } from "../test/pulsar/broker.ts"
import { ensureJars } from "../test/pulsar/versions.ts"

// The first call of Maven fetches the plugin that the others need too.
await Promise.all([ensureDistribution(), pythonPeer()])
await Promise.all([ensureJars("5.0.2"), javaPeer()])
