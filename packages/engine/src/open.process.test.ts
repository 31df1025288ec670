import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { OpenOptions } from './interface/store.js'
import { openStore, storeExists } from './open.js'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'caskade-open-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

// This test must run first, because it counts new threads. It would not notice reusing the idle threads that other
// tests leave behind.
test.each(['lsm', 'bitcask'] as const)(
  '%s: few records are compacted without a thread, into few files',
  async (store) => {
    let threads = 0
    const count = () => threads++
    process.on('worker', count)
    const path = join(directory, 'small')
    for (let i = 0; i < 30; i++) {
      const opened = await openStore(path, { store })
      await opened.put(Buffer.from(`key${i}`), Buffer.from('value'))
      await opened.close()
    }
    process.off('worker', count)
    expect(threads).toBe(0)
    expect(readdirSync(path).length).toBeLessThan(30)
  },
)

test('storeExists is true only of a directory in which a store was opened', async () => {
  const path = join(directory, 'a', 'b')
  expect(storeExists(path)).toBe(false)
  expect(storeExists(directory)).toBe(false)
  const store = await openStore(path)
  expect(storeExists(path)).toBe(true)
  await store.close()
  expect(storeExists(path)).toBe(true)
  expect(storeExists(directory)).toBe(false)
})

/** Writes 2 MB that compress well and compacts the store. Returns the size and number of its tables. */
async function tables(options: OpenOptions): Promise<{ bytes: number; count: number }> {
  const path = mkdtempSync(join(directory, 'store-'))
  const store = await openStore(path, options)
  for (let i = 0; i < 2000; i++) store.putSync(Buffer.from(`key ${i}`), Buffer.alloc(1000, i))
  await store.compactRange()
  await store.close()
  const sizes = readdirSync(path)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => statSync(join(path, name)).size)
  return { bytes: sizes.reduce((sum, size) => sum + size, 0), count: sizes.length }
}

test('compression and tableBytes determine the size and number of tables', async () => {
  expect((await tables({})).bytes).toBeLessThan(500_000)
  const plain = await tables({ compression: 'none', tableBytes: 1 << 20 })
  expect(plain.bytes).toBeGreaterThan(2_000_000)
  expect(plain.count).toBeGreaterThan(1)
})

test('`using` closes stores and snapshots at the end of their block', async () => {
  {
    await using store = await openStore(directory)
    store.putSync(Buffer.from('a'), Buffer.from('1'))
    {
      using snapshot = store.snapshot()
      store.putSync(Buffer.from('a'), Buffer.from('2'))
      expect(store.getSync(Buffer.from('a'), { snapshot })).toEqual(Buffer.from('1'))
    }
    await expect(openStore(directory)).rejects.toMatchObject({ code: 'CASKADE_LOCKED' })
  }
  await using again = await openStore(directory, { readOnly: true })
  expect(again.getSync(Buffer.from('a'))).toEqual(Buffer.from('2'))
})

test('after the directory of an open store is deleted, reads work and a write that needs a file fails', async () => {
  const path = join(directory, 'gone')
  const store = await openStore(path, { memtableBytes: 64 << 10 })
  store.putSync(Buffer.from('a'), Buffer.from('1'))
  rmSync(path, { recursive: true })
  const fill = () => {
    for (let i = 0; i < 2000; i++) store.putSync(Buffer.from(`key ${i}`), Buffer.alloc(100))
  }
  // The code is `CASKADE_READ_ONLY` if the job that preallocates the next segment finds the directory missing before
  // the writer does.
  const code = expect.stringMatching(/^CASKADE_(IO|READ_ONLY)$/)
  expect(fill).toThrow(expect.objectContaining({ code, message: expect.stringContaining(path) }))
  expect(store.getSync(Buffer.from('a'))).toEqual(Buffer.from('1'))
  await store.close().catch((error) => expect(error).toMatchObject({ code: 'CASKADE_IO' }))
})

test('without free descriptors an open fails with advice, and it works once there are some', async () => {
  const program = `
    const fs = await import('node:fs')
    const { openStore } = await import(${JSON.stringify(new URL('./index.js', import.meta.url).href)})
    const path = process.argv[1]
    await (await openStore(path)).close()
    const taken = []
    try { for (;;) taken.push(fs.openSync('/dev/null')) } catch {}
    let refused = 0
    for (let free = 0; free < 6; free++) {
      if (free > 0) fs.closeSync(taken.pop())
      try { await (await openStore(path)).close(); break } catch (error) {
        if (error.code !== 'CASKADE_EXHAUSTED' || !error.message.includes('ulimit -n')) throw error
        refused++
      }
    }
    for (const fd of taken) fs.closeSync(fd)
    const store = await openStore(path)
    store.putSync(Buffer.from('a'), Buffer.from('1'))
    await store.close()
    console.log(refused > 0 ? 'first refused, then opened' : 'never refused')`
  // Leave enough descriptors for the import, during which Node opens over a hundred modules concurrently. The program
  // then uses up the rest.
  const command = `ulimit -n 256; exec "$0" --input-type=module -e "$1" "$2"`
  const { stdout } = await promisify(execFile)('sh', ['-c', command, process.execPath, program, join(directory, 'few')])
  expect(stdout.trim()).toBe('first refused, then opened')
})
