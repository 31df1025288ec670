import { recordExpiresAt, recordTimestampMs } from '../multi-master/record/read-record.js'
import { keyHeadBytes } from '../multi-master/replication/stored-key.js'
import type { EngineReplicaStore } from '../store/engine-replica-store.js'
import type { RecordListener } from './engine-strong-store.js'

/** A record that arrives this long after its expiry is a copy from a move or a repair, and no new write. */
const lateMs = 5000

/**
 * Reports the writes of multi-master records as those of strong ones are reported. A record that has expired long
 * before it arrived counts as a deletion.
 */
export const bucketRecordListener =
  (listener: RecordListener, wallMs: () => number): EngineReplicaStore['onRecord'] =>
  (source, start, end, record) => {
    const expiresAt = recordExpiresAt(record)
    const writtenAt = recordTimestampMs(record)
    const isLive = expiresAt > wallMs() - lateMs
    listener(source, start + keyHeadBytes, end, isLive ? expiresAt : 0, writtenAt)
  }
