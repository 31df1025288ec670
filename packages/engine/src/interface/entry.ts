import { versionOf, writtenAtOf } from '../bytes/hybrid-time.js'
import type { BorrowedRecord, Entry } from './store.js'

/** Builds an `Entry` from a key, a value and the record's metadata. */
export function entryOf(
  record: Pick<BorrowedRecord, 'sequence' | 'expiresAt' | 'tag' | 'stamp'>,
  key: Uint8Array,
  value: Uint8Array,
): Entry {
  const { sequence, expiresAt, tag } = record
  return { key, value, sequence, expiresAt, tag, writtenAt: writtenAtOf(record), version: versionOf(record) }
}
