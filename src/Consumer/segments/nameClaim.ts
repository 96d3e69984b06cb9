/**
 * Lets a Key_Shared consumer that returns under its name take over its dead predecessor's share, which the controller would keep for a
 * minute.
 *
 * Pulsar 5.0.1 takes two live consumers of one name for one member, and tells only one of them its segments. So a consumer uses its name
 * only while it holds a claim: an Exclusive, non-durable subscription on the first active segment, which the broker frees with a dead
 * connection. Even if two hold a name for a moment, the broker gives each key to one of them. The claim can go when all supported
 * controllers tell such consumers apart.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import { isTopicFull } from "../../Client/connection/serverError.ts"
import { orUnknown } from "../../Client/inquiry/answer.ts"
import { claimOf, subscribeTemporarily } from "../../Client/inquiry/temporarySubscription.ts"
import { checkMillis } from "../../Client/inquiry/topicLimits.ts"
import type { LayoutWatch } from "../../Client/segments/layoutWatch.ts"
import { type Member, uniqueName } from "../../Client/segments/membership.ts"
import type { Internals } from "../../PulsarClient.ts"

type Claimant = Pick<Member, "name" | "subscription">

/** The first 30 tries take two minutes, in which a broker notices any dead connection. After them, the holder is alive. */
const pauseMillis = (failures: number) => failures < 30 ? Math.min(5000, 100 * 2 ** failures) : 20_000

/** Takes the claim, and holds it until it is lost or its segment is sealed. */
const hold = Effect.fnUntraced(
  function*(
    layout: LayoutWatch,
    { name, subscription }: Claimant,
    client: Internals,
    full: Latch.Latch,
    onHeld: () => void
  ) {
    const [{ topic }] = layout.current.active
    const over = Latch.makeUnsafe()
    const forget = layout.listen(({ active }) => active[0].topic !== topic && over.openUnsafe())
    yield* Effect.addFinalizer(() => Effect.sync(forget))
    const connection = yield* orUnknown(
      Effect.flatMap(client.lookup.broker(topic), (target) => client.pool.get(target))
    )
    const asker = { connection, topic, subscription, nextConsumerId: client.nextConsumerId }
    const claim = yield* subscribeTemporarily(
      asker,
      claimOf(name),
      { onLost: () => over.openUnsafe() }
    )
    onHeld()
    // The claim reads nothing, so its backlog would grow until it raised an alarm. A segment's last id can be outdated, but a new
    // subscription begins at the real end.
    const skip = subscribeTemporarily(asker, claimOf(uniqueName(name))).pipe(
      Effect.flatMap((atEnd) => atEnd.last),
      Effect.map(({ mark }) => mark && claim.acknowledgeUpTo(mark)),
      Effect.scoped,
      Effect.catch(({ error }) => isTopicFull(error) ? full.open : Effect.void)
    )
    yield* Effect.raceFirst(over.await, Effect.forever(Effect.delay(skip, checkMillis)))
  },
  Effect.scoped
)

/**
 * Tells `rename` which name the member may use, until the scope closes. It waits briefly for the broker's first answer. The claim counts
 * towards a topic's limit of consumers, so it ends when `full` opens.
 */
export const claimName = Effect.fnUntraced(
  function*(
    layout: LayoutWatch,
    claimant: Claimant,
    client: Internals,
    rename: (name: string) => void,
    full: Latch.Latch
  ) {
    const spareName = uniqueName(claimant.name)
    const answered = Latch.makeUnsafe()
    let failures = 0
    const onHeld = () => {
      failures = 0
      rename(claimant.name)
      answered.openUnsafe()
    }
    const keepClaiming = Effect.gen(function*() {
      while (layout.error === undefined) {
        yield* Effect.catch(
          hold(layout, claimant, client, full, onHeld),
          ({ error }) => Effect.sync(() => error.reason._tag === "BusyError" && rename(spareName))
        )
        answered.openUnsafe()
        yield* Effect.sleep(pauseMillis(failures++))
      }
    })
    rename(spareName)
    yield* Effect.forkScoped(Effect.raceFirst(keepClaiming, Effect.map(full.await, () => rename(spareName))))
    yield* Effect.timeoutOption(answered.await, Duration.times(client.operationTimeout, 0.25))
  }
)
