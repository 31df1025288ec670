import { describe, expect, test } from 'vitest'
import { ScaledStore, unit } from './scaled-store.js'

const peakMax = (live: number) => 3 * live + 80
const idleMax = (live: number) => 2 * live + 32

describe.each(['lsm', 'bitcask'] as const)('%s', (kind) => {
  const open = (options = {}) => new ScaledStore(kind).open(options)

  test.each([
    { live: 5, written: 300, perSecond: 10 },
    { live: 50, written: 300, perSecond: 10 },
    { live: 320, written: 1200, perSecond: 200 },
  ])('$live units under overwrites at $perSecond a second take space in proportion', async (shape) => {
    const { live, written, perSecond } = shape
    const run = await open()
    await run.load(live)
    run.compactor.msPerUnit = 5
    await run.overwrite(live, written, perSecond)
    expect(run.peak).toBeLessThan(peakMax(live))
    expect(run.stat('pausedMs') > 0).toBe(perSecond > 10)
    expect(run.rewritten / written).toBeLessThan(kind === 'lsm' ? 4 : 1.2)
    await run.rest(8)
    expect(run.used).toBeLessThan(idleMax(live))
    expect(Math.abs(run.live / live - 1)).toBeLessThan(0.15)
    const { rewritten } = run
    await run.rest(12)
    expect(run.rewritten).toBe(rewritten)
  })

  test.each([
    { name: 'a load', live: 700, overwritten: 0 },
    { name: 'a large store', live: 2200, overwritten: 1500 },
  ])('$name writes and pauses as with full-size files', async ({ live, overwritten }) => {
    const runs = [await open(), await open({ garbageRatio: Infinity })]
    for (const run of runs) {
      run.compactor.msPerUnit = 2
      await run.load(live)
      await run.overwrite(live, overwritten, 200)
      await run.rest(8)
    }
    const [sized, full] = runs.map((run) => [Math.round(run.rewritten), run.stat('flushes'), run.stat('pausedMs')])
    expect(sized).toEqual(full)
    expect(runs[0]!.live).toBeGreaterThan(0.95 * live)
  })

  test('a higher garbageRatio trades disk for less rewriting', async () => {
    const results = []
    for (const garbageRatio of [0.3, 0.7, 2]) {
      const run = await open({ garbageRatio })
      await run.load(100)
      await run.overwrite(100, 300, 4)
      run.peak = 0
      await run.overwrite(100, 300, 4)
      results.push({ peak: run.peak, rewritten: run.rewritten })
    }
    expect(results).toEqual(results.toSorted((a, b) => a.peak - b.peak))
    expect(results).toEqual(results.toSorted((a, b) => b.rewritten - a.rewritten))
  })

  test.each([{ isSegmentSizeSet: true }, { garbageRatio: Infinity }])(
    'with %o, segments keep their size, and the next open with defaults gives the garbage back',
    async (options) => {
      const run = await open(options)
      await run.load(20)
      await run.overwrite(20, 230, 10)
      await run.rest(3)
      expect(run.used).toBeGreaterThan(idleMax(20))
      await run.store.close()
      await run.open()
      await run.rest(3)
      expect(run.used).toBeLessThan(1.6 * 20)
    },
  )

  test('a store that was only loaded is not rewritten after it is opened again', async () => {
    const run = await open()
    await run.load(150)
    await run.store.close()
    await run.open()
    await run.rest(8)
    expect([run.rewritten, Math.round(run.live / 10)]).toEqual([0, 15])
  })

  const ordered = (i: number) => Buffer.from(String(1e9 + i))
  test.each<[string, (run: ScaledStore, i: number, lag: number) => unknown]>([
    ['expire', (run, i) => run.put(ordered(i), undefined, Math.floor(run.nowMs) + 500)],
    ['are deleted', (run, i, lag) => [run.put(ordered(i)), run.store.deleteSync(ordered(i - lag))]],
    [
      'are deleted in ranges',
      (run, i, lag) => [run.put(ordered(i)), i % 20 === 0 && run.store.deleteRangeSync({ lt: ordered(i - lag) })],
    ],
  ])('new keys that soon %s do not count as growth', async (_, write) => {
    const run = await open()
    await run.run(300, 10, (i) => write(run, i, run.recordsIn(5)))
    expect(run.peak).toBeLessThan(peakMax(5))
    await run.rest(3)
    expect(run.used).toBeLessThan(idleMax(5))
  })

  test.each([1, 400])('an idle store frees values that were replaced by ones of %i bytes', async (valueBytes) => {
    const run = await open()
    await run.load(150)
    await run.store.compactRange()
    await run.run(150, 200, (i) => run.put(run.keyOf(i), valueBytes))
    await run.rest(14)
    expect(run.used).toBeLessThan(idleMax((run.recordsIn(150) * (valueBytes + 50)) / unit))
  })

  test('an idle store frees a large segment that a flush has left empty', async () => {
    const run = await open()
    await run.load(5)
    await run.overwrite(5, 2000, 5000)
    await run.store.flush()
    await run.rest(3)
    expect(run.used).toBeLessThan(idleMax(5) / 2)
  })

  test('a compaction that gets no CPU time leaves a writer one unit a second', async () => {
    const run = await open()
    await run.load(20)
    run.compactor.msPerUnit = 1e9
    await run.overwrite(20, 250, 10)
    const { nowMs } = run
    await run.overwrite(20, 20, 10)
    expect((run.nowMs - nowMs) / 20).toBeGreaterThan(100)
    expect((run.nowMs - nowMs) / 20).toBeLessThan(1300)
  })

  test.each(['snapshot', 'scan'])('the records that a %s keeps do not throttle writers', async (holder) => {
    const run = await open()
    await run.load(50)
    const readers = []
    for (let round = 0; round < 6; round++) {
      const snapshot = holder === 'snapshot' ? run.store.snapshot() : undefined
      const scan = snapshot === undefined ? run.store.scan()[Symbol.iterator]() : undefined
      const first = scan?.next().value
      readers.push(() => (scan ? [first, ...{ [Symbol.iterator]: () => scan }] : [...run.store.scan({ snapshot })]))
      await run.overwrite(50, 80, 10)
    }
    expect(run.stat('pausedMs')).toBe(0)
    expect(readers.map((read) => read().length)).toEqual(Array(6).fill(run.recordsIn(50)))
  })

  test('the log that changesBytes retains does not throttle writers', async () => {
    const run = await open({ changesBytes: 200 * unit })
    await run.load(5)
    run.compactor.msPerUnit = 5
    await run.overwrite(5, 400, 10)
    expect([run.used > 150, run.stat('pausedMs')]).toEqual([true, 0])
  })
})

test('garbage that no compaction can remove, behind a corrupt table, does not stop a writer', async () => {
  const run = await new ScaledStore('lsm').open()
  await run.load(20)
  await run.store.flush()
  const table = run.disk.list('/store').find((name) => name.endsWith('.sst'))!
  run.disk.contentOf(`/store/${table}`).fill(0xff, 5000, 5100)
  await run.overwrite(20, 300, 10)
  expect(run.events).toContain('tables-set-aside')
  expect(run.nowMs / 300).toBeLessThan(200)
})
