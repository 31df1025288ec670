import { checkExpiresAt, checkedStamp, checkKey, checkTag, checkValue, checkWriteOptions } from '../../arguments.js'
import { nextTurn } from '../../real-timers.js'
import type { IngestRecord } from '../../store.js'
import type { WrittenTable } from '../lsm-jobs.js'
import { RecordBatch } from './record-batch.js'

/** After so many bytes or records, other work of the event loop runs. */
const turnBytes = 256 << 10
const turnRecords = 1024

/**
 * Makes tables from a stream of records. Gathers a batch here, in short steps, while `build` makes a table of the batch
 * before in another thread. Takes memory for two batches. If it rejects, no job is running any more, and the caller
 * removes what `build` has written.
 */
export async function buildTables(
  records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>,
  batchBytes: number,
  build: (records: Uint8Array) => Promise<WrittenTable[]>,
  signal: AbortSignal,
): Promise<WrittenTable[]> {
  const written: WrittenTable[] = []
  // They take turns: V8 does not count shared memory, so new ones would pile up.
  let [batch, sent] = [new RecordBatch(), new RecordBatch()]
  /** The last key of the batch before. */
  let lastKey: Uint8Array | undefined
  let building = Promise.resolve()
  let turnEnd = turnBytes
  let sinceTurn = 0

  const send = async () => {
    await building
    const { bytes } = batch
    lastKey = new Uint8Array(batch.lastKey)
    ;[batch, sent] = [sent, batch]
    batch.clear()
    turnEnd = turnBytes
    building = build(bytes).then((tables) => void written.push(...tables))
    // It is awaited later. Until then an error is not an unhandled rejection.
    building.catch(() => {})
  }
  /** Adds a record. Returns whether other work should run now. */
  const take = (record: IngestRecord): boolean => {
    checkWriteOptions(record)
    const { key, value, expiresAt = 0, tag = 0 } = record
    checkKey(key)
    checkValue(value)
    checkExpiresAt(expiresAt)
    checkTag(tag)
    const stamp = checkedStamp(record)
    const previous = batch.length > 0 ? batch.lastKey : lastKey
    if (previous !== undefined && !(batch.length > 0 ? batch.precedes(key) : Buffer.compare(previous, key) < 0))
      throw new RangeError(
        `ingest() needs ascending keys without duplicates: ${shown(key)} came after ${shown(previous)}`,
      )
    batch.add(key, value, expiresAt, tag, stamp)
    return batch.length >= turnEnd || ++sinceTurn >= turnRecords
  }
  const pause = async () => {
    sinceTurn = 0
    turnEnd = batch.length + turnBytes
    if (batch.length >= batchBytes) await send()
    await nextTurn()
    signal.throwIfAborted()
  }

  try {
    if (Symbol.asyncIterator in records) {
      for await (const record of records) if (take(record)) await pause()
    } else {
      for (const record of records) if (take(record)) await pause()
    }
    signal.throwIfAborted()
    if (batch.length > 0) await send()
    await building
    return written
  } catch (error) {
    await building.catch(() => {})
    throw error
  }
}

function shown(key: Uint8Array): string {
  const text = JSON.stringify(Buffer.from(key.subarray(0, 64)).toString('latin1'))
  return key.length > 64 ? `${text} (cut)` : text
}
