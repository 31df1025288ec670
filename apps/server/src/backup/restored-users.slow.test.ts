import { execFileSync } from 'node:child_process'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BackupEvent, backup, listBackup, pruneBackup, restore, verifyBackup } from '@caskade/backup'
import { connect } from '@caskade/client'
import { expect, onTestFinished, test } from 'vitest'
import { caskade } from '../testing/caskade-process.js'
import { type Clients, clientsOf, emptyCluster, nodeOn } from '../testing/nested-buckets.js'
import { temporaryDirectory } from '../testing/test-node.js'

const clusterSecret = { secrets: ['a secret that only the nodes know'] }
const needsLogin = /^-LOADING .*restored without its users/

async function connectTo({ server }: Clients, login = '') {
  const client = await connect(`caskade://${login}127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  return client
}

/** A node with a size limit, on which `default` is off. `save` backs it up, and returns the types of the events. */
async function original() {
  const from = await emptyCluster()
  await from.redis.all(
    'SET salary 120000',
    'CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru',
    'ACL SETUSER admin on >first ~* &* +@all',
    'ACL SETUSER runner on >runs %R~* +@read +info +caskade.backup +caskade.history|on',
    'AUTH admin first',
    'ACL SETUSER default off',
  )
  const target = await temporaryDirectory()
  async function save(login: string): Promise<string[]> {
    const events: BackupEvent[] = []
    const options = { encryption: false, once: true, jobs: 1, onEvent: (event: BackupEvent) => void events.push(event) }
    await backup(await connectTo(from, `${login}@`), target, options)
    return events.map(({ type }) => type)
  }
  return { from, target, save }
}

async function restoredDirectory(target: string, at?: Date) {
  const directory = await temporaryDirectory()
  const { users } = await restore(target, directory, { at, jobs: 1 })
  return { directory, users }
}

async function expectProtected({ server }: Clients, password: string): Promise<void> {
  const { redis } = await clientsOf(server)
  const replies = await redis.all('GET salary', `AUTH admin ${password}`, 'GET salary', 'CONFIG GET maxmemory')
  expect(replies).toEqual(['-NOAUTH Authentication required.', '+OK', '120000', `*2 maxmemory ${2 ** 30}`])
}

test('a restore has the size limit, and the newest users for any point in time', async () => {
  const { from, target, save } = await original()
  await save('admin:first')
  const at = (await listBackup(target)).spans[0]!.to
  for (const password of ['second', 'third']) {
    await from.redis.last(`ACL SETUSER admin resetpass >${password}`)
    await save(`admin:${password}`)
  }
  await pruneBackup(target, { keepMs: 86_400_000 })
  expect(await readdir(join(target, 'users'))).toHaveLength(2)
  const { directory, users } = await restoredDirectory(target, at)
  expect(users).toBe('restored')
  await expectProtected(await nodeOn(directory), 'third')
  for (const to of [await emptyCluster(), await emptyCluster({ nodes: 3, config: { clusterSecret } })]) {
    expect(await restore(target, await connectTo(to), { at, jobs: 1 })).toMatchObject({ users: 'restored' })
    await expectProtected(to, 'third')
  }
})

test('a destination keeps its own users and limit, and a cluster without a secret takes no users', async () => {
  const { target, save } = await original()
  await save('admin:first')
  const own = await emptyCluster()
  await own.redis.all('ACL SETUSER mine on nopass', 'CONFIG SET maxmemory 2gb')
  const result = await restore(target, await connectTo(own), { jobs: 1 })
  expect(result).toMatchObject({ users: 'kept', omitsEviction: true })
  expect(await own.redis.all('ACL USERS', 'CONFIG GET maxmemory')).toEqual([
    '*2 default mine',
    `*2 maxmemory ${2 ** 31}`,
  ])
  const cluster = await emptyCluster({ defaultBucket: 'multi-master' })
  await cluster.http.drop('')
  await expect(restore(target, await connectTo(cluster), { jobs: 1 })).rejects.toThrow('--cluster-secret-file')
  expect(await cluster.redis.last('DBSIZE')).toBe(':0')
})

test('without the newest users, a restored database is closed until it has a login', async () => {
  const { from, target, save } = await original()
  expect(await save('admin:first')).not.toContain('users-omitted')
  await from.redis.last('ACL SETUSER admin resetpass >second')
  expect(await save('runner:runs')).toContain('users-omitted')
  const to = await emptyCluster()
  expect(await restore(target, await connectTo(to), { jobs: 1 })).toMatchObject({ users: 'missing' })
  expect(await to.redis.last('ACL SETUSER admin on >new ~* +@all', 'GET salary')).toMatch(needsLogin)
  await to.run('user put default off')
  await expectProtected(to, 'new')

  const { directory } = await restoredDirectory(target)
  const closed = await nodeOn(directory)
  expect(await closed.redis.last('GET salary')).toMatch(needsLogin)
  await closed.server.close()
  const { redis } = await nodeOn(directory, { password: 'secret' })
  expect(await redis.last('AUTH secret', 'GET salary')).toBe('120000')
})

test('damaged users are reported, and do not keep the records from being restored', async () => {
  const { target, save } = await original()
  await save('admin:first')
  const [name] = await readdir(join(target, 'users'))
  await writeFile(join(target, 'users', name!), 'damaged')
  expect((await verifyBackup(target)).problems).toEqual([expect.stringContaining(`users/${name}`)])
  expect((await restoredDirectory(target)).users).toBe('missing')
})

test('a stored backup with users is restored', async () => {
  const archive = fileURLToPath(new URL('../../../../test/fixtures/users-target.tar.gz', import.meta.url))
  const target = await temporaryDirectory()
  execFileSync('tar', ['-xzf', archive, '-C', target])
  await expectProtected(await nodeOn((await restoredDirectory(target)).directory), 'first')
})

test('a local backup of a one-node cluster has the newest users, and that of its directory the buckets', async () => {
  const from = await nodeOn(await temporaryDirectory(), { clusterSecret, backupDir: await temporaryDirectory() })
  await from.http.create('cache:', { kind: 'strong', ttlSeconds: 60 })
  await from.redis.last('ACL SETUSER late on nopass')
  const { path } = JSON.parse(await from.run('backup -o json'))
  await from.server.close()
  for (const source of [path, from.server.config.dataDir]) {
    const directory = await temporaryDirectory()
    expect(await caskade(['restore', source, '--data-dir', directory])).toMatchObject({ code: 0, err: '' })
    const { redis } = await nodeOn(directory, { clusterSecret })
    const replies = await redis.all('ACL USERS', 'SET cache:a 1', 'EXPIRETIME cache:a')
    expect(replies).toEqual(['*2 default late', '+OK', expect.stringMatching(/^:\d{10}$/)])
  }
})

test('multi-master records are neither left out of a restore nor hidden from clients, unless that is asked for', async () => {
  const config = { defaultBucket: 'multi-master', backupDir: await temporaryDirectory() } as const
  const from = await nodeOn(await temporaryDirectory(), config)
  await from.redis.last('SET a 1')
  const { path } = JSON.parse(await from.run('backup -o json'))
  await from.server.close()
  const ofMember = ['restore', from.server.config.dataDir, '--data-dir', await temporaryDirectory()]
  expect([(await caskade(ofMember)).code, (await caskade([...ofMember, '--partial'])).code]).toEqual([1, 0])
  const directory = await temporaryDirectory()
  await caskade(['restore', path, '--data-dir', directory])
  const alone = await nodeOn(directory, { peerPort: undefined })
  expect(await alone.redis.last('GET a')).toMatch(/^-LOADING .*--peer-port/)
  await alone.server.close()
  expect(await (await nodeOn(directory)).redis.last('GET a')).toBe('1')
})
