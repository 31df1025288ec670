import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { CaskadeError } from '../errors/errors.js'
import type { SegmentFile } from '../io/storage.js'
import { openInline } from '../testing/inline-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'

test('a sync seals a segment that is slow to sync, if there is something to write', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  let isSlowToSync = false
  const create = disk.createSegment.bind(disk)
  disk.createSegment = (...options): SegmentFile =>
    Object.defineProperty(create(...options), 'isSlowToSync', { get: () => isSlowToSync })
  const store = await openInline(disk)
  const tables: number[] = []
  const sync = async () => {
    await store.sync()
    await setImmediate()
    // The number of tables shows how many log segments have been sealed, because each sealed segment is flushed to one
    // table.
    tables.push(disk.list(store.directory).filter((name) => name.endsWith('.sst')).length)
  }
  store.putSync(Buffer.from('a'), Buffer.from('1'))
  await sync()
  isSlowToSync = true
  await sync()
  store.putSync(Buffer.from('b'), Buffer.from('2'))
  await sync()
  expect(tables).toEqual([0, 0, 1])
  await store.close()
})

test('a reserve file that could not be created for lack of a descriptor is created a second later', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const { createSegment } = disk
  disk.createSegment = (path, ...sizes) => {
    if (path.endsWith('RESERVE')) throw new CaskadeError('CASKADE_EXHAUSTED', 'too many open files')
    return createSegment.call(disk, path, ...sizes)
  }
  const store = await openInline(disk)
  disk.createSegment = createSegment
  expect(disk.list('/store')).not.toContain('RESERVE')
  disk.passSecond()
  expect(disk.list('/store')).toContain('RESERVE')
  await store.close()
})
