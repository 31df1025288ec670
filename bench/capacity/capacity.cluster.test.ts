import { expect, test } from 'vitest'
import { sizeFiguresOf } from '../report/size-figures.js'
import { isRedisMissing, run } from '../runner/small-run.js'

test.skipIf(isRedisMissing)(
  'bench capacity gives its figures to the page and to `caskade size`',
  async () => {
    const sizes = '--keys 20000 --nodes 6 --partitions 32 --memtable-mib 1 --seconds 1 --trials 1'
    const capacity = await run('capacity', `capacity ${sizes}`)
    expect(capacity.page).toMatch(/main thread.*\| redis \|.*below 10 ms.*resident.*frames.*stolen/s)
    expect(capacity.lines.flatMap(({ peers }) => peers ?? [])).toEqual([2, 2])
    for (const row of capacity.lines.filter((row) => 'mainUsPerOp' in row))
      expect('tableReadPercent' in row, `${row.bench} ${row.subject}`).toBe(row.subject !== 'redis')
    expect(capacity.page).toContain('| server | workload | % of reads from tables |')
    expect(Object.keys(sizeFiguresOf({ capacity }))).toHaveLength(7)
  },
  400_000,
)
