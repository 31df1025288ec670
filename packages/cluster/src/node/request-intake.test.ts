import { expect, test } from 'vitest'
import { ReplicaRig, type RigOptions } from '../testing/replica-rig.js'
import { defaultBucket, text } from '../testing/small-cluster.js'
import { RequestIntake, type RequestQuorum } from './request-intake.js'

const small = { ...defaultBucket, r: 1, w: 1 }

function needsPeer(request: object, options: RigOptions = {}): boolean {
  const intake = new RequestIntake(new ReplicaRig(options).deps, undefined!, undefined!, undefined!)
  return intake.needsPeer({
    type: 'get',
    bucket: defaultBucket.name,
    key: text('k'),
    keys: [text('k')],
    ...request,
  } as RequestQuorum)
}

test.for([
  [{}, true, false],
  [{ level: 'quorum' }, true, false],
  [{ level: 'all' }, true, true],
  [{ level: 'one' }, false, false],
  [{ level: 'eventual' }, false, false],
  [{ r: 1, w: 1 }, false, false],
  [{ r: 2, w: 2 }, true, true],
] as const)('a request with %o needs a peer: %s at quorums of 2, and %s at quorums of 1', ([quorum, usual, atOne]) => {
  for (const type of ['get', 'getMany', 'put', 'delete']) {
    const request = { type, ...quorum }
    const found = [needsPeer(request), needsPeer(request, { buckets: [small] }), needsPeer(request, { self: 4 })]
    expect(found, type).toEqual([usual, atOne, true])
  }
})

test('reads need a peer by the read quorum, and writes by the write quorum', () => {
  const buckets = [{ ...defaultBucket, r: 1, w: 3 }]
  const requests = [{ type: 'get' }, { type: 'getMany' }, { type: 'put' }, { type: 'delete' }]
  expect(requests.map((each) => needsPeer(each, { buckets }))).toEqual([false, false, true, true])
  expect(needsPeer({ type: 'get', isForUpdate: true }, { buckets })).toBe(true)
  expect(needsPeer({ type: 'get', isForUpdate: true }, { buckets: [{ ...small, n: 1 }] })).toBe(false)
})

test('while its partition moves away, a replica can read alone but not write', () => {
  const moves = [{ partition: 0, to: [2, 3, 4], phase: 'joint' }] as unknown as RigOptions['moves']
  expect(['get', 'put'].map((type) => needsPeer({ type, level: 'one' }, { moves }))).toEqual([false, true])
})

test('a batch needs a peer if any of its keys does', () => {
  const claim = [
    [1, 2, 3],
    [2, 3, 4],
  ]
  const keys = [...'abcdefgh'].map(text)
  const each = keys.map((key) => needsPeer({ type: 'get', level: 'one', key }, { claim }))
  expect(new Set(each).size).toBe(2)
  expect(needsPeer({ type: 'getMany', level: 'one', keys }, { claim })).toBe(true)
})

test('a request for an unknown bucket waits for no peer', () => {
  expect(needsPeer({ type: 'get', bucket: 'unknown' })).toBe(false)
})
