import { createHash } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listBackup, verifyBackup } from '@caskade/backup'
import type { Client } from '@caskade/client'
import { rounds } from '@caskade/engine/testing'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { startScratchNode } from '../cli/backup/scratch-node.js'
import type { Node } from '../node.js'
import { createTestCluster, type TestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { caskade } from '../testing/caskade-process.js'
import { redisClient } from '../testing/redis-client.js'
import { temporaryDirectory, testNode } from '../testing/test-node.js'

/*
 * Tests backing up and restoring keys with more siblings than `siblingsMax`. Such keys arise only when replicas merge
 * after each has accepted `siblingsMax` values in isolation.
 */

const replicas = rounds(5, 3)
/**
 * A per-replica limit on a key's concurrent values (siblings), chosen so that all replicas together hold more than 255.
 */
const manyMax = Math.ceil(256 / replicas)
const config = { requestTimeoutMs: 60_000 }
const longKey = 'many:'.padEnd(32_000, 'k')
const buckets = {
  'large:': { rule: 'siblings', siblingsMax: 2 },
  'lww:': {},
  'many:': { rule: 'siblings', siblingsMax: manyMax },
}
const keys = ['large:1', 'lww:1', 'many:1', 'many:single', longKey]
let source: TestCluster
let expected: string[][]
let directory: string

const writePerPartition = (server: Node, query: string, operations: readonly object[]) =>
  bucketClient({ server }).ask('POST', `/api/v1/kv/batch/write?atomic=false${query}`, JSON.stringify({ operations }))

async function stateOf({ clusterParts }: Node): Promise<string[][]> {
  const state: string[][] = []
  for (const key of keys.map((each) => Buffer.from(each))) {
    const result = await clusterParts!.multiMaster.read(clusterParts!.localMember.buckets!.multiMasterOf(key)!, key, {
      level: 'all',
    })
    const values = result.status === 'ok' ? result.values : []
    state.push(values.map(({ value, expiresAt }) => `${createHash('sha1').update(value).digest('hex')} ${expiresAt}`))
  }
  return state
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, out, err } = await caskade(args)
  expect(code, out + err).toBe(0)
  return out
}

async function emptyCluster(nodes: number): Promise<TestCluster> {
  const cluster = await createTestCluster({ nodes, partitions: 4, config })
  onTestFinished(() => cluster.close())
  return cluster
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'caskade-siblings-'))
  source = await createTestCluster({ nodes: replicas, replicas, partitions: 4, config })
  const client = bucketClient(source.node(1))
  for (const [prefix, settings] of Object.entries(buckets)) await client.create(prefix, settings)
  await writePerPartition(
    source.node(1).server,
    '',
    ['lww:1', 'many:single', 'strong'].map((key) => ({ key, value: key })),
  )
  for (const node of source.nodes.slice(1)) source.partition(node)
  for (const { server, number } of source.nodes) {
    // Escaped as JSON, these control characters would exceed an import's line length limit.
    const large = { key: 'large:1', value: Buffer.alloc(2 << 20, number).toString('base64'), encoding: 'base64-text' }
    const many = Array.from({ length: manyMax }, (_, i) => ({
      key: 'many:1',
      value: i % 7,
      expiresAt: i % 2 && 4e12 + i,
    }))
    const { text } = await writePerPartition(server, '&w=1', [large, large, ...many, { key: longKey, value: number }])
    expect(text).toContain('"success":true')
  }
  source.heal()
  await source.ready(180_000)
  expected = await vi.waitFor(() => stateOf(source.node(1).server), { timeout: 90_000, interval: 200 })
  expect(expected.map(({ length }) => length)).toEqual([2 * replicas, 1, manyMax * replicas, 1, replicas])
  await client.create('many:', { ttlSeconds: 1000 })
  await succeeds('backup', 'run', join(directory, 'target'), '--once', '--no-encryption', '--url', source.url)
}, 400_000)

afterAll(async () => {
  await source?.close()
  await rm(directory, { recursive: true, force: true })
})

const age = /multi-master keys have all writes up to \S+, \d+ s before the recovery point\n/

test('a continuous backup restores them to fewer nodes, and says how old they are', async () => {
  const target = join(directory, 'target')
  const cluster = await emptyCluster(2)
  expect(await succeeds('restore', target, '--url', cluster.url)).toMatch(age)
  expect(await stateOf(cluster.node(2).server)).toEqual(expected)
  expect(await succeeds('backup', 'list', target)).toMatch(age)
  expect((await caskade(['status', '--url', source.node(2).url])).out).toMatch(age)

  expect((await bucketClient(cluster.node(1)).set('many:1', 'more')).body.error.code).toBe('CASKADE_TOO_MANY_SIBLINGS')
  const { all } = await redisClient(cluster.node(1).server)
  expect(await all('SET large:1 merged', 'GET large:1')).toEqual(['+OK', 'merged'])
})

test('a target is proven only if its buckets were restored and compared', async () => {
  const target = join(directory, 'target')
  const { restored } = await verifyBackup(target, { restore: true })
  expect(restored).toMatchObject({ records: 1, uncheckedBuckets: Object.keys(buckets) })

  // Simulate a fault in the temporary node that verifies a restore: it acknowledges all records, but loses one before
  // they are compared with the backup.
  const startNode: typeof startScratchNode = async (...given) => {
    const node = await startScratchNode(...given)
    const client = node.database as Client
    const send = client.rawCommand.bind(client)
    vi.spyOn(client, 'rawCommand').mockImplementation(async (args, ...rest) => {
      if (args[0] === 'DEL') await send(['DEL', 'many:single'])
      return send(args, ...rest)
    })
    return node
  }
  const { problems } = await verifyBackup(target, { restore: true, startNode })
  expect(problems).toEqual([expect.stringContaining('multi-master records of a test restore differ')])
  expect((await listBackup(target)).provenAt).toBeUndefined()

  expect(await succeeds('backup', 'verify', target, '--restore')).toContain('was restored, with 6 records')
  expect((await listBackup(target)).provenAt).toBeDefined()
})

test('a backup directory restores them', async () => {
  const { path } = JSON.parse(await succeeds('backup', '--url', source.url, '-o', 'json'))
  const dataDir = join(await temporaryDirectory(), 'restored')
  await succeeds('restore', path, '--data-dir', dataDir)
  const { node } = await testNode({ ...config, dataDir, peerPort: 0, partitions: 4 })
  expect(await stateOf(node)).toEqual(expected)
})

test.for(['ndjson', 'csv'])('an export as %s is imported, and replaces what the keys had', async (format) => {
  const file = join(await temporaryDirectory(), `all.${format}`)
  await succeeds('export', file, '--url', source.url)
  const cluster = await emptyCluster(1)
  const client = bucketClient(cluster.node(1))
  for (const [prefix, settings] of Object.entries(buckets)) await client.create(prefix, settings)
  for (const key of keys.slice(0, -1)) await client.set(key, 'old')
  await succeeds('import', file, '--records-only', '--url', cluster.url)
  expect(await stateOf(cluster.node(1).server)).toEqual(expected)
})
