import { join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { ServerProcess } from '@caskade/server/processes'
import { Redis } from 'ioredis'
import { createClient } from 'redis'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const directory = new TemporaryDirectory()
const servers: ServerProcess[] = []
/** In a cluster of 1024 partitions, hardly two of them are in the same one. */
const keys = Array.from({ length: 20 }, (_, i) => `key:${i}`)

beforeAll(async () => {
  const [first, second] = await freePorts(2)
  const start = async (name: string, port: number, ...args: string[]) => {
    const all = ['--peer-port', String(port), '--request-timeout-ms', '30000', ...args]
    servers.push(await ServerProcess.start({ directory: join(directory.path, name), args: all }))
  }
  await start('a', first!)
  await start('b', second!, '--join', `127.0.0.1:${first}`)
})

afterAll(async () => {
  await Promise.all(servers.map((server) => server.signal('SIGKILL')))
  directory[Symbol.dispose]()
})

test('ioredis: transactions over many partitions, and one that WATCH prevents', async () => {
  const [client, other] = servers.map(({ respPort }) => new Redis(respPort)) as [Redis, Redis]
  expect(await client.mset(Object.fromEntries(keys.map((key) => [key, '1'])))).toBe('OK')
  const increments = keys.reduce((multi, key) => multi.incr(key), other.multi())
  expect(await increments.ping().exec()).toEqual([...keys.map(() => [null, 2]), [null, 'PONG']])
  await client.watch(...keys)
  await other.set(keys[7]!, '7')
  expect(await client.multi().set(keys[3]!, '8').exec()).toBeNull()
  expect(await client.get(keys[3]!)).toBe('2')
  for (const each of [client, other]) each.disconnect()
})

test('node-redis: transactions over many partitions, and one that WATCH prevents', async () => {
  const connect = ({ respPort }: ServerProcess) => createClient({ url: `redis://127.0.0.1:${respPort}` }).connect()
  const [client, other] = [await connect(servers[0]!), await connect(servers[1]!)]
  expect(await client.mSet(Object.fromEntries(keys.map((key) => [key, '1'])))).toBe('OK')
  const increments = other.multi()
  for (const key of keys) increments.incr(key)
  expect(await increments.ping().exec()).toEqual([...keys.map(() => 2), 'PONG'])
  await client.watch(keys)
  await other.set(keys[7]!, '7')
  await expect(client.multi().set(keys[3]!, '8').exec()).rejects.toThrow('watched keys has been changed')
  expect(await client.get(keys[3]!)).toBe('2')
  for (const each of [client, other]) await each.close()
})
