import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type NodeConfig, startNode } from '@caskade/server'
import { caskadePath } from '@caskade/server/processes'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { Cluster, Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const clusterSecret = { secrets: ['only the nodes know this'] }
const password = 'open-sesame'
const page = readFileSync(new URL('../../../docs/operations/users.md', import.meta.url), 'utf8')

/** As the page recommends them. */
const rulesFor = (job: string) =>
  Array.from(
    page
      .split('\n')
      .find((line) => line.startsWith(`| ${job} |`))!
      .matchAll(/`(.*?)`/g),
    ([, rules]) => rules!,
  )
    .join(' ')
    .replaceAll('\\|', '|')

function caskade(...args: string[]): Promise<{ code: unknown; text: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [caskadePath, ...args], (error, out, err) =>
      resolve({ code: error?.code ?? 0, text: out + err }),
    )
  })
}

function scratch(): string {
  const directory = new TemporaryDirectory()
  onTestFinished(() => directory[Symbol.dispose]())
  return directory.path
}

async function nodeWith(config: Partial<NodeConfig>) {
  const node = await startNode({ dataDir: scratch(), respPort: 0, httpPort: 0, ...config })
  onTestFinished(() => node.close())
  return { node, url: `http://127.0.0.1:${node.http.port}` }
}

/** All have the same password. `default` is switched off last. */
async function putUsers(url: string, users: Record<string, string>): Promise<void> {
  for (const [name, rules] of Object.entries({ ...users, default: 'off' })) {
    const body = JSON.stringify({ rules, ...(name !== 'default' && { password }) })
    const headers = { 'content-type': 'application/json', authorization: 'Bearer of-default' }
    const answer = await fetch(`${url}/api/v1/users/${name}`, { method: 'PUT', headers, body })
    expect(answer.status, await answer.text()).toBe(200)
  }
}

test('our client, ioredis and the backup runner work in a cluster with the rules that the page gives', async () => {
  await using cluster = await createTestCluster({ nodes: 3, config: { clusterSecret, requestTimeoutMs: 30_000 } })
  const ours = rulesFor('a program with our client or over HTTP')
  const library = `${ours} ${rulesFor('a program with a Redis library')}`
  await putUsers(cluster.url, { ours, library, runner: rulesFor('the backup runner') })
  const address = `${cluster.host}:${cluster.port}`

  await expect(open(`caskade://ours:wrong@${address}`)).rejects.toMatchObject({ code: 'CASKADE_UNAUTHORIZED' })
  await using db = await open(`caskade://ours:${password}@${address}`, { timeoutMs: 60_000 })
  await db.put('app:1', 'one')
  const keys: string[] = []
  for await (const { key } of db.scan({ prefix: 'app:' })) keys.push(key)
  expect(keys).toEqual(['app:1'])
  for (const refused of [() => db.get('other'), () => db.put('other', ''), () => db.clear(), () => db.history(true)])
    await expect(refused()).rejects.toMatchObject({ code: 'CASKADE_FORBIDDEN' })

  const login = { username: 'library', password }
  const seed = { host: cluster.host, port: cluster.node(1).server.clusterClientPort }
  for (const redis of [new Redis({ ...login, port: cluster.port }), new Cluster([seed], { redisOptions: login })]) {
    onTestFinished(() => redis.disconnect())
    expect(await redis.multi().get('app:1').exec()).toEqual([[null, 'one']])
    expect(await redis.eval('return redis.call("get", KEYS[1])', 1, 'app:1')).toBe('one')
    await expect(redis.get('other')).rejects.toThrow('NOPERM')
    await expect(redis.call('ACL', 'USERS')).rejects.toThrow('NOPERM')
    redis.disconnect()
  }

  const [target, restored] = [join(scratch(), 'target'), join(scratch(), 'restored')]
  const url = cluster.url.replace('//', `//runner:${password}@`)
  expect(await caskade('backup', 'run', target, '--once', '--no-encryption', '--url', url)).toMatchObject({ code: 0 })
  expect(await caskade('restore', target, '--data-dir', restored)).toMatchObject({ code: 0 })
  const { url: restoredUrl } = await nodeWith({ dataDir: restored })
  const record = `${restoredUrl}/api/v1/kv/app:1`
  expect((await fetch(record)).status).toBe(401)
  const headers = { authorization: `Basic ${btoa(`ours:${password}`)}` }
  expect(await (await fetch(record, { headers })).json()).toMatchObject({ value: 'one' })
})

test('an administrator adds a node that has only its own password, and runs doctor and bench', async () => {
  const config = { clusterSecret, peerPort: 0, partitions: 4, password: 'of-default', requestTimeoutMs: 30_000 }
  const [first, added] = [await nodeWith(config), await nodeWith(config)]
  await putUsers(first.url, { admin: '~* &* +@all' })
  const file = join(scratch(), 'password')
  writeFileSync(file, config.password, { mode: 0o600 })
  const flags = ['--url', `caskade://127.0.0.1:${first.node.resp.port}`, '--user', 'admin', '--password', password]
  expect(await caskade('node', 'add', added.url, '--wait', '--new-node-password-file', file, ...flags)).toMatchObject({
    code: 0,
    text: expect.stringContaining('has joined as node 2'),
  })
  expect((await caskade('doctor', ...flags)).text).toMatch(/^addresses +ok$.*^users +ok$.*Checked 2 nodes/ms)
  expect(await caskade('bench', '--requests', '100', ...flags)).toMatchObject({ code: 0 })
})

test('a name in a URL that no user has means default, on both ports', async () => {
  const { node, url } = await nodeWith({ password })
  const login = `//anybody:${password}@`
  for (const address of [url, `caskade://127.0.0.1:${node.resp.port}`]) {
    const flags = ['--url', address.replace('//', login), '--resp-port', `${node.resp.port}`]
    expect(await caskade('bench', '--requests', '10', ...flags)).toMatchObject({ code: 0 })
  }
})

test('doctor warns of an open default, and convert keeps the users', async () => {
  const [dataDir, converted] = [scratch(), join(scratch(), 'converted')]
  const { node, url } = await nodeWith({ dataDir, store: 'bitcask' })
  const made = JSON.parse((await caskade('user', 'put', 'ada', '~a +get', '--url', url, '-o', 'json')).text)
  expect((await caskade('doctor', '--url', url)).text).toMatch(/^users +warning: .*without a login/m)
  await node.close()
  expect(await caskade('convert', dataDir, converted, '--store', 'lsm')).toMatchObject({ code: 0 })
  const again = await nodeWith({ dataDir: converted })
  const { text } = await caskade('get', 'b', '--url', again.url, '--user', 'ada', '--password', made.password)
  expect(text).toContain("the user ada has no permissions to access the 'b' key")
})
