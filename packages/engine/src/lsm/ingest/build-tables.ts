import { checkExpiresAt, checkKey, checkTag, checkValue, checkWriteOptions } from '../../arguments.js'
import { nextTurn } from '../../real-timers.js'
import type { IngestRecord } from '../../store.js'
import type { WrittenTable } from '../lsm-jobs.js'
import { KeyOrder } from './key-order.js'
import { RecordBatch } from './record-batch.js'

/** After so many bytes or records, other work of the event loop runs. */
const turnBytes = 256 << 10
const turnRecords = 1024
/** Compressing and writing a record takes two to four times as long as gathering it. */
const jobsMax = 2

/**
 * Makes tables from a stream of records. Gathers a batch here, in short steps, while `build` makes tables of the two
 * batches before in other threads. Takes memory for up to three batches. If it rejects, no job is running any more,
 * and the caller removes what `build` has written.
 */
export async function buildTables(
  records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>,
  stampOf: (record: IngestRecord) => number,
  batchBytes: number,
  build: (records: Uint8Array) => Promise<WrittenTable[]>,
  signal: AbortSignal,
): Promise<WrittenTable[]> {
  const written: WrittenTable[] = []
  const order = new KeyOrder()
  // Batches are reused: V8 does not count shared memory, so new ones would pile up.
  const pooled: RecordBatch[] = []
  /** In key order. */
  const jobs: Promise<WrittenTable[]>[] = []
  let batch = new RecordBatch()
  let turnEnd = turnBytes
  let sinceTurn = 0

  const send = async () => {
    if (jobs.length === jobsMax) written.push(...(await jobs.shift()!))
    const sent = batch
    const job = build(sent.bytes).finally(() => pooled.push(sent))
    // It is awaited later. Until then an error is not an unhandled rejection.
    job.catch(() => {})
    jobs.push(job)
    batch = pooled.pop() ?? new RecordBatch()
    batch.clear()
    turnEnd = turnBytes
  }
  /** Adds a record. Returns whether other work should run now. */
  const addRecord = (record: IngestRecord): boolean => {
    checkWriteOptions(record)
    const { key, value, expiresAt = 0, tag = 0 } = record
    checkKey(key)
    checkValue(value)
    checkExpiresAt(expiresAt)
    checkTag(tag)
    const stamp = stampOf(record)
    order.check(key)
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
      for await (const record of records) if (addRecord(record)) await pause()
    } else {
      for (const record of records) if (addRecord(record)) await pause()
    }
    signal.throwIfAborted()
    if (batch.length > 0) await send()
    return written.concat(...(await Promise.all(jobs)))
  } catch (error) {
    await Promise.allSettled(jobs)
    throw error
  }
}
