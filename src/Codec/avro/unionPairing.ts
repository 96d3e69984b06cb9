/**
 * Matches the records of an Avro union to their cases: between a definition and an Effect Schema, and between a writer
 * and a reader.
 *
 * Names and tags decide. The order of a union is ignored, because two programs may list its cases differently.
 */
import { toAvroName } from "../effectSchema/avroDefinition.ts"
import { literalsOf, type Member, propertiesOf } from "../effectSchema/members.ts"
import { hasName } from "./resolution.ts"
import type { RecordType } from "./type.ts"

/** Compares names without case and separators, so that the tag `order_placed` matches `OrderPlaced`. */
export const isSameWord = (a: unknown, b: string): boolean => {
  const lettersOf = (text: string) => text.replace(/[\s_.-]/g, "").toLowerCase()
  return typeof a === "string" && lettersOf(a) === lettersOf(b)
}

type Match = (record: RecordType, member: Member) => boolean

const hasField = ({ fields }: RecordType, name: string): boolean => fields.some((field) => field.name === name)
const hasTag = (member: Member, is: (tag: unknown) => boolean) => literalsOf(member).some(({ literal }) => is(literal))

/** The ways to match a record to a union member by name, the strictest first. */
const byName: ReadonlyArray<Match> = [
  ({ fullName }, member) => member.identifier === fullName,
  ({ fullName }, member) => hasTag(member, (tag) => tag === fullName),
  ({ name }, { identifier }) => identifier !== undefined && (identifier === name || toAvroName(identifier) === name),
  ({ name }, member) => hasTag(member, (tag) => tag === name),
  ({ aliases, name }, member) =>
    [name, ...aliases].some((it) => isSameWord(member.identifier, it) || hasTag(member, (tag) => isSameWord(tag, it)))
]

export const holds: Match = (record, member) =>
  [...propertiesOf(member).values()].every(({ literal, name }) => literal !== undefined || hasField(record, name))

const byFields: ReadonlyArray<Match> = [
  (record, member) => holds(record, member) && record.fields.every(({ name }) => propertiesOf(member).has(name)),
  holds
]

/**
 * Whether a union member has an identifier or a tag, and the record has no field for that tag, so that no message could
 * confirm that the two match.
 */
export const claimsCase: Match = (record, member) =>
  !literalsOf(member).some(({ name }) => hasField(record, name)) &&
  (member.identifier !== undefined || literalsOf(member).length > 0)

export interface Pairing {
  readonly members: ReadonlyMap<RecordType, Member>
  /** The records that were matched to a union member by guessing. */
  readonly guessed: ReadonlyArray<RecordType>
}

export const pairMembers = (
  records: ReadonlyArray<RecordType>,
  structs: ReadonlyArray<Member>,
  mayGuess: Match
): Pairing => {
  const members = new Map<RecordType, Member>()
  const [freeRecords, freeStructs] = [new Set(records), new Set(structs)]
  const pair = (record: RecordType, member: Member) => {
    members.set(record, member)
    freeRecords.delete(record)
    freeStructs.delete(member)
  }
  const pairUnique = (matches: Match) => {
    for (const member of freeStructs) {
      const [record, ...others] = [...freeRecords].filter((it) => matches(it, member))
      if (record === undefined || others.length > 0) continue
      if ([...freeStructs].every((it) => it === member || !matches(record, it))) pair(record, member)
    }
  }
  byName.forEach(pairUnique)
  for (const matches of byFields) pairUnique((record, member) => !claimsCase(record, member) && matches(record, member))
  const certain = new Set(members.keys())
  for (const matches of byFields) pairUnique((record, member) => mayGuess(record, member) && matches(record, member))
  for (const member of freeStructs) {
    const record = [...freeRecords].find((it) => mayGuess(it, member))
    if (record !== undefined) pair(record, member)
  }
  return { members, guessed: [...members.keys()].filter((record) => !certain.has(record)) }
}

/** Which record of the reader's union reads a writer's record: always the same one, or one chosen by a field's value. */
export type Case =
  | { readonly record: RecordType; readonly isGuess?: boolean }
  /** The value of this field in each message selects the reader's record. */
  | { readonly field: string; readonly records: ReadonlyMap<unknown, RecordType> }

const literalsIn = (writer: RecordType, { member }: RecordType) =>
  member === undefined ? [] : literalsOf(member).filter(({ name }) => hasField(writer, name))

const byLiteral = (writer: RecordType, readers: ReadonlyArray<RecordType>): Case | undefined => {
  for (const { name: field } of literalsIn(writer, readers[0])) {
    const literalOf = (reader: RecordType) => literalsIn(writer, reader).find(({ name }) => name === field)?.literal
    const records = new Map<unknown, RecordType>(readers.map((reader) => [literalOf(reader), reader]))
    if (records.size < readers.length || records.has(undefined)) continue
    return records.has(writer.name) ? { record: records.get(writer.name)! } : { field, records }
  }
  return undefined
}

/** Among records with generated names, finds the one whose fields best match the writer's. */
const byShape = (writer: RecordType, readers: ReadonlyArray<RecordType>): RecordType | undefined => {
  const stemOf = ({ name }: RecordType) => name.replace(/(?<!\d)\d+$/, "")
  const scoreOf = ({ fields }: RecordType) => {
    const shared = fields.filter(({ name }) => hasField(writer, name)).length
    return shared === fields.length && shared === writer.fields.length ? Infinity : shared
  }
  const related = readers.filter((reader) => reader.isAnonymous && stemOf(reader) === stemOf(writer))
  const best = related.filter((reader) => related.every((other) => scoreOf(other) <= scoreOf(reader)))
  return best.find(({ name }) => name === writer.name) ??
    (best.length === 1 && scoreOf(best[0]) === Infinity ? best[0] : undefined)
}

/**
 * Finds the reader's record for a writer's. `cases` are the records of the writer's union, `readers` those of the
 * reader's.
 */
export const caseFor = (
  writer: RecordType,
  cases: ReadonlyArray<RecordType>,
  readers: ReadonlyArray<RecordType>
): Case | undefined => {
  if (readers.length === 0) return undefined
  if (readers.length === 1 && cases.length === 1) return { record: readers[0] }
  const wanted = readers.filter(({ isUnwanted }) => !isUnwanted)
  const decided = wanted.length > 1 && wanted.length === readers.length ? byLiteral(writer, wanted) : undefined
  if (decided !== undefined) return decided
  const tagsOf = (reader: RecordType) =>
    reader.member === undefined ? [] : literalsOf(reader.member).map((it) => it.literal)
  /** The ways to match a reader's record to a writer's, the strictest first. */
  const matches: ReadonlyArray<(reader: RecordType, written: RecordType) => boolean> = [
    (reader, { fullName, name }) => fullName !== name && tagsOf(reader).includes(fullName),
    (reader, { fullName }) => !reader.isAnonymous && reader.fullName === fullName,
    (reader, written) => !reader.isAnonymous && hasName(reader, written),
    (reader, { name }) => tagsOf(reader).some((tag) => isSameWord(tag, name))
  ]
  /** The writer's records whose names match a reader's record. */
  const namesakesOf = (reader: RecordType) =>
    matches.map((match) => cases.filter((it) => match(reader, it))).find((found) => found.length > 0) ?? []
  const named = readers.filter((reader) => {
    const namesakes = namesakesOf(reader)
    return namesakes.length === 1 && namesakes[0] === writer
  })
  const record = matches.flatMap((match) => named.filter((reader) => match(reader, writer)))[0] ??
    readers.find((reader) => !reader.isAnonymous && reader.aliases.includes(writer.name)) ??
    (readers.length > 1 ? byShape(writer, readers) : undefined)
  if (record !== undefined) return { record }
  const [only] = readers
  if (readers.length > 1 || namesakesOf(only).length > 0 || only.constants !== undefined) return undefined
  // The Effect Schema checks the value of a tag field that the writer's record has.
  if (literalsIn(writer, only).length > 0) return { record: only }
  return only.member !== undefined && claimsCase(writer, only.member) ? undefined : { record: only, isGuess: true }
}
