import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { versionMin } from '@caskade/engine'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { clientOf } from '../../testing/api-client.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'
import { httpAs, loggedIn, withOwnSecret } from '../../testing/user-clients.js'

const wrongPassword = /^-WRONGPASS/
const mayJoin = { peerPort: 0, partitions: 4 }

async function clusterOf(nodes: number, config: object = withOwnSecret) {
  const cluster = await createTestCluster({ nodes, partitions: 4, config: { requestTimeoutMs: 30_000, ...config } })
  onTestFinished(() => cluster.close())
  return cluster
}

test.each(['lsm', 'bitcask'] as const)('users outlast FLUSHALL, a restart and a backup: %s', async (store) => {
  const [dataDir, backupDir] = [await temporaryDirectory(), await temporaryDirectory()]
  const { node } = await testNode({ store, dataDir, backupDir })
  const admin = await redisClient(node)
  await admin.all('ACL SETUSER ada on >correct-horse ~a* +@all', 'FLUSHALL', 'SET a 1', 'ACL SETUSER default off')
  const { body: backup } = await httpAs(node, 'ada', 'correct-horse')('POST', '/api/v1/checkpoint', {})
  await node.close()
  for (const directory of [dataDir, join(backupDir, backup.name)]) {
    const { node: again } = await testNode({ store, dataDir: directory })
    expect(await (await redisClient(again)).last('GET a')).toMatch(/^-NOAUTH/)
    expect((await clientOf(again).get('a')).status).toBe(401)
    const ada = await loggedIn(again, 'ada', 'correct-horse')
    expect(await ada.all('GET a', 'GET b')).toEqual(['1', expect.stringMatching(/^-NOPERM/)])
    await again.close()
  }
  for (const name of await readdir(dataDir))
    expect(await readFile(join(dataDir, name), 'latin1').catch(() => '')).not.toContain('correct-horse')
  const { node: unlocked } = await testNode({ store, dataDir, unlockDefaultUser: true })
  expect(await (await redisClient(unlocked)).all('GET a', 'ACL USERS')).toEqual(['1', '*2 ada default'])
})

test('users alone do not make versions hybrid times, and they stay when the history does that', async () => {
  const dataDir = await temporaryDirectory()
  for (const [command, isHybrid] of [
    ['ACL SETUSER ada', false],
    ['PING', false],
    ['CASKADE.HISTORY ON', true],
    ['ACL SETUSER ada on', true],
  ] as const) {
    const { node } = await testNode({ dataDir })
    expect(await (await redisClient(node)).last(command, 'ACL USERS')).toBe('*2 ada default')
    expect((await clientOf(node).put('a', '{"value":1}')).body.version >= versionMin, command).toBe(isHybrid)
    await node.close()
  }
})

test('a refused or empty change leaves the store without a catalog, so that earlier releases open it', async () => {
  const { node } = await testNode()
  const replies = await (await redisClient(node)).all('ACL SETUSER ada >secret +nothing', 'ACL DELUSER ada')
  expect(replies).toEqual([expect.stringContaining("modifier '+nothing'"), ':0'])
  expect(node.store.catalog!.value).toBeUndefined()
})

test('--password is that of default, also for an unknown name over HTTP, and no rule changes it', async () => {
  const { node } = await testNode({ password: 'of-default' })
  const admin = await loggedIn(node, 'default', 'of-default')
  await admin.last('ACL SETUSER ada on >voilà ~* +get')
  for (const rule of ['nopass', '>other', 'resetpass'])
    expect(await admin.last(`ACL SETUSER default ${rule}`)).toContain(
      'cannot be changed here: it comes from the setting --password',
    )
  const client = await redisClient(node)
  for (const login of ['ada of-default', 'default voilà', 'nobody of-default'])
    expect(await client.all(`AUTH ${login}`, 'GET a')).toEqual([
      expect.stringMatching(wrongPassword),
      expect.stringMatching(/^-NOAUTH/),
    ])
  expect(await client.last('HELLO 3 AUTH ada voilà SETNAME first')).toMatch(/^%7/)
  expect(await admin.last('CLIENT LIST')).toMatch(/name=first .* user=ada /)
  expect(await client.all('SET a 1', 'RESET', 'GET a')).toEqual([
    expect.stringMatching(/^-NOPERM/),
    '+RESET',
    expect.stringMatching(/^-NOAUTH/),
  ])
  const status = async (name: string, password: string) =>
    (await httpAs(node, name, password)('PUT', '/api/v1/kv/a', { value: 1 })).status
  expect(await status('nobody', 'of-default')).toBe(200)
  expect(await status('ada', 'of-default')).toBe(401)
  expect(await status('nobody', 'voilà')).toBe(401)
  expect(await status('ada', 'voilà')).toBe(403)
})

test('a password that was right is refused after it is removed, and ACL LIST moves users to another node', async () => {
  const [{ node }, { node: other }] = [await testNode(), await testNode()]
  const admin = await redisClient(node)
  await admin.last('ACL SETUSER ada on >old >new %R~a* &news -@all +@read +select|0 (~b +set)')
  await loggedIn(node, 'ada', 'old')
  await admin.last('ACL SETUSER ada <old')
  await expect(loggedIn(node, 'ada', 'old')).rejects.toThrow('WRONGPASS')
  const listed = await admin.last('ACL LIST')
  const copier = await redisClient(other)
  for (const line of listed.split(' user ').slice(1)) expect(await copier.last(`ACL SETUSER ${line}`)).toBe('+OK')
  expect(await copier.last('ACL LIST')).toBe(listed)
  expect(await (await loggedIn(other, 'ada', 'new')).all('SET b 1', 'SELECT 0', 'SELECT 1')).toEqual([
    '+OK',
    '+OK',
    expect.stringMatching(/^-NOPERM/),
  ])
})

test('the routes create, replace, list and delete users', async () => {
  const { node } = await testNode()
  const request = httpAs(node, 'default')
  const path = `/api/v1/users/${encodeURIComponent('team/ada')}`
  await request('PUT', path, { rules: '~a* +@all', password: 'two words' })
  const replaced = await request('PUT', path, { rules: '%R~é* +get (~b +set)' })
  const rules = '%R~é* resetchannels -@all +get (~b resetchannels -@all +set)'
  expect(replaced.body).toEqual({ name: 'team/ada', isOn: true, passwords: 1, takesAnyPassword: false, rules })
  expect((await httpAs(node, 'team/ada', 'two words')('GET', '/api/v1/kv/é')).status).toBe(404)
  for (const wrong of [{ rules: '+nothing' }, { rules: '(~a' }, {}, { rules: '', password: '' }])
    expect((await request('PUT', path, wrong)).status).toBe(400)
  expect((await request('GET', '/api/v1/users')).body.users).toMatchObject([{ name: 'default' }, replaced.body])
  const statuses = []
  for (const each of [path, path, '/api/v1/users/default']) statuses.push((await request('DELETE', each)).status)
  expect(statuses).toEqual([200, 404, 400])
})

test('a change is not made if its user loses the right while the password is hashed', async () => {
  const { node } = await testNode()
  const admin = await redisClient(node)
  await admin.last('ACL SETUSER ada on nopass +@all')
  const ada = await loggedIn(node, 'ada')
  const slow = ada.last(`ACL SETUSER late ${Array.from({ length: 500 }, (_, i) => `resetpass >${i}`).join(' ')}`)
  await expect.poll(() => admin.last('CLIENT LIST'), { timeout: 30_000 }).toContain('cmd=acl|setuser user=ada')
  await admin.last('ACL SETUSER ada -acl')
  expect(await slow).toMatch(/^-NOPERM/)
  expect(await admin.last('ACL USERS')).toBe('*2 ada default')
})

test('there are up to 1,000 users', async () => {
  const { node } = await testNode()
  const users = Array.from({ length: 999 }, (_, i) => ({
    name: `user${i}`,
    id: '',
    isOn: true,
    passwords: [`scrypt:${'s'.repeat(22)}:${'h'.repeat(43)}`],
    selectors: [{ keys: [`~tenant${i}:*`], channels: [], commands: ['+@read', '+@write'] }],
  }))
  await node.store.catalog!.change((catalog) => ({ ...catalog, users }))
  const admin = await redisClient(node)
  expect(
    await admin.all(
      'ACL SETUSER last',
      'ACL SETUSER more',
      'ACL SETUSER default -keys',
      'ACL DRYRUN user7 GET tenant7:a',
    ),
  ).toEqual(['+OK', expect.stringContaining('at most 1000 users'), '+OK', '+OK'])
})

test('the log names the user of refusals and actions, and has no password and no key', async () => {
  const logFile = join(await temporaryDirectory(), 'log')
  const { node } = await testNode({ logFile, logLevel: 'info' })
  const admin = await redisClient(node)
  await admin.all(
    'CONFIG SET slowlog-log-slower-than 0',
    'ACL SETUSER ada on >hush-1 ~hush-pattern +get +save +flushdb +config|set',
  )
  const ada = await loggedIn(node, 'ada', 'hush-1')
  await ada.all('GET hush-key', 'AUTH ada hush-2', 'AUTH hush-name x', 'CONFIG SET timeout 0')
  const request = httpAs(node, 'ada', 'hush-1')
  await request('PUT', '/api/v1/kv/hush-key', { value: 'hush-value' })
  await request('POST', '/api/v1/cluster/check')
  expect(await admin.last('ACL LOG')).toMatch(/context http object set .*object AUTH username ada .*object hush-key/)
  expect(await admin.last('SLOWLOG GET 100')).not.toMatch(/hush-[12]/)
  expect(await admin.last('CASKADE.BACKUP SETTINGS')).not.toMatch(/\bada\b/)
  await admin.last('ACL DELUSER ada')
  const text = await readFile(logFile, 'utf8')
  expect(text).not.toContain('hush')
  const lines = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(lines.filter(({ event }) => /^(admin-action|user-changed|(access|login)-refused)$/.test(event))).toMatchObject(
    [
      { event: 'admin-action', user: 'default', action: 'config|set' },
      { event: 'user-changed', user: 'default', change: 'set', target: 'ada' },
      {
        event: 'access-refused',
        user: 'ada',
        command: 'get',
        reason: 'key',
        client: expect.stringContaining('127.0.0.1:'),
      },
      { event: 'login-refused', user: 'ada' },
      { event: 'login-refused' },
      { event: 'admin-action', user: 'ada', action: 'config|set' },
      { event: 'access-refused', user: 'ada', command: 'set', context: 'http' },
      { event: 'admin-action', user: 'ada', action: 'POST /api/v1/cluster/check' },
      { event: 'user-changed', change: 'deleted', target: 'ada' },
    ],
  )
})

test('while wrong logins wait, writes are synced, others log in, and the queue stays bounded', async () => {
  const { node } = await testNode({ durability: 'sync' })
  const admin = await redisClient(node)
  await admin.all('ACL SETUSER ada on >right +@all', 'ACL SETUSER bob on >right +@all')
  await loggedIn(node, 'ada', 'right')
  const clients = await Promise.all(Array.from({ length: 40 }, () => redisClient(node)))
  const replies = new Set<string>()
  let isDone = false
  // These clients keep sending wrong passwords until the test ends, so a request that waited for their logins to finish
  // would hang.
  const guessing = clients.map(async (client, i) => {
    for (let round = 0; !isDone; round++) replies.add((await client.last(`AUTH ada ${i}-${round}`)).split(' ')[0]!)
  })
  await expect.poll(() => [...replies].sort(), { timeout: 60_000 }).toEqual(['-TRYAGAIN', '-WRONGPASS'])
  expect(await admin.last('SET a 1')).toBe('+OK')
  for (const name of ['ada', 'bob']) await loggedIn(node, name, 'right')
  expect(await admin.last('ACL SETUSER bob >next')).toBe('+OK')
  isDone = true
  await Promise.all(guessing)
})

describe.each(deployments)('$where', ({ testNode }) => {
  test.each([
    'ACL SETUSER ada resetkeys resetchannels',
    'ACL SETUSER ada -@all',
    'ACL SETUSER ada off',
    'ACL DELUSER ada',
  ])('%s ends subscribers, watchers and blocked readers', async (change) => {
    const { node } = await testNode(withOwnSecret)
    const admin = await redisClient(node)
    await admin.all('CASKADE.HISTORY ON', 'ACL SETUSER ada on nopass ~own:* &news +@all')
    const waiting = ['SUBSCRIBE news', 'XREAD BLOCK 0 STREAMS __changes__:own: $']
    const watcher = await loggedIn(node, 'ada')
    const clients = await Promise.all(waiting.map(() => loggedIn(node, 'ada')))
    const { epoch } = JSON.parse(await admin.last('CASKADE.HELLO 0'))
    expect(await watcher.last(`CASKADE.WATCH own: ${epoch} 1`)).toBe('+OK')
    for (const [i, line] of waiting.entries()) clients[i]!.raw.send(`${line}\r\n`)
    const listed = () => admin.last('CLIENT LIST')
    for (const name of ['subscribe', 'xread'])
      await expect.poll(listed, { timeout: 30_000 }).toContain(`cmd=${name} user=ada`)
    await admin.last('ACL SETUSER ada ~more')
    expect((await listed()).match(/user=ada/g)).toHaveLength(3)
    await admin.all(change, 'SET own:late 1', 'PUBLISH news late')
    watcher.raw.send('CASKADE.CHANGES\r\nQUIT\r\n')
    for (const { raw } of [...clients, watcher]) expect(await raw.untilClosed()).not.toContain('late')
  })
})

describe('in a cluster', () => {
  test('a change holds at every node when it is answered, also at one that was away, and in a backup', async () => {
    const backupDir = await temporaryDirectory()
    const cluster = await clusterOf(3, { ...withOwnSecret, backupDir })
    const servers = () => cluster.nodes.map(({ server }) => server)
    const admins = await Promise.all(servers().map(redisClient))
    expect(await Promise.all(admins.map((admin, i) => admin.last(`ACL SETUSER ada on >pass${i} ~k${i} +get`)))).toEqual(
      ['+OK', '+OK', '+OK'],
    )
    const clients = await Promise.all(servers().map((server, i) => loggedIn(server, 'ada', `pass${(i + 1) % 3}`)))
    for (let round = 0; round < 12; round++) {
      const isAllowed = round % 2 === 1
      await admins[round % 3]!.last(`ACL SETUSER ada ${isAllowed ? '+' : '-'}get`)
      const replies = await Promise.all(clients.map((client, i) => client.last(`GET k${i}`)))
      expect(replies.map((reply) => reply === '$-1')).toEqual([isAllowed, isAllowed, isAllowed])
    }
    await cluster.kill(3)
    await cluster.ready()
    expect(await admins[0]!.all('ACL DELUSER ada', 'ACL SETUSER bob on >new')).toEqual([':1', '+OK'])
    await cluster.restart(3)
    const returned = await redisClient(cluster.node(3).server)
    await expect.poll(() => returned.last('ACL USERS'), { timeout: 30_000 }).toBe('*2 bob default')
    const { body: backup } = await httpAs(servers()[0]!, 'default')('POST', '/api/v1/checkpoint', {})
    await loggedIn((await testNode({ dataDir: join(backupDir, backup.name) })).node, 'bob', 'new')
  })

  test('the users of a node alone become those of its cluster', async () => {
    const cluster = await clusterOf(1)
    await (await redisClient(cluster.node(1).server)).last('ACL SETUSER ada on >secret ~a +get')
    const early = await loggedIn(cluster.node(1).server, 'ada', 'secret')
    await (await redisClient(cluster.node(1).server)).last('SET a early')
    const added = await cluster.add()
    for (const ada of [early, await loggedIn(added.server, 'ada', 'secret')])
      expect(await ada.all('GET a', 'GET b')).toEqual(['early', expect.stringMatching(/^-NOPERM/)])
  })

  test('a running node that joins serves no keys until it knows the users', async () => {
    const config = { ...withOwnSecret, ...mayJoin }
    const [{ node: first }, { node: added }] = [await testNode(config), await testNode(config)]
    await (await redisClient(first)).last('ACL SETUSER default resetkeys %R~*')
    const client = await redisClient(added)
    let replies: Promise<string[]> | undefined
    const { onJoining } = added.clusterParts!.localMember
    added.clusterParts!.localMember.onJoining = () => {
      onJoining!()
      replies = client.all('SET a 1')
    }
    const members = [`127.0.0.1:${first.peers!.port}`]
    expect((await httpAs(added, 'default')('POST', '/api/v1/cluster/join', { members })).status).toBe(200)
    expect((await replies!)[0]).toMatch(/^-NOPERM/)
    expect(await client.last('ACL LIST')).toContain('%R~*')
  })

  test('without a secret of its own it gets no user', async () => {
    const admin = await redisClient((await clusterOf(2, {})).node(1).server)
    for (const name of ['ada', 'default'])
      expect(await admin.last(`ACL SETUSER ${name} off`)).toContain('--cluster-secret-file')
  })

  test('without such a secret a node with users stays alone, and it never joins others', async () => {
    const [dataDir, logFile] = [await temporaryDirectory(), join(await temporaryDirectory(), 'log')]
    const { node } = await testNode({ ...mayJoin, dataDir, logFile, logLevel: 'warn' })
    await (await redisClient(node)).last('ACL SETUSER ada on')
    expect((await bucketClient({ server: node }).create('cart:')).body.error.message).toContain('--cluster-secret-file')
    const giveUp = new AbortController()
    const joining = testNode({ ...mayJoin, join: [`127.0.0.1:${node.peers!.port}`], signal: giveUp.signal }).catch(
      () => {},
    )
    await expect
      .poll(() => readFile(logFile, 'utf8'), { timeout: 30_000 })
      .toMatch(/--cluster-secret-file.*cluster-not-begun/)
    giveUp.abort()
    await joining
    expect(node.partitions!.node.topology).toBeUndefined()
    await node.close()
    await expect(testNode({ ...mayJoin, dataDir, join: ['127.0.0.1:1'] })).rejects.toThrow('this node has users')
  })
})
