/** Draws a schema of a library with a value for it. */
import { pick, type Random } from "../randomDefinitions.ts"
import type { Change, Library } from "./libraries.ts"
import { camelCase, randomId, same, seal } from "./sending.ts"

export interface Drawing {
  readonly library: Library
  /** Whether an object with undeclared keys drops them although it is drawn as a loose one. */
  readonly dropsLooseKeys: boolean
  readonly random: Random
  /** Whether a transform may add the time or a random number. */
  readonly isImpure: boolean
  /** The rules that the draw has broken on purpose. Without any, the send must succeed. */
  readonly risks: Set<"undeclared key" | "late default" | "union without a tag" | "unstorable default">
  secrets: number
}

/** `value` is undefined for an absent field. */
export interface Sample {
  readonly schema: any
  readonly value: unknown
}

/** How a function gets a part, if one does. A default that is a function comes too late for a preprocessed part. */
type Fate = "stored" | "transformed" | "preprocessed"

/** A text that occurs once in a value, so that a test can find it in the message and in the output. */
const secretOf = (drawing: Drawing) => `secret-${++drawing.secrets}!`

export const secretsIn = (text: string): ReadonlyArray<string> => text.match(/secret-\d+!/g) ?? []

/** None drops a declared field, because that fails the send. */
const transformOf = ({ isImpure, random }: Drawing): Change =>
  pick<Change>(random, [
    same,
    seal,
    (it) => ({ renamed: it }),
    (it) => new Map([[1, it]]),
    ...isImpure ? [(it: unknown) => ({ it, at: Date.now(), coin: Math.random() < 0.5 })] : []
  ])

const scalarOf = (drawing: Drawing): Sample => {
  const { library, random } = drawing
  return pick<() => Sample>(random, [
    () => ({ schema: library.text, value: "a" }),
    () => ({ schema: library.number, value: 7 }),
    () => ({ schema: library.coercedDate, value: new Date(5) }),
    () => ({ schema: library.nullable(library.text), value: null }),
    () => ({ schema: library.union(library.number, library.text), value: "b" }),
    () => ({ schema: library.transform(library.text, transformOf(drawing)), value: "c" }),
    () => ({ schema: library.transform(library.coercedDate, transformOf(drawing)), value: new Date(6) }),
    () => ({ schema: library.preprocess(String, library.text), value: 8 })
  ])()
}

const defaultedOf = (drawing: Drawing, fate: Fate): Sample => {
  const { library, random, risks } = drawing
  const { text, withDefault, withFallback } = library
  const given = pick(random, [undefined, undefined, "given"])
  const varying = (schema: unknown, value: unknown = given): Sample => {
    if (fate === "preprocessed") risks.add("late default")
    return { schema, value }
  }
  // zod 4 has a second kind of default, which is an output.
  const hasOutputDefaults = "prefault" in text
  return pick<() => Sample>(random, [
    () => ({ schema: library.optional(text), value: given }),
    () => ({ schema: withDefault(text, "constant"), value: given }),
    () => ({ schema: withDefault(library.transform(text, seal), "constant"), value: given }),
    () => varying(withDefault(text, randomId)),
    () => varying(withDefault(library.transform(text, transformOf(drawing)), randomId)),
    () => varying(withDefault(library.object({ id: withDefault(text, randomId) }), () => ({})), given && {}),
    () => {
      risks.add("unstorable default")
      return varying(withDefault(library.nullable(library.date), () => new Date(9)), given && null)
    },
    ...hasOutputDefaults
      ? [
        () => varying(text.default(randomId)),
        () => ({ schema: text.transform(seal).default(seal("a")), value: given })
      ]
      : [],
    ...withFallback
      ? [
        () => ({ schema: withFallback(text, "constant"), value: pick(random, [given, 1]) }),
        () => varying(withFallback(text, randomId), pick(random, [given, 1, { secret: secretOf(drawing) }]))
      ]
      : []
  ])()
}

class Entity {
  save() {}
}

const isPlainOrEntity = (value: any): boolean => value?.constructor === Object || value instanceof Entity

/** An object with the fields `a` and `b`, and perhaps with the undeclared key `secret`. */
const objectOf = (drawing: Drawing, depth: number, fate: Fate, own: Readonly<Record<string, Sample>> = {}): Sample => {
  const { library, random, risks } = drawing
  const fieldOf = () =>
    random(3) === 0
      ? defaultedOf(drawing, fate)
      : random(2) === 0
      ? scalarOf(drawing)
      : sampleOf(drawing, depth - 1, fate)
  const fields = Object.entries({ ...own, a: fieldOf(), b: fieldOf() })
  const mode = pick(random, ["object", "object", "loose", "strict"] as const)
  const isAllowed = fate === "stored" ? mode !== "strict" : fate === "transformed" && mode === "object"
  const hasSecret = !("secret" in own) && random(isAllowed ? 2 : 12) === 0
  if (hasSecret && !isAllowed) risks.add("undeclared key")
  const given = fields.flatMap(([name, { value }]) => value === undefined ? [] : [[name, value]])
  const holder = random(4) === 0 ? new Entity() : {}
  return {
    schema: library[mode === "loose" && drawing.dropsLooseKeys ? "object" : mode](
      Object.fromEntries(fields.map(([name, { schema }]) => [name, schema]))
    ),
    value: Object.assign(holder, Object.fromEntries(given), hasSecret ? { secret: secretOf(drawing) } : {})
  }
}

const preprocessorOf = ({ random, risks }: Drawing): Change => {
  const change = pick<Change>(random, [
    same,
    camelCase,
    ({ secret: _secret, ...others }) => others,
    // A member that changes its argument and then refuses it would change what the library gives to the next member.
    ...risks.has("union without a tag") ? [] : [(it: any) => (delete it.secret, it)]
  ])
  // In a union, it also gets the values of other members.
  return (it) => isPlainOrEntity(it) ? change(it) : it
}

export const sampleOf = (drawing: Drawing, depth: number, fate: Fate = "stored"): Sample => {
  const { library, random, risks } = drawing
  if (depth <= 0) return scalarOf(drawing)
  const object = (own?: Record<string, Sample>, as = fate) => objectOf(drawing, depth, as, own)
  const around = ({ schema, value }: Sample, wrap: (schema: any) => unknown, hold = (it: unknown) => it) => ({
    schema: wrap(schema),
    value: hold(value)
  })
  const transformed = fate === "stored" ? "transformed" : fate
  const secret = (): Sample => ({ schema: library.optional(library.text), value: secretOf(drawing) })
  const tag = (name: string): Sample => ({ schema: library.literal(name), value: name })
  const unionOf = (join: Library["union"], first: Sample, second: Sample): Sample => ({
    schema: random(2) === 0 ? join(first.schema, second.schema) : join(second.schema, first.schema),
    value: first.value
  })
  return pick<() => Sample>(random, [
    () => object(),
    () => around(object(), library.list, (it) => [it]),
    () => around(object(), library.record, (it) => ({ key: it })),
    () => around(object(), (it) => library.tuple(library.text, it), (it) => ["a", it]),
    () => around(object(), library.nullable),
    () => around(object(), library.lazy ?? same),
    () => around(object(), library.waiting ?? same),
    () => around(object(), (it) => library.withFallback?.(library.nullable(it), null) ?? it),
    () => around(sampleOf(drawing, depth - 1, transformed), (it) => library.transform(it, transformOf(drawing))),
    () => around(object({}, transformed), (it) => library.transform(it, transformOf(drawing))),
    () => around(object({}, transformed), (it) => library.transform(it, ({ a, b }) => seal([a, b]))),
    () => {
      risks.add("undeclared key")
      const schema = library.transform(library.loose({ a: library.text }), ({ a }) => seal(a))
      return { schema, value: { a: "a", ...random(2) === 0 ? { secret: secretOf(drawing) } : {} } }
    },
    () => around(object({}, "preprocessed"), (it) => library.preprocess(preprocessorOf(drawing), it)),
    () => {
      risks.add("undeclared key")
      return around(
        object({ secret: secret() }, "preprocessed"),
        (it) => library.preprocess(preprocessorOf(drawing), it)
      )
    },
    () => unionOf(library.tagged, object({ tag: tag("x") }), object({ tag: tag("y"), secret: secret() })),
    () => {
      risks.add("union without a tag")
      return unionOf(library.union, object(), object({ secret: secret() }))
    },
    () => {
      risks.add("union without a tag")
      const simple = (fields: Record<string, unknown>) => ({ schema: library.object(fields), value: undefined })
      return unionOf(library.union, object(), simple(pick(random, [{}, { a: library.text }, { secret: library.text }])))
    },
    () => {
      if (fate === "preprocessed") risks.add("late default")
      const right = library.object({ a: library.text, c: library.withDefault(library.text, randomId) })
      return {
        schema: library.both(library.loose({ a: library.text }), right),
        value: pick(random, [{ a: "a" }, { a: "a", c: "given" }])
      }
    }
  ])()
}
