import { readdir } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { type Checkup, checkup } from '../../admin/checkup.js'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import type { ClusterView } from '../../admin/cluster-view.js'
import { shareOf } from '../../connections/share-policy.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { testNode } from '../../testing/test-node.js'
import { findingsOf } from './findings.js'

test('a sound cluster has no problem, and a dead node is one', async () => {
  await using cluster = await createTestCluster({ nodes: 3, config: { password: 'two wörds' } })
  const doctor = () => caskade(['doctor', '--url', cluster.url, '--password', 'two wörds'])
  const { code, out } = await doctor()
  expect(out).toMatch(/^cluster +ok\naddresses +ok\ntls +ok\nusers +ok\nclocks +ok\n.*Checked 3 nodes: 0 problems/s)
  expect(code).toBe(0)
  expect((await readdir(cluster.node(1).server.store.directory)).join()).not.toContain('checkup')
  await cluster.stop(3)
  await expect
    .poll(async () => (await doctor()).out, { timeout: 30_000 })
    .toMatch(/problem: Node 3 on node-3 is dead.*limits of node 3 are not known/s)
})

test('a node of another cluster is not taken for the one with the same number', async () => {
  await using other = await createTestCluster({ nodes: 3 })
  const { resp, http } = other.node(1).server
  const [advertiseResp, advertiseHttp] = [resp, http].map(({ port }) => `127.0.0.1:${port}`) as [string, string]
  await using cluster = await createTestCluster({ nodes: 3, config: { advertiseResp, advertiseHttp } })
  const { out } = await caskade(['doctor', '--url', `http://127.0.0.1:${cluster.node(1).server.http.port}`])
  expect(out).toMatch(/The Redis address of node 1,.*a different node/)
  expect(out).toMatch(/The HTTP address of node 1,.*a different node/)
})

test.each([
  [0, 'caskade node replace 2 ADDRESS". To go on with fewer nodes, run: caskade node remove 2'],
  [7, 'caskade node give-up 2 3'],
])('with dead nodes and %i partitions without a leader, the advice is %s', (withoutLeader, command) => {
  const nodes = [1, 2, 3].map((node) => ({ node, state: node === 1 ? 'alive' : 'dead' }))
  expect(findingsOf({ nodes, withoutLeader } as ClusterReport, []).cluster[0]!.advice).toContain(command)
})

test.each([
  ['a1 b2 c3', { spareMachines: 1, spareZones: 1 }, []],
  ['a1 b2 c3', { spareNodes: 0, spareMachines: 0, spareZones: 0 }, ['The failure of a single machine']],
  ['a1 a2 b3', { spareMachines: 1, spareZones: 0 }, ['The nodes are in 2 zones.']],
  ['a1 a1 a2', { spareMachines: 0, spareZones: 0 }, ['The nodes are on 2 machines.']],
  ['a1 a1 a1', { replicas: 1, spareNodes: 0 }, []],
  ['a1 a2 a3', { replicas: 1, spareNodes: 0 }, ['one replica']],
  ['a1 b2 c3', { replicas: 5, spareMachines: 1, spareZones: 1 }, ['only 3 nodes']],
  ['a1 a1 a1 a2 a3', { replicas: 5, spareMachines: 0, spareZones: 0 }, ['The failure of a single machine']],
])('the layout %s with %o gets the warnings %o', (layout, overrides, warnings) => {
  const nodes = layout.split(' ').map(([zone, machine], i) => ({ node: i + 1, state: 'alive', zone, machine }))
  const report = { nodes, withoutLeader: 0, withFewerCopies: 0, spareNodes: 1, ...overrides } as ClusterReport
  const texts = findingsOf(report, []).cluster.map(({ text }) => text)
  expect(texts).toEqual(warnings.map((text) => expect.stringContaining(text)))
})

test('a time that stands still is named', () => {
  const nodes = [{}, { storedTimeAheadMs: 0 }, { storedTimeAheadMs: 20_000 }, { storedTimeAheadMs: 40_000 }]
  const report = { nodes: nodes.map((each, i) => ({ node: i + 1, state: 'alive', ...each })) } as ClusterReport
  expect(findingsOf(report, []).clocks).toMatchObject([
    { level: 'warning', text: expect.stringMatching(/^The time of nodes 3 and 4 stands still for up to 40 s/) },
  ])
})

test('wrong addresses and a wrong clock are found', async () => {
  const other = await testNode()
  const { url } = await testNode({
    advertiseHttp: '127.0.0.1:1',
    advertiseClusterClient: `127.0.0.1:${other.node.http.port}`,
    clock: () => Date.now() - 3_630_000,
  })
  const { code, out } = await caskade(['doctor', '--url', url, '-o', 'json'])
  expect(JSON.parse(out).findings.slice(0, 3)).toMatchObject([
    { text: expect.stringMatching(/cluster client address.*a different node or program/) },
    { text: expect.stringMatching(/127.0.0.1:1,.*ECONNREFUSED/), advice: expect.stringContaining('--advertise-http') },
    { topic: 'clocks', level: 'problem', text: expect.stringContaining('behind') },
  ])
  expect(code).toBe(1)
})

test('a node tries the addresses of the others', async () => {
  const { node } = await testNode({ peerPort: 0 })
  const members = [1, node.peers!.port, 1].map((port, i) => ({ number: i + 1, address: `127.0.0.1:${port}` }))
  const view = { overview: { self: 1, members } } as unknown as ClusterView
  const connections = { open: 3, refused: 0, closed: 0, share: shareOf({ limit: 1024, open: 43 }, 3) }
  const found = await checkup(node.config, node.store, view, connections)
  expect(found).toMatchObject({ openFilesMax: 1024, connections: { open: 3, max: 696, ownFiles: 40 } })
  expect(found.unreached).toEqual([{ node: 3, reason: 'ECONNREFUSED' }])
})

const healthy: Checkup = {
  node: 1,
  unreached: [],
  directory: '/data',
  dataBytes: 0,
  freeBytes: 2 ** 31,
  fileSystem: 'other',
  maxClients: 10_000,
  cores: 1,
  memoryBytes: 1000,
  usedMemoryBytes: 500,
}

test.each<[Partial<Checkup>, RegExp]>([
  [{}, /^$/],
  [{ unreached: [{ node: 1, reason: 'ENOTFOUND' }] }, /^problem.*at a:1 .*ENOTFOUND/],
  [{ writeFailure: 'ENOSPC' }, /^problem.*cannot write/],
  [{ dataBytes: 2 ** 29, freeBytes: 2 ** 29 }, /^warning.*512 MiB free/],
  [{ dataBytes: 2 ** 29, freeBytes: 2 ** 30 }, /^$/],
  [{ dataBytes: 10 << 20, freeBytes: 147 << 20 }, /^warning.*147 MiB free/],
  [{ dataBytes: 10 << 20, freeBytes: 148 << 20 }, /^$/],
  [{ dataBytes: 2 ** 34 }, /^warning.* free/],
  [{ fileSystem: 'memory' }, /^warning.*in memory/],
  [{ syncMs: 250 }, /^warning.*250 ms/],
  [{ openFilesMax: 1024 }, /^warning.*1,024 open files/],
  [{ openFilesMax: 11_000, connections: { open: 9, max: 10_000, ownFiles: 424 } }, /^$/],
  [{ openFilesMax: 11_000, connections: { open: 9, max: 9999, ownFiles: 425 } }, /^warning.*11,000 open files/],
  [
    { openFilesMax: 1024, connections: { open: 700, max: 700, ownFiles: 36 } },
    /^problem.*refuses new clients: with 700 /,
  ],
  [{ cores: 0 }, /^warning.*cores/],
  [{ usedMemoryBytes: 900 }, /^warning.*of memory/],
])('a checkup with %j gives %s', (found, expected) => {
  const report = { nodes: [{ node: 1, state: 'alive', machine: 'a', peers: 'a:1' }] } as ClusterReport
  const findings = findingsOf(report, [{ member: report.nodes[0]!, failures: {}, checkup: { ...healthy, ...found } }])
  expect(
    Object.values(findings)
      .flat()
      .map(({ level, text }) => `${level} ${text}`)
      .join(),
  ).toMatch(expected)
})
