import { isOfCollection, isPageKey } from '@caskade/engine'
import { kindOf } from '@caskade/engine/internal'
import type { Operation } from '../keyspace/operations.js'
import { admitCopies } from '../routing/database/collection-gate.js'
import { WriteSteps, writeOrSplit } from '../routing/database/write-steps.js'
import type { Requester } from '../routing/route.js'
import type { Router } from '../routing/router.js'

/** Keys per write batch. This is well below a node's limit on multi-master requests in flight. */
const keysPerBatch = 2048

const noRequester: Requester = { session: undefined, context: undefined, setSession() {}, setContext() {} }

/**
 * Writes restored records, whose keys already include any database prefix. Consecutive puts of one multi-master key are
 * its siblings, latest first. They replace the key's existing siblings, so the call is idempotent.
 */
export async function loadRecords(router: Router, puts: readonly Operation[]): Promise<void> {
  admitCopies(router, puts)
  const operations: Operation[] = []
  let siblings: Operation[] = []
  for (const put of puts) {
    if (kindOf(put.tag) === 'page' && !isPageKey(put.key))
      throw new RangeError(
        'a record is marked as part of a large collection, but its key is not one of a collection page',
      )
    if (router.multiMasterOf(put.key) === undefined) operations.push(put)
    else if (isOfCollection(put.tag)) {
      // A base backup may have a collection that expired before its key became multi-master.
      if (put.expiresAt === 0 || put.expiresAt > router.store.clock.now())
        throw new RangeError(
          'a multi-master bucket cannot store collections (hashes, lists, sets, sorted sets or streams)',
        )
    } else if (siblings[0]?.key.equals(put.key)) siblings.push(put)
    else {
      siblings = [put]
      operations.push({ ...put, siblings })
    }
  }
  const write = (batch: readonly Operation[]) => router.writePerPartition(batch, {}, noRequester, 'restore')
  // Secondary indexes make the cost of a write unpredictable, so adapt the batch size if there are any. A restore
  // creates the backup's indexes only after the records, but the target database may already have indexes.
  const isIndexed = (router.env.catalog?.indexes?.length ?? 0) > 0
  if (isIndexed) return new WriteSteps(router.runtime, keysPerBatch).run(operations, write)
  for (let at = 0; at < operations.length; at += keysPerBatch)
    await writeOrSplit(operations.slice(at, at + keysPerBatch), write)
}
