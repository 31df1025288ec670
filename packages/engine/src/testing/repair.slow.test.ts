import assert from 'node:assert/strict'
import { describe, expect, test } from 'vitest'
import { repairBitcask } from '../bitcask/repair/repair-run.js'
import { stampOf, versionMax, versionMin } from '../bytes/hybrid-time.js'
import { TooOldError } from '../errors/errors.js'
import { lsmDefaults } from '../lsm/lsm-store.js'
import { repairDirectory } from '../lsm/repair/repair-run.js'
import type { RepairReport } from '../manifest/manifest-salvage.js'
import { destroyDirectory } from '../offline/repair.js'
import { type Backend, backends, bitcask, lsm } from './backends.js'
import { bytes, copyOf, type IntactStore, makeIntact, options, usedBytes } from './intact-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'
import { stampOptions } from './stamp-options.js'

const seed = Number(process.env.CASKADE_SEED ?? 1)
let salt = 1000
const newSalt = () => salt++

function repairOf(backend: Backend, disk: PowerCutStorage): Promise<RepairReport> {
  if (backend !== lsm) return repairBitcask(disk, '/store', { dataFileBytes: 16 << 10, salt: newSalt })
  return repairDirectory(disk, '/store', { tables: lsmDefaults.tables, tableBytes: 16 << 10, salt: newSalt })
}

/**
 * Opens the repaired store and returns its content. Checks that each value was really written at some time, and that
 * writes work.
 */
async function contentAfter(
  { open }: Backend,
  disk: PowerCutStorage,
  intact: IntactStore,
): Promise<Map<string, string>> {
  const store = await open(disk, options)
  const found = new Map(
    [...store.scan()].map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]),
  )
  for (const [key, value] of found) assert(intact.history.get(key)?.has(value), `${key} is ${value}`)
  for (const key of intact.model.keys()) {
    const value = store.getSync(bytes(key))
    assert.equal(value && Buffer.from(value).toString(), found.get(key))
  }
  expect((await store.verify()).errors).toEqual([])
  store.putSync(bytes('key 0'), bytes('written after repair'))
  await store.compactRange()
  expect(store.getSync(bytes('key 0'))).toEqual(Buffer.from('written after repair'))
  await store.close()
  expect(disk.openFiles).toBe(0)
  return found
}

/** Returns the keys whose newest value is lost. */
const missed = (found: Map<string, string>, intact: IntactStore) =>
  [...intact.model].filter(([key, value]) => found.get(key) !== value).map(([key]) => key)

const cases = backends.flatMap((backend) => [true, false].map((mapped) => ({ name: backend.name, backend, mapped })))
/** Whether the file can be rebuilt without losing records: `CURRENT`, the manifest or a hint file. */
const isDerived = (name: string) => /^(CURRENT|MANIFEST)|\.hint$/.test(name)

describe.each(cases)('repair, $name, mapped $mapped', ({ backend, mapped }) => {
  const repair = (disk: PowerCutStorage) => repairOf(backend, disk)

  test('of an undamaged store changes nothing', async () => {
    const intact = await makeIntact(backend, mapped)
    const disk = copyOf(intact)
    const changes: string[] = []
    disk.onChange = (operation) => changes.push(operation)
    expect(await repair(disk)).toEqual({ damage: [], lost: [], recordsSalvaged: 0, manifestRebuilt: false })
    expect(changes).toEqual([])
    expect(missed(await contentAfter(backend, disk, intact), intact)).toEqual([])
  })

  test('after a flipped bit anywhere, only records of that block or frame are lost', async () => {
    const intact = await makeIntact(backend, mapped)
    const random = new SeededRandom(seed)
    let repaired = 0
    for (const [name, content] of intact.files) {
      const every = rounds(1, 16) * (/^(CURRENT|MANIFEST)/.test(name) ? 9 : 97)
      for (let at = random.below(every); at < usedBytes(content); at += 1 + random.below(2 * every)) {
        const disk = copyOf(intact)
        const bit = random.below(8)
        disk.contentOf(`/store/${name}`)[at]! ^= 1 << bit
        try {
          const report = await repair(disk)
          const lost = missed(await contentAfter(backend, disk, intact), intact)
          if (report.damage.length > 0) repaired++
          if (isDerived(name)) expect(lost).toEqual([])
          // A flipped bit may lose only the records that share its checksum. In a table or merged data file of this
          // store, those are fewer than 40. In the log, each record has its own checksum.
          else if (/\.(sst|data)$/.test(name)) expect(lost.length).toBeLessThan(40)
          else expect(lost.length).toBeLessThanOrEqual(1)
          if (report.damage.length > 0 && !isDerived(name)) expect(report.lost).toEqual([`/store/lost/${name}`])
        } catch (error) {
          throw new Error(`${name}, byte ${at}, bit ${bit}, seed ${seed}: ${(error as Error).message}`, {
            cause: error,
          })
        }
      }
    }
    expect(repaired).toBeGreaterThan(rounds(60, 3))
  })

  test('of files that are cut off, partly zeroed or missing keeps their other records', async () => {
    const intact = await makeIntact(backend, mapped)
    const random = new SeededRandom(seed)
    for (const [name, content] of intact.files) {
      const used = usedBytes(content)
      const lengths = [0, 1, 30, Math.floor(used / 2), used - 1, random.below(used), random.below(used)]
      for (const length of [...lengths, undefined]) {
        for (const zeroed of length === undefined ? [false] : [false, true]) {
          const disk = copyOf(intact)
          if (length === undefined) disk.remove(`/store/${name}`)
          else {
            const damaged = zeroed ? content.slice().fill(0, length, length + 700) : content.subarray(0, length)
            disk.putFile(`/store/${name}`, damaged)
          }
          const damage = length === undefined ? 'missing' : `${zeroed ? 'zeroed from' : 'cut to'} ${length}`
          const label = `${name} ${damage}`
          try {
            const report = await repair(disk)
            const lost = missed(await contentAfter(backend, disk, intact), intact)
            if (isDerived(name)) expect(lost).toEqual([])
            // A power loss can leave a log segment without its first 4 KiB, so repair does not report that as damage.
            // The lost records are reported when the store is opened instead.
            const blank = name.endsWith('.log') && length !== undefined && length < 4096
            if (lost.length > 0 && !blank) expect(report.damage.length).toBeGreaterThan(0)
            expect(await repair(disk)).toMatchObject({ damage: [] })
          } catch (error) {
            throw new Error(`${label}, seed ${seed}: ${(error as Error).message}`, { cause: error })
          }
        }
      }
    }
  })

  test.each(['CURRENT', 'CURRENT and the manifest'])(
    'without %s, after a crash at any storage call, is completed by a second repair',
    async (without) => {
      const intact = await makeIntact(backend, mapped)
      const tables = [...intact.files.keys()].filter((name) => /\.(sst|data)$/.test(name))
      const disk = copyOf(intact)
      const damaged = intact.files.get(tables[0]!)!.slice()
      damaged[backend === lsm ? 60 : 4200]! ^= 1
      disk.putFile(`/store/${tables[0]}`, damaged)
      for (const name of intact.files.keys())
        if (name === 'CURRENT' || (name.startsWith('MANIFEST') && without !== 'CURRENT')) disk.remove(`/store/${name}`)
      disk.syncDirectory('/store')
      const clones: PowerCutStorage[] = []
      disk.onChange = () => {
        clones.push(disk.processCrashClone())
        for (const p of [0, 0.5, 1]) clones.push(disk.crashClone(p, clones.length))
      }
      await repair(disk)
      disk.onChange = () => {}
      const expected = missed(await contentAfter(backend, disk, intact), intact)
      expect(clones.length).toBeGreaterThan(40)
      for (let i = 0; i < clones.length; i += rounds(1, 14)) {
        const clone = clones[i]!
        await repair(clone)
        expect(missed(await contentAfter(backend, clone, intact), intact)).toEqual(expected)
      }
    },
  )

  test('keeps the versions and times of writing of all records that it saves', async () => {
    const disk = new PowerCutStorage({ mapped })
    const store = await backend.open(disk, options)
    const stampFor = (i: number) => [0, 1_790_000_000_000 + i, versionMin + i, versionMax - i][i % 4]!
    for (let i = 0; i < 400; i++) {
      if (i === 300) await store.compactRange()
      await store.put(bytes(`key ${i}`), bytes(`value ${i} `.repeat(10)), stampOptions(stampFor(i)))
    }
    const left = disk.processCrashClone()
    // Corrupt one record in a compacted file, and one in the log.
    for (const key of ['key 155', 'key 390']) {
      const found = left
        .list('/store')
        .map((name) => left.contentOf(`/store/${name}`))
        .map((content) => ({ content, at: Buffer.from(content).indexOf(key) }))
        .find(({ at }) => at >= 0)!
      found.content[found.at]! ^= 1
    }
    expect((await repair(left)).damage).toHaveLength(2)
    const repaired = await backend.open(left, options)
    const entries = [...repaired.scan()]
    expect(entries.length).toBeGreaterThan(300)
    expect(entries.length).toBeLessThan(400)
    for (const entry of entries) {
      const i = Number(Buffer.from(entry.key).toString().slice(4))
      expect(stampOf(entry)).toBe(stampFor(i))
    }
    await repaired.close()
    await store.close()
  })

  test('refuses a store that is open, and a directory without a store', async () => {
    const intact = await makeIntact(backend, mapped)
    const disk = copyOf(intact)
    const store = await backend.open(disk, options)
    await expect(repair(disk)).rejects.toMatchObject({ code: 'CASKADE_LOCKED' })
    await store.close()
    const empty = new PowerCutStorage({ mapped })
    empty.makeDirectory('/store')
    await expect(repair(empty)).rejects.toThrow('there is no store in /store')
  })
})

test('after a repair of a bitcask store, readers of changes() get an error instead of a gap', async () => {
  const intact = await makeIntact(bitcask, true)
  const disk = copyOf(intact)
  const log = [...intact.files.keys()].findLast((name) => name.endsWith('.log'))!
  const before = await bitcask.open(disk.processCrashClone(), { ...options, readOnly: true })
  const { sequence } = before.stats()
  await before.close()
  disk.contentOf(`/store/${log}`)[usedBytes(intact.files.get(log)!) - 40]! ^= 1
  expect((await repairOf(bitcask, disk)).damage).toHaveLength(1)
  const store = await bitcask.open(disk, options)
  expect(() => store.changes(sequence)).toThrow(TooOldError)
  store.putSync(bytes('key 0'), bytes('after'))
  expect(store.stats().sequence).toBeGreaterThan(sequence)
  await store.close()
})

test('destroy removes only the files of the store', async () => {
  const intact = await makeIntact(lsm, true)
  const disk = copyOf(intact)
  disk.putFile('/store/notes.txt', bytes('precious'))
  const store = await lsm.open(disk, options)
  await expect(destroyDirectory(disk, '/store')).rejects.toMatchObject({ code: 'CASKADE_LOCKED' })
  await store.close()
  const clones: PowerCutStorage[] = []
  disk.onChange = () => clones.push(disk.crashClone(0.5, clones.length))
  await destroyDirectory(disk, '/store')
  expect(disk.list('/store')).toEqual(['notes.txt'])
  for (const clone of clones) {
    const left = clone.list('/store').some((name) => /\.(sst|log)$/.test(name))
    const opening = lsm.open(clone, options)
    // Either `destroyDirectory` had removed nothing before the crash, or opening the partly removed store fails.
    const opened = await opening.catch((error) => error)
    if (left && opened instanceof Error) expect(opened).toMatchObject({ code: 'CASKADE_CORRUPTION' })
    else await opened.close()
    await destroyDirectory(clone, '/store')
  }
  disk.remove('/store/notes.txt')
  await destroyDirectory(disk, '/store')
  expect(() => disk.list('/store')).toThrow()
})
