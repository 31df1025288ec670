import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type EmbeddedDatabase, open } from './index.js'

const value = randomBytes(10_000)
const puts = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => ({ type: 'put', key: `${prefix}${i}`, value }) as const)

/** Reads the keys of changes until the stream ends, and returns them with the code of its error. */
async function keysOf(changes: AsyncIterable<{ type: string; key?: string }>): Promise<string[]> {
  const keys: string[] = []
  try {
    for await (const { type, key } of changes) keys.push(key ?? type)
  } catch (error) {
    keys.push((error as { code: string }).code)
  }
  return keys
}

describe.each(['lsm', 'bitcask', 'memory'] as const)('%s', (store) => {
  function openNew(): Promise<EmbeddedDatabase> {
    if (store === 'memory') return open(':memory:')
    const directory = mkdtempSync(join(tmpdir(), 'caskade-watchers-'))
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
    return open(directory, { store, memtableBytes: 256 << 10, dataFileBytes: 256 << 10 })
  }

  test('a watcher outlives any load under another prefix', async () => {
    const db = await openNew()
    const read = keysOf(db.watch({ prefix: 'config:' }))
    const loads = [
      () => Promise.all(puts('item:', 2000).map(({ key }) => db.put(key, value))),
      () => db.batch(puts('item:', 2000)),
      () => puts('item:', 4000).map(({ key }) => db.putSync(key, value)),
      () => Promise.all(Array.from({ length: 40 }, () => db.batch(puts('item:', 50)))),
      () => db.compact(),
    ]
    for (const [i, load] of loads.entries()) {
      db.putSync(`config:${i}`, i)
      await load()
    }
    await db.close()
    expect(await read).toEqual(loads.map((_, i) => `config:${i}`))
  })

  test('only the watcher that is 16 MiB behind in its own changes fails', async () => {
    const db = await openNew()
    const [slow, almost, fast] = ['a', 'a:0:', 'a'].map((prefix) => db.watch({ prefix }))
    const read = keysOf(fast!)
    // A commit of any size reaches a reader that waits for it.
    for (const [i, count] of [1600, 2000, 1].entries()) {
      await db.batch(puts(`a:${i}:`, count))
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate)
    }
    await db.close()
    expect(await read).toHaveLength(3601)
    expect(await keysOf(almost!)).toHaveLength(1600)
    expect(await keysOf(slow!)).toEqual([...(await read).slice(0, 3600), 'CASKADE_TOO_OLD'])
  })

  test('a watcher that does no work keeps up with large batches of its own changes', async () => {
    const db = await openNew()
    const read = keysOf(db.watch())
    const batch = puts('a', 5000).map((put) => ({ ...put, value: 1 }))
    for (let i = 0; i < 24; i++) await db.batch(batch)
    await db.close()
    expect((await read).length).toBe(120_000)
  })

  test('each watcher gets the changes of its prefix from its call on', async () => {
    const db = await openNew()
    db.putSync('b', 1)
    const stop = new AbortController()
    const ended = keysOf(db.watch({ signal: stop.signal }))
    stop.abort({ code: 'stopped' })
    const first = ['', 'a', 'ab', 'ab', 'abc', 'b'].map((prefix) => keysOf(db.watch({ prefix })))
    db.putSync('ab', 1)
    const later = keysOf(db.watch({ prefix: 'a' }))
    db.delSync('ab')
    await db.clear({ gte: 'b', lt: 'c' })
    await expect(db.atomic(() => db.watch())).rejects.toThrow('inside an atomic batch')
    await db.close()
    // Bitcask deletes a range key by key.
    const [both, clear] = [['ab', 'ab'], store === 'bitcask' ? 'b' : 'clear']
    expect(await Promise.all([ended, ...first, later])).toEqual([
      ['stopped'],
      [...both, clear],
      both,
      both,
      both,
      [],
      [clear],
      ['ab'],
    ])
    expect(() => db.watch()).toThrow('closed')
  })
})
