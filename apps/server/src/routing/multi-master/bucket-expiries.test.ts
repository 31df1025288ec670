import { expect, test } from 'vitest'
import { BucketExpiries } from './bucket-expiries.js'

const key = Buffer.from('m:1')
const bucket = { prefix: 'm:' }
const missing = (context: number) => ({ status: 'notFound', context: Uint8Array.of(context) })
const found = { status: 'ok', context: Uint8Array.of(1) }

/** Node 2, whose replica of the bucket is `records`. */
function expiriesOf(records: object, { livingOthers = [1, 3], read = async (): Promise<unknown> => found } = {}) {
  const stored = { multiMaster: [bucket], multiMasterOf: (of: Buffer) => (of[0] === key[0] ? bucket : undefined) }
  let unsorted = 2
  const node = { member: 2, topology: {}, replicaStore: { prepareScan: () => unsorted-- <= 0 } }
  const made: unknown[] = []
  const expiries = new BucketExpiries({
    localMember: { node, livingOthers, buckets: { stored } },
    bucketKeys: { localRecords: () => made.push(node.topology) && records },
    multiMaster: { clock: { now: () => 7 }, read },
  } as never)
  return { expiries, node, made }
}

test.each([
  [[2, 1, 3], [1, 3], 'self'],
  [[1, 2, 3], [1, 3], 'other'],
  [[1, 2, 3], [3], 'self'],
  [[1, 3, 2], [3], 'other'],
  [[1], [3], 'none'],
])('with the replicas %j and the live peers %j, the reporter is %s', (replicas, livingOthers, leader) => {
  expect(expiriesOf({ mintersOf: () => replicas }, { livingOthers }).expiries.leaderOf(key)).toBe(leader)
})

test.each([
  ['knows no later write', missing(1), missing(1), true],
  ['has a deletion that this replica has missed', missing(1), missing(2), false],
  ['still has a value', missing(1), found, false],
  ['has let a value expire that this replica has', found, missing(1), false],
  ['does not answer', missing(1), undefined, false],
])('an expiry is confirmed or not if the quorum %s', async (_, local, quorum, isConfirmed) => {
  const read = async () => quorum ?? Promise.reject(new Error('unavailable'))
  expect(await expiriesOf({ read: () => local }, { read }).expiries.confirmExpired(key)).toBe(isConfirmed)
})

test('a scan pauses before each page and while the store sorts, and passes on the keys of clients', () => {
  const stored = (name: string) => Buffer.from(`head${name}`)
  const expiringPage = (after: Buffer | undefined, _: number, wallMs: number) =>
    after === undefined ? { keys: [stored('a'), stored(`${wallMs}`)], last: stored('b') } : { keys: [stored('cc')] }
  const { expiries } = expiriesOf({ expiringPage, expiresAt: ({ length }: Buffer) => length })
  const steps: string[] = []
  for (const _ of expiries.expiries((each, expiresAt) => steps.push(`${each} ${expiresAt}`))) steps.push('pause')
  expect(steps).toEqual(['pause', 'pause', 'pause', 'a 1', '7 1', 'pause', 'cc 2'])
})

test('the replicas of a bucket are looked up once for each topology', () => {
  const { expiries, node, made } = expiriesOf({ mintersOf: () => [] })
  expect([expiries.has(key), expiries.has(Buffer.from('strong'))]).toEqual([true, false])
  for (const topology of [node.topology, node.topology, { epoch: 2 }]) {
    node.topology = topology
    expiries.leaderOf(key)
  }
  expect(made).toEqual([{}, { epoch: 2 }])
})
