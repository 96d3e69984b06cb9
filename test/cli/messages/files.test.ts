/** The names of received files, and how files and standard input become messages. */
import { assert, describe, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import * as FileName from "../../../src/cli/messages/fileName.ts"
import * as Files from "../../../src/cli/messages/files.ts"
import { lines } from "../../../src/cli/messages/lines.ts"
import { MessageId } from "../../../src/MessageId.ts"

describe("untrusted file names", () => {
  const cases: ReadonlyArray<readonly [name: string, path: string | undefined]> = [
    ["a.txt", "a.txt"],
    ["a/b/c.txt", "a/b/c.txt"],
    ["../../etc/passwd", "etc/passwd"],
    ["/etc/passwd", "etc/passwd"],
    ["a/../../../b", "a/b"],
    ["..\\..\\windows\\win.ini", "windows/win.ini"],
    ["C:\\x", "C_/x"],
    ["\\\\server\\share", "server/share"],
    ["a\u0000.txt", "a_.txt"],
    ["a\n\u001b[2Jb", "a__[2Jb"],
    ["\u202egpj.exe", "_gpj.exe"],
    ["con", "_con"],
    ["NUL.txt", "_NUL.txt"],
    ["console", "console"],
    ["...", undefined],
    [". .", undefined],
    [" ", undefined],
    ["", undefined],
    ["/", undefined],
    ["../../..", undefined],
    ["name. ", "name"],
    [".profile", ".profile"],
    ["a//b", "a/b"],
    ["\ud800x", "\ufffdx"]
  ]
  for (const [name, path] of cases) {
    it(`${JSON.stringify(name)} is ${path}`, () => assert.strictEqual(FileName.segments(name)?.join("/"), path))
  }

  it("a message without a filename property has no path", () => assert.isUndefined(FileName.segments(undefined)))

  it("a long name is cut between characters and keeps its extension", () => {
    const [name] = FileName.segments(`${"ü😀".repeat(200)}.tar.gz`)!
    assert.isAtMost(Buffer.byteLength(name), 200)
    assert.match(name, /^(ü😀)+ü?\.gz$/)
    const [all] = FileName.segments(`a.${"b".repeat(300)}`)!
    assert.strictEqual(Buffer.byteLength(all), 200)
  })

  it("a path that is too deep keeps its last segments", () => {
    const deep = FileName.segments(Array.from({ length: 50 }, (_, i) => `${i}`).join("/"))!
    assert.strictEqual(deep.length, 12)
    assert.strictEqual(deep[11], "49")
    assert.isAtMost(Buffer.byteLength(FileName.flat(Array.from({ length: 12 }, () => "ü".repeat(100)))), 200)
  })

  it("a suffix goes before the extension", () => {
    assert.strictEqual(FileName.withSuffix("a.txt", 1), "a-1.txt")
    assert.strictEqual(FileName.withSuffix("a", 12), "a-12")
    assert.strictEqual(FileName.withSuffix(".profile", 1), ".profile-1")
  })

  it("a file name is built from the message id", () => {
    assert.strictEqual(FileName.fromMessageId(new MessageId(3n, 4n)), "message-3-4")
    assert.strictEqual(FileName.fromMessageId(new MessageId(3n, 4n, 2, 7, 9)), "message-3-4-p2-7")
  })
})

describe("lines of standard input", () => {
  const cut = (...parts: ReadonlyArray<string>) =>
    Effect.map(
      Stream.runCollect(lines(Stream.fromIterable(parts.map((part) => Buffer.from(part, "latin1"))))),
      (all) => all.map((line) => Buffer.from(line).toString("latin1"))
    )

  it.effect("the lines are the same wherever the input is split", () =>
    Effect.gen(function*() {
      const text = "one\n\ntwo\r\n\xff\xfe\nhalf"
      const expected = ["one", "", "two", "\xff\xfe", "half"]
      for (let at = 0; at <= text.length; at++) {
        assert.deepStrictEqual(yield* cut(text.slice(0, at), text.slice(at)), expected)
      }
      assert.deepStrictEqual(yield* cut(...text), expected)
      assert.deepStrictEqual(yield* cut(), [])
      assert.deepStrictEqual(yield* cut("a\n"), ["a"])
      assert.deepStrictEqual(yield* cut("\n"), [])
    }))

  it.effect("a file from Windows has the same lines, in UTF-8 and UTF-16", () =>
    Effect.gen(function*() {
      const text = "\ufeffü\r\n\r\na\rb\r\n\r\n\r\n"
      for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
        const file = bytes.toString("latin1")
        for (const parts of [[file], [...file]]) assert.deepStrictEqual(yield* cut(...parts), ["\xc3\xbc", "", "a\rb"])
      }
    }))
})

describe("groups of files", () => {
  const file = (size: number, i: number): Files.Found => ({ path: `${i}`, name: `${i}`, size })
  const sizes = (...all: ReadonlyArray<number>) => Files.groups(all.map(file)).map((group) => group.map((f) => f.size))

  it("consecutive small files are grouped, a large file is alone, and the order is kept", () => {
    const large = 5 * 1024 * 1024
    assert.deepStrictEqual(sizes(), [])
    assert.deepStrictEqual(sizes(1, 2, large, 3, large, large, 0), [[1, 2], [large], [3], [large], [large], [0]])
    assert.deepStrictEqual(sizes(...Array.from({ length: 1001 }, () => 1)).map((group) => group.length), [500, 500, 1])
  })
})
