import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'

const cluster = await createTestCluster({
  nodes: 3,
  partitions: 8,
  config: { password: 'secret', requestTimeoutMs: 30_000 },
})
afterAll(() => cluster.close())
const run = (...args: string[]) => caskade([...args, '--url', cluster.url, '--password', 'secret'])
const verify = (...args: string[]) => run('verify', '--seconds', '1', '--request-timeout-ms', '30000', ...args)
const keys = async () => (await run('scan', '--keys-only', '-o', 'ndjson')).out

test('verify checks both kinds of bucket, runs the --chaos command, and leaves only what was there', async () => {
  await run('put', 'mine', 'stays')
  const file = join(cluster.directory, 'fault')
  const { code, out, err } = await verify('-o', 'json', '--chaos', `echo $NODE_NUMBER $NODE_HOST $NODE_PID > '${file}'`)
  expect(code, out + err).toBe(0)
  expect(JSON.parse(out)).toMatchObject({ outcome: 'passed', faults: 1, checks: { length: 5 } })
  expect(readFileSync(file, 'utf8')).toMatch(new RegExp(`^[123] 127.0.0.1 ${process.pid}\n$`))
  expect(await keys()).toBe('{"key": "mine"}\n')
  expect(await run('bucket', 'list')).toMatchObject({ code: 0, out: expect.not.stringContaining('caskade-verify') })
})

test.for([1, 3])('verify passes on %i nodes that are multi-master as a whole, and leaves nothing', async (nodes) => {
  const config = { requestTimeoutMs: 30_000 }
  await using other = await createTestCluster({ nodes, partitions: 4, defaultBucket: 'multi-master', config })
  const runThere = (...args: string[]) => caskade([...args, '--url', other.url])
  await runThere('put', 'mine', 'stays')
  const { code, out, err } = await runThere('verify', '--seconds', '1', '--request-timeout-ms', '30000')
  expect(code, out + err).toBe(0)
  expect((await runThere('scan', '--keys-only', '-o', 'ndjson')).out).toBe('{"key": "mine"}\n')
  expect((await runThere('bucket', 'list')).out).not.toContain('caskade-verify')
})

test.for([1, 5])('with the replication factor %i, the multi-master buckets have that N', async (replicas) => {
  await using other = await createTestCluster({
    nodes: Math.max(3, replicas),
    replicas,
    partitions: 4,
    config: { requestTimeoutMs: 30_000 },
  })
  const file = join(other.directory, 'buckets')
  const chaos = `curl -s -o '${file}' ${other.url}/api/v1/buckets`
  const { code, out, err } = await caskade([
    'verify',
    '--seconds',
    '1',
    '--request-timeout-ms',
    '30000',
    '--url',
    other.url,
    '--chaos',
    chaos,
  ])
  expect(code, out + err).toBe(0)
  expect(readFileSync(file, 'utf8')).toContain(replicas === 1 ? '"n":1,"r":1,"w":1' : '"n":5,"r":3,"w":3')
})

test('the strong keys have a bucket of their own', async () => {
  const file = join(cluster.directory, 'buckets')
  const { code, err } = await verify(
    '--no-multi-master',
    '--chaos',
    `curl -s -u :secret -o '${file}' ${cluster.url}/api/v1/buckets`,
  )
  expect(code, err).toBe(0)
  expect(readFileSync(file, 'utf8')).toMatch(/"caskade-verify:\w+:strong\/","kind":"strong"/)
})

test('there is no verdict if the --chaos command fails', async () => {
  const { code, out, err } = await verify('--no-multi-master', '--chaos', 'exit 7')
  expect([code, out]).toEqual([1, ''])
  expect(err).toContain('the --chaos command exited with 7')
  expect(await keys()).not.toContain('caskade-verify')
})
