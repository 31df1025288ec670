import { describe, expect, test, vi } from 'vitest'
import { type ScriptedClient, ScriptedHttpPort, until } from '../../testing/scripted-http-port.js'

const head = (start: string, ...fields: string[]) =>
  `${[`${start} HTTP/1.1`, 'host: x', ...fields].join('\r\n')}\r\n\r\n`
const get = (url: string, ...fields: string[]) => head(`GET ${url}`, ...fields)
const putHead = (url: string, length: number) => head(`PUT ${url}`, `content-length: ${length}`)
const put = (url: string, body: string) => putHead(url, body.length) + body

/** The bodies of the responses that have arrived completely. */
function bodiesOf({ client }: ScriptedClient): string[] {
  const responses = client.received.split(/(?=HTTP\/1\.1 \d{3} )/).map((each) => each.split('\r\n\r\n'))
  return responses.flatMap(([fields, body]) =>
    body?.length === Number(/length: (\d+)/i.exec(fields!)?.[1]) ? body : [],
  )
}

async function bodies(connection: ScriptedClient, count: number): Promise<string[]> {
  await until(() => bodiesOf(connection).length >= count || connection.client.socket.readableEnded)
  return bodiesOf(connection)
}

const ended = ({ client }: ScriptedClient) => until(() => client.socket.readableEnded || client.socket.destroyed)

async function connected(...args: Parameters<typeof ScriptedHttpPort.start>) {
  const scripted = await ScriptedHttpPort.start(...args)
  const connection = await scripted.connect()
  return { scripted, port: scripted.port, connection, ...connection }
}

describe('requests', () => {
  test('two clients whose requests arrive in interleaved pieces each get their own response', async () => {
    const { scripted, port, connection: a } = await connected()
    const b = await scripted.connect()
    const [first, second] = [put('/direct/a', 'aaaa'), put('/direct/b', 'bb')]
    for (const [start, end] of [[0, 9], [9, -1], [-1]]) {
      await a.send(first.slice(start, end))
      await b.send(second.slice(start, end))
    }
    expect([await bodies(a, 1), await bodies(b, 1)]).toEqual([['socket /direct/a aaaa'], ['socket /direct/b bb']])
    // The checks run once, when the headers have arrived.
    expect(scripted.matched).toEqual(['/direct/a', '/direct/b'])
    expect([port.counters.directRequests, scripted.delegations, port.bodyBudget.used]).toEqual([2, {}, 0])
  })

  test('many responses to two clients arrive whole and in order, although some writes are short', async () => {
    const { scripted, connection: a } = await connected()
    const b = await scripted.connect()
    const urlsOf = (name: string) => Array.from({ length: 40 }, (_, i) => `/direct/${i % 2 ? 'binary' : ''}${name}${i}`)
    for (let i = 0; i < 40; i++) {
      await Promise.all([a.send(get(urlsOf('a')[i]!)), b.send(get(urlsOf('b')[i]!))])
      await until(() => scripted.sent.length === 2 * (i + 1))
    }
    expect(await bodies(a, 40)).toEqual(urlsOf('a').map((url) => `socket ${url}`))
    expect(await bodies(b, 40)).toEqual(urlsOf('b').map((url) => `socket ${url}`))
  })

  test('input waits, paused and counted, until the running request is answered', async () => {
    const { scripted, port, connection, socket, send } = await connected()
    const next = put('/direct/next', 'yy')
    await send(put('/direct/hold', 'xxx'))
    expect([port.bodyBudget.used, socket.isPaused()]).toEqual([3, false])
    await send(next)
    expect([port.bodyBudget.used, socket.isPaused(), scripted.handled.length]).toEqual([3 + next.length, true, 1])
    await scripted.advance(3_600_000)
    scripted.release()
    expect(await bodies(connection, 2)).toEqual(['socket /direct/hold xxx', 'socket /direct/next yy'])
    expect([port.bodyBudget.used, socket.isPaused(), scripted.delegations]).toEqual([0, false, {}])
  })

  test('a request that arrives before the handlers exist waits for them', async () => {
    const { scripted, connection, send } = await connected({}, true)
    await send(putHead('/direct', 1), 'x')
    expect(scripted.matched).toEqual([])
    scripted.release()
    expect(await bodies(connection, 1)).toEqual(['socket /direct x'])
  })

  test('line breaks between requests are dropped, also behind a running request', async () => {
    const { scripted, port, connection, socket, send } = await connected()
    await send('\r\n', get('/direct/hold'), '\r\n')
    scripted.release()
    await bodies(connection, 1)
    await until(() => scripted.sent.length === 1)
    expect([port.bodyBudget.used, socket.isPaused()]).toEqual([0, false])
  })

  test('a connection changes between the paths, and reuses its stream for node:http', async () => {
    const { scripted, port, connection, send } = await connected()
    const add = vi.spyOn(port.openConnections, 'add')
    const long = 'x'.repeat(100_000)
    const steps = [
      get('/a'),
      get('/direct/b'),
      put('/direct/c', long),
      get('/direct/d') + get('/direct/e'),
      get('/direct/f'),
    ]
    for (const [i, step] of steps.entries()) {
      await send(step)
      await bodies(connection, i < 3 ? i + 1 : i + 2)
      await scripted.advance(0)
    }
    expect(bodiesOf(connection)).toEqual([
      ...['http /a', 'socket /direct/b', 'http /direct/c 100000'],
      ...['http /direct/d', 'http /direct/e', 'socket /direct/f'],
    ])
    expect([scripted.delegations, add.mock.calls.length]).toEqual([{ route: 1, size: 1, pipelined: 2 }, 1])
    expect(port.bodyBudget.used).toBe(0)
  })

  test.each([
    [63, 'socket', {}],
    [64, 'http', { slow: 1 }],
  ])('a request that is incomplete after %i reads is served by %s', async (reads, path, delegations) => {
    const { scripted, connection, send } = await connected()
    // The reads of an earlier request do not count.
    await send('G', get('/direct').slice(1))
    await bodies(connection, 1)
    await send(putHead('/direct', reads), ...'x'.repeat(reads))
    expect(await bodies(connection, 2)).toEqual(['socket /direct', `${path} /direct ${'x'.repeat(reads)}`])
    expect(scripted.delegations).toEqual(delegations)
  })

  test('an incomplete request goes to node:http while the memory for bodies is full', async () => {
    const { scripted, port, connection, send } = await connected({ bytesInFlightMax: 20 })
    await send(putHead('/direct', 2))
    expect([scripted.delegations, port.bodyBudget.used]).toEqual([{ size: 1 }, 0])
    await send('xy')
    expect(await bodies(connection, 1)).toEqual(['http /direct xy'])
  })

  test('buffered input that exceeds the parser’s buffer goes to node:http', async () => {
    const { scripted, connection, send } = await connected()
    await send(putHead('/direct/a', 60_000) + 'x'.repeat(59_999), `x${put('/direct/b', 'y'.repeat(30_000))}`)
    expect(await bodies(connection, 2)).toEqual(['http /direct/a 60000', 'http /direct/b 30000'])
    expect(scripted.delegations).toEqual({ size: 1, pipelined: 1 })
  })
})

describe('responses', () => {
  test('a large response counts against the budget until the client has read it', async () => {
    const { scripted, port, connection, client, send } = await connected()
    const reserve = vi.spyOn(port.responseBudget, 'reserve')
    for (const [i, bytes] of [65_535, 65_536].entries()) {
      await send(get(`/direct?bytes=${bytes}`))
      await until(() => scripted.sent.length > i)
    }
    expect((await bodies(connection, 2)).map(({ length }) => length)).toEqual([65_535, 65_536])
    expect([reserve.mock.calls.map(([, bytes]) => bytes), port.responseBudget.used]).toEqual([[65_536], 0])
    client.socket.pause()
    await send(get('/direct?bytes=16000000'), get('/direct/next'))
    expect([port.responseBudget.used, scripted.handled.length]).toEqual([16_000_000, 3])
    client.socket.resetAndDestroy()
    await connection.closed
    expect([port.responseBudget.used, port.bodyBudget.used, scripted.sent.length]).toEqual([0, 0, 2])
    expect([scripted.handled.length, port.counters.clientErrors]).toEqual([3, 0])
  })

  test('a response beyond the budget ends its connection', async () => {
    const { port, socket, send } = await connected({ bytesInFlightMax: 70_000 })
    await send(get('/direct?bytes=70001'))
    expect([socket.destroyed, port.responseBudget.abortedCount, port.responseBudget.used]).toEqual([true, 1, 0])
  })

  test.each([
    [500, 0],
    [501, 1],
  ])('a request of %i ms restarts the idle timeout %i times', async (elapsedMs, times) => {
    const { scripted, socket, send } = await connected({ idleTimeoutMs: 7000 })
    expect(socket.timeout).toBe(8000)
    const setTimeout = vi.spyOn(socket, 'setTimeout')
    scripted.elapsedMs = elapsedMs
    await send(get('/direct'))
    await until(() => scripted.sent.length === 1)
    expect(setTimeout.mock.calls).toEqual(Array(times).fill([8000]))
    socket.emit('timeout')
    expect(socket.destroyed).toBe(true)
  })
})

describe('the end of a connection', () => {
  test('if the client asks for the close, the socket closes after the response', async () => {
    const { connection, send } = await connected()
    await send(get('/direct', 'connection: close'))
    await connection.closed
    expect(await bodies(connection, 1)).toEqual(['socket /direct'])
  })

  test.each([
    ['the handler closes', [get('/direct/hold/close')]],
    ['input follows a request that asks for the close', [get('/direct/hold', 'connection: close'), get('/direct/b')]],
  ])('if %s, further input is discarded until the client closes', async (_, pieces) => {
    const { scripted, port, connection, client, socket, send } = await connected()
    await send(...pieces)
    scripted.release()
    await ended(connection)
    await send(get('/direct/late'))
    expect([bodiesOf(connection).length, scripted.handled.length]).toEqual([1, 1])
    expect([socket.destroyed, port.bodyBudget.used]).toEqual([false, 0])
    client.socket.end()
    await connection.closed
  })

  test.each([
    ['nothing', [], []],
    ['a request', [get('/direct/hold')], [200]],
    ['two requests', [get('/direct/hold'), get('/direct/b')], [200, 200]],
    ['half of a request', ['GET /dir'], [400]],
    ['a request and a half', [get('/direct/hold'), 'GET /dir'], [200, 400]],
    ['half of a body', [`${putHead('/direct', 2)}x`], [400]],
    ['a request for node:http', [get('/a')], [200]],
  ])('a client that half-closes after %s gets its responses, and the socket closes', async (_, pieces, statuses) => {
    const { scripted, connection, client, socket, send } = await connected()
    await send(...pieces)
    client.socket.end()
    await until(() => socket.readableEnded || socket.isPaused() || socket.destroyed)
    scripted.release()
    await ended(connection)
    await connection.closed
    expect(client.statuses).toEqual(statuses)
  })

  test.each([
    ['an incomplete request', [`${putHead('/direct', 2)}x`], 0],
    ['a running request', [put('/direct/hold', 'x')], 1],
    ['a request that node:http serves', [get('/hold')], 1],
  ])('a reset during %s frees the memory, and nothing is sent', async (_, pieces, handled) => {
    const { scripted, port, connection, client, send } = await connected()
    const add = vi.spyOn(port.openConnections, 'add')
    await send(...pieces)
    client.socket.resetAndDestroy()
    await connection.closed
    expect([port.bodyBudget.used, port.counters.clientErrors]).toEqual([0, 0])
    expect(add.mock.calls.filter(([stream]) => !stream.destroyed)).toEqual([])
    scripted.release()
    await scripted.advance(0)
    expect([scripted.handled.length, scripted.sent]).toEqual([handled, []])
  })

  test.each([[[]], [[get('/hold')]]])('a socket error after %j is counted, and closes the socket', async (pieces) => {
    const { port, connection, socket, send } = await connected()
    await send(...pieces)
    socket.emit('error', Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' }))
    await connection.closed
    expect(port.counters.clientErrors).toBe(1)
  })

  test('the idle stream for node:http is destroyed with its socket', async () => {
    const { scripted, port, connection, client, send } = await connected()
    const add = vi.spyOn(port.openConnections, 'add')
    await send(get('/a'))
    await bodies(connection, 1)
    await scripted.advance(0)
    client.socket.end()
    await connection.closed
    expect(add.mock.calls.map(([stream]) => stream.destroyed)).toEqual([true])
  })

  test('a closing port ends idle connections, and answers running and admitted requests', async () => {
    const { scripted, port, connection: idle } = await connected()
    const [running, admitted, begun] = [await scripted.connect(), await scripted.connect(), await scripted.connect()]
    await running.send(get('/direct/hold'))
    await admitted.send(putHead('/direct', 1))
    // This connection has an idle stream for node:http, which the port destroys.
    await begun.send(get('/a'))
    await bodies(begun, 1)
    await scripted.advance(0)
    await begun.send('G')
    const closed = port.close(3_600_000)
    expect([idle, running, admitted, begun].map(({ socket }) => socket.destroyed)).toEqual([true, false, false, false])
    await begun.send(get('/b').slice(1))
    await scripted.advance(3_600_000)
    await admitted.send('x')
    scripted.release()
    expect([await bodies(running, 1), await bodies(admitted, 1)]).toEqual([
      ['socket /direct/hold'],
      ['socket /direct x'],
    ])
    expect(await bodies(begun, 2)).toEqual(['http /a', 'http /b'])
    expect(running.client.received).toContain('connection: close')
    await closed
    expect(vi.getTimerCount()).toBe(0)
  })

  test('a second close ends all connections at once', async () => {
    const { scripted, port, connection: running } = await connected()
    const delegated = await scripted.connect()
    await running.send(get('/direct/hold'))
    await delegated.send(get('/hold'))
    await Promise.all([port.close(3_600_000), port.close(0)])
    expect([running, delegated].map(({ socket }) => socket.destroyed)).toEqual([true, true])
  })
})

describe('timeouts', () => {
  const limits = { checkIntervalMs: 1000, headersTimeoutMs: 10_000, requestTimeoutMs: 30_000 }

  test.each([
    ['no request', [], 10_000, 10_000],
    ['half of the headers', ['GET /dir'], 1000, 10_000],
    ['half of a body', [`${putHead('/direct', 2)}x`], 1000, 30_000],
  ])('%s goes to node:http, and gets 408, each exactly on time', async (_, pieces, delegatedMs, timeoutMs) => {
    const { scripted, port, client, send } = await connected(limits)
    // The time of a request counts from its first byte.
    if (pieces.length > 0) await scripted.advance(5000)
    await send(...pieces)
    let waitedMs = 0
    for (const ms of [delegatedMs - 1, delegatedMs, timeoutMs - 1, timeoutMs]) {
      if (ms <= waitedMs) continue
      await scripted.advance(ms - waitedMs)
      waitedMs = ms
      expect([scripted.delegations, port.counters.clientErrors]).toEqual([
        ms < delegatedMs ? {} : { slow: 1 },
        Number(ms === timeoutMs),
      ])
    }
    expect(await client.responses(1)).toEqual([408])
  })

  test('later pieces of a request do not restart its time', async () => {
    const { scripted, send } = await connected(limits)
    await send('GET /')
    await scripted.advance(999)
    await send('dir')
    await scripted.advance(1)
    expect(scripted.delegations).toEqual({ slow: 1 })
  })

  test.each([
    ['between direct requests', [get('/direct')]],
    ['between requests for node:http', ['G', get('/a').slice(1)]],
    ['while node:http runs a request that came in pieces', ['G', get('/hold').slice(1)]],
    ['while node:http runs the first of two requests', ['G', `${get('/hold').slice(1)}${putHead('/b', 1)}`]],
    ['while node:http reads a body whose headers came at once', [putHead('/a', 1)]],
  ])('the socket path enforces no timeout %s', async (_, pieces) => {
    const { scripted, port, socket, send } = await connected(limits)
    await send(...pieces)
    await scripted.advance(0)
    await scripted.advance(0)
    const before = scripted.delegations
    await scripted.advance(3_600_000)
    expect([scripted.delegations, port.counters.clientErrors, socket.destroyed]).toEqual([before, 0, false])
  })
})
