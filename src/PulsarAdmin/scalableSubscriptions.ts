/**
 * The admin calls on the subscriptions of a scalable topic. A broker confirms each of them for a missing subscription too, so these
 * look first.
 */
import * as Effect from "effect/Effect"
import type { Keeper } from "../Client/adminServices.ts"
import type { Call } from "./admin.ts"
import { hasConsumers, type ScalableStats } from "./answers.ts"
import { orNotFound } from "./layouts.ts"
import { onScalable, type ScalableTarget, segmentOf } from "./names.ts"
import { conflict, invalid, noSubscription, type Rest } from "./rest.ts"
import { sumsOf } from "./scalableStats.ts"

/** A broker decodes the name once more for the segments than for the controller, so the two would disagree on it. */
export const isUnfitName = (subscription: string): boolean => /[%/]/.test(subscription)

const pathOf = ({ route }: ScalableTarget, name: string): Call<string> =>
  Effect.flatMap(segmentOf("subscription", name), (encoded) =>
    isUnfitName(name)
      ? invalid("on a scalable topic, the admin API can't name a subscription with % or / in its name")
      : Effect.succeed(`${route}/subscriptions/${encoded}`))

const hasSealed = ({ layout }: ScalableStats): boolean =>
  Object.values(layout.segments).some(({ state }) => state !== "ACTIVE")

export const makeKeeper = (rest: Rest): Keeper => {
  const on = (verb: string, topic: string, name: string, call: (path: string, target: ScalableTarget) => Call) =>
    onScalable(`subscriptions.${verb}`, topic, (it) => Effect.flatMap(pathOf(it, name), (path) => call(path, it)))
  return {
    keep: (topic, name, type) =>
      on("create", topic, name, (path, target) => orNotFound(rest, target, rest.send("PUT", `${path}?type=${type}`))),
    forget: (topic, name) => on("delete", topic, name, (path) => rest.send("DELETE", path))
  }
}

export const makeScalableSubscriptions = (rest: Rest) => {
  const find = Effect.fnUntraced(function*(topic: ScalableTarget, name: string) {
    const path = yield* pathOf(topic, name)
    const sums = yield* sumsOf(rest, topic)
    return { path, sums, own: Object.hasOwn(sums.subscriptions, name) ? sums.subscriptions[name] : undefined }
  })
  const existing = (topic: ScalableTarget, name: string) =>
    Effect.flatMap(
      find(topic, name),
      ({ own, ...found }) => own === undefined ? noSubscription(name) : Effect.succeed({ ...found, own })
    )

  return {
    list: (topic: ScalableTarget) => Effect.map(sumsOf(rest, topic), ({ subscriptions }) => Object.keys(subscriptions)),
    /**
     * The broker begins at the start of each active segment. "latest" takes a second request, which drops messages if another client
     * has created the subscription in between. So it is not the default.
     */
    create: Effect.fnUntraced(function*(topic: ScalableTarget, name: string, at: "earliest" | "latest" | undefined) {
      const { own, path, sums } = yield* find(topic, name)
      if (own === undefined && at === "earliest" && hasSealed(sums)) {
        return yield* conflict(
          "the admin API can't subscribe to sealed segments; first start a consumer at the earliest position"
        )
      }
      yield* rest.send("PUT", `${path}?type=${own?.type === "STREAM" ? "STREAM" : "QUEUE"}`)
      if (own === undefined && at === "latest") yield* rest.send("POST", `${path}/skip-all`)
    }),
    /** With connected consumers a broker confirms the deletion, but only stops protecting the subscription. */
    delete: Effect.fnUntraced(function*(topic: ScalableTarget, name: string) {
      const { own, path } = yield* existing(topic, name)
      if (hasConsumers(own)) {
        return yield* conflict("the subscription has consumers, and a scalable topic can't disconnect them; stop them")
      }
      yield* rest.send("DELETE", path)
    }),
    skipAll: (topic: ScalableTarget, name: string) =>
      Effect.flatMap(existing(topic, name), ({ path }) => rest.send("POST", `${path}/skip-all`)),
    seek: Effect.fnUntraced(function*(topic: ScalableTarget, name: string, millis: number) {
      const { own, path, sums } = yield* existing(topic, name)
      if (hasSealed(sums) && (hasConsumers(own) || (own.type === "STREAM" && own.consumers.length > 0))) {
        return yield* conflict("running consumers never return to a sealed segment that they have finished; stop them")
      }
      yield* rest.send("POST", `${path}/seek?timestamp=${millis}`)
    })
  }
}
