/**
 * Runs this package's statements on a client of `pg`: without the application's type parsers, and one at a time.
 */
import { Buffer } from "node:buffer"
import { startStatement } from "./foreignTransaction.ts"

type Result = { readonly rows: Array<any>; readonly command?: string }

export interface PgClient {
  /** It is the same for all proxies of a client. The native client has none. */
  readonly connection?: object
  query(config: object | string, values: unknown): Promise<Result>
  getTypeParser(oid: number, format: string): (text: string) => unknown
}

export const isPgClient = (db: object): db is PgClient => typeof (db as PgClient).getTypeParser === "function"

/** The native client prepares each text that comes with a list of values, so it takes only one statement at a time. */
export const isJavaScriptClient = (db: object): boolean => isPgClient(db) && db.connection !== undefined

/**
 * The native client of `pg` turns each parameter into a text, which would spoil bytes. So these bytes give PostgreSQL's hex form then. That
 * also works through a library that hides its client, and costs other drivers nothing.
 */
export const asParameter = (value: unknown): unknown => {
  if (!(value instanceof Uint8Array)) return value
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  return Object.defineProperty(bytes, Symbol.toPrimitive, asHex)
}

const asHex = {
  value(this: Buffer) {
    return `\\x${this.toString("hex")}`
  }
}

const textOid = 25
const sample = " A text "

/** Whether the application leaves texts as they are. Each statement asks, because its parsers may change at any time. */
const keepsTexts = (db: PgClient): boolean => {
  try {
    return db.getTypeParser(textOid, "text")(sample) === sample
  } catch {
    return false
  }
}

/**
 * The results are texts that no usual parser changes (`texts.ts`), and the JavaScript client is kept from any other too. The statement goes
 * as plain text where it can, because the application's wrapper around `query` may take nothing else.
 */
export const queryWithOwnParsers = (db: PgClient, text: string, values: unknown): Promise<Result> => {
  if (keepsTexts(db)) return db.query(text, values)
  const getTypeParser = (oid: number, format: string) => format === "binary" ? db.getTypeParser(oid, format) : String
  return db.query({ text, types: { getTypeParser } }, values)
}

/** Rejects in place of throwing, so that a turn never ends before its promise is stored. */
const begin = (db: PgClient, text: string, values: unknown): Promise<Result> => {
  try {
    return queryWithOwnParsers(db, text, values)
  } catch (error) {
    return Promise.reject(error)
  }
}

/** The turns of one connection's statements. A statement that needn't wait begins synchronously. */
class Turns {
  #isTaken = false
  readonly #waiting: Array<() => void> = []
  #start: Promise<Result> | undefined

  query(db: PgClient, text: string, values: unknown): Promise<Result> {
    if (text !== startStatement) return this.#inTurn(db, text, values)
    return this.#start ??= begin(db, text, values).finally(() => this.#start = undefined)
  }

  async #inTurn(db: PgClient, text: string, values: unknown): Promise<Result> {
    if (this.#isTaken) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.#isTaken = true
    try {
      if (this.#start !== undefined) await Promise.allSettled([this.#start])
      return await begin(db, text, values)
    } finally {
      const next = this.#waiting.shift()
      this.#isTaken = next !== undefined
      next?.()
    }
  }
}

const turnsOf = new WeakMap<object, Turns>()

/**
 * For calls that may overlap in the application's transaction, because `pg` has deprecated its own queue.
 *
 * Only the statement for a call's start takes no turn, because the application's next statement could be a rollback, and must not overtake it.
 * Overlapping calls share that statement, so at most one of ours waits in the queue.
 */
export const queryInTurn = (db: PgClient, text: string, values: unknown): Promise<Result> => {
  const connection = db.connection ?? db
  let turns = turnsOf.get(connection)
  if (turns === undefined) turnsOf.set(connection, turns = new Turns())
  return turns.query(db, text, values)
}
