import { describe, expect, test } from 'vitest'
import { clientOf } from '../../testing/api-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments } from '../../testing/test-node.js'

// Tests that every condition of a request is enforced, wherever it is given, and that repeated options, keys and
// requests take effect the right number of times.

/** Returns all lists of `length` elements drawn from `members`, with repetition. */
const listsOf = <T>(members: readonly T[], length: number): T[][] =>
  length === 0 ? [[]] : listsOf(members, length - 1).flatMap((list) => members.map((member) => [...list, member]))

/** In a cluster, these keys are in different partitions. */
const keys = ['a', 'b', 'c']
/** A timestamp in the year 2200. */
const far = 7_258_118_400_000

describe.each(deployments)('$where', ({ testNode }) => {
  async function start() {
    const { node } = await testNode()
    const http = clientOf(node)
    const set = async (key: string, value = 'old'): Promise<number> =>
      (await http.put(key, JSON.stringify({ value }))).body.version
    const valuesOf = async (names = keys): Promise<unknown[]> =>
      (await http.batch(...names)).body.items.map(({ value }: { value: unknown }) => value)
    return { ...http, set, valuesOf, redis: await redisClient(node), other: () => redisClient(node) }
  }

  test('If-Match, If-None-Match and the condition in the body must all hold', async () => {
    const { ask, set, valuesOf } = await start()
    for (const method of ['PUT', 'DELETE'])
      for (const [matches, differs, inBody] of listsOf([true, false, undefined], 3)) {
        const version = await set('a')
        const tags = (hasIt: boolean) => `"${version + 1}", "${hasIt ? version : version + 2}", "${version + 3}"`
        const headers = {
          ...(matches !== undefined && { 'if-match': tags(matches) }),
          ...(differs !== undefined && { 'if-none-match': tags(!differs) }),
        }
        const condition = inBody === undefined ? undefined : { ifVersion: inBody ? version : version + 1 }
        const body = JSON.stringify({ value: method === 'PUT' ? 'new' : undefined, condition })
        const { status } = await ask(method, '/api/v1/kv/a', body, headers)
        const holds = ![matches, differs, inBody].includes(false)
        expect([status, ...(await valuesOf(['a']))], `${method} ${JSON.stringify(headers)} ${body}`).toEqual(
          holds ? [200, method === 'PUT' ? 'new' : undefined] : [412, 'old'],
        )
      }
  })

  test('a value as bytes and a read have both conditions too, and If-Match comes first', async () => {
    const { ask, get, set } = await start()
    for (const [matches, differs] of listsOf([true, false], 2)) {
      const version = await set('a')
      const headers = {
        'if-match': `"${version + Number(!matches)}"`,
        'if-none-match': `"${version + Number(differs)}"`,
      }
      expect((await get('a', headers)).status).toBe(!matches ? 412 : differs ? 200 : 304)
      const { status } = await ask('PUT', '/api/v1/kv/a', 'new', {
        ...headers,
        'content-type': 'application/octet-stream',
      })
      expect(status).toBe(matches && differs ? 200 : 412)
    }
    for (const key of ['a', 'absent'])
      expect(
        (await ask('PUT', `/api/v1/kv/${key}`, '{"value": 1}', { 'if-match': '*', 'if-none-match': '*' })).status,
      ).toBe(412)
  })

  test.for([keys, ['{a}1', '{a}2', '{a}3']].map((names) => ({ names })))(
    'each condition of several operations counts: $names',
    async ({ names }) => {
      const { write, transact, set, valuesOf, redis } = await start()
      for (const variant of ['batch', 'transaction', 'client'])
        for (const holds of listsOf([true, false], 3)) {
          const versions = await Promise.all(names.map((key) => set(key)))
          const requiredVersions = versions.map((version, i) => (holds[i] ? version : version + 1))
          const failed = versions.flatMap((version, operation) => (holds[operation] ? [] : [{ operation, version }]))
          const operations = names.map((key, i) => ({
            key,
            value: 'new',
            condition: { ifVersion: requiredVersions[i] },
          }))
          if (variant === 'client') {
            const args = names.map((key, i) => `${key} 1 new 0 ${requiredVersions[i]}`).join(' ')
            expect((await redis.last(`CASKADE.WRITE ${args}    0 0`)) === ':-1').toBe(failed.length > 0)
          } else {
            const { status, body } = await (variant === 'batch' ? write(...operations) : transact(operations))
            expect([status, body.failed ?? []]).toEqual([failed.length > 0 ? 412 : 200, failed])
          }
          expect(await valuesOf(names), `${variant} ${holds}`).toEqual(
            names.map(() => (failed.length > 0 ? 'old' : 'new')),
          )
        }
    },
  )

  test('the options of SET count together, in any order and also twice', async () => {
    const { redis } = await start()
    const args = ['NX', 'XX', 'GET', 'KEEPTTL', `PXAT ${far + 1}`, `PXAT ${far + 2}`]
    for (const exists of [true, false])
      for (const options of listsOf(args, 3)) {
        const has = (word: string) => options.includes(word)
        const expiry = options.findLast((word) => word.startsWith('PXAT'))?.slice(5)
        const isWrong = (has('NX') && has('XX')) || (has('KEEPTTL') && expiry !== undefined)
        const writes = !isWrong && !has(exists ? 'NX' : 'XX')
        const old = exists ? ['old', `:${far}`] : ['$-1', ':-2']
        const reply = isWrong ? '-ERR syntax error' : has('GET') ? old[0] : writes ? '+OK' : '$-1'
        const after = writes ? ['new', `:${expiry ?? (exists && has('KEEPTTL') ? far : -1)}`] : old
        const command = `SET a new ${options.join(' ')}`
        const [, ...replies] = await redis.all(
          exists ? `SET a old PXAT ${far}` : 'DEL a',
          command,
          'GET a',
          'PEXPIRETIME a',
        )
        expect(replies, `${command}, ${exists ? 'with' : 'without'} a record`).toEqual([reply, ...after])
      }
  })

  test('the conditions of EXPIRE count together', async () => {
    const { redis } = await start()
    for (const old of [undefined, far - 1, far, far + 1])
      for (const options of listsOf(['NX', 'XX', 'GT', 'LT'] as const, 2)) {
        const before = old ?? Number.POSITIVE_INFINITY
        const holds = { NX: old === undefined, XX: old !== undefined, GT: far > before, LT: far < before }
        const isWrong = options[0] !== options[1] && (options.includes('NX') || !options.includes('XX'))
        const isSet = !isWrong && options.every((option) => holds[option])
        const command = `PEXPIREAT a ${far} ${options.join(' ')}`
        const [, ...replies] = await redis.all(old ? `SET a 1 PXAT ${old}` : 'SET a 1', command, 'PEXPIRETIME a')
        const reply = isWrong ? expect.stringMatching(/^-ERR .* not compatible/) : `:${Number(isSet)}`
        expect(replies, `${command} after ${old}`).toEqual([reply, `:${isSet ? far : (old ?? -1)}`])
      }
  })

  test('each watched key counts, and a second WATCH of a key does not forget its change', async () => {
    const { redis, other } = await start()
    const writer = await other()
    const all = keys.join(' ')
    for (const changed of keys)
      for (const [first, second] of [
        [[`WATCH ${all}`], []],
        [keys.map((key) => `WATCH ${key}`), []],
        [[`WATCH ${all} ${all}`], [`WATCH ${all}`]],
        [[`WATCH ${changed}`], [`WATCH other ${all}`]],
      ] as const) {
        await redis.all('MSET a 1 b 1 c 1 done no', ...first)
        await writer.all(`SET ${changed} 2`)
        const replies = await redis.all(...second, 'MULTI', 'SET done yes', 'EXEC', 'GET done')
        expect(replies.slice(-2), `${changed}: ${first}; ${second}`).toEqual(['*-1', 'no'])
      }
  })

  test('each key of MSETNX is a condition', async () => {
    const { redis } = await start()
    for (const present of keys) {
      const replies = await redis.all('DEL a b c', `SET ${present} old`, 'MSETNX a 1 b 1 c 1', 'EXISTS a b c')
      expect(replies.slice(2)).toEqual([':0', ':1'])
    }
  })

  test('a command or a key that comes twice counts twice, in its order', async () => {
    const { redis, write, valuesOf } = await start()
    expect(await redis.all('INCR a', 'INCR a', 'SET b 1 NX', 'SET b 1 NX')).toEqual([':1', ':2', '+OK', '$-1'])
    expect(await redis.last('MULTI', 'INCR a', 'INCR b', 'INCR a', 'INCR b', 'EXEC')).toBe('*4 :3 :2 :4 :3')
    expect(await redis.all('MSET a 1 b 2 a 3 b 4', 'MGET a b a', 'EXISTS a b a', 'DEL a b a b')).toEqual([
      '+OK',
      '*3 3 4 3',
      ':3',
      ':2',
    ])
    const twice = ['first', 'second'].flatMap((value) => keys.map((key) => ({ key, value, condition: 'ifNotExists' })))
    expect((await write(...twice)).status).toBe(200)
    expect(await valuesOf()).toEqual(['second', 'second', 'second'])
  })

  test('a write that is sent again with its token has its first answer, and no second effect', async () => {
    const { redis, transact, set, valuesOf } = await start()
    for (const names of [['a'], keys]) {
      const operations = names.map((key) => ({ key, value: 'new' }))
      const args = names.map((key) => `${key} 1 new 0 `).join(' ')
      const byLane = (serial: number, again: number) =>
        redis.last(`CASKADE.WRITE ${args}   lane${names.length} ${serial} ${again}`)
      const byToken = async () => (await transact(operations, `token ${names}`)).text
      for (const [first, again] of [
        [byToken, byToken],
        [() => byLane(2, 0), () => byLane(2, 1)],
        // In this case, the request that is flagged as a retry arrives first, and the original request arrives after
        // it.
        [() => byLane(3, 1), () => byLane(3, 0)],
      ] as const) {
        const response = await first()
        expect(await valuesOf(names)).toEqual(names.map(() => 'new'))
        for (const key of names) await set(key, 'later')
        expect([await again(), await again()]).toEqual([response, response])
        expect(await valuesOf(names)).toEqual(names.map(() => 'later'))
      }
      expect(await byLane(2, 1)).toContain(
        'the retried write was ignored, because this client has already made a newer write with the same idempotency token',
      )
      expect((await transact([{ key: 'a', value: 'other' }], `token ${names}`)).status).toBe(409)
      expect(await valuesOf(names)).toEqual(names.map(() => 'later'))
    }
  })
})
