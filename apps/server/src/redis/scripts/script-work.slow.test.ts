import { RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { testNode } from '../../testing/test-node.js'
import { ScriptClient } from './script-client.js'

/**
 * Runs a script in which each command seems to take the time given by `msOfCall`. The mock advances both the monotonic
 * clock and the process's CPU time, as happens when the main thread is paused while other threads run.
 */
async function run(source: string, msOfCall: (call: number) => number): Promise<{ reply: string; calls: number }> {
  const { node } = await testNode({ scriptTimeoutMs: 40 })
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => {
    client.close()
    vi.restoreAllMocks()
  })
  const { call } = ScriptClient.prototype
  const spy = vi.spyOn(ScriptClient.prototype, 'call')
  await client.call('EVAL', "redis.call('ping')", '0')
  const { node: served } = spy.mock.contexts[0] as ScriptClient
  let nowMs = served.monotonic() + 100
  let calls = 0
  vi.spyOn(served, 'monotonic').mockImplementation(() => nowMs)
  vi.spyOn(process, 'cpuUsage').mockImplementation(() => ({ user: 1000 * nowMs, system: 0 }))
  spy.mockImplementation(function (this: ScriptClient, args) {
    nowMs += msOfCall(++calls)
    call.call(this, args)
  })
  return { reply: await client.call('EVAL', source, '0'), calls }
}

test('a script of 200 fast commands runs once, with five stalls that are longer than its limit', async () => {
  const source = "for i = 1, 199 do redis.call('incr', 'a') end return redis.call('incr', 'a')"
  expect(await run(source, (call) => (call % 40 === 20 ? 500 : 0.005))).toEqual({ reply: ':200\r\n', calls: 200 })
})

test.each(["'get', 'a'", "'dbsize'", "'nothing'"])('ten slow calls of %s make a script long', async (words) => {
  const { reply, calls } = await run(`while true do redis.pcall(${words}) end`, () => 30)
  expect(reply).toContain('did not finish within')
  expect(calls).toBeLessThanOrEqual(10)
})
