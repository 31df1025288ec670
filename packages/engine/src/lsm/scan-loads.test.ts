import assert from 'node:assert'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openStore, type ScanOptions } from '../index.js'
import { SeededRandom } from '../testing/seeded-random.js'
import { SlowDisk } from '../testing/slow-disk.js'

const keyOf = (i: number) => Buffer.from(`key${10_000 + i}`)

test('for await yields what for does without a blocking read, across tables, versions and deleted ranges', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-scan-loads-'))
  const store = await openStore(directory, { mappedBytes: 0, tableBytes: 100 << 10, compression: 'none' })
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })))
  const random = new SeededRandom(1)
  const count = 1500
  for (let i = 0; i < count; i++) store.putSync(keyOf(i), Buffer.alloc(i % 100 === 0 ? 50_000 : 500, i))
  await store.compactRange()
  using _keepsTombstones = store.snapshot()
  for (let i = 0; i < count; i++)
    if (i % 500 > 150) store.deleteSync(keyOf(i))
    else if (i % 7 === 0) store.putSync(keyOf(i), Buffer.alloc(900, i))
  await store.flush()
  expect(store.stats().details['lsm.level6.tables']).toBeGreaterThan(5)
  using disk = new SlowDisk()
  disk.release()
  for (let round = 0; round < 60; round++) {
    const from = round < 2 ? 0 : random.below(count)
    const to = round < 2 ? count + 1 : from + random.below(800)
    const options: ScanOptions = { gte: keyOf(from), lt: keyOf(to), reverse: round % 2 === 1 }
    const loaded = []
    disk.blockingReads = 0
    for await (const entry of store.scan(round < 2 ? { reverse: options.reverse } : options)) loaded.push(entry)
    assert.equal(disk.blockingReads, 0, `round ${round}`)
    assert.deepEqual(loaded, [...store.scan(options)])
  }
})
