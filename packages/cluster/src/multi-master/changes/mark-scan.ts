import { newSkipBudget } from '../../store/replica-store.js'
import { recordTimestampMs } from '../record/read-record.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { Marks } from './marks.js'

const pageSizeMax = 256
const noBytes = new Uint8Array(0)

/**
 * Marks the records with a timestamp after `afterMs`, a page in each step. A node that learns late that the history is
 * on may have acknowledged writes meanwhile. The steps throw the store's errors.
 */
export function* markRecordsAfter(deps: MultiMasterDeps, marks: Marks, afterMs: number): Generator<void> {
  const { store, config } = deps
  const pageSize = Math.min(pageSizeMax, config.pageRecordsMax)
  for (let partition = 0; partition < deps.routes.topology.partitions; partition++) {
    let after: Uint8Array | undefined
    do {
      while (store.prepareScan?.() === false) yield
      const found: { key: Uint8Array; stampMs: number }[] = []
      let count = 0
      const visitor = (key: Uint8Array, record: Uint8Array): boolean => {
        const stampMs = recordTimestampMs(record)
        if (stampMs > afterMs) found.push({ key: Uint8Array.from(key), stampMs })
        return ++count < pageSize
      }
      after = store.visit(partition, after, noBytes, visitor, newSkipBudget())
      for (const { key, stampMs } of found)
        marks.spilled.add({ partition, key, sinceMs: Math.min(stampMs, marks.wallMs) }, false)
      // Empty partitions take no turn, so that the scan of a new node ends before its first copies arrive.
      if (count > 0 || after !== undefined) yield
    } while (after !== undefined)
  }
}
