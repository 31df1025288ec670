import { expect, test } from 'vitest'
import { bucketFiguresOf, bulkFiguresOf } from '../report/size-figures.js'
import { run } from '../runner/small-run.js'

test('bench bulk gives its figures to the page and to `caskade size`', async () => {
  const bulk = await run('bulk', 'bulk --keys 5000 --partitions 16')
  expect(bulk.page).toMatch(/DBSIZE.*SCAN.*export.*backup.*FLUSHALL.*restore.*fourth node.*import.*index/s)
  expect(Object.values(bulkFiguresOf({ bulk })).map((us) => us > 0)).toEqual(Array(5).fill(true))
}, 400_000)

test('a multi-master bucket keeps its records through a restart, a lost disk, a backup and a restore', async () => {
  const bulk = await run('bulk', 'bulk --multi-master --keys 5000 --partitions 16')
  expect(bulk.page).toMatch(/DBSIZE.*export.*restart.*lost disk.*backup.*FLUSHALL.*restore/s)
  expect(Object.values(bucketFiguresOf({ 'bulk-multi-master': bulk })).map((us) => us > 0)).toEqual(Array(5).fill(true))
}, 400_000)
