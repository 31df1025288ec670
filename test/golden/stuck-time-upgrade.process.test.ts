import { RespClient } from '@caskade/loadgen/testing'
import { startNode } from '@caskade/server'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { configsOf, fixtures, unpack, writtenAtMs } from './fixture-nodes.js'

const pollOptions = { timeout: 120_000, interval: 50 }
const dayMs = 86_400_000

test('a cluster of 0.6.0 whose clocks were a day ahead goes on once its upgrade is finished', async () => {
  const fixture = fixtures.find((each) => each.name === '03ca02af-cluster-stopped')!
  const directory = new TemporaryDirectory()
  unpack(fixture, directory.path)
  const errorMs = writtenAtMs - dayMs - Date.now()
  const clock = () => Date.now() + errorMs
  const configs = await configsOf(fixture, directory.path)
  const nodes = await Promise.all(configs.map((config) => startNode({ ...config, clock, requestTimeoutMs: 60_000 })))
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.close()))
    directory[Symbol.dispose]()
  })
  async function call(...args: (string | number)[]): Promise<string> {
    const client = await RespClient.connect(nodes[1]!.resp.port)
    return client.call(...args.map(String)).finally(() => client.close())
  }
  const untilOk = (...args: (string | number)[]) => expect.poll(() => call(...args), pollOptions).toBe('+OK\r\n')
  const expiresAt = clock() + 2 * dayMs
  const keys = ['absolute', 'cart:absolute']
  for (const key of keys) await untilOk('SET', key, 1, 'PXAT', expiresAt)
  await untilOk('SET', 'stuck', 1, 'PX', 1)
  expect(await call('EXISTS', 'stuck')).toBe(':1\r\n')

  const finish = () =>
    fetch(`http://127.0.0.1:${nodes[0]!.http.port}/api/v1/cluster/upgrade/finish`, { method: 'POST' })
  await expect.poll(async () => (await finish()).status, pollOptions).toBe(200)
  const isResumed = () => nodes.every(({ store, refusal }) => store.clock.offsetMs > 0 && refusal === undefined)
  await expect.poll(isResumed, pollOptions).toBe(true)
  for (const key of keys)
    expect(Number((await call('PEXPIRETIME', key)).slice(1)) - expiresAt, key).toSatisfy(
      (ms: number) => ms >= 0 && ms < 300_000,
    )
  await untilOk('SET', 'lock', 1, 'PX', 100)
  await expect.poll(() => call('EXISTS', 'lock'), pollOptions).toBe(':0\r\n')
}, 300_000)
