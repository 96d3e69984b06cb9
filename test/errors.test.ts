/**
 * The table of docs/errors.md has every reason, with its fields and whether it is retryable. Copies of the package know
 * each other's errors.
 */
import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import * as PulsarError from "../src/PulsarError.ts"

const page = readFileSync(new URL("../docs/errors.md", import.meta.url), "utf8")
const rows = new Map(
  [...page.matchAll(/^\| `(\w+Error)` \|(.*)\|$/gm)].map((
    [, tag, cells]
  ) => [tag, cells.split("|").map((cell) => cell.trim())])
)
const reasons = [...PulsarError.Reason.members, ...PulsarError.TransactionError.fields.reason.members]
  .map((reason) => ({ tag: reason.fields._tag.schema.literal, reason }))

/** The page's conditions, each with fields that meet it and fields that don't. */
const conditions: Record<string, { readonly met: ReadonlyArray<object>; readonly unmet: ReadonlyArray<object> }> = {
  "if `outdated` or `temporary`": { met: [{ outdated: true }, { temporary: true }], unmet: [{}] },
  "if `hasAcknowledged`": { met: [{ hasAcknowledged: true }], unmet: [{ hasAcknowledged: false }] },
  "if its cause is": { met: [{ cause: { isRetryable: true } }], unmet: [{}, { cause: { isRetryable: false } }] },
  "if `kind` is `source`": { met: [{ kind: "source" }], unmet: [{ kind: "key" }, { kind: "payload" }] },
  "if `kind` is not `conflict` or `nested`": {
    met: ["timeout", "disconnected", "duplicate", "broker"].map((kind) => ({ kind })),
    unmet: [{ kind: "conflict" }, { kind: "nested" }]
  }
}

const noFields = new Proxy({}, { get: (_, field) => assert.fail(`isRetryable depends on ${String(field)}`) })

describe("docs/errors.md", () => {
  it("docs/errors.md lists every error reason, in alphabetical order", () => {
    assert.deepStrictEqual([...rows.keys()], reasons.map(({ tag }) => tag).sort())
  })

  it.each(reasons)("docs/errors.md describes $tag", ({ reason, tag }) => {
    const [retryable, fields, cause, cure] = rows.get(tag) ?? []
    assert.sameMembers(
      fields.match(/\w+/g) ?? [],
      Object.keys(reason.fields).filter((field) => !["_tag", "message", "cause"].includes(field))
    )
    assert.isNotEmpty(cause)
    assert.isNotEmpty(cure)

    const isRetryableWith = (values: object) => Reflect.get(reason.prototype, "isRetryable", values)
    if (retryable in conditions) {
      assert.isTrue(conditions[retryable].met.every(isRetryableWith))
      assert.isFalse(conditions[retryable].unmet.some(isRetryableWith))
    } else {
      assert.strictEqual(retryable, isRetryableWith(noFields) ? "yes" : "no")
    }
  })
})

it.each(["PulsarError", "ClaimCheck/errors"])(
  "instanceof knows the errors of another copy of %s, and no others",
  async (file) => {
    const [ours, theirs] = await Promise.all(["", "?copy"].map((query) => import(`../src/${file}.ts${query}`)))
    const names = Object.keys(ours).filter((name) => ours[name].prototype instanceof Error)
    assert.isAbove(names.length, 5)
    const classesOf = (value: unknown) => names.filter((name) => value instanceof ours[name])
    for (const name of names) {
      assert.notStrictEqual(ours[name], theirs[name])
      const error = Object.create(theirs[name].prototype)
      assert.deepStrictEqual(classesOf(error), [name])
      assert.strictEqual(PulsarError.isPulsarError(error), name === "PulsarError")
      class Special extends ours[name] {}
      assert.deepStrictEqual(
        [error instanceof Special, Object.create(Special.prototype) instanceof Special],
        [false, true]
      )
      assert.isEmpty(
        [null, "", { name: error.name }, Object.assign(new Error(), { name: error.name })].flatMap(classesOf)
      )
    }
  }
)
