import { crc32 } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import { readWhole } from '../../io/read-whole.js'
import type { Storage } from '../../io/storage.js'
import { previousAt } from '../../log/segment-format.js'
import { tablePath } from '../../manifest/file-names.js'
import { encryptedOn } from '../../testing/encrypted-disk.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { RandomJobs } from '../../testing/random-jobs.js'
import { rounds } from '../../testing/rounds.js'
import { runCompaction } from '../compaction/compaction-run.js'
import { runFlush } from '../compaction/flush-run.js'
import { runBuild } from '../ingest/build-run.js'
import type { BuildJob, CompactJob, FlushJob, WrittenTable } from '../lsm-jobs.js'
import { newestOffsets } from '../memtable/memtable-index.js'
import { openTable } from '../open-table.js'
import { BlockCache } from '../table/block-cache.js'
import { PartChecksum } from '../table/checksum.js'
import { partBlock } from '../table/table-format.js'
import { build, compact, flush } from './kernel-jobs.js'

type Job = FlushJob | CompactJob | BuildJob

const seeds = (all: number, few: number) => Array.from({ length: rounds(all, few) }, (_, i) => i + 1)
const pathOf = (number: number) => tablePath('/store', number)
const inKernel = (storage: Storage, job: Job) =>
  job.type === 'flush' ? flush(storage, job) : job.type === 'build' ? build(storage, job) : compact(storage, job)
const inJavaScript = (storage: Storage, job: Job) =>
  job.type === 'flush'
    ? runFlush(storage, job)
    : job.type === 'build'
      ? runBuild(storage, job)
      : runCompaction(storage, job)

const described = (storage: Storage, tables: WrittenTable[]) =>
  tables.map((table) => ({ ...table, content: crc32(readWhole(storage, pathOf(table.number), table.fileBytes)) }))

function expectSameTables(storage: Storage, job: Job) {
  const expected = described(storage, inJavaScript(storage, job))
  const written = inKernel(storage, job)
  expect(described(storage, written)).toEqual(expected.map((table) => ({ ...table, byKernel: true })))
  return written
}

function errorOf(run: () => unknown) {
  try {
    run()
  } catch (error) {
    return error as Error
  }
}

/** Returns the start offset of each block in a table, followed by the end offset of the last block. */
function blockOffsets(storage: Storage, number: number) {
  const reader = openTable(storage, pathOf(number), number, new BlockCache(0))
  const { index, blocks } = reader.contents
  reader.close()
  return Array.from({ length: index.blocks + 1 }, (_, block) => blocks.offsetOf(block))
}

function change(disk: PowerCutStorage, path: string, edit: (bytes: Uint8Array) => unknown) {
  const bytes = disk.contentOf(path).slice()
  edit(bytes)
  disk.putFile(path, bytes)
}

function setUp(seed: number, mayEncrypt = true) {
  const disk = new PowerCutStorage({ mapped: seed % 3 === 0 })
  const storage = mayEncrypt && seed % 3 === 1 ? encryptedOn(disk) : disk
  const jobs = new RandomJobs(storage, seed)
  const fullCompaction = (writes: number) => ({
    ...jobs.compaction(flush(storage, jobs.flush(writes))),
    from: undefined,
    to: undefined,
  })
  return { disk, storage, jobs, random: jobs.random, fullCompaction }
}

test.each(seeds(600, 40))('the kernel writes the same bytes as JavaScript: seed %i', (seed) => {
  const { disk, storage, jobs, random } = setUp(seed)
  let tables: WrittenTable[] = []
  for (let round = 0; round < 3; round++) {
    for (let flushes = random.pick([1, 1, 2, 5]); flushes > 0; flushes--)
      tables.push(...expectSameTables(storage, jobs.flush()))
    const job = jobs.compaction(tables)
    if (round === 2 && random.chance(0.5)) job.inputs.at(-1)!.sequenceShift = 2 ** 33
    // Sometimes list an input table twice, to test duplicate records. They occur in practice, because subcompactions
    // can leave the same records in two levels.
    if (random.chance(0.1)) job.inputs.push(job.inputs[0]!)
    tables = expectSameTables(storage, job)
  }
  expect(disk.openFiles).toBe(0)
})

test.each(seeds(300, 24))('the kernel ingests the same bytes as JavaScript: seed %i', (seed) => {
  const { disk, storage, jobs } = setUp(seed)
  expectSameTables(storage, jobs.build())
  expect(disk.openFiles).toBe(0)
})

describe('damage', () => {
  test.each(seeds(300, 45))('a changed bit of an input is an error with file and offset: seed %i', (seed) => {
    const { disk, storage, jobs, random, fullCompaction } = setUp(seed)
    const job = seed % 2 === 0 ? jobs.flush(1500) : fullCompaction(1500)
    const path = job.type === 'flush' ? job.segment : job.inputs[0]!.path
    change(
      disk,
      path,
      (bytes) => (bytes[random.below(job.type === 'flush' ? job.end : bytes.length)]! ^= 1 << random.below(8)),
    )
    const files = disk.list('/store')
    const expected = errorOf(() => inJavaScript(storage, job))
    // The flipped bit causes no error if it lies in padding, or in a record that has been overwritten.
    if (expected === undefined) return void expectSameTables(storage, job)
    const error = errorOf(() => inKernel(storage, job))
    expect(error).toBeInstanceOf(CorruptionError)
    expect(error).toMatchObject({ message: expected.message, file: path, offset: expect.any(Number) })
    expect(disk.list('/store')).toEqual(files)
    expect(disk.openFiles).toBe(0)
  })

  test.each(seeds(200, 15))(
    'wrong bytes under a right checksum never trap, and never pass where JavaScript fails: seed %i',
    (seed) => {
      const { disk, random, fullCompaction } = setUp(seed, false)
      const job = fullCompaction(40)
      const { path, number } = job.inputs[0]!
      const offsets = blockOffsets(disk, number)
      const intact = disk.contentOf(path).slice()
      for (let round = 0; round < 100; round++) {
        const block = random.below(offsets.length - 1)
        const [start, end] = [offsets[block]!, offsets[block + 1]! - 4]
        change(disk, path, (bytes) => {
          const at = random.between(start, end)
          bytes.set(intact)
          bytes.fill(random.pick([0, 255, random.below(256)]), at, Math.min(end, at + random.pick([1, 1, 9])))
          viewOf(bytes).setUint32(end, new PartChecksum(number).of(partBlock, start, bytes.subarray(start, end)), true)
        })
        const error = errorOf(() => compact(disk, job))
        if (error === undefined) expectSameTables(disk, job)
        else expect(error).toMatchObject({ code: 'CASKADE_CORRUPTION', file: path, offset: expect.toBeOneOf(offsets) })
      }
    },
  )

  test.each(seeds(30, 6))('a damaged block is skipped if all of its records are deleted: seed %i', (seed) => {
    const { disk, random, fullCompaction } = setUp(seed, false)
    const job = { ...fullCompaction(1500), snapshots: [] }
    const { path, number } = job.inputs[0]!
    const offset = random.pick(blockOffsets(disk, number).slice(0, -1))
    change(disk, path, (bytes) => bytes[offset + 5]!++)
    expect(errorOf(() => compact(disk, job))).toMatchObject({ file: path, offset })
    expectSameTables(disk, {
      ...job,
      overlappingRangeTombstones: [{ lower: new Uint8Array(0), upper: undefined, sequences: [2 ** 48] }],
    })
  })

  test('a record that names itself as its older version does not make a flush hang', () => {
    const { disk, jobs } = setUp(3)
    const job = { ...jobs.flush(40), snapshots: [1] }
    const [offset] = newestOffsets(job.cells)
    change(disk, job.segment, (bytes) => viewOf(bytes).setUint32(offset! + previousAt, offset!, true))
    expect(errorOf(() => flush(disk, job))).toMatchObject({ file: job.segment, offset })
  })

  test('a segment that was cut off behind its last record is flushed', () => {
    const { disk, jobs } = setUp(3)
    const job = jobs.flush(40)
    const expected = described(disk, flush(disk, job))
    disk.putFile(job.segment, disk.contentOf(job.segment).slice(0, job.end - 16))
    expect(described(disk, flush(disk, { ...job, end: job.end - 16 }))).toEqual(expected)
    expect(() => flush(disk, job)).toThrow('truncated')
  })

  test('a table that the disk has changed is found before its inputs are dropped', () => {
    const { disk, jobs } = setUp(3)
    const job = jobs.flush(1500)
    const { path, number } = job.output
    flush(disk, job)
    const offset = blockOffsets(disk, number).at(-2)!
    disk.onChange = (operation, changed) => {
      if (operation === 'sync' && changed === path) change(disk, path, (bytes) => bytes[offset + 5]!++)
    }
    expect(errorOf(() => flush(disk, job))).toMatchObject({ file: path, offset })
  })
})

test.each(['aborted', 'stopping'])('a compaction that is %s leaves no file, and the next one is right', (flag) => {
  const { disk, fullCompaction } = setUp(3)
  const job = { ...fullCompaction(1500), isBottommost: false }
  const files = disk.list('/store')
  const set = new Int32Array(1)
  disk.onChange = () => set.fill(1)
  const run = () => (flag === 'aborted' ? compact(disk, { ...job, aborted: set }) : compact(disk, job, set))
  expect(errorOf(run)).toMatchObject({ code: 'CASKADE_ABORTED' })
  expect(disk.list('/store')).toEqual(files)
  expect(expectSameTables(disk, job)).not.toEqual([])
})
