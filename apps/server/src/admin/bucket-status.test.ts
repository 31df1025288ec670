import { expect, test } from 'vitest'
import { progressText } from '../cli/cluster/wait-for-moves.js'
import { bucketFindings } from '../cli/doctor/bucket-findings.js'
import { fewerCopiesMessages, missingQuorumMessages, quorumChangeMessages } from './bucket-status.js'
import type { BucketStatus, ClusterReport } from './cluster-schema.js'
import { HealthTracker } from './live/health-tracker.js'
import type { LiveNode } from './live/update.js'

const healthy: BucketStatus = {
  ...{ prefix: 'a:', n: 5, r: 3, w: 3, fewestCopies: 5 },
  ...{ unreadable: 0, unwritable: 0, deadReplicas: [], needsGiveUp: false },
}
const small = { n: 3, r: 2, w: 2, fewestCopies: 3 }
const change = { to: { n: 5, r: 3, w: 3 }, from: { n: 3, r: 2, w: 2 }, waitsFor: [2] }
const reportOf = (...buckets: Partial<BucketStatus>[]) =>
  ({
    ...{ partitions: 16, copiesWanted: 5, replicas: 5, withoutLeader: 0, withFewerCopies: 0, summary: [''] },
    nodes: [1, 2, 3].map((node) => ({ node, state: node === 1 ? 'alive' : 'dead' })),
    buckets: buckets.map((each) => ({ ...healthy, ...each })),
  }) as ClusterReport

test.each<[Partial<BucketStatus>[], string[]]>([
  [[{}], []],
  [[small, { ...small, prefix: 'b:' }], ['In the buckets "a:", "b:", keys have only 3 copies.']],
  [
    [{ n: 1, r: 1, w: 1, fewestCopies: 0, unreadable: 4, unwritable: 4, deadReplicas: [2] }],
    [
      'In the bucket "a:", reads and writes fail in 4 of 16 partitions: node 2 is dead, and the quorums are n=1 r=1 w=1.',
      'In the bucket "a:", keys have only 1 copy, and some have none on live nodes.',
    ],
  ],
  [
    [{ r: 1, w: 5, unwritable: 16, deadReplicas: [2, 3] }],
    [
      'In the bucket "a:", writes fail in 16 of 16 partitions: nodes 2 and 3 are dead, and the quorums are n=5 r=1 w=5.',
    ],
  ],
  [[{ ...small, prefix: '' }], ['In the default bucket, keys have only 3 copies.']],
  [[small, { ...small, prefix: '' }], ['In the default bucket and the bucket "a:", keys have only 3 copies.']],
  [
    [{ r: 1, w: 1, withoutMajority: 4 }],
    [
      'In the bucket "a:", conditional writes fail in 4 of 16 partitions, because no majority of the replicas is alive.',
    ],
  ],
  [
    [{ r: 4, w: 4, change }],
    ['In the bucket "a:", n=5 r=4 w=4 apply until the change to n=5 r=3 w=3 has finished; it waits for dead node 2.'],
  ],
])('status describes the buckets %j', (buckets, expected) => {
  const messages = [missingQuorumMessages, quorumChangeMessages, fewerCopiesMessages]
  expect(messages.flatMap((each) => each(reportOf(...buckets)))).toEqual(expected)
})

const ifLost = 'problem: Start the dead nodes. If they are lost: caskade node'

test.each<[Partial<BucketStatus>, string[]]>([
  [{}, []],
  [{ change: { ...change, waitsFor: [] } }, []],
  [small, ['warning: Unless that is intended, run "caskade replicas 5 --raise-buckets".']],
  [{ unwritable: 1 }, [`${ifLost} remove 2 3`]],
  [{ withoutMajority: 1 }, [`${ifLost} remove 2 3`]],
  [{ unreadable: 1, needsGiveUp: true }, [`${ifLost} give-up 2 3`]],
  [
    { prefix: "it's:", change },
    [
      `${ifLost} remove 2 3. To revert the change: caskade bucket put 'it'\\''s:' --owners 3 --read-quorum 2 --write-quorum 2`,
    ],
  ],
])('doctor advises on the bucket %j', (bucket, expected) => {
  expect([...bucketFindings(reportOf(bucket))].map(({ level, advice }) => `${level}: ${advice}`)).toEqual(expected)
})

test('the admin page rates a bucket without a quorum as bad', () => {
  const nodes = [{ node: 1, state: 'alive', leads: 16 }] as LiveNode[]
  const levelOf = (bucket: Partial<BucketStatus>) =>
    new HealthTracker().next({ ...reportOf(bucket), nodes }, [], 0).health.level
  expect([{ unreadable: 1 }, { unwritable: 1 }].map(levelOf)).toEqual(['bad', 'bad'])
  expect(levelOf({})).not.toBe('bad')
})

test('--wait says what the moves of buckets wait for', () => {
  const moves = { done: false, copiesLeft: 0, bucketMovesLeft: 3, waitsFor: [], sentBytes: 0 }
  expect(progressText(moves, 0, 1000)).toBe('Moving multi-master buckets: 3 partitions left.')
  expect(progressText({ ...moves, waitsFor: [2], needsGiveUp: { nodes: [2], buckets: ['a:'] } }, 0, 1000)).toBe(
    'Waiting for dead node 2, which may have the only copies of writes in the bucket "a:". If lost, see "caskade node give-up 2".',
  )
})
