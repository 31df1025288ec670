import { describe, expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { follow } from '../../testing/following-import.js'
import { contentOf, hasRedis, startSource, TestLink } from '../../testing/redis-data.js'

const times = <T>(length: number, make: (i: number) => T) => Array.from({ length }, (_, i) => make(i))
const mebibyte = (i: number) => `${i}`.padEnd(1 << 20, 'x')

async function followIntoCluster() {
  const cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => cluster.close())
  const source = await startSource({ 'repl-backlog-size': '200mb', 'proto-max-bulk-len': '512mb' })
  const run = follow(source.url, cluster.url)
  await run.waitForOutput('in sync with the source')
  return { ...source, cluster, run }
}

describe.skipIf(!hasRedis)('an import that follows into a cluster', () => {
  test('applies transactions, scripts and commands that are too large for one transaction', async () => {
    const { cluster, link, redis, run } = await followIntoCluster()
    await link.run('SET gone 1', 'MULTI', 'INCR count', 'FLUSHDB', 'INCR count', 'EXEC', 'SELECT 2')
    await link.pipeline([
      ['MULTI'],
      ...times(13, (i) => ['APPEND', `long:${i}`, mebibyte(i)]),
      ['EXEC'],
      ['EVAL', "for i = 0, 12 do redis.call('append', 'long:' .. i, 'end') end", '0'],
      ['EVAL', "for i = 1, 2500 do redis.call('incr', 'count:' .. i % 50) end", '0'],
      ['LPUSH', 'list', ...times(13, mebibyte)],
      ['RPOP', 'list', '6'],
      ['MSETNX', ...times(3000, (i) => [`key:${i}`, `${-i}`]).flat()],
      ['RPUSH', 'numbers', ...times(200, String)],
      ['SORT', 'numbers', 'BY', 'key:*', 'GET', 'count:*', 'GET', '#', 'STORE', 'sorted'],
      ['DEL', ...times(2950, (i) => `key:${i}`)],
    ])
    const { code, err } = await run.stop()
    expect(code, err).toBe(0)
    expect(await contentOf(cluster.port)).toEqual(await contentOf(redis.port))
  })

  test('names the key of a write that is refused, and goes on behind it with --skip', async () => {
    const { cluster, link, url, run } = await followIntoCluster()
    await link.pipeline([
      ['SELECT', '2'],
      ['MULTI'],
      ['INCR', 'before'],
      ['SETRANGE', 'sparse', `${20 << 20}`, 'x'],
      ['XADD', 'wide', '*', ...times(14, mebibyte)],
      ['INCR', 'after'],
      ['EXEC'],
    ])
    expect(await run.ended).toMatchObject({
      code: 1,
      err: expect.stringContaining('cannot import SETRANGE "sparse" in database 2'),
    })
    const skipping = follow(url, cluster.url, '--skip')
    await skipping.waitForOutput('resuming the import where it stopped')
    await skipping.waitForOutput('left out: SETRANGE "sparse" in database 2')
    await skipping.waitForOutput('left out: XADD "wide" in database 2')
    await link.call('SET', 'long', 'x'.repeat(9 << 20))
    await skipping.waitForOutput('left out: SET "long" in database 2')
    await link.call('BITOP', 'NOT', '', 'before')
    await skipping.waitForOutput('left out: BITOP "", "before" in database 2')
    expect(await skipping.stop()).toMatchObject({ code: 0, out: expect.stringContaining('4 left out') })
    expect(`${await new TestLink(cluster.port).run('SELECT 2', 'MGET before after', 'DBSIZE')}`).toBe('OK,1,1,2')
  })
})
