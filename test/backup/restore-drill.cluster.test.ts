import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@caskade/client'
import { newEncryptionKey, openStore, valueTag } from '@caskade/engine'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { Redis } from 'ioredis'
import { expect, onTestFinished, test, vi } from 'vitest'
import { recordsOfServer, recordsOfStore, type StoredRecords } from '../support/stored-records.js'
import { credentials, withStore } from './object-stores.js'
import { Runner, restoreKey, scratch } from './runner.js'
import { caskade, clusterOf, timeoutMs, urlOf } from './served.js'

/* Only strong buckets. Multi-master ones: apps/server/src/backup/bucket-pieces.slow.test.ts. */

vi.stubEnv('AWS_ACCESS_KEY_ID', credentials.accessKeyId)
vi.stubEnv('AWS_SECRET_ACCESS_KEY', credentials.secretAccessKey)

type Words = [string, ...(string | number)[]]

const target = 's3://backups/shop'
const databases = [0, 1, 7]
const types = ['hash', 'zset', 'set', 'list'] as const
const random = new SeededRandom(1)
const text = () => `${random.below(1e9)}`.padEnd(40, '.')
const document = () => JSON.stringify({ tags: [random.below(10), random.below(10)] })

function filling(type: (typeof types)[number], key: string, count: number): Words {
  const members = Array.from({ length: count }, () =>
    type === 'hash' || type === 'zset' ? [random.below(1e6), text()] : [text()],
  )
  return [{ hash: 'HSET', zset: 'ZADD', set: 'SADD', list: 'RPUSH' }[type], key, ...members.flat()]
}

function anyChange(): Words {
  const type = random.pick(types)
  const name = () => `${random.pick(['', '{t}'])}${type}:${random.below(2)}`
  return random.pick<Words>([
    filling(type, name(), 300),
    filling(type, name(), 3),
    filling(type, `big:${type}`, 5),
    ['RENAME', name(), name()],
    ['COPY', name(), name(), 'DB', random.pick(databases), 'REPLACE'],
    ['MOVE', name(), random.pick(databases)],
    ['DEL', name()],
    ['PEXPIRE', name(), random.pick([1, 3_600_000])],
    ['LMOVE', 'big:list', 'list:0', 'LEFT', 'RIGHT'],
    ['ZPOPMIN', 'big:zset', 5],
    ['XADD', 'events', '*', 'n', text()],
    ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'events', '>'],
    ['MSET', `doc:${random.below(90)}`, document(), `doc:${random.below(90)}`, document()],
  ])
}

/** Pages of deleted collections go at a time of their own, and a server gives new versions. */
const headsOf = (records: StoredRecords) =>
  [...records].filter(([, { tag }]) => tag !== valueTag.page).map(([key, record]) => ({ key, ...record, version: 0 }))

/** The values of all keys, with the members of collections, and the rows of the index. */
async function valuesAt(clients: Redis[]): Promise<unknown[]> {
  const rows = (await clients[0]!.call('CASKADE.QUERY', 'by-tag', 'EQ', 3, 'LIMIT', 1000)) as unknown[]
  const values: unknown[] = [
    String(rows)
      .match(/doc:\d+/g)!
      .sort(),
  ]
  for (const redis of clients)
    for (const key of (await redis.keys('*')).sort())
      values.push([key, (await redis.dumpBuffer(key)).toString('base64')])
  return values
}

const clientsOf = (port: number) =>
  databases.map((db) => {
    const redis = new Redis({ port, db, retryStrategy: () => null })
    onTestFinished(() => redis.disconnect())
    return redis
  })

withStore('minio', (s3) => {
  test('somebody ran FLUSHALL, and the cluster is gone: encrypted, with users, an index and changing collections', async () => {
    const inside = scratch()
    const encryption = { keys: [newEncryptionKey()] }
    writeFileSync(inside('files.key'), encryption.keys[0]!, { mode: 0o600 })
    writeFileSync(inside('restore.key'), restoreKey, { mode: 0o600 })
    const keyed = ['--encryption-key-file', inside('files.key')]
    const must = async (...args: string[]) => {
      const { code, text } = await caskade(...args)
      expect(code, text).toBe(0)
    }
    const { cluster } = await clusterOf(3, (node) => ({
      encryption,
      clusterSecret: { secrets: ['only the nodes know this'] },
      backupDir: inside(`backups-${node}`),
    }))
    const clients = clientsOf(cluster.port)
    await clients[0]!.call('ACL', 'SETUSER', 'admin', 'on', '>correct-horse', '~*', '&*', '+@all')
    await using admin = await connect(urlOf(cluster), { user: 'admin', password: 'correct-horse' })
    await admin.indexes({ timeoutMs }).create('by-tag', { prefix: 'doc:', paths: ['tags'] })
    for (const redis of clients) {
      for (const type of types)
        for (let i = 0; i < rounds(8, 2); i++) await redis.call(...filling(type, `big:${type}`, 1000))
      await redis.call('XGROUP', 'CREATE', 'events', 'g', 0, 'MKSTREAM')
      for (let i = 0; i < 50; i++) await redis.set(`doc:${i}`, document(), 'EX', 3600)
    }

    const runner = new Runner(admin, target, { s3, pieceEveryMs: 300, bytesPerSecond: 1 << 20 })
    const load = clients.map(async (redis) => {
      for (let step = 0; step < 60 || runner.count('base') === 0; step++, await sleep(10))
        await redis
          .call(...anyChange())
          .catch((error) => expect(error.message).toMatch(/no such key|the same|^(TRYAGAIN|UNCERTAIN)/))
    })
    await Promise.all([...load, must('backup', 'local', '--url', cluster.url)])
    const underLoad = runner.events.find((event) => event.type === 'base')!.at
    const [values, heads] = [await valuesAt(clients), headsOf(await recordsOfServer(admin))]
    const moment = new Date()
    await runner.reach(moment.getTime())
    await clients[0]!.flushall()
    await runner.reach(Date.now())
    await runner.stop()
    await cluster.close()

    const access = [target, '--s3-endpoint', s3.endpoint!, '--key-file', inside('restore.key')]
    const restore = (at: Date, ...to: string[]) => must('restore', ...access, '--at', at.toISOString(), ...to)
    await restore(moment, '--data-dir', inside('before'), ...keyed)
    await restore(underLoad, '--data-dir', inside('under-load'), ...keyed)
    for (const name of ['before', 'under-load', 'backups-1/local']) await must('check', inside(name), ...keyed)
    await using store = await openStore(inside('before'), { readOnly: true, encryption })
    expect(headsOf(recordsOfStore(store))).toEqual(heads)

    const { cluster: fresh } = await clusterOf(5, () => ({ encryption, clusterSecret: { secrets: ['a new secret'] } }))
    await restore(moment, '--url', fresh.url)
    await using client = await connect(urlOf(fresh), { user: 'admin', password: 'correct-horse' })
    expect(headsOf(await recordsOfServer(client))).toEqual(heads)
    expect(await valuesAt(clientsOf(fresh.node(3).port))).toEqual(values)
  })
})
