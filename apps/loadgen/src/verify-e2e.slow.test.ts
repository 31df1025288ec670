import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { runForTest } from './testing/test-run.js'
import { httpTestServer, type ReadFault, respTestServer } from './testing/test-servers.js'

const directory = mkdtempSync(join(tmpdir(), 'loadgen-'))
afterAll(() => rmSync(directory, { recursive: true }))

const small = ['--records', 200, '--operations', 4000, '--connections', 4, '--value-bytes', 80, '--verify']
const protocols = [
  ['resp', respTestServer],
  ['http', httpTestServer],
] as const

describe.each(protocols)('over %s', (protocol, startServer) => {
  test.each(['a', 'd', 'f', 'mix-70-30'])('workload %s on a correct server: no violations', async (workload) => {
    await using server = await startServer()
    // An HTTP server may run pipelined requests at the same time, so that a read misses the insert before it.
    const pipeline = protocol === 'resp' ? 4 : 1
    const { code, results } = await runForTest(server.port, [
      '--protocol',
      protocol,
      '-w',
      workload,
      '-P',
      pipeline,
      ...small,
    ])
    const run = results.find((line) => line.phase === 'run' && line.operation === undefined)!
    expect(run).toMatchObject({ n: 4000, errorCount: 0, violationCount: 0, absent: 0, outcome: 'complete' })
    expect(run.verified).toBeGreaterThan(1000)
    expect(code).toBe(0)
  })

  test('batched reads are checked key by key', async () => {
    await using server = await startServer()
    const { code, results } = await runForTest(server.port, [
      '--protocol',
      protocol,
      '-w',
      'a',
      '--read-batch',
      8,
      ...small,
    ])
    expect(results.find((line) => line.phase === 'run')!.verified).toBeGreaterThan(8 * 1500)
    expect(code).toBe(0)
  })

  /**
   * For each type of violation, a function that produces a wrong value of that type. The test server returns the wrong
   * value for some reads, and the correct value for the rest.
   */
  const lies: [violation: string, lie: (store: Map<string, Buffer>) => ReadFault][] = [
    ['corrupt', () => (_key, truth) => (truth === undefined ? undefined : Buffer.from(truth).fill('x', 60, 61))],
    ['lost', () => () => undefined],
    ['wrong-key', (store) => (key) => [...store].find(([other]) => other !== key)![1]],
    [
      'stale',
      (store) => {
        const old = new Map(store)
        return (key, truth) => old.get(key) ?? truth
      },
    ],
  ]
  test.each(lies)('%s answers are found, and counted as such', async (violation, lieAbout) => {
    await using server = await startServer()
    const state = join(directory, `${protocol}-${violation}.state`)
    const load = await runForTest(server.port, ['--protocol', protocol, '--phase', 'load', '--state', state, ...small])
    expect(load.code).toBe(0)
    let requests = 0
    const lie = lieAbout(server.store)
    server.lie = (key, truth) => (requests++ % 7 === 0 ? lie(key, truth) : truth)
    // Use workload `a`, which updates records, because a reply can be stale only if its record was overwritten after
    // the load phase.
    const run = await runForTest(server.port, [
      '--protocol',
      protocol,
      '--phase',
      'run',
      '--state',
      state,
      '-w',
      'a',
      ...small,
    ])
    const { violations, violationCount } = run.results[0]!
    expect(violations[violation]).toBeGreaterThan(50)
    expect(violationCount).toBe(violations[violation])
    expect(run.code).toBe(1)
  })
})

test('values of a scan over HTTP must belong to their keys', async () => {
  await using server = await httpTestServer()
  const argv = [
    '--protocol',
    'http',
    '-w',
    'e',
    '--records',
    300,
    '--operations',
    300,
    '-c',
    3,
    '--value-bytes',
    60,
    '--verify',
  ]
  const correct = await runForTest(server.port, argv)
  expect(correct.code).toBe(0)
  const run = correct.results.find((line) => line.phase === 'run')!
  expect(run.verified).toBeGreaterThan(300)
  server.hidden = true
  const empty = await runForTest(server.port, argv)
  expect(empty.results.find((line) => line.phase === 'run')!.violations.lost).toBeGreaterThan(200)
  server.hidden = false
  const [first, second] = server.store.keys()
  const swapped = server.store.get(first!)!
  server.lie = (key, truth) => (key === second ? swapped : truth)
  const lying = await runForTest(server.port, argv)
  expect(lying.results.find((line) => line.phase === 'run')!.violations['wrong-key']).toBeGreaterThan(0)
  expect(lying.code).toBe(1)
})

test('after a restart --verify-only finds exactly the lost records', async () => {
  const state = join(directory, 'restart.state')
  const store = new Map<string, Buffer>()
  const before = await respTestServer(0, store)
  await runForTest(before.port, ['-w', 'd', '--state', state, ...small])
  await before.close()
  const copy = new Map(store)

  await using intact = await respTestServer(0, copy)
  const kept = await runForTest(intact.port, ['--verify-only', '--state', state, '-c', 3])
  expect(kept.results[0]).toMatchObject({ phase: 'verify', n: kept.results[0]!.verified, violationCount: 0 })
  expect(kept.results[0]!.n).toBeGreaterThanOrEqual(copy.size)
  expect(kept.code).toBe(0)

  const lost = [...copy.keys()].slice(0, 3)
  for (const key of lost) copy.delete(key)
  const damaged = await runForTest(intact.port, ['--verify-only', '--state', state, '-c', 3])
  expect(damaged.results[0]!.violations).toMatchObject({ lost: 3, corrupt: 0, stale: 0 })
  expect(damaged.code).toBe(1)
})

test('refused writes count as errors, not as acknowledged', async () => {
  await using server = await respTestServer()
  const state = join(directory, 'refused.state')
  await runForTest(server.port, ['--phase', 'load', '--state', state, ...small])
  server.refusal = 'OOM no room'
  const run = await runForTest(server.port, ['--phase', 'run', '-w', 'a', '--state', state, ...small])
  const [all] = run.results
  expect(Object.keys(all!.errors)).toEqual(['-OOM'])
  expect(all!.errorCount).toBeGreaterThan(1500)
  expect(all!.n + all!.errorCount).toBe(4000)
  expect(all!.violationCount).toBe(0)
})
