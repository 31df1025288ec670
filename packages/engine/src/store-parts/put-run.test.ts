import { expect, test, vi } from 'vitest'
import { hashKey } from '../bytes/key-hash.js'
import type { LsmStore } from '../lsm/lsm-store.js'
import { ruleBrokenBy } from '../testing/broken-rules.js'
import { encryptedOn } from '../testing/encrypted-disk.js'
import { openInline, storeDirectory } from '../testing/inline-store.js'
import { readEverything } from '../testing/operations.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { SeededRandom } from '../testing/seeded-random.js'
import { PutRun } from './put-run.js'

interface Put {
  readonly key: string
  readonly value: string
  readonly expiresAt?: number
  readonly tag?: number
  readonly stamp?: number
}

const bytes = (text: string) => Buffer.from(text, 'latin1')

function runOf(puts: readonly Put[]): PutRun {
  const run = new PutRun().begin(bytes(puts.map(({ key, value }) => key + value).join('')))
  let at = 0
  for (const { key, value, expiresAt, tag = 0, stamp = 0 } of puts) {
    if (expiresAt === undefined) run.addValue(at, at + key.length, bytes(value))
    else run.add(at, at + key.length, at + key.length + value.length, expiresAt, tag, stamp)
    at += key.length + value.length
  }
  return run
}

const putAsRun = (store: LsmStore, puts: readonly Put[]): number => store.atomic(() => runOf(puts).writeTo(store))

const putSingly = (store: LsmStore, puts: readonly Put[]): number =>
  store.atomic(() => {
    for (const { key, value, expiresAt = 0, tag = 0, stamp = 0 } of puts)
      store.putFrom(bytes(key), 0, key.length, bytes(value), 0, value.length, expiresAt, tag, stamp)
    return store.logged.sequence
  })

function randomPuts(random: SeededRandom): Put[] {
  return Array.from({ length: random.between(1, 33) }, () => {
    const key = `${['', 'a longer prefix ', '\0caskade\0{'][random.below(3)]}${random.below(150)}`
    const value = String(random.below(10)).repeat(random.below(random.chance(0.05) ? 3000 : 40))
    if (random.chance(0.3)) return { key, value }
    return { key, value, expiresAt: random.below(2) * 1e12, tag: random.below(4), stamp: random.below(2) * 2 ** 52 }
  })
}

const filesOf = (disk: PowerCutStorage) =>
  disk
    .list(storeDirectory)
    .map((name) => [name, Buffer.from(disk.contentOf(`${storeDirectory}/${name}`)).toString('hex')])

test.each([true, false])('runs leave the same files and statistics as single puts; mapped: %s', async (mapped) => {
  const results = []
  for (const put of [putAsRun, putSingly]) {
    const disk = new PowerCutStorage({ mapped })
    const store = await openInline(disk)
    const random = new SeededRandom(1)
    const seen = []
    for (let i = 0; i < 80; i++) {
      seen.push(put(store, randomPuts(random)), store.stats(), store.liveBytes)
      // Scans make later puts sort, and cache the ranges of deleted keys.
      if (i % 7 === 0) store.deleteRangeSync({ prefix: bytes('1') })
      if (i % 3 === 0) for (let key = 20; key < 40; key++) store.deleteSync(bytes(String(key)))
      seen.push(Array.from(store.scan(), ({ sequence }) => sequence).join())
    }
    const logs = filesOf(disk).filter(([name]) => /\.(log|sst)$/.test(name!))
    results.push({ seen, logs })
    expect(logs.length).toBeGreaterThan(1)
    await store.close()
  }
  expect(results[0]).toEqual(results[1])
})

test('a run tells keys with the same hash apart', async () => {
  const seen = new Map<number, string>()
  const hashOf = (key: string) => hashKey(bytes(key), 0, key.length)
  const random = new SeededRandom(1)
  let key = ''
  for (; !seen.has(hashOf(key)); key = String(random.between(1e9, 4e9))) seen.set(hashOf(key), key)
  const keys = [seen.get(hashOf(key))!, key]
  expect(keys[0]).not.toBe(keys[1])
  const store = await openInline(new PowerCutStorage({ mapped: true }))
  putAsRun(
    store,
    [...keys, ...keys].map((each, i) => ({ key: each, value: `${i}` })),
  )
  expect(keys.map((each) => String(Buffer.from(store.getSync(bytes(each))!)))).toEqual(['2', '3'])
})

test.each([
  { mapped: true, isEncrypted: false },
  { mapped: false, isEncrypted: false },
  { mapped: true, isEncrypted: true },
])('after a crash at any point, a run is stored completely or not at all: %o', async ({ mapped, isEncrypted }) => {
  const open = (disk: PowerCutStorage) => openInline(isEncrypted ? encryptedOn(disk) : disk)
  const contentOf = (store: LsmStore) =>
    Array.from(store.scan(), ({ key, value }) => `${[...key]} ${[...value]}`).join()
  const disk = new PowerCutStorage({ mapped })
  const store = await open(disk)
  const random = new SeededRandom(2)
  for (let i = 0; i < 12; i++) {
    const before = contentOf(store)
    const uncommitted: PowerCutStorage[] = []
    const unknown: PowerCutStorage[] = []
    disk.onChange = () => unknown.push(disk.processCrashClone())
    store.atomic(() => {
      runOf(randomPuts(random)).writeTo(store)
      uncommitted.push(...unknown.splice(0), disk.processCrashClone())
    })
    disk.onChange = () => {}
    const after = contentOf(store)
    for (const clone of uncommitted) expect(contentOf(await open(clone))).toBe(before)
    for (const clone of unknown) expect([before, after]).toContain(contentOf(await open(clone)))
    expect(contentOf(await open(disk.processCrashClone()))).toBe(after)
  }
})

test('a run that meets a full disk changes nothing, and the next run succeeds', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await openInline(disk)
  const puts = [
    { key: 'a', value: 'new' },
    { key: 'b', value: 'new' },
    { key: 'c', value: 'x'.repeat(1 << 20) },
  ]
  store.putSync(bytes('a'), bytes('old'))
  const before = await readEverything(store)
  disk.totalBytes = disk.usedBytes
  expect(() => putAsRun(store, puts)).toThrow(expect.objectContaining({ code: 'CASKADE_DISK_FULL' }))
  expect(await readEverything(store)).toEqual(before)
  disk.totalBytes = Infinity
  expect(putAsRun(store, puts)).toBe(4)
})

const twoPuts: Put[] = [
  { key: 'a', value: '{"n":1}', expiresAt: 5, tag: 2, stamp: 3 },
  { key: 'b', value: '2' },
]

test('a write listener, a watched key and the history each see the puts of a run', async () => {
  const open = () => openInline(new PowerCutStorage({ mapped: true }))
  const listened = await open()
  const onKey = vi.fn()
  listened.writeListener = { onKey, onRange: () => {} }
  putAsRun(listened, twoPuts)
  expect(onKey).toHaveBeenCalledTimes(2)
  const plain = await open()
  putSingly(plain, twoPuts)
  expect(await readEverything(listened)).toEqual(await readEverything(plain))

  const watched = await open()
  const mark = watched.putMark(bytes('b'))
  putAsRun(watched, twoPuts)
  expect(watched.putMark(bytes('b'))).not.toBe(mark)

  const writes = []
  for (const put of [putAsRun, putSingly]) {
    const store = await open()
    await store.catalog.change((catalog) => ({ ...catalog, history: { keepMs: 1e9, bytesMax: 1e9, since: 1 } }))
    const { sequence } = store.logged
    put(store, twoPuts)
    writes.push(store.logged.sequence - sequence)
  }
  expect(writes).toEqual([3, 3])
})

test("the store's clock learns of a run's expiries, so that a restart with an earlier time revives no key", async () => {
  const disk = new PowerCutStorage({ mapped: true })
  let now = 1
  const store = await openInline(disk, { clock: () => now })
  putAsRun(store, twoPuts.toReversed())
  now = 10
  disk.passSecond()
  const reopened = await openInline(disk.processCrashClone(), { clock: () => 1 })
  expect(Array.from(reopened.scan(), ({ key }) => key[0])).toEqual([0x62])
})

test.each<Put>([
  { key: '', value: '' },
  { key: 'k'.repeat(65_536), value: '' },
  { key: 'k', value: '', expiresAt: 0.5 },
  { key: 'k', value: '', expiresAt: 0, tag: 16 },
  { key: 'k', value: '', expiresAt: 0, stamp: 2 ** 53 },
])('a run refuses what a single put refuses: %#', (put) => {
  expect(() => runOf([put])).toThrow(RangeError)
})

test('a run has 1 to 32 puts, is written within an atomic batch, and keeps no value afterwards', async () => {
  const store = await openInline(new PowerCutStorage({ mapped: true }))
  expect(() => runOf([]).add(0, 1, 2 ** 31, 0, 0, 0)).toThrow(RangeError)
  expect(ruleBrokenBy(() => runOf(new Array(33).fill(twoPuts[1])))).toMatch(/full run/)
  expect(ruleBrokenBy(() => runOf([]).writeTo(store))).toMatch(/not be empty/)
  const run = runOf(twoPuts)
  expect(ruleBrokenBy(() => run.writeTo(store))).toMatch(/atomic batch/)
  expect([run.count, run.values.filter(Boolean)]).toEqual([0, []])
})
