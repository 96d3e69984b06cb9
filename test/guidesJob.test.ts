/** The job of docs/consuming.md, as it stands there. */
import { assert, it, onTestFinished } from "vitest"
import { Codec, Topic } from "../src/promises.ts"
import { startTestBroker } from "../src/testing/promises.ts"
import { startProgram, stepsOf } from "./support/guides.ts"

it("the job handles its backlog, makes a bad order's dead letter, and ends by itself", async () => {
  const broker = await startTestBroker()
  onTestFinished(() => broker.close())
  for (const order of [`{"id":1}`, "no JSON", `{"id":2}`]) broker.publishRaw("orders", { partitionKey: "k" }, order)
  const [job] = stepsOf("consuming", "A job that ends", "ts")
  const { exit, printed } = startProgram(job, { PULSAR_URL: broker.serviceUrl })
  await printed(/"endedBy":"done","handled":2/)
  const valuesOn = async (name: string) =>
    (await broker.messages(Topic.make(name, { codec: Codec.string }))).map(({ value }) => value)
  assert.deepStrictEqual(
    [await exit, await valuesOn("invoices"), await valuesOn("orders-invoicing-DLQ")],
    [0, ["invoice for 1", "invoice for 2"], ["no JSON"]]
  )
})
