/**
 * The admin calls that create, change and delete a scalable topic. The broker checks less here than for a classic topic, so these do.
 */
import * as Effect from "effect/Effect"
import * as TopicName from "../TopicName.ts"
import type { Call, DeleteOptions, Topics } from "./admin.ts"
import { countOf } from "./amounts.ts"
import * as Answers from "./answers.ts"
import { isNotFound } from "./errors.ts"
import { layoutOf, obstacleOf } from "./layouts.ts"
import { onScalable, onTopic, type ScalableTarget } from "./names.ts"
import { checkDelete } from "./optionRules.ts"
import { conflict, invalid, type Rest } from "./rest.ts"
import { sumsOf } from "./scalableStats.ts"

export const isFound = (look: Call<unknown>): Call<boolean> =>
  Effect.catchIf(Effect.as(look, true), isNotFound, () => Effect.succeed(false))

export const createScalable = Effect.fnUntraced(
  function*(rest: Rest, topic: ScalableTarget, segments: number, hasClassic: Call<boolean>) {
    // Fail for a missing namespace, in which the broker would create the topic all the same.
    yield* rest.get(Answers.Names, `persistent/${topic.namespace}/partitioned`)
    if ((yield* hasClassic) && !(yield* isFound(layoutOf(rest, topic)))) {
      return yield* conflict(`${topic.classic.topic} exists, and its clients would not see this topic; migrate it`)
    }
    yield* rest.send("PUT", `${topic.route}?numInitialSegments=${segments}`)
  }
)

/** Without `force` a broker deletes the topic too, and goes on confirming the sends of its producers. So it is always forced. */
export const deleteScalable = Effect.fnUntraced(function*(rest: Rest, topic: ScalableTarget, options?: DeleteOptions) {
  if (!(yield* checkDelete(options)).force) {
    const { producers, subscriptions } = yield* sumsOf(rest, topic)
    if (producers.length > 0 || Object.values(subscriptions).some(Answers.hasConsumers)) {
      return yield* conflict("the topic has connected producers or consumers")
    }
  }
  yield* rest.send("DELETE", `${topic.route}?force=true`)
})

export const makeLayoutCalls = (rest: Rest): Pick<Topics, "layout" | "split" | "merge" | "migrate"> => {
  const change = (verb: "split" | "merge", topic: string, ids: ReadonlyArray<number>) =>
    onScalable(
      `topics.${verb}`,
      topic,
      Effect.fnUntraced(function*(target) {
        for (const id of ids) yield* countOf("a segment's id", id, 0)
        const obstacle = obstacleOf(yield* layoutOf(rest, target), ids)
        if (obstacle !== undefined) return yield* conflict(obstacle)
        yield* rest.send("POST", `${target.route}/${verb}/${ids.join("/")}`, undefined, { kind: "once" })
      })
    )

  const migrate = (options: DeleteOptions | undefined) => ({ route }: ScalableTarget) =>
    Effect.flatMap(
      checkDelete(options),
      ({ force }) => rest.send("POST", `${route}/migrate?force=${force}`, undefined, { kind: "once" })
    )

  return {
    layout: (topic) => onScalable("topics.layout", topic, (target) => layoutOf(rest, target)),
    split: (topic, segment) => change("split", topic, [segment]),
    merge: (topic, first, second) => change("merge", topic, [first, second]),
    migrate: (topic, options) =>
      onTopic(
        "topics.migrate",
        topic,
        ({ isPersistent, partition, topic }) =>
          isPersistent && partition < 0
            ? onScalable("topics.migrate", TopicName.scalableNameOf(topic), migrate(options))
            : invalid("only a whole persistent topic can be migrated"),
        migrate(options)
      )
  }
}
