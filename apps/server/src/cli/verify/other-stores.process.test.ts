import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { RespClient } from '@caskade/client/internal'
import { execute } from '@caskade/cluster/internal/checking'
import { EtcdProcess, hasEtcd } from '@caskade/cluster/testing'
import { Random } from '@caskade/loadgen'
import { expect, onTestFinished, test } from 'vitest'
import { RedisProcess, redisMajor } from '../../testing/redis-process.js'
import { HotKeyLoad } from './hot-key-load.js'
import type { CommandResponse, SentCommand } from './key-commands.js'
import type { Target } from './load.js'
import { Pace } from './pace.js'
import { verdictText } from './verdict-text.js'
import { Verification } from './verification.js'

// Runs the consistency checkers of `caskade verify` against Redis and etcd, whose guarantees are known.

const longTimeout = { timeout: 100_000 }

function targetOf(ports: readonly number[]): Target {
  const nodes = ports.map((port) => ({ host: '127.0.0.1', port })).map((resp, number) => ({ number, resp, http: resp }))
  return { nodes: () => nodes, partitions: 8, requestTimeoutMs: 30_000 }
}

/** Starts a proxy to this port that delays all responses by 50 ms, and returns the proxy's port. */
async function farAway(port: number): Promise<number> {
  const server = createServer((near) => {
    const far = near.pipe(connect(port, '127.0.0.1'))
    far.on('data', (bytes) => setTimeout(() => near.write(bytes), 50))
    for (const socket of [near, far]) socket.on('error', () => {})
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

test.skipIf(redisMajor() === 0)(
  'Redis passes, but not if its asynchronous replica is read too (needs redis-server)',
  async () => {
    const [primary, replica] = [await RedisProcess.start(), await RedisProcess.start()]
    onTestFinished(async () => void (await Promise.all([primary.stop(), replica.stop()])))
    await (await RespClient.connect(primary.port)).call('CONFIG', 'SET', 'repl-diskless-sync', 'no')
    const client = await RespClient.connect(replica.port)
    await client.call('REPLICAOF', '127.0.0.1', String(await farAway(primary.port)))
    await expect.poll(() => client.call('INFO', 'replication'), longTimeout).toContain('master_link_status:up')
    const verdictOf = async (...ports: number[]) => {
      const verification = new Verification(targetOf(ports), { seed: ports.length, speed: 20 })
      await expect.poll(() => verification.partitions.availability.all?.requests, longTimeout).toBeGreaterThan(200)
      return verdictText(await verification.check().finally(() => verification.close()))
    }
    expect(await verdictOf(primary.port)).toContain('Passed')
    // The counterexample is a write, followed by a read that does not see it.
    expect(await verdictOf(primary.port, replica.port)).toMatch(
      /these results:\n( {10}.*\n){0,2}.*client of node 1: get /,
    )
  },
)

/** Runs a command against etcd. A write reads the key, and then does a compare-and-swap on its revision. */
async function runInEtcd({ url }: EtcdProcess, sent: SentCommand): Promise<CommandResponse> {
  const call = async <Body>(name: string, body: object) => {
    const options = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(1000) }
    const response = await fetch(`${url}/v3/kv/${name}`, options)
    if (!response.ok) throw new Error(await response.text())
    return (await response.json()) as Body
  }
  const key = btoa(sent.key)
  const found = await call<{ kvs?: { value: string; mod_revision: string }[] }>('range', { key }).catch(() => undefined)
  if (found === undefined) return 'refused'
  const [record] = found.kvs ?? []
  const value = record === undefined ? null : atob(record.value)
  const { next, result } = execute(value, sent.command)
  if (next === value) return { result }
  const compare = [{ key, target: 'MOD', mod_revision: record?.mod_revision ?? '0' }]
  const success = [next === null ? { request_delete_range: { key } } : { request_put: { key, value: btoa(next) } }]
  return call<{ succeeded?: true }>('txn', { compare, success }).then(
    ({ succeeded }) => (succeeded ? { result } : 'refused'),
    () => 'uncertain',
  )
}

test.skipIf(!hasEtcd())('three members of etcd pass, while one is killed (needs etcd)', async () => {
  const members = [new EtcdProcess(), new EtcdProcess(), new EtcdProcess()]
  for (const member of members) onTestFinished(() => member[Symbol.asyncDispose]())
  await Promise.all(members.map((member) => member.start([], members)))
  const [random, pace] = [new Random(1), new Pace(10)]
  let target = targetOf([0, 0, 0])
  let results = 0
  const context = { target: { ...target, nodes: () => target.nodes() }, prefix: '', random, pace, late: [] }
  const load = new HotKeyLoad(context, async (commands, nodes) => {
    const node = random.pick(nodes).number
    const responses = await Promise.all(commands.map((sent) => runInEtcd(members[node]!, sent)))
    results += responses.filter((response) => typeof response === 'object').length
    return { node, responses }
  })
  await expect.poll(() => results, longTimeout).toBeGreaterThan(150)
  await members[2]!.kill()
  target = targetOf([0, 0])
  await expect.poll(() => results, longTimeout).toBeGreaterThan(results + 150)
  pace.stop()
  await load.stop()
  expect((await load.check()).violations).toEqual([])
  expect([...load.observed.undecided]).toEqual([])
})
