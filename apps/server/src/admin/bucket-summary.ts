import { mayMissWrites, responsesNeeded } from '@caskade/cluster/internal'
import { bucketLabel, type MultiMasterBucket } from '../keyspace/bucket-table.js'
import type { Explanation } from './cluster-schema.js'

/** Explains the result of reading a key in a multi-master bucket, in human-readable sentences. */
export function multiMasterSummary(bucket: MultiMasterBucket, replicas: Explanation['copies']): string[] {
  const responders = replicas.filter(({ state }) => state === 'alive')
  const { replication } = bucket
  const needed = [responsesNeeded(replication, replication.r, replicas.length), replication.w]
  const [r, w] = needed.map((each) => Math.min(each, replicas.length))
  const messages = [
    `The key is in the multi-master ${bucketLabel(bucket)}, with ${replicas.length} replicas: ` +
      `a read needs ${r} of them, and a write needs ${w}.`,
  ]
  if (mayMissWrites(replication) && r! + w! <= replicas.length)
    messages.push('A read may therefore miss an acknowledged write.')
  const record = responders[0]?.record
  if (responders.length < replicas.length) messages.push(`Only ${responders.length} of the replicas can be reached.`)
  if (responders.some((replica) => replica.record?.version !== record?.version))
    messages.push('The records of these replicas differ. A read merges the records that it receives.')
  else if (record?.siblings !== undefined)
    messages.push(`These replicas have the same ${record.siblings} siblings, which stay until a client merges them.`)
  else if (responders.length > 0)
    messages.push(
      record ? 'These replicas have the same record.' : 'None of these replicas has a record with this key.',
    )
  return messages
}
