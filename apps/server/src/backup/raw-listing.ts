import { encodeRecords, recordOf } from '@caskade/backup/node-side'
import { WriteCursor } from '@caskade/cluster'
import { tagIs } from '@caskade/engine/internal'
import { entryAt } from '../keyspace/passed-command-format.js'
import type { EntryPage } from '../routing/buckets/bucket-listing.js'
import type { BucketAnswer } from '../routing/buckets/bucket-schema.js'
import { describeBucket } from '../routing/buckets/bucket-settings.js'
import type { ListedRange } from '../routing/partitions.js'
import type { Router } from '../routing/router.js'

/** The next records of all databases, with their stored keys and the pages of collections. Those of strong buckets ascend. */
export async function rawPage(
  router: Router,
  after: Uint8Array,
  withMultiMaster: boolean,
  prefix?: Uint8Array,
): Promise<EntryPage> {
  const range = {
    ...(after.length > 0 && { after }),
    ...(prefix && { prefix }),
    keysOnly: false,
    purpose: 'copied' as const,
    limit: 5000,
    bytesMax: 1 << 20,
  }
  const { entries, last } = await (withMultiMaster ? router.list(range) : strongPage(router, range))
  return { entries: entries.filter(({ tag }) => tagIs.copied(tag)), last }
}

/** As a backup has them. */
export const encodeEntries = (entries: EntryPage['entries']): Uint8Array =>
  encodeRecords(
    entries.flatMap((entry) =>
      entry.context === undefined
        ? recordOf(entry)
        : (entry.siblings ?? [entry]).map((each) => recordOf(each, 'sibling')),
    ),
  )

export function bucketSettingsOf({ partitions }: Router): Omit<BucketAnswer, 'state'>[] {
  const buckets = partitions?.buckets?.all.filter(({ state }) => state !== 'creating') ?? []
  return buckets.map(describeBucket).map(({ state: _, ...settings }) => settings)
}

async function strongPage({ partitions }: Router, range: ListedRange): Promise<EntryPage> {
  const { records, last } = await partitions!.list(range)
  const entries: EntryPage['entries'] = []
  for (const cursor = new WriteCursor().begin(records); cursor.next(); ) entries.push(entryAt(cursor))
  return { entries, last }
}
