/** The parser of HTTP responses. */
import { assert, describe, it } from "@effect/vitest"
import { parseResponse } from "../../../src/Client/rest/response.ts"

/** Feeds a text in pieces of this size, and then the end of the connection. */
const parse = (text: string, size = Infinity) => {
  const parser = parseResponse()
  let step = parser.next()
  for (let bytes = Buffer.from(text); !step.done; bytes = bytes.subarray(size)) {
    step = parser.next(bytes.length === 0 ? undefined : bytes.subarray(0, size))
  }
  return step.value
}

const ok = "HTTP/1.1 200 OK\r\n"
const chunked = `${ok}Transfer-Encoding: chunked\r\n\r\n`

describe("an HTTP response", () => {
  it.each([
    ["a length", `${ok}Content-Length: 4\r\n\r\naäb`, true],
    ["chunks and a trailer", `${chunked}1;x=y\r\na\r\n3\r\näb\r\n0\r\nA: b\r\n\r\n`, true],
    ["an interim response", `HTTP/1.1 103 Early\r\n\r\n${ok}content-length:4\r\n\r\naäb`, true],
    ["Connection: close", `${ok}Connection: Close\r\nContent-Length: 4\r\n\r\naäb`, false],
    ["HTTP/1.0", "HTTP/1.0 200 OK\r\nContent-Length: 4\r\n\r\naäb", false],
    ["no length", `${ok}\r\naäb`, false]
  ])("is read in pieces of any size, with %s", (_, text, isReusable) => {
    for (let size = 1; size <= text.length + 1; size++) {
      assert.deepInclude(parse(text, size), { status: 200, body: "aäb", isReusable })
    }
  })

  it("leaves its connection unusable if more bytes follow", () => {
    assert.isFalse(parse(`${ok}Content-Length: 1\r\n\r\nab`).isReusable)
  })

  it.each([
    ["it is not HTTP", "\x15\x03\x03\x00\x02\x02\x50"],
    ["it ends too early", `${ok}Content-Length: 3\r\n\r\n[]`],
    ["it ends too early", `${chunked}2\r\n[]\r\n`],
    ["its length is not a number", `${ok}Content-Length: -1\r\n\r\n`],
    ["it is larger than 128 MiB", `${ok}Content-Length: 999999999999\r\n\r\n`],
    ["it is larger than 128 MiB", `${chunked}ffffffffff\r\n`],
    ["a chunk has no length", `${chunked}-1\r\n`],
    ["a chunk is longer than announced", `${chunked}1\r\nab\r\n`],
    ["its headers are too large", ok + "a".repeat(70_000)]
  ])("is refused when %s", (problem, text) => {
    assert.throws(() => parse(text), problem)
  })
})
