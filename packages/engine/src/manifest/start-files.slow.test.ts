import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { OpenOptions, Store } from '../interface/store.js'
import { openStore } from '../open.js'

const key = Buffer.from('key')

/** Flips one bit of the byte at offset `at` in a file. A negative offset counts from the end. */
function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at < 0 ? bytes.length + at : at]! ^= 4
  writeFileSync(path, bytes, { flag: 'r+' })
}

describe.each<OpenOptions>([
  {},
  { mmap: 'off' },
  { encryption: { keys: ['a1'.repeat(32)] } },
  { store: 'bitcask' },
  { store: 'bitcask', mmap: 'off' },
])('an open store with %j', (given) => {
  const options = { ...given, memtableBytes: 1 << 16, dataFileBytes: 1 << 16 }
  const pathsOf = ({ directory }: Store, pattern: RegExp): string[] =>
    readdirSync(directory).flatMap((name) => (pattern.test(name) ? join(directory, name) : []))

  /** Returns a store that was closed and reopened, and has not written since. */
  async function reopened(): Promise<Store> {
    const parent = mkdtempSync(join(tmpdir(), 'caskade-'))
    onTestFinished(() => rmSync(parent, { recursive: true }))
    const first = await openStore(join(parent, 'data'), options)
    await first.put(key, key)
    await first.close()
    return openStore(first.directory, options)
  }

  test('writes a damaged manifest or CURRENT anew, so that a start after a kill works', async () => {
    await using store = await reopened()
    const manifest = () => pathsOf(store, /^MANIFEST/)[0]!
    const harms = [
      ...[-1, 0, 8, 9, 13, 20, 30, 70].map((at) => () => flip(manifest(), at)),
      ...[0, 14, -2].map((at) => () => flip(join(store.directory, 'CURRENT'), at)),
      () => truncateSync(manifest(), 0),
      async () => {
        const { size } = statSync(manifest())
        await store.put(key, key)
        await store.flush()
        truncateSync(manifest(), size)
      },
    ]
    for (const [i, harm] of harms.entries()) {
      expect((await store.verify()).errors).toEqual([])
      await harm()
      expect((await store.verify()).errors, `harm ${i}`).toMatchObject([{ isHealed: true }])
      // Close the store before copying it, because obsolete files are deleted in the background after a flush.
      if (harm === harms.at(-1)) await store.close()
      cpSync(store.directory, `${store.directory}-${i}`, { recursive: true })
      await using copy = await openStore(`${store.directory}-${i}`, { ...options, readOnly: true })
      expect(Buffer.from((await copy.get(key))!)).toEqual(key)
    }
  })

  test('finds a damaged header in a segment that is still empty', async () => {
    await using store = await reopened()
    await store.put(key, key)
    await store.flush()
    const file = pathsOf(store, /\.log$/).at(-1)!
    expect((await store.verify()).errors).toEqual([])
    flip(file, 13)
    expect((await store.verify()).errors).toMatchObject([{ file }])
    if (store.healing === undefined) return
    store.healing.onDamage = () => true
    let found = ''
    for await (const { damage = '' } of store.healing.checkFiles()) found += damage
    expect(found).toContain(file)
    await store.healing.discardDamagedLog()
    expect((await store.verify()).errors).toEqual([])
  })

  test('finds a damaged header in each segment that has records', async () => {
    await using store = await reopened()
    const before = pathsOf(store, /\.(log|data)$/).length
    await store.put(key, key)
    for (const file of pathsOf(store, /\.(log|data)$/).slice(0, before + 1))
      for (const at of [0, 8, 13, 20, 30]) {
        flip(file, at)
        expect((await store.verify()).errors, `${file} at ${at}`).toMatchObject([{ file }])
        flip(file, at)
      }
  })
})
