import { addCounts, bucketBlocksIn, countKeys, type KeyCounts } from '@caskade/backup/internal'
import { type EncryptionOptions, openStore, storeKind } from '@caskade/engine'
import { offsetOfCopy, recordIs, storedTimeOf } from '@caskade/engine/internal'

/* Counts the keys of a local backup, and those of them that have expired by `nowMs`. */

export async function countStrongKeys(
  directory: string,
  encryption: EncryptionOptions | undefined,
  nowMs: number,
): Promise<KeyCounts> {
  // With a clock in the past, the store hides only the records that it knew to have expired when it was copied.
  const options = { store: storeKind(directory)!, readOnly: true, encryption, clock: () => 1 }
  await using store = await openStore(directory, options)
  const storeMs = nowMs + offsetOfCopy(storedTimeOf(directory), nowMs)
  let [records, expiredRecords] = [0, 0]
  for await (const entry of store.scan()) {
    if (!recordIs('counted', entry)) continue
    records++
    if (entry.expiresAt !== 0 && entry.expiresAt <= storeMs) expiredRecords++
  }
  return { records, expiredRecords }
}

export async function countMultiMasterKeys(
  directory: string,
  encryption: EncryptionOptions | undefined,
  nowMs: number,
): Promise<KeyCounts> {
  let counts: KeyCounts = { records: 0, expiredRecords: 0 }
  const storeMs = nowMs + offsetOfCopy(storedTimeOf(directory), nowMs)
  let isSettings = true
  for await (const block of bucketBlocksIn(directory, encryption) ?? []) {
    if (!isSettings) counts = addCounts(counts, countKeys(block, { pointMs: 0, nowMs: storeMs }))
    isSettings = false
  }
  return counts
}
