import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { memoryDirectory } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { CaskadeLevel } from './index.js'

test('a value that the program keeps holds at most 8 KiB of memory', async () => {
  const directory = mkdtempSync(join(memoryDirectory(), 'caskade-level-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  await using db = new CaskadeLevel<string, Buffer>(directory, { valueEncoding: 'buffer' })
  const value = Buffer.alloc(500, 'v')
  await db.put('a', value)
  for (const read of [await db.get('a'), db.getSync('a'), ...(await db.getMany(['a'])), ...(await db.values().all())]) {
    expect(read).toEqual(value)
    expect(read!.buffer.byteLength).toBeLessThanOrEqual(8192)
  }
})
