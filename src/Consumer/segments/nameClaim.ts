/**
 * Lets a Key_Shared consumer that returns under its name take over its dead predecessor's share, which the controller would keep for a
 * minute.
 *
 * Pulsar 5.0.1 takes two live consumers of one name for one member, and tells only one of them its segments. So a consumer uses its name
 * only while it holds a claim: an Exclusive, non-durable subscription on the first active segment, which the broker frees with a dead
 * connection. Even if two hold a name for a moment, the broker gives each key to one of them.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import { createHash } from "node:crypto"
import { orUnknown } from "../../Client/inquiry/answer.ts"
import { subscribeTemporarily } from "../../Client/inquiry/temporarySubscription.ts"
import type { LayoutWatch } from "../../Client/segments/layoutWatch.ts"
import { type Member, uniqueName } from "../../Client/segments/membership.ts"
import type { Internals } from "../../PulsarClient.ts"

type Claimant = Pick<Member, "name" | "subscription">

/** These take two minutes, in which a broker notices any dead connection. The holder is alive then. */
const mostRefusals = 30

/** Takes the claim, and holds it until it is lost or its segment is sealed. */
const hold = Effect.fnUntraced(
  function*(layout: LayoutWatch, { name, subscription }: Claimant, client: Internals, onHeld: () => void) {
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
      { purpose: "name", id: createHash("sha256").update(name).digest("hex").slice(0, 16) },
      { onLost: () => over.openUnsafe() }
    )
    onHeld()
    // The claim reads nothing, so its backlog would grow until it raised an alarm. A segment's last id can be outdated, but a new
    // subscription begins at the real end.
    const skip = subscribeTemporarily(asker, { purpose: "end" }).pipe(
      Effect.flatMap((atEnd) => atEnd.last),
      Effect.map(({ mark }) => mark && claim.acknowledgeUpTo(mark)),
      Effect.scoped
    )
    yield* Effect.raceFirst(over.await, Effect.forever(Effect.delay(Effect.ignore(skip), "15 seconds")))
  },
  Effect.scoped
)

/** Tells `rename` which name the member may use, until the scope closes. It waits briefly for the broker's first answer. */
export const claimName = Effect.fnUntraced(
  function*(layout: LayoutWatch, claimant: Claimant, client: Internals, rename: (name: string) => void) {
    const spareName = uniqueName(claimant.name)
    const answered = Latch.makeUnsafe()
    let [failures, refusals] = [0, 0]
    const onHeld = () => {
      failures = refusals = 0
      rename(claimant.name)
      answered.openUnsafe()
    }
    rename(spareName)
    yield* Effect.forkScoped(Effect.gen(function*() {
      while (refusals < mostRefusals && layout.error === undefined) {
        const unknown = yield* Effect.catch(hold(layout, claimant, client, onHeld), Effect.succeed)
        const isTaken = unknown && unknown.error.reason._tag === "BusyError"
        if (isTaken) rename(spareName)
        if (isTaken || (unknown && unknown.isFinal)) refusals++
        answered.openUnsafe()
        yield* Effect.sleep(Math.min(5000, 100 * 2 ** failures++))
      }
    }))
    yield* Effect.timeoutOption(answered.await, Duration.times(client.operationTimeout, 0.25))
  }
)
