/**
 * The inspector's route: the page, and with `?json` its data. One path serves both, so the page works behind any prefix.
 */
import * as Effect from "effect/Effect"
import * as HttpRouter from "effect/http/HttpRouter"
import * as HttpServerResponse from "effect/http/HttpServerResponse"
import type * as Layer from "effect/Layer"
import * as O from "../options/rules.ts"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import { SurveyMillis } from "../PulsarAdmin/backlog/survey.ts"
import { countConsumers } from "../PulsarAdmin/clients.ts"
import type { PulsarClient } from "../PulsarClient.ts"
import { contentSecurityPolicy, page } from "./page.ts"
import { snapshot } from "./snapshot.ts"

/**
 * The options of the inspector page.
 *
 * @category models
 */
export interface Options {
  /** The path at which the page is served. Default `/pulsar`. */
  readonly path?: `/${string}` | undefined
  /**
   * Topics whose broker statistics the page also shows, with all their subscriptions and clients. Needs `PulsarAdmin`.
   * Default none.
   */
  readonly topics?: ReadonlyArray<string> | undefined
}

const rules = O.struct<Options>()({
  path: O.withDefault(O.routePath, "/pulsar"),
  topics: O.withDefault(O.listOf(O.text), [])
})

const headers = {
  "cache-control": "no-store",
  "x-content-type-options": "nosniff",
  "content-security-policy": contentSecurityPolicy
}

/**
 * Builds the broker's view of a topic. It picks fields explicitly, because the statistics include other clients'
 * properties.
 */
const brokerViewOf = (name: string) =>
  PulsarAdmin.diagnose(name).pipe(
    Effect.provideService(SurveyMillis, 500),
    Effect.timeoutOrElse({
      duration: "3 seconds",
      orElse: () => Effect.fail({ message: "the admin API does not answer" })
    }),
    Effect.match({
      onFailure: ({ message }) => ({ topic: name, problems: [message], producers: [], subscriptions: [] }),
      onSuccess: ({ findings, stats, topic }) => ({
        topic,
        problems: findings.map(({ message, subscription }) =>
          subscription === undefined ? message : `${subscription}: ${message}`
        ),
        producers: (stats?.publishers ?? []).map((one) => ({
          name: one.producerName,
          address: one.address,
          rate: one.msgRateIn
        })),
        subscriptions: Object.entries(stats?.subscriptions ?? {}).map((
          [name, { consumers, msgBacklog, msgRateOut, type, unackedMessages }]
        ) => ({
          name,
          type,
          backlog: msgBacklog,
          consumers: countConsumers(stats!, name),
          rate: msgRateOut,
          permits: consumers.reduce((sum, { availablePermits }) => sum + availablePermits, 0),
          unacknowledged: type.endsWith("Shared") ? unackedMessages : null
        }))
      })
    })
  )

type Needs = PulsarClient | PulsarAdmin.PulsarAdmin

export const routes = (
  options: Options
): Layer.Layer<never, never, HttpRouter.HttpRouter | Needs> =>
  HttpRouter.use(Effect.fnUntraced(function*(router) {
    const { path, topics } = yield* Effect.orDie(O.check(rules, options, { operation: "Inspector" }))
    const context = yield* Effect.context<Needs>()
    // Cache the broker's statistics, so that many open inspector pages don't multiply the requests to the broker.
    const brokerViews = yield* Effect.cachedWithTTL(
      Effect.forEach(topics, brokerViewOf, { concurrency: 8 }),
      "2 seconds"
    )
    const data = Effect.provideContext(
      Effect.zipWith(
        brokerViews,
        snapshot,
        (topics, own) => HttpServerResponse.jsonUnsafe({ ...own, topics }, { headers })
      ),
      context
    )
    const html = Effect.succeed(HttpServerResponse.text(page, { headers, contentType: "text/html; charset=utf-8" }))
    yield* router.add("GET", path, ({ url }) => /[?&]json(=|&|$)/.test(url) ? data : html)
  }))
