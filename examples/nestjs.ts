/**
 * The client and a producer as providers of NestJS. Node runs no decorators, so this file lists what each provider injects.
 * In an application, `@Injectable()` and `@Inject("GREETINGS")` do that.
 *
 *     npm install @nestjs/common @nestjs/core reflect-metadata rxjs
 *     PULSAR_URL=pulsar://127.0.0.1:6650 node nestjs.ts
 */
import { Logger, type OnApplicationBootstrap, type OnModuleDestroy, type Provider } from "@nestjs/common"
import { NestFactory } from "@nestjs/core"
import { Client, Codec, type Consumer, type Producer, Topic } from "effect-pulsar/promises"

const topic = Topic.make("greetings", { codec: Codec.string })
const log = new Logger("Pulsar")

class Pulsar extends Client {
  constructor() {
    super({
      serviceUrl: process.env.PULSAR_URL ?? "pulsar://127.0.0.1:6650",
      logger: ({ level, message }) => log[level === "info" ? "log" : level](message)
    })
  }

  // Nest calls this hook after the HTTP server has closed, so the last requests can still send.
  onApplicationShutdown() {
    return this.close()
  }
}

class Greeter implements OnApplicationBootstrap, OnModuleDestroy {
  readonly #pulsar: Pulsar
  #consumer: Consumer<string> | undefined

  constructor(pulsar: Pulsar) {
    this.#pulsar = pulsar
  }

  async onApplicationBootstrap() {
    this.#consumer = await this.#pulsar.subscribe({ topic, subscription: "greeter", type: "shared" })
    // Not awaited, because it runs until the close. If the consumer fails for good, the rejection ends the process.
    void this.#consumer.run(async ({ value }) => log.log(`received ${value}`))
  }

  // The handlers finish here, in the first step of a shutdown, because they may need other providers.
  async onModuleDestroy() {
    await this.#consumer?.close()
  }
}

const providers: Array<Provider> = [
  Pulsar,
  { provide: "GREETINGS", inject: [Pulsar], useFactory: (pulsar: Pulsar) => pulsar.createProducer({ topic }) },
  { provide: Greeter, inject: [Pulsar], useFactory: (pulsar: Pulsar) => new Greeter(pulsar) }
]

// oxlint-disable-next-line typescript/no-extraneous-class
const app = await NestFactory.createApplicationContext({ module: class App {}, providers })
app.enableShutdownHooks()
await app.get<Producer<string>>("GREETINGS").send("hello")
