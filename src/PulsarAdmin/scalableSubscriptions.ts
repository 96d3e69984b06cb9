/**
 * The admin calls on the subscriptions of a scalable topic.
 */
import * as Effect from "effect/Effect"
import type { Keeper } from "../Client/subscriptionKeeper.ts"
import type { Call } from "./admin.ts"
import { onScalable, type ScalableTarget, segmentOf } from "./names.ts"
import { invalid, type Rest } from "./rest.ts"

/** A broker decodes the name once more for the segments than for the controller, so the two would disagree on it. */
const pathOf = ({ route }: ScalableTarget, name: string): Call<string> =>
  Effect.flatMap(segmentOf("subscription", name), (encoded) =>
    /[%/]/.test(name)
      ? invalid("on a scalable topic, the admin API can't name a subscription with % or / in its name")
      : Effect.succeed(`${route}/subscriptions/${encoded}`))

export const makeKeeper = (rest: Rest): Keeper => ({
  keep: (topic, name, type) =>
    onScalable(
      "subscriptions.create",
      topic,
      (target) => Effect.flatMap(pathOf(target, name), (path) => rest.send("PUT", `${path}?type=${type}`))
    ),
  forget: (topic, name) =>
    onScalable(
      "subscriptions.delete",
      topic,
      (target) => Effect.flatMap(pathOf(target, name), (path) => rest.send("DELETE", path))
    )
})
