import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { ServerProcess } from '@caskade/server/processes'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

test('after kill -9, each script has all its writes or none, and answered ones have all', async () => {
  using directory = new TemporaryDirectory()
  const start = async () => {
    const server = await ServerProcess.start({ directory: directory.path })
    onTestFinished(async () => void (await server.signal('SIGKILL')))
    return { server, client: await RespClient.connect(server.respPort) }
  }
  const before = await start()
  // The node spends nearly all its time between the two writes. The long reply is sent at once.
  const source = "redis.call('incr', 'a') for i = 1, 1e6 do end redis.call('incr', 'b') return ('x'):rep(70000)"
  before.client.send(Buffer.concat(Array(1000).fill(encodeCommand(['EVAL', source, '0']))))
  await before.client.replies(10)
  await before.server.signal('SIGKILL')
  const after = await start()
  const [a, b] = stringsIn(await after.client.call('MGET', 'a', 'b'))
  await after.server.signal('SIGKILL')
  expect(a).toBe(b)
  expect(Number(a)).toBeGreaterThanOrEqual(10)
})
