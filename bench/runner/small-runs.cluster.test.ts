import { expect, test } from 'vitest'
import { root } from '../report/results.js'
import { bucketFiguresOf } from '../report/size-figures.js'
import { isRedisMissing, run } from './small-run.js'

// The long benchmarks, so small that only the form of their results means something.

test('bench steady gives its figures to the page', async () => {
  const { page } = await run('cluster', 'steady --keys 20000 --memtable-mib 1 --write-seconds 1 --mix-seconds 0.3')
  expect(page).toMatch(/write amplification.*disk/s)
})

test('bench scale gives its figures to the page', async () => {
  const { page } = await run('cluster', 'scale --nodes 4 --keys 2000 --seconds 0.2 --loads-only')
  expect(page).toMatch(/network.*main threads/s)
}, 400_000)

test('bench cluster gives its figures to the page', async () => {
  const load = '--kinds strong --distributions uniform --pipelines 16 --rounds 1 --seconds 0.1'
  const { page } = await run(
    'cluster',
    `cluster --rows leaders --alone --keys 1000 --compactions 0 --warm-up 0 ${load}`,
  )
  expect(page).toMatch(/main threads.*strong, pipeline 16 /s)
  expect(page).toMatch(/per second.*% of reads from tables \|\n[-| ]+\n\| strong, pipeline 16 \| \d+ \|/s)
})

test('bench cluster compares the kinds of bucket for `caskade size`', async () => {
  const requests = await run(
    'cluster',
    'cluster --buckets --rules lww --loads leaders,hot --keys 1000 --warm-up 0 --pipelines 16 --rounds 1 --seconds 0.1',
  )
  const hot = { bench: 'cluster-multi-master-p16-hot', bestPeer: 'cluster-strong-p16-uniform' }
  expect(requests.lines).toContainEqual(expect.objectContaining({ ...hot, cpuTimes: expect.any(Number) }))
  expect(requests.lines).toContainEqual(
    expect.objectContaining({ bench: 'cluster-multi-master-p16', tableReadPercent: expect.any(Number) }),
  )
  expect(bucketFiguresOf({ 'cluster-buckets': requests })).toEqual({ bucketPipeline16Times: expect.any(Number) })
})

test('bench cluster compares conditional writes with plain requests', async () => {
  const sizes = '--keys 1000 --warm-up 0 --pipelines 16 --rounds 1 --seconds 0.1'
  const { lines } = await run('cluster', `cluster --conditions ${sizes}`)
  expect(lines).toMatchObject(Array(2).fill({ conditionalUs: expect.any(Number), cpuTimes: expect.any(Number) }))
})

test('bench cluster compares a script with INCR, and hot counters', async () => {
  const sizes = '--keys 1000 --warm-up 0 --pipelines 16 --rounds 1 --seconds 0.1'
  const { lines } = await run('cluster', `cluster --counters ${sizes}`)
  expect(lines.filter((line) => 'cpuTimes' in line)).toMatchObject([
    { bench: 'script, pipeline 16', bestPeer: 'INCR, pipeline 16' },
    { bench: 'one multi-master counter, 50 clients', bestPeer: 'one strong counter, 50 clients' },
    { bench: 'one multi-master counter, pipeline 50', bestPeer: 'one strong counter, pipeline 50' },
  ])
})

test('bench bucket-indexes compares both kinds of bucket, and measures a build', async () => {
  const sizes = '--rounds 1 --operations 100'
  expect((await run('cluster', `bucket-indexes --records 1000 ${sizes}`)).page).toContain('query of 100, multi-master')
  const { lines } = await run('cluster', `bucket-indexes --large 1000 ${sizes}`)
  expect(lines).toMatchObject([{ records: 1000 }, { writesPerSec: 0 }, { p99Us: expect.any(Number) }])
})

test('bench deletions gives its figures to the page', async () => {
  const { page } = await run('engine', 'deletions --keys 1000 --seconds 0.1 --jobs 2000')
  expect(page).toMatch(/live data.*random ids/s)
})

test('bench workloads compares both stores with a peer', async () => {
  const sizes = '--keys 200 --processes 1 --scans 5 --puts 5 --rounds 1'
  const { page } = await run('../peers/dist', `workloads --unpacked ${sizes}`)
  for (const row of ['short-process', 'put-sync-one-writer'])
    for (const store of ['lsm', 'bitcask']) expect(page).toMatch(RegExp(`\\| caskade-${store} \\| ${row} \\|.*\\*\\*`))
  expect(page).toMatch(/short-scan .*short-scan-compacted.*files/s)
})

test('bench peers states the share of reads from tables for the LSM store only', async () => {
  const { lines, page } = await run('../peers/dist', 'peers --keys 1000 --stores caskade-lsm,caskade-bitcask')
  expect(page).toContain('| caskade-lsm | get-present | 100 |\n| caskade-lsm | mix-70-30 | 0 |')
  expect(lines.filter((row) => 'tableReadPercent' in row && row.subject !== 'caskade-lsm')).toEqual([])
})

test('bench compaction compares flushes, compactions and opens with another checkout', async () => {
  const sizes = '--flush-writes 10000 --reopen-keys 1000 --rounds 1'
  const { page } = await run(
    'engine',
    `compaction --rows jobs,reopen ${sizes}`,
    '--db-bench',
    'absent-db-bench',
    '--against',
    root,
  )
  for (const row of ['flush', 'merge', 'reopen', 'reopen-unflushed'])
    expect(page).toMatch(RegExp(`\\| ${row} \\| against \\| \\*\\*`))
})

test.skipIf(isRedisMissing)(
  'bench redis gives the geometric mean of 14 loads over collections',
  async () => {
    const { lines } = await run(
      'redis',
      'redis --collections --members 100 --seconds 0.01 --repetitions 1 --pipelines 16',
    )
    for (const peer of ['redis', 'redis-3']) {
      const ratios = lines.filter(({ bestPeer }) => bestPeer === peer).map(({ ratio }) => ratio as number)
      expect(ratios).toHaveLength(15)
      expect(ratios.pop()).toBeCloseTo(ratios.reduce((a, b) => a * b) ** (1 / 14), 1)
    }
  },
  400_000,
)

test.skipIf(isRedisMissing)(
  'bench redis states the share of reads from tables for GET',
  async () => {
    const { lines, page } = await run('redis', 'redis --seconds 0.01 --repetitions 1 --pipelines 16')
    expect(lines.filter((row) => 'tableReadPercent' in row)).toMatchObject([
      { bench: 'redis-get-p16', subject: 'caskade' },
    ])
    expect(page).toContain('| workload | % of reads from tables |')
  },
  400_000,
)

test.skipIf(isRedisMissing)('bench jobs compares a node alone and three nodes with Redis', async () => {
  const { page } = await run('redis', 'jobs --jobs 50 --rounds 1')
  expect(page).toMatch(/\| redis \|.*\| caskade \|.*\| caskade-3 \|/s)
})

test.skipIf(isRedisMissing)('bench round-trips has each call cold and warm, alone and on three nodes', async () => {
  const { lines, page } = await run('redis', 'round-trips --rounds 1 --cold-calls 2 --warm-up 2 --calls 2')
  expect(lines).toHaveLength(5 * 2 * 2)
  expect(page).toMatch(/\| caskade \| cold \|.*\| caskade-3 \| warm \|.*times the latency/s)
})

test.skipIf(isRedisMissing)('bench holds has a ratio for each command, alone and on three nodes', async () => {
  const { page } = await run('redis', 'holds --members 200 --rounds 1')
  expect(page.match(/\| redis \| \*\*/g)).toHaveLength(2 * 16)
})

test.skipIf(isRedisMissing)(
  'bench eviction has a burst in each place, and hit rates beside those of Redis',
  async () => {
    const { page } = await run('redis', 'eviction --keys 1000 --seconds 0.1')
    expect(page).toMatch(/\| open\(\) \|.*\| caskade-3 \|.*Redis.*\| caskade-3 \|/s)
  },
)
