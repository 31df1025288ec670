import { expect, onTestFinished, test, vi } from 'vitest'
import type { Store } from '../interface/store.js'
import { inReadaheadRequests } from '../io/file-advice.js'
import { readWhole } from '../io/read-whole.js'
import { queueByJobType, queueOf, type StoreJob } from '../job-run.js'
import { lsmDefaults } from '../lsm/lsm-store.js'
import { openTable } from '../lsm/open-table.js'
import { BlockCache } from '../lsm/table/block-cache.js'
import type { GatheringLog } from '../records/stored-record-log.js'
import { openInlineBitcask } from '../testing/inline-bitcask.js'
import { InlineJobs } from '../testing/inline-jobs.js'
import { openUnwrappedRecordLog } from '../testing/inline-record-log.js'
import { openInline } from '../testing/inline-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { enableCpuYield } from '../tools/cpu-yield.js'
import { type Job, resultOf } from './job-runner.js'
import { jobQueues } from './worker-pool.js'

// This file makes its thread yield, which cannot be undone.

const types = Object.keys(queueByJobType) as StoreJob['type'][]
const records = Array.from({ length: 40_000 }, (_, i) => ({
  key: Buffer.from(`key${100_000 + i}`),
  value: Buffer.from(`${i}`.repeat(20)),
}))

test('only the warm-up of a cold store runs at the priority of requests', () => {
  expect(types.filter((type) => !jobQueues[queueOf({ type })].isLowPriority)).toEqual(['warmup'])
})

const clock = { nowMs: 0, pauses: 0 }

/** Returns the most pauses that a job of each type has made, if each time slice ends at once. */
function countPauses(): Map<string, number> {
  const counts = new Map<string, number>()
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(performance, 'now').mockImplementation(() => (clock.nowMs += 10))
  vi.spyOn(Atomics, 'wait').mockImplementation(() => {
    clock.pauses++
    return 'timed-out'
  })
  const { run, pump } = InlineJobs.prototype
  vi.spyOn(InlineJobs.prototype, 'pump').mockImplementation(function (this: InlineJobs) {
    clock.pauses = 0
    pump.call(this)
  })
  vi.spyOn(InlineJobs.prototype, 'run').mockImplementation(function (this: InlineJobs, job, callback) {
    run.call(this, job, (error, result) => {
      counts.set(job.type, Math.max(counts.get(job.type) ?? 0, error === undefined ? clock.pauses : -1))
      callback(error, result)
      clock.pauses = 0
    })
  })
  enableCpuYield()
  return counts
}

async function rewrite(store: Store): Promise<void> {
  for (let round = 0; round < 2; round++) {
    for (const { key, value } of records) store.putSync(key, value)
    await store.flush()
  }
  await store.compactRange()
  await store.verify()
}

test('every type of job whose work grows with its input yields the CPU', async () => {
  const counts = countPauses()
  const storage = new PowerCutStorage({ mapped: true })
  const store = await openInline(storage, { memtableBytes: 16 << 20, tableBytes: 16 << 20 })
  await store.ingest(records)
  await rewrite(store)
  await rewrite(await openInlineBitcask(storage, { dataFileBytes: 16 << 20 }, undefined, '/bitcask'))

  const runner = new InlineJobs(storage)
  const run = (job: StoreJob): Promise<unknown> => resultOf(runner, job as Job)
  const name = storage.list('/store').find((each) => each.endsWith('.sst'))!
  const [path, number] = [`/store/${name}`, Number.parseInt(name, 10)]
  const input = { path, number, sequenceShift: 0 }
  await run({ type: 'salvage', input, output: { path: '/store/salvaged', number: 9999 }, tables: lsmDefaults.tables })
  using table = openTable(storage, path, number, new BlockCache(0), 0, false)
  const { digest } = table.summary
  await run({ type: 'hash-index', path, number, digest })
  await run({ type: 'warmup', path, number, digest, verifies: true, pages: undefined })
  await run({ type: 'sample', input, count: 100 })
  const files = Array.from({ length: 9 }, (_, i) => `/store/copy${i}`)
  storage.putFile('/store/large', new Uint8Array(9 << 20))
  for (const to of files) await run({ type: 'copy', from: '/store/large', to, bytes: to === files[0] ? 9 << 20 : 1 })
  await run({ type: 'remove', manifest: path, files })

  const openLog = (directory: string) =>
    openUnwrappedRecordLog(storage, { segmentBytes: 8 << 20 }, undefined, directory) as Promise<GatheringLog>
  const [source, target] = [await openLog('/source'), await openLog('/target')]
  const places = Float64Array.from(records, ({ value }) => source.append(value, 0, value.length))
  source.commit()
  await target.gather(source, [{ prefix: new Uint8Array(), places }], 1 << 30)

  // The other two make a fixed number of system calls.
  expect(types.filter((type) => !(counts.get(type)! >= 8))).toEqual(['create', 'allocate'])
})

test('a long read and a long readahead hint yield between their system calls', async () => {
  const storage = new PowerCutStorage({ mapped: false })
  const store = await openInline(storage, { tableBytes: 16 << 20 })
  await store.ingest(records)
  const path = `/store/${storage.list('/store').find((each) => each.endsWith('.sst'))}`
  using file = storage.open(path, false)
  const whole = new Uint8Array(file.size)
  file.read(whole, 0, whole.length, 0)
  countPauses()
  const pauses = vi.mocked(Atomics.wait).mockClear().mock
  expect(Buffer.compare(readWhole(storage, path), whole)).toBe(0)
  expect([pauses.calls.length > 1, pauses.calls.length]).toEqual([true, Math.ceil(whole.length / (256 << 10))])
  const before = pauses.calls.length
  inReadaheadRequests(0, 1 << 20, () => {})
  expect(pauses.calls.length - before).toBe(8)
})
