import { databasePrefixes } from '@caskade/engine'
import { describe, expect, test } from 'vitest'
import { percentEncode } from '../../keyspace/percent-bytes.js'
import { clientOf } from '../../testing/api-client.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, testNode as standaloneNode } from '../../testing/test-node.js'
import { basic, httpAs, withOwnSecret } from '../../testing/user-clients.js'
import { routePermissions } from './route-permissions.js'

const membersPath = '/api/v1/collections/members'
const shape = (route: string) => route.replace(/:\w+|\{\w+\}/g, '*')

test('every documented route has its right in the table', async () => {
  const { paths } = (await clientOf((await standaloneNode()).node).ask('GET', '/openapi.json')).body
  // The default bucket has a path of its own in the document, but is served by the route of all buckets.
  const withPrefix = (path: string) => path.replace(/buckets\/$/, 'buckets/{prefix}')
  const routes = Object.entries(paths as Record<string, object>).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => shape(`${method.toUpperCase()} ${withPrefix(path)}`)),
  )
  expect(routes).toContain('PUT /api/v1/users/*')
  expect(Object.keys(routePermissions).map(shape)).toEqual(expect.arrayContaining(routes))
})

/**
 * Returns requests for a key on every route whose operations the router checks, each with the permission that it
 * requires.
 */
const withKey = (key: string): [route: string, command: string, permission: string, path: string, body?: object][] => {
  const after = (type: string) => ({
    operations: [
      { type: 'put', key: 'own:first', value: 1 },
      { type, key, ...(type === 'put' && { value: 1 }), ...(type === 'check' && { condition: { ifVersion: 0 } }) },
    ],
  })
  return [
    ['GET /api/v1/kv/:key', 'get', 'R', `/api/v1/kv/${key}`],
    // HEAD goes through Fastify instead of `DirectRoute`.
    ['HEAD /api/v1/kv/:key', 'get', 'R', `/api/v1/kv/${key}`],
    ['PUT /api/v1/kv/:key', 'set', 'W', `/api/v1/kv/${key}`, { value: 1 }],
    ['DELETE /api/v1/kv/:key', 'del', 'W', `/api/v1/kv/${key}`],
    ['POST /api/v1/kv/batch', 'get', 'R', '/api/v1/kv/batch', { keys: ['own:first', key] }],
    ...['', '?atomic=false'].flatMap(
      (query): ReturnType<typeof withKey> => [
        ['POST /api/v1/kv/batch/write', 'set', 'W', `/api/v1/kv/batch/write${query}`, after('put')],
        ['POST /api/v1/kv/batch/write', 'del', 'W', `/api/v1/kv/batch/write${query}`, after('delete')],
      ],
    ),
    ['POST /api/v1/transactions', 'get', 'R', '/api/v1/transactions', after('get')],
    ['POST /api/v1/transactions', 'set', 'W', '/api/v1/transactions', after('put')],
    ['POST /api/v1/transactions', 'del', 'W', '/api/v1/transactions', after('delete')],
    ['POST /api/v1/transactions', 'exists', '', '/api/v1/transactions', after('check')],
  ]
}

describe.each(deployments)('$where', ({ testNode }) => {
  async function start(rules: string) {
    const { node, url } = await testNode({ ...withOwnSecret, killDemoNode: () => {} })
    const admin = await redisClient(node)
    const set = async (more: string) => expect(await admin.last(`ACL SETUSER ada ${more}`)).toBe('+OK')
    await set(`on nopass ${rules}`)
    return { node, url, admin, set, ask: httpAs(node, 'ada') }
  }

  test('each route is refused without its right', async () => {
    const { set, ask } = await start('~* &*')
    const forAnyUser: string[] = []
    for (const [route, { command }] of Object.entries(routePermissions)) {
      const [method, pattern] = route.split(' ') as [string, string]
      if (command === undefined) forAnyUser.push(route)
      // Skip `/metrics`, which needs no login from a loopback address.
      if (command === undefined || pattern === '/metrics') continue
      await set(`+@all -${command}`)
      const path = pattern.replace(/:.*?(?=\/|$)/, '1') + (pattern.endsWith('give-up') ? '?nodes=9' : '')
      const { status, body } = await ask(method, path, method === 'PUT' || method === 'POST' ? {} : undefined)
      expect([route, status, body.error.message]).toEqual([route, 403, expect.stringContaining(`'${command}' command`)])
    }
    const checked = [...withKey('').map(([route]) => route), `POST ${membersPath}`]
    expect(forAnyUser.filter((route) => !checked.includes(route))).toEqual(
      ['livez', 'readyz', 'openapi.json', '', 'page/index.js', 'page/index.css', 'page/icon.svg', 'page/user'].map(
        (path) => `GET /${path}`,
      ),
    )
  })

  test('each operation needs its command and its key, and a refused request writes nothing', async () => {
    const { admin, set, ask } = await start('')
    for (const [route, command, permission, path, body] of withKey('other')) {
      const status = async () => (await ask(route.split(' ')[0]!, path, body)).status
      const opposite = { R: '%W~other', W: '%R~other' }[permission] ?? ''
      await admin.last('FLUSHALL')
      for (const rules of [`resetkeys ~own:* ${opposite} +@all`, `allkeys +@all -${command}`]) {
        await set(rules)
        expect(await status(), `${route} ${command} with ${rules}`).toBe(403)
      }
      expect(await admin.last('DBSIZE')).toBe(':0')
      await set(`resetkeys ~own:* %${permission || 'W'}~other -@all +set +${command}`)
      expect([200, 404], route).toContain(await status())
    }
    await set('resetkeys ~*:a +@all')
    expect((await ask('GET', `/api/v1/kv/${percentEncode(databasePrefixes[1]!)}own:a`)).status).toBe(403)
  })

  test('a page of members needs its key, and the command that reads its type', async () => {
    const { admin, set, ask } = await start('')
    await admin.all('HSET hscan f v', 'RPUSH lrange v', 'SADD sscan v', 'ZADD zrange 1 v', 'XADD xrange * f v')
    const read = (key: string) => ask('POST', membersPath, { key })
    for (const name of ['hscan', 'lrange', 'sscan', 'zrange', 'xrange']) {
      await set(`allkeys +@all -${name}`)
      expect(await read(name)).toMatchObject({ status: 403, text: expect.stringContaining(`'${name}' command`) })
      await set(`resetkeys %R~${name} -@all +${name}`)
      expect((await read(name)).body.members).toHaveLength(1)
    }
    for (const rules of ['resetkeys ~own:* %W~* +@all', 'allkeys -@all +set']) {
      await set(rules)
      expect([(await read('hscan')).status, (await read('missing')).status]).toEqual([403, 403])
    }
    await set('resetkeys ~*:a +@all')
    expect((await read(`${Buffer.from(databasePrefixes[1]!)}own:a`)).status).toBe(403)
  })

  test('listings, queries and changes need a pattern that covers their prefix', async () => {
    const { admin, ask } = await start('~own:* +@read')
    await admin.all('CASKADE.HISTORY ON', 'CASKADE.INDEX CREATE own own: x', 'CASKADE.INDEX CREATE wide o x')
    await admin.last('MSET own:a {"x":1} other {"x":2} p {"x":3}')
    await expect.poll(() => admin.last('CASKADE.INDEX LIST'), { timeout: 30_000 }).not.toContain('"isReady":false')
    const beyond = ['kv', 'kv?prefix=own', 'kv?databases=true', 'changes', 'changes?prefix=o', 'explain/other']
    for (const path of [...beyond, 'indexes/wide/records', 'indexes/wide/check', 'indexes/unknown/records'])
      expect((await ask('GET', `/api/v1/${path}`)).status, path).toBe(403)
    const cursorAt = (key: string) => `kv?prefix=own:&cursor=a${Buffer.from(key).toString('base64url')}`
    for (const path of ['kv?prefix=own:', cursorAt('a'), 'indexes/own/records'])
      expect((await ask('GET', `/api/v1/${path}`)).body.items, path).toMatchObject([{ key: 'own:a' }])
    expect((await ask('GET', `/api/v1/${cursorAt('own:b')}`)).body.items).toEqual([])
  })

  test.each(['resetkeys -info', 'off'])('streams go on while they are allowed, and end after %s', async (rules) => {
    const { url, admin, set } = await start('~own:* +@read +info')
    await admin.last('CASKADE.HISTORY ON')
    const open = async (path: string) =>
      (await fetch(`${url}/${path}`, { headers: basic('ada') })).body!.pipeThrough(new TextDecoderStream()).getReader()
    const until = async (reader: ReadableStreamDefaultReader<string>, expected: string) => {
      let text = ''
      while (!text.includes(expected)) text += (await reader.read()).value ?? expect.unreachable()
      return text
    }
    const streams = [await open('api/v1/changes?prefix=own:'), await open('page/events')] as const
    await set('~more')
    await admin.last(`MSET own:a 1 hidden ${'x'.repeat(100_000)}`)
    await until(streams[0], 'own:a')
    await until(
      await fetch(`${url}/page/events`).then(({ body }) => body!.pipeThrough(new TextDecoderStream()).getReader()),
      '"hidden"',
    )
    await set(rules)
    await admin.last('SET own:late 1')
    for (const stream of streams)
      await expect(until(stream, stream === streams[0] ? 'own:late' : '"hidden"')).rejects.toThrow('terminated')
  })
})

test('the answer to a write has siblings only for a user that may read them', async () => {
  const { node } = await standaloneNode({ ...withOwnSecret, peerPort: 0, partitions: 4 })
  const buckets = bucketClient({ server: node })
  await buckets.create('cart:', { rule: 'siblings' })
  await buckets.set('cart:1', 'secret')
  await (await redisClient(node)).all('ACL SETUSER w on nopass %W~* +@all', 'ACL SETUSER rw on nopass ~* +@all')
  expect((await httpAs(node, 'rw')('PUT', '/api/v1/kv/cart:1', { value: 1 })).text).toContain('secret')
  expect((await httpAs(node, 'w')('PUT', '/api/v1/kv/cart:1', { value: 2 })).text).toMatch(
    /^(?!.*secret).*"success":true/,
  )
})
