import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createStorage } from 'unstorage'
import memoryDriver from 'unstorage/drivers/memory'
import { expect, test } from 'vitest'
import { open } from './open.js'
import { storageResults } from './testing/storage-results.js'
import caskadeDriver from './unstorage.js'

test('answers as the memory driver of unstorage', async () => {
  const ours = createStorage({ driver: caskadeDriver({ database: open(':memory:') }) })
  expect(await storageResults(ours)).toEqual(await storageResults(createStorage({ driver: memoryDriver() })))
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
