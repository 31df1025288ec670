import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CaskadeError, newEncryptionKey, openStore, type Store } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { compactStores } from './compact-stores.js'

const times = (count: number, command: (i: number) => string) => Array.from({ length: count }, (_, i) => command(i))
const text = (bytes: number) => randomBytes(bytes).toString('base64')
const tableBytes = (store: Store) =>
  [0, 1, 2, 3, 4, 5, 6].reduce((sum, level) => sum + store.stats().details[`lsm.level${level}.bytes`]!, 0)

test('the members of a cluster free deleted keys and collections by themselves, and overwritten ones on request', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 2, config: { requestTimeoutMs: 60_000 } })
  const client = await redisClient(cluster.node(1).server)
  const stores = cluster.nodes.map(({ server }) => server.store)
  const write = async (commands: string[]) => {
    const mark = text(9)
    await client.all(...commands, `SET {a}mark ${mark}`, `SET {b}mark ${mark}`)
    const marks = () =>
      stores.flatMap((store) => ['a', 'b'].map((tag) => String(store.getSync(Buffer.from(`{${tag}}mark`)))))
    await expect.poll(marks, { timeout: 60_000 }).toEqual(Array(6).fill(mark))
    for (const store of stores) await store.flush()
  }
  await write([
    ...times(100, (i) => `SET key${i} ${text(45_000)}`),
    ...times(100, (i) => `HSET hash ${i} ${text(45_000)}`),
  ])
  expect(Math.min(...stores.map(tableBytes))).toBeGreaterThan(10e6)
  await client.all(...times(100, (i) => `DEL key${i}`), 'DEL hash')
  await expect.poll(() => Math.max(...stores.map(tableBytes)), { timeout: 90_000 }).toBeLessThan(4.5e6)

  await write(times(50, (i) => `SET key${i} ${text(45_000)}`))
  await write(times(50, (i) => `SET key${i} small`))
  const compact = (...more: string[]) => caskade(['compact', '--url', cluster.node(1).url, ...more])
  const one = await compact('--only-node', '2', '-o', 'json')
  expect(one.err).toContain('compacting node 2: 0 %')
  const [report, ...others] = JSON.parse(one.out).nodes
  expect([one.code, report.node, report.state, others]).toEqual([0, 2, 'done', []])
  expect(report.diskBytesBefore - report.diskBytesAfter).toBeGreaterThan(2e6)
  expect(await compact('--only-node', '9')).toMatchObject({
    code: 1,
    out: expect.stringContaining('there is no node 9'),
  })

  await cluster.stop(2)
  const { code, out, err } = await compact()
  expect(out).toMatch(/^node 1: .* before, .* now\nnode 2: .*does not answer.*\nnode 3: .* before, .* now\n$/)
  expect([code, err]).toEqual([1, expect.stringContaining('node 2 could not be compacted')])
  expect(tableBytes(stores[2]!)).toBeLessThan(100_000)
  expect(await caskade(['compact', stores[1]!.directory])).toMatchObject({
    code: 1,
    err: expect.stringContaining('member of a cluster'),
  })
})

test('the store of multi-master buckets is compacted too, while its tombstones stay', async () => {
  await using cluster = await createTestCluster({ nodes: 1, partitions: 2, config: { requestTimeoutMs: 60_000 } })
  const bucket = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"kind":"multi-master"}' }
  expect((await fetch(`${cluster.url}/api/v1/buckets/b:`, bucket)).ok).toBe(true)
  const client = await redisClient(cluster.node(1).server)
  await client.all(...times(50, (i) => `SET b:${i} ${text(45_000)}`))
  await client.all(...times(50, (i) => `DEL b:${i}`))
  const [report] = JSON.parse((await caskade(['compact', '--url', cluster.url, '-o', 'json'])).out).nodes
  expect(report.diskBytesBefore - report.diskBytesAfter).toBeGreaterThan(1.5e6)
})

test('a store that finds the disk full tries once more, after the other store has freed space', async () => {
  await using first = await openStore(await temporaryDirectory())
  await using second = await openStore(await temporaryDirectory())
  const full = new CaskadeError('CASKADE_DISK_FULL', 'the disk is full')
  const firstSpy = vi.spyOn(first, 'compactRange').mockRejectedValueOnce(full)
  const secondSpy = vi.spyOn(second, 'compactRange')
  expect((await compactStores([first, second], () => {})).state).toBe('done')
  expect(firstSpy.mock.invocationCallOrder[1]).toBeGreaterThan(secondSpy.mock.invocationCallOrder[0]!)
  firstSpy.mockRejectedValue(full)
  await expect(compactStores([first, second], () => {})).rejects.toBe(full)
})

test('a standalone node is compacted as node 1', async () => {
  await using cluster = await createTestCluster({ nodes: 1 })
  const { code, out } = await caskade(['compact', '--url', cluster.node(1).url])
  expect([code, out]).toEqual([0, expect.stringMatching(/^node 1: .* before, .* now\n$/)])
})

test.each(['lsm', 'bitcask'] as const)('a directory is compacted once no process has it open: %s', async (kind) => {
  const parent = await temporaryDirectory()
  const [directory, keyFile, secret] = [join(parent, 'data'), join(parent, 'key'), newEncryptionKey()]
  writeFileSync(keyFile, secret, { mode: 0o600 })
  const open = () => openStore(directory, { store: kind, ...(kind === 'lsm' && { encryption: { keys: [secret] } }) })
  const compact = () =>
    caskade(['compact', directory, '-o', 'json', ...(kind === 'lsm' ? ['--encryption-key-file', keyFile] : [])])
  expect(await compact()).toMatchObject({ code: 1, err: expect.stringContaining('there is no store') })
  const store = await open()
  for (let i = 0; i < 50; i++) await store.put(Buffer.from(`key${i}`), randomBytes(10_000))
  await store.flush()
  for (let i = 0; i < 10; i++) await store.delete(Buffer.from(`key${i}`))
  expect((await compact()).code).toBe(5)
  await store.close()
  const report = JSON.parse((await compact()).out)
  expect(report.diskBytesBefore - report.diskBytesAfter).toBeGreaterThan(80_000)
  expect(report.doneBytes).toBeGreaterThan(500_000)
  await using reopened = await open()
  expect([...reopened.scan()]).toHaveLength(40)
})
