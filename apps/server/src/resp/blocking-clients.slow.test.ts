import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { MemoryStore } from '@caskade/engine'
import { encodeCommand } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ReplyWriter } from '../redis/reply-writer.js'
import { createTestCluster } from '../test-cluster/index.js'
import { recordedLog } from '../testing/recorded-log.js'
import { redisClient } from '../testing/redis-client.js'
import { spyOnTimeouts } from '../testing/timeout-spy.js'
import { RespServer, type RespServerOptions } from './resp-server.js'

const mib = 2 ** 20

async function standalone(options: Partial<RespServerOptions> = {}) {
  const resp = new RespServer({ store: new MemoryStore(), ...options })
  const { port } = await resp.listen(0, '127.0.0.1')
  onTestFinished(() => resp.close(0))
  return { resp, port }
}

function connected(port: number): Socket {
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).pause()
  onTestFinished(() => void socket.destroy())
  return socket.on('error', () => {})
}

/** Acts like redis-py: writes all commands before it reads. Returns all replies. */
async function blocking(port: number, commands: readonly Buffer[]): Promise<string> {
  const socket = connected(port)
  await new Promise<void>((resolve, reject) =>
    socket.write(Buffer.concat(commands), (error) => (error ? reject(error) : resolve())),
  )
  socket.end()
  return Buffer.concat(await socket.toArray()).toString('latin1')
}

const repeated = <T>(count: number, each: (i: number) => T[]) => Array.from({ length: count }, (_, i) => each(i)).flat()
const textOf = (i: number, length: number) => `${i}`.padEnd(length, '.')
const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`

async function expectAllReplies(port: number, pairs: number, reads: number) {
  const commands = repeated(pairs, (i) => [
    encodeCommand(['SET', 'k', textOf(i, 10_000)]),
    ...repeated(reads, () => [encodeCommand(['GET', 'k'])]),
  ])
  const expected = repeated(pairs, (i) => ['+OK\r\n', bulk(textOf(i, 10_000)).repeat(reads)]).join('')
  const replies = await blocking(port, commands)
  expect([replies.length, replies === expected]).toEqual([expected.length, true])
}

test.each([1, 3])(
  'a client that reads only after its whole pipeline gets all replies: %i GET for a SET',
  async (reads) => {
    const { resp, port } = await standalone()
    await expectAllReplies(port, 2500, reads)
    await expect.poll(() => resp.clientBytes).toBe(0)
  },
)

test('the same at a node of a cluster', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 } })
  await expectAllReplies(cluster.node(1).server.resp.port, 2000, 3)
})

test('a pipeline with short replies may be longer than the limit', async () => {
  const { port } = await standalone({ valueBytesMax: 100_000, limits: { queryBytesMax: 16 * mib } })
  const pair = Buffer.concat([
    encodeCommand(['SET', 'k', textOf(0, 50_000)]),
    encodeCommand(['ECHO', textOf(0, 10_000)]),
  ])
  const replies = await blocking(port, new Array(1500).fill(pair))
  expect(replies.length).toBe(1500 * `+OK\r\n${bulk(textOf(0, 10_000))}`.length)
})

test('beyond the limit the connection is closed, and the log names the setting', async () => {
  const { events, lines } = recordedLog()
  const limits = { queryBytesMax: mib, slowReaderMs: 3_600_000 }
  const { resp, port } = await standalone({ valueBytesMax: 100_000, limits, log: events.of() })
  await expect(blocking(port, new Array(6000).fill(encodeCommand(['ECHO', textOf(0, 10_000)])))).rejects.toThrow()
  expect(lines).toMatchObject([{ level: 'warn', msg: expect.stringContaining('client-query-buffer-limit') }])
  expect(resp.clientBytes).toBe(0)
})

test('a blocking client gets the error for a value over the limit, which takes no memory', async () => {
  const { resp, port } = await standalone()
  const socket = connected(port)
  socket.write(encodeCommand(['SET', 'k', 'x'.repeat(40 * mib)]))
  await once(socket, 'drain')
  expect(resp.clientBytes).toBe(0)
  expect(`${Buffer.concat(await socket.toArray())}`).toMatch(
    /^-ERR Protocol error: invalid bulk length.*value-bytes-max/,
  )
})

test('MGET of one large key 100 times is refused before its reply is written', async () => {
  const { port } = await standalone()
  const written = vi.spyOn(ReplyWriter.prototype, 'bulk')
  onTestFinished(() => written.mockRestore())
  const commands = [['SET', 'k', 'x'.repeat(4 * mib)], ['MGET', ...new Array(100).fill('k')], ['PING']]
  expect(
    await blocking(
      port,
      commands.map((command) => encodeCommand(command)),
    ),
  ).toMatch(/^\+OK\r\n-ERR the reply is larger than \d+ bytes \(client-output-buffer-limit\).*\r\n\+PONG\r\n$/)
  expect(written).toHaveBeenCalledOnce()
})

test.each([[['INCR a', 'PING']], [['MULTI', 'INCR a', 'INCR b', 'EXEC']]])(
  'in a cluster, a pipeline that repeats %j does not use up the time of its later commands',
  async (commands) => {
    await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 } })
    const { server } = cluster.node(1)
    const timeouts = spyOnTimeouts(server)
    const client = await redisClient(server)
    const beganMs = performance.now()
    const replies = await client.all(...repeated(300, () => commands))
    const elapsedMs = performance.now() - beganMs
    expect(replies.filter((reply) => reply.startsWith('-'))).toEqual([])
    const waitedMs = timeouts().map((ms) => 60_000 - ms)
    expect(Math.min(...waitedMs.slice(-10))).toBeLessThan(elapsedMs / 4)
  },
)
