/**
 * Remembers a digest of the payload for the latest ids, to tell a duplicate from another message with the same id.
 */
import { createHash } from "node:crypto"
import * as Content from "../ClaimCheck/content.ts"
import * as Framing from "../ClaimCheck/framing.ts"

const maxIds = 10_000

/** A claim's key has the digest of its object. The key itself won't do, because it may be unique to one send. */
const digestOf = (payload: Uint8Array | null): string => {
  if (!payload) return ""
  const framed = Framing.isMarked(payload) ? Framing.parse(payload) : undefined
  const claimed = framed?._tag === "Claim" ? Content.parse(framed.key) : undefined
  return claimed?.sha256 ?? createHash("sha256").update(payload).digest("hex")
}

export class Payloads {
  /** Two generations, because dropping the oldest key of one Map is slow. Each holds up to `maxIds`. */
  private newer = new Map<string, string>()
  private older = new Map<string, string>()

  remember(id: string, payload: Uint8Array | null): void {
    if (this.newer.size === maxIds) [this.older, this.newer] = [this.newer, new Map()]
    this.newer.set(id, digestOf(payload))
  }

  /** Whether the id is remembered with another payload. */
  differs(id: string, payload: Uint8Array | null): boolean {
    const first = this.newer.get(id) ?? this.older.get(id)
    return first !== undefined && first !== digestOf(payload)
  }
}
