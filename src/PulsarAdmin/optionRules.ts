/**
 * The rules and defaults of the admin client's options, and of its calls. `policies.ts` reads the policies.
 */
import { authRule } from "../Client/clusters/optionRules.ts"
import * as O from "../options/rules.ts"
import type { Call, DeleteOptions, Options, Subscriptions, Tenants, Topics } from "./admin.ts"

type OptionsOf<F extends (...args: never) => unknown> = NonNullable<
  Required<Parameters<F>> extends [...infer _, infer Last] ? Last : never
>

const checker = <A>(table: O.Rule<A | undefined>) => (given: unknown): Call<A> =>
  O.check(table, given, { operation: "admin" })

export const checkClient = checker(
  O.struct<Options>()({
    adminUrl: O.parsedElsewhere<string>(),
    auth: authRule,
    operationTimeout: O.withDefault(O.positiveDuration, "30 seconds"),
    maxRetries: O.withDefault(O.number(0), Infinity)
  })
)

export const checkDelete = checker(O.struct<DeleteOptions>()({ force: O.withDefault(O.flag, false) }))

export const checkNewTenant = checker(
  O.struct<OptionsOf<Tenants["create"]>>()({
    adminRoles: O.withDefault(O.listOf(O.name), []),
    allowedClusters: O.listOf(O.name)
  })
)

export const checkNewTopic = checker(
  O.struct<OptionsOf<Topics["create"]>>()({
    partitions: O.withDefault(O.integer(0, 2 ** 31 - 1), 0),
    segments: O.integer(1, 65_536)
  })
)

export const checkStats = checker(O.struct<OptionsOf<Topics["stats"]>>()({ oldestInBacklog: O.flag }))

type NewSubscription = OptionsOf<Subscriptions["create"]>

export const checkNewSubscription = checker(
  O.struct<NewSubscription>()({ at: O.parsedElsewhere<NewSubscription["at"]>() })
)

type Counting = OptionsOf<Subscriptions["countMessages"]>

export const checkCounting = checker(
  O.struct<Counting>()({
    from: O.shaped<NonNullable<Counting["from"]>>("a message id", (id) => typeof id.entryId === "bigint")
  })
)
