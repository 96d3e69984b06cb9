/** A consumer of a topic for each tenant. A message is named by its tenant, its key and its number, as `noisy/k7/1`. */
import { Effect } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type * as Consumer from "../../../src/Consumer.ts"
import type * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { batchBody, stage } from "../../support/consuming.ts"

export const tenantOf = (value: string) => value.split("/", 1)[0]
export const ofTenant = (values: ReadonlyArray<string>, tenant: string) =>
  values.filter((it) => tenantOf(it) === tenant)
export const times = <A>(count: number, make: (index: number) => A) => Array.from({ length: count }, (_, i) => make(i))

export const keyOf = (value: string) => value.split("/")[1]

export const tenants = Effect.fnUntraced(function*(names: ReadonlyArray<string>, options?: TestBroker.Options) {
  const staged = yield* stage({ failoverDelay: 0, ...options })
  const { broker } = staged
  const topic = names.map((name) => Topic.make(name, { codec: Codec.string }))
  return {
    broker,
    consume: (options: Partial<Consumer.Options<string>> = {}) =>
      staged.consume({ topic, type: "keyShared", maxReceiveBytes: undefined, ...options }),
    send: (...values: ReadonlyArray<string>) => {
      for (const value of values) broker.publishRaw(tenantOf(value), { partitionKey: keyOf(value) }, value)
    },
    /** Sends one tenant's messages as one entry. */
    sendBatch: (values: ReadonlyArray<string>, to = tenantOf(values[0])) => {
      const body = batchBody(values, (i) => ({ partitionKey: keyOf(values[i]) }))
      broker.publishRaw(to, { numMessagesInBatch: values.length, partitionKey: keyOf(values[0]) }, body)
    },
    /** Sends one key's messages, in batches of 100. */
    pileUp: (name: string, count: number, to = name) => {
      for (let from = 0; from < count; from += 100) {
        const body = batchBody(times(100, (i) => `${name}/k/${from + i}`), () => ({ partitionKey: "k" }))
        broker.publishRaw(to, { numMessagesInBatch: 100, partitionKey: "k" }, body)
      }
    }
  }
})
