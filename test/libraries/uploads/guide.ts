/**
 * The programs of docs/large-messages.md, as processes. Only their addresses, their topic and their size limit are replaced.
 */
import { randomBytes, randomUUID } from "node:crypto"
import { once } from "node:events"
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from "node:fs"
import * as Http from "node:http"
import { join } from "node:path"
import { PassThrough } from "node:stream"
import { json } from "node:stream/consumers"
import { setTimeout as sleep } from "node:timers/promises"
import { assert, describe, it, onTestFinished } from "vitest"
import { Client, Codec, letterInfo, Topic } from "../../../src/promises.ts"
import { start } from "../../install/shell.ts"
import { freePort } from "../../pulsar/ports.ts"
import { launchChromium } from "../../support/chromium.ts"
import { cancel, checksumOf, cut, formOf, home, post, rawBody, root, serviceUrl, waitUntil } from "./support.ts"

const guide = readFileSync(join(root, "docs/large-messages.md"), "utf8")
const [large, small, empty, tooLarge] = [randomBytes(7e6), randomBytes(1000), Buffer.alloc(0), Buffer.alloc(30e6)]

const setUp = async () => {
  const [folder, name, port] = [mkdtempSync(join(home, "guide-")), `files-${randomUUID()}`, await freePort()]
  const filesLike = (pattern: RegExp) => readdirSync(folder).filter((file) => pattern.test(file))
  const launch = (program: string) => {
    const code = guide.split(`\n// ${program}\n`)[1].split("\n```")[0]
      .replace(/"effect-pulsar(\/\w+)?"/g, (_, path = "/index") => `"../../../src${path}.ts"`)
      .replace("pulsar://127.0.0.1:6650", serviceUrl())
      .replace("port: 3000", `port: ${port}`)
      .replace(`"files"`, `"${name}"`)
      .replace("500_000_000", "10_000_000")
    writeFileSync(join(folder, program), code)
    return start(folder, ["node", program])
  }
  return {
    filesLike,
    launch,
    name,
    url: `http://127.0.0.1:${port}`,
    expect: async (...files: ReadonlyArray<Buffer>) => {
      await waitUntil(() => filesLike(/^file-/).length >= files.length, 90_000)
      const stored = filesLike(/^file-/).map((file) => readFileSync(join(folder, file)))
      assert.sameMembers(stored.map(checksumOf), files.map(checksumOf))
    },
    /** Sends the first chunk of `large`, as a server does that is in the middle of that file. */
    sendFirstChunk: async () => {
      const client = new Client({ serviceUrl: serviceUrl() })
      onTestFinished(() => client.close())
      const topic = Topic.make(name, { codec: Codec.bytes })
      const producer = await client.createProducer({
        topic,
        sending: "chunk",
        sendTimeout: 0,
        initialSubscription: "work"
      })
      const source = new PassThrough()
      source.write(large.subarray(0, 6e6))
      producer.sendStream(source, { length: large.length, key: "k" }).catch(() => {})
      return { client, breakOff: () => source.destroy(), finish: () => source.end(large.subarray(6e6)) }
    }
  }
}

export const testGuide = () =>
  describe.each([["server.ts", "worker.ts"], ["fastify.js", "worker.js"]])(
    "the guide's %s and %s",
    (server, worker) => {
      it("store whole uploads, refuse the others with their reason, and stop at SIGTERM", async () => {
        const { expect, filesLike, launch, url } = await setUp()
        const serving = launch(server)
        await serving.printed(/listening/i)
        const [raw, form] = [`${url}/files`, `${url}/form`]
        await cancel(raw, rawBody(large), () => true)
        await cancel(form, await formOf(large), () => true)
        assert.strictEqual(await post(raw, rawBody(tooLarge)), 413)
        await serving.printed(/spooling.maxBytes/)
        assert.strictEqual(await post(form, await formOf(tooLarge, large)), 413)
        for (const file of [large, small]) assert.strictEqual(await post(form, cut(await formOf(file))), 400)
        for (const file of [large, empty]) assert.strictEqual(await post(raw, rawBody(file)), 202)
        assert.strictEqual(await post(form, await formOf(large, empty, small)), 202)

        const working = launch(worker)
        await expect(large, empty, large, empty, small)
        await Promise.all([serving.stop(), working.stop()])
        assert.lengthOf(filesLike(/^file-|\.part$/), 5)
      })

      it("finish a slow form after SIGTERM, and answer with the file's key and name", async () => {
        const { expect, filesLike, launch, url } = await setUp()
        const serving = launch(server)
        await serving.printed(/listening/i)
        const { bytes, type } = await formOf(large)
        const headers = { "content-type": type, "expect": "100-continue" }
        const request = Http.request(`${url}/form`, { method: "POST", headers })
        const answer = once(request, "response")
        await once(request, "continue")
        request.write(bytes.subarray(0, 1000))
        const stopped = serving.stop()
        // By default Effect's server gives up its requests after 20 seconds.
        await sleep(22_000)
        request.end(bytes.subarray(1000))
        const [response] = await answer
        assert.strictEqual(response.statusCode, 202)
        const [{ key, name }] = await json(response) as Array<Record<string, string>>
        assert.include(bytes.toString("latin1", 0, 1000), `filename="${name}"`)
        await stopped
        launch(worker)
        await expect(large)
        assert.deepStrictEqual(filesLike(/^file-/), [`file-${key}`])
      })

      it("take a form from Chromium", async () => {
        const { expect, launch, url } = await setUp()
        await launch(server).printed(/listening/i)
        launch(worker)
        await using browser = await launchChromium()
        const submit = async (...files: ReadonlyArray<Buffer>) => {
          const page = await browser.newPage()
          await page.setContent(`<form method="post" enctype="multipart/form-data" action="${url}/form">
          <input name="title" value="a title"><input type="file" name="unused"><input type="file" name="files" multiple>
          <button>Send</button></form>`)
          const paths = files.map((_, i) => join(home, `chosen-${i}.bin`))
          paths.forEach((path, i) => writeFileSync(path, files[i]))
          await page.setInputFiles("[name=files]", paths)
          const [response] = await Promise.all([page.waitForResponse(`${url}/form`), page.click("button")])
          return response.status()
        }
        assert.deepStrictEqual([await submit(tooLarge, large), await submit(large, small)], [413, 202])
        await expect(large, small)
      })

      it("store a file whose first worker was killed in it", async () => {
        const { expect, filesLike, launch, sendFirstChunk } = await setUp()
        const { finish } = await sendFirstChunk()
        const first = launch(worker)
        await waitUntil(() => filesLike(/\.part$/).length > 0)
        await first.stop("SIGKILL")
        assert.isEmpty(filesLike(/^file-/))
        finish()
        launch(worker)
        await expect(large)
      })

      it("leave no file of a server that stops in it, and a dead letter that says so", async () => {
        const { filesLike, launch, name, sendFirstChunk } = await setUp()
        const { breakOff, client } = await sendFirstChunk()
        const topic = Topic.make(`${name}-work-DLQ`, { codec: Codec.bytes })
        const letters = await client.subscribe({ topic, subscription: "work" })
        launch(worker)
        await waitUntil(() => filesLike(/\.part$/).length > 0)
        breakOff()
        const letter = await letters.receive()
        assert.isTrue(letterInfo(letter).isIncomplete)
        await letters.ack(letter)
        await waitUntil(() => filesLike(/^file-|\.part$/).length === 0)
      })
    }
  )
