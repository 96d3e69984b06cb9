/** Schemas in the forms that applications commonly have, and the rows of a table for them. */
import { scope, type } from "arktype"
import * as v from "valibot"
import { z } from "zod"
import * as mini from "zod/mini"
import { z as z3 } from "zod/v3"
import { type AnySchema, camelCase, passwordHash, randomId } from "./sending.ts"

const createdAt = new Date("2025-03-01T08:00:00.000Z")

const required = {
  id: "0193e0a4-7c1e-7000-8000-000000000001",
  kind: "person",
  email: " Ada@example.com",
  role: "admin",
  first_name: "Ada",
  balance: "12.50",
  views: 2n ** 62n,
  active: true,
  createdAt,
  address: { city: "Bern", passwordHash },
  passwordHash,
  avatar: Buffer.from("png")
}

const optional = {
  nickname: "ada",
  traceId: "t-1",
  deletedAt: new Date("2025-06-01T12:30:00.500Z"),
  tags: "a,b",
  settings: { theme: "dark" },
  logins: [createdAt],
  orders: [{ sku: "a", quantity: 2, shippedAt: createdAt, passwordHash }]
}

/** Whole rows. Their optional columns are filled, `null`, or absent. Each call makes new ones, because a library may change them. */
export const rows = (): Readonly<Record<string, object>> =>
  structuredClone({
    filled: { ...required, ...optional },
    empty: { ...required, ...Object.fromEntries(Object.keys(optional).map((key) => [key, null])) },
    sparse: required
  })

/** A schema whose sends are refused has words of that refusal, and the schema that follows its advice. */
export type Case = readonly [title: string, schema: AnySchema, refusal?: readonly [words: string, cured: AnySchema]]

const withoutHash = ({ passwordHash: _hash, ...user }: any): object => user
const orId = (id?: string | null) => id ?? randomId()
const orEmpty = (list: unknown) => list ?? []
const split = (text?: string | null) => text?.split(",") ?? []
const dropped = "drops the key passwordHash"

const zodCases = (): ReadonlyArray<Case> => {
  const User = z.object({ id: z.uuid(), email: z.string() })
  const Row = User.extend({ passwordHash: z.string(), createdAt: z.date(), deletedAt: z.date().nullish() })
  const Line = z.object({ sku: z.string(), quantity: z.int().positive() })
  const Company = z.object({ kind: z.literal("company"), createdAt: z.string(), passwordHash: z.string() })
  const Person = z.object({ kind: z.literal("person"), createdAt: z.date() })
  const linesOf = (shippedAt: z.ZodType) =>
    z.object({ orders: z.preprocess(orEmpty, z.array(Line.extend({ shippedAt }))) })
  return [
    ["a few columns", User],
    ["a table without its secret", Row.omit({ passwordHash: true })],
    ["picked columns of a patch", Row.pick({ id: true, deletedAt: true }).partial()],
    ["nullable columns", User.extend({ nickname: z.string().nullable(), deletedAt: z.date().nullable() })],
    ["optional columns", User.extend({ nickname: z.string().optional(), deletedAt: z.date().optional() })],
    ["coerced columns", z.object({ balance: z.coerce.number(), createdAt: z.coerce.date(), views: z.coerce.bigint() })],
    [
      "a bigint and a list of dates",
      z.object({ views: z.bigint().nonnegative(), logins: z.array(z.date()).nullish() })
    ],
    [
      "a cleaned and branded text",
      z.object({ email: z.string().trim().toLowerCase().pipe(z.email()).brand("Email") }).readonly()
    ],
    [
      "defaults",
      z.object({
        traceId: z.string().default(randomId),
        locale: z.string().default("en"),
        seenAt: z.date().default(() => createdAt)
      })
    ],
    ["an id that a transform makes", z.object({ traceId: z.string().nullish().transform(orId) })],
    ["null as undefined", z.object({ nickname: z.string().nullish().transform((it) => it ?? undefined) })],
    ["a list in a text", z.object({ tags: z.string().nullish().transform(split) })],
    [
      "an enum with a fallback",
      z.object({ role: z.enum(["member", "guest"]).catch("guest"), nickname: z.string().catch("") })
    ],
    ["a JSON column", User.extend({ settings: z.record(z.string(), z.json()).nullish() })],
    [
      "relations",
      z.object({
        address: z.object({ city: z.string() }),
        orders: z.array(Line.extend({ shippedAt: z.date() })).nullish()
      })
    ],
    ["a list for null", z.object({ orders: z.preprocess(orEmpty, z.array(Line)) })],
    ["a row or its text", z.preprocess((it) => typeof it === "string" ? JSON.parse(it) : it, User)],
    ["renamed columns", z.object({ first_name: z.string(), createdAt: z.date() }).transform(camelCase)],
    [
      "a computed field",
      Row.omit({ passwordHash: true }).transform((it) => ({ ...it, isDeleted: it.deletedAt != null }))
    ],
    [
      "a check of two dates",
      Row.omit({ passwordHash: true }).refine((it) => !it.deletedAt || it.deletedAt > it.createdAt)
    ],
    ["a union with a tag", z.discriminatedUnion("kind", [Company, Person])],
    ["a union without its tag", Person.transform(({ kind: _kind, ...person }) => person)],
    [
      "a union of states",
      z.union([z.object({ deletedAt: z.date() }), z.object({ deletedAt: z.null(), email: z.string() })])
    ],
    ["shared timestamps", User.and(z.object({ createdAt: z.date(), deletedAt: z.date().nullish() }))],
    ["zod/mini", mini.object({ id: mini.string(), deletedAt: mini.nullish(mini.date()) })],
    ["a transform that drops the secret", Row.transform(withoutHash), [dropped, Row.omit({ passwordHash: true })]],
    ["a pipe into fewer columns", Row.pipe(Row.omit({ passwordHash: true }) as never), [
      dropped,
      Row.omit({ passwordHash: true })
    ]],
    ["a preprocessor that renames", z.preprocess(camelCase, z.object({ firstName: z.string() })), [
      "declare the input of that function",
      z.object({ first_name: z.string() }).transform(camelCase).pipe(z.object({ firstName: z.string() }))
    ]],
    ["a date behind a preprocessor", linesOf(z.date()), ["z.coerce.date()", linesOf(z.coerce.date())]],
    ["a date with a fallback", z.object({ deletedAt: z.date().nullable().catch(null) }), [
      "z.coerce.date()",
      z.object({ deletedAt: z.coerce.date().nullable().catch(null) })
    ]]
  ]
}

const zod3Cases = (): ReadonlyArray<Case> => {
  const Stamps = z3.object({ createdAt: z3.date(), deletedAt: z3.date().nullish() })
  const Row = z3.object({ id: z3.string().uuid(), passwordHash: z3.string() }).merge(Stamps)
  return [
    ["a table without its secret", Row.omit({ passwordHash: true })],
    [
      "a date or its text",
      z3.object({ createdAt: z3.preprocess((it) => typeof it === "string" ? new Date(it) : it, z3.date()) })
    ],
    ["a list for null", z3.object({ orders: z3.preprocess(orEmpty, z3.array(z3.object({ sku: z3.string() }))) })],
    ["a text that may be blank", z3.object({ nickname: z3.string().min(2).nullish().or(z3.literal("")) })],
    ["an id that a transform makes", z3.object({ traceId: z3.string().nullish().transform(orId) })],
    ["a transform that drops the secret", Row.transform(withoutHash), [dropped, Row.omit({ passwordHash: true })]]
  ]
}

const valibotCases = (): ReadonlyArray<Case> => {
  const User = v.object({ id: v.pipe(v.string(), v.uuid()), email: v.pipe(v.string(), v.trim(), v.email()) })
  const Row = v.object({ ...User.entries, passwordHash: v.string(), deletedAt: v.nullish(v.date()) })
  const Line = v.object({ sku: v.string() })
  return [
    ["a few columns", User],
    ["a table without its secret", v.omit(Row, ["passwordHash"])],
    ["picked columns of a patch", v.partial(v.pick(Row, ["id", "deletedAt"]))],
    ["nullable columns", v.object({ nickname: v.nullable(v.string()), deletedAt: v.nullable(v.date()) })],
    ["a bigint and a list of dates", v.object({ views: v.bigint(), logins: v.optional(v.array(v.date())) })],
    ["defaults", v.object({ traceId: v.nullish(v.string(), randomId), seenAt: v.optional(v.date(), () => createdAt) })],
    ["an id that a transform makes", v.object({ traceId: v.pipe(v.nullish(v.string()), v.transform(orId)) })],
    [
      "a decimal and a fallback",
      v.object({
        balance: v.pipe(v.string(), v.decimal(), v.transform(Number)),
        role: v.fallback(v.picklist(["guest"]), "guest")
      })
    ],
    ["a list for null", v.object({ orders: v.pipe(v.unknown(), v.transform(orEmpty), v.array(Line) as never) })],
    [
      "a variant",
      v.variant("kind", [
        v.object({ kind: v.literal("company"), passwordHash: v.string() }),
        v.object({ kind: v.literal("person"), createdAt: v.date() })
      ])
    ],
    ["shared timestamps", v.intersect([User, v.object({ createdAt: v.pipe(v.date(), v.minValue(new Date(0))) })])],
    [
      "renamed columns",
      v.pipe(v.object({ first_name: v.string(), deletedAt: v.nullish(v.date()) }), v.transform(camelCase))
    ],
    ["a transform that drops the secret", v.pipe(Row, v.transform(withoutHash)), [
      dropped,
      v.omit(Row, ["passwordHash"])
    ]]
  ]
}

const arkTypeCases = (): ReadonlyArray<Case> => {
  const User = type({ id: "string.uuid", email: "string" })
  const Row = User.and({ passwordHash: "string", createdAt: "Date", "deletedAt?": "Date | null" })
  const { user } = scope({
    user: { id: "string", "orders?": "line[] | null" },
    line: { sku: "string", shippedAt: "Date" }
  }).export()
  return [
    ["a few columns", User],
    ["a table without its secret", Row.omit("passwordHash")],
    ["picked columns of a patch", Row.pick("id", "deletedAt").partial()],
    ["an object that deletes", type({ "+": "delete", id: "string", deletedAt: "Date | null" })],
    ["a bigint and a list of dates", type({ views: "bigint", "logins?": "Date[] | null" })],
    [
      "defaults",
      type({ locale: "string = 'en'", traceId: ["string", "=", randomId], seenAt: ["Date", "=", () => createdAt] })
    ],
    ["an id that a morph makes", type({ traceId: type("string | null").pipe(orId) })],
    ["parsed columns", type({ email: "string.trim", balance: "string.numeric.parse", role: "'admin' | 'guest'" })],
    ["a JSON column", type({ id: "string", "settings?": "Record<string, unknown> | null" })],
    ["relations", user],
    [
      "a union with a tag",
      type({ kind: "'company'", passwordHash: "string" }).or({ kind: "'person'", address: { city: "string" } })
    ],
    ["renamed columns", type({ first_name: "string", createdAt: "Date" }).pipe(camelCase)],
    ["a check of two dates", Row.omit("passwordHash").narrow((it) => !it.deletedAt || it.deletedAt > it.createdAt)],
    ["a morph that drops the secret", Row.pipe(withoutHash), [dropped, Row.omit("passwordHash")]]
  ]
}

export const cases: Readonly<Record<string, ReadonlyArray<Case>>> = {
  "zod 4": zodCases(),
  "zod 3": zod3Cases(),
  valibot: valibotCases(),
  ArkType: arkTypeCases()
}

/** What the library itself makes of a row, if it accepts that. ArkType is told to keep only the declared fields. */
export const parsed = async (schema: AnySchema, row: object): Promise<{ readonly value: unknown } | undefined> => {
  const judge: AnySchema = (schema as any).onDeepUndeclaredKey?.("delete") ?? schema
  const result = await judge["~standard"].validate(row)
  return result.issues === undefined ? result : undefined
}
