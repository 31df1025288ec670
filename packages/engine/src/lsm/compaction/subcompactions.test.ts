import { expect, onTestFinished, test, vi } from 'vitest'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { InlineJobs } from '../../testing/inline-jobs.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import type { LsmBackground } from '../lsm-background.js'
import type { CompactJob } from '../lsm-jobs.js'
import { splitCompaction } from './subcompactions.js'

const key = (name: string) => new Uint8Array(Buffer.from(name))
const table = (number: number, level: number, smallest: string, largest: string, fileBytes = 10) =>
  ({ number, level, fileBytes, smallestKey: key(smallest), largestKey: key(largest) }) as TableMeta
const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString()

const above = [table(1, 0, 'a', 'z'), table(2, 0, 'c', 'd')]
const below = [table(5, 6, 'g', 'i'), table(3, 6, 'b', 'c'), table(4, 6, 'd', 'f'), table(6, 6, 'k', 'm')]

test('a compaction with enough space is one piece', () => {
  const [subcompaction, ...others] = splitCompaction([...above, ...below], 6, 60)
  expect(others).toEqual([])
  expect(subcompaction).toMatchObject({ from: undefined, to: undefined })
  expect(subcompaction!.obsolete).toHaveLength(6)
})

test('pieces follow each other, and tables from above are obsolete after the last', () => {
  const subcompactions = splitCompaction([...above, ...below], 6, 31)
  expect(subcompactions.map(({ from, to }) => [text(from), text(to)])).toEqual([
    [undefined, 'g'],
    ['g', undefined],
  ])
  expect(subcompactions.map(({ inputs }) => inputs.map(({ number }) => number))).toEqual([
    [1, 2, 3, 4],
    [1, 2, 5, 6],
  ])
  expect(subcompactions.map(({ obsolete }) => obsolete.map(({ number }) => number))).toEqual([
    [3, 4],
    [1, 2, 5, 6],
  ])
})

test('however little space there is, a piece replaces one table', () => {
  const subcompactions = splitCompaction([...above, ...below], 6, 0)
  expect(subcompactions.map(({ obsolete }) => obsolete.length)).toEqual([1, 1, 1, 3])
})

test.each(['running', 'waiting'])(
  'no write is lost if a repair replaces a table of a %s subcompaction',
  async (kind) => {
    const disk = new PowerCutStorage({ mapped: true })
    const store = await openInline(disk, {
      memtableBytes: 1 << 20,
      tableBytes: 8 << 10,
      tables: { blockBytes: 1024, bloomBitsPerKey: 10, compression: 'none' },
      policy: { level0Tables: 100, baseBytes: 1 << 30, growth: 4 },
    })
    const write = (fill: number): void => {
      for (let i = 100; i < 140; i++) store.putSync(key(String(i)), new Uint8Array(1000).fill(fill))
    }
    write(1)
    await store.compactRange()
    const lastLevel = disk.list('/store').filter((name) => name.endsWith('.sst'))
    write(2)
    await store.flush()
    const { background } = store as unknown as { background: LsmBackground }
    const { run } = InlineJobs.prototype
    onTestFinished(() => void vi.restoreAllMocks())
    // With this little space, each subcompaction replaces one table of the last level.
    vi.spyOn(disk, 'space').mockImplementation(() => ({ total: 1 << 30, free: 60 << 10 }))
    vi.spyOn(InlineJobs.prototype, 'run').mockImplementationOnce(function (this: InlineJobs, job, callback) {
      vi.restoreAllMocks()
      expect((job as CompactJob).inputs).toHaveLength(2)
      const replaced = Number.parseInt(lastLevel[kind === 'running' ? 0 : 1]!, 10)
      void background.salvage(replaced).then(() => run.call(this, job, callback))
    })
    await background.compactRanges([{ lower: undefined, upper: undefined }], {})
    expect([...store.scan()].map(({ value }) => value![0])).toEqual(Array(40).fill(2))
    await store.close()
  },
)
