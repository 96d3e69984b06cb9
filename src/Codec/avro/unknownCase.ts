/**
 * Finds the record of an undecodable Avro message that the reader's union lacks, by the rules of `unions/unknownCase.ts`.
 */
import { hasFields, ownField } from "../plainData.ts"
import { markOf } from "../unions/unionCases.ts"
import { tagIn, tagOf } from "../unions/unknownCase.ts"
import { pairFields } from "./resolution.ts"
import { recordsOf, type Type } from "./type.ts"
import { caseFor } from "./unionPairing.ts"

/** `value` is the message as the writer's own type reads it. */
export const unknownCaseInAvro = (value: unknown, written: Type, wanted: Type): string | undefined => {
  const [cases, readers] = [recordsOf(written), recordsOf(wanted)]
  // A record has no mark if it is the only one of its union.
  const writer = cases.find(({ fullName }) => fullName === (markOf(value) ?? fullName))
  if (!hasFields(value) || writer === undefined || readers.length === 0) return undefined
  const tag = tagOf([...new Set(readers.flatMap(({ member }) => member ?? []))], cases.length > 1)
  const sent = tag && tagIn(value, tag)
  if (sent !== undefined) return tag!.known.has(sent) ? undefined : String(sent)
  const found = caseFor(writer, cases, readers)
  if (found === undefined || ("record" in found && found.record.isUnwanted)) return writer.name
  if (tag !== undefined || cases.length > 1 || readers.length > 1) return undefined
  const { targets } = pairFields(writer.fields, readers[0].fields)
  for (const [i, { name, type }] of writer.fields.entries()) {
    const target = targets[i]
    const inner = target && !target.isSkipped ? unknownCaseInAvro(ownField(value, name), type, target.type) : undefined
    if (inner !== undefined) return inner
  }
  return undefined
}
