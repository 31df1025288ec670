import { newSkipBudget } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { recordTimestampMs } from '../record/read-record.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { Marks } from './marks.js'

const pageSizeMax = 256
const noBytes = new Uint8Array(0)

/**
 * Marks the records with a timestamp after `afterMs`, a page in each step. A node that learns late that the history is
 * on may have acknowledged writes meanwhile. The marks date from `sinceMs`, because a record may have replaced earlier ones.
 *
 * A step yields false if the store has failed, and the next one repeats it. After a corrupt block, the scan calls
 * `onCorruption` and continues with the next partition.
 */
export function* markRecordsAfter(
  deps: MultiMasterDeps,
  marks: Marks,
  afterMs: number,
  sinceMs: number,
  onCorruption: () => void,
): Generator<boolean, void> {
  const { store, config } = deps
  const pageSize = Math.min(pageSizeMax, config.pageRecordsMax)
  let partition = 0
  const page: { after?: Uint8Array; count: number } = { count: 0 }
  const markPage = (): void => {
    const found: { key: Uint8Array; stampMs: number }[] = []
    const visitor = (key: Uint8Array, record: Uint8Array): boolean => {
      const stampMs = recordTimestampMs(record)
      if (stampMs > afterMs) found.push({ key: Uint8Array.from(key), stampMs })
      return ++page.count < pageSize
    }
    const last = store.visit(partition, page.after, noBytes, visitor, newSkipBudget())
    for (const { key, stampMs } of found)
      marks.spilled.add({ partition, key, sinceMs: Math.min(stampMs, sinceMs) }, false)
    page.after = last
  }
  while (partition < deps.routes.topology.partitions) {
    while (store.prepareScan?.() === false) yield true
    page.count = 0
    const error = storeErrorOf(markPage)
    if (error === 'CASKADE_CORRUPTION') {
      onCorruption()
      page.after = undefined
    } else if (error !== undefined) {
      yield false
      continue
    }
    if (page.after === undefined) partition++
    // Empty partitions take no turn, so that the scan of a new node ends before its first copies arrive.
    if (page.count > 0 || page.after !== undefined) yield true
  }
}
