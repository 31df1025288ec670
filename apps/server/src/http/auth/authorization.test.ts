import { expect, test } from 'vitest'
import { startNode } from '../../node.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'
import { withOwnSecret } from '../../testing/user-clients.js'
import { AuthHeaderCache } from './auth-header-cache.js'

test.each(['correct horse', ' a\tb ', 'voilà: "x"', 'пароль 🔑'])(
  'the password %j works in every way',
  async (password) => {
    const node = await startNode({ dataDir: await temporaryDirectory(), respPort: 0, httpPort: 0, password })
    const status = async (authorization: string) =>
      (await fetch(`http://127.0.0.1:${node.http.port}/api/v1/status`, { headers: { authorization } })).status
    try {
      const encodings = /^[\0-\xff]*$/.test(password) ? (['utf8', 'latin1'] as const) : (['utf8'] as const)
      for (const encoding of encodings) {
        expect(await status(`Bearer ${Buffer.from(password, encoding).toString('latin1')}`)).toBe(200)
        expect(await status(`Basic ${Buffer.from(`x:${password}`, encoding).toString('base64')}`)).toBe(200)
      }
      for (const wrong of [`${password} x`, password.trim().slice(0, 1)])
        expect(await status(`Bearer ${Buffer.from(wrong).toString('latin1')}`)).toBe(401)
    } finally {
      await node.close()
    }
  },
)

test('a header that was accepted before is checked again after each change of users', async () => {
  const { node, url } = await testNode({ ...withOwnSecret, password: 'open sesame' })
  const admin = await redisClient(node)
  await admin.raw.call('AUTH', 'open sesame')
  const statusAfter = async (change: string | undefined, login: string) => {
    if (change !== undefined) expect(await admin.last(`ACL ${change}`)).toMatch(/^[+:]/)
    const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` }
    const statuses = new Set<number>()
    // The first login runs scrypt, the second adds the header to the cache, and the third hits the cache.
    for (let i = 0; i < 3 && !statuses.has(401); i++)
      statuses.add((await fetch(`${url}/api/v1/kv/a`, { headers })).status)
    return [...statuses]
  }
  // An unknown user name resolves to the `default` user.
  expect(await statusAfter(undefined, 'ada:open sesame')).toEqual([404])
  expect(await statusAfter('SETUSER ada on >one ~* +@all', 'ada:open sesame')).toEqual([401])
  expect(await statusAfter(undefined, 'ada:one')).toEqual([404])
  expect(await statusAfter('SETUSER ada resetpass >two', 'ada:one')).toEqual([401])
  expect(await statusAfter(undefined, 'ada:two')).toEqual([404])
  expect(await statusAfter('SETUSER ada off', 'ada:two')).toEqual([401])
  expect(await statusAfter('SETUSER ada on', 'ada:two')).toEqual([404])
  expect(await statusAfter('DELUSER ada', 'ada:two')).toEqual([401])
})

test('only the latest accepted headers are found, and only by all their characters', () => {
  const accepted = new AuthHeaderCache<number>()
  const headers = Array.from({ length: 20 }, (_, i) => `Bearer ${'x'.repeat(20 - i)}`)
  for (const [i, header] of headers.entries()) accepted.add(header, i)
  expect(headers.map((header) => accepted.find(header))).toEqual(headers.map((_, i) => (i < 12 ? undefined : i)))
  for (const other of ['', 'Bearer ', 'Bearer x\0', 'Bearer y', 'bearer x'])
    expect(accepted.find(other)).toBeUndefined()
  accepted.add(`${'x'.repeat(300)}a`, 1)
  expect(accepted.find(`${'x'.repeat(300)}b`)).toBeUndefined()
})
