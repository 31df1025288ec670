import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { open } from './index.js'

test.each(['toArray', 'for await'])('%s lets the event loop turn on its way past many deleted keys', async (method) => {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-results-'))
  const db = await open(directory)
  onTestFinished(() => db.close().then(() => rm(directory, { recursive: true, force: true })))
  for (let i = 0; i < 12_000; i++) db.putSync(`job:${i}`, 1)
  for (let i = 0; i < 12_000; i++) db.delSync(`job:${i}`)
  db.putSync('last', 1)
  let turns = 0
  const count = () => {
    db.putSync(`later:${turns++}`, 1)
    timer = setImmediate(count)
  }
  let timer = setImmediate(count)
  const keys = method === 'toArray' ? await db.keys().toArray() : []
  if (method === 'for await') for await (const key of db.keys()) keys.push(key)
  clearImmediate(timer)
  expect(keys).toEqual(['last'])
  expect(turns).toBeGreaterThanOrEqual(5)
})
