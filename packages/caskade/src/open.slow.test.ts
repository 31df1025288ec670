import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newEncryptionKey, openStore, valueTag } from '@caskade/engine'
import { afterAll, expect, expectTypeOf, test } from 'vitest'
import type { Entry } from './database.js'
import { open } from './open.js'
import { databaseSuite, diskSuite, historySuite, indexSuite } from './testing/database-suite.js'

const directory = mkdtempSync(join(tmpdir(), 'caskade-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))
let count = 0
const newPath = () => join(directory, String(count++))

databaseSuite('a directory', () => open(newPath()))
databaseSuite(':memory:', () => open(':memory:'))
historySuite('a directory', () => open(newPath()))
historySuite(':memory:', () => open(':memory:'))
indexSuite('a directory', () => open(newPath()))
indexSuite(':memory:', () => open(':memory:'))

for (const [name, options] of Object.entries({
  'an LSM store': {},
  'a Bitcask store': { store: 'bitcask' as const },
  'an encrypted store': { encryption: { keys: [newEncryptionKey()] } },
})) {
  const at = newPath()
  diskSuite(name, () => open(at, options), { directories: [at], hasIndexes: !('store' in options) })
}

test('a database in memory uses no disk space', async () => {
  await using db = await open(':memory:')
  await db.put('key', 'value')
  expect(await db.diskUsage()).toEqual({ diskBytes: 0, liveBytes: 0 })
})

test.each(['lsm', 'bitcask'] as const)(
  'a read-only database tells its disk usage, and refuses to compact: %s',
  async (store) => {
    const at = newPath()
    {
      await using db = await open(at, { store })
      for (let i = 0; i < 100; i++) await db.put(`key${i}`, randomBytes(10_000))
    }
    await using db = await open(at, { store, readOnly: true })
    const usage = await db.diskUsage()
    // The directory also has the reserve for a full disk.
    expect([usage.diskBytes / 1e6, usage.liveBytes / 1e6]).toEqual([expect.closeTo(2, 0), expect.closeTo(1, 1)])
    await expect(db.compact()).rejects.toMatchObject({ code: 'CASKADE_READ_ONLY' })
    expect(await db.diskUsage()).toEqual(usage)
  },
)

test.each(['lsm', 'bitcask'] as const)(
  '`close` and a signal end a running compaction, which loses nothing: %s',
  async (store) => {
    const at = newPath()
    const db = await open(at, { store })
    await db.put('key', 'value')
    const controller = new AbortController()
    const aborted = db.compact({ signal: controller.signal })
    controller.abort('enough')
    await expect(aborted).rejects.toBe('enough')
    await Promise.all([expect(db.compact()).rejects.toMatchObject({ code: 'CASKADE_CLOSED' }), db.close()])
    await using reopened = await open(at, { store })
    expect(await reopened.get('key')).toBe('value')
  },
)

test.for([
  { blocks: ['[]', ''], isWhole: true },
  { blocks: ['[]', 'records', ''], isWhole: false },
  { blocks: ['[]'], isWhole: false },
  { blocks: [], isWhole: false },
])('a directory with the blocks $blocks in its file BUCKETS opens: $isWhole', async ({ blocks, isWhole }) => {
  const at = newPath()
  await (await open(at)).close()
  const framed = blocks.flatMap((text) => [Buffer.of(0, 0, 0, 0, text.length, 0, 0, 0), Buffer.from(text)])
  writeFileSync(join(at, 'BUCKETS'), Buffer.concat(framed))
  const opened = open(at).then((db) => db.close())
  if (isWhole) await expect(opened).resolves.toBeUndefined()
  else
    await expect(opened).rejects.toMatchObject({
      code: 'CASKADE_WRONG_STORE',
      message: expect.stringContaining('caskade restore'),
    })
})

test('a directory with an unfinished restore is refused, and is not left locked', async () => {
  const at = newPath()
  {
    await using store = await openStore(at)
    const loading = { kind: 'restore', id: 'a'.repeat(12), isChecked: true } as const
    await store.bareCatalog!.change((catalog) => ({ ...catalog, loading }))
  }
  for (const _ of ['first', 'again']) await expect(open(at)).rejects.toThrow('has an unfinished restore')
})

test('records are there when a directory is opened again, and in a backup', async () => {
  const at = newPath()
  const copy = newPath()
  {
    await using db = await open<{ name: string }>(at)
    await db.put('user:1', { name: 'Ada' })
    await db.backup(copy)
    await db.put('user:1', { name: 'Grace' })
    await expect(open(at)).rejects.toMatchObject({ code: 'CASKADE_LOCKED' })
    await expect(db.backup(copy)).rejects.toThrow(copy)
  }
  await using db = await open<{ name: string }>(at, { readOnly: true })
  expect((await db.get('user:1'))?.name).toBe('Grace')
  await expect(db.put('a', { name: '' })).rejects.toMatchObject({ code: 'CASKADE_READ_ONLY' })
  await using older = await open<{ name: string }>(copy)
  expect(older.getSync('user:1')?.name).toBe('Ada')
})

test.each([
  [':memory:', 'lsm'],
  [undefined, 'lsm'],
  [undefined, 'bitcask'],
] as const)('when the clock is set back, records stay expired and new ones live: %s, %s', async (memory, store) => {
  let now = Date.UTC(2030, 0)
  const at = memory ?? newPath()
  const options = { store, clock: () => now }
  let db = await open(at, options)
  await db.put('token', 'abc', { ttl: 60_000 })
  now += 61_000
  expect(await db.get('token')).toBeUndefined()
  now -= 3_600_000
  if (memory === undefined) {
    await db.close()
    db = await open(at, options)
  }
  await db.put('new', 'def', { ttl: 1000 })
  await db.transaction((tx) => tx.put('newer', 'ghi', { ttl: 1000 }))
  expect((await db.keys().toArray()).sort()).toEqual(['new', 'newer'])
  await db.close()
})

test.each(['lsm', 'bitcask'] as const)('a version from before a restore holds for no new value: %s', async (store) => {
  const [at, backup] = [newPath(), newPath()]
  const versions: number[] = []
  const write = async (directory: string) => {
    await using db = await open(directory, { store })
    const changes = db.watch()[Symbol.asyncIterator]()
    const change = changes.next()
    const version = await db.put('page', directory)
    expect((await change).value).toMatchObject({ version })
    await changes.return?.()
    for (const ifVersion of versions) expect(await db.put('page', 'stale', { ifVersion })).toBeUndefined()
    versions.push(version)
  }
  {
    await using db = await open(at, { store })
    await db.backup(backup)
    versions.push(await db.put('page', 'after the backup'))
  }
  const copyOf = (directory: string) => {
    const copy = newPath()
    cpSync(directory, copy, { recursive: true })
    return copy
  }
  for (const directory of [copyOf(at), copyOf(at), at, copyOf(backup), copyOf(backup), backup]) await write(directory)
})

test('without promises', async () => {
  await using db = await open<number>(':memory:')
  expect(db.putSync('a', 1)).toBe(1)
  expect(db.putSync('a', 2, { ifNotExists: true })).toBeUndefined()
  expect(db.getSync('a')).toBe(1)
  db.putSync('b', 2)
  expect([...db.keys()]).toEqual(['a', 'b'])
  expect(Object.fromEntries(db.entries())).toEqual({ a: 1, b: 2 })
  expect(db.delSync('a')).toBe(true)
  expect(db.delSync('a')).toBe(false)
})

test('`atomic` writes everything or nothing', async () => {
  await using db = await open<number>(':memory:')
  await db.batch([
    { type: 'put', key: 'ada', value: 10 },
    { type: 'put', key: 'grace', value: 0 },
  ])
  const pay = (amount: number) => () => {
    db.putSync('grace', db.getSync('grace')! + amount)
    db.putSync('ada', db.getSync('ada')! - amount)
    if (db.getSync('ada')! < 0) throw new Error('not enough')
    return db.getSync('ada')
  }
  expect(await db.atomic(pay(7))).toBe(3)
  await expect(db.atomic(pay(7))).rejects.toThrow('not enough')
  expect(Object.fromEntries(db.entries())).toEqual({ ada: 3, grace: 7 })
  await expect(db.atomic(async () => db.putSync('ada', 0))).rejects.toThrow('must be synchronous')
  expect(db.getSync('ada')).toBe(3)
})

test.each([
  ['lsm', 'on'],
  ['lsm', 'off'],
  ['bitcask', 'on'],
] as const)('scanned values have memory of their own, also while the loop writes: %s, mmap %s', async (store, mmap) => {
  const at = newPath()
  const values = new Map(
    [10, 400, 1000, 5000, 300_000, 2000].map((size, i) => [`k${i}`, Buffer.alloc(size, `value ${i}`)]),
  )
  {
    await using db = await open(at, { store })
    for (const [key, value] of values) await db.put(key, value)
  }
  {
    await using engine = await openStore(at, { store })
    await engine.compactRange()
  }
  await using db = await open<Buffer>(at, { store, mmap })
  await db.put('k2', values.get('k2')!)
  for (const reverse of [false, true]) {
    const found = []
    for (const entry of db.scan({ prefix: 'k', reverse })) {
      found.push(entry)
      db.putSync('other', db.getSync('k3')!)
    }
    expect(found).toHaveLength(values.size)
    for (const { key, value, version } of found) {
      expect(value.equals(values.get(key)!)).toBe(true)
      expect(value.buffer.byteLength).toBe(value.length)
      expect(version).toBe((await db.getEntry(key))!.version)
      value.fill(0)
    }
  }
})

test('a database of bytes', async () => {
  await using db = await open(newPath(), { encoding: 'bytes', keyEncoding: 'bytes' })
  const key = Buffer.from([255, 0])
  await db.put(key, new Uint8Array([1]))
  const [entry] = await db.entries().toArray()
  expect(entry).toEqual([key, Buffer.from([1])])
  expect(entry?.map(({ buffer }) => buffer.byteLength)).toEqual([2, 1])
  const value: Uint8Array | undefined = await db.get(key)
  expect(value).toEqual(Buffer.from([1]))
})

test('a key that is not UTF-8 is refused as text', async () => {
  const at = newPath()
  {
    await using db = await open(at)
    await db.put(new Uint8Array([255]), 1)
    await expect(db.keys().toArray()).rejects.toThrow("open the database with keyEncoding: 'bytes'")
  }
  await using db = await open(at, { keyEncoding: 'bytes' })
  expect(await db.entries().toArray()).toEqual([[Buffer.from([255]), 1]])
})

test('values of Redis clients are text if they are UTF-8, and bytes otherwise', async () => {
  const at = newPath()
  {
    await using store = await openStore(at)
    for (const [key, value] of Object.entries({ text: Buffer.from('\ufffdé'), other: Buffer.from([255]) }))
      await store.put(Buffer.from(key), value, { tag: valueTag.raw })
  }
  await using db = await open(at)
  expect(await db.getMany(['text', 'other'])).toEqual(['\ufffdé', Buffer.from([255])])
})

test('what a cluster has noted for itself in the directory of a node is left out', async () => {
  const path = newPath()
  {
    await using store = await openStore(path)
    for (const key of ['\0caskade\0{1}a', '\0caskade\0{1}b'])
      await store.put(Buffer.from(key), Buffer.from('note'), { tag: valueTag.hidden })
    await store.put(Buffer.from('user'), Buffer.from('Ada'))
  }
  await using db = await open(path)
  expect([...db.keys({ limit: 1 })]).toEqual(['user'])
  expect([...db.entries()]).toEqual([['user', 'Ada']])
})

test('a slow reader of changes misses none, though the log is flushed meanwhile', async () => {
  await using db = await open<number>(newPath(), { memtableBytes: 8 << 10 })
  const changes = db.watch()[Symbol.asyncIterator]()
  await db.put('first', 0)
  expect((await changes.next()).value).toMatchObject({ key: 'first' })
  for (let i = 0; i < 1000; i++) {
    await db.put('key', i)
    await new Promise((resolve) => setImmediate(resolve))
  }
  for (let i = 0; i < 1000; i++) expect((await changes.next()).value).toMatchObject({ value: i })
  await changes.return!()
})

test('the type of a database says what its calls return', async () => {
  interface User {
    name: string
  }
  const encoding = 'bytes'
  await using users = await open<User>(':memory:')
  expectTypeOf(users.get('a')).resolves.toEqualTypeOf<User | undefined>()
  expectTypeOf(users.get('a', { encoding })).resolves.toEqualTypeOf<Uint8Array | undefined>()
  expectTypeOf(users.put('a', { name: 'Ada' }, { ttl: 1 })).resolves.toEqualTypeOf<number>()
  expectTypeOf(users.put('a', { name: 'Ada' }, { ifVersion: 1 })).resolves.toEqualTypeOf<number | undefined>()
  expectTypeOf(users.entries().toArray()).resolves.toEqualTypeOf<[string, User][]>()
  expectTypeOf(users.scan({ encoding }).toArray()).resolves.toEqualTypeOf<Entry<Uint8Array>[]>()
  // @ts-expect-error
  await users.put('b', 1)
  // @ts-expect-error
  expect(() => users.keys({ prefix: 'a', limits: 1 })).toThrow(TypeError)

  await users.createIndex('by-name', { paths: ['name'] })
  expectTypeOf(await users.query('by-name', { eq: ['Ada'] }).toArray()).toEqualTypeOf<Entry<User>[]>()
  // @ts-expect-error
  await users.createIndex('by-age', { paths: ['age'] })

  await using any = await open(':memory:', { keyEncoding: 'bytes' })
  expectTypeOf(any.get('a')).resolves.toEqualTypeOf<unknown>()
  expectTypeOf(any.get<User>('a')).resolves.toEqualTypeOf<User | undefined>()
  expectTypeOf(any.entries<User>().toArray()).resolves.toEqualTypeOf<[Uint8Array, User][]>()
  expectTypeOf(await open(':memory:', { encoding }).then((db) => db.getSync('a'))).toEqualTypeOf<
    Uint8Array | undefined
  >()
})

test('timers run while calls are awaited one after the other', async () => {
  await using db = await open<number>(':memory:')
  let isDone = false
  setImmediate(() => {
    isDone = true
  })
  for (let i = 0; !isDone; i++) {
    await db.put('a', i)
    await db.get('a')
  }
})

test.each([
  ['', { durabilty: 'sync' }, 'open() has no option "durabilty". Did you mean "durability"?'],
  ['', { keyencoding: 'bytes' }, 'open() has no option "keyencoding". Did you mean "keyEncoding"?'],
  ['', { colour: 'red' }, 'open() has no option "colour": remove it'],
  ['', { encryption: 'hunter2' }, 'the option encryption must be { keys: [key, …] }'],
  ['', { encryption: { keys: ['hunter2'] } }, 'encryption key 1 must be 32 bytes'],
  ['caskade://127.0.0.1:1', { timeoutMS: 1 }, 'has no option "timeoutMS". Did you mean "timeoutMs"?'],
  ['caskade://127.0.0.1:1', { pasword: 'hunter2' }, 'has no option "pasword". Did you mean "password"?'],
  ['caskade://127.0.0.1:1', { password: ['hunter2'] }, 'password must be a string, got an array'],
  ['caskades://127.0.0.1:1', { tls: { serverName: 'a' } }, 'Did you mean "servername"?'],
  ['caskade://ada:hunter2@127.0.0.1:x', {}, 'invalid server URL'],
])('open(%j, %j) says what is wrong, and shows no secret', async (url, options, expected) => {
  const { message } = await open(url || newPath(), options as object).catch((error) => error)
  expect(message).toContain(expected)
  expect(message).not.toContain('hunter2')
})

test('a path that is not a directory is refused', async () => {
  await expect(open('caskade://')).rejects.toThrow('invalid server URL: it must have the form')
  await expect(open('redis://localhost')).rejects.toThrow('unsupported URL scheme redis://')
  await expect(open(newPath(), { encoding: 'utf8' as 'bytes' })).rejects.toThrow("encoding must be 'bytes'")
  await expect(open(undefined as unknown as string)).rejects.toThrow(TypeError)
  for (const where of [newPath(), ':memory:', 'caskade://127.0.0.1:1'])
    for (const options of [5, null, [], { durability: 'always' }])
      await expect(open(where, options as never)).rejects.toThrow(TypeError)
  expect(existsSync('redis:')).toBe(false)
})
