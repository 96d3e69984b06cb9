/** The workers of docs/tenants.md, as they stand there, deliver webhooks to a server whose tenants throttle, hang and refuse. */
import { once } from "node:events"
import { createServer, type ServerResponse } from "node:http"
import type { AddressInfo } from "node:net"
import { text } from "node:stream/consumers"
import { assert, describe, it, onTestFinished, vi } from "vitest"
import { Client, Codec, Topic } from "../src/promises.ts"
import { startTestBroker } from "../src/testing/promises.ts"
import { apis, programOf, startProgram } from "./support/guides.ts"

interface Event {
  readonly entity: string
  readonly step: number
}

/** The guide's `concurrencyPerTopic`. */
const callsAtOnce = 4
/** More than the guide's `concurrency`, so that a tenant without a limit would take all workers. */
const entities = Array.from({ length: 40 }, (_, i) => `invoice-${i}`)
const events = [1, 2, 3].flatMap((step) => entities.map((entity): Event => ({ entity, step })))

const byEntity = (list: ReadonlyArray<Event>) => Object.groupBy(list, ({ entity }) => entity)

class Tenant {
  calls = 0
  readonly accepted: Array<Event> = []
  /** Answers in its own way and returns true, or leaves the call to be accepted. */
  misbehave: (response: ServerResponse, event: Event) => boolean = () => false

  answer(response: ServerResponse, event: Event) {
    this.calls++
    if (this.misbehave(response, event)) return
    this.accepted.push(event)
    response.writeHead(204).end()
  }
}

const answering = (status: number, headers: Record<string, string>) => (response: ServerResponse) => {
  response.writeHead(status, headers).end()
  return true
}

const serve = async (tenants: Readonly<Record<string, Tenant>>) => {
  const server = createServer(async (request, response) => {
    if (request.method === "POST") tenants[request.url!.slice(1)].answer(response, JSON.parse(await text(request)))
    else response.end()
  })
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, "127.0.0.1"), "listening")
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const brokerWith = async (tenants: ReadonlyArray<string>) => {
  const broker = await startTestBroker()
  onTestFinished(() => broker.close())
  broker.createPartitionedTopic("hooks-quiet", 2)
  await using client = new Client({ serviceUrl: broker.serviceUrl })
  for (const tenant of tenants) {
    const topic = Topic.make(`hooks-${tenant}`, { codec: Codec.string })
    const producer = await client.createProducer({ topic, initialSubscription: "webhooks" })
    await Promise.all(events.map((event) => producer.send(JSON.stringify(event), { key: event.entity })))
  }
  return broker
}

const until = (check: () => void) => vi.waitFor(check, { timeout: 60_000 })

describe.each(apis)("Many tenants with $api", { timeout: 120_000 }, ({ api, exitCode }) => {
  it("delivers each tenant's webhooks in order, while other tenants throttle, hang or refuse", async () => {
    const tenants = {
      quiet: new Tenant(),
      throttled: new Tenant(),
      hanging: new Tenant(),
      refusing: new Tenant(),
      awayForSeconds: new Tenant(),
      awayUntilDate: new Tenant()
    }
    const { awayForSeconds, awayUntilDate, hanging, quiet, refusing, throttled } = tenants
    throttled.misbehave = answering(429, { "retry-after": "1" })
    awayForSeconds.misbehave = answering(429, { "retry-after": "3600" })
    awayUntilDate.misbehave = answering(503, { "retry-after": new Date(Date.now() + 3_600_000).toUTCString() })
    // A worker that followed this redirect would get a success for a GET without the event.
    refusing.misbehave = (response, { entity }) => entity === entities[0] && answering(302, { location: "/" })(response)
    const hung = { open: 0, most: 0, ended: 0 }
    hanging.misbehave = (response) => {
      hung.most = Math.max(hung.most, ++hung.open)
      response.on("close", () => {
        hung.open--
        hung.ended++
      })
      return true
    }

    const broker = await brokerWith(Object.keys(tenants))
    const variables = { PULSAR_URL: broker.serviceUrl, WEBHOOK_URL: await serve(tenants) }
    const worker = startProgram(programOf("tenants", api), variables)

    await until(() => assert.deepStrictEqual(byEntity(quiet.accepted), byEntity(events)))
    await until(() => assert.isAtLeast(hung.ended, callsAtOnce, "the deadline ends the calls that hang"))
    await until(() => assert.isAbove(throttled.calls, callsAtOnce, "a throttled tenant is tried again"))
    assert.strictEqual(hung.most, callsAtOnce)
    assert.isBelow(throttled.calls, entities.length, "the topic pauses, and not each key")

    throttled.misbehave = hanging.misbehave = () => false
    for (const { accepted } of [throttled, hanging]) {
      await until(() => assert.deepStrictEqual(byEntity(accepted), byEntity(events)))
    }
    const others = events.filter(({ entity }) => entity !== entities[0])
    await until(() => assert.deepStrictEqual(byEntity(refusing.accepted), byEntity(others)))
    // The hanging tenant has sat out the guide's own pause by now, so these two wait for their header.
    for (const { calls } of [awayForSeconds, awayUntilDate]) assert.include([1, 2, 3, 4], calls)

    assert.strictEqual(await worker.stop(), exitCode)
    for (const tenant of ["quiet-partition-0", "quiet-partition-1", "throttled", "hanging"]) {
      assert.strictEqual(broker.backlog(`hooks-${tenant}`, "webhooks"), 0)
    }
    for (const tenant of ["refusing", "awayForSeconds", "awayUntilDate"]) {
      assert.isAbove(broker.backlog(`hooks-${tenant}`, "webhooks"), 0)
    }
  })
})
