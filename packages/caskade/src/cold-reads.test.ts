import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Collection, Members, newEncryptionKey, type Store } from '@caskade/engine'
import { callsPerTurnMax, SlowDisk } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type EmbeddedDatabase, type OpenOptions, open } from './index.js'
import { KeyvCaskade } from './keyv.js'

const keyOf = (i: number) => `key${1000 + i}`
const contentOf = (i: number) => `value ${i} `.repeat(20)
const numbers = Array.from({ length: 300 }, (_, i) => i)
const storeOf = (db: EmbeddedDatabase) => (db as unknown as { rawStore: Store }).rawStore

const stores: [string, OpenOptions][] = [
  ['a mapped LSM store', { blockBytes: 64 }],
  ['an unmapped LSM store', { blockBytes: 64, mappedBytes: 0 }],
  ['an encrypted store', { blockBytes: 64, encryption: { keys: [newEncryptionKey()] } }],
  ['a mapped Bitcask store', { store: 'bitcask' }],
  ['an unmapped Bitcask store', { store: 'bitcask', mmap: 'off' }],
]

describe.for(stores)('%s on a slow disk', ([, options]) => {
  /** Opens a store of which nothing has been read. Its reads from disk wait until `disk.release()`. */
  async function coldDatabase(fill = (_db: EmbeddedDatabase): unknown => undefined) {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-cold-'))
    const time = { nowMs: 1_000_000 }
    const opened = () => open(directory, { ...options, clock: () => time.nowMs })
    const filled = await opened()
    for (const i of numbers) filled.putSync(keyOf(i), contentOf(i), { ttl: 5000 })
    await fill(filled)
    await filled.close()
    const db = await opened()
    const disk = new SlowDisk({ includesMapped: true })
    onTestFinished(async () => {
      disk[Symbol.dispose]()
      await db.close()
      rmSync(directory, { recursive: true })
    })
    return { db, disk, time, directory }
  }

  const readAll = (db: EmbeddedDatabase) =>
    Promise.all([
      db.get(keyOf(0)),
      db.getMany([keyOf(50), 'absent', keyOf(100)]),
      db.getEntry(keyOf(150)),
      db.has(keyOf(200)),
      db.transaction((tx) => tx.has('absent')),
    ])
  const expected = [
    contentOf(0),
    [contentOf(50), undefined, contentOf(100)],
    { key: keyOf(150), value: contentOf(150), version: expect.any(Number), expiresAt: 1_005_000 },
    true,
    false,
  ]

  const changes: Record<string, (db: EmbeddedDatabase, time: { nowMs: number }) => Promise<unknown>> = {
    puts: (db) => Promise.all(numbers.map((i) => db.put(keyOf(i), 'new'))),
    'a clear and a compaction': (db) => db.clear().then(() => storeOf(db).compactRange()),
    'a clear that drops all files': (db) => storeOf(db).clear(),
    'an expiry and a compaction': (db, time) => {
      time.nowMs += 10_000
      return storeOf(db).compactRange()
    },
  }

  test.for(Object.entries(changes))('reads return the values of their call, across %s', async ([, change]) => {
    const { db, disk, time, directory } = await coldDatabase()
    const reading = readAll(db)
    expect([disk.waitingReads, disk.blockingReads]).toEqual([5, 0])
    await change(db, time)
    disk.release()
    expect(await reading).toEqual(expected)
    expect(await db.get(keyOf(0))).not.toBe(contentOf(0))
    await db.close()
    if (process.platform === 'linux') expect(readFileSync('/proc/self/maps', 'latin1')).not.toContain(directory)
  })

  test('a read of a new record that was evicted finds it, although its log segment is flushed meanwhile', async () => {
    const { db, disk } = await coldDatabase()
    db.putSync('new', 0)
    const reading = db.get('new')
    for (let round = 1; round <= 3; round++) {
      await storeOf(db).flush()
      db.putSync('other', round)
    }
    disk.release()
    expect(await reading).toBe(0)
  })

  test('a read sees the deletions and puts before its call, also of keys on disk', async () => {
    const { db, disk, time } = await coldDatabase((filled) => filled.put('short', 1, { ttl: 10 }))
    disk.release()
    time.nowMs += 10
    await db.clear({ gte: keyOf(40), lt: keyOf(50) })
    await db.del(keyOf(50))
    await db.put(keyOf(60), 'new')
    const values = numbers.map((i) => (i === 60 ? 'new' : i >= 40 && i <= 50 ? undefined : contentOf(i)))
    expect(await db.getMany([...numbers.map(keyOf), 'short'])).toEqual([...values, undefined])
  })

  test('close waits for the reads before it, and rejects those after it', async () => {
    const { db, disk } = await coldDatabase()
    const reading = db.getMany([keyOf(1), keyOf(200)])
    let isClosed = false
    const closing = db.close().then(() => {
      isClosed = true
    })
    await expect.poll(() => db.has('absent').catch(({ code }) => code)).toBe('CASKADE_CLOSED')
    await new Promise((resolve) => setTimeout(resolve, 30))
    expect(isClosed).toBe(false)
    disk.release()
    await closing
    expect(await reading).toEqual([contentOf(1), contentOf(200)])
  })

  test('the caller may change its keys and options after the call', async () => {
    const { db, disk } = await coldDatabase()
    const key = Buffer.from(keyOf(7))
    const keys = [key, keyOf(99)]
    const asBytes: { encoding: 'bytes' } = { encoding: 'bytes' }
    const reading = Promise.all([db.get(key, asBytes), db.getMany(keys), db.getEntry(key), db.has(key)])
    key.fill(1)
    keys.length = 0
    Object.assign(asBytes, { encoding: undefined })
    disk.release()
    expect(await reading).toMatchObject([
      Buffer.from(contentOf(7)),
      [contentOf(7), contentOf(99)],
      { key: keyOf(7) },
      true,
    ])
  })

  test('readers of one key share its load, and an absent key needs none', async () => {
    const { db, disk } = await coldDatabase()
    const reading = Promise.all([db.get(keyOf(5)), db.transaction((tx) => tx.get(keyOf(5))), db.has(keyOf(5))])
    expect([await db.get(`${keyOf(9)}x`), disk.waitingReads]).toEqual([undefined, 1])
    disk.release()
    expect(await reading).toEqual([contentOf(5), contentOf(5), true])
  })

  test('an invalid key among cold ones rejects the call, and keeps no file open', async () => {
    const { db, disk } = await coldDatabase()
    disk.release()
    await expect(db.getMany([...numbers.map(keyOf), ''])).rejects.toThrow(RangeError)
    await expect(db.getMany([...numbers.map(keyOf), 5 as never])).rejects.toThrow(TypeError)
    await db.close()
  })

  test('a read inside an atomic batch blocks, and sees writes that are then rolled back', async () => {
    const { db, disk } = await coldDatabase()
    let reading: Promise<unknown> | undefined
    const batch = db.atomic(() => {
      db.putSync(keyOf(2), 'new')
      reading = db.getMany([keyOf(1), keyOf(2)])
      throw new Error('roll back')
    })
    await expect(batch).rejects.toThrow('roll back')
    expect([await reading, disk.waitingReads]).toEqual([[contentOf(1), 'new'], 0])
  })

  test('3,000 callers that wait for one load resume in several turns', async () => {
    const { db, disk } = await coldDatabase()
    const key = keyOf(3)
    const most = callsPerTurnMax(3000, 3000, (i) => (i % 2 === 0 ? db.get(key) : db.getMany([key])))
    disk.release()
    expect(await most).toBeLessThanOrEqual(2000)
  })

  test('Keyv reads without blocking', async () => {
    const { db, disk } = await coldDatabase((filled) => new KeyvCaskade(filled).set('cached', { a: 1 }))
    const reading = new KeyvCaskade(db).get('cached')
    await expect.poll(() => disk.waitingReads).toBe(1)
    disk.release()
    expect(await reading).toEqual({ a: 1 })
  })

  test('a collection is read with the members that it had at the call', async () => {
    const key = Buffer.from('set')
    const members = numbers.map((i) => keyOf(i))
    const change = (store: Store, work: (set: Members) => unknown) =>
      store.atomic(() => {
        const place = {
          heads: store,
          hidden: store,
          storedKey: () => key,
          newId: () => Buffer.alloc(8),
          pageBytes: 128,
        }
        const collection = new Collection(place, key, 'set', store.borrow(key, 0, key.length))
        work(new Members(collection.trees[0]!))
        collection.save()
      })
    const { db, disk } = await coldDatabase(async (filled) => {
      await storeOf(filled).raiseFormat()
      change(storeOf(filled), (set) => members.map((member) => set.put(Buffer.from(member))))
    })
    const reading = Promise.all([db.get('set'), db.getEntry('set').then((entry) => entry!.value)])
    change(storeOf(db), (set) => members.slice(10).map((member) => set.delete(Buffer.from(member))))
    disk.release()
    const value = { type: 'set', size: 300, members: expect.toSatisfy((all) => `${all.toSorted()}` === `${members}`) }
    expect(await reading).toEqual([value, value])
  })

  test.for([false, true])(
    'a scan with reverse: %s waits for the disk, and returns the records of its start',
    async (reverse) => {
      const { db, disk } = await coldDatabase()
      const reading = db.entries({ reverse, gte: keyOf(20) }).toArray()
      await expect.poll(() => disk.waitingReads).toBeGreaterThan(0)
      expect(disk.blockingReads).toBe(0)
      await db.put(keyOf(100), 'new')
      disk.release()
      expect((await reading).toSorted()).toEqual(numbers.slice(20).map((i) => [keyOf(i), contentOf(i)]))
    },
  )
})
