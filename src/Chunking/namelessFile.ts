/** The temporary file of a producer's or consumer's spool. It has no name, so the operating system frees it however the process ends. */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { type Cipheriv, createCipheriv, randomBytes, randomUUID } from "node:crypto"
import { accessSync } from "node:fs"
import { constants, open, unlink } from "node:fs/promises"
import { join } from "node:path"
import { logWarning } from "../Warnings/log.ts"

/** What a spool needs of Node's `FileHandle`. */
export interface Handle {
  writev(parts: ReadonlyArray<Uint8Array>, position: number): Promise<{ readonly bytesWritten: number }>
  read(into: Uint8Array, offset: number, length: number, position: number): Promise<{ readonly bytesRead: number }>
  close(): Promise<void>
}

export type OpenFile = (folder: string) => Promise<Handle>

/** Linux's O_TMPFILE, for which Node has no constant. */
const nameless = 0o20000000 | constants.O_DIRECTORY | constants.O_RDWR

const openAndUnlink: OpenFile = async (folder) => {
  const path = join(folder, `effect-pulsar-${randomUUID()}`)
  const file = await open(path, "wx+", 0o600)
  try {
    await unlink(path)
    return file
  } catch (error) {
    await file.close()
    throw error
  }
}

const openNameless: OpenFile = (folder) =>
  process.platform === "linux"
    ? open(folder, nameless, 0o600).catch(() => openAndUnlink(folder))
    : openAndUnlink(folder)

/** The disk of a consumer's spool. Tests provide one that fails. */
export const OpenFile = Context.Reference<OpenFile>("effect-pulsar/OpenFile", { defaultValue: () => openNameless })

export const folderAdvice = (folder: string, code: unknown, option: string): string =>
  `no temporary file can be made in ${folder} (${code}); set ${option} to a writable folder that exists`

/** Warns of an unusable folder, which a spool may otherwise notice only after days. */
export const checkFolder = (folder: string, option: string, topic: string | undefined): Effect.Effect<void> => {
  try {
    accessSync(`${folder}/.`, constants.W_OK)
    return Effect.void
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return logWarning("spool_folder_unusable", topic, folderAdvice(folder, code, option))
  }
}

const aesBlockBytes = 16

export class NamelessFile {
  private readonly open: () => Promise<Handle>
  /** The key exists only in memory, and serves only this file. */
  private readonly key: Uint8Array | undefined
  private handle: Handle | undefined

  constructor(folder: string, isEncrypted: boolean, openFile = openNameless) {
    this.open = () => openFile(folder)
    this.key = isEncrypted ? randomBytes(32) : undefined
  }

  /** In counter mode the same operation encrypts and decrypts, from any position on. */
  private cipherAt(position: number): Cipheriv | undefined {
    if (this.key === undefined) return undefined
    const counter = Buffer.alloc(aesBlockBytes)
    counter.writeBigUInt64BE(BigInt(Math.floor(position / aesBlockBytes)), 8)
    const cipher = createCipheriv("aes-256-ctr", this.key, counter)
    cipher.update(new Uint8Array(position % aesBlockBytes))
    return cipher
  }

  /** The first write makes the file. Await it before the next write or `close`, and write no position twice. */
  async write(parts: ReadonlyArray<Uint8Array>, position: number): Promise<void> {
    this.handle ??= await this.open()
    const cipher = this.cipherAt(position)
    const end = parts.reduce((sum, { length }) => sum + length, position)
    for (let rest = parts.map((part) => cipher?.update(part) ?? part); position < end;) {
      const { bytesWritten } = await this.handle.writev(rest, position)
      position += bytesWritten
      if (position < end) rest = [Buffer.concat(rest).subarray(bytesWritten)]
    }
  }

  /** Fills `into`, and returns it or its decrypted copy. */
  async read(position: number, into: Uint8Array): Promise<Uint8Array> {
    for (let at = 0; at < into.length;) {
      const { bytesRead } = await this.handle!.read(into, at, into.length - at, position + at)
      if (bytesRead === 0) throw new Error("the temporary file has lost its end")
      at += bytesRead
    }
    return this.cipherAt(position)?.update(into) ?? into
  }

  get isOpen(): boolean {
    return this.handle !== undefined
  }

  /** It never fails, because nobody needs the bytes any more. */
  async close(): Promise<void> {
    const { handle } = this
    this.handle = undefined
    await handle?.close().catch(() => {})
  }
}
