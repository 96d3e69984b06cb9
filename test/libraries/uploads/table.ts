/**
 * Every source with every event. In each cell the worker has the sender's checksum, or no message exists and the route knows why.
 */
import { randomBytes, randomUUID } from "node:crypto"
import { once } from "node:events"
import { mkdtempSync, readdirSync, readlinkSync } from "node:fs"
import type { AddressInfo, Socket } from "node:net"
import { join } from "node:path"
import { buffer } from "node:stream/consumers"
import { inspect } from "node:util"
import { assert, describe, it, onTestFinished, vi } from "vitest"
import { Client, Codec, Topic } from "../../../src/promises.ts"
import * as Servers from "./servers.ts"
import { cancel, checksumOf, cut, formOf, home, post, rawBody, serviceUrl, waitUntil } from "./support.ts"

const [large, small, empty] = [randomBytes(7e6), randomBytes(300_000), Buffer.alloc(0)]
const [low, high] = [2 ** 20, 8e6]

interface Source {
  readonly start: (setting: Servers.Setting) => Promise<Servers.Started>
  readonly isForm?: true
  /** The route's error at its parser's limit. A raw body without a parser has no such cell. */
  readonly atLimit?: RegExp
  /** The route's error after it has read the source. A `File` can be read again. */
  readonly afterReading?: RegExp
  /** Whether the route goes on with the next file after a failure. */
  readonly goesOn?: true
}

const [cutOff, readBefore] = [/cut the file off/, /was read before/]

const sources: Record<string, Source> = {
  "node:http": { start: Servers.nodeHttp, afterReading: readBefore },
  "Express with multer": { start: Servers.multer, isForm: true, atLimit: /LIMIT_FILE_SIZE/, afterReading: readBefore },
  "busboy": { start: Servers.busboy, isForm: true, atLimit: cutOff, afterReading: readBefore, goesOn: true },
  "Fastify's form": { start: Servers.fastify, isForm: true, atLimit: cutOff, afterReading: readBefore, goesOn: true },
  "Hono's body": { start: Servers.honoBody, atLimit: /413/, afterReading: readBefore },
  "Hono's form": { start: Servers.honoForm, isForm: true, atLimit: /413/ },
  "Effect's body": { start: Servers.effectBody, afterReading: readBefore },
  "Effect's multipart": { start: Servers.effectForm, isForm: true, atLimit: /FileTooLarge/, afterReading: /Parse/ }
}

const descriptorsIn = (folder: string) =>
  readdirSync("/proc/self/fd").filter((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith(folder)
    } catch {
      return false
    }
  })

const setUp = async (
  { isForm, start }: Source,
  { parserLimit = high, readsBefore = false, spoolLimit = high } = {}
) => {
  const folder = mkdtempSync(join(home, "spool-"))
  // The files of Effect's parser must not stay either.
  vi.stubEnv("TMPDIR", folder)
  onTestFinished(() => void vi.unstubAllEnvs())
  const topic = Topic.make(`uploads-${randomUUID()}`, { codec: Codec.bytes })
  const client = new Client({ serviceUrl: serviceUrl() })
  onTestFinished(() => client.close())
  const worker = await client.subscribe({ topic, subscription: "work", assembly: "stream" })
  const stored: Array<string> = []
  void worker.run(async (file) => void stored.push(checksumOf(await buffer(worker.bytesOf(file)))))

  const errors: Array<unknown> = []
  const { send, server } = await start({
    producer: { topic, sending: "auto", spooling: { folder, maxBytes: spoolLimit, maxTotalBytes: spoolLimit } },
    parserLimit,
    readsBefore,
    failed: (error) => errors.push(error) && 400
  })
  let socket: Socket | undefined
  await once(server.on("connection", (it) => socket = it).listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const bodiesOf = async (...files: ReadonlyArray<Buffer>) => isForm ? [await formOf(...files)] : files.map(rawBody)
  let statuses: ReadonlyArray<number> = []

  return {
    upload: async (...files: ReadonlyArray<Buffer>) =>
      statuses = await Promise.all((await bodiesOf(...files)).map((body) => post(url, body))),
    uploadCut: async () => statuses = [await post(url, cut(await formOf(large)))],
    cancel: async () => cancel(url, (await bodiesOf(large))[0], () => (socket?.bytesRead ?? 0) > 3e6),
    expect: async (files: ReadonlyArray<Buffer>, reason?: RegExp) => {
      if (reason !== undefined) await waitUntil(() => errors.length > 0)
      assert.match(inspect(errors[0], { depth: 4 }), reason ?? /^undefined$/)
      for (const status of statuses) assert.strictEqual(status, reason === undefined ? 202 : 400)
      await waitUntil(() => descriptorsIn(folder).length === 0 && readdirSync(folder).length === 0)
      // This message fits only into an empty spool, and any fragment would arrive before it.
      const last = Buffer.alloc(spoolLimit)
      const lastChecksum = checksumOf(last)
      await send(last)
      await waitUntil(() => stored.includes(lastChecksum))
      assert.sameMembers(stored, [...files.map(checksumOf), lastChecksum])
      await worker.unsubscribe()
    }
  }
}

export const testTable = () =>
  describe.each(Object.entries(sources))("%s", (_, source) => {
    const { afterReading, atLimit, goesOn, isForm } = source
    const next = goesOn ? [small] : []

    it.each([["whole", [large]], ["empty", [empty]], ["two files", [large, small]]])("%s", async (_, files) => {
      const { expect, upload } = await setUp(source)
      await upload(...files)
      await expect(files)
    })

    if (atLimit !== undefined) {
      it("too large for the parser", async () => {
        const { expect, upload } = await setUp(source, { parserLimit: low })
        await upload(large)
        await expect([], atLimit)
      })
    }

    it("too large for the spool", async () => {
      const { expect, upload } = await setUp(source, { spoolLimit: low })
      await upload(large, ...next)
      await expect(next, /spooling.maxBytes/)
    })

    it("cancelled", async () => {
      const { cancel, expect } = await setUp(source)
      await cancel()
      await expect([], /aborted|interrupted|premature/i)
    })

    if (isForm) {
      it("cut inside a file", async () => {
        const { expect, uploadCut } = await setUp(source)
        await uploadCut()
        await expect([], /Unexpected end|Failed to parse|EndNotReached|cut the file off/i)
      })
    }

    it("read before", async () => {
      const { expect, upload } = await setUp(source, { readsBefore: true })
      await upload(large)
      await expect(afterReading === undefined ? [large] : [], afterReading)
    })
  })
