import { expect, test } from 'vitest'
import { timesInLog } from './rocksdb-jobs.js'

const log = `
EVENT_LOG_v1 {"job": 5, "event": "flush_started", "num_memtables": 1, "num_entries": 120}
EVENT_LOG_v1 {"job": 5, "event": "table_file_creation", "table_properties": {"num_data_blocks": 3, "num_entries": 100}}
[db/flush_job.cc:1025] [default] [JOB 5] Flush lasted 1918 microseconds, and 75 cpu microseconds.
EVENT_LOG_v1 {"job": 6, "compaction_time_cpu_micros": 999, "num_input_records": 100, "num_output_records": 100}
EVENT_LOG_v1 {"job": 7, "compaction_time_cpu_micros": 400, "num_input_records": 300, "num_output_records": 200}`

test("RocksDB's times are for the records that it wrote", () => {
  expect(timesInLog(log)).toEqual({ flush: 0.75, merge: 2 })
  expect(() => timesInLog('')).toThrow('too few')
})
