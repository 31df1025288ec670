import { Buffer } from 'node:buffer'
import { rm } from 'node:fs/promises'
import { compareBytes, type EncryptionOptions, newEncryptionKey, openStore, type Store } from '@caskade/engine'
import { type BackupRecord, decodeRecords, encodeRecords } from './backup-record-format.js'
import { piecesBetween } from './chain-policy.js'
import type { Moment } from './coverage-policy.js'
import { ahead } from './read-ahead.js'
import type { Repository, Settings, Summary } from './repository.js'

export interface RestoreProgress {
  /** Objects that are read, of all that are needed. */
  readonly done: number
  readonly total: number
  readonly records: number
}

/** `lt` is empty if it has no end. */
interface Range {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

const objectsAhead = 4
const noKey = new Uint8Array()
const isBefore = (key: Uint8Array, lt: Uint8Array) => lt.length === 0 || compareBytes(key, lt) < 0

/** The last that a runner has noted up to the moment. `undefined`: none since its base began. */
export async function settingsAt(repository: Repository, { base, chain, time }: Moment): Promise<Settings | undefined> {
  for (const { name, to, isCut } of piecesBetween(chain, base.from, time).toReversed()) {
    if (to > time || isCut) continue
    const first = decodeRecords((await repository.read(name)).subarray(1)).next().value
    if (first?.kind === 'settings') return JSON.parse(Buffer.from(first.value).toString())
  }
  return undefined
}

/**
 * The records of one moment, each once. The last change of each key since the base began is first collected in a store on
 * disk. That is then merged with the parts of the base.
 */
export class MomentReader implements AsyncDisposable {
  readonly #repository: Repository
  readonly #summary: Summary
  readonly #directory: string
  /** By key, its last change as a list of one record. */
  readonly #changes: Store
  /** Records of the base in these were deleted. They ascend, and do not touch. */
  #ranges: Range[] = []
  #pieces = 0

  private constructor(repository: Repository, summary: Summary, directory: string, changes: Store) {
    this.#repository = repository
    this.#summary = summary
    this.#directory = directory
    this.#changes = changes
  }

  /** `directory` is its own, and is removed in the end. */
  static async open(
    repository: Repository,
    summary: Summary,
    directory: string,
    encryption: EncryptionOptions | undefined,
  ): Promise<MomentReader> {
    await rm(directory, { recursive: true, force: true })
    return new MomentReader(
      repository,
      summary,
      directory,
      await openStore(directory, { memtableBytes: 32 << 20, encryption }),
    )
  }

  /** Call it once, before `slices`. */
  async readChanges(
    { base, chain, time }: Moment,
    signal: AbortSignal | undefined,
    onProgress?: (progress: RestoreProgress) => void,
  ): Promise<void> {
    const pieces = piecesBetween(chain, base.from, time)
    const ranges: Range[] = []
    let applied = base.from
    for await (const piece of ahead(pieces, objectsAhead, ({ name }) => this.#repository.read(name))) {
      signal?.throwIfAborted()
      const end = Math.min(time, pieces[this.#pieces++]!.to)
      for (const change of decodeRecords(piece.subarray(1))) {
        if (change.kind === 'settings' || change.time <= applied || change.time > end) continue
        const { kind, key, value } = change
        if (kind !== 'deleteRange') this.#changes.putSync(key, encodeRecords([change]))
        else {
          this.#changes.deleteRangeSync({ gte: key, ...(value.length > 0 && { lt: value }) })
          ranges.push({ gte: key.slice(), lt: value.slice() })
        }
      }
      applied = end
      onProgress?.({ done: this.#pieces, total: pieces.length + this.sliceCount, records: 0 })
      await this.#changes.backpressure()
    }
    this.#ranges = joinedRanges(ranges)
    await this.#changes.flush()
  }

  /** One for each part, and one for the keys after them. */
  get sliceCount(): number {
    return this.#summary.parts.length + 1
  }

  progress(slices: number, records: number): RestoreProgress {
    return { done: this.#pieces + slices, total: this.#pieces + this.sliceCount, records }
  }

  /** The puts and siblings, from the slice `first` on. The puts of all slices ascend by their keys. */
  async *slices(first: number): AsyncGenerator<{ bytes: number; records: Iterable<BackupRecord> }, undefined> {
    const { parts } = this.#summary
    const lastKeyOf = (slice: number) => Buffer.from(parts[slice]?.lastKey ?? '', 'base64')
    let slice = first
    const read = ahead(parts.slice(first), objectsAhead, ({ name, sha256 }) => this.#repository.read(name, sha256))
    for await (const part of read) {
      yield { bytes: part.length, records: this.#merged(part, lastKeyOf(slice - 1), lastKeyOf(slice)) }
      slice++
    }
    if (slice === parts.length) yield { bytes: 0, records: this.#merged(noKey, lastKeyOf(slice - 1), undefined) }
  }

  /** The part, with the changes of the keys after `after`, up to `last`. An empty key is before all others. */
  *#merged(part: Uint8Array, after: Uint8Array, last: Uint8Array | undefined): Generator<BackupRecord, undefined> {
    const range = { ...(after.length > 0 && { gt: after }), ...(last !== undefined && { lte: last }) }
    const hasKeys = last === undefined || compareBytes(after, last) < 0
    const changes = (hasKeys ? this.#changes.scan(range) : [])[Symbol.iterator]()
    const nextChange = () => {
      const { done, value: entry } = changes.next()
      return done ? undefined : decodeRecords(entry.value).next().value
    }
    const ranges = this.#ranges
    try {
      let change = nextChange()
      let place = 0
      for (const record of decodeRecords(part)) {
        if (record.kind === 'sibling') {
          yield record
          continue
        }
        let isReplaced = false
        for (; change !== undefined; change = nextChange()) {
          const order = compareBytes(change.key, record.key)
          if (order > 0) break
          isReplaced = order === 0
          if (change.kind === 'put') yield change
        }
        while (place < ranges.length && !isBefore(record.key, ranges[place]!.lt)) place++
        const isDeleted = place < ranges.length && compareBytes(ranges[place]!.gte, record.key) <= 0
        if (!isReplaced && !isDeleted) yield record
      }
      for (; change !== undefined; change = nextChange()) if (change.kind === 'put') yield change
    } finally {
      changes.return?.()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#changes.close()
    await rm(this.#directory, { recursive: true, force: true })
  }
}

function joinedRanges(ranges: Range[]): Range[] {
  const joined: Range[] = []
  for (const range of ranges.sort((a, b) => compareBytes(a.gte, b.gte))) {
    const last = joined.at(-1)
    if (last === undefined || !isBefore(range.gte, last.lt)) joined.push(range)
    else if (last.lt.length > 0 && isBefore(last.lt, range.lt))
      joined[joined.length - 1] = { gte: last.gte, lt: range.lt }
  }
  return joined
}

/** If the records are secret where they come from or go to, the stores on their way get a key that only this process has. */
export const workEncryption = (secret: string | EncryptionOptions | undefined): EncryptionOptions | undefined =>
  secret === undefined ? undefined : { keys: [newEncryptionKey()] }
