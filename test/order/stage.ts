/** What a history needs of its broker. */
import type { Effect } from "effect"
import type { PulsarAdmin } from "../../src/PulsarAdmin.ts"
import type { Broker } from "../conformance/broker.ts"

/** The names of a history's topics. */
export const topicsOf = (first: string, count: number) =>
  Array.from({ length: count }, (_, i) => i === 0 ? first : `${first}-tenant${i}`)

export interface Stage
  extends Pick<Broker, "serviceUrl" | "createPartitionedTopic" | "backlog" | "consumers" | "unload">
{
  /** The full name of a topic that no other history uses. */
  readonly topic: string
  readonly admin: PulsarAdmin
  /** Refuses the producers of a topic, until the result is called. */
  readonly refuseProducers?: (topic: string) => () => void
  /** Kills the broker and starts it again. `pick` may choose how much it forgets. */
  readonly crash: (pick: number) => Effect.Effect<void>
}
