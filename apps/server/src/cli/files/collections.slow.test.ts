import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RespClient } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { caskade } from '../../testing/caskade-process.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'

const many = (count: number, args: (i: number) => string[]) => Array.from({ length: count }, (_, i) => args(i)).flat()
const binary = Buffer.of(0xff, 0, 0x22)
const expiresAt = '4102444800000'

const filling = [
  ['SET', 'a', '{"x": 1, "type": "hash"}'],
  ['HSET', 'hash', 'z', '1', 'a', binary, binary, ''],
  ['HSET', 'large hash', ...many(2500, (i) => [`field ${i}`, `${i}`])],
  ['RPUSH', 'list', ...many(2000, (i) => [`${i % 7}`]), ...many(3, (i) => [`${i}`.repeat(600_000)])],
  ['PEXPIREAT', 'list', expiresAt],
  ['SET', 'middle', 'text'],
  ['SADD', binary, 'one', binary],
  ['ZADD', 'zset', '-inf', 'low', '0.1', 'a', '1e300', 'b', 'inf', 'high', '-3', binary],
  ...Array.from({ length: 5 }, (_, i) => ['XADD', 'stream', `${i + 1}-1`, 'n', `${i}`, 'n', binary]),
  ['XGROUP', 'CREATE', 'stream', 'workers', '0'],
  ['XGROUP', 'CREATECONSUMER', 'stream', 'workers', 'idle'],
  ['XREADGROUP', 'GROUP', 'workers', 'busy', 'COUNT', '3', 'STREAMS', 'stream', '>'],
  ['XACK', 'stream', 'workers', '2-1'],
  ['XDEL', 'stream', '5-1'],
  ['XADD', 'empty', 'MAXLEN', '0', '7-7', 'n', '1'],
  ['SELECT', '3'],
  ['RPUSH', 'list', 'of database 3'],
  ['SELECT', '0'],
]

const reading = [
  ['DBSIZE'],
  ['MGET', 'a', 'middle'],
  ['HGETALL', 'hash'],
  ['HGETALL', 'large hash'],
  ['LRANGE', 'list', '0', '-1'],
  ['PEXPIRETIME', 'list'],
  ['SMEMBERS', binary],
  ['ZRANGE', 'zset', '0', '-1', 'WITHSCORES'],
  ['XRANGE', 'stream', '-', '+'],
  ['XINFO', 'STREAM', 'stream'],
  ['XINFO', 'GROUPS', 'stream'],
  ['XPENDING', 'stream', 'workers'],
  ['XINFO', 'STREAM', 'empty'],
  ['SELECT', '3'],
  ['LRANGE', 'list', '0', '-1'],
  ['SELECT', '0'],
]

async function opened(start = testNode) {
  const { node, url } = await start({ password: 'password' })
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => client.close())
  await client.call('AUTH', 'password')
  return {
    async call(commands: (string | Buffer)[][]) {
      const replies: string[] = []
      for (const args of commands) replies.push(await client.call(...args))
      expect(replies.filter((reply) => reply.startsWith('-'))).toEqual([])
      return replies
    },
    url,
    run: (...args: string[]) => caskade([...args, '--url', url, '--password', 'password']),
  }
}

describe.each(deployments)('$where', (deployment) => {
  test('an export of all types is imported with the same content, also twice and over other records', async () => {
    const [source, target] = [await opened(deployment.testNode), await opened()]
    await source.call(filling)
    await target.call([
      ['SET', 'list', 'old'],
      ['HSET', 'hash', 'old', '1'],
    ])
    const expected = await source.call(reading)
    for (const format of ['ndjson', 'json']) {
      const path = join(await temporaryDirectory(), 'records')
      expect(await source.run('export', path, '--format', format)).toMatchObject({
        code: 0,
        out: expect.stringContaining(' 10 records'),
      })
      const text = readFileSync(path, 'utf8')
      expect(Math.max(...text.split('\n').map(({ length }) => length))).toBeLessThan(1.1 * 2 ** 20)
      if (format === 'json')
        expect(JSON.parse(text)).toContainEqual({
          key: 'empty',
          type: 'stream',
          groups: [],
          lastId: '7-7',
          maxDeletedId: '0-0',
          entriesAdded: 1,
        })
      expect(await target.run('import', path)).toMatchObject({ code: 0, out: expect.stringContaining(' 10 records') })
      const found = await target.call(reading)
      for (const [i, args] of reading.entries())
        expect(found[i]!.slice(0, 100_000), `${args}`).toBe(expected[i]!.slice(0, 100_000))
      expect(found.join() === expected.join()).toBe(true)
    }

    const read = (accept: string) =>
      fetch(`${source.url}/api/v1/kv/zset`, { headers: { accept, authorization: 'Bearer password' } })
    const { timestamp: _, ...response } = (await (await read('application/json')).json()) as Record<string, unknown>
    expect(response).toEqual({
      key: 'zset',
      type: 'zset',
      size: 5,
      members: [
        ['low', '-inf'],
        [{ base64: '/wAi' }, -3],
        ['a', 0.1],
        ['b', 1e300],
        ['high', 'inf'],
      ],
      version: expect.any(Number),
    })
    expect((await read('application/octet-stream')).status).toBe(406)
    expect((await source.run('scan', '--prefix', 'l')).out).toMatch(
      /large hash .* \(hash with 2,500 members\)\nlist .* \(list with 2,003 members\)\n$/,
    )
    expect(JSON.parse((await source.run('get', 'hash')).out).members).toEqual([
      ['z', '1'],
      ['a', { base64: '/wAi' }],
      [{ base64: '/wAi' }, ''],
    ])
    expect((await source.run('history', 'on')).code).toBe(0)
    const watched = await source.run('watch', '--prefix', 'zset', '--since', 'snapshot', '--limit', '1')
    expect(watched.out).toBe('snapshot  put  zset  (zset)\n')
    expect(await source.run('export', '--format', 'csv')).toMatchObject({
      code: 1,
      err: expect.stringContaining('CSV cannot hold'),
    })
  })
})

test('bad lines of collections are named, and later pieces of their keys are not stored', async () => {
  const { call, run } = await opened()
  await call([['RPUSH', 'kept', 'a']])
  const path = join(await temporaryDirectory(), 'records.ndjson')
  const lines = [
    { key: 'kept', type: 'list' },
    { key: 'kept', type: 'list', more: true, members: ['b'] },
    { key: 'zset', type: 'zset', members: [['a', 'high']] },
    { key: 'hash', type: 'hash', members: [['a']] },
    { key: 'stream', type: 'stream', members: [['0-0', ['a', 'b']]] },
    { key: 'good', value: 'replaced' },
    { key: 'good', type: 'set', members: ['a'], expiresAt: '2100-01-01T00:00:00Z' },
  ]
  writeFileSync(path, lines.map((line) => JSON.stringify(line)).join('\n'))
  expect(await run('import', path)).toMatchObject({
    code: 1,
    err: expect.stringContaining('line 1, column 1: a line with the type list must have the field "members"'),
  })
  const { code, err } = await run('import', path, '--skip-bad-lines')
  expect([code, err.match(/line \d(?=, column)/g)]).toEqual([0, [1, 2, 3, 4, 5].map((line) => `line ${line}`)])
  expect(await call([['LLEN', 'kept'], ['SCARD', 'good'], ['PEXPIRETIME', 'good'], ['DBSIZE']])).toEqual([
    ':1\r\n',
    ':1\r\n',
    `:${expiresAt}\r\n`,
    ':2\r\n',
  ])
})
