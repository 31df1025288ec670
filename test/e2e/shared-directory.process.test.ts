import { join } from 'node:path'
import { ServerProcess } from '@caskade/server/processes'
import { open } from 'caskade'
import { createClient } from 'redis'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

test('a server reads what open() of the package caskade has written, and the other way round', async () => {
  using directory = new TemporaryDirectory()
  const path = join(directory.path, 'data')
  const expiresAt = await (async () => {
    await using db = await open(path)
    await db.put('text', 'é😀')
    await db.put('json', { name: 'Ada', tags: [1, null] })
    await db.put('number', 7)
    await db.put('bytes', new Uint8Array([0, 255]))
    await db.put('cut', 'half \ud83d')
    await db.put('session', 'x', { ttl: 3_600_000 })
    return (await db.getEntry('session'))!.expiresAt
  })()

  const server = await ServerProcess.start({ directory: path })
  const url = (key: string) => `http://127.0.0.1:${server.httpPort}/api/v1/kv/${key}`
  const get = async (key: string) => (await fetch(url(key))).json()
  const put = (key: string, body: string | Uint8Array, type = 'application/json') =>
    fetch(url(key), { method: 'PUT', body, headers: { 'content-type': type } })
  const redis = createClient({ url: `redis://127.0.0.1:${server.respPort}` })
  await redis.connect()

  expect(await get('text')).toMatchObject({ value: 'é😀', timestamp: expect.any(Number) })
  expect(await get('json')).toMatchObject({ value: { name: 'Ada', tags: [1, null] } })
  expect(await get('bytes')).toMatchObject({ value: 'AP8=', encoding: 'base64' })
  expect(await get('cut')).toMatchObject({ value: 'half \ud83d' })
  expect(await get('session')).toMatchObject({ expiresAt })
  expect(await redis.get('text')).toBe('é😀')
  expect(await redis.get('json')).toBe('{"name":"Ada","tags":[1,null]}')
  expect(await redis.incr('number')).toBe(8)

  await put('http:text', '{"value": "é"}')
  await put('http:json', '{"value": {"a": [1.50, "b"]}, "ttlSeconds": 3600}')
  await put('http:bytes', new Uint8Array([1, 255]), 'application/octet-stream')
  await redis.set('redis:text', 'é')
  await redis.set('redis:bytes', Buffer.from([1, 255]))
  await redis.select(5)
  await redis.set('text', 'in another database')
  redis.destroy()
  expect(await server.signal('SIGTERM')).toBe(0)

  await using db = await open(path)
  expect(Object.fromEntries(db.entries())).toEqual({
    text: 'é😀',
    json: { name: 'Ada', tags: [1, null] },
    number: 8,
    bytes: Buffer.from([0, 255]),
    cut: 'half \ud83d',
    session: 'x',
    'http:text': 'é',
    'http:json': { a: [1.5, 'b'] },
    'http:bytes': Buffer.from([1, 255]),
    'redis:text': 'é',
    'redis:bytes': Buffer.from([1, 255]),
  })
  expect((await db.getEntry('http:json'))?.expiresAt).toBeGreaterThan(Date.now())
})
