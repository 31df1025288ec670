import { openStore } from '@caskade/engine'
import { stringsIn } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startRespServer } from '../../../testing/resp-server-start.js'
import { temporaryDirectory } from '../../../testing/test-node.js'

/**
 * Starts a server with 30,000 expired keys between `a` and `z`, and a clock that makes every SCAN exceed its time limit
 * immediately.
 */
async function start() {
  const store = await openStore(await temporaryDirectory())
  onTestFinished(() => store.close())
  const put = (key: string, expiresAt = 0) => store.putSync(Buffer.from(key), Buffer.from('1'), { expiresAt })
  for (let i = 0; i < 30_000; i++) put(`limit:${i}`, 1)
  put('a')
  put('z')
  let nowMs = performance.now()
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 10))
  onTestFinished(() => clock.mockRestore())
  const { connect } = await startRespServer({ store })
  return connect()
}

test('SCAN passes many expired keys in several calls, and returns each other key once', async () => {
  const client = await start()
  const keys: unknown[] = []
  let calls = 0
  for (let cursor = '0'; calls === 0 || cursor !== '0'; calls++) {
    const [next, ...found] = stringsIn(await client.call('SCAN', cursor))
    cursor = next!
    keys.push(...found)
  }
  expect(keys).toEqual(['a', 'z'])
  expect(calls).toBeGreaterThanOrEqual(5)
  expect(calls).toBeLessThan(20)
})

test('KEYS, DBSIZE and RANDOMKEY show no pause as a key', async () => {
  const client = await start()
  expect(stringsIn(await client.call('KEYS', '*'))).toEqual(['a', 'z'])
  expect(await client.call('DBSIZE')).toBe(':2\r\n')
  expect(stringsIn(await client.call('RANDOMKEY'))[0]).toMatch(/^[az]$/)
})
