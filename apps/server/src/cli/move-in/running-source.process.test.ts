import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ciCases, rounds } from '@caskade/engine/testing'
import { freePort } from '@caskade/loadgen/testing'
import { describe, expect, test, vi } from 'vitest'
import { nodeWithCommands, startServer } from '../../testing/caskade-process.js'
import { follow } from '../../testing/following-import.js'
import { contentOf, hasRedis, RandomWrites, sourcePrograms, startSource, TestLink } from '../../testing/redis-data.js'
import { testCertificates } from '../../testing/test-certificates.js'
import { deployments, temporaryDirectory } from '../../testing/test-node.js'
import type { LoadRules } from './key-loader.js'
import { type Master, WriteApplier } from './write-applier.js'

vi.setConfig({ testTimeout: 180_000 })

const until = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 20 })
const inexact = { isExact: false }

/** Sends random writes until `stop` is called. */
function startLoad(port: number) {
  const [link, writes] = [new TestLink(port), new RandomWrites(7)]
  let [isStopped, batches] = [false, 0]
  const running = (async () => {
    for (; !isStopped; batches++) await link.tryPipeline(writes.next(20)).then(() => sleep(10))
  })()
  running.catch(() => {})
  return {
    some(end = batches + 5) {
      return until(() => expect(batches).toBeGreaterThan(end))
    },
    stop() {
      isStopped = true
      return running
    },
  }
}

describe.for(ciCases(sourcePrograms, -1))('$name', ({ program, isInstalled }) => {
  test.skipIf(!isInstalled)(
    'under load, nothing is lost or applied twice when the import, the connection or the node is killed',
    async () => {
      const diskless = program === 'redis-server' ? 'yes' : 'no'
      const { redis, link, url } = await startSource(
        { 'repl-backlog-size': '200mb', 'repl-diskless-sync': diskless },
        program,
      )
      const start = [
        await temporaryDirectory(),
        '--resp-port',
        `${await freePort()}`,
        '--http-port',
        `${await freePort()}`,
      ] as const
      let node = await startServer(...start)
      const load = startLoad(redis.port)
      await load.some()
      let run = follow(url, node.url)
      await run.waitForOutput('following the source')
      for (let round = rounds(3, 1); round > 0; round--) {
        await load.some()
        await run.stop('SIGKILL')
        run = follow(url, node.url)
        await run.waitForOutput('resuming the import where it stopped')
        await load.some()
        await link.run('CLIENT KILL TYPE replica')
        await run.waitForOutput('resuming the import where it stopped')
        await load.some()
        node.child.kill('SIGKILL')
        await node.ended
        node = await startServer(...start)
        await run.waitForOutput('resuming the import where it stopped')
      }
      await load.some()
      await load.stop()
      await link.run('CLIENT PAUSE 600000 WRITE')
      expect(await run.stop()).toMatchObject({ code: 0, err: expect.stringContaining('the clients can move now') })
      expect(await contentOf(node.respPort, inexact)).toEqual(await contentOf(redis.port, inexact))
      expect(`${await link.call('INFO', 'stats')}`).toContain('sync_full:1\r')
    },
  )
})

describe.skipIf(!hasRedis)('from redis-server', () => {
  test('a cluster follows a source under load, and loads it again if it cannot go on', async () => {
    const { redis, link, url } = await startSource({ 'repl-backlog-size': '200mb' })
    const node = await nodeWithCommands(deployments[1]!.testNode)
    const load = startLoad(redis.port)
    await link.run('SET gone 1')
    let run = follow(url, node.url)
    await run.waitForOutput('following the source')
    await load.some()
    await run.stop('SIGKILL')
    // Give the source a new replication history, so that the import cannot resume.
    await link.run(
      'DEL gone',
      `REPLICAOF 127.0.0.1 ${await freePort()}`,
      'REPLICAOF NO ONE',
      `REPLICAOF 127.0.0.1 ${await freePort()}`,
      'REPLICAOF NO ONE',
    )
    run = follow(url, node.url)
    await run.waitForOutput('everything is loaded again')
    await run.waitForOutput('following the source')
    await load.some()
    await link.run('FLUSHDB')
    await load.some()
    await load.stop()
    expect((await run.stop()).code).toBe(0)
    expect(await contentOf(node.respPort, inexact)).toEqual(await contentOf(redis.port, inexact))
  })

  test('a key does not expire while its renewal is on the way, also from a replica; --finish ends an import without its source', async () => {
    const { redis, link } = await startSource({ 'enable-debug-command': 'yes' })
    const replica = await startSource()
    await replica.link.run(`REPLICAOF 127.0.0.1 ${redis.port}`)
    await until(async () => expect(`${await replica.link.call('INFO')}`).toContain('master_link_status:up'))
    // Select database 3 before the import starts. The import's source is a Redis replica, which does not send this
    // SELECT again after its snapshot.
    await link.run('SELECT 3', 'SET first 1', 'WAIT 1 60000')
    const node = await nodeWithCommands()
    const run = follow(replica.url, node.url)
    await run.waitForOutput('in sync with the source')
    // The 50 ms expiry of `renewed` passes before the Caskade node receives the PEXPIREAT that extends it.
    await link.run(
      'DEBUG SET-ACTIVE-EXPIRE 0',
      'MULTI',
      'RPUSH renewed a',
      'PEXPIRE renewed 50',
      'DEBUG SLEEP 0.1',
      'PEXPIREAT renewed 4000000000000',
      'SET short 1 PX 1',
      'EXEC',
    )
    const own = new TestLink(node.respPort)
    await until(async () => expect(await own.run('SELECT 3', 'EXISTS renewed short')).toContain(2))
    await run.stop('SIGKILL')
    await replica.redis.stop()
    await expect(own.run('SET first 2')).rejects.toThrow(/^LOADING .*caskade import --finish/)
    expect(await node.caskade('import', '--finish')).toMatchObject({
      code: 0,
      err: expect.stringContaining('may be missing'),
    })
    expect(await contentOf(node.respPort)).toEqual({
      '3 first': { type: 'string', expiresAt: -1, value: '1' },
      '3 renewed': { type: 'list', expiresAt: 4e12, value: ['a'] },
    })
    const again = await node.caskade('import', '--from', `redis://127.0.0.1:${redis.port}`, '--follow')
    expect(again).toMatchObject({ code: 1, err: expect.stringContaining('--follow needs an empty node') })
  })

  test('a source that comes back empty deletes no key, unless --restart says so', async () => {
    const [{ link, url }, empty, node] = [await startSource(), await startSource(), await nodeWithCommands()]
    await link.run('SET only 1')
    const run = follow(url, node.url)
    await run.waitForOutput('in sync with the source')
    await run.stop('SIGKILL')
    expect(await follow(empty.url, node.url).ended).toMatchObject({
      code: 1,
      err: expect.stringContaining('the source is empty now'),
    })
    expect(await contentOf(node.respPort)).toHaveProperty(['0 only'])
    const again = follow(empty.url, node.url, '--restart')
    await again.waitForOutput('in sync with the source')
    expect((await again.stop()).code).toBe(0)
    expect(await contentOf(node.respPort)).toEqual({})
  })

  test('a write that Caskade lacks stops the import, each time; --dry-run names its command before', async () => {
    const { link, url } = await startSource()
    const node = await nodeWithCommands()
    const run = follow(url, node.url)
    await run.waitForOutput('in sync with the source')
    await link.run(
      'ZADD all 1 ada',
      'GEOSEARCHSTORE visitors all FROMMEMBER ada BYRADIUS 1 km',
      'DEL all',
      'SET after 1',
    )
    for (const ended of [await run.ended, await follow(url, node.url).ended])
      expect(ended).toMatchObject({
        code: 1,
        err: expect.stringContaining('cannot import GEOSEARCHSTORE "visitors": Caskade does not support this command'),
      })
    expect(await node.caskade('import', '--from', url, '--dry-run', '--no-progress')).toEqual({
      code: 1,
      out: 'would import 2 keys (1 string, 1 zset); 1 would not fit\n',
      err: 'does not fit: the command GEOSEARCHSTORE: clients of the source have used it, but Caskade does not support it\n',
    })
    const skipping = follow(url, node.url, '--skip')
    await skipping.waitForOutput('left out: GEOSEARCHSTORE "visitors"')
    expect((await skipping.stop()).code).toBe(0)
    expect(Object.keys(await contentOf(node.respPort))).toEqual(['0 after'])
  })

  test('with TLS and a user; where PSYNC is forbidden, it scans', async () => {
    const { files, directory } = await testCertificates()
    const port = await freePort()
    const { redis, link } = await startSource({
      'tls-port': port,
      'tls-cert-file': files.certFile,
      'tls-key-file': files.keyFile,
      'tls-ca-cert-file': files.caFile,
    })
    await link.tryPipeline(new RandomWrites(3).next(1500))
    await link.run(
      'ACL SETUSER mover on >p@ss ~* +@read +@connection +info +psync +replconf',
      'ACL SETUSER reader on >secret ~* +@read +@connection',
    )
    writeFileSync(join(directory, 'password'), 'secret\n')
    const expected = await contentOf(redis.port)
    const { caskade, respPort } = await nodeWithCommands()
    const tls = ['--from-ca-file', files.caFile, '--from-cert-file', files.certFile, '--from-key-file', files.keyFile]
    const as = (login: string) => `rediss://${login}@127.0.0.1:${port}`
    const reader = [as('reader'), '--from-password-file', join(directory, 'password'), ...tls]
    for (const source of [[as('mover:p%40ss'), ...tls], reader]) {
      await new TestLink(respPort).run('FLUSHALL')
      const { code, err } = await caskade('import', '--from', ...source)
      expect([code, err.includes('refuses PSYNC')], err).toEqual([0, source === reader])
      expect(await contentOf(respPort)).toEqual(expected)
      expect((await caskade('compare', ...source)).code).toBe(0)
    }
    await new TestLink(respPort).run('FLUSHALL')
    const failureOf = async (...args: string[]) => (await caskade('import', '--from', ...args)).err
    expect(await failureOf(...reader, '--follow')).toContain('Give its user +psync and +replconf')
    expect(await failureOf(as('mover:hunter2'), ...tls)).toMatch(/^(?!.*hunter2).*WRONGPASS/s)
    expect(await failureOf(as('mover:p%40ss'))).toContain('give that authority with --from-ca-file')
  })

  test('from a Redis Cluster, also when a slot moves', async () => {
    const masters = []
    for (const slots of ['0 8000', '8001 16383']) {
      const bus = await freePort()
      const master = { bus, ...(await startSource({ 'cluster-enabled': 'yes', 'cluster-port': bus })) }
      masters.push(master)
      await master.link.run(`CLUSTER ADDSLOTSRANGE ${slots}`, `CLUSTER SET-CONFIG-EPOCH ${masters.length}`)
    }
    const [a, b] = masters as [(typeof masters)[0], (typeof masters)[0]]
    await a.link.run(`CLUSTER MEET 127.0.0.1 ${b.redis.port} ${b.bus}`)
    for (const { link } of masters)
      await until(async () => expect(`${await link.call('CLUSTER', 'INFO')}`).toContain('cluster_state:ok'))
    // Each master accepts only the keys in its own slots.
    const write = () =>
      Promise.all(
        [a, b].map(({ link }) => link.tryPipeline(Array.from({ length: 100 }, (_, i) => ['RPUSH', `list:${i}`, 'a']))),
      )
    const expected = async () =>
      Object.assign({}, ...(await Promise.all([a, b].map(({ redis }) => contentOf(redis.port, { databases: 1 })))))
    await write()
    const { caskade, respPort, url } = await nodeWithCommands()
    expect((await caskade('import', '--from', b.url)).out).toBe('imported 100 keys (100 list)\n')
    await new TestLink(respPort).run('FLUSHALL')

    const run = follow(a.url, url)
    await run.waitForOutput('in sync with the source')
    await write()
    await b.link.run('SET foo 1')
    const [idOfA, idOfB] = [await a.link.call('CLUSTER', 'MYID'), await b.link.call('CLUSTER', 'MYID')]
    await a.link.run(`CLUSTER SETSLOT 12182 IMPORTING ${idOfB}`)
    await b.link.run(`CLUSTER SETSLOT 12182 MIGRATING ${idOfA}`, `MIGRATE 127.0.0.1 ${a.redis.port} foo 0 60000`)
    for (const { link } of masters) await link.run(`CLUSTER SETSLOT 12182 NODE ${idOfA}`)
    await run.waitForOutput('everything is loaded again')
    await run.waitForOutput('in sync with the source')
    await write()
    expect((await run.stop()).code).toBe(0)
    expect(await contentOf(respPort)).toEqual(await expected())
    expect((await caskade('compare', a.url)).out).toBe('compared 101 keys of the source: no difference\n')
  })

  test('compare names each difference', async () => {
    const { link, url } = await startSource()
    const { caskade, respPort } = await nodeWithCommands()
    const streams = ['entries', 'last', 'groups', 'pending'].flatMap((key) => [
      `XADD ${key} 1-1 a 1`,
      `XGROUP CREATE ${key} g 0`,
      `XREADGROUP GROUP g c STREAMS ${key} >`,
    ])
    await link.run(
      'MSET same 1 missing 1 value 1 type 1 never 1',
      'SET later 1 EX 100000',
      'RPUSH list a b',
      'RPUSH size a',
      'SADD set a',
      'HSET hash a 1',
      'ZADD zset 0 a',
      'ZADD score 1 a',
      ...streams,
    )
    await caskade('import', '--from', url)
    await link.run(
      'XADD entries 2-1 a 1',
      'XSETID last 9-9',
      'XGROUP SETID groups g 0',
      'XACK pending g 1-1',
      'SELECT 2',
      'SET other 1',
    )
    await new TestLink(respPort).run(
      ...[
        'DEL missing type set zset',
        'SET value 2',
        'SADD type 1',
        'EXPIRE never 100000',
        'EXPIRE later 200000',
        'LSET list 1 c',
        'RPUSH size b',
      ],
      ...['SADD set b', 'HSET hash a 2', 'ZADD zset 0 b', 'ZADD score 1.5 a', 'XADD entries 2-1 a 2', 'SET extra 1'],
    )
    const { code, out } = await caskade('compare', url)
    expect(code).toBe(1)
    expect(out.trim().split('\n').sort()).toEqual([
      '"entries": its entries differ',
      '"extra": it exists only in Caskade',
      '"groups": its groups differ',
      '"hash": its member "a" is missing or differs',
      '"last": its last id differs',
      '"later": its expiry differs',
      '"list": its elements differ',
      '"missing": it is missing in Caskade',
      '"never": its expiry differs',
      '"other" in database 2: it is missing in Caskade',
      '"pending": the pending entries of its group "g" differ',
      '"score": its member "a" is missing or differs',
      '"set": its member "a" is missing or differs',
      '"size": it has 2 members in Caskade, and 1 at the source',
      '"type": it is a set in Caskade, and a string at the source',
      '"value": its value differs',
      '"zset": its member "a" is missing or differs',
      'compared 17 keys of the source: 17 differences',
    ])
  })
})

describe.for(deployments)('$where', ({ testNode }) => {
  test('the position key exists after every round trip of a replicated flush', async () => {
    const { respPort } = await nodeWithCommands(testNode)
    const [link, observer] = [new TestLink(respPort), new TestLink(respPort)]
    const send = link.tryPipeline.bind(link)
    link.tryPipeline = async (commands) => {
      const replies = await send(commands)
      expect(await observer.run('SELECT 0', 'EXISTS caskade:import:0')).toContain(1)
      return replies
    }
    const applier = new WriteApplier({ number: 0 } as Master, link, {} as LoadRules)
    for (const [name, database, sizes] of [
      ['flushdb', 0, [1, 1]],
      ['flushdb', 1, [452, 0]],
      ['flushall', 0, [1, 0]],
    ] as const) {
      await observer.run('SELECT 1', 'SET other 1', 'SELECT 0', 'SET caskade:import:0 incomplete', 'RPUSH list a')
      await observer.run(...Array.from({ length: 450 }, (_, i) => `SET key:${i} 1`))
      await applier.flush(name, database)
      const [, first, , second] = await observer.run('SELECT 0', 'DBSIZE', 'SELECT 1', 'DBSIZE')
      expect([first, second], `${name} ${database}`).toEqual(sizes)
    }
  })
})
