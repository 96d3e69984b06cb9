/** The plans of the commands that change something, without a broker. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { makeScan } from "../../../src/cli/claims/claimScan.ts"
import { formatId, isMeant, parseId } from "../../../src/cli/input/values.ts"
import { planResend, type Route, type Target, type Waiting } from "../../../src/cli/letters/resendPlan.ts"
import { cutAfter, effectOf } from "../../../src/cli/subscriptions/cursorPlan.ts"
import { MessageId } from "../../../src/MessageId.ts"
import { countBefore, countStored, entryAt, locate, unacknowledgedOf } from "../../../src/PulsarAdmin/storage.ts"

describe("the plan for a cursor", () => {
  const Count = Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 30 }))

  it.prop(
    "its counts match those of a simple list of all entries",
    { acknowledged: Schema.NonEmptyArray(Schema.NonEmptyArray(Schema.Boolean)), number: Count },
    ({ acknowledged, number }) => {
      const all = acknowledged.flatMap((ledger, i) =>
        ledger.map((isAcknowledged, entry) => ({ ledger: 10 + 3 * i, entry, isAcknowledged }))
      )
      const storage = {
        ledgers: acknowledged.map(({ length }, i) => ({
          ledgerId: 10 + 3 * i,
          entries: i === acknowledged.length - 1 ? 0 : length,
          size: 0,
          offloaded: false
        })),
        lastConfirmedEntry: `${all.at(-1)!.ledger}:${all.at(-1)!.entry}`
      }
      const ranges = all.filter((one) => one.isAcknowledged)
        .map(({ entry, ledger }) => `(${ledger}:${entry - 1}..${ledger}:${entry}]`)
      const open = unacknowledgedOf(storage, { markDeletePosition: "7:4", individuallyDeletedMessages: `[${ranges}]` })
      const waiting = (part: typeof all) => part.filter((one) => !one.isAcknowledged).length

      const cut = number % all.length
      const entry = entryAt(storage, cut)!
      assert.deepStrictEqual(entry, { ledgerId: BigInt(all[cut].ledger), entryId: BigInt(all[cut].entry) })
      assert.deepStrictEqual([countBefore(storage, entry), locate(storage, entry)], [cut, "here"])
      assert.strictEqual(locate(storage, { ...entry, ledgerId: entry.ledgerId + 1n }), "elsewhere")
      assert.deepStrictEqual(effectOf(open, countStored(storage), cut), {
        dropped: waiting(all.slice(0, cut)),
        acknowledgedAfter: all.length - cut - waiting(all.slice(cut))
      })
      assert.strictEqual(waiting(all.slice(0, cutAfter(open, number))), Math.min(number, waiting(all)))
    }
  )
})

describe("the plan of a resend", () => {
  const full = (name: string) => `persistent://public/default/${name}`
  const target = (subscriptions: ReadonlyArray<string>, more?: Partial<Target>): Target => ({
    subscriptions,
    everywhere: subscriptions,
    hasRetention: false,
    isCompacted: false,
    ...more
  })
  const letter = (more?: Partial<Waiting>): Waiting => ({
    messageId: new MessageId(1n, 0n),
    originTopic: full("orders"),
    originSubscription: "billing",
    key: null,
    obstacle: null,
    ...more
  })
  const plan = (letters: Array<Waiting>, targets: Record<string, Target>, route?: Partial<Route>) =>
    planResend(
      letters,
      { topic: "orders-billing-DLQ", to: undefined, toRetry: false, allSubscriptions: false, force: false, ...route },
      { get: (name: string) => targets[name.replace(full(""), "")] ?? "missing" } as never
    )

  it("resends a letter only to a topic where a subscription or retention keeps the copy", () => {
    const goes = (orders: Target, key: string | null = null, force = false) =>
      plan([letter({ key })], { orders }, { force }).going.length === 1
    assert.isFalse(goes(target([])))
    assert.isFalse(goes(target(["billing"], { everywhere: [] })))
    assert.isFalse(goes(target([], { isCompacted: true })))
    assert.isTrue(goes(target([], { isCompacted: true }), "k"))
    assert.isTrue(goes(target([], { hasRetention: true })))
    assert.isTrue(goes(target([]), null, true))
  })

  it("resends to other subscriptions of the original topic only with --all-subscriptions", () => {
    const targets = { orders: target(["billing", "shipping"]), other: target(["a", "b"]) }
    for (const origin of [{}, { originSubscription: null }, { originTopic: full("orders-partition-1") }]) {
      for (const to of [undefined, "orders"]) {
        const all = { ...targets, "orders-partition-1": targets.orders }
        assert.match(plan([letter(origin)], all, { to }).refusals[0], /shipping on .* again.*--all-subscriptions/)
        assert.lengthOf(plan([letter(origin)], all, { to, allSubscriptions: true }).going, 1)
      }
      assert.lengthOf(plan([letter(origin)], targets, { to: "other" }).going, 1)
      assert.lengthOf(plan([letter(origin)], { orders: target(["billing"]) }, { to: "orders" }).going, 1)
    }
    assert.deepStrictEqual(plan([letter()], targets, { allSubscriptions: true }).deliveries, [
      "orders gets 1 copy, for billing, shipping"
    ])
  })

  it("finds the retry topic for the letters of each client", () => {
    for (
      const origin of [
        { originTopic: full("orders-partition-1") },
        { originSubscription: null },
        { originTopic: full("orders-billing-RETRY"), originSubscription: null },
        { originTopic: null, originSubscription: null },
        { originTopic: full("second-topic") }
      ]
    ) {
      const { going } = plan([letter(origin)], { "orders-billing-RETRY": target(["billing"]) }, { toRetry: true })
      assert.deepStrictEqual(going.map(({ topic }) => topic), [full("orders-billing-RETRY")])
    }
  })

  it("sends nothing to a retry topic that another subscription reads", () => {
    for (const names of [[], ["shipping"], ["billing", "shipping"]]) {
      assert.isEmpty(plan([letter()], { "orders-billing-RETRY": target(names) }, { toRetry: true }).going)
    }
  })

  it("resends no letter of a batch if one of them can't be resent", () => {
    const batch = [full("orders"), "a://b"].map((originTopic, i) =>
      letter({ originTopic, messageId: new MessageId(1n, 1n, -1, i, 2) })
    )
    const { going, staying } = plan([letter(), ...batch], { orders: target(["billing"]) })
    assert.deepStrictEqual([going.length, staying.length], [1, 2])
  })
})

describe("the scan for claims", () => {
  const key = `sha256-${"0".repeat(64)}-5`
  const frame = Buffer.concat([Buffer.of(0xac, 1, 1), Buffer.from(key)])
  const scan = (
    ...messages: ReadonlyArray<{ payload: Uint8Array | null; keyBytes?: Uint8Array; isComplete?: false }>
  ) => {
    const orphans = new Map([[key, 0]])
    const { add, doubt } = makeScan(orphans)
    for (const [publishTime, message] of messages.entries()) {
      add({ messageId: new MessageId(1n, 0n), publishTime, isComplete: true, keyBytes: undefined, ...message })
    }
    return { isNeeded: orphans.size === 0, doubt: doubt(-1)?.why }
  }

  it("finds a key in a field, in text and in the message's key", () => {
    assert.isTrue(scan({ payload: Buffer.concat([Buffer.of(2), frame, Buffer.from("0")]) }).isNeeded)
    assert.isTrue(scan({ payload: Buffer.from(JSON.stringify({ key })) }).isNeeded)
    assert.isTrue(scan({ payload: null, keyBytes: frame }).isNeeded)
  })

  it("a message without a claim-check frame is trusted only if it predates the first frame", () => {
    const [plain, inline] = [{ payload: Buffer.from("plain") }, { payload: Buffer.of(0xac, 1, 0) }]
    assert.isUndefined(scan(plain, inline, { payload: null }).doubt)
    assert.match(scan(inline, plain).doubt!, /no frame/)
    assert.match(scan(plain).doubt!, /no frame/)
    assert.match(scan({ ...inline, isComplete: false }, inline).doubt!, /lacks chunks/)
  })
})

it("each form of a typed message id matches its message", () => {
  const chunked = new MessageId(5n, 3n, 1, -1, 0, undefined, { ledgerId: 5n, entryId: 1n })
  const batched = new MessageId(5n, 7n, 1, 2, 3)
  const means = (id: MessageId) => (text: string) => isMeant(parseId(text)!, id)
  assert.notInclude(formatId(chunked), ";")
  assert.isTrue([formatId(chunked), `${chunked}`, "5:1:1", "5:3:1", "5:3"].every(means(chunked)))
  assert.isTrue([formatId(batched), "5:7:1"].every(means(batched)))
  assert.isFalse(["5:7:1:1", "5:7:0:2", "5:6:1:2"].some(means(batched)))
})
