import { expect, test } from 'vitest'
import { bulkFiguresOf } from '../report/size-figures.js'
import { run } from '../runner/small-run.js'

test('bench bulk gives its figures to the page and to `caskade size`', async () => {
  const bulk = await run('bulk', 'bulk --keys 5000 --partitions 16')
  expect(bulk.page).toMatch(/DBSIZE.*SCAN.*export.*backup.*FLUSHALL.*restore.*fourth node.*import.*index/s)
  expect(Object.values(bulkFiguresOf({ 'bulk-large': bulk })).map((us) => us > 0)).toEqual(Array(5).fill(true))
}, 400_000)
