import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SlowDisk } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CaskadeLevel } from './index.js'

const keys = Array.from({ length: 500 }, (_, i) => `key${1000 + i}`)
const contentOf = (key: string) => key.repeat(40)

describe.for(['on', 'off'] as const)('with mmap: %s and a slow disk', (mmap) => {
  async function coldLevel() {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-level-cold-'))
    const db = new CaskadeLevel(directory, { mmap, blockSize: 64, compression: false })
    await db.sublevel('sub').batch(keys.map((key) => ({ type: 'put', key, value: contentOf(key) })))
    await db.put('', 'empty')
    await db.close()
    await db.open()
    const sub = db.sublevel('sub')
    await sub.open()
    const disk = new SlowDisk({ includesMapped: true })
    onTestFinished(async () => {
      disk[Symbol.dispose]()
      await db.close()
      rmSync(directory, { recursive: true })
    })
    return { db, sub, disk }
  }

  test('reads return the values of their call, across a clear and a close', async () => {
    const { db, sub, disk } = await coldLevel()
    const key = Buffer.from(`!sub!${keys[4]}`)
    const reading = Promise.all([
      sub.get(keys[0]!),
      sub.getMany([keys[1]!, 'absent']),
      sub.has(keys[2]!),
      sub.hasMany(['absent', keys[3]!]),
      db.get(key, { keyEncoding: 'buffer', valueEncoding: 'buffer' }),
      db.get(''),
    ])
    key.fill(1)
    expect([disk.waitingReads, disk.blockingReads]).toEqual([6, 0])
    await db.clear()
    const closing = db.close()
    disk.release()
    await closing
    const [first, second, , , fifth] = keys.map(contentOf)
    expect(await reading).toEqual([first, [second, undefined], true, [false, true], Buffer.from(fifth!), 'empty'])
  })

  test('reads from a snapshot see its values, also if it is closed before they end', async () => {
    const { db, sub, disk } = await coldLevel()
    const snapshot = db.snapshot()
    await sub.put(keys[0]!, 'new')
    await sub.del(keys[1]!)
    const reading = Promise.all([sub.get(keys[0]!, { snapshot }), sub.hasMany([keys[1]!], { snapshot })])
    expect(disk.waitingReads).toBeGreaterThanOrEqual(2)
    expect(disk.blockingReads).toBe(0)
    const closing = snapshot.close()
    disk.release()
    expect(await reading).toEqual([contentOf(keys[0]!), [true]])
    await closing
  })

  test.for([false, true])('an iterator with reverse: %s never blocks, also after a seek', async (reverse) => {
    const { sub, disk } = await coldLevel()
    const ordered = reverse ? keys.toReversed() : keys
    await using iterator = sub.keys({ reverse, highWaterMarkBytes: 1 << 20 } as object)
    const first = iterator.next()
    await expect.poll(() => disk.waitingReads).toBe(1)
    disk.release()
    expect(await first).toBe(ordered[0])
    expect(await iterator.nextv(200)).toEqual(ordered.slice(1, 201))
    iterator.seek(ordered[420]!)
    expect([await iterator.all(), disk.blockingReads]).toEqual([ordered.slice(420), 0])
  })
})
