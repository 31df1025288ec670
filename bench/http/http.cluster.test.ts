import { expect, test } from 'vitest'
import { requestFiguresOf } from '../report/size-figures.js'
import { run } from '../runner/small-run.js'
import { isWebdisMissing } from './peers.js'

test.skipIf(isWebdisMissing)('bench http gives its figures to the page and to `caskade size`', async () => {
  const { lines, page } = await run('http', 'http --keys 1000 --warm-up 0 --rounds 1 --seconds 0.1')
  expect(lines.filter((row) => 'budget' in row)).toHaveLength(5)
  expect(Object.keys(requestFiguresOf({ http: { lines } }))).toHaveLength(2)
  // The `lww` rows read from the second store of each node.
  for (const row of lines.filter((row) => 'opsPerSec' in row))
    expect('tableReadPercent' in row, `${row.bench}`).toBe(row.subject === 'caskade')
  expect(page).toContain('| servers | requests | % of reads from tables |')
  expect(page).toMatch(/baseline.*bare `node:http`.*webdis and Redis.*CPU time per key/s)
})
