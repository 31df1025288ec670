import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { LockedError, openStore } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import type { Node } from '../node.js'
import { createTestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { caskade } from '../testing/caskade-process.js'
import { temporaryDirectory, testNode } from '../testing/test-node.js'
import { destroyBackup, writeBackup } from './backup-directory.js'

const config = { requestTimeoutMs: 30_000 }
const keys = ['key:', 'likes:'].flatMap((prefix) => Array.from({ length: 100 }, (_, i) => `${prefix}${i}`))

async function filledCluster(nodes: number) {
  const cluster = await createTestCluster({ nodes, partitions: 8, config })
  onTestFinished(() => cluster.close())
  const client = bucketClient(cluster.node(1))
  await client.create('likes:')
  await client.create('cart:', { rule: 'siblings', siblingsMax: 4 })
  await client.create('session:', { kind: 'strong', ttlSeconds: 1000 })
  const operations = keys.map((key) => ({ key, value: key }))
  await client.ask('POST', '/api/v1/kv/batch/write?atomic=false', JSON.stringify({ operations }))
  for (const value of ['apple', { pears: 2 }]) await client.set('cart:1', value)
  // Set the default TTL only now, so that the keys above have no expiry.
  await client.create('likes:', { ttlSeconds: 1000 })
  await client.set('likes:short', 1)
  return cluster
}

async function stateOf(server: Node) {
  const client = bucketClient({ server })
  const recordAt = async (key: string) => {
    const { value, expiresAt, siblings } = (await client.get(key)).body
    return { key, value, expiresAt, siblings: siblings?.map((each: { value: unknown }) => each.value) }
  }
  const records = await Promise.all((await client.keys('')).sort().map(recordAt))
  return { records, buckets: (await client.ask('GET', '/api/v1/buckets')).body }
}

async function backUp(...args: string[]): Promise<string> {
  const { code, out, err } = await caskade(['backup', ...args, '-o', 'json'])
  expect([code, err]).toEqual([0, ''])
  return JSON.parse(out).path
}

test('the backup of four nodes has all keys and buckets, and another node joins the restored one', async () => {
  const cluster = await filledCluster(4)
  const expected = await stateOf(cluster.node(1).server)
  expect(expected.records).toHaveLength(keys.length + 2)
  const path = await backUp('nightly', '--url', cluster.node(4).url)
  const dataDir = join(await temporaryDirectory(), 'restored')
  expect((await caskade(['restore', path, '--data-dir', dataDir])).code).toBe(0)
  const other = await temporaryDirectory()
  await cp(join(path, 'BUCKETS'), join(other, 'BUCKETS'))
  await cluster.close()

  const settings = { ...config, peerPort: 0, partitions: 8, drainMs: 0 }
  const first = await testNode({ ...settings, dataDir })
  expect(await stateOf(first.node)).toEqual(expected)
  // A joining node must not load its `BUCKETS` file over the cluster's data.
  await bucketClient({ server: first.node }).del('likes:1')
  expected.records = expected.records.filter(({ key }) => key !== 'likes:1')
  const second = await testNode({ ...settings, dataDir: other, join: [`127.0.0.1:${first.node.peers!.port}`] })
  expect(await readdir(other)).toContain('BUCKETS.unused')
  expect(second.node.refusal).toMatch(/multi-master records are not loaded: .*restart the node/)
  await expect.poll(() => stateOf(first.node), { timeout: 60_000 }).toEqual(expected)
})

test('a member backs up buckets while another is dead, and leaves nothing behind without a quorum', async () => {
  const cluster = await filledCluster(3)
  const expected = await stateOf(cluster.node(1).server)
  await cluster.kill(3)
  await cluster.ready()
  const path = await backUp('--url', cluster.url)
  await cluster.kill(2)
  expect((await caskade(['backup', '--url', cluster.url])).code).not.toBe(0)
  expect(await readdir(join(path, '..'))).toHaveLength(1)
  const dataDir = join(await temporaryDirectory(), 'restored')
  await caskade(['restore', path, '--data-dir', dataDir])
  expect(await stateOf((await testNode({ ...config, dataDir, peerPort: 0, partitions: 8 })).node)).toEqual(expected)
})

test('a node with a lower replication factor restores the buckets with that N, and warns', async () => {
  const cluster = await filledCluster(1)
  const expected = await stateOf(cluster.node(1).server)
  const path = await backUp('--url', cluster.url)
  const directory = await temporaryDirectory()
  const [dataDir, logFile] = [join(directory, 'restored'), join(directory, 'log')]
  await caskade(['restore', path, '--data-dir', dataDir])
  const { node } = await testNode({
    ...config,
    dataDir,
    peerPort: 0,
    partitions: 8,
    replicas: 1,
    logLevel: 'warn',
    logFile,
  })
  const { records, buckets } = await stateOf(node)
  expect(records).toEqual(expected.records)
  const lowered = (bucket: object) => ('n' in bucket ? { ...bucket, n: 1, r: 1, w: 1 } : bucket)
  expect(buckets.buckets).toEqual(expected.buckets.buckets.map(lowered))
  await expect.poll(() => readFile(logFile, 'utf8')).toMatch(/"restored-bucket-lowered","prefix":"cart:","n":3/)
})

test('buckets are loaded once, also after a start that could not or did not complete that', async () => {
  const cluster = await filledCluster(1)
  const expected = await stateOf(cluster.node(1).server)
  const path = await backUp('--url', cluster.url)
  const dataDir = join(await temporaryDirectory(), 'restored')
  await caskade(['restore', path, '--data-dir', dataDir])
  const started = async (use: (node: Node) => Promise<unknown>, more: object = { peerPort: 0 }) => {
    const { node } = await testNode({ ...config, dataDir, partitions: 8, drainMs: 0, ...more })
    await use(node)
    await node.close()
  }
  await started(async (node) => expect((await bucketClient({ server: node }).get('likes:1')).status).toBe(503), {})
  expect(await readdir(await backUp('--data-dir', dataDir))).toContain('BUCKETS')
  await started(async (node) => expect(await stateOf(node)).toEqual(expected))
  // Put the file back, to simulate a crash between loading and removing it.
  await cp(join(path, 'BUCKETS'), join(dataDir, 'BUCKETS'))
  await started(async (node) => {
    expect(await stateOf(node)).toEqual(expected)
    await bucketClient({ server: node }).del('likes:1')
  })
  await started(async (node) => expect((await stateOf(node)).records).toHaveLength(expected.records.length - 1))
})

test('buckets that are cut or changed are not restored, and --keep removes them with their backup', async () => {
  const cluster = await filledCluster(1)
  const path = await backUp('--url', cluster.url)
  const [file, directory] = [join(path, 'BUCKETS'), await temporaryDirectory()]
  const intact = await readFile(file)
  const restore = ['restore', path, '--data-dir', directory]
  for (const damaged of [intact.subarray(0, -8), intact.map((byte, i) => (i === intact.length - 20 ? ~byte : byte))]) {
    await writeFile(file, damaged)
    expect(await caskade(restore)).toMatchObject({ code: 4, err: expect.stringContaining(file) })
    expect(await caskade(['check', path])).toMatchObject({ code: 4, out: expect.stringContaining(file) })
    expect(await readdir(directory)).toEqual([])
  }
  // Simulate the leftovers of a killed restore.
  await mkdir(join(directory, 'copying/store'), { recursive: true })
  for (const name of ['UNFINISHED', 'BUCKETS']) await writeFile(join(directory, name), '')
  expect((await caskade([...restore, '--no-buckets'])).code).toBe(0)
  expect(await readdir(directory)).not.toContain('BUCKETS')

  const next = await backUp('--keep', '1', '--url', cluster.url)
  expect((await readdir(join(path, '..'))).map((name) => join(path, '..', name))).toEqual([next])
})

test('while buckets are written, nobody opens or removes the backup; after a failure nothing is left', async () => {
  const directory = await temporaryDirectory()
  const path = join(directory, 'backup')
  async function* blocks() {
    yield Buffer.from('[]')
    await expect(openStore(path, { readOnly: true })).rejects.toThrow('unfinished checkpoint')
    await expect(destroyBackup(path)).rejects.toThrow(LockedError)
  }
  const failing = () => Promise.reject(new Error('no checkpoint'))
  await expect(writeBackup(path, failing, blocks())).rejects.toThrow('no checkpoint')
  expect(await readdir(directory)).toEqual([])
  await writeFile(join(directory, 'precious'), '')
  await expect(writeBackup(directory, failing, blocks())).rejects.toThrow('it contains precious')
})

test.for([
  { nodes: 4, bucket: false, code: 1, text: /only \d of the 8 partitions/ },
  { nodes: 1, bucket: true, code: 1, text: /the multi-master bucket likes: is left out/ },
  { nodes: 3, bucket: false, code: 0, text: /^warning: .*may have later writes/ },
])('`backup --data-dir` of one of $nodes members ends with $code', async ({ nodes, bucket, code, text }) => {
  const cluster = await createTestCluster({ nodes, partitions: 8, config })
  onTestFinished(() => cluster.close())
  if (bucket) await bucketClient(cluster.node(1)).create('likes:')
  const { server } = cluster.node(1)
  await server.halt()
  const backups = await temporaryDirectory()
  const args = ['backup', '--data-dir', server.config.dataDir, '--backup-dir', backups]
  expect(await caskade(args)).toMatchObject({ code, err: expect.stringMatching(text) })
  expect(await readdir(backups)).toHaveLength(1 - code)
  expect(await caskade([...args, '--partial'])).toMatchObject({ code: 0, err: expect.stringMatching(text) })
})
