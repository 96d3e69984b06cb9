/**
 * Finds the record of an undecodable Avro message that the reader's union lacks, by the rules of `unions/unknownCase.ts`.
 */
import { hasFields, ownField } from "../plainData.ts"
import { markOf } from "../unions/unionCases.ts"
import { type Cases, soleCaseOf, tagIn, tagOf } from "../unions/unknownCase.ts"
import { pairFields } from "./resolution.ts"
import { recordsOf, type Type } from "./type.ts"
import { caseFor } from "./unionPairing.ts"

const casesIn = (value: unknown, written: Type, wanted: Type, isWhole: boolean): Cases => {
  const [cases, readers] = [recordsOf(written), recordsOf(wanted)]
  if (readers.length === 0) return []
  const isUnion = cases.length > 1 || readers.length > 1
  const tag = tagOf([...new Set(readers.flatMap(({ member }) => member ?? []))], cases.length > 1)
  // A record has no mark if it is the only one of its union.
  const writer = cases.find(({ fullName }) => fullName === (markOf(value) ?? fullName))
  if (!hasFields(value) || writer === undefined) return isUnion || tag !== undefined ? [undefined] : []
  const namesType = isWhole || isUnion
  const sent = tag && tagIn(value, tag)
  if (sent !== undefined) return [namesType && !tag!.known.has(sent) ? String(sent) : undefined]
  const found = caseFor(writer, cases, readers)
  const isLacking = found === undefined || ("record" in found && found.record.isUnwanted)
  if (isLacking || isUnion || tag !== undefined) return [namesType && isLacking ? writer.name : undefined]
  const { targets } = pairFields(writer.fields, readers[0].fields)
  return writer.fields.flatMap(({ name, type }, i) => {
    const target = targets[i]
    // The option `envelope` puts the whole value into a record's only field.
    const isAll = isWhole && writer.fields.length === 1
    return target && !target.isSkipped ? casesIn(ownField(value, name), type, target.type, isAll) : []
  })
}

/** `value` is the message as the writer's own type reads it. */
export const unknownCaseInAvro = (value: unknown, written: Type, wanted: Type): string | undefined =>
  soleCaseOf(casesIn(value, written, wanted, true))
