import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { canMount } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { startServer } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

test.skipIf(!canMount())('a cache that has filled its disk takes a limit, and then writes again', async () => {
  const dataDir = await temporaryDirectory()
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=200m', 'tmpfs', dataDir])
  onTestFinished(() => void execFileSync('umount', ['--lazy', dataDir]))
  const { raw, last } = await redisClient((await testNode({ dataDir })).node)
  let count = 0
  const setNext = () => raw.call('SET', `key:${count++}`, randomBytes(50_000))
  let reply = await setNext()
  while (reply === '+OK\r\n') reply = await setNext()
  expect(reply).toContain('The disk is full')
  const newest = `key:${count - 2}`
  expect(await last('CONFIG SET maxmemory 1m maxmemory-policy allkeys-lru')).toBe('+OK')
  await expect.poll(async () => Number((await last('DBSIZE')).slice(1))).toBeLessThanOrEqual(30)
  expect(await last(`STRLEN ${newest}`)).toBe(':50000')
  await expect.poll(setNext).toBe('+OK\r\n')
})

test('a node warns of an LFU policy from its flags, and again when it finds it stored', async () => {
  const directory = await temporaryDirectory()
  for (const flags of [['--maxmemory-policy', 'allkeys-lfu'], []]) {
    const node = await startServer(directory, ...flags)
    node.child.kill('SIGTERM')
    expect((await node.ended).err.match(/allkeys-lfu runs as allkeys-lru/g)).toHaveLength(1)
  }
})
