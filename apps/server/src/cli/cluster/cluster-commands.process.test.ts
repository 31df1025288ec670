import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { openStore } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import { caskade, startCaskade } from '../../testing/caskade-process.js'
import { createTestCluster } from '../../testing/test-cluster.js'
import { rawExchange, temporaryDirectory, testNode } from '../../testing/test-node.js'
import { DemoCluster } from '../server/demo-cluster.js'

/** Repeats the command until its output matches. Only the test's timeout limits the wait. */
async function until(pattern: RegExp, ...args: string[]): Promise<string> {
  for (;;) {
    const { out } = await caskade(args)
    if (pattern.test(out)) return out
    await sleep(50)
  }
}

test('a node alone explains its records, and reports a cluster of one', async () => {
  const { url } = await testNode()
  await caskade(['put', 'a/b', 'hello', '--url', url])
  const found = await caskade(['explain', 'a/b', '--url', url])
  expect(found.out).toMatch(/^Node 1 leads partition 0 and serves the key: the record has version 1, written 20/)
  expect((await caskade(['explain', 'none', '--url', url])).out).toContain('there is no record with this key')
  const { ready, cluster } = JSON.parse((await caskade(['status', '-o', 'json', '--url', url])).out)
  expect([ready, cluster.nodes]).toEqual([true, [expect.objectContaining({ node: 1, state: 'alive' })]])
})

test('status and explain show all nodes, from any of them', async () => {
  const first = await testNode({ peerPort: 0, machine: 'a' })
  const join = [`127.0.0.1:${first.node.peers!.port}`]
  const second = await testNode({ peerPort: 0, machine: 'b', join })
  await until(/ready/, 'status', '--url', second.url)
  const address = (port: number) => `127\\.0\\.0\\.1:${port} +`
  const row = ({ node }: typeof first) => `alive +${address(node.resp.port)}${address(node.http.port)}`
  await until(
    new RegExp(`\n1 +${row(first)}.*\n2 +${row(second)}[\\s\\S]*Node 2, which`),
    'status',
    '--url',
    second.url,
  )
  expect(await rawExchange(second.node.resp.port, 'SET greeting hello\r\nQUIT\r\n')).toBe('+OK\r\n+OK\r\n')
  await until(/the record has version \d+, written 20[\s\S]*leads +\d+ +20/, 'explain', 'greeting', '--url', second.url)
  const keyspace = () => rawExchange(second.node.resp.port, 'INFO keyspace\r\nQUIT\r\n')
  await expect.poll(keyspace, { timeout: 30_000 }).toContain('db0:keys=1,')
  const metrics = await (await fetch(`${second.url}/metrics`)).text()
  expect(metrics).toContain('caskade_cluster_nodes_alive 2\n')

  const watching = startCaskade(['status', '--watch', '--url', first.url])
  const lines: string[] = []
  watching.child.stdout!.on('data', (chunk: Buffer) => lines.push(chunk.toString()))
  await once(watching.child.stdout!, 'data')
  await second.node.close()
  while (!lines.join('').includes('Node 2 is dead.')) await once(watching.child.stdout!, 'data')
  await until(/\n2 +dead since [\d:]+ +127/, 'status', '--url', first.url)
})

test('a node with records of its own cannot join a cluster, and says so in one line', async () => {
  const { node } = await testNode({ peerPort: 0 })
  const directory = await temporaryDirectory()
  const store = await openStore(directory)
  store.putSync(Buffer.from('key'), Buffer.from('value'))
  await store.close()
  const ports = ['resp', 'http', 'peer'].flatMap((name) => [`--${name}-port`, '0'])
  const join = `127.0.0.1:${node.peers!.port}`
  const { err } = await caskade(['server', '--data-dir', directory, '--log-level', 'error', '--join', join, ...ports])
  expect(err).toMatch(/^caskade: .* give it an empty data directory\n$/)
})

test('an import and an export reach all partitions of a cluster', async () => {
  const cluster = await createTestCluster()
  onTestFinished(() => cluster.close())
  const url = `http://127.0.0.1:${cluster.nodes[2]!.http.port}`
  const lines = Array.from({ length: 3000 }, (_, i) => `{"key": "k${i}", "value": ${i}}\n`)
  expect((await caskade(['import', '-', '--url', url], { input: lines.join('') })).code).toBe(0)
  expect((await caskade(['export', '--url', url])).out).toBe(lines.sort().join(''))
})

const isRunning = (pid: number) => {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

test.each([
  ['SIGINT', 'strong'],
  ['SIGKILL', 'multi-master'],
] as const)('after %s the demo leaves no process and no file, with a %s default bucket', async (signal, kind) => {
  const directory = await temporaryDirectory()
  const ports = ['--resp-port', '0', '--http-port', '0', '--peer-port', '0']
  const run = startCaskade(['demo', '--nodes', '2', '--default-bucket', kind, ...ports], { env: { TMPDIR: directory } })
  let out = ''
  while (!out.includes('Ctrl-C')) out += (await once(run.child.stdout!, 'data'))[0]
  const pids = Array.from(out.matchAll(/^\d .* (\d+)$/gm), ([, pid]) => Number(pid))
  expect(pids.map(isRunning)).toEqual([true, true])
  const { buckets } = (await (await fetch(`${/Open (\S+)/.exec(out)![1]}/api/v1/buckets`)).json()) as {
    buckets: unknown[]
  }
  expect(buckets).toMatchObject(kind === 'strong' ? [] : [{ prefix: '', kind }])
  run.child.kill(signal)
  if (signal === 'SIGINT') expect((await run.ended).code).toBe(0)
  else while (pids.some(isRunning)) await sleep(20)
  expect(pids.map(isRunning)).toEqual([false, false])
  expect(await readdir(directory)).toEqual([])
})

test('a node of the demo that was killed starts again, with its records', async () => {
  const printed: string[] = []
  const cluster = await DemoCluster.start({
    replicas: 3,
    nodes: 1,
    ports: { resp: 0, http: 0, peer: 0 },
    restartMs: 10,
    print: (line) => printed.push(line),
  })
  onTestFinished(() => cluster.stop())
  await cluster.untilJoined()
  const [node] = cluster.nodes
  const { resp } = node!.ports
  await rawExchange(resp, 'SET greeting hello\r\nQUIT\r\n')
  const { pid } = node!.child.process
  node!.child.process.kill('SIGKILL')
  while (printed.length < 3) await sleep(20)
  expect(printed).toEqual([
    'Node 1 was killed. It starts again in 0 seconds.',
    `Node 1 starts again, as process ${node!.child.process.pid}.`,
    expect.stringMatching(/^This standalone node has all records/),
  ])
  expect(node!.child.process.pid).not.toBe(pid)
  expect(await rawExchange(resp, 'GET greeting\r\nQUIT\r\n')).toContain('hello')
})
