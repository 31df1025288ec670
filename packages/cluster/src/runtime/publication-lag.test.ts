import { expect, test } from 'vitest'
import { allBuckets } from '../multi-master/changes/mark-format.js'
import type { Topology } from '../port/topology.js'
import { bucketOf, sketch } from '../testing/topology-sketch.js'
import { PublicationLag } from './publication-lag.js'

/** Bucket 1 has the prefix `a`, bucket 2 has `b`, and bucket 3 is deleted. */
const topology = sketch({
  nodes: 3,
  protocol: 11,
  catalog: { value: { history: {} } } as Topology['catalog'] & object,
  buckets: [1, 2, 3].map((number) => bucketOf(3, 2, 2, { name: `${number}`, number })),
  prefixes: [...'ab'].map((prefix, i) => ({ prefix, multiMaster: `${i + 1}`, ttlMs: 0, state: 'active', since: 1 })),
})

function lagOf(ages: [number, number][], fields: Partial<Topology> = {}, peer?: PublicationLag): PublicationLag {
  return new PublicationLag({
    topology: { ...topology, ...fields },
    member: 1,
    now: { monotonicMs: 0, wallMs: 0 },
    changeFeed: { agesAt: () => ages },
    tryAsk: (to, request) => (to === 2 ? Promise.resolve(peer?.handleRequest(request)) : undefined),
  })
}

test.each<[string, [number, number][], Partial<Topology>, Partial<Topology>, number[]]>([
  ['of each bucket counts for the prefixes that cover it', [[2, 20]], {}, {}, [20, 10, 20, 0]],
  ['of a deleted bucket counts for none', [[3, 20]], {}, {}, [10, 10, 0, 0]],
  ['of a reset or a scan counts for all', [[allBuckets, 5]], {}, {}, [10, 10, 5, 5]],
  ['counts for all if the peer has a newer topology', [[3, 5]], {}, { epoch: 2 }, [10, 10, 10, 10]],
])('the lag %s', async (_, peerAges, own, ofPeer, expected) => {
  const lag = lagOf([[1, 10]], own, lagOf(peerAges, ofPeer))
  const statuses = await Promise.all(['', 'a', 'b', 'c'].map((prefix) => lag.status(Buffer.from(prefix))))
  expect(statuses).toEqual(expected.map((unpublishedMs) => ({ unpublishedMs, unreachableNodes: 1 })))
})

test('one peer with a newer topology makes the lag of all buckets count', async () => {
  const peers = [lagOf([[3, 5]]), lagOf([], { epoch: 2 })]
  const lag = new PublicationLag({
    topology,
    member: 1,
    now: { monotonicMs: 0, wallMs: 0 },
    changeFeed: undefined,
    tryAsk: async (to, request) => peers[to - 2]!.handleRequest(request),
  })
  expect(await lag.status(Buffer.from('c'))).toEqual({ unpublishedMs: 5, unreachableNodes: 0 })
})

test('the responses have the text of docs/internals/cluster/strong-formats.md', () => {
  const lag = lagOf([
    [1, 10],
    [2, 7],
  ])
  const answer = (about: string) => lag.handleRequest(Buffer.from(JSON.stringify({ about })))?.toString()
  expect(['unpublished-buckets', 'other'].map(answer)).toEqual(['{"epoch":1,"ages":[[1,10],[2,7]]}', undefined])
})
