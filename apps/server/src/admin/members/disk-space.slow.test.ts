import { randomBytes } from 'node:crypto'
import { foundTogether } from '@caskade/cluster/internal'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { NodeConfig } from '../../config/node-config.js'
import { caskade } from '../../testing/caskade-process.js'
import { testNode } from '../../testing/test-node.js'
import type { MovesReport, Plan } from './member-schema.js'

const pollOptions = { timeout: 60_000 }
const partitions = 8
const mebibyte = 2 ** 20
const headroomBytes = 100 * mebibyte

/** Starts a node whose disk reports the free space that `leave` sets. */
async function start(machine: string, config: Partial<NodeConfig> = {}) {
  const { node, url } = await testNode({ machine, peerPort: 0, partitions, requestTimeoutMs: 30_000, ...config })
  const member = node.partitions!.node
  const redis = await RespClient.connect(node.resp.port)
  onTestFinished(() => redis.close())
  const ask = async <Body>(method: string, path: string, body?: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/api/v1/${path}`, {
      method,
      ...(body && { headers, body: JSON.stringify(body) }),
    })
    return { status: response.status, ...((await response.json()) as Body) }
  }
  return {
    node,
    member,
    url,
    ask,
    run: (line: string) => caskade([...line.split(' '), '--url', url]),
    leave(bytes: number) {
      vi.spyOn(member, 'diskSpace', 'get').mockReturnValue({
        device: 1,
        freeBytes: headroomBytes + bytes,
        headroomBytes,
      })
    },
    /** Writes 1 MiB that cannot be compressed. */
    async write(prefix: string) {
      for (let i = 0; i < 256; i++) redis.send(encodeCommand(['SET', `${prefix}${i}`, randomBytes(4096)]))
      expect(new Set(await redis.replies(256))).toEqual(new Set(['+OK\r\n']))
    },
  }
}

async function found(count: number, replicas: number) {
  const config = { testCluster: { isFounder: true }, replicas }
  const nodes = await Promise.all(Array.from({ length: count }, (_, i) => start(`machine-${i}`, config)))
  await foundTogether(
    nodes.map(({ member }) => member.founder),
    partitions,
  )
  await expect.poll(() => nodes.every(({ member }) => member.overview?.withoutLeader === 0), pollOptions).toBe(true)
  return nodes
}

const refusalOf = (owner: string) =>
  new RegExp(
    `nothing was changed: the disk of ${owner} needs 10\\d MiB free \\(.* for copies, .*\\), but has 10\\d MiB\\. Enlarge`,
  )
const refused = (owner: string) => ({
  status: 400,
  error: { code: 'CASKADE_BAD_REQUEST', message: expect.stringMatching(refusalOf(owner)) },
})
const failed = (owner: string) => ({ code: 1, err: expect.stringMatching(refusalOf(owner)) })

test('a higher factor is refused if it cannot fit, and its copies pause if a disk fills later', async () => {
  const [a, b] = await found(3, 1)
  await a!.ask('PUT', 'buckets/cart:', { kind: 'multi-master' })
  for (const prefix of ['key', 'cart:a', 'cart:b', 'cart:c']) await a!.write(prefix)
  b!.leave(100_000)
  expect(await a!.run('replicas 3')).toMatchObject(failed('node \\d'))
  expect(await a!.ask('POST', 'cluster/replicas', { replicas: 3 })).toMatchObject(refused(`node ${b!.member.member}`))
  b!.leave(1.2 * mebibyte)
  expect(await a!.run('replicas 3 --dry-run')).toMatchObject({ code: 0 })
  expect(await a!.run('replicas 3 --raise-buckets')).toMatchObject(failed('node \\d'))
  expect(a!.member.settings.replicas).toBe(1)

  b!.leave(-50 * mebibyte)
  await a!.member.change({ type: 'setSettings', settings: { replicas: 3 } }, 10_000)
  const paused = [{ node: b!.member.member, freeBytes: 50 * mebibyte, headroomBytes }]
  await expect
    .poll(async () => (await a!.ask<MovesReport>('GET', 'cluster/moves')).pausedCopies, pollOptions)
    .toEqual(paused)
  const sentence = `Copies to node ${b!.member.member} are paused for lack of disk space: it has 50.0 MiB free, and keeps 100 MiB`
  expect((await a!.run('status')).out).toContain(sentence)
  expect(await a!.run('doctor')).toMatchObject({ code: 1, out: expect.stringContaining(`problem: ${sentence}`) })
  expect(await (await fetch(`${a!.url}/metrics`)).text()).toMatch(/^caskade_cluster_nodes_with_paused_copies\S* 1$/m)
  await a!.write('more')

  // The disk gets space only after the command has seen the pause.
  const asked = vi.spyOn(a!.member.strong!, 'copying')
  const waiting = a!.run('replicas 3 --wait')
  await expect.poll(() => asked.mock.calls.length, pollOptions).toBeGreaterThan(1)
  b!.leave(mebibyte)
  const { code, out, err } = await waiting
  expect([code, err]).toEqual([0, expect.stringContaining(sentence)])
  expect(out).toMatch(/will pause for lack of disk space.*Every partition has a leader and 3 copies/s)
})

test("plans count each bucket's records and n, and only the removal of a dead node may exceed a disk", async () => {
  const [a, b, , d] = await found(4, 3)
  await a!.ask('PUT', 'buckets/one:', { kind: 'multi-master', n: 1 })
  await a!.ask('PUT', 'buckets/three:', { kind: 'multi-master' })
  await a!.write('one:')
  await a!.write('three:')
  const [owner, last] = [`node ${b!.member.member}`, d!.member.member]
  const { bytes } = await a!.ask<Plan>('POST', 'cluster/changes', { drain: [last], dryRun: true })
  // The node has a quarter of one bucket and three quarters of the other. Others may trade places in the first.
  expect(bytes / mebibyte).toSatisfy((share: number) => share > 0.7 && share < 2)

  b!.leave(10_000)
  const { target, buckets } = a!.member.topology!
  expect(await a!.ask('PUT', 'buckets/one:', { n: 3, r: 2, w: 2, ttlSeconds: 5 })).toMatchObject(refused(owner))
  expect(await a!.run('bucket put one: --owners 3 --read-quorum 2 --write-quorum 2')).toMatchObject(failed(owner))
  expect(await a!.ask('POST', 'cluster/changes', { drain: [last] })).toMatchObject(refused(owner))
  expect(await a!.run(`node remove ${last}`)).toMatchObject(failed(owner))
  expect(a!.member.topology).toMatchObject({ target, buckets, prefixes: [{ ttlMs: 0 }, { ttlMs: 0 }] })

  b!.leave(2 * mebibyte)
  expect(await a!.ask('PUT', 'buckets/one:', { n: 3, r: 2, w: 2 })).toMatchObject({ status: 200 })
  await expect.poll(async () => (await a!.ask<MovesReport>('GET', 'cluster/moves')).done, pollOptions).toBe(true)
  b!.leave(10_000)
  await d!.node.close()
  await expect.poll(() => a!.member.strong!.dead, pollOptions).toEqual([last])
  const out = expect.stringContaining(`Copies to ${owner} will pause for lack of disk space`)
  expect(await a!.run(`node remove ${last}`)).toMatchObject({ code: 0, out })
})

test('a new node with too small a disk is refused, and a full node may be joined', async () => {
  const [a, b] = await Promise.all([start('a'), start('b')])
  await a.write('key')
  await a.member.records.flush()
  expect(a.member.diskSpace!.headroomBytes).toBeGreaterThan(a.member.records.marginBytes!)
  a.leave(-50 * mebibyte)
  b.leave(100_000)
  expect(await a.run(`node add ${b.url}`)).toMatchObject(failed('the new node 2'))
  expect(await b.ask('POST', 'cluster/join', { members: [a.member.address] })).toMatchObject(refused('the new node'))
  expect([a.member.isAlone, b.member.isAlone]).toEqual([true, true])
  b.leave(2 * mebibyte)
  expect(await a.run(`node add ${b.url} --wait`)).toMatchObject({ code: 0 })
})
