/**
 * Makes a `SchemaError` whose text has a bounded length, and `*` for the key of a record, which is data.
 *
 * Effect's text has a line for each member of each union on the way to a wrong value, and each line has the whole path. For
 * nested unions it doubles with each level.
 */
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import * as SchemaIssue from "effect/SchemaIssue"

type Path = ReadonlyArray<PropertyKey>

const maxProblems = 12
const maxKeys = 24
const maxKeyLength = 100
const gap = "…"

const isLong = (key: PropertyKey): key is string => typeof key === "string" && key.length > maxKeyLength

/** Keeps the beginning and the end of a long path. Returns a short path itself. */
const shortened = (path: Path): Path => {
  const keys = path.length > maxKeys ? [...path.slice(0, maxKeys / 2 - 1), gap, ...path.slice(-maxKeys / 2)] : path
  return keys.some(isLong) ? keys.map((key) => isLong(key) ? key.slice(0, maxKeyLength - 1) + gap : key) : keys
}

const partsOf = (issue: SchemaIssue.Issue): ReadonlyArray<SchemaIssue.Issue> =>
  issue._tag === "Pointer" || issue._tag === "Encoding" ? [issue.issue] : "issues" in issue ? issue.issues : []

/** Whether a part of an issue points at a key that the schema doesn't declare. */
const isAtData = (issue: SchemaIssue.Issue, part: SchemaIssue.Issue): part is SchemaIssue.Pointer =>
  issue._tag === "Composite" && issue.ast._tag === "Objects" && part._tag === "Pointer" &&
  !issue.ast.propertySignatures.some(({ name }) => String(name) === String(part.path[0]))

/** The error keeps a small issue as it is. Of a large issue it has the first problems. */
export const schemaErrorOf = (root: SchemaIssue.Issue): Schema.SchemaError => {
  const problems: Array<SchemaIssue.Issue> = []
  let isChanged = false
  // The issue may be nested too deeply for a recursive function.
  const pending: Array<readonly [SchemaIssue.Issue, Path]> = [[root, []]]
  while (pending.length > 0 && problems.length < maxProblems) {
    const [issue, outer] = pending.pop()!
    const whole = issue._tag === "Pointer" ? [...outer, ...issue.path] : outer
    const path = shortened(whole)
    isChanged ||= path !== whole
    const parts = partsOf(issue)
    if (parts.length === 0) problems.push(new SchemaIssue.Pointer(path, issue))
    for (const part of parts.toReversed()) {
      const isHidden = isAtData(issue, part)
      isChanged ||= isHidden
      pending.push([isHidden ? new SchemaIssue.Pointer(["*", ...part.path.slice(1)], part.issue) : part, path])
    }
  }
  if (pending.length > 0) problems.push(new SchemaIssue.InvalidValue({ message: "and further problems" }))
  else if (!isChanged) return new Schema.SchemaError(root)
  return new Schema.SchemaError(new SchemaIssue.Composite(SchemaAST.unknown, [problems[0], ...problems.slice(1)]))
}

/** Effect exports the class of each kind of node under the name of its tag. */
const isOfThisCopy = (ast: SchemaAST.AST): boolean => ast instanceof SchemaAST[ast._tag]

/** A note for the errors of a schema that another copy of Effect has made. If either copy is Effect 4.1, the parser refuses valid values. */
export const otherCopyNote = ({ ast }: Schema.Top): string =>
  isOfThisCopy(ast) ?
    "" :
    " (if the value is valid, the cause is a schema from another copy of Effect, as under jest; " +
    "upgrade Effect, load one copy as ES modules, or use Codec.standard(Schema.toStandardSchemaV1(schema)))"
