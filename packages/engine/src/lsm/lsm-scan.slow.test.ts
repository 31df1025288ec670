import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openStore, type Store } from '../index.js'
import { LazyScan } from './lazy-scan.js'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as (options?: { type: 'minor' }) => void

const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(6, '0')}`)
const firstKeys = (length: number) => Array.from({ length }, (_, i) => keyOf(i).toString())
const keysOf = (store: Store) => Array.from(store.scan({ keysOnly: true }), ({ key }) => Buffer.from(key).toString())
const value = Buffer.alloc(100)

async function storeWith(count: number): Promise<Store> {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-scan-'))
  const store = await openStore(directory)
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true, force: true })))
  for (let i = 0; i < count; i++) store.putSync(keyOf((i * 7919) % count), value)
  return store
}

test('prepareScan sorts many records in several steps, and a scan afterwards has all of them in order', async () => {
  const store = await storeWith(20_000)
  let steps = 0
  while (!store.prepareScan()) steps++
  expect(steps).toBe(9)
  expect(keysOf(store)).toEqual(firstKeys(20_000))
})

test('prepareScan ends although more is written between its steps than one step sorts', async () => {
  const store = await storeWith(20_000)
  let [steps, count] = [0, 20_000]
  for (; steps < 20 && !store.prepareScan(); steps++)
    for (let i = 0; i < 5000; i++) store.putSync(keyOf(count++), value)
  expect(steps).toBeLessThan(10)
  expect(keysOf(store)).toEqual(firstKeys(count))
})

test('a scan between two steps of prepareScan has all records too', async () => {
  const store = await storeWith(5000)
  expect(store.prepareScan()).toBe(false)
  store.putSync(keyOf(5000), value)
  expect(keysOf(store)).toEqual(firstKeys(5001))
  expect(store.prepareScan()).toBe(true)
})

test('scans that have ended do not survive a minor collection', async () => {
  const store = await storeWith(100)
  const oldBytes = () => getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')!.space_used_size
  const scans = 1000
  const growth = Array.from({ length: 5 }, () => {
    collect()
    const before = oldBytes()
    for (let i = 0; i < scans; i++) for (const _ of store.borrowRange()) break
    for (let i = 0; i < 2; i++) collect({ type: 'minor' })
    return oldBytes() - before
  })
  // Use the median, because JIT compilation inflates one round and a full garbage collection may shrink another.
  expect(growth.sort((a, b) => a - b)[2]! / scans).toBeLessThan(300)
})

test('a scan that is dropped before its end is released by the garbage collector', async () => {
  const release = vi.fn()
  const open = () => ({
    next: () => ({ done: false as const, value: 1 }),
    prepareStep: () => true,
    loadStep: () => true,
    passedKey: () => undefined,
    release,
  })
  new LazyScan(
    open,
    () => true,
    () => {},
  ).next()
  await vi.waitFor(() => {
    collect()
    expect(release).toHaveBeenCalledOnce()
  }, 10_000)
})
