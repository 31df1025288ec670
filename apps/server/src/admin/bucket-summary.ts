import { bucketLabel, type MultiMasterBucket } from '../keyspace/bucket-table.js'
import type { Explanation } from './cluster-schema.js'

/** Why a read of a key in a multi-master bucket answers as it does, in sentences. */
export function multiMasterSummary(bucket: MultiMasterBucket, copies: Explanation['copies']): string[] {
  const answered = copies.filter(({ state }) => state === 'alive')
  const [r, w] = [bucket.replication.r, bucket.replication.w].map((each) => Math.min(each, copies.length))
  const sentences = [
    `The key is in the multi-master ${bucketLabel(bucket)}: a read needs ${r} and a write ${w} of ${copies.length} owners.`,
  ]
  const record = answered[0]?.record
  if (answered.length < copies.length) sentences.push(`Only ${answered.length} of them can be reached.`)
  if (answered.some((copy) => copy.record?.version !== record?.version))
    sentences.push('Their records differ. A read merges those of the owners that it asks.')
  else if (record?.siblings !== undefined)
    sentences.push(`They have the same ${record.siblings} siblings, which stay until a client merges them.`)
  else if (answered.length > 0)
    sentences.push(record ? 'They have the same record.' : 'They have no record with this key.')
  return sentences
}
