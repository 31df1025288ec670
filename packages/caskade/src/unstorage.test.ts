import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createStorage, prefixStorage, type Storage } from 'unstorage'
import memoryDriver from 'unstorage/drivers/memory'
import { expect, test } from 'vitest'
import { open } from './open.js'
import caskadeDriver from './unstorage.js'

const rawValues = [
  new Date(0),
  new Map([[1, { at: new Date(1) }]]),
  Uint8Array.of(1, 2).buffer,
  Float64Array.of(1.5),
  { file: Buffer.from('hello') },
  Number.NaN,
  1n,
  Buffer.from('\xffcaskade-v8\x01 as if it were serialized', 'latin1'),
]

/** Runs a fixed sequence of storage calls, and returns their results. */
async function resultsOf(storage: Storage): Promise<unknown[]> {
  const users = prefixStorage(storage, 'users')
  const steps = [
    () => storage.getItem('none'),
    () => storage.hasItem('none'),
    () => storage.setItem('a', 'text'),
    () => storage.setItem('a:b/c.json', { nested: [1, null] }),
    () => storage.setItem('zero', 0),
    () => storage.setItem('no', false),
    () => users.setItem('1', { name: 'Ada' }),
    () => users.setItem('2', { name: 'Grace' }),
    () => storage.setMeta('a', { note: 'kept' }),
    () => storage.getItems(['a', 'a:b:c.json', 'zero', 'no', 'none']),
    () => storage.setItems([{ key: 'b', value: 'text' }]),
    () => storage.setItemRaw('raw', Buffer.from('hello')),
    () => storage.getItemRaw('raw'),
    ...rawValues.flatMap((value) => [() => storage.setItemRaw('any', value), () => storage.getItemRaw('any')]),
    ...[0, Number.POSITIVE_INFINITY, undefined].map((ttl) => () => storage.setItem('b', 'text', { ttl })),
    () => storage.clear('users'),
    () => storage.removeItem('b', { removeMeta: true }),
    () => storage.getMeta('a'),
    async () => (await storage.getKeys()).sort(),
    async () => (await storage.getKeys(undefined, { maxDepth: 0 })).sort(),
    async () => (await users.getKeys()).sort(),
    () => storage.removeItem('a'),
    () => storage.hasItem('a'),
    () => users.clear(),
    async () => (await storage.getKeys()).sort(),
    () => storage.clear(),
    () => storage.getKeys(),
  ]
  const results: unknown[] = []
  for (const step of steps) results.push(await step())
  return results
}

test('answers as the memory driver of unstorage', async () => {
  const ours = createStorage({ driver: caskadeDriver({ database: open(':memory:') }) })
  expect(await resultsOf(ours)).toEqual(await resultsOf(createStorage({ driver: memoryDriver() })))
  await ours.dispose()
})

test('opens a directory, and keeps items for `ttl` seconds', async () => {
  const base = mkdtempSync(join(tmpdir(), 'caskade-'))
  try {
    // Nitro passes the entire configuration entry, including `driver`.
    const storage = createStorage({ driver: caskadeDriver({ driver: 'caskade/unstorage', base }) })
    const earliest = Date.now() + 60_000
    await storage.setItem('session', { user: 1 }, { ttl: 60 })
    await storage.dispose()
    await using db = await open(base)
    const { value, expiresAt } = (await db.getEntry('session'))!
    expect(value).toBe('{"user":1}')
    expect(expiresAt).toBeGreaterThanOrEqual(earliest)
    expect(expiresAt).toBeLessThanOrEqual(Date.now() + 60_000)
  } finally {
    rmSync(base, { recursive: true, force: true })
  }
})

test('opens at its first use, waits for a lock of this process, and tries again after a failure', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'caskade-'))
  const base = join(parent, 'storage')
  try {
    await caskadeDriver({ base }).dispose()
    const driver = caskadeDriver({ base })
    expect(existsSync(base)).toBe(false)
    writeFileSync(base, 'no directory')
    await expect(driver.getItem('a')).rejects.toThrow(base)
    rmSync(base)
    const before = await open(base)
    const read = driver.getItem('a')
    await before.put('a', '1')
    await before.close()
    expect(await read).toBe('1')
    await driver.dispose()
    expect(await driver.hasItem('a')).toBe(true)
    await driver.dispose()
    expect(() => caskadeDriver({ base: undefined as never })).toThrow('needs the option "base"')
  } finally {
    rmSync(parent, { recursive: true, force: true })
  }
})
