import { expect, test } from 'vitest'
import { redisClient } from '../../../testing/redis-client.js'
import { testNode } from '../../../testing/test-node.js'

test('a consumer is idle since its last try, and inactive since its last pending entry', async () => {
  let now = 4e12
  const { node } = await testNode({ clock: () => now })
  const { last } = await redisClient(node)
  const read = (options = '') => `XREADGROUP GROUP g c ${options}STREAMS s >`
  await last('XGROUP CREATE s g $ MKSTREAM')
  for (const [passedMs, idle, inactive, ...commands] of [
    [0, 0, -1, read()],
    [100, 0, -1, 'XADD s 1 f v', read('NOACK ')],
    [100, 0, 0, 'XADD s 2 f v', read()],
    [99, 99, 99, read()],
    [1, 0, 100, read()],
    [100, 0, 200, 'XREADGROUP GROUP g c STREAMS s 0'],
    [100, 0, 300, 'XAUTOCLAIM s g c 9999 0'],
    [100, 0, 0, 'XCLAIM s g c 0 2'],
    [400, 400, 400, 'XACK s g 2', read('BLOCK 1 ')],
    [4000, 0, 4400, read('BLOCK 1 ')],
  ] as const) {
    now += passedMs
    expect(await last(...commands, 'XINFO CONSUMERS s g'), `${commands}`).toMatch(
      new RegExp(`idle :${idle} inactive :${inactive}$`),
    )
  }
  expect(await last('XINFO STREAM s FULL')).toContain(`seen-time :${now} active-time :${now - 4400}`)
})

test('blocked consumers stay seen, unless they are deleted', async () => {
  let now = 4e12
  const { node } = await testNode({ clock: () => now })
  const { last } = await redisClient(node)
  await last('XGROUP CREATE s g $ MKSTREAM')
  for (const name of 'abc')
    (await redisClient(node)).last(`XREADGROUP GROUP g ${name} BLOCK 0 STREAMS s >`).catch(Boolean)
  await expect.poll(() => last('INFO clients')).toContain('blocked_clients:3')
  await last('XGROUP DELCONSUMER s g b')
  now += 60_000
  const consumers = async () => (await last('XINFO CONSUMERS s g')).match(/(?<=name )\w|(?<=idle :)\d+/g)
  await expect.poll(consumers, { timeout: 30_000 }).toEqual(['a', '0', 'c', '0'])
})
