import { expect, test } from 'vitest'
import { FoundingWorld } from '../testing/founding-world.js'
import { isStranger, type MemberNodeInfo, type MemberSummary, type NewNodeInfo } from './node-info.js'
import { type DiscoveryResult, nextStartStep, type ReachedNode } from './start-policy.js'

const seeds = Array.from({ length: 1000 }, (_, i) => i + 1)

test('nodes with the same --join become one cluster, whatever is killed, emptied or moved', () => {
  const reports = seeds.map((seed) => {
    try {
      return new FoundingWorld(seed).run()
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  })
  expect(reports.filter(({ replaced }) => replaced > 0).length).toBeGreaterThan(100)
  expect(reports.filter(({ highestBallot }) => highestBallot > 2).length).toBeGreaterThan(10)
})

const bugs: Record<string, typeof nextStartStep> = {
  'begins before the others have promised': (...given) => {
    const step = nextStartStep(...given)
    return step.do === 'promise' ? { ...step, do: 'found' } : step
  },
  'takes a majority of the list for enough': (startingNode, results, callers) => {
    const reached = results.filter((result) => 'nodeInfo' in result)
    const terms = { ...startingNode.nodeInfo.terms, join: reached.map(({ entry }) => entry).sort() }
    const withTerms = reached.map((each) =>
      each.nodeInfo.state === 'new' ? { ...each, nodeInfo: { ...each.nodeInfo, terms } } : each,
    )
    if (2 * reached.length <= results.length) return nextStartStep(startingNode, results, callers)
    return nextStartStep({ ...startingNode, nodeInfo: { ...startingNode.nodeInfo, terms } }, withTerms, callers)
  },
}

test.each(Object.keys(bugs))('the world finds a node that %s', (name) => {
  expect(() => {
    for (const seed of seeds) new FoundingWorld(seed, bugs[name]).run()
  }).toThrow('two clusters')
})

const idOf = (name: string) => name.repeat(16)

function fresh(name: string, join = ['a', 'b', 'c'], entry = name): ReachedNode & { nodeInfo: NewNodeInfo } {
  const self = { id: idOf(name), host: name, zone: '', address: name }
  return {
    entry,
    address: name,
    id: self.id,
    nodeInfo: { state: 'new', self, terms: { join, partitions: 16, protocol: 11 } },
  }
}

const membersAt = (names: string, dead = ''): MemberSummary[] =>
  [...names].map((name, i) => ({
    number: i + 1,
    id: idOf(`${i}`),
    host: name,
    address: name,
    state: 'up',
    isDead: dead.includes(name),
  }))

function member(entry: string, more: Partial<MemberNodeInfo> = {}): ReachedNode & { nodeInfo: MemberNodeInfo } {
  const nodeInfo = { clusterId: 'old', address: entry, epoch: 9, members: membersAt('abc', 'a'), hasMajority: true }
  return { entry, address: entry, id: idOf('f'), nodeInfo: { state: 'member', ...nodeInfo, ...more } }
}

const down = (entry: string): DiscoveryResult => ({ entry, failure: 'refused' })
const stepOf = (results: DiscoveryResult[], callers: DiscoveryResult[] = [], join?: string[]) =>
  nextStartStep({ nodeInfo: fresh('a', join).nodeInfo, clusterId: undefined, hasListened: true }, results, callers)

test.each([
  ['a node is down', stepOf([fresh('a'), fresh('b'), down('c')]), 'bootstrap a cluster: c (refused)'],
  ['it is not named', stepOf([fresh('b', ['b', 'c']), fresh('c', ['b', 'c'])], [], ['b', 'c']), 'b (is new)'],
  ['only it is named', stepOf([fresh('a', ['a'])], [], ['a']), 'list all of its initial nodes in --join'],
  ['two names lead to it', stepOf([fresh('a'), fresh('b'), fresh('a', undefined, 'c')]), 'lead to the same node'],
  ['the lists differ', stepOf([fresh('a'), fresh('b'), fresh('c', ['a', 'c'])]), 'have the same --join'],
  ['a cluster has called', stepOf([fresh('a'), fresh('b'), fresh('c')], [down('d')]), ': d has contacted it'],
  [
    'its former self is not missed',
    stepOf([member('b', { members: membersAt('abc') })]),
    'to replace node 1, which had the same address',
  ],
  ['its cluster has no majority', stepOf([member('b', { hasMajority: false })]), 'a majority'],
])('a new node waits if %s', (_, step, reason) => {
  expect(step).toEqual({ do: 'wait', reason: expect.stringContaining(reason) })
  // Callers of /readyz without a password see the reason up to its first colon, so no address may come before it.
  expect(step).toMatchObject({ reason: expect.not.stringMatching(/^[^:]*\b[b-d]\b/) })
})

test('an emptied node prefers a cluster to a node that is alone, and to a founding', () => {
  const standalone = member('b', { clusterId: 'alone', members: [], epoch: 0 })
  const joins = { do: 'join', clusterId: 'old', replaces: 1 }
  expect(stepOf([fresh('a'), standalone, member('c')])).toMatchObject(joins)
  expect(stepOf([fresh('a'), fresh('b'), fresh('c')], [member('d')])).toMatchObject(joins)
  expect(stepOf([fresh('a', ['a'])], [member('d')], ['a'])).toMatchObject(joins)
  const ofOtherMachine = membersAt('abc', 'a').map((each) => ({ ...each, host: 'z' }))
  expect(stepOf([member('b', { members: ofOtherMachine })])).toMatchObject({ do: 'join', replaces: undefined })
  // Node `a` waits instead of joining `d`, which has contacted it. The `--join` nodes `b` and `c` may be its own
  // cluster and merely be down, and `d` may belong to a different cluster.
  expect(stepOf([fresh('a'), down('b'), down('c')], [member('d')]).do).toBe('wait')
})

test.each([
  ['a node that is alone', '', {}, true],
  ['a cluster of one node', 'a', { hasMajority: false }, true],
  ['a node that was only asked who it is', '', { misses: undefined }, false],
  ['a member of the same cluster', 'a', { clusterId: 'own' }, false],
  ['a cluster that has one address of the caller', 'axy', {}, false],
  ['a cluster that has only addresses of a cluster that works', 'ab', { members: membersAt('abcde', 'ab') }, true],
  ['a cluster that a left-over node calls', 'ab', { members: membersAt('abc', 'ab'), hasMajority: false }, false],
])('whether %s is a stranger', (_, names, more, expected) => {
  expect(
    isStranger({ clusterId: 'own', members: membersAt(names) }, member('c', { misses: 1, ...more }).nodeInfo),
  ).toBe(expected)
})
