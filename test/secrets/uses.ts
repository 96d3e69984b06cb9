/**
 * A use of each public function that takes a secret: with the right form of the secret, and with the mistakes that plain JavaScript
 * allows.
 */
import { Config, Context, Effect, type FileSystem, Layer, Redacted, type Scope, Stream } from "effect"
import type { HttpClient } from "effect/http"
import { createPublicKey } from "node:crypto"
import {
  Auth,
  ClaimCheckStore,
  Clusters,
  Codec,
  Consumer,
  Encryption,
  Inspector,
  Producer,
  PulsarAdmin,
  PulsarClient,
  Reader,
  TableView,
  Topic,
  Transport
} from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import * as S3ClaimStore from "../../src/S3ClaimStore.ts"
import { startTestBroker } from "../../src/testing/promises.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { secret, type World } from "./world.ts"

type Use<A = unknown, R = never> = Effect.Effect<
  A,
  unknown,
  Scope.Scope | Transport.Transport | HttpClient.HttpClient | FileSystem.FileSystem | R
>

const topic = Topic.make("plain", { codec: Codec.string })
const encrypted = Topic.make("encrypted", { codec: Codec.string })
const Resource = Context.Service<any>("Resource")
const redacted = Redacted.make(secret)
/** The secret in forms that the types forbid. */
const mistaken = [secret, Buffer.from(secret), { secret }] as Array<never>
const jwt = `eyJ${secret}`

/** For each function: the names of its secrets that the use covers, and the use. */
export const usesIn = (
  { broker, cert, fileOf, key, refusing, run, see, tlsWeb, web }: World
): Readonly<Record<string, readonly [secrets: string, use: Use]>> => {
  /** The first input must work, which shows that the secret was really used. The others may fail. */
  const each = <A, R>([first, ...others]: ReadonlyArray<A>, use: (input: A) => Effect.Effect<unknown, unknown, R>) => {
    const once = (input: A) => run(Effect.scoped(Effect.suspend(() => Effect.asVoid(use(input)))))
    return Effect.andThen(once(first), Effect.forEach(others, (input) => Effect.exit(once(input))))
  }
  const built = <I, S, E, R>(service: Context.Key<I, S>, layer: Layer.Layer<NoInfer<I>, E, R>) =>
    Effect.map(Layer.build(see(layer)), (context) => Context.get(context, service))

  const { serviceUrl } = broker
  const auth = Auth.token(redacted)
  const withLogin = (url: string) => url.replace("//", `//me:${secret}@`)
  const keyTexts = [key, key.slice(0, 150), secret]
  const plainTls = [...keyTexts.map((key) => ({ ca: cert, cert, key })), { ca: key, cert: key, key: cert }]
  const tlses = [
    ...plainTls.map((tls) => ({ ...tls, key: Redacted.make(tls.key) })),
    plainTls[0] as never,
    key as never
  ]
  const secure = { serviceUrl: broker.tlsServiceUrl!, auth, tls: tlses[0] }
  const serviceUrls = [serviceUrl, refusing.serviceUrl, web, `${web}/page`, withLogin(serviceUrl)]
  const adminUrls = [broker.adminUrl!, web, `${web}/page`, `${web}/cut`, withLogin(web)]
  const issuersAt = (url: string) =>
    [`${url}/token`, url, `${url}/page`, `${url}/cut`, withLogin(url)]
      .map((tokenEndpoint) => ({ issuerUrl: url, tokenEndpoint, clientId: "me" }))
  const issuers = issuersAt(web)
  const keyJson = JSON.stringify({ client_id: "me", client_secret: secret })
  const keyFiles = [
    fileOf(keyJson),
    keyJson,
    keyJson.slice(0, -1),
    btoa(keyJson),
    `data:application/json;base64,${btoa(keyJson)}`
  ]
  const keyFileOptions = { tokenEndpoint: `${web}/token` }

  const useClient = Effect.fnUntraced(function*(make: Use<PulsarClient.PulsarClient>) {
    const client = yield* run(make)
    yield* run(Producer.make({ topic, tracing: true })).pipe(
      Effect.flatMap((producer) => run(producer.send("text"))),
      Effect.andThen(run(Inspector.snapshot)),
      Effect.provideService(PulsarClient.PulsarClient, client)
    )
  })
  const useAdmin = (make: Use<PulsarAdmin.PulsarAdmin>) =>
    Effect.flatMap(run(make), (admin) => run(admin.topics.list("public/default")))
  const load = (auth: Auth.Auth) => run(see(auth).data)
  const useAuth = (auth: Auth.Auth) =>
    Effect.all([
      load(auth),
      each(serviceUrls, (serviceUrl) => useClient(PulsarClient.make({ serviceUrl, auth }))),
      each(adminUrls, (adminUrl) => useAdmin(PulsarAdmin.make({ adminUrl, auth, maxRetries: 0 })))
    ])
  const clients = (make: (options: PulsarClient.Options) => Use<PulsarClient.PulsarClient>) =>
    each([
      ...tlses.map((tls) => ({ ...secure, tls })),
      ...serviceUrls.map((serviceUrl) => ({ serviceUrl, auth })),
      ...mistaken.map((auth) => ({ serviceUrl, auth }))
    ], (options) => useClient(make(options)))
  const admins = (make: (options: PulsarAdmin.Options) => Use<PulsarAdmin.PulsarAdmin>) =>
    each(
      [...adminUrls.map((adminUrl) => ({ adminUrl, auth })), ...mistaken.map((auth) => ({ adminUrl: web, auth }))],
      (options) => useAdmin(make({ ...options, maxRetries: 0 }))
    )
  /** `Config.succeed` would print its value. */
  const configOf = <A>(value: A) => Config.map(Config.succeed(0), () => value)

  const publicKeys = { k: createPublicKey(key).export({ format: "pem", type: "spki" }).toString() }
  const withClient = Effect.provide(PulsarClient.layer({ serviceUrl, auth, tracing: true }))
  const sendEncrypted = withClient(Effect.scoped(Effect.flatMap(
    Producer.make({ topic: encrypted, encryption: { keyNames: ["k"], keys: Encryption.fromPem({ publicKeys }) } }),
    (producer) => producer.send("text", { key: "k" })
  )))
  const decrypting = <Keys>(keys: Keys) => ({ topic: encrypted, encryption: { keys, onFailure: "consume" as const } })
  const subscribing = { subscription: "s", initialPosition: "earliest" } as const
  const reading = { start: "earliest" } as const
  const receivers = (
    make: (
      options: ReturnType<typeof decrypting<Encryption.PrivateKeys>>
    ) => Use<Consumer.Consumer<string> | Reader.Reader<string> | TableView.TableView<string>, PulsarClient.PulsarClient>
  ) =>
    Effect.andThen(
      sendEncrypted,
      withClient(each(
        [...keyTexts.map((k) => Encryption.fromPem({ privateKeys: { k: Redacted.make(k) } })), ...mistaken],
        (keys) =>
          Effect.flatMap(
            run(make(decrypting(keys))),
            (it) => run<unknown, unknown, never>("entries" in it ? it.entries : Stream.runHead(it.deliveries))
          )
      ))
    )

  const stores = (make: (options: S3ClaimStore.Options) => Use<ClaimCheckStore.Store>) =>
    each(
      [redacted, `${secret}\n`, ...mistaken],
      (given) =>
        each([`${web}/bucket`, withLogin(web)], (bucketUrl) =>
          Effect.flatMap(
            run(make({
              bucketUrl,
              credentials: { accessKeyId: "me", secretAccessKey: given, sessionToken: given },
              headers: { "x-amz-server-side-encryption-customer-key": given }
            })),
            (store) =>
              Effect.all([Effect.flip(run(store.get("k"))), Effect.flip(run(store.put("k", Uint8Array.of(1))))])
          ))
    )

  const promised = (call: () => unknown) => run(Effect.promise(async () => call()))
  const withPromises = (
    options: Promises.ClientOptions,
    use: (client: Promises.Client) => Promise<unknown> = (client) => client.createProducer({ topic })
  ) =>
    promised(async () => {
      await using client = see(new Promises.Client({ ...options, logger: see, logLevel: "debug", onEvent: see }))
      see([await use(client), client, await client.metrics()])
    })
  const usePlainAuth = (auth: Promises.Auth.Auth) =>
    each([serviceUrl, refusing.serviceUrl], (serviceUrl) => withPromises({ serviceUrl, auth: see(auth) }))
  const plainClusters = plainTls.map((tls) => ({ ...secure, auth: Promises.Auth.token(secret), tls }))
  const plainAdmins = [
    ...adminUrls.map((adminUrl) => ({ adminUrl, auth: Promises.Auth.token(secret) })),
    ...mistaken.map((auth) => ({ adminUrl: web, auth })),
    ...plainTls.map((tls) => ({ adminUrl: tlsWeb, tls }))
  ].map((options) => ({ ...options, maxRetries: 0 }))
  const plainReceivers = (
    make: (
      client: Promises.Client,
      options: ReturnType<typeof decrypting<Promises.Encryption.PrivateKeys>>
    ) => Promise<Promises.Consumer<string> | Promises.Reader<string> | Promises.TableView<string>>
  ) =>
    Effect.andThen(
      sendEncrypted,
      each(keyTexts, (text) =>
        withPromises({ serviceUrl }, async (client) => {
          const it = see(
            await make(
              client,
              decrypting({ privateKey: () => text })
            )
          )
          if ("entries" in it) return it.entries()
          for await (const delivery of it.deliveries()) return delivery
          return undefined
        }))
    )

  const brokerOptions = keyTexts.map((key) => ({ token: secret, tls: { cert, key } }))
  const setToken = Effect.map(TestBroker.make(), (own) => see([own.setToken(secret), own]))
  const startPlainBroker = each(brokerOptions, (options) =>
    promised(async () => {
      await using own = see(await startTestBroker(options))
      see([own.setToken(secret), own])
    }))

  return {
    "Auth.token": [
      "secret",
      Effect.all([
        useAuth(auth),
        each([Effect.succeed(redacted), ...mistaken], (given) => load(Auth.token(given))),
        Effect.exit(useAuth(Auth.token(Redacted.make(`${secret}\u0001ü`))))
      ])
    ],
    "Auth.tokenFile": ["", each([fileOf(secret), jwt], (path) => Effect.flatMap(run(Auth.tokenFile(path)), load))],
    "Auth.basic": [
      "password",
      Effect.all([useAuth(Auth.basic("me", redacted)), each(mistaken, (given) => load(Auth.basic("me", given)))])
    ],
    "Auth.oauth2": [
      "clientSecret",
      each(
        [redacted, ...mistaken],
        (clientSecret) => each(issuers, (issuer) => Effect.flatMap(run(Auth.oauth2({ ...issuer, clientSecret })), load))
      )
    ],
    "Auth.oauth2KeyFile": [
      "args",
      each(
        [...keyFiles, Redacted.make(keyJson)],
        (file) => Effect.flatMap(run(Auth.oauth2KeyFile(file, keyFileOptions)), load)
      )
    ],
    "Auth.oauth2Certificate": [
      "key tls",
      each(
        tlses,
        (tls) =>
          each(issuersAt(tlsWeb), (issuer) => Effect.flatMap(run(Auth.oauth2Certificate({ ...issuer, tls })), load))
      )
    ],
    "Transport.tlsFiles": [
      "",
      each([fileOf(key), key, btoa(key)], (key) => Effect.flatMap(run(Transport.tlsFiles({ key })), run))
    ],

    "PulsarClient.make": ["auth data key tls", clients(PulsarClient.make)],
    "PulsarClient.layer": [
      "auth data key tls",
      clients((options) => built(PulsarClient.PulsarClient, PulsarClient.layer(options)))
    ],
    "PulsarClient.layerConfig": [
      "auth data key tls",
      clients((options) => built(PulsarClient.PulsarClient, PulsarClient.layerConfig(configOf(options))))
    ],
    "PulsarClient.PulsarClient.switchTo": [
      "auth data key tls",
      clients((to) => Effect.tap(PulsarClient.make({ serviceUrl }), (client) => run(client.switchTo(to))))
    ],
    "Clusters.failover": [
      "auth data key tls",
      Effect.suspend(() =>
        useClient(PulsarClient.make({ clusters: see(Clusters.failover([secure, { serviceUrl, auth }])) }))
      )
    ],
    "Clusters.poll": [
      "auth data key tls",
      clients((cluster) => PulsarClient.make({ clusters: see(Clusters.poll(Effect.sync(() => cluster))) }))
    ],

    "PulsarAdmin.make": ["auth data", admins(PulsarAdmin.make)],
    "PulsarAdmin.layer": ["auth data", admins((options) => built(PulsarAdmin.PulsarAdmin, PulsarAdmin.layer(options)))],
    "PulsarAdmin.layerConfig": [
      "auth data",
      admins((options) => built(PulsarAdmin.PulsarAdmin, PulsarAdmin.layerConfig(configOf(options))))
    ],
    "PulsarAdmin.layerHttpClient": [
      "key tls",
      each(tlses, (tls) =>
        Effect.provide(
          Effect.flip(useAdmin(PulsarAdmin.make({ adminUrl: tlsWeb, auth, maxRetries: 0 }))),
          see(PulsarAdmin.layerHttpClient({ tls }))
        ))
    ],

    "Encryption.fromPem": [
      "privateKeys",
      each(
        [Redacted.make(key), ...mistaken],
        (k) => run(see(Encryption.fromPem({ privateKeys: { k } })).privateKey("k", {}))
      )
    ],
    "Encryption.fromFiles": [
      "privateKeys",
      each(
        [fileOf(key), key],
        (k) =>
          Effect.flatMap(run(Encryption.fromFiles({ privateKeys: { k } })), (keys) => run(keys.privateKey("k", {})))
      )
    ],
    "Consumer.make": ["privateKey", receivers((it) => Consumer.make({ ...it, ...subscribing }))],
    "Consumer.layer": [
      "privateKey",
      receivers((it) => built(Resource, Consumer.layer(Resource, { ...it, ...subscribing })))
    ],
    "Consumer.layerConfig": [
      "privateKey",
      receivers((it) => built(Resource, Consumer.layerConfig(Resource, configOf({ ...it, ...subscribing }))))
    ],
    "Reader.make": ["privateKey", receivers((it) => Reader.make({ ...it, ...reading }))],
    "Reader.layer": ["privateKey", receivers((it) => built(Resource, Reader.layer(Resource, { ...it, ...reading })))],
    "Reader.layerConfig": [
      "privateKey",
      receivers((it) => built(Resource, Reader.layerConfig(Resource, configOf({ ...it, ...reading }))))
    ],
    "TableView.make": ["privateKey", receivers(TableView.make)],
    "TableView.layer": ["privateKey", receivers((it) => built(Resource, TableView.layer(Resource, it)))],
    "TableView.layerConfig": [
      "privateKey",
      receivers((it) => built(Resource, TableView.layerConfig(Resource, configOf(it))))
    ],

    "S3ClaimStore.make": ["credentials headers secretAccessKey sessionToken", stores(S3ClaimStore.make)],
    "S3ClaimStore.layer": [
      "credentials headers secretAccessKey sessionToken",
      stores((options) => built(ClaimCheckStore.ClaimCheckStore, S3ClaimStore.layer(options)))
    ],

    "promises.Auth.token": [
      "secret",
      each([() => secret, ...mistaken], (given) => usePlainAuth(Promises.Auth.token(given)))
    ],
    "promises.Auth.custom": [
      "",
      each(
        [...mistaken.map((given) => () => given), ...mistaken],
        (data) => usePlainAuth(Promises.Auth.custom({ method: "token", data }))
      )
    ],
    "promises.PulsarAdmin.make": [
      "auth tls",
      each(plainAdmins, (options) =>
        promised(async () => {
          await using admin = see(await Promises.PulsarAdmin.make({ ...options, logger: see, logLevel: "debug" }))
          return await admin.topics.list("public/default")
        }))
    ],
    "promises.ClaimCheck.s3Store": [
      "credentials secretAccessKey sessionToken",
      each([...mistaken, `${secret}\n`], (given) =>
        promised(async () => {
          const store = see(
            await Promises.ClaimCheck.s3Store({
              bucketUrl: `${web}/bucket`,
              credentials: () => ({ accessKeyId: "me", secretAccessKey: given, sessionToken: given }),
              headers: { "x-amz-server-side-encryption-customer-key": given }
            })
          )
          return [await store.get("k").catch(see), Promises.ClaimCheck.wrap(Codec.bytes, { store })]
        }))
    ],
    "promises.Auth.tokenFile": ["", each([fileOf(secret), jwt], (path) => usePlainAuth(Promises.Auth.tokenFile(path)))],
    "promises.Auth.basic": ["password", each(mistaken, (given) => usePlainAuth(Promises.Auth.basic("me", given)))],
    "promises.Auth.oauth2": [
      "clientSecret",
      each(issuers, (issuer) => usePlainAuth(Promises.Auth.oauth2({ ...issuer, clientSecret: secret })))
    ],
    "promises.Auth.oauth2KeyFile": [
      "",
      each(keyFiles, (file) => usePlainAuth(Promises.Auth.oauth2KeyFile(file, keyFileOptions)))
    ],
    "promises.Auth.oauth2Certificate": [
      "tls",
      each(plainTls, (tls) => usePlainAuth(Promises.Auth.oauth2Certificate({ ...issuersAt(tlsWeb)[0], tls })))
    ],
    "promises.Client": [
      "auth tls",
      each([
        ...plainClusters,
        ...[...plainAdmins, withLogin(web) as never].map((admin) => ({ ...plainClusters[0], admin })),
        ...mistaken.map((auth) => ({ serviceUrl, auth })),
        { ...plainClusters[0], tls: () => plainTls[0] },
        { clusters: { failover: [plainClusters[0], { serviceUrl }] } },
        { clusters: { poll: () => plainClusters[0] } }
      ], withPromises)
    ],
    "promises.Client.switchTo": [
      "auth tls",
      each(plainClusters, (to) => withPromises({ serviceUrl }, (client) => client.switchTo(to)))
    ],
    "promises.Client.subscribe": [
      "privateKey",
      plainReceivers((client, it) => client.subscribe({ ...it, ...subscribing }))
    ],
    "promises.Client.createReader": [
      "privateKey",
      plainReceivers((client, it) => client.createReader({ ...it, ...reading }))
    ],
    "promises.Client.createTableView": ["privateKey", plainReceivers((client, it) => client.createTableView(it))],
    "promises.Encryption.fromPem": [
      "privateKeys",
      each([{ k: key }, ...mistaken], (privateKeys) => promised(() => Promises.Encryption.fromPem({ privateKeys })))
    ],
    "promises.Encryption.fromFiles": [
      "privateKeys",
      each(
        [fileOf(key), key],
        (k) =>
          promised(async () =>
            void await see(Promises.Encryption.fromFiles({ privateKeys: { k } })).privateKey("k", {})
          )
      )
    ],

    "testing/TestBroker.make": ["key tls token", each(brokerOptions, (options) => run(TestBroker.make(options)))],
    "testing/TestBroker.layer": [
      "auth data key tls token",
      each(
        [undefined, tlses[0]],
        (tls) => useClient(built(PulsarClient.PulsarClient, TestBroker.layer({ token: secret, client: { auth, tls } })))
      )
    ],
    "testing/TestBroker.TestBroker.setToken": ["token", setToken],
    "testing/TestBroker.Verbs.setToken": ["token", setToken],
    "testing/promises.startTestBroker": ["key tls token", startPlainBroker],
    "testing/promises.TestBroker.setToken": ["token", startPlainBroker]
  }
}
