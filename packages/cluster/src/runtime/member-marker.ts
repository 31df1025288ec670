import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Store } from '@caskade/engine'
import type { Cancel, Runtime } from '@caskade/engine/internal'
import type { NodeId } from '../port/identity.js'
import { wholeEpochIn } from './stored-member.js'

/**
 * The content of the `MEMBER` file, which identifies a member even if its state store is corrupt or missing. See
 * docs/internals/cluster/peer-formats.md#identity-format.
 */
export interface MemberMarker {
  /** The cluster id. Both it and `id` are absent if the file is corrupt. */
  readonly clusterId?: string
  readonly id?: NodeId
  /** The peer addresses of the other members. */
  readonly addresses: readonly string[]
  /** Sequence number up to which the state store was fsynced. */
  readonly sequence: number
  /** Epoch of a topology in which the member's strong store has all records. `open()` reads it, in `whole-store.ts`. */
  readonly wholeEpoch?: number | undefined
  /**
   * Set if the member's state store was corrupt, and its files are being moved to `lost/member` (`moving`) or have been
   * moved there (`moved`).
   */
  readonly step?: 'moving' | 'moved'
}

const markerPath = (directory: string): string => join(directory, 'MEMBER')
const checksumOf = (json: string) => crc32(json).toString(16).padStart(8, '0')
const delayMs = 100

/**
 * Reads the `MEMBER` file. Returns `undefined` if there is none: either the node has never been a member, or it was one
 * only under an old release that does not write the file.
 */
export function readMemberMarker(directory: string): MemberMarker | undefined {
  let text: string
  try {
    text = readFileSync(markerPath(directory), 'utf8')
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code!)) return undefined
    throw error
  }
  const [json = '', checksum] = text.split('\n')
  return checksum === checksumOf(json) ? JSON.parse(json) : { addresses: [], sequence: 0 }
}

export function writeMemberMarker(directory: string, marker: MemberMarker, flush = false): void {
  const [path, json] = [markerPath(directory), JSON.stringify({ version: 1, ...marker })]
  writeFileSync(`${path}.tmp`, `${json}\n${checksumOf(json)}\n`, { flush })
  renameSync(`${path}.tmp`, path)
}

/**
 * Keeps the `MEMBER` file up to date. At startup, the node compares the sequence number in that file with its state
 * store's, to detect lost writes. The file is not fsynced, because a stale one merely detects fewer lost writes.
 */
export class MemberMarkerWriter {
  readonly #directory: string
  readonly #runtime: Runtime
  readonly #store: Store
  readonly #fields: () => Omit<MemberMarker, 'sequence'> | undefined
  #cancelTimer: Cancel | undefined
  #writing: Promise<void> = Promise.resolve()
  #isClosed = false

  /**
   * The callback `fields` supplies the content of the `MEMBER` file. It returns `undefined` while the node is not a
   * member.
   */
  constructor(
    directory: string,
    store: Store,
    fields: () => Omit<MemberMarker, 'sequence'> | undefined,
    runtime: Runtime,
  ) {
    this.#runtime = runtime
    this.#directory = directory
    this.#store = store
    this.#fields = fields
  }

  /**
   * Schedules an update of the `MEMBER` file. Call it when the store gets metadata that the member must never forget.
   */
  changed(): void {
    if (this.#isClosed) return
    this.#cancelTimer ??= this.#runtime.after(delayMs, () => this.#begin())
  }

  /** Rewrites the `MEMBER` file if it is corrupt or missing. Returns a message if it was corrupt. */
  async check(): Promise<string | undefined> {
    const marker = readMemberMarker(this.#directory)
    if (marker?.id !== undefined || marker?.step !== undefined || this.#isClosed) return undefined
    await this.#write()
    // A missing `MEMBER` file is not reported, because a new member has none yet.
    return marker && `${markerPath(this.#directory)} was damaged, and has been rewritten`
  }

  #begin(): void {
    this.#cancelTimer = undefined
    // Errors can be ignored here. A failed fsync of the store is reported by the other code that syncs the store. If
    // the disk is full, the older `MEMBER` file stays in place.
    this.#writing = this.#writing.then(() => this.#write()).catch(() => {})
  }

  async #write(): Promise<void> {
    const [fields, { sequence }] = [this.#fields(), this.#store.stats()]
    if (fields === undefined) return
    await this.#store.sync()
    const wholeEpoch = await wholeEpochIn(this.#store).catch(() => undefined)
    writeMemberMarker(this.#directory, { ...fields, sequence, wholeEpoch })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelTimer?.()
    if (this.#cancelTimer !== undefined) this.#begin()
    await this.#writing
  }
}
