/**
 * The statements that the connection of an inbox's handler refuses.
 */
import { assert, it } from "vitest"
import { controlsTransaction } from "../../src/Sql/transactionControl.ts"

const harmless = [
  "",
  "-- ; COMMIT '\r",
  "/* /* ; END */ ; COMMIT ' */",
  "SELECT '; COMMIT', 'it''s; END', '\\', '--';",
  "SELECT E'\\'; COMMIT ''\\'; END \\\\', date'\\';",
  "SELECT E'a'\n'\\'; COMMIT';",
  `SELECT 1 AS "; COMMIT '", $1, a$b$, CASE WHEN true THEN 1 END;`,
  "DO $$ BEGIN NULL; END $$; DO $ä$ BEGIN PERFORM $$;$$; END $ä$;",
  "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END;",
  "SAVEPOINT a; ROLLBACK TO a; rollback work /* */ to savepoint a; PREPARE p AS SELECT 1;"
]
const controls = [
  "BEGIN",
  "start/**/transaction",
  "Commit AND CHAIN",
  "END;",
  "ABORT",
  "ROLLBACK",
  "PREPARE TRANSACTION 'a'"
]

it.each(harmless)("transaction control is found after, and not inside: %j", (first) => {
  for (const second of harmless) {
    assert.isFalse(controlsTransaction(first + second), second)
    for (const control of controls) assert.isTrue(controlsTransaction(first + second + control), second + control)
  }
})

it("an unfinished quotation hides the rest", () => {
  for (const start of ["'", "E'", "$a$", "/*"]) assert.isFalse(controlsTransaction(start + "\\n; COMMIT"))
})
