import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test } from 'vitest'
import { main } from '../cli/main.js'
import type { NodeConfig } from '../config/node-config.js'
import type { Node } from '../node.js'
import { createTestCluster } from '../test-cluster/index.js'
import { caskade } from '../testing/caskade-process.js'
import { temporaryDirectory, testNode } from '../testing/test-node.js'
import { RecentWarnings } from './live/recent-warnings.js'
import { partitionNotesPath } from './partition-notes-file.js'

const listing = ['EVAL', "return #redis.call('keys', '*')", '0']
const declared = (...keys: string[]) => ['EVAL', "return redis.call('incr', KEYS[1])", `${keys.length}`, ...keys]
const undeclared = (key: string, other: string) => ['EVAL', "return redis.call('incr', ARGV[1])", '1', key, other]

/** Sends the commands on a new connection, and returns the reply to the last one. */
async function send(node: Node, ...commands: string[][]) {
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => client.close())
  let reply = ''
  for (const command of commands) reply = await client.call(...command)
  return reply
}

const at = (node: Node) => ['--url', `http://127.0.0.1:${node.http.port}`]
const programs = async (node: Node) => /^programs +(.*?)\n\n/ms.exec((await caskade(['doctor', ...at(node)])).out)![1]!

async function start(config: Partial<NodeConfig> = {}) {
  const logFile = join(await temporaryDirectory(), 'log')
  const { node, url } = await testNode({
    peerPort: 0,
    partitions: 64,
    requestTimeoutMs: 30_000,
    logLevel: 'warn',
    logFile,
    ...config,
  })
  const logged = async () =>
    (await readFile(logFile, 'utf8')).split('\n').filter((line) => line.includes('needs-one-partition'))
  return { node, url, logged, dataDir: node.config.dataDir }
}

test('a node alone warns once, remembers it, and its advice works', async () => {
  const { node, logged, dataDir } = await start()
  await send(
    node,
    declared('{a}:1', '{a}:2'),
    declared('one:1'),
    undeclared('{a}:1', 'x{a}'),
    ['KEYS', '*'],
    ['SCAN', '0'],
  )
  expect(await programs(node)).toBe('ok')
  const program = [
    declared('bull:a', 'bull:b'),
    undeclared('jobs:a', 'jobs:b'),
    ['MULTI'],
    ['DBSIZE'],
    ['EXEC'],
    listing,
  ]
  const count = await send(node, ...program, ...program)
  expect(await logged()).toHaveLength(4)
  const found = await programs(node)
  expect(found).toMatch(/"bull:", "jobs:" would span.*hash tag.*restart this node with --partitions 1/s)
  expect(found).toContain('would refuse DBSIZE in MULTI, KEYS in a script.')
  await node.close()

  const again = await start({ dataDir })
  expect((await caskade(['node', 'add', '--dry-run', ...at(again.node)])).err).toMatch(/"bull:".*--partitions 1/s)
  expect(await programs(again.node)).toBe(found)
  await again.node.close()

  const one = { partitions: 1 }
  const [first, second] = [await start({ dataDir, ...one }), await start(one)]
  expect(await caskade(['node', 'add', second.url, ...at(first.node)])).toMatchObject({ code: 0, err: '' })
  expect(await send(second.node, ...program)).toBe(count)
  expect(await programs(second.node)).toBe('ok')
  expect(await first.logged()).toEqual([])
})

test.each(['node add', '--join'])('%s repeats the warning, and the error names the way out', async (how) => {
  const { node, logged } = await start()
  await send(node, listing)
  if (how === '--join') await start({ join: [`127.0.0.1:${node.peers!.port}`] })
  else {
    const add = ['node', 'add', (await start()).url, ...at(node)]
    for (const command of [add, ['bucket', 'put', 'a:', '--kind', 'multi-master', ...at(node)]])
      expect(await caskade(command)).toMatchObject({
        code: 2,
        err: expect.stringMatching(/KEYS in a script.*--confirm/s),
      })
    expect(node.partitions!.isClustered).toBe(false)
    expect(await caskade([...add, '--confirm'])).toMatchObject({
      code: 0,
      err: expect.stringContaining('KEYS in a script'),
    })
  }
  expect(await send(node, listing)).toMatch(/^-.*uses all keys.*--partitions 1/)
  expect((await logged()).slice(1)).toEqual([expect.stringContaining('new cluster with --partitions 1')])
  expect(await send(node, ['EVAL', "redis.call('flushdb')", '0'])).not.toContain('--partitions')
  expect(await programs(node)).toMatch(/FLUSHDB in a script.*Fewer partitions would not help/s)
})

test('a cluster names the prefixes whose scripts span partitions, at each node', async () => {
  await using cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 30_000 } })
  await send(
    cluster.node(1).server,
    declared('bull:a', 'bull:b'),
    undeclared('jobs:a', 'jobs:b'),
    declared('{a}:1', '{a}:2'),
  )
  for (const { server } of cluster.nodes)
    expect(await programs(server)).toContain('under "bull:", "jobs:" span partitions')
})

test('a busy script is still looked at', async () => {
  const { node } = await start({ clock: () => 1e12 })
  for (const prefix of ['{tag}', 'late']) await send(node, ...Array(300).fill(declared(`${prefix}:a`, `${prefix}:b`)))
  expect(await programs(node)).toContain('under "late:" would')
})

test('only users who may list all keys see prefixes', async () => {
  const { node, url, logged } = await start()
  await send(node, declared('secret:a', 'secret:b'))
  for (const rules of ['~* +@all', '~mine:* +@all', '~* +config|get']) {
    await send(node, ['ACL', 'SETUSER', 'ada', 'reset', 'on', '>word', ...rules.split(' ')])
    const headers = { authorization: `Basic ${btoa('ada:word')}` }
    const text = await (await fetch(`${url}/api/v1/checkup`, { method: 'POST', headers })).text()
    expect([text.includes('spanning'), text.includes('secret:')]).toEqual([true, rules === '~* +@all'])
  }
  const onPage = new RecentWarnings()
  onPage.add(JSON.parse((await logged())[0]!))
  expect(JSON.stringify(onPage.list())).not.toContain('secret:')
})

test('with encrypted files, neither the file nor the log has a prefix', async () => {
  const { node, logged, dataDir } = await start({ encryption: { keys: [Buffer.alloc(32, 7)] } })
  await send(node, declared('secret:a', 'secret:b'))
  await node.close()
  const written = `${await logged()} ${await readFile(partitionNotesPath(dataDir))}`
  expect(written).toMatch(/--partitions 1.*spanning/)
  expect(written).not.toContain('secret')
})

test('on a terminal, node add asks before it fixes the number of partitions', async () => {
  const [{ node }, { url }] = [await start(), await start()]
  await send(node, listing)
  for (const answer of ['', '\n', 'no\n', 'y\n']) {
    const out = Object.assign(new PassThrough().resume(), { isTTY: true })
    const input = Object.assign(Readable.from([answer]), { isTTY: true })
    const code = await main(['node', 'add', url, ...at(node)], { out, err: out, input }, {})
    expect([code, node.partitions!.isClustered]).toEqual(answer === 'y\n' ? [0, true] : [1, false])
  }
})
