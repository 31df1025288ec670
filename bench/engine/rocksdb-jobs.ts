import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { endWithBench, sum, temporaryDirectory } from '../runner/index.js'
import { flushes, keysPerWrite, type Times } from './job-times.js'

/** What a record of 120 bytes takes in RocksDB's memtable. */
const memtableRecordBytes = 150

/** Processor time for a written record, from RocksDB's file LOG. The first compaction is left out, as is ours. */
export function timesInLog(log: string): Times {
  const flushed = Array.from(log.matchAll(/JOB (\d+)\] Flush lasted .* (\d+) cpu micro/g), ([, job, us]) => {
    const table = new RegExp(`"job": ${job}, "event": "table_file_creation".*?"num_entries": (\\d+)`).exec(log)
    return { us: Number(us), records: Number(table?.[1]) }
  })
  const compacted = Array.from(
    log.matchAll(/"compaction_time_cpu_micros": (\d+).*"num_output_records": (\d+)/g),
    ([, us, records]) => ({ us: Number(us), records: Number(records) }),
  )
  const usPerRecord = (jobs: typeof flushed): number =>
    sum(jobs.map(({ us }) => us)) / sum(jobs.map(({ records }) => records))
  const times = { flush: usPerRecord(flushed), merge: usPerRecord(compacted.slice(1)) }
  if (!Object.values(times).every(Number.isFinite))
    throw new Error('the log of RocksDB has too few flushes or compactions')
  return times
}

/** The load of `measureJobs`, with our settings: level 0 is not compressed, and the others with LZ4. */
export async function measureRocksdbJobs(program: string, writes: number): Promise<Times> {
  using directory = temporaryDirectory()
  const running = promisify(execFile)(program, [
    `--db=${directory.path}`,
    '--benchmarks=fillrandom,flush,waitforcompaction',
    `--num=${keysPerWrite * writes}`,
    `--writes=${flushes.all * writes}`,
    `--write_buffer_size=${memtableRecordBytes * writes}`,
    '--key_size=20',
    '--value_size=100',
    '--compression_type=lz4',
    '--compression_ratio=0.5',
    '--min_level_to_compress=1',
    '--bloom_bits=10',
    '--disable_wal=1',
    '--seed=1',
  ])
  endWithBench(running.child)
  await running
  return timesInLog(readFileSync(join(directory.path, 'LOG'), 'utf8'))
}
