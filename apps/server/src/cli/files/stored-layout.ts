import { join } from 'node:path'
import { bucketBlocksIn } from '@caskade/backup/internal'
import { readStoredMember } from '@caskade/cluster/internal'
import type { EncryptionOptions } from '@caskade/engine'
import { indexDefinitionsIn } from '@caskade/engine/internal'
import { BucketTable } from '../../keyspace/bucket-table.js'
import { describeBucket } from '../../routing/buckets/settings-rules.js'
import { type DatabaseLayout, type ExportedBucket, exportedBuckets } from './export-header-format.js'

/** Returns the buckets and indexes that a stopped member knows, or `undefined` if its state is missing or unreadable. */
export async function memberLayout(
  directory: string,
  encryption: EncryptionOptions | undefined,
): Promise<(DatabaseLayout & { readonly isRestoring: boolean }) | undefined> {
  const topology = (await readStoredMember(join(directory, 'cluster'), encryption).catch(() => undefined))?.topology
  return (
    topology && {
      buckets: exportedBuckets(new BucketTable(topology).copied.all.map((bucket) => describeBucket(bucket))),
      indexes: indexDefinitionsIn(topology.catalog?.value),
      isRestoring: topology.catalog?.value.loading?.kind === 'restore',
    }
  )
}

/** Returns the buckets of a backup, of a restored directory, or of a stopped member. */
export async function storedBuckets(
  directory: string,
  encryption: EncryptionOptions | undefined,
): Promise<readonly ExportedBucket[]> {
  for await (const settings of bucketBlocksIn(directory, encryption) ?? [])
    return JSON.parse(Buffer.from(settings).toString())
  return (await memberLayout(directory, encryption))?.buckets ?? []
}
