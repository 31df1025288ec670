import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as mmap from '@caskade/mmap'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { newEncryptionKey, type OpenOptions, openStore, type Store } from '../index.js'
import { nodeStorage, openNodeStorage } from '../io/node-storage.js'
import { holdWarmup } from '../testing/held-warmup.js'
import { openInline } from '../testing/inline-store.js'
import { openTable } from './open-table.js'
import { BlockCache } from './table/block-cache.js'
import { PartChecksum } from './table/checksum.js'

const keys = Array.from({ length: 5000 }, (_, i) => Buffer.from(`key${1000 + i}`))
const warmupBytes = 2 ** 30
const waitOptions = { timeout: 30_000 }
const stat = (store: Store, name: string) => store.stats().details[`lsm.${name}`]!
const warm = (store: Store) => expect.poll(() => stat(store, 'warmupBytesLeft'), waitOptions).toBe(0)
const tablesOf = (directory: string) => readdirSync(directory).filter((name) => name.endsWith('.sst'))

function fill(store: Store): void {
  for (const key of keys) store.putSync(key, randomBytes(1000))
}

/** Creates a closed store with 5 MB in its last level, and returns its directory. */
async function stored(options: OpenOptions = {}): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-warmup-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using store = await openStore(directory, options)
  fill(store)
  await store.compactRange()
  return directory
}

/** Returns the KiB of mapped table pages that are not resident, and so would fault on first access. */
function absentKib(directory: string): number {
  const entries = readFileSync('/proc/self/smaps', 'utf8').matchAll(/(\S+\.sst)\nSize: +(\d+).*?Rss: +(\d+)/gs)
  return [...entries].reduce((sum, [, path, size, rss]) => sum + (path!.startsWith(directory) ? +size! - +rss! : 0), 0)
}

/**
 * Returns the number of pages that Linux has reclaimed or migrated since boot. Either can unmap a file page, even when
 * memory is free.
 */
function pagesTakenByKernel(): number {
  const counters = readFileSync('/proc/vmstat', 'utf8').matchAll(/^(?:pgsteal_|pgmigrate_|thp_split_page)\w* (\d+)$/gm)
  return [...counters].reduce((sum, [, pages]) => sum + +pages!, 0)
}

/**
 * Runs `check` until it passes, but retries only if Linux reclaimed or migrated pages during the failed run. Such a
 * failure does not indicate a bug, because the warm-up does not reload pages that are evicted later.
 */
async function withoutReclaim(check: () => Promise<void>): Promise<void> {
  for (let attemptsLeft = 6; ; attemptsLeft--) {
    const before = pagesTakenByKernel()
    try {
      return await check()
    } catch (error) {
      if (attemptsLeft === 1 || pagesTakenByKernel() === before) throw error
    }
  }
}

function damage(directory: string): void {
  const path = join(directory, tablesOf(directory)[0]!)
  const bytes = readFileSync(path)
  bytes[3e6]! ^= 1
  writeFileSync(path, bytes)
}

/** Runs `code` in a child process that has opened the directory as `store`, and returns the process's output. */
function inProcess(directory: string, code: string, ...flags: string[]): string {
  const program = `import { openStore } from '${new URL('../index.js', import.meta.url)}'
    const store = await openStore(process.argv[1], { warmupBytes: ${warmupBytes}, readOnly: true }); ${code}`
  return execFileSync(process.execPath, [...flags, '--input-type=module', '-e', program, directory], {
    encoding: 'utf8',
    stdio: 'pipe',
  })
}

describe.skipIf(!mmap.available())('the warm-up', () => {
  test('leaves no checksum to plain reads, and logs its start and end', async () => {
    const events: string[] = []
    await using store = await openStore(await stored(), { warmupBytes, onEvent: ({ name }) => events.push(name) })
    expect(stat(store, 'warmupBytesLeft')).toBeGreaterThan(5e6)
    await warm(store)
    expect(store.loader!.isNeeded).toBe(false)
    expect(events.filter((name) => name.startsWith('warmup'))).toEqual(['warmup-started', 'warmup-finished'])
    using checks = vi.spyOn(PartChecksum.prototype, 'of')
    for (const key of keys) store.getSync(key)
    expect(checks).not.toHaveBeenCalled()
    store.getEntry(keys[0]!)
    expect(checks).toHaveBeenCalledOnce()
  })

  test.skipIf(process.platform !== 'linux')('takes the page faults of old and new tables', () =>
    withoutReclaim(async () => {
      const directory = await stored()
      await using store = await openStore(directory, { warmupBytes })
      const ingest = () => store.ingest(keys.map((key) => ({ key, value: randomBytes(1000) })))
      for (const change of [() => {}, () => store.flush(), () => store.compactRange(), ingest]) {
        await change()
        await expect.poll(() => absentKib(directory), waitOptions).toBe(0)
        fill(store)
      }
    }),
  )

  test.for<[string, OpenOptions]>([
    ['by default', {}],
    ['in a store that is larger than memory', { warmupBytes: 4e6 }],
    ['without mappings', { warmupBytes, mmap: 'off' }],
    ['with encryption', { warmupBytes, encryption: { keys: [newEncryptionKey()] } }],
  ])('is off %s', async ([, options]) => {
    await using store = await openStore(await stored(options), options)
    expect([stat(store, 'warmupBytesLeft'), store.loader!.isNeeded]).toEqual([0, true])
  })

  test('is made up for when a store that was too large has shrunk', async () => {
    await using store = await openStore(await stored({ tableBytes: 1 << 20 }), { warmupBytes: 4e6 })
    const range = { gte: keys[2000]! }
    await store.deleteRange(range)
    await store.compactRange(range)
    await expect.poll(() => store.loader!.isNeeded, waitOptions).toBe(false)
  })

  test('reports damage as a read does', async () => {
    const directory = await stored()
    damage(directory)
    await using store = await openStore(directory, { warmupBytes })
    const reported: string[] = []
    store.healing!.onDamage = ({ message }) => reported.push(message) > 0
    await warm(store)
    expect(reported).toHaveLength(1)
    expect(() => keys.map((key) => store.getSync(key))).toThrow(reported[0])
    expect((await store.healing!.discardDamagedBlocks())!.ranges).toHaveLength(1)
  })

  test.for(['distrust', 'damaged'] as const)('does not undo a call of %s during its check', async (method) => {
    const directory = await stored()
    const name = tablesOf(directory)[0]!
    const reader = openTable(openNodeStorage(), join(directory, name), Number.parseInt(name, 10), new BlockCache(0))
    const { blocks } = reader.contents
    blocks.beginWarmup()
    blocks[method](0, 'a reason')
    blocks.endWarmup(true)
    expect(blocks.anyCold).toBe(true)
    reader.close()
  })

  test('holds up no flush or compaction, and ignores the tables that they remove', async () => {
    const directory = await stored({ tableBytes: 1 << 20 })
    const events: string[] = []
    const hold = holdWarmup()
    await using store = await openStore(directory, { warmupBytes, onEvent: ({ name }) => events.push(name) })
    {
      using _ = hold
      fill(store)
      await store.compactRange()
      expect(tablesOf(directory)).toHaveLength(1)
    }
    await warm(store)
    expect(events).not.toContain('warmup-failed')
  })

  test('delays neither a close nor the end of a script', async () => {
    const directory = await stored({ tableBytes: 1 << 20 })
    const print = 'console.log(store.warmupBytesLeft > 0)'
    expect(inProcess(directory, `await store.close(); ${print}`)).toBe('true\n')
    expect(inProcess(directory, `process.on('exit', () => ${print})`)).toBe('true\n')
  })

  test('verifies without WebAssembly', async () => {
    const directory = await stored()
    const code = `while (store.warmupBytesLeft > 0) await new Promise((resolve) => setTimeout(resolve, 10))
      console.log(store.loader.isNeeded)`
    expect(inProcess(directory, code, '--jitless')).toBe('false\n')
    damage(directory)
    expect(inProcess(directory, code, '--jitless')).toBe('true\n')
  })

  test('verifies on a system that cannot populate a mapping', async () => {
    const populate = () => undefined
    const map: typeof mmap.map = (...args) => Object.assign(mmap.map(...args), { populate })
    const storage = nodeStorage({ ...mmap, map, populatePages: populate }, mmap)
    await using store = await openInline(storage, { warmupBytes, readOnly: true }, undefined, await stored())
    await warm(store)
    expect(store.loader.isNeeded).toBe(false)
  })
})

describe.skipIf(!mmap.available())('a store that just fits', () => {
  const options = { warmupBytes, mappedBytes: 5.7e6, tableBytes: 256 << 10 }

  test('maps all of its last level, also after a compaction', async () => {
    await using store = await openStore(await stored(options), options)
    expect(stat(store, 'unmappedBytes')).toBe(0)
    await store.compactRange()
    expect(stat(store, 'unmappedBytes')).toBe(0)
  })

  test('maps and warms up all tables again after it was too large', async () => {
    await using store = await openStore(await stored(options), options)
    fill(store)
    await store.flush()
    expect(stat(store, 'unmappedBytes')).toBeGreaterThan(0)
    const values = await store.getMany(keys)
    await store.compactRange()
    await expect.poll(() => [stat(store, 'unmappedBytes'), store.loader!.isNeeded], waitOptions).toEqual([0, false])
    expect(keys.every((key, i) => Buffer.compare(store.getSync(key)!, values[i]!) === 0)).toBe(true)
  })
})
