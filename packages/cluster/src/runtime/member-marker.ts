import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Store } from '@caskade/engine'
import type { Cancel, Runtime } from '@caskade/engine/internal'
import type { NodeId } from '../port/identity.js'

/** What a member knows of itself without the store of its own state: docs/cluster/peer-formats.md#identity-format. */
export interface MemberMarker {
  /** Both absent: the file is unreadable. */
  readonly clusterId?: string
  readonly id?: NodeId
  /** Of the other members. */
  readonly addresses: readonly string[]
  /** The store had synced up to it. */
  readonly sequence: number
  /** The member has given up its files, and moves them aside or has done so. */
  readonly step?: 'moving' | 'moved'
}

const markerPath = (directory: string): string => join(directory, 'MEMBER')
const checksumOf = (json: string) => crc32(json).toString(16).padStart(8, '0')
const delayMs = 100

/** `undefined`: the node has never been a member, or only with a release that writes no note. */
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

/** Keeps the note up to date. It needs no sync of its own: an older note only notices less. */
export class MemberMarkerWriter {
  readonly #directory: string
  readonly #runtime: Runtime
  readonly #store: Store
  readonly #fields: () => Omit<MemberMarker, 'sequence'> | undefined
  #cancelTimer: Cancel | undefined
  #writing: Promise<void> = Promise.resolve()
  #isClosed = false

  /** `fields` returns `undefined` while the node is no member. */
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

  /** The store has got something that the member must never forget. */
  changed(): void {
    if (this.#isClosed) return
    this.#cancelTimer ??= this.#runtime.after(delayMs, () => this.#begin())
  }

  /** Writes the note anew if it is damaged or gone. Returns what was wrong. */
  async check(): Promise<string | undefined> {
    const marker = readMemberMarker(this.#directory)
    if (marker?.id !== undefined || marker?.step !== undefined || this.#isClosed) return undefined
    await this.#write()
    // A member that has just begun has none yet.
    return marker && `${markerPath(this.#directory)} was damaged, and is written anew`
  }

  #begin(): void {
    this.#cancelTimer = undefined
    // A failed sync is reported by those who wait for it, and a full disk leaves the older note.
    this.#writing = this.#writing.then(() => this.#write()).catch(() => {})
  }

  async #write(): Promise<void> {
    const [fields, { sequence }] = [this.#fields(), this.#store.stats()]
    if (fields === undefined) return
    await this.#store.sync()
    writeMemberMarker(this.#directory, { ...fields, sequence })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelTimer?.()
    if (this.#cancelTimer !== undefined) this.#begin()
    await this.#writing
  }
}
