import { openStore, valueTag } from '@caskade/engine'
import { envOf } from '@caskade/engine/internal'
import { expect, onTestFinished, test } from 'vitest'
import { createLog } from '../../log/log-file.js'
import { Traffic } from '../../routing/request/traffic.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { BigKeys } from './big-keys.js'
import { HealthTracker } from './health-tracker.js'
import { HotKeys } from './hot-keys.js'
import { rateOf } from './rates.js'
import { RecentWarnings } from './recent-warnings.js'
import { progressText, TransferTracker } from './transfer-tracker.js'
import type { LiveNode, Storage } from './update.js'

test('percentiles are those of all nodes together', () => {
  const fast = { perSecond: 98, buckets: [0, 0, 98] }
  const slow = { perSecond: 2, buckets: [0, 0, 0, 0, 0, 0, 2] }
  expect(rateOf([fast, slow])).toEqual({ perSecond: 100, p50Us: expect.closeTo(6, 1), p99Us: 96 })
  expect(rateOf([{ perSecond: 0, buckets: [0] }])).toEqual({ perSecond: 0 })
})

test('few samples find the hot key among many others, and it is forgotten later', () => {
  const [traffic, hotKeys] = [new Traffic(), new HotKeys()]
  const second = () => {
    for (let i = 0; i < 64_000; i++)
      if (traffic.shouldSample()) traffic.sample(Buffer.from(i % 2 === 0 ? 'hot key' : `key${i}`))
    const samples = traffic.takeKeys()
    expect(samples.length).toBeLessThan(1000)
    return hotKeys.add(samples, 1)
  }
  const [hottest, next] = Array.from({ length: 10 }, second).at(-1)!
  expect(hottest!.key).toBe('hot%20key')
  expect(Math.abs(hottest!.amount - 32_000)).toBeLessThan(12_000)
  expect(next?.amount ?? 0).toBeLessThan(2000)
  expect(hotKeys.add([], 5)).toEqual([])
})

test('big keys are found without requests for them, and deleted or hidden ones are not listed', async () => {
  await using store = await openStore(await temporaryDirectory())
  for (let i = 1; i <= 100; i++) store.putSync(Buffer.from(`k${i}`), Buffer.alloc(i))
  store.putSync(Buffer.from('hidden'), Buffer.alloc(1000), { tag: valueTag.hidden })
  const bigKeys = new BigKeys(envOf(store))
  const biggest = () => expect.poll(() => bigKeys.step([], false)[0], { interval: 1, timeout: 30_000 })
  await biggest().toEqual({ key: 'k100', amount: 100 })
  store.deleteSync(Buffer.from('k100'))
  await biggest().toEqual({ key: 'k99', amount: 99 })
})

const both = Array.from({ length: 4 }, () => [1, 2])
const positions = (...byNode: number[][]) => new Map(byNode.map((applied, i) => [i + 1, { applied }]))

test('a move has its progress, and the time that is left', () => {
  const transfers = new TransferTracker()
  const at = (ms: number, done: number) =>
    transfers.next(
      both.map((owners, i) => (i < done ? owners : [1])),
      both,
      positions([0, 0, 0, 0], [0, 0, 0, 0]),
      ms,
    )
  expect(at(0, 1)).toEqual([{ node: 2, type: 'move', done: 1, total: 4 }])
  expect(at(5000, 2).map(progressText)).toEqual(['2 of 4 partitions, about 10 s left'])
  expect(at(6000, 4)).toEqual([])
})

test('an owner is catching up if it lacks older writes, not only the latest ones', () => {
  const transfers = new TransferTracker()
  const next = (leader: number, follower: number[]) =>
    transfers.next(
      both,
      both,
      positions(
        both.map(() => leader),
        follower,
      ),
      0,
    )
  for (const n of [10, 20, 30])
    expect(
      next(
        n,
        both.map(() => n - 5),
      ),
    ).toEqual([])
  expect(next(40, [35, 35, 19, -1])).toEqual([{ node: 2, type: 'catch-up', done: 2, total: 4 }])
})

test('the death and the return of a node are told once', () => {
  const tracker = new HealthTracker()
  const next = (overrides: Partial<LiveNode>, withoutLeader = 0) => {
    const node: LiveNode = {
      node: 3,
      state: 'alive',
      leads: 341,
      holds: 1024,
      machine: '',
      zone: '',
      peers: '',
      ...overrides,
    }
    return tracker.next({ nodes: [node], summary: ['Summary.'], withoutLeader, withFewerCopies: 0 }, [], 40_000)
  }
  const dead = { state: 'dead', deadSince: 0 } as const
  next({ storage: {} as Storage })
  expect(next(dead, 341).health.level).toBe('bad')
  next({ ...dead, leads: 0 })
  expect(next({ ...dead, leads: 0 }).health).toEqual({
    level: 'warning',
    sentences: ['Node 3 has been dead for 40 s.', 'Summary.'],
  })
  expect(next({}).health.sentences[0]).toBe('Node 3 sends no statistics: it is starting, or very busy.')
  expect(next({ storage: {} as Storage }).changes.map(({ text }) => text)).toEqual([
    'Summary.',
    'Node 3 is back.',
    'Other nodes now lead the 341 partitions of node 3.',
    'Partitions have lost their leader.',
    'Node 3 has stopped answering.',
  ])
  expect(next({ storage: { writesRefused: 'the disk is full' } as Storage }).health).toEqual({
    level: 'bad',
    sentences: ['Node 3 refuses writes: the disk is full.', 'Summary.'],
  })
})

test('warnings are kept also if the log is silent: counted, with advice, and at most 20', () => {
  const warnings = new RecentWarnings()
  const { log, events, close } = createLog({ level: 'silent', onLine: (line) => warnings.add(line) })
  onTestFinished(close)
  events.members = new Map([['ab', 3]])
  for (const verdict of ['alive', 'dead']) events.of('cluster')('verdict', { node: 'ab', verdict })
  for (const message of ['one file', 'another']) events.of('store')('disk-full', { message })
  expect(warnings.list()).toMatchObject([
    { text: 'Node 3 is dead.', times: 1, isError: false },
    {
      advice: expect.stringContaining('Free some space'),
      times: 2,
      details: 'disk-full {"message":"another"}',
    },
  ])
  for (let i = 0; i < 100; i++) log.error(`error ${i}`)
  expect(warnings.list().slice(19)).toMatchObject([{ text: 'error 99', isError: true }])
})

test('the text of a warning, which all users see, has no cause and no sentence of the caller', () => {
  const warnings = new RecentWarnings()
  const { events, close } = createLog({ level: 'silent', onLine: (line) => warnings.add(line) })
  const log = events.of()
  log('keys-not-evicted', { reason: 'the key "secret" is locked' })
  log('needs-one-partition', {}, 'keys under secret: span partitions')
  log('scrub-ended', { foundDamage: false }, 'No damage was found.')
  for (let i = 0; i < 11; i++) log('login-refused')
  log('clients-closed', { count: 33 })
  for (let i = 0; i < 5; i++) log('backup-failed')
  for (const partition of [1, 2]) log('records-discarded', { partition })
  close()
  expect(warnings.list().map(({ text, times }) => [text, times])).toEqual([
    ['The eviction of keys has failed.', 1],
    [expect.stringMatching(/^A client uses scripts or commands that span partitions/), 1],
    ['A login was refused.', 10],
    [expect.stringMatching(/^Client connections were closed/), 1],
    ['Background save failed.', 5],
    [expect.stringMatching(/^Damaged multi-master records of some partitions were discarded/), 1],
  ])
})
