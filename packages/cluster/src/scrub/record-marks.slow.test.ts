import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hiddenPrefix, hiddenSpace, openStore } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import { digestRange, markRange } from './record-marks.js'

test('history and the entries of indexes are not compared, but the pages of collections are', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-marks-'))
  const records = await openStore(directory)
  onTestFinished(async () => {
    await records.close()
    rmSync(directory, { recursive: true })
  })
  await records.put(Buffer.from('user:1'), Buffer.from('{}'))
  const store = { records, partitionOf: () => 0 }
  const range = { after: '', livesUntilMs: 0 }
  const before = digestRange(store, range, 1000)
  for (const space of [hiddenSpace.index, hiddenSpace.history])
    await records.put(hiddenPrefix(space), Buffer.from('derived'))
  const after = digestRange(store, range, 1000)
  expect(after.records).toBeGreaterThan(before.records)
  expect(after.digests).toEqual(before.digests)
  expect(markRange(store, range, [0]).map(({ key }) => key)).toEqual(['user:1'])
  for (const space of [hiddenSpace.page, hiddenSpace.owner]) await records.put(hiddenPrefix(space), Buffer.from('kept'))
  expect(markRange(store, range, [0])).toHaveLength(3)
})
