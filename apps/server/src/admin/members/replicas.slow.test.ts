import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { foundTogether } from '@caskade/cluster/internal'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { progressText } from '../../cli/cluster/wait-for-moves.js'
import type { NodeConfig } from '../../config/node-config.js'
import type { Node } from '../../node.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'
import type { MovesReport } from './member-schema.js'

const pollOptions = { timeout: 60_000 }
const partitions = 8

async function start(machine: string, config: Partial<NodeConfig> = {}) {
  const { node, url } = await testNode({ machine, peerPort: 0, partitions, requestTimeoutMs: 30_000, ...config })
  const redis = await RespClient.connect(node.resp.port)
  onTestFinished(() => redis.close())
  const run = (line: string, options?: Parameters<typeof caskade>[1]) =>
    caskade([...line.split(' '), '--url', url], options)
  return {
    node,
    url,
    redis,
    run,
    async ok(line: string) {
      const { code, out, err } = await run(line)
      expect(code, err).toBe(0)
      return out
    },
    async post(body: object) {
      const headers = { 'content-type': 'application/json' }
      const response = await fetch(`${url}/api/v1/cluster/replicas`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
      return { status: response.status, ...((await response.json()) as object) }
    },
  }
}

async function found(count: number, config: Partial<NodeConfig> = {}) {
  const nodes = await Promise.all(
    Array.from({ length: count }, (_, i) => start(`machine-${i}`, { testCluster: { isFounder: true }, ...config })),
  )
  await foundTogether(
    nodes.map(({ node }) => node.partitions!.node.founder),
    partitions,
  )
  await expect
    .poll(() => nodes.map(({ node }) => node.partitions!.node.overview?.withoutLeader), pollOptions)
    .toEqual(nodes.map(() => 0))
  return nodes
}

const factorOf = (node: Node) => node.partitions!.node.settings.replicas
const refusal = (text: string) => ({ status: 400, error: { message: expect.stringContaining(text) } })

test('a standalone node shows its flag, and gives it to the cluster that it begins', async () => {
  const logFile = join(await temporaryDirectory(), 'log')
  const [a, b] = await Promise.all([
    start('a', { replicas: 1 }),
    start('b', { replicas: 5, logLevel: 'warn', logFile }),
  ])
  expect(await a.ok('replicas')).toMatch(/^The replication factor is 1.\nThis node is standalone/)
  expect(await a.post({ replicas: 3 })).toMatchObject(refusal('restart it with --replicas 3'))
  expect(await a.ok(`node add ${b.url} --dry-run`)).toContain('one copy: there is no redundancy')
  await a.ok(`node add ${b.url} --wait`)
  expect(JSON.parse(await b.ok('replicas -o json'))).toMatchObject({ replicas: 1, copies: 1 })
  await expect
    .poll(() => readFile(logFile, 'utf8'))
    .toContain('--replicas 5 is ignored: the cluster has the replication factor 1')

  await a.ok('bucket put cart: --kind multi-master')
  expect(JSON.parse(await a.ok('bucket list -o json')).buckets).toMatchObject([{ n: 1, r: 1, w: 1 }])
  expect(await a.ok('replicas 5 --wait')).toContain('Only 2 nodes can hold partitions: add 3 more for 5 copies.')
  await a.node.close()
  expect(factorOf((await start('a', { dataDir: a.node.config.dataDir, replicas: 1 })).node)).toBe(5)
})

test('other factors are refused with the reason', async () => {
  await expect(start('a', { replicas: 2 })).rejects.toThrow('2 replicas tolerate no more failures than 1')
  const a = await start('a')
  expect(await a.run('replicas 4')).toMatchObject({ code: 2, err: expect.stringContaining('no more failures than 3') })
  expect(await a.run('replicas many')).toMatchObject({ code: 2, err: expect.stringContaining('must be a number') })
  const size = (flags: string) => caskade(`size --keys 1000 --ops 1000 ${flags}`.split(' '))
  expect(await size('--replicas 4')).toMatchObject({ code: 2, err: expect.stringContaining('no more failures than 3') })
  expect(await size('--replicas 5 --machine-count 4')).toMatchObject({
    code: 2,
    err: expect.stringContaining('replicas need at least'),
  })
  await expect(createTestCluster({ replicas: 2 })).rejects.toThrow(RangeError)
  expect(await a.post({ replicas: 7 })).toMatchObject(refusal('at most five voters'))
  expect(await a.post({ replicas: 0 })).toMatchObject(refusal('must be 1, 3 or 5, got 0'))
})

test('the progress of lowering counts the surplus copies', async () => {
  const a = (await found(3))[0]!
  const { node } = a.node.partitions!
  const moves = async () => (await (await fetch(`${a.url}/api/v1/cluster/moves`)).json()) as MovesReport
  const justLowered = { ...node.topology!, settings: { ...node.settings, replicas: 1 } }
  const topology = vi.spyOn(node, 'topology', 'get').mockReturnValue(justLowered)
  expect(progressText(await moves(), 0, 1000)).toBe('Dropping surplus copies of partitions: 16 left.')
  topology.mockRestore()
  await a.ok('replicas 1 --confirm --wait')
  expect(await moves()).toEqual({ done: true, copiesLeft: 0, waitsFor: [], sentBytes: 0 })
})

test('five nodes go from three replicas to five, one and three under writes, and keep every record', async () => {
  const nodes = await found(5, { encryption: { keys: [randomBytes(32)] } })
  const [a, b] = [nodes[0]!, nodes[1]!]
  const keys = 200
  for (const line of ['history on', 'index put by-n n --prefix doc:', 'bucket put cart: --kind multi-master'])
    await a.ok(line)
  for (let i = 0; i < keys; i++)
    for (const prefix of ['key:', 'cart:']) a.redis.send(encodeCommand(['SET', `${prefix}${i}`, `${i}`]))
  await a.redis.replies(2 * keys)
  for (let i = 0; i < 10; i++) await a.ok(`put doc:${i} {"n":${i}} --type json`)

  let [counted, isOver] = [0, false]
  const counting = (async () => {
    for (; !isOver; counted++) {
      expect(await b.redis.call('INCR', `count:${counted % 20}`)).toBe(`:${Math.floor(counted / 20) + 1}\r\n`)
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  })()
  counting.catch(() => {})

  const stored = (count: (node: Node) => number) => nodes.reduce((sum, { node }) => sum + count(node), 0)
  const strongReplicas = () => stored(({ store }) => [...store.borrowRange({ prefix: Buffer.from('key:') })].length)
  const cartReplicas = () =>
    stored(({ partitions: own }) =>
      Array.from({ length: partitions }, (_, i) => own!.node.replicaStore!.scan(i, undefined, keys).length).reduce(
        (x, y) => x + y,
      ),
    )
  const expectReplicas = async (replicas: number, n: number) => {
    await expect.poll(() => [strongReplicas(), cartReplicas()], pollOptions).toEqual([replicas * keys, n * keys])
    for (const prefix of ['key:', 'cart:']) {
      for (let i = 0; i < keys; i++)
        expect(await a.redis.call('GET', `${prefix}${i}`)).toBe(`$${`${i}`.length}\r\n${i}\r\n`)
    }
    expect(await a.ok('query by-n --gte 0 -o ndjson')).toMatch(/^(.*"doc:\d".*\n){10}$/)
    // WAIT would also count the replicas of the multi-master keys that `a.redis` has written.
    const writer = await RespClient.connect(a.node.resp.port)
    onTestFinished(() => writer.close())
    await writer.call('SET', 'waited', '1')
    expect(await writer.call('WAIT', '9', '0')).toBe(`:${replicas - 1}\r\n`)
    expect(await a.ok('check --cluster')).toContain('No damage was found.')
  }

  expect(await a.ok('replicas 5 --dry-run')).toMatch(/from 3 to 5.\nThe change needs 16 new copies.*"cart:" keeps n=3/s)
  expect(factorOf(a.node)).toBe(3)
  expect((await a.run('bucket put big: --kind multi-master --owners 5')).err).toContain('must be at most 3')
  await a.ok('replicas 5 --wait')
  await expectReplicas(5, 3)

  expect(JSON.parse(await a.ok('bucket put big: --kind multi-master -o json'))).toMatchObject({ n: 5, r: 3, w: 3 })
  expect((await a.run('replicas 3 --confirm')).err).toContain('the bucket "big:" has n=5')
  await a.ok('bucket del big:')
  await a.ok('bucket put cart: --owners 1 --read-quorum 1 --write-quorum 1')
  await a.ok('replicas --wait')
  expect(await a.run('replicas 1')).toMatchObject({ code: 2, err: expect.stringContaining('--confirm') })
  expect(await a.run('replicas 1', { isTerminal: true, answer: 'n' })).toMatchObject({ code: 1 })
  expect(await a.post({ replicas: 1 })).toMatchObject(refusal('"confirm": true'))
  expect(factorOf(a.node)).toBe(5)
  const lowered = await a.run('replicas 1 --wait', { isTerminal: true, answer: 'y' })
  // The remaining replica has the strong records, but need not be the one that has the bucket.
  const copies =
    /to 1.\n(The change needs no new copies of partitions|The multi-master records of \d partition replicas must also be copied, to .*\nAll copies together take about .*).\nAfterwards/
  expect(lowered).toMatchObject({ code: 0, out: expect.stringMatching(copies) })
  await expectReplicas(1, 1)

  await a.ok('replicas 3 --wait')
  await expectReplicas(3, 1)
  isOver = true
  await counting
  const changes = await a.ok(`watch --since 1h --prefix count: --limit ${counted} -o ndjson`)
  expect(changes.trim().split('\n')).toHaveLength(counted)

  await nodes[4]!.node.halt()
  await expect.poll(() => a.post({ replicas: 1, dryRun: true }), pollOptions).toMatchObject(refusal('node 5 is dead'))
})
