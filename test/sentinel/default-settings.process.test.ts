import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createTestCluster } from '@caskade/server/testing'
import { Redis } from 'ioredis'
import { createSentinel } from 'redis'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Client, programClient, python, type Target } from './clients.js'

const hasPrograms = [
  [python, '-c', 'import redis'],
  ['ruby', '-e', 'require "redis"'],
  ['php', '-r', 'require "Predis/Autoloader.php"; new Redis();'],
].every(([command, ...args]) => spawnSync(command!, args).status === 0)

const page = readFileSync(new URL('../../../docs/operations/users.md', import.meta.url), 'utf8')
const documentedRules = [
  /`(~app:\* \+@read \+@write -@dangerous)`/,
  /the same, and `(.*?)`/,
  /in Sentinel mode `(.*?)`/,
].flatMap((pattern) => pattern.exec(page)![1]!.split(' '))
const clusterSecret = { secrets: [randomBytes(32).toString('hex')] }
const patiently = { timeout: 60_000 }

async function connectAll(target: Target): Promise<Client[]> {
  const { sentinels, login } = target
  const ioredis = new Redis({ sentinels: [...sentinels], name: 'mymaster', ...login }).on('error', () => {})
  const nodeRedis = await createSentinel({ name: 'mymaster', sentinelRootNodes: sentinels, nodeClientOptions: login })
    .on('error', () => {})
    .connect()
  return [
    { work: (key) => ioredis.set(key, 'ioredis'), close: () => ioredis.disconnect() },
    { work: (key) => nodeRedis.set(key, 'node-redis'), close: () => nodeRedis.destroy() },
    programClient(python, 'redis-py.py', target, 'defaults'),
    programClient('ruby', 'redis-rb.rb', target),
    programClient('php', 'predis.php', target),
    programClient('php', 'phpredis.php', target),
  ]
}

test.skipIf(!hasPrograms).each(['killed', 'cut off'])(
  'clients in four languages, with default settings and no login for Sentinels, leave a master that is %s',
  async (fault) => {
    const password = 'of-default'
    const cluster = await createTestCluster({
      nodes: 3,
      partitions: 1,
      config: { password, sentinelPort: 0, clusterSecret, requestTimeoutMs: 2000 },
    })
    onTestFinished(() => cluster.close())
    const admin = new Redis(cluster.port, cluster.host, { password })
    await admin.call('ACL', 'SETUSER', 'app', 'on', '>of-app', ...documentedRules).finally(() => admin.disconnect())
    const master = cluster.leaderOf('any')
    // The worst case: the master is also the first Sentinel.
    const sentinels = [...new Set([master, ...cluster.nodes])].map(({ host, server }) => ({
      host,
      port: server.sentinelPorts.plain!,
    }))
    const clients = await connectAll({ sentinels, login: { username: 'app', password: 'of-app' } })
    for (const client of clients) onTestFinished(async () => void (await client.close()))
    const writeAll = (prefix: string) =>
      Promise.all(clients.map((client, i) => vi.waitFor(() => client.work(prefix + i), patiently)))

    await writeAll('app:before:')
    if (fault === 'killed') await cluster.kill(master)
    else cluster.partition(master, { silent: true })
    await writeAll('app:after:')

    const reader = new Redis(cluster.nodes.find((node) => node !== master)!.port, cluster.host, { password })
    onTestFinished(() => reader.disconnect())
    expect(await reader.mget(clients.map((_, i) => `app:after:${i}`))).toEqual([
      'ioredis',
      'node-redis',
      'redis-py',
      'redis-rb',
      'Predis',
      'phpredis',
    ])
  },
)
