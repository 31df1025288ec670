import { expect, test } from 'vitest'
import { redis } from '../../testing/api-client.js'
import { startServer } from '../../testing/caskade-process.js'
import { temporaryDirectory } from '../../testing/test-node.js'

// The only test in `npm test` that starts the real program. The others are in cli.process.test.ts.
test('the program starts a node that answers on both ports, and stops on SIGTERM', async () => {
  const server = await startServer(await temporaryDirectory())
  expect(await redis(server.respPort, 'SET', 'greeting', 'hello')).toBe('+OK\r\n')
  expect(await server.caskade('get', 'greeting')).toMatchObject({ code: 0, out: 'hello' })
  server.child.kill('SIGTERM')
  expect(await server.ended).toMatchObject({ code: 0, out: expect.stringContaining('Stopped.\n') })
})
