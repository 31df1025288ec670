import { SimulatedRuntime } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { recordedLog } from '../testing/recorded-log.js'
import { EventLog } from './event-log.js'

function start(hidesData = false) {
  const runtime = new SimulatedRuntime()
  const { events, lines, close } = recordedLog(runtime, hidesData)
  events.members = new Map([['00aa', 5]])
  return { runtime, events, close, log: events.of(), cluster: events.of('cluster'), taken: () => lines.splice(0) }
}

const range = (count: number, first = 0) => Array.from({ length: count }, (_, index) => first + index)

describe('a line', () => {
  test('of the cluster has the event, the number of the member, a sentence that begins with the name, and advice', () => {
    const { cluster, taken } = start()
    cluster('verdict', { node: '00aa', verdict: 'dead' })
    cluster('verdict', { node: '00aa', verdict: 'alive' })
    const common = { component: 'cluster', event: 'verdict', member: 5, node: '00aa' }
    expect(taken()).toEqual([
      {
        ...common,
        level: 'warn',
        verdict: 'dead',
        msg: 'verdict: node 5 is dead',
        advice: expect.stringMatching(
          /^Unless that node was removed.* See "caskade manual runbooks\/dead-machine.md"\.$/,
        ),
      },
      { ...common, level: 'info', verdict: 'alive', msg: 'verdict: node 5 is alive' },
    ])
  })

  test.each([
    ['cluster', 'peer-not-reached', { peer: '00aa', reason: 'refused' }, 'could not reach node 5: refused'],
    ['cluster', 'peer-not-reached', { peer: '00bb' }, 'could not reach a node without a number'],
    ['cluster', 'frame-refused', { from: '00aa', reason: 'short' }, 'a message from node 5 was refused: short'],
    ['cluster', 'link-broken', { member: 1, relay: 2 }, 'the link to node 1 is broken, and node 2 relays its messages'],
    [
      'cluster',
      'recopy-held',
      { member: 5, brake: 'no-report', brakeNode: 2 },
      'the re-replication of the partitions of node 5 is on hold: node 2 has not reported its disk usage',
    ],
    [
      'cluster',
      'recopy-waiting',
      { member: 5, inSeconds: 600 },
      'the partitions of node 5 will be re-replicated in 10 min',
    ],
    ['cluster', 'clock-differs', { offsetMs: -9000 }, 'the clock of this node differs from the other clocks by 9 s'],
    ['cluster', 'topology-not-stored', { code: 'CASKADE_IO' }, 'the topology could not be saved: CASKADE_IO'],
    ['bucket-store', 'warmup-started', { bytes: 2048 }, 'the warm-up of 2.0 KiB has started'],
    ['journal', 'time-not-kept', { message: 'no space' }, 'the latest time could not be saved: no space'],
    ['store', 'index-not-built', { reason: 'no space' }, 'an index could not be built or removed: no space'],
  ] as const)('of %s for %s with %j has its sentence', (component, event, fields, sentence) => {
    const { events, taken } = start()
    events.of(component)(event, fields)
    expect(taken()).toMatchObject([{ component, event, msg: `${event}: ${sentence}` }])
  })

  test('about a refused connection has a member only if the peer is known', () => {
    const { cluster, taken } = start()
    for (const address of ['00aa', '10.0.0.1']) cluster('peer-refused', { address, reason: 'a frame is too long' })
    expect(taken().map(({ member }) => member)).toEqual([5, undefined])
  })

  test('has no advice if its row has only a page', () => {
    const { log, taken } = start()
    log('admin-action')
    expect(taken()).toEqual([{ level: 'info', event: 'admin-action', msg: expect.any(String) }])
  })

  test('of the server has the plain sentence, or that of the caller, and no member', () => {
    const { events, log, taken } = start()
    events.of('http')('request-failed', { code: 'CASKADE_UNAVAILABLE' })
    events.of('http')('request-failed', { code: 'CASKADE_IO' })
    log('waiting', { node: '00aa' }, 'it is opening its data directory')
    expect(taken().map(({ level, msg, member }) => [level, msg, member])).toEqual([
      ['warn', 'request failed: CASKADE_UNAVAILABLE', undefined],
      ['error', 'request failed: CASKADE_IO', undefined],
      ['info', 'it is opening its data directory', undefined],
    ])
  })

  test('is written for an event that the table lacks', () => {
    const lines: unknown[] = []
    const events = new EventLog({ warn: (...line: unknown[]) => lines.push(line) } as never, new SimulatedRuntime())
    events.of()('surprise', { detail: 1 })
    events.close()
    expect(lines).toMatchObject([[{ event: 'surprise', detail: 1 }, 'this event has no description']])
  })

  test('does not fill placeholders in a cause, and redacts its quoted text on an encrypted node', () => {
    const [plain, encrypted] = [start(), start(true)]
    for (const { log } of [plain, encrypted]) log('keys-not-evicted', { reason: 'the key "{reason}$&\n" is locked' })
    expect(plain.taken()).toMatchObject([{ msg: 'the eviction of keys has failed: the key "{reason}$&\n" is locked' }])
    expect(encrypted.taken()).toMatchObject([{ msg: 'the eviction of keys has failed: the key (hidden) is locked' }])
  })
})

describe('a burst', () => {
  test('in one turn becomes one line at its end, which names all partitions in order', async () => {
    const { runtime, cluster, taken } = start()
    for (const partition of range(1024).reverse()) cluster('writes-may-be-lost', { partition, reason: 'no power' })
    await runtime.advance(0)
    expect(taken()).toEqual([
      {
        level: 'warn',
        component: 'cluster',
        event: 'writes-may-be-lost',
        reason: 'no power',
        partitions: range(1024),
        advice: expect.any(String),
        msg: 'writes-may-be-lost: acknowledged writes may be lost in 1,024 partitions: no power',
      },
    ])
    await runtime.advance(600_000)
    expect(taken()).toEqual([])
  })

  test('keeps the values of each partition, and has a line for each cause', async () => {
    const { runtime, cluster, taken } = start()
    cluster('writes-may-be-lost', { partition: 10, after: 4, reason: 'first' })
    cluster('writes-may-be-lost', { partition: 85, after: 6, reason: 'second' })
    cluster('writes-may-be-lost', { partition: 9, after: 7, reason: 'first' })
    await runtime.advance(0)
    const [first, second] = taken()
    expect(first).toMatchObject({ partitions: [9, 10], after: [7, 4], reason: 'first' })
    expect(first).not.toHaveProperty('partition')
    expect(second).toMatchObject({ partition: 85, partitions: [85], after: 6, reason: 'second' })
    expect(second!.msg).toContain('in partition 85: second')
  })

  test('names a partition again for other values, and counts equal events', async () => {
    const { runtime, cluster, taken } = start()
    for (const bucket of [1, 2, 2]) cluster('partition-dropped', { partition: 7, bucket })
    await runtime.advance(0)
    expect(taken()).toMatchObject([
      { partitions: [7, 7], bucket: [1, 2], count: 3, msg: expect.stringContaining('of partition 7,') },
    ])
  })

  test('with a cause for each partition gives the first one in its sentence', async () => {
    const { runtime, cluster, taken } = start()
    for (const partition of [1, 2, 3]) cluster('backlog-dropped', { partition, reason: `gap in ${partition}` })
    cluster('backlog-dropped', { reason: 'no space' })
    await runtime.advance(0)
    expect(taken()).toMatchObject([
      { reason: 'no space', msg: expect.stringMatching(/snapshots: no space$/) },
      { reason: ['gap in 1', 'gap in 2', 'gap in 3'], msg: expect.stringMatching(/snapshots: gap in 1, and 2 more$/) },
    ])
  })

  test('that is too long for one line is split, and loses no partition', async () => {
    const { runtime, cluster, taken } = start()
    for (const partition of range(4096)) cluster('writes-may-be-lost', { partition, after: 1e9 })
    await runtime.advance(0)
    const lines = taken()
    expect(lines).toHaveLength(6)
    expect(lines.flatMap(({ partitions }) => partitions)).toEqual(range(4096))
    expect(Math.max(...lines.map((line) => JSON.stringify(line).length))).toBeLessThan(16_000)
  })

  test.each([
    ['a repeated warning', 'strong-storage-failed', false, [0, 1, 3, 7, 15, 31, 63, 123, 183]],
    ['information on partitions', 'partition-refetched', true, [0, 1, 3, 7, 15, 31, 63, 123, 183]],
    ['a warning about partitions', 'records-discarded', true, [0, 1, ...range(46).map((index) => 3 + 4 * index)]],
  ])('of %s that lasts three minutes is written at growing intervals', async (_, event, hasPartitions, expected) => {
    const { runtime, cluster, taken } = start()
    const seconds: number[] = []
    let events = 0
    for (let tenth = 0; tenth < 3000; tenth++) {
      if (tenth < 1800) cluster(event, hasPartitions ? { partition: tenth } : { code: 'CASKADE_DISK_FULL' })
      await runtime.advance(100)
      for (const { count, partitions } of taken()) {
        seconds.push(Math.round(tenth / 10))
        events += (count as number) ?? (partitions as number[])?.length ?? 1
      }
    }
    expect([seconds, events]).toEqual([expected, 1800])
  })

  test('continues across pauses that are longer than its wait, and ends after a quiet minute', async () => {
    const { runtime, cluster, taken } = start()
    const linesAfter = async (ms: number) => {
      await runtime.advance(ms)
      cluster('boot-not-counted', { code: 'CASKADE_IO' })
      return taken().length
    }
    const lines: number[] = []
    for (const ms of [0, 1001, 1001, 1001, 4000, 67_999, 1001, 160_000, 1001]) lines.push(await linesAfter(ms))
    expect(lines).toEqual([1, 1, 0, 1, 1, 2, 0, 2, 1])
  })

  test('of one failing job may differ in numbers, and has the latest ones', async () => {
    const { runtime, events, taken } = start()
    for (const file of range(3, 9)) events.of('store')('disk-full', { message: `cannot write ${file}.sst` })
    events.of('bucket-store')('disk-full', { message: 'cannot write 1.sst' })
    for (const file of [1, 2]) events.of('cluster')('store-damaged', { where: `${file}.sst` })
    await runtime.advance(1000)
    expect(taken().map(({ component, message, where, count }) => [component, message ?? where, count])).toEqual([
      ['store', 'cannot write 9.sst', undefined],
      ['bucket-store', 'cannot write 1.sst', undefined],
      ['cluster', '1.sst', undefined],
      ['cluster', '2.sst', undefined],
      ['store', 'cannot write 11.sst', 2],
    ])
  })

  test('is ended by the end of a failure, and not by other events', () => {
    const { log, cluster, taken } = start()
    for (const _ of range(2)) cluster('store-damaged', { where: 'a file' })
    log('admin-action')
    cluster('damage-healed')
    cluster('store-damaged', { where: 'a file' })
    expect(taken().map(({ event }) => event)).toEqual([
      'store-damaged',
      'admin-action',
      'store-damaged',
      'damage-healed',
      'store-damaged',
    ])
  })

  test('does not include events that report a change of state', () => {
    const { cluster, taken } = start()
    const verdicts = range(40).map((index) => (index % 2 === 0 ? 'dead' : 'alive'))
    for (const verdict of verdicts) cluster('verdict', { node: '00aa', verdict })
    expect(taken().map(({ verdict }) => verdict)).toEqual(verdicts)
  })
})

describe('events that clients cause', () => {
  test('get ten lines per minute, and their count follows although they never come again', async () => {
    const { runtime, events, taken } = start()
    const log = events.of('resp')
    for (const client of range(1000)) log('login-refused', { client })
    for (const client of range(10)) log('access-refused', { client })
    expect(taken().map(({ client }) => client)).toEqual([...range(10), ...range(10)])
    await runtime.advance(59_999)
    expect(taken()).toEqual([])
    await runtime.advance(1)
    expect(taken()).toEqual([
      {
        level: 'warn',
        component: 'resp',
        event: 'login-refused',
        suppressed: 990,
        msg: 'suppressed: a login was refused',
      },
    ])
    log('login-refused')
    expect(taken()).toHaveLength(1)
  })

  test('have a limit for each sentence and level, but not for each cause', () => {
    const { log, cluster, taken } = start()
    for (const index of range(50)) {
      log('tls-refused', {}, `reason ${index % 2}`)
      log('script-logged', { isWarning: index % 2 === 0, text: index })
      cluster('peer-refused', { reason: `text ${index}` })
    }
    const counts = Object.entries(Object.groupBy(taken(), ({ event }) => String(event)))
    expect(counts.map(([event, lines]) => [event, lines!.length])).toEqual([
      ['tls-refused', 20],
      ['script-logged', 20],
      ['peer-refused', 10],
    ])
  })
})

test('close() writes the waiting lines and counts, and leaves no timer and no listener', async () => {
  const listeners = process.listenerCount('exit')
  const { runtime, log, cluster, close, taken } = start()
  for (const _ of range(12)) log('login-refused')
  for (const _ of range(3)) cluster('boot-not-counted', { code: 'CASKADE_IO' })
  taken()
  close()
  expect(taken()).toMatchObject([{ event: 'boot-not-counted', count: 2 }, { suppressed: 2 }])
  for (const partition of [1, 2]) cluster('records-discarded', { partition })
  expect(taken()).toMatchObject([{ partition: 1 }, { partition: 2 }])
  await runtime.advance(600_000)
  expect([taken(), process.listenerCount('exit')]).toEqual([[], listeners])
})
