import { expect, test } from 'vitest'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { multiMasterNode } from '../../testing/test-node.js'

const refusal = expect.stringMatching(/^-WRONGBUCKET eviction covers only strong keys.* --kind strong.*SELECT it/)

test('CONFIG SET begins no eviction that covers no key of its database, and status and doctor name spared buckets', async () => {
  const { node, url } = await multiMasterNode()
  const redis = await redisClient(node)
  const set = (settings: string) => redis.last(`CONFIG SET ${settings}`)
  const printed = async (command: string) => (await caskade([...command.split(' '), '--url', url])).out
  const spared = 'multi-master keys are neither counted nor evicted (the default bucket)'
  expect(await set('maxmemory 1mb maxmemory-policy allkeys-lru')).toEqual(refusal)
  expect(await set('maxmemory-policy volatile-lru')).toEqual(refusal)
  expect(await redis.last('CONFIG GET maxmemory')).toBe('*2 maxmemory 0')
  expect(await set('maxmemory 1mb maxmemory-policy noeviction')).toBe('+OK')
  expect(await printed('doctor')).not.toContain(spared)

  expect(await redis.all('SELECT 1', 'CONFIG SET maxmemory-policy allkeys-lru', 'SELECT 0')).toEqual(
    Array(3).fill('+OK'),
  )
  for (const command of ['status', 'doctor']) expect(await printed(command)).toContain(spared)
  expect([await set('maxmemory 2mb'), await set('maxmemory 0'), await set('maxmemory 2mb')]).toEqual([
    '+OK',
    '+OK',
    refusal,
  ])

  await printed('bucket put page: --kind strong')
  expect(await set('maxmemory 2mb')).toBe('+OK')
})
