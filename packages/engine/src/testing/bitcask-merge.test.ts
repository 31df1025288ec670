import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { BitcaskOptions, BitcaskStore } from '../bitcask/bitcask-store.js'
import { CaskadeError } from '../errors/errors.js'
import { framesStart } from '../log/segment-format.js'
import { reserveName } from '../manifest/file-names.js'
import { openInlineBitcask } from './inline-bitcask.js'
import { storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()

/**
 * A Bitcask merge policy under which background merges select only files in which more than half of the bytes belong to
 * dead records.
 */
const partial = { smallFiles: 1000, totalDeadRatioMax: 1, deadRatioMax: 0.5 }

function open(disk: PowerCutStorage, options: Partial<BitcaskOptions> = {}, later?: (run: () => void) => void) {
  return openInlineBitcask(disk, { policy: partial, ...options }, later)
}

function fill(store: BitcaskStore, name: string, value: string): void {
  for (let i = 0; i < 30; i++) store.putSync(bytes(`${name} ${i}`), bytes(`${value} ${i}`))
}

async function merged(store: BitcaskStore, merges: number): Promise<void> {
  for (let i = 0; i < 1000 && store.stats().details['bitcask.merges']! < merges; i++) await null
  expect(store.stats().details['bitcask.merges']).toBe(merges)
}

/**
 * Simulates a crash, and runs `check` on the recovered store: with and without hint files, and before and after a full
 * merge.
 */
async function afterRestart(disk: PowerCutStorage, check: (store: BitcaskStore) => void, options = {}): Promise<void> {
  for (const hints of [true, false]) {
    const clone = disk.processCrashClone()
    if (!hints) for (const name of clone.list('/store')) if (name.endsWith('.hint')) clone.remove(`/store/${name}`)
    const store = await open(clone, options)
    check(store)
    await store.compactRange()
    check(store)
    await store.close()
    const again = await open(clone, options)
    check(again)
    await again.close()
  }
}

test('a merge whose outputs hold a single record each does not run out of files', async () => {
  const store = await openInlineBitcask(new PowerCutStorage({ mapped: true }), { dataFileBytes: framesStart + 512 })
  const key = (i: number) => Buffer.from(`key ${i}`)
  const value = Buffer.alloc(300, 7)
  // A batch is never split, so all records start in one file.
  store.writeSync(Array.from({ length: 60 }, (_, i) => ({ type: 'put', key: key(i), value })))
  for (let i = 0; i < 60; i += 7) store.deleteSync(key(i))
  await store.compactRange({})
  for (let i = 0; i < 60; i++) expect(store.getSync(key(i))).toEqual(i % 7 === 0 ? undefined : value)
  expect((await store.verify()).errors).toEqual([])
  await store.close()
})

test('files that are nearly dead give their space back on a disk without room for another whole file', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await open(disk, { policy: { deadRatioMax: 2, totalDeadRatioMax: 2, smallFiles: 1000 } })
  for (let i = 0; i < 100; i++) store.putSync(bytes(`key ${i}`), Buffer.alloc(1000))
  for (let i = 0; i < 100; i++) if (i % 10 > 0) store.deleteSync(bytes(`key ${i}`))
  await store.close()
  disk.remove(`${storeDirectory}/${reserveName}`)
  const { usedBytes } = disk
  // Leave less free space than the 16 KiB of a data file.
  disk.totalBytes = usedBytes + (15 << 10)
  const reopened = await open(disk, { policy: {}, retryMs: 1 })
  for (let i = 0; i < 100 && disk.usedBytes > usedBytes / 2; i++) await setTimeout(1)
  expect(disk.usedBytes).toBeLessThan(usedBytes / 2)
  expect([...reopened.scan()]).toHaveLength(10)
  await reopened.close()
})

test('a deleted key stays deleted after a merge of only the file with its tombstone', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await open(disk)
  fill(store, 'kept', 'value')
  store.putSync(bytes('gone'), bytes('old'))
  await store.flush()
  store.deleteSync(bytes('gone'))
  fill(store, 'dying', 'first')
  await store.flush()
  fill(store, 'dying', 'second')
  await store.flush()
  await merged(store, 1)
  // The tombstone is kept, because an older file still has a record of the key.
  expect(store.stats().details['bitcask.tombstonesDropped']).toBe(0)
  const check = (found: BitcaskStore) => {
    expect(text(found.getSync(bytes('gone')))).toBeUndefined()
    expect(text(found.getSync(bytes('kept 3')))).toBe('value 3')
    expect(text(found.getSync(bytes('dying 3')))).toBe('second 3')
  }
  check(store)
  await afterRestart(disk, check)
  await store.compactRange()
  expect(store.stats().details['bitcask.tombstonesDropped']).toBe(1)
  check(store)
  await afterRestart(disk, check)
  await store.close()
})

test('a merge does without a hint that another job writes at the same moment', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await open(disk)
  fill(store, 'kept', 'value')
  await store.flush()
  store.deleteSync(bytes('kept 1'))
  fill(store, 'dying', 'first')
  await store.flush()
  let missing = 0
  const { open: openFile } = disk
  disk.open = (path, ...rest) => {
    if (!path.endsWith('.hint')) return openFile.call(disk, path, ...rest)
    missing++
    throw new CaskadeError('CASKADE_IO', 'no such file')
  }
  fill(store, 'dying', 'second')
  await store.flush()
  await merged(store, 1)
  expect(missing).toBeGreaterThan(0)
  expect(text(store.getSync(bytes('kept 1')))).toBeUndefined()
  expect(text(store.getSync(bytes('kept 2')))).toBe('value 2')
  await store.close()
})

test('a merge does not read the log, which another job may shorten at the same moment', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await open(disk)
  fill(store, 'dying', 'first')
  await store.flush()
  fill(store, 'dying', 'second')
  const opened: string[] = []
  const { openSegment } = disk
  disk.openSegment = (path) => {
    opened.push(path)
    return openSegment.call(disk, path)
  }
  const flushed = store.flush()
  store.putSync(bytes('later'), bytes('value'))
  await flushed
  await merged(store, 1)
  // The merge must not have opened a log segment. The only one opened belongs to another job, which finalizes the data
  // file that holds the values `second`.
  expect(opened).toHaveLength(1)
  await store.close()
})

const races: { name: string; race: (store: BitcaskStore) => void; expected: string | undefined }[] = [
  { name: 'a delete', race: (store) => store.deleteSync(bytes('key 7')), expected: undefined },
  { name: 'an overwrite', race: (store) => store.putSync(bytes('key 7'), bytes('new')), expected: 'new' },
  {
    name: 'a delete and a new put',
    race: (store) => {
      store.deleteSync(bytes('key 7'))
      store.putSync(bytes('key 7'), bytes('again'))
    },
    expected: 'again',
  },
]

test.each(races)('a merge does not undo $name between any two of its steps', async ({ race, expected }) => {
  let over = false
  for (let steps = 0; !over; steps++) {
    expect(steps).toBeLessThan(50)
    const due: (() => void)[] = []
    const disk = new PowerCutStorage({ mapped: true })
    const store = await open(disk, {}, (run) => due.push(run))
    fill(store, 'key', 'old')
    const compaction = store.compactRange().finally(() => {
      over = true
    })
    over = false
    const run = async (count: number) => {
      for (let stepsRun = 0; stepsRun < count && !over;) {
        const next = due.shift()
        if (next !== undefined) stepsRun++
        next?.()
        await new Promise(setImmediate)
      }
    }
    await run(steps)
    const raced = !over
    race(store)
    const check = (found: BitcaskStore) => {
      expect(text(found.getSync(bytes('key 7'))), `after ${steps} steps`).toBe(expected)
      expect(text(found.getSync(bytes('key 8')))).toBe('old 8')
      expect([...found.scan()]).toHaveLength(expected === undefined ? 29 : 30)
    }
    check(store)
    await run(Infinity)
    await compaction
    check(store)
    await afterRestart(disk, check)
    const closing = store.close()
    const closed = closing.then(() => true)
    while (!(await Promise.race([closed, new Promise((resolve) => setImmediate(resolve, false))]))) due.shift()?.()
    over = !raced
    if (over) expect(steps).toBeGreaterThan(3)
  }
})

test.each([
  ['committed', 1],
  ['rolled back', 0],
])('expired writes that were %s cause %i merges', async (outcome, merges) => {
  let now = 0
  const store = await open(new PowerCutStorage({ mapped: true }), { clock: () => now })
  fill(store, 'kept', 'value')
  const write = () =>
    store.atomic(() => {
      for (const key of ['a', 'b']) store.putSync(bytes(key), new Uint8Array(3000), { expiresAt: 500 })
      if (outcome === 'rolled back') throw new Error(outcome)
    })
  if (outcome === 'committed') write()
  else expect(write).toThrow(outcome)
  await store.flush()
  now = 1000
  fill(store, 'later', 'value')
  await store.flush()
  for (let i = 0; i < 1000; i++) await null
  expect(store.stats().details['bitcask.merges']).toBe(merges)
  await store.close()
})

test('when the clock goes back, older values of overwritten and of expired records do not return', async () => {
  let now = 400
  const clock = () => now
  const disk = new PowerCutStorage({ mapped: true })
  const store = await open(disk, { clock })
  fill(store, 'kept', 'value')
  store.putSync(bytes('a'), bytes('old'))
  store.putSync(bytes('b'), bytes('written late'), { writtenAt: 1000 })
  await store.flush()
  store.putSync(bytes('a'), bytes('expires'), { expiresAt: 500 })
  fill(store, 'dying', 'first')
  await store.flush()
  now = 10
  store.putSync(bytes('b'), bytes('written early'), { writtenAt: 10 })
  expect(text(store.getSync(bytes('a')))).toBe('expires')
  now = 1000
  fill(store, 'dying', 'second')
  await store.flush()
  // Wait for the background merge, which replaces the expired record of key `a` with a tombstone.
  await merged(store, 1)
  now = 10
  const check = (found: BitcaskStore) => {
    expect(text(found.getSync(bytes('a')))).toBeUndefined()
    expect(text(found.getSync(bytes('b')))).toBe('written early')
    expect(text(found.getSync(bytes('dying 3')))).toBe('second 3')
  }
  check(store)
  await afterRestart(disk, check, { clock })
  await store.close()
})
