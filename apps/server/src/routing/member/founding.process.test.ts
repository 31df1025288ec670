import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { EtcdProcess, hasEtcd } from '@caskade/cluster/testing'
import { expect, test, vi } from 'vitest'
import { clientOf } from '../../testing/api-client.js'
import { startCaskade } from '../../testing/caskade-process.js'
import { fixedNodes, pollOptions, untilHealthy } from '../../testing/fixed-nodes.js'

const three = [0, 1, 2]
const bearer = { authorization: 'Bearer secret' }

async function founded() {
  const nodes = await fixedNodes({ password: 'secret' })
  const settings = { join: three.map(nodes.peer) }
  const running = await Promise.all(three.map((i) => nodes.start(i, settings)))
  await untilHealthy(running[0]!, [1, 2, 3])
  expect(await nodes.run(running[0]!, 'SET lock A')).toBe('+OK')
  return { ...nodes, settings, running }
}

test('new nodes with the same --join wait for each other, say so, and found one cluster', async () => {
  const { start, peer, peerPort, probe, untilProbe, run } = await fixedNodes()
  const join = [`localhost:${peerPort(0)}`, peer(1), peer(2)]
  const starting = [start(0, { join }), start(1, { join: [...join].reverse() })]
  await untilProbe(0, `bootstrap a cluster: ${peer(2)} (connect ECONNREFUSED`)
  expect(await probe(0, '/livez')).toBe('200 {"status":"alive"}')
  expect(await probe(0)).toMatch(/^503 /)
  expect(await probe(0, '/api/v1/kv/lock')).toMatch(/^503 .*CASKADE_UNAVAILABLE/)
  const nodes = await Promise.all([...starting, start(2, { join })])
  for (const node of nodes) await untilHealthy(node, [1, 2, 3])
  for (const [i, node] of nodes.entries()) expect(await run(node, 'INCR count')).toBe(`:${i + 1}`)
  await untilHealthy(await start(3, { join }), [1, 2, 3, 4])
})

test('new nodes found a cluster only with the same --replicas, and the default equals 3', async () => {
  const { start, peer, untilProbe } = await fixedNodes()
  const join = [peer(0), peer(1)]
  const stopping = new AbortController()
  const [first, other] = [start(0, { join, replicas: 5 }), start(1, { join, signal: stopping.signal })]
  await untilProbe(0, '--replicas and release, but')
  stopping.abort()
  await expect(other).rejects.toThrow('aborted')
  const withFive = await Promise.all([first, start(1, { join, replicas: 5 })])
  const others = [peer(2), peer(3)]
  const withThree = await Promise.all([start(2, { join: others, replicas: 3 }), start(3, { join: others })])
  expect([...withFive, ...withThree].map(({ partitions }) => partitions!.node.settings.replicas)).toEqual([5, 5, 3, 3])
})

test('an emptied node founds nothing while the others are down, and then takes the place of its former self', async () => {
  const { start, empty, untilProbe, run, settings, running } = await founded()
  const former = running[0]!.partitions!.node.member
  await Promise.all(running.map((node) => node.closeWithCluster()))
  empty(0)
  const starting = start(0, settings)
  await untilProbe(0, 'it is waiting for these addresses of --join to answer')
  await start(1, settings)
  await untilProbe(0, `it is waiting to replace node ${former}`)
  await start(2, settings)
  const again = await starting
  expect(await run(again, 'SET lock B NX GET')).toBe('A')
  await untilHealthy(
    again,
    [1, 2, 3, 4].filter((number) => number !== former),
  )
})

test('new nodes at all addresses of --join found no second cluster after its first nodes were removed', async () => {
  const { start, peer, empty, run } = await fixedNodes({ password: 'secret' })
  const settings = { join: [peer(0), peer(1)] }
  const first = await Promise.all([0, 1].map((i) => start(i, settings)))
  expect(await run(first[0]!, 'SET lock A')).toBe('+OK')
  const third = await start(2, settings)
  await untilHealthy(third, [1, 2, 3])
  const fourth = await start(3, settings)
  await untilHealthy(fourth, [1, 2, 3, 4])
  expect((await clientOf(third).ask('POST', '/api/v1/cluster/changes', '{"remove":[1,2]}', bearer)).status).toBe(200)
  await untilHealthy(third, [3, 4])
  await Promise.all(first.map((node) => node.close()))
  for (const i of [0, 1]) empty(i)
  for (const node of await Promise.all([0, 1].map((i) => start(i, settings))))
    expect(await run(node, 'SET lock B NX GET')).toBe('A')
})

test('a directory with records and no identity is refused with what to do, also while no member answers', async () => {
  const { start, peer, run, dataDir } = await fixedNodes()
  const standalone = await start(0)
  await run(standalone, 'SET a 1')
  await standalone.close()
  await expect(start(0, { join: three.map(peer) })).rejects.toThrow(/restored backup.*once without --join/)
  expect(existsSync(join(dataDir(0), 'cluster'))).toBe(false)
  expect(await run(await start(0), 'GET a')).toBe('1')
})

test('members find each other at new addresses, and at those of each other', async () => {
  const { start, peer, peerPort, run, running } = await founded()
  let nodes = running
  for (const portIndexes of [
    [3, 4, 5],
    [4, 5, 3],
  ]) {
    await Promise.all(nodes.map((node) => node.closeWithCluster()))
    nodes = await Promise.all(
      portIndexes.map((portIndex, i) => start(i, { peerPort: peerPort(portIndex), join: portIndexes.map(peer) })),
    )
    for (const node of nodes) expect(await run(node, 'GET lock')).toBe('A')
    const addresses = () =>
      nodes.map(({ partitions }) => nodes[0]!.partitions!.node.topology!.members[partitions!.node.member - 1]!.address)
    await vi.waitFor(() => expect(addresses()).toEqual(portIndexes.map(peer)), pollOptions)
    expect(nodes.map(({ refusal }) => refusal)).toEqual([undefined, undefined, undefined])
  }
})

test('a member that has run without a majority finds one that starts elsewhere and knows no address', async () => {
  const { start, peer, peerPort, untilProbe, run, running } = await founded()
  await Promise.all(running.map((node) => node.closeWithCluster()))
  const first = await start(0, { peerPort: peerPort(3), join: [peer(4)] })
  await untilProbe(0, 'no leader')
  await start(1, { peerPort: peerPort(4) })
  expect(await run(first, 'GET lock')).toBe('A')
})

test('a node that waits for its cluster ends on SIGTERM', async () => {
  const { dataDir, peer, url, untilProbe } = await fixedNodes()
  const ports = ['--resp-port', '0', '--peer-port', '0', '--http-port', new URL(url(0)).port]
  const { child, ended } = startCaskade(['server', '--data-dir', dataDir(0), ...ports, '--join', peer(1)])
  await untilProbe(0, peer(1))
  child.kill('SIGTERM')
  expect(await ended).toMatchObject({ code: 0, out: 'Stopped.\n' })
})

test('the nodes of one command found a cluster if --join names them', async () => {
  const { dataDir, peer, peerPort, url, untilProbe } = await fixedNodes()
  const ports = ['--resp-port', '0', '--peer-port', `${peerPort(0)}`, '--http-port', new URL(url(0)).port]
  const args = ['server', '--data-dir', dataDir(0), ...ports, '--nodes', '2', '--join', `${peer(0)},${peer(3)}`]
  const { child, ended } = startCaskade(args, { env: { CASKADE_TEST_PARTITIONS: '16' } })
  await untilProbe(0, '"status":"ready"')
  child.kill('SIGTERM')
  await ended
})

test.skipIf(!hasEtcd())('nodes found a cluster that keeps its topology in etcd', async () => {
  await using etcd = await new EtcdProcess().start()
  const { start, peer, run } = await fixedNodes({ etcd: { endpoints: [etcd.url], prefix: '/founded' } })
  const nodes = await Promise.all(three.map((i) => start(i, { join: three.map(peer) })))
  await untilHealthy(nodes[0]!, [1, 2, 3])
  await nodes[0]!.close()
  expect(await run(nodes[1]!, 'MSET a 1 b 2 c 3 d 4')).toBe('+OK')
  expect(await etcd.etcdctl('get', '--prefix', '--keys-only', '/founded')).toContain('/founded/')
})
