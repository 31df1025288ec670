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
    expect(Object.keys(sizeFiguresOf({ capacity }))).toHaveLength(6)
  },
  400_000,
)

test('bench capacity --loads tries each load with and without a dead peer', async () => {
  const sizes = '--keys 20000 --nodes 4 --partitions 32 --memtable-mib 1 --seconds 1 --trials 1'
  const { lines } = await run('capacity', `capacity --loads ${sizes}`)
  const subjectsOf = (name: string) =>
    lines.flatMap(({ bench, subject }) => (bench === `capacity-${name}` ? subject : []))
  const loads = ['multi-master', 'strong'].flatMap((mode) =>
    ['', ', a dead peer'].flatMap((peer) =>
      ['pipelines', 'single HTTP requests'].map((load) => `${mode}, ${load}${peer}`),
    ),
  )
  expect([subjectsOf('trial'), subjectsOf('below-10-ms')]).toEqual([loads, loads])
  expect(subjectsOf('request').slice(0, 2)).toEqual(['strong', 'multi-master'])
}, 400_000)
