import { describe, expect, test } from 'vitest'
import type { ClusterReport, Explanation } from './cluster-schema.js'
import { clusterSummary, readSummary } from './cluster-summary.js'
import { layoutMessages } from './redundancy-summary.js'

describe('the cluster in words', () => {
  const nodes = (dead: readonly number[]) =>
    [1, 2, 3].map((node) => ({
      node,
      state: dead.includes(node) ? ('dead' as const) : ('alive' as const),
      leads: 300,
      holds: 1024,
      machine: `m${node}`,
      zone: '',
      peers: '127.0.0.1:7381',
    }))
  const good: ClusterReport = {
    node: 1,
    summary: [],
    partitions: 1024,
    withoutLeader: 0,
    copiesWanted: 3,
    withFewerCopies: 0,
    fewestCopies: 3,
    copyingTo: [],
    spareNodes: 1,
    nodes: nodes([]),
  }
  const fewer = { withFewerCopies: 120, fewestCopies: 2, spareNodes: 0 }
  test.each<[string, Partial<ClusterReport>, string]>([
    ['all is well', {}, 'Every partition has a leader and 3 copies. Any one node can fail: all keys stay available.'],
    [
      'a new node gets copies',
      { ...fewer, copyingTo: [3] },
      '120 of 1,024 partitions have only 2 copies: they are being copied to node 3. ' +
        'If a node fails, requests for some keys wait until it is back.',
    ],
    [
      'two new nodes get copies',
      { ...fewer, fewestCopies: 1, copyingTo: [2, 3] },
      '120 of 1,024 partitions have fewer than 3 copies, some only 1: they are being copied to nodes 2 and 3. ' +
        'If a node fails, requests for some keys wait until it is back.',
    ],
    [
      'a node is dead',
      { ...fewer, nodes: nodes([2]) },
      '120 of 1,024 partitions have only 2 copies, because node 2 is dead. ' +
        'If one more node fails, requests for some keys wait until it is back.',
    ],
    [
      'a node is catching up',
      { nodes: nodes([]).map((each) => ({ ...each, partitionsBehind: each.node === 3 ? 44 : 0 })) },
      'Node 3 is catching up in 44 partitions. If one more node fails, requests for some keys wait until it is back.',
    ],
    [
      'two nodes are dead',
      { withoutLeader: 1024, withFewerCopies: 1024, fewestCopies: 1, nodes: nodes([2, 3]) },
      'All 1,024 partitions have no leader: requests for their keys wait. ' +
        'All 1,024 partitions have fewer than 3 copies, some only 1, because nodes 2 and 3 are dead. ' +
        'The latest writes may be only on nodes 2 and 3, and are not lost while their data directories are intact: start them again.',
    ],
    [
      'three zones',
      { spareMachines: 1, spareZones: 1, nodes: nodes([]).map((each) => ({ ...each, zone: each.machine })) },
      'Every partition has a leader and 3 copies. Any one node can fail: all keys stay available. ' +
        'Any one machine can fail, or any one zone.',
    ],
    [
      'two machines',
      { spareMachines: 0, spareZones: 0, nodes: nodes([]).map((each) => ({ ...each, machine: `${each.node % 2}` })) },
      'Every partition has a leader and 3 copies. Any one node can fail: all keys stay available. ' +
        'If a whole machine fails, requests for some keys may wait until it is back.',
    ],
    [
      'a link is broken',
      { nodes: nodes([]).map((each) => ({ ...each, brokenLinks: each.node === 3 ? [{ node: 1, relay: 2 }] : [] })) },
      'Every partition has a leader and 3 copies. If a node fails, requests for some keys wait until it is back. ' +
        'The link between nodes 1 and 3 is broken: their messages are relayed by node 2.',
    ],
    [
      'one replica',
      { replicas: 1, copiesWanted: 1, fewestCopies: 1, spareNodes: 0 },
      'Every partition has a leader and 1 copy. If a node fails, requests for some keys wait until it is back. ' +
        'There is no redundancy: with one replica, a disk failure would lose its records.',
    ],
    [
      'one node',
      { nodes: nodes([]).slice(0, 1) },
      'This standalone node has all records. Others join it with: --join 127.0.0.1:7381',
    ],
  ])('%s', (_name, changes, messages) => {
    expect(clusterSummary({ ...good, ...changes }).join(' ')).toBe(messages)
  })

  test('the line below the table says how many machines can fail, unless the summary does', () => {
    const line = (changes: Partial<ClusterReport>) =>
      layoutMessages({ ...good, replicas: 3, voters: [1, 2, 3], spareMachines: 1, ...changes }).join(' ')
    const start = 'Replication factor: 3. Voters: nodes 1, 2 and 3.'
    expect(line({})).toBe(`${start} Any one machine can fail.`)
    expect(line({ spareMachines: 0 })).toBe(`${start} No machine can fail.`)
    expect(line({ nodes: nodes([]).map((each) => ({ ...each, machine: 'm' })) })).toContain('on one machine')
    expect(line({ nodes: nodes([]).map((each) => ({ ...each, zone: each.machine })) })).toBe(start)
  })
})

describe('why a read answers as it does', () => {
  const record = { version: 7, timestamp: 1_800_000_000_000, valueBytes: 5 }
  const alive = { state: 'alive', leads: false, complete: true } as const
  const leading = { node: 2, ...alive, leads: true, record }
  const explain = (...copies: Explanation['copies']) => readSummary({ partition: 9, leader: 2, copies }).join(' ')
  const answers = 'Node 2 leads partition 9 and serves the key: '

  test('the leader answers, and the others have the same or less', () => {
    const found = `${answers}the record has version 7, written 2027-01-15T08:00:00.000Z.`
    expect(explain(leading)).toBe(found)
    expect(explain({ node: 1, ...alive, record }, leading, { node: 3, ...alive, record })).toBe(
      `${found} Nodes 1 and 3 have the same.`,
    )
    expect(explain({ node: 1, ...alive }, leading, { node: 3, state: 'dead' })).toBe(
      `${found} Node 1 has not applied the latest write yet. Node 3 does not answer.`,
    )
    expect(explain({ node: 1, ...alive, complete: false }, leading)).toBe(
      `${found} Node 1 is still getting a copy of the partition.`,
    )
  })

  test('there is no record, or no leader', () => {
    expect(explain({ ...leading, record: undefined })).toBe(`${answers}there is no record with this key.`)
    expect(explain({ node: 2, state: 'dead' })).toBe(
      'Node 2 leads partition 9, and is dead: requests for the key wait.',
    )
    expect(explain({ ...leading, leads: false })).toBe(
      'Node 2 leads partition 9, and has not taken over yet: requests for the key wait.',
    )
  })
})
