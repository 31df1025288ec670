import { checkExpiresAt, checkKey, checkTag, checkValue, checkWriteOptions } from '../../interface/arguments.js'
import { type IngestRecord, keyBytesMax } from '../../interface/store.js'
import { nextTurn } from '../../tools/real-timers.js'
import type { WrittenTable } from '../lsm-jobs.js'
import { RecordBatch } from './record-batch.js'

/** An ingest yields to the event loop after `turnBytes` bytes or `turnRecords` records. */
const turnBytes = 256 << 10
const turnRecords = 1024
/**
 * Maximum number of table-building jobs that an ingest runs concurrently. One job would not keep up, since compressing
 * and writing a record takes two to four times as long as adding it to a batch.
 */
const jobsMax = 2

/**
 * Builds tables from a sorted stream of records, for `ingest`. This thread fills a batch in short steps, while `build`
 * writes the two previous batches as tables in worker threads, so up to three batches are in memory.
 *
 * If the promise rejects, all jobs have ended, and the caller must delete the files that `build` has written.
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
  // Reuse the batches. V8 does not count shared memory when it schedules garbage collection, so discarded batches would
  // pile up.
  const pooled: RecordBatch[] = []
  /** The build jobs that have not been awaited yet, in key order. */
  const jobs: Promise<WrittenTable[]>[] = []
  let batch = new RecordBatch()
  let turnEnd = turnBytes
  let sinceTurn = 0

  const send = async () => {
    if (jobs.length === jobsMax) written.push(...(await jobs.shift()!))
    const sent = batch
    const job = build(sent.bytes).finally(() => pooled.push(sent))
    // The job is awaited later. Until then, keep its failure from becoming an unhandled rejection.
    job.catch(() => {})
    jobs.push(job)
    batch = pooled.pop() ?? new RecordBatch()
    batch.clear()
    turnEnd = turnBytes
  }
  /** Validates a record and adds it to the batch. Returns whether it is time to yield to the event loop. */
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

/**
 * Checks that the keys of an ingest are strictly ascending. Keeps a copy of the previous key, because callers may reuse
 * their arrays.
 */
class KeyOrder {
  readonly #last = new Uint8Array(keyBytesMax)
  #lastBytes = 0

  check(key: Uint8Array): void {
    const last = this.#last
    const { length } = key
    const commonLength = Math.min(length, this.#lastBytes)
    let i = 0
    while (i < commonLength && last[i] === key[i]) i++
    if (i === length || (i < commonLength && key[i]! < last[i]!))
      throw new RangeError(
        `ingest() needs ascending keys without duplicates: ${describeKey(key)} came after ${describeKey(last.subarray(0, this.#lastBytes))}`,
      )
    if (length - i > 16) last.set(key)
    else for (; i < length; i++) last[i] = key[i]!
    this.#lastBytes = length
  }
}

function describeKey(key: Uint8Array): string {
  const text = JSON.stringify(Buffer.from(key.subarray(0, 64)).toString('latin1'))
  return key.length > 64 ? `${text} (cut)` : text
}
