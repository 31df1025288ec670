import { describe, expect, test, vi } from 'vitest'
import { CorruptionError } from '../errors/errors.js'
import type { LostKeys } from '../interface/store-healing.js'
import type { LsmOptions, LsmStore } from '../lsm/lsm-store.js'
import { InlineJobs } from './inline-jobs.js'
import { openInline } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { tableDataEnd } from './table-data-end.js'

const keys = Array.from({ length: 1000 }, (_, i) => Buffer.from(`key${String(i).padStart(4, '0')}`))
const pathsOf = (disk: PowerCutStorage, ending: string) =>
  disk
    .list('/store')
    .filter((name) => name.endsWith(ending))
    .map((name) => `/store/${name}`)

async function filled(options: Partial<LsmOptions> = {}) {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await openInline(disk, options)
  for (const key of keys) store.putSync(key, Buffer.from(`value of ${key}`))
  await store.compactRange()
  return { disk, store }
}

function flipBlock(disk: PowerCutStorage, table = 2): void {
  const content = disk.contentOf(pathsOf(disk, '.sst')[table]!)
  content[tableDataEnd(content) >>> 1]! ^= 1
}

function listen(store: LsmStore, willHeal = true): string[] {
  const reported: string[] = []
  store.healing.onDamage = ({ message }) => {
    reported.push(message)
    return willHeal
  }
  return reported
}

async function damageOf(store: LsmStore): Promise<string[]> {
  const found: string[] = []
  for await (const { damage } of store.healing.checkFiles()) if (damage !== undefined) found.push(damage)
  return found
}

describe('with verifyLogReads, no flipped bit of a memtable gives a wrong result', () => {
  const some = keys.slice(0, 12)
  const all = (store: LsmStore, reverse: boolean) =>
    [...store.scan({ reverse })].map(({ key, value }) => `${Buffer.from(key)}=${Buffer.from(value!)}`)
  const reads: [string, (store: LsmStore) => unknown][] = [
    ['get', (store) => some.map((key) => String(Buffer.from(store.getSync(key) ?? [])))],
    ['scan', (store) => all(store, false)],
    ['scan backwards', (store) => all(store, true)],
    ['seek', (store) => some.map((gte) => [...store.scan({ gte, limit: 1 })].map(({ value }) => String(value)))],
  ]

  test.for(reads.flatMap(([name, read]) => [false, true].map((wasRead) => ({ name, read, wasRead }))))(
    '$name, was read before: $wasRead',
    async ({ read, wasRead }) => {
      const disk = new PowerCutStorage({ mapped: true })
      const written = async (directory: string) => {
        const store = await openInline(disk, {}, undefined, directory)
        for (const key of some) store.putSync(key, Buffer.from('old'))
        await store.flush()
        for (const key of some.slice(0, 3)) store.putSync(key, Buffer.from('new'))
        store.healing.verifyLogReads()
        store.atomic(() => {
          for (const key of some.slice(3, 8)) store.putSync(key, Buffer.from('batch'))
        })
        store.deleteSync(some[9]!)
        return store
      }
      const expected = read(await written('/clean'))
      let failed = 0
      for (let at = 4096; at < 4096 + 380; at += 3) {
        const store = await written(`/${at}`)
        const reported = listen(store)
        if (wasRead) read(store)
        const name = disk.list(`/${at}`).findLast((each) => each.endsWith('.log'))
        disk.contentOf(`/${at}/${name}`)[at]! ^= 1 << (at % 8)
        try {
          expect(read(store), `byte ${at}`).toEqual(expected)
        } catch (error) {
          if (!(error instanceof CorruptionError)) throw error
          expect(reported).toEqual([error.message])
          failed++
        }
      }
      expect(failed).toBeGreaterThan(90)
    },
  )
})

/** Discards the damaged data, checks that the store is healthy, and returns the number of remaining keys. */
async function expectHealed(store: LsmStore): Promise<number> {
  await store.healing.discardDamaged()
  expect(await damageOf(store)).toEqual([])
  await store.compactRange()
  expect(store.stats().readOnlyReason).toBeUndefined()
  const left = keys.filter((key) => store.getSync(key) !== undefined)
  for (const key of left) expect(Buffer.from(store.getSync(key)!).toString()).toBe(`value of ${key}`)
  return left.length
}

test.each<[string, (store: LsmStore) => unknown]>([
  ['a get', (store) => keys.map((key) => store.getSync(key))],
  ['a scan', (store) => [...store.scan()]],
  ['a compaction', (store) => store.put(keys[0]!, Buffer.from(`value of ${keys[0]}`)).then(() => store.compactRange())],
])('damage that %s meets is reported, and can be removed while the store is open', async (_, encounter) => {
  const { disk, store: first } = await filled()
  await first.close()
  flipBlock(disk)
  const store = await openInline(disk)
  const reported = listen(store)
  await expect(async () => encounter(store)).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  expect(reported[0]).toContain('does not match its checksum')
  const left = await expectHealed(store)
  expect(left).toBeGreaterThan(800)
  expect(left).toBeLessThan(1000)
})

test('after a check has found damage in a block that was read before, reads find it too', async () => {
  const { disk, store } = await filled()
  expect(await damageOf(store)).toEqual([])
  flipBlock(disk)
  const reported = listen(store)
  expect(await damageOf(store)).toEqual(reported)
  expect(reported).toHaveLength(1)
  expect(() => [...store.scan()]).toThrow('is damaged')
  expect(await expectHealed(store)).toBeLessThan(1000)
})

test('a flush that meets damage waits, and then leaves only the damaged write out', async () => {
  const { disk, store } = await filled()
  const reported = listen(store)
  for (const name of ['first', 'second', 'third']) store.putSync(Buffer.from(name), Buffer.from(`${name} value`))
  const content = disk.contentOf(
    pathsOf(disk, '.log').find((path) => Buffer.from(disk.contentOf(path)).includes('second'))!,
  )
  content[Buffer.from(content).indexOf('second value')]! ^= 1
  await expect(store.flush()).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  expect(reported).toHaveLength(1)
  expect(await expectHealed(store)).toBe(1000)
  expect(['first', 'second', 'third'].filter((name) => store.getSync(Buffer.from(name)))).toEqual(['first', 'third'])
})

describe('discardDamagedBlocks', () => {
  const within = ({ ranges }: LostKeys) =>
    keys.filter((key) => ranges!.some(({ gte, lte }) => key.compare(gte) >= 0 && key.compare(lte) <= 0))
  const valuesOf = (store: LsmStore) => keys.map((key) => String(store.getSync(key)))

  test('tells all keys that are missing, old or back, whichever byte is flipped', async () => {
    const { disk: clean, store: older } = await filled()
    await older.close()
    const first = await openInline(clean, { memtableBytes: 1 << 20 })
    for (const [i, key] of keys.slice(300, 400).entries())
      if (i % 2 === 0) first.deleteSync(key)
      else first.putSync(key, Buffer.from(`the newer value of ${key}`.repeat(7)))
    first.deleteRangeSync({ gte: keys[900]!, lt: keys[910]! })
    await first.flush()
    const before = valuesOf(first)
    await first.close()
    const path = pathsOf(clean, '.sst').sort().at(-1)!
    const outcomes = new Set<string>()
    for (let at = 0; at < clean.contentOf(path).length; at += 101) {
      const disk = clean.crashClone(1, 1)
      const store = await openInline(disk)
      listen(store)
      disk.contentOf(path)[at]! ^= 1
      expect(await damageOf(store)).toHaveLength(1)
      const lost = (await store.healing.discardDamagedBlocks())!
      outcomes.add(String(lost.ranges![0]?.gte ?? 'none'))
      const lostKeys = within(lost)
      const after = valuesOf(store)
      const changed = keys.filter((_, i) => after[i] !== before[i])
      expect(lostKeys.slice(0, changed.length)).toEqual(changed)
      expect(lostKeys.length).toBeLessThanOrEqual(changed.length + 1)
      expect(await damageOf(store)).toEqual([])
    }
    expect(outcomes).toContain('none')
    expect(outcomes.size).toBeGreaterThan(3)
  })

  test('covers the blocks of two tables, also after a call that has failed between them', async () => {
    const { disk, store } = await filled()
    listen(store)
    flipBlock(disk)
    flipBlock(disk, 0)
    expect(await damageOf(store)).toHaveLength(2)
    const open = disk.open.bind(disk)
    const second = pathsOf(disk, '.sst')[2]
    disk.open = (path, mapped) => {
      if (path === second) throw new Error('no descriptor')
      return open(path, mapped)
    }
    await expect(store.healing.discardDamagedBlocks()).rejects.toThrow('no descriptor')
    disk.open = open
    const lost = (await store.healing.discardDamagedBlocks())!
    const { gte, lte, ranges } = lost
    expect(ranges).toHaveLength(2)
    const missing = keys.filter((key) => store.getSync(key) === undefined)
    expect(within(lost)).toEqual(expect.arrayContaining(missing))
    expect(within(lost).length).toBeLessThanOrEqual(missing.length + 2)
    expect(missing[0]!.compare(gte)).toBeGreaterThanOrEqual(0)
    expect(missing.at(-1)!.compare(lte)).toBeLessThanOrEqual(0)
  })

  test('tells no keys if the log is damaged too, also when it is asked again', async () => {
    const { disk, store } = await filled()
    listen(store)
    flipBlock(disk)
    await damageOf(store)
    store.putSync(Buffer.from('new'), Buffer.from('in the log'))
    for (const content of pathsOf(disk, '.log').map((path) => disk.contentOf(path))) {
      const at = Buffer.from(content).indexOf('in the log')
      if (at >= 0) content[at]! ^= 1
    }
    expect(await damageOf(store)).toHaveLength(2)
    for (let times = 0; times < 2; times++) expect(await store.healing.discardDamagedBlocks()).toBeUndefined()
    await expectHealed(store)
    flipBlock(disk)
    await damageOf(store)
    expect(await store.healing.discardDamagedBlocks()).toBeDefined()
  })
})

test('with damagedTables "stop", if nobody will heal it, a compaction that meets damage stops the store', async () => {
  const { disk, store } = await filled({ damagedTables: 'stop' })
  flipBlock(disk)
  listen(store, false)
  store.putSync(keys[0]!, keys[0]!)
  await expect(store.compactRange()).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  expect(store.stats().readOnlyReason).toContain('is damaged')
})

test('the option repairs opens a store with a missing table, and the repair is known until it is forgotten', async () => {
  const { disk, store: first } = await filled()
  expect(first.healing.wasRepaired).toBe(false)
  await first.close()
  disk.remove(pathsOf(disk, '.sst')[0]!)
  await expect(openInline(disk)).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
  await (await openInline(disk, { repairs: true })).put(keys[0]!, keys[0]!)
  const after = disk.crashClone(0, 1)
  const { healing } = await openInline(after)
  expect(healing.wasRepaired).toBe(true)
  await healing.forgetRepair()
  expect((await openInline(after.crashClone(0, 1))).healing.wasRepaired).toBe(false)
})

test('a salvage does not wait for a compaction, whose result is then discarded', async () => {
  const { disk, store } = await filled()
  const { run } = InlineJobs.prototype
  const held = new Promise<() => void>((resolve) => {
    const spy = vi.spyOn(InlineJobs.prototype, 'run').mockImplementation(function (this: InlineJobs, job, callback) {
      if (job.type !== 'compact') return run.call(this, job, callback)
      spy.mockRestore()
      const busy = vi.spyOn(this, 'busy', 'get').mockReturnValue(true)
      run.call(this, job, (...response) =>
        resolve(() => {
          busy.mockRestore()
          callback(...response)
        }),
      )
    })
  })
  const compacted = store.compactRange()
  const endCompaction = await held
  listen(store)
  flipBlock(disk, 0)
  await damageOf(store)
  expect((await store.healing.discardDamagedBlocks())!.ranges).toHaveLength(1)
  const left = [...store.scan()].length
  endCompaction()
  await compacted
  expect(await expectHealed(store)).toBe(left)
})
