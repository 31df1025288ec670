import { readFileSync } from 'node:fs'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { Redis } from 'ioredis'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { makeCertificates } from '../tls/certificates.js'
import { clientNames, clients } from './clients.js'

const directory = new TemporaryDirectory()
const { files, secret } = makeCertificates(directory.path)
const password = 'of-default'
const page = readFileSync(new URL('../../../docs/reference/sentinel.md', import.meta.url), 'utf8')
const documentedRules = Array.from(page.matchAll(/`(\+p?subscribe &[^`]+)`/g), ([, rules]) => rules).join(' ')
let cluster: TestCluster
let admin: Redis

beforeAll(async () => {
  const tls = { ...files, respPort: 0, httpPort: 0, clusterClientPort: 0, sentinelPort: 0 }
  cluster = await createTestCluster({ nodes: 3, config: { password, tls, clusterSecret: { secrets: [secret] } } })
  admin = new Redis(cluster.port, cluster.host, { password })
  const rules = `on >of-app ~app:* &app:* +@read +@write +@connection +@transaction +@scripting -@dangerous +info +publish +sentinel`
  await admin.call('ACL', 'SETUSER', 'app', ...`${rules} ${documentedRules}`.split(' '))
})

afterAll(async () => {
  admin.disconnect()
  await cluster.close()
  directory[Symbol.dispose]()
})

test.for(Object.keys(clients))(
  '%s finds the master with the password, and as a user with TLS at both ports',
  async (name, { skip }) => {
    skip(!clientNames.includes(name), 'it needs python3-redis')
    for (const target of [
      { sentinels: cluster.nodes.map(({ server }) => server.resp), login: { username: 'default', password } },
      {
        sentinels: cluster.nodes.map(({ host, server }) => ({ host, port: server.tlsPorts!.resp })),
        login: { username: 'app', password: 'of-app' },
        caFile: files.caFile,
      },
      {
        sentinels: cluster.nodes.map(({ host, server }) => ({ host, port: server.sentinelPorts.tls! })),
        publishAt: { host: cluster.host, port: cluster.node(1).server.tlsPorts!.resp },
        login: { username: 'app', password: 'of-app' },
        caFile: files.caFile,
      },
    ]) {
      const client = await clients[name]!(target)
      await vi.waitFor(() => client.work('app:key')).finally(client.close)
    }
    expect(await admin.call('ACL', 'LOG')).toEqual([])
  },
)

test('a switch names the ports of the kind that the subscriber uses', async () => {
  const [, port] = (await admin.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')) as string[]
  const master = cluster.nodes.find((node) => node.port === Number(port))!
  const others = cluster.nodes.filter((node) => node !== master).map(({ server }) => server.tlsPorts!.resp)
  const redis = new Redis(others[0]!, cluster.host, { password, tls: { ca: readFileSync(files.caFile) } })
  onTestFinished(() => redis.disconnect())
  let heard = ''
  await redis
    .on('message', (_, text) => {
      heard += `${text}\n`
    })
    .subscribe('+switch-master')
  cluster.partition(master)
  const expected = `mymaster 127.0.0.1 ${master.server.tlsPorts!.resp} 127.0.0.1 (${others.join('|')})\n`
  await expect.poll(() => heard).toMatch(new RegExp(expected))
})
