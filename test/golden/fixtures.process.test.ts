import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { highestProtocol, lowestProtocol } from '@caskade/cluster/internal'
import { EtcdProcess, hasEtcd, PeerTransport } from '@caskade/cluster/testing'
import { type EncryptionOptions, newEncryptionKey } from '@caskade/engine'
import { type Node, startNode } from '@caskade/server'
import { caskadePath } from '@caskade/server/processes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { balance, missedRecords, type Ports, readBalance, readContent } from './fixture-content.js'
import { configsOf, etcdHost, type Fixture, fixtures, releasedProtocolOf, unpack } from './fixture-nodes.js'

const pollOptions = { timeout: 60_000, interval: 100 }

type Case = Fixture & { title: string; encryption?: EncryptionOptions }

const cases: Case[] = fixtures
  .filter(({ hasNestedBuckets, state }) => !hasNestedBuckets && state !== 'future-fence' && state !== 'moving')
  .map((fixture) => ({ ...fixture, title: fixture.name }))
const killedCluster = fixtures.find(({ name }) => name === '8381557-cluster-killed')!
cases.push({
  ...killedCluster,
  title: 'a cluster that is encrypted in place',
  encryption: { keys: [newEncryptionKey()] },
})

const portsOf = ({ resp, http }: Node): Ports => ({ resp: resp.port, http: http.port })

/** In a cluster with replicas, the last node starts only after the others have opened without it. */
async function withNodes(fixture: Case, directory: string, work: (ports: Ports[]) => Promise<void>): Promise<void> {
  const configs = (await configsOf(fixture, directory)).map((config) => ({ encryption: fixture.encryption, ...config }))
  const late = configs.splice(fixture.nodes > 2 ? -1 : fixture.nodes)
  const nodes = await Promise.all(configs.map((config) => startNode(config)))
  try {
    // After a kill on another machine, partitions assume a power loss and wait for all replicas. A damaged one has no vote.
    if (late.length > 0 && fixture.end === 'stopped' && fixture.state !== 'damaged')
      await vi.waitFor(async () => expect(await readBalance(portsOf(nodes[0]!))).toBe(balance), pollOptions)
    for (const config of late) nodes.push(await startNode(config))
    await work(nodes.map(portsOf))
  } finally {
    await Promise.all(nodes.map((node) => node.close()))
  }
}

const request = ({ http }: Ports, path: string, init?: RequestInit) =>
  fetch(`http://127.0.0.1:${http}/api/v1/${path}`, init)
const upgradeOf = async (ports: Ports) => (await request(ports, 'cluster/upgrade')).json()

test.for(cases)(
  '$title opens with everything that the release has answered, and takes writes',
  async (fixture, { skip }) => {
    if (fixture.state === 'etcd' && !hasEtcd()) skip('it needs etcd and etcdctl')
    using directory = new TemporaryDirectory()
    unpack(fixture, directory.path)
    await using etcd = fixture.state === 'etcd' ? new EtcdProcess('http', etcdHost) : undefined
    await etcd?.restore(join(directory.path, 'etcd.db'))
    if (fixture.encryption !== undefined) {
      const rewrite = [
        'key',
        'rewrite',
        directory.path,
        '--encryption-key-command',
        `echo ${fixture.encryption.keys[0]}`,
      ]
      await promisify(execFile)(process.execPath, [caskadePath, ...rewrite])
    }
    const answers = readFileSync(join(directory.path, 'answers.ndjson'), 'utf8').trimEnd().split('\n')
    // Later releases may add members to an answer.
    const findsEverything = async (ports: Ports) => {
      const parse = (line: string): unknown => JSON.parse(line)
      expect((await readContent(fixture, ports)).map(parse)).toMatchObject(answers.map(parse))
      expect(await readBalance(ports)).toBe(balance)
    }
    const isCluster = fixture.nodes > 1

    await withNodes(fixture, directory.path, async ([first, ...others]) => {
      // Each node has started, and takes part.
      if (isCluster)
        await vi.waitFor(async () => {
          expect(await upgradeOf(first!)).toMatchObject({
            protocol: lowestProtocol,
            nodes: Array(fixture.nodes).fill({ highest: highestProtocol }),
          })
          expect(await (await request(first!, 'cluster')).json()).toMatchObject({
            withoutLeader: 0,
            withFewerCopies: 0,
          })
        }, pollOptions)
      await findsEverything(others.at(-1) ?? first!)
      const body = JSON.stringify({ value: 'new' })
      const headers = { 'content-type': 'application/json' }
      expect((await request(first!, 'kv/new', { method: 'PUT', headers, body })).status).toBe(200)
      expect((await request(first!, 'cluster/upgrade/finish', { method: 'POST' })).status).toBe(200)
    })
    // The archives of earlier releases have the formats of the latest one by now.
    if (releasedProtocolOf(fixture) < lowestProtocol) return

    await withNodes(fixture, directory.path, async ([first]) => {
      expect(await (await request(first!, 'kv/new')).json()).toMatchObject({ value: 'new' })
      expect((await request(first!, 'kv/new', { method: 'DELETE' })).status).toBe(200)
      await findsEverything(first!)
      if (isCluster) expect(await upgradeOf(first!)).toMatchObject({ protocol: highestProtocol, done: true })
    })
  },
)

test.each(fixtures.filter(({ hasOutages }) => hasOutages))(
  '$name keeps its outage and its maintenance',
  async (fixture) => {
    using directory = new TemporaryDirectory()
    unpack(fixture, directory.path)
    const living = (await configsOf(fixture, directory.path)).slice(0, -1)
    const nodes = await Promise.all(living.map((config) => startNode(config)))
    try {
      const { members } = nodes[0]!.partitions!.node.topology!
      const out = members.filter(({ state }) => state === 'out')
      expect(out).toMatchObject([{ host: 'machine-4', outages: { times: 1, partitions: 12, maintenanceUntilMs: 0 } }])
      const days = [out[0]!.outages!.lastAtMs, members[0]!.outages!.maintenanceUntilMs]
      expect(days.map((ms) => new Date(ms).toISOString().slice(0, 10))).toEqual(['2024-01-01', '2024-01-08'])
    } finally {
      await Promise.all(nodes.map((node) => node.close()))
    }
  },
)

test.each(fixtures.filter(({ hasBacklog }) => hasBacklog))('$name catches its last node up', async (fixture) => {
  using directory = new TemporaryDirectory()
  unpack(fixture, directory.path)
  const snapshots = vi.spyOn(PeerTransport.prototype, 'sendBulk')
  onTestFinished(() => snapshots.mockRestore())
  const nodes = await Promise.all((await configsOf(fixture, directory.path)).map((config) => startNode(config)))
  try {
    const isMissing = ([key, value]: [string, string]) =>
      Buffer.from(nodes[2]!.store.getEntry(Buffer.from(key))?.value ?? []).toString() !== value
    await expect.poll(() => missedRecords.filter(isMissing).length, pollOptions).toBe(0)
    // On another machine, killed nodes assume a power loss, after which they may need snapshots.
    if (fixture.end === 'stopped') expect(snapshots.mock.calls.length).toBe(0)
  } finally {
    await Promise.all(nodes.map((node) => node.close()))
  }
})

test.each(fixtures.filter(({ hasRepairs }) => hasRepairs))(
  '$name keeps its replicas and zones, and ends its repairs',
  async (fixture) => {
    using directory = new TemporaryDirectory()
    unpack(fixture, directory.path)
    // The replication factor must come from the stored topology.
    const configs = (await configsOf(fixture, directory.path)).map((config) => ({ ...config, replicas: undefined }))
    const nodes = await Promise.all(configs.slice(0, 4).map((config) => startNode(config)))
    try {
      const { node } = nodes[0]!.partitions!
      const hidden = () => node.replicaStore!.scanMeta('hidden/', undefined, 10).length
      expect(node.topology).toMatchObject({
        settings: { replicas: 5 },
        buckets: [{ n: 5, r: 3, w: 3 }],
      })
      expect(new Set(node.topology!.members.map(({ zone }) => zone))).toEqual(new Set(['zone-1', 'zone-2', 'zone-3']))
      // A hidden value is restored or dropped once all other replicas answer.
      expect(hidden()).toBe(1)
      nodes.push(await startNode(configs[4]!))
      await expect.poll(hidden, pollOptions).toBe(0)
      const status = async () => (await fetch(`http://127.0.0.1:${nodes[0]!.http.port}/api/v1/cluster`)).text()
      await expect.poll(status, pollOptions).toMatch(/node-1\/lost\/records-20240101T/)
    } finally {
      await Promise.all(nodes.map((node) => node.close()))
    }
  },
)
