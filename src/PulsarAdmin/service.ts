/**
 * The admin client, put together from its parts, with the calls on clusters, tenants and namespaces.
 */
import * as Effect from "effect/Effect"
import * as HttpClient from "effect/http/HttpClient"
import { withInspection } from "../internal/withInspection.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { Clusters, DeleteOptions, Namespaces, Options, Service, Tenants } from "./admin.ts"
import * as Answers from "./answers.ts"
import { isCompacted } from "./compaction.ts"
import { isKept, messageTtl, subscriptionExpiry } from "./keeping.ts"
import { named, onName, onNamespace, requireUnpadded, segmentOf } from "./names.ts"
import { checkDelete, checkNewTenant } from "./optionRules.ts"
import * as Policies from "./policies.ts"
import { contentOf, makeRest, type Rest } from "./rest.ts"
import { makeKeeper } from "./scalableSubscriptions.ts"
import { makeSchemas } from "./schemas.ts"
import { makeStallCure } from "./stallCure.ts"
import { makeSubscriptions } from "./subscriptions.ts"
import { makeTopics } from "./topics.ts"

const list = (rest: Rest, path: string) => Effect.map(rest.get(Answers.Names, path), (names) => names.toSorted())

const remove = (rest: Rest, path: string, options: DeleteOptions | undefined) =>
  Effect.flatMap(checkDelete(options), ({ force }) => rest.send("DELETE", `${path}?force=${force}`))

const makeClusters = (rest: Rest): Clusters => ({
  list: named("clusters.list", list(rest, "clusters")),
  get: (cluster) => onName("clusters.get", cluster, (name) => rest.get(Answers.Cluster, `clusters/${name}`)),
  create: (cluster, addresses) =>
    onName(
      "clusters.create",
      cluster,
      (name) => Effect.andThen(requireUnpadded(cluster), rest.send("PUT", `clusters/${name}`, addresses))
    ),
  delete: (cluster) => onName("clusters.delete", cluster, (name) => rest.send("DELETE", `clusters/${name}`))
})

const makeTenants = (rest: Rest): Tenants => ({
  list: named("tenants.list", list(rest, "tenants")),
  get: (tenant) => onName("tenants.get", tenant, (name) => rest.get(Answers.Tenant, `tenants/${name}`)),
  create: (tenant, options) =>
    onName(
      "tenants.create",
      tenant,
      Effect.fnUntraced(function*(name) {
        yield* requireUnpadded(tenant)
        const { adminRoles, ...given } = yield* checkNewTenant(options)
        const allowedClusters = given.allowedClusters ?? (yield* list(rest, "clusters"))
        yield* rest.send("PUT", `tenants/${name}`, { adminRoles, allowedClusters })
      })
    ),
  delete: (tenant, options) => onName("tenants.delete", tenant, (name) => remove(rest, `tenants/${name}`, options))
})

const makeNamespaces = (rest: Rest): Namespaces => {
  const on: typeof onNamespace = (verb, namespace, call) =>
    onNamespace(`namespaces.${verb}`, namespace, (path) => call(`namespaces/${path}`))
  const permit = (method: "POST" | "DELETE", role: string, actions?: ReadonlyArray<string>) => (path: string) =>
    Effect.flatMap(segmentOf("role", role), (role) => rest.send(method, `${path}/permissions/${role}`, actions))
  return {
    list: (tenant) => onName("namespaces.list", tenant, (name) => list(rest, `namespaces/${name}`)),
    create: (namespace, policies = {}) =>
      on(
        "create",
        namespace,
        (path) =>
          requireUnpadded(namespace).pipe(
            Effect.andThen(Policies.checkChanges("namespace", policies)),
            Effect.tap(() => rest.send("PUT", path))
          )
      ).pipe(Effect.flatMap((checked) =>
        onNamespace(
          "namespaces.create has made the namespace, but not all policies of",
          namespace,
          (path) => Policies.changeNamespace(rest, `namespaces/${path}`, checked)
        )
      )),
    delete: (namespace, options) => on("delete", namespace, (path) => remove(rest, path, options)),
    unload: (namespace) => on("unload", namespace, (path) => rest.send("PUT", `${path}/unload`)),
    policies: (namespace) => on("policies", namespace, (path) => Policies.readOfNamespace(rest, path)),
    setPolicies: (namespace, changes) =>
      on(
        "setPolicies",
        namespace,
        Effect.fnUntraced(function*(path) {
          yield* Policies.changeNamespace(rest, path, yield* Policies.checkChanges("namespace", changes))
        })
      ),
    grant: (namespace, role, actions) =>
      on("grant", namespace, (path) => Effect.andThen(requireUnpadded(role), permit("POST", role, actions)(path))),
    revoke: (namespace, role) => on("revoke", namespace, permit("DELETE", role))
  }
}

export const makeService = Effect.fnUntraced(function*(
  options: Options
): Effect.fn.Return<Service, PulsarError, HttpClient.HttpClient> {
  const rest = yield* makeRest(options, yield* HttpClient.HttpClient)
  const { adminUrl } = options
  const topics = makeTopics(rest)
  return withInspection<Service>({
    adminUrl,
    clusters: makeClusters(rest),
    tenants: makeTenants(rest),
    namespaces: makeNamespaces(rest),
    topics,
    subscriptions: makeSubscriptions(rest),
    schemas: makeSchemas(rest),
    keeper: makeKeeper(rest),
    stallCure: makeStallCure(rest, topics),
    isCompacted: isCompacted(rest),
    isKept: isKept(topics),
    messageTtl: messageTtl(rest),
    subscriptionExpiry: subscriptionExpiry(rest, topics),
    request: (method, path, body) =>
      named(
        `${method} ${path}`,
        Effect.map(rest.exchange(method, path, body, { kind: method === "POST" ? "once" : undefined }), contentOf)
      )
  }, () => ({ _id: "PulsarAdmin", adminUrl }))
})
