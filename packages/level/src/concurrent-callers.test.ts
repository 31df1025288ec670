import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { callsPerTurnMax } from '@caskade/engine/testing'
import { afterAll, expect, test } from 'vitest'
import { CaskadeLevel } from './index.js'

const directory = mkdtempSync(join(tmpdir(), 'caskade-level-callers-'))
const db = new CaskadeLevel(directory)
const sublevel = db.sublevel('sub')
afterAll(() => db.close().then(() => rmSync(directory, { recursive: true })))

const calls: Record<string, () => Promise<unknown>> = {
  get: () => db.get('key'),
  hasMany: () => sublevel.hasMany(['key']),
  put: () => sublevel.put('key', 'value'),
  batch: () => db.batch([{ type: 'del', key: 'key' }]),
  'clear with a limit': () => db.clear({ gte: 'z', limit: 1 }),
  'clear of an empty range': () => db.clear({ gte: 'z', lt: 'a' }),
  all: () => db.keys({ gte: 'z' }).all(),
  approximateSize: () => db.approximateSize('a', 'z'),
}

test.for(Object.entries(calls))('100 callers of %s yield after about 1,000 calls', async ([, call]) => {
  await Promise.all([db.open(), sublevel.open()])
  expect(await callsPerTurnMax(100, 2500, call)).toBeLessThanOrEqual(1200)
})
