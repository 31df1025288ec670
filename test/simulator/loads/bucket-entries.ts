import { decodeRecord, entriesPartition, type ModelReplicaStore } from '@caskade/cluster/testing'
import type { CatalogIndex } from '@caskade/engine'
import { textOf } from './index-commands.js'
import { readEntryKey, valuesOf } from './index-model.js'

/** What a node claims about one of its indexes. */
interface Claim {
  readonly number: number
  readonly bucket: number
  readonly unbuilt: ReadonlySet<number>
  readonly sweptMs: number
}

const readKeyEntry = (key: Buffer) =>
  key[0] === 0x6b ? { number: -1 - key.readUInt16BE(1), values: [], record: textOf(key.subarray(3)) } : undefined

/**
 * Compares a node's entries with a full scan of its records, by the format in
 * docs/internals/cluster/multi-master-formats.md. It returns a missing entry, or with `isFinal` also an extra one.
 */
export function wrongBucketEntry(
  store: ModelReplicaStore,
  claims: readonly Claim[],
  indexes: readonly CatalogIndex[],
  isFinal: boolean,
): string | undefined {
  const stored = new Map<string, number>()
  for (const { key, record } of store.peekAll(entriesPartition)) {
    const entry = readKeyEntry(Buffer.from(key)) ?? readEntryKey(textOf(key))
    const expiresAt = record.length === 0 ? Number.POSITIVE_INFINITY : Buffer.from(record).readUIntBE(0, 6)
    if (entry !== undefined) stored.set(JSON.stringify([entry.number, entry.values, entry.record]), expiresAt)
  }
  const wanted = new Map<string, number>()
  const lasting = new Set<string>()
  for (const { number, bucket, unbuilt, sweptMs } of claims) {
    // A key index has no definition.
    const index = indexes.find((each) => each.number === number)
    for (const partition of store.partitions().filter((each) => each < entriesPartition && !unbuilt.has(each)))
      for (const { key, record } of store.peekAll(partition)) {
        const name = textOf(key.subarray(4))
        if (Buffer.from(key).readUInt16BE() !== bucket || !name.startsWith(index?.prefix ?? '')) continue
        for (const { value, expiresAt, tombstone } of decodeRecord(record).siblings)
          for (const values of tombstone ? [] : index ? valuesOf(index, textOf(value.subarray(1))) : [[]]) {
            const entry = JSON.stringify([number, values, name])
            wanted.set(entry, Math.max(wanted.get(entry) ?? 0, expiresAt || Number.POSITIVE_INFINITY))
            if (wanted.get(entry)! > sweptMs) lasting.add(entry)
          }
      }
  }
  for (const [entry, expiresAt] of wanted)
    if (stored.get(entry) !== expiresAt && (stored.has(entry) || lasting.has(entry)))
      return `lacks the entry ${entry} that expires at ${expiresAt}`
  const extra = isFinal ? [...stored.keys()].find((entry) => !wanted.has(entry)) : undefined
  return extra && `has the entry ${extra}, which no record gives`
}
