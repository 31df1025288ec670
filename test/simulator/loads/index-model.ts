import { WriteCursor } from '@caskade/cluster/internal'
import type { Entry } from '@caskade/cluster/testing'
import { type CatalogIndex, hiddenPrefix, isIndexKey, recordKeyOf, valueTag, wallMsOf } from '@caskade/engine'
import { bytesOf, textOf } from './index-commands.js'

export interface ModelRecord {
  readonly value: string
  readonly expiresAt: number
}

/** Of one partition, with the entries of indexes. */
export type ModelRecords = Map<string, ModelRecord>

const numberAt = hiddenPrefix(32).length
const valuesAt = numberAt + 8
const lossMarker = '\x04'

export const hasExpired = ({ expiresAt }: { readonly expiresAt: number }, nowMs: number): boolean =>
  expiresAt !== 0 && expiresAt <= nowMs

/** The values of each entry that a record must have, with commas between them. Documents have only short, plain strings. */
export function valuesOf({ paths }: CatalogIndex, value: string): string[] {
  if (!value.startsWith('{"')) return []
  const document: Record<string, string | string[] | undefined> = JSON.parse(value)
  let all: string[][] = [[]]
  for (const path of paths) all = all.flatMap((first) => [document[path] ?? []].flat().map((each) => [...first, each]))
  return [...new Set(all.map((values) => values.join()))]
}

/** docs/internals/engine/indexes.md#index-key-format. `undefined`: it is another key. */
export function readEntryKey(key: string): { number: number; values: string; record: string } | undefined {
  if (!isIndexKey(bytesOf(key), 0, key.length) || key[valuesAt] === lossMarker) return undefined
  const number = [...key.slice(numberAt, valuesAt)].reduce((sum, digit) => 64 * sum + digit.charCodeAt(0) - 0x30, 0)
  const values = key
    .slice(valuesAt + 1, key.indexOf('{', valuesAt) - 1)
    .split('\x00\x14')
    .join()
  return { number, values, record: textOf(recordKeyOf(bytesOf(key))) }
}

/** Compares the entries with a full scan. An index that is being built may lack entries, but has no wrong ones. */
export function wrongEntry(records: ModelRecords, indexes: readonly CatalogIndex[], nowMs: number): string | undefined {
  const live = [...records].filter(([, record]) => !hasExpired(record, nowMs))
  const entries = live.flatMap(([key, { expiresAt }]) => {
    const entry = readEntryKey(key)
    return entry === undefined ? [] : [{ ...entry, expiresAt }]
  })
  for (const index of indexes) {
    const wanted = live.flatMap(([key, { value, expiresAt }]) =>
      valuesOf(index, value).map((values) => JSON.stringify([values, key, expiresAt])),
    )
    const found = entries
      .filter(({ number }) => number === index.number)
      .map(({ values, record, expiresAt }) => JSON.stringify([values, record, expiresAt]))
    const extra = found.find((each) => !wanted.includes(each))
    if (extra !== undefined) return `the index ${index.name} has the entry ${extra}, which no record gives`
    const missing = index.building === undefined ? wanted.find((each) => !found.includes(each)) : undefined
    if (missing !== undefined) return `the index ${index.name} lacks the entry ${missing}`
  }
  return undefined
}

/** What the committed entries have written. It is compared with a full scan after each of them. */
export class IndexModel {
  readonly partitions: ModelRecords[]
  /** The first one. */
  failure: string | undefined
  /** Commits that were checked while an index was being built, and while one was ready. */
  readonly commits = { building: 0, ready: 0 }

  constructor(partitions: number) {
    this.partitions = Array.from({ length: partitions }, () => new Map())
  }

  /** `indexes`: of the newest catalog. */
  committed(partition: number, { writes, time }: Entry, indexes: readonly CatalogIndex[]): void {
    const records = this.partitions[partition]!
    for (const cursor = new WriteCursor().begin(writes); cursor.next();) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag } = cursor
      const key = textOf(bytes.subarray(keyStart, keyEnd))
      if (isDelete) records.delete(key)
      else if (tag < valueTag.derived || isIndexKey(bytes, keyStart, keyEnd))
        records.set(key, { value: textOf(bytes.subarray(valueStart, valueEnd)), expiresAt })
    }
    if (indexes.some(({ building }) => building !== undefined)) this.commits.building++
    if (indexes.some(({ building }) => building === undefined)) this.commits.ready++
    const wrong = wrongEntry(records, indexes, wallMsOf(time))
    if (wrong !== undefined) this.failure ??= `after the commit of ${time} in partition ${partition}, ${wrong}`
  }
}
