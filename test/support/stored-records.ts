import { decodeRecords } from '@caskade/backup/internal'
import type { Client } from '@caskade/client'
import { type ListedRecord, type Store, valueTag } from '@caskade/engine'

/** All attributes of a record. Its time of writing is a part of its version. */
export interface StoredRecord {
  readonly value: string
  readonly tag: number
  readonly expiresAt: number
  readonly version: number
}

/** The records of all databases and strong buckets, with the pages of collections. Keys and values are latin1 text. */
export type StoredRecords = Map<string, StoredRecord>

export const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

export const storedRecord = ({ key, value, tag, expiresAt, version }: ListedRecord): [string, StoredRecord] => [
  latin1(key),
  { value: latin1(value), tag, expiresAt, version },
]

export const recordsOfStore = (store: Store): StoredRecords =>
  new Map(Array.from(store.scan(), storedRecord).filter(([, { tag }]) => tag !== valueTag.hidden))

/** History must have been on since before the records were written. Otherwise they lack their versions. */
export async function recordsOfServer(client: Client): Promise<StoredRecords> {
  const records: StoredRecords = new Map()
  let after = Buffer.alloc(0)
  do {
    const [last, page] = (await client.rawCommand(['CASKADE.DUMP', after], { timeoutMs: 60_000 })) as [Buffer, Buffer]
    for (const record of decodeRecords(page))
      if (record.kind === 'put') records.set(...storedRecord({ ...record, version: record.stamp }))
    after = Buffer.from(last)
  } while (after.length > 0)
  return records
}
