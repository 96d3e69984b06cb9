/**
 * The sources of `sendStream`: each arrives whole or not at all. requests.test.ts has the requests of real servers.
 */
import { randomBytes } from "node:crypto"
import { getEventListeners, once } from "node:events"
import { join } from "node:path"
import { PassThrough, Readable } from "node:stream"
import { buffer } from "node:stream/consumers"
import { assert, describe, it } from "vitest"
import { Codec, letterInfo, type ProducerOptions, sentWith, Topic } from "../../src/promises.ts"
import { collect, gate, rejectionOf, rejects, setUp } from "./support.ts"

const topic = Topic.make("files", { codec: Codec.bytes })
const spool = { spool: true } as const
const abc = Buffer.from("abc")

const open = async (options?: object, isMulti = false) => {
  const world = await setUp()
  const all = { sending: "chunk", ...options } satisfies Partial<ProducerOptions<Uint8Array>>
  const multi = isMulti ? await world.client.createMultiProducer({ codec: Codec.bytes, ...all }) : undefined
  const producer = await world.client.createProducer({ topic, ...all })
  const send: typeof producer.sendStream = multi ? (...rest) => multi.sendStream("files", ...rest) : producer.sendStream
  return { ...world, producer, send, stored: () => world.sent(Topic.make("files", { codec: Codec.string })) }
}

/** A file as busboy gives it. */
const formFile = () => Object.assign(new PassThrough(), { truncated: false })
const webRequest = (body: string | null, headers = {}) =>
  new Request("http://localhost", { method: "POST", body, headers })

const oneTime = {
  "a Node stream": () => Readable.from([abc]),
  "a web stream": () => new Blob([abc]).stream(),
  "a web Request": () => webRequest("abc"),
  "a form's file": () => formFile().end(abc),
  "a generator": async function*() {
    yield abc
  }
}

describe("the source of sendStream", () => {
  it.each(Object.entries(oneTime))("%s is sent only once, also after a wrong length", async (_, make) => {
    const { send, stored } = await open()
    for (const how of [spool, { length: 3 }, { length: 2 }, { ...spool, length: 4 }]) {
      const source = make()
      await send(source, how).catch(() => {})
      await rejects(send(source, spool), "StreamError", /read before/)
    }
    assert.deepStrictEqual(await stored(), ["abc", "abc"])
  })

  it.each(Object.entries(oneTime))("%s goes whole to the first of two sends at once", async (_, make) => {
    const { send, stored } = await open()
    const source = make()
    await Promise.all([send(source, spool), rejects(send(source, spool), "StreamError", /read before/)])
    assert.deepStrictEqual(await stored(), ["abc"])
  })

  it("may be a form's file after a peek, but not after its first bytes have flowed away", async () => {
    const { send, stored } = await open()
    const [peeked, sniffed] = [formFile().end(abc), formFile()]
    peeked.unshift(peeked.read(1))
    await send(peeked.on("data", () => {}), spool)
    sniffed.write(abc)
    await once(sniffed, "data")
    await rejects(send(sniffed.end(abc), spool), "StreamError", /read before/)
    const counted = formFile()
    counted.write(abc)
    await once(counted.on("data", () => {}), "data")
    await rejects(send(counted.pause().end(abc), spool), "StreamError", /read before/)
    assert.deepStrictEqual(await stored(), ["abc"])
  })

  it("may have other bytes after a stale length, and the mark truncated with its exact length", async () => {
    const { send, stored } = await open()
    let version = 0
    const changing = { [Symbol.asyncIterator]: () => Readable.from([Buffer.from(`v${++version}`)]).iterator() }
    await rejects(send(changing, { length: 3 }), "StreamError")
    await send(changing, spool)
    await send(Object.assign(formFile().end(abc), { truncated: true }), { length: 3 })
    assert.deepStrictEqual(await stored(), ["v2", "abc"])
  })

  it("is refused only once if it begins with other bytes after a failed send", async () => {
    const { send, stored } = await open()
    let version = 0
    const source = { [Symbol.asyncIterator]: () => ReadableStream.from([Buffer.from(`v${version++}`), abc]).values() }
    for (const how of [{ length: 1 }, spool]) await rejects(send(source, how), "StreamError")
    await send(source, spool)
    assert.deepStrictEqual(await stored(), ["v2abc"])
  })

  it("is refused if it is an iterator that a send has used up, or has left midway", async () => {
    const { send, stored } = await open()
    const [used, left] = [0, 1].map(() => ReadableStream.from([abc, Buffer.from("def")]))
    const [values, rest] = [used.values(), { [Symbol.asyncIterator]: () => left.values({ preventCancel: true }) }]
    await send(values, spool)
    await rejects(send(rest, { length: 1 }), "StreamError")
    for (const source of [values, rest]) await rejects(send(source, spool), "StreamError", /read before/)
    assert.deepStrictEqual(await stored(), ["abcdef"])
  })

  it("is refused if other code has read it to its end, or holds its lock", async () => {
    const { send, stored } = await open()
    const used = [Readable.from([abc]), new Blob([abc]).stream(), webRequest("abc"), new ReadableStream()] as const
    await Promise.all([buffer(used[0]), buffer(used[1]), used[2].text(), used[3].getReader()])
    for (const source of used) await rejects(send(source, spool), "StreamError", /read before/)
    assert.isEmpty(await stored())
  })

  it("may be empty, repeatable, or the rest of a stream", async () => {
    const { send, stored } = await open()
    const [file, rest] = [new File([abc], "name"), new PassThrough().end(abc)]
    rest.read(1)
    for (const source of [Readable.from([]), formFile().end(), webRequest(null), file, file, abc, abc, rest]) {
      await send(source, spool)
    }
    assert.deepStrictEqual(await stored(), ["", "", "", "abc", "abc", "abc", "abc", "bc"])
  })

  it("loses nothing to a progress listener while its send waits for its turn", async () => {
    const { broker, send, stored } = await open()
    const first = new PassThrough()
    let seen = 0
    const counted = Readable.from([abc, abc]).on("data", ({ length }) => seen += length)
    const sends = Promise.all([send(first, { length: 1 }), send(counted, { length: 6 })])
    await broker.advance(0)
    first.end("x")
    await sends
    assert.deepStrictEqual([await stored(), seen], [["x", "abcabc"], 6])
  })

  it.each([false, true])("is refused if it is known to be short (many topics: %s)", async (isMulti) => {
    const { send, stored } = await open({}, isMulti)
    for (const how of [spool, { length: 4 }]) {
      const file = formFile()
      const sent = send(file, how)
      file.end(abc).truncated = true
      await rejects(sent, "StreamError", /cut the file off after 3 bytes/)
    }
    await rejects(send(webRequest("abc", { "content-length": "4" }), spool), "StreamError", /Content-Length is 4/)
    assert.isEmpty(await stored())
  })

  it("lets a form's parser go on after a file that is too large", async () => {
    const { send } = await open({ spooling: { maxBytes: 2 } })
    const file = formFile()
    file.write(abc)
    await rejects(send(file, spool), "MessageTooLargeError")
    assert.isFalse(file.destroyed)
    await once(file.end(Buffer.alloc(1e6)), "end")
  })

  it("is named if it has the wrong type", async () => {
    const { send } = await open()
    for (const wrong of [null, "abc", { file: abc }]) {
      await rejects(send(wrong as never, spool), "InvalidConfigError", /the bytes of sendStream/)
    }
    for (const how of [spool, { length: 3 }]) {
      await rejects(send(Readable.from(["abc"]), how), "InvalidConfigError", /must give bytes, and gave a string/)
    }
    await rejects(send(abc, { ...spool, signal: 1 as never }), "InvalidConfigError", /signal/)
  })
})

describe.each([false, true])("the signal of sendStream (many topics: %s)", (isMulti) => {
  it("ends a source that stands still, and frees its spool", async () => {
    const { broker, codes, send, stored } = await open({ spooling: { maxTotalBytes: 3 } }, isMulti)
    const stuck = async function*() {
      yield abc
      await gate().promise
    }
    const file = formFile()
    file.write(abc)
    for (const source of [file, stuck(), Readable.from(stuck()), ReadableStream.from(stuck())]) {
      const cancel = new AbortController()
      const failure = rejectionOf(send(source, { ...spool, signal: cancel.signal }))
      await broker.advance(0)
      cancel.abort("gone")
      assert.strictEqual(await failure, "gone")
    }
    assert.strictEqual(await rejectionOf(send(abc, { length: 3, signal: AbortSignal.abort("early") })), "early")
    const { signal } = new AbortController()
    await send(abc, { ...spool, signal })
    assert.deepStrictEqual([await stored(), codes(), getEventListeners(signal, "abort")], [["abc"], [], []])
  })

  it.each([spool, { length: 3000 }])("is ignored once the message can't be stopped, with %o", async (how) => {
    const { broker, send } = await open({ maxMessageSize: 1000 }, isMulti)
    const cancel = new AbortController()
    broker.withholdReceipts()
    const sent = send(Buffer.alloc(3000), { ...how, signal: cancel.signal })
    await broker.received("SEND", { count: "spool" in how ? 1 : 3 })
    cancel.abort()
    broker.releaseReceipts()
    await sent
    assert.lengthOf((await broker.messages(topic))[0].value, 3000)
  })
})

describe("a producer warns", () => {
  it("once of a spool that stands still, and not of a slow one", async () => {
    const { broker, codes, send } = await open()
    const file = formFile()
    const sent = send(file, spool)
    for (let minute = 0; minute < 14; minute++) {
      if (minute < 5) file.write(abc)
      await broker.advance("1 minute")
      if (minute === 5) assert.notInclude(codes(), "spool_stalled")
    }
    file.end()
    await sent
    assert.lengthOf(codes().filter((code) => code === "spool_stalled"), 1)
  })

  it("of an unusable folder when it opens", async () => {
    const { client, codes } = await open({ spooling: { folder: join(import.meta.dirname, "none") } })
    await client.createMultiProducer({ codec: Codec.bytes, spooling: { folder: import.meta.filename } })
    await client.createProducer({ topic, spooling: { folder: import.meta.dirname } })
    assert.deepStrictEqual(codes(), ["spool_folder_unusable", "spool_folder_unusable"])
  })
})

it("an incomplete dead letter can't be resent, but can be copied to another topic", async () => {
  const { broker, client, producer, send } = await open({ maxMessageSize: 1000 })
  const [dead, archive] = ["dead", "archive"].map((name) => Topic.make(name, { codec: Codec.bytes }))
  const letters = await client.subscribe({ topic: [dead, archive], subscription: "s" })
  const chunks = { onIncomplete: "deadLetter", expireIncompleteAfter: 50 } as const
  await client.subscribe({ topic, subscription: "s", deadLetter: { topic: "dead" }, chunks })
  await rejects(send(Buffer.alloc(1500), { length: 3000 }), "StreamError")
  await broker.advance("1 second")
  const letter = await letters.receive()
  const { properties, value } = letter
  const copier = await client.createProducer({ topic: archive })
  await rejects(producer.send(value, sentWith(letter)), "InvalidConfigError")
  await rejects(producer.send(value, { properties }), "InvalidConfigError")
  await rejects(copier.send(value, sentWith(letter)), "InvalidConfigError")
  await copier.send(value, { properties })
  assert.isTrue(letterInfo(await letters.receive()).isIncomplete)
})

it("a test's clock doesn't outrun the decompression of a poison file", async () => {
  const { broker, client, send } = await open({ compression: "zstd" })
  const files = await client.subscribe({
    topic,
    subscription: "s",
    type: "shared",
    assembly: "stream",
    deadLetter: { topic: "dead", maxRedeliverCount: 2 },
    chunks: { onIncomplete: "deadLetter", rescueAfter: "5 minutes" }
  })
  let calls = 0
  void files.run(async (file) => {
    calls++
    await collect(files.bytesOf(file))
    throw new Error("poison")
  })
  await send(Readable.from([randomBytes(12e6)]), spool)
  for (let minute = 0; minute < 6; minute++) await broker.advance("1 minute")
  const letters = await broker.messages(Topic.make("dead", { codec: Codec.bytes }))
  assert.deepStrictEqual([calls, letters.map(({ value }) => value.length)], [3, [12e6]])
})

it("a body that is longer than its stale Content-Length is sent whole", async () => {
  const { send, stored } = await open()
  await send(webRequest("abc", { "content-length": "2" }), spool)
  assert.deepStrictEqual(await stored(), ["abc"])
})

it("bytesOf names the option that it needs", async () => {
  const { client, producer } = await open()
  const consumer = await client.subscribe({ topic, subscription: "s" })
  await producer.send(abc)
  await rejects(
    collect(consumer.bytesOf(await consumer.receive() as never)),
    "InvalidConfigError",
    /assembly: "stream"/
  )
})
