import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, test } from 'vitest'
import { commandAt, startSummary } from './cli/server/start-summary.js'
import { bindRefusal, peerAddress } from './config/node-config.js'
import { startNode } from './index.js'
import { pollMetric, untilClosing } from './testing/port-waits.js'
import { temporaryDirectory, testNode } from './testing/test-node.js'

describe('a node', () => {
  test('has its records after a restart', async () => {
    const dataDir = await temporaryDirectory()
    const first = await testNode({ dataDir })
    await fetch(`${first.url}/api/v1/kv/a`, {
      method: 'PUT',
      body: '{"value": {"n": 1}}',
      headers: { 'content-type': 'application/json' },
    })
    await first.node.close()
    await expect(fetch(`${first.url}/livez`)).rejects.toThrow()
    const second = await testNode({ dataDir })
    const response = await fetch(`${second.url}/api/v1/kv/a`)
    expect(await response.json()).toMatchObject({ value: { n: 1 } })
  })

  test('needs a password for addresses that other machines can reach', async () => {
    const dataDir = await temporaryDirectory()
    await expect(
      startNode({ dataDir, peerHost: '127.0.0.1', httpHost: '0.0.0.0', httpPort: 0, respPort: 0 }),
    ).rejects.toThrow(
      '--http-host 0.0.0.0 can be reached from other machines, and there is no password: give one with --password-file',
    )
    const open = { respHost: '::', peerHost: '127.0.0.1', httpHost: '127.0.0.1', password: undefined, insecure: false }
    expect(bindRefusal(open)).toContain('--resp-host ::')
    expect(bindRefusal({ ...open, password: 'x' })).toBeUndefined()
    expect(bindRefusal({ ...open, insecure: true })).toBeUndefined()
    expect(bindRefusal({ ...open, respHost: '::1' })).toBeUndefined()
    const { node } = await testNode({ peerHost: '127.0.0.1', httpHost: '0.0.0.0', insecure: true })
    expect(node.http.port).toBeGreaterThan(0)
  })

  test('another node is named by its host, and its port if it is not the usual one', () => {
    expect(peerAddress('10.0.0.7', 'join')).toEqual({ host: '10.0.0.7', port: 7381 })
    expect(peerAddress('[::1]', 'join')).toEqual({ host: '::1', port: 7381 })
    expect(peerAddress('node-1:9000', 'join')).toEqual({ host: 'node-1', port: 9000 })
    expect(() => peerAddress('node-1:x', 'join')).toThrow('--join must be HOST or HOST:PORT')
  })

  test('unlocks the directory if the start fails', async () => {
    const dataDir = await temporaryDirectory()
    const { node: other } = await testNode()
    await expect(startNode({ dataDir, respPort: 0, httpPort: other.http.port })).rejects.toMatchObject({
      code: 'EADDRINUSE',
    })
    const { node } = await testNode({ dataDir })
    expect(node.store.stats().readOnlyReason).toBeUndefined()
  })

  test('refuses to join without a peer port, instead of running standalone', async () => {
    const dataDir = await temporaryDirectory()
    const starting = startNode({ dataDir, respPort: 0, httpPort: 0, join: ['127.0.0.1:1'] })
    await expect(starting.then((node) => node.close())).rejects.toThrow('join needs the option peerPort')
  })

  test('refuses a directory in use and names the process', async () => {
    const dataDir = await temporaryDirectory()
    await testNode({ dataDir })
    await expect(startNode({ dataDir, respPort: 0, httpPort: 0 })).rejects.toMatchObject({
      code: 'CASKADE_LOCKED',
      pid: process.pid,
    })
  })

  test('finishes running requests while it stops, and refuses new connections', async () => {
    const { node } = await testNode({ drainMs: 10_000 })
    const { port } = node.http
    const idle = connect(port, '127.0.0.1')
    const idleClosed = once(idle, 'close')
    const running = connect(port, '127.0.0.1')
    let response = ''
    running.on('data', (chunk) => {
      response += chunk
    })
    const runningClosed = once(running, 'close')
    running.write(
      'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ' +
        '12\r\n\r\n{"value":',
    )
    await pollMetric(port, 'caskade_http_body_bytes').toBeGreaterThan(0)
    const closed = node.close()
    await idleClosed
    await expect(fetch(`http://127.0.0.1:${port}/livez`)).rejects.toThrow()
    expect(node.store.getEntry(Buffer.from('a'))).toBeUndefined()
    running.write(' 1}')
    await runningClosed
    expect(response).toContain('"success":true')
    await closed
  })

  test('closes connections after drainMs, or when told to hurry', async () => {
    for (const drainMs of [50, 600_000]) {
      const { node } = await testNode({ drainMs })
      const sockets = [node.http.port, node.resp.port].map((port) => connect(port, '127.0.0.1'))
      for (const socket of sockets) socket.on('error', () => {})
      sockets[0]!.write(
        'PUT /api/v1/kv/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 12\r\n\r\n{',
      )
      // A Redis client that does not read its replies, which are more than the operating system can buffer.
      node.store.putSync(Buffer.from('big'), Buffer.alloc(4 * 1024 * 1024))
      sockets[1]!.pause()
      sockets[1]!.write('GET big\r\n'.repeat(20))
      for (const name of ['caskade_http_body_bytes', 'caskade_resp_client_bytes'])
        await pollMetric(node.http.port, name).toBeGreaterThan(0)
      const closed = node.close()
      if (drainMs > 1000) {
        await untilClosing(node.http.port)
        node.hurry()
      }
      await closed
      for (const socket of sockets) socket.destroy()
    }
  })

  test('is not ready while it stops', async () => {
    const { node, url } = await testNode({ drainMs: 10_000 })
    expect((await fetch(`${url}/readyz`)).status).toBe(200)
    const socket = connect(node.http.port, '127.0.0.1')
    await new Promise((sent) => socket.write('GET /readyz HTTP/1.1\r\nhost: localhost\r\n', sent))
    // Once the node responds on a later connection, it has also read the partial request above.
    await pollMetric(node.http.port, 'caskade_ready').toBe(1)
    const closed = node.close()
    socket.write('\r\n')
    const [chunk] = (await once(socket, 'data')) as [Buffer]
    expect(chunk.toString()).toMatch(/^HTTP\/1.1 503 /)
    await closed
  })
})

test('the summary has addresses, data and example commands', () => {
  const info = {
    version: '1.2.3',
    pid: 42,
    directory: '/srv/data',
    durability: 'interval',
    stats: {
      sequence: 1,
      keysEstimate: 1234,
      diskBytes: 5 * 1024 * 1024,
      memoryBytes: 0,
      readOnlyReason: undefined,
      writesRefused: undefined,
      details: {},
    },
    resp: { host: '127.0.0.1', port: 7379 },
    http: { host: '127.0.0.1', port: 7380 },
    peers: undefined,
    passwordSet: false,
    insecure: false,
    command: commandAt('/home/ada/caskade/apps/server/dist/cli/server.js'),
  }
  const withoutEstimate = (sequence: number) =>
    startSummary({ ...info, stats: { ...info.stats, sequence, keysEstimate: 0 } })
  expect(withoutEstimate(0)).toContain('empty')
  expect(withoutEstimate(9)).toContain('about 0 keys, 5.0 MiB')
  const text = startSummary(info)
  for (const part of [
    '127.0.0.1:7379',
    'http://127.0.0.1:7380',
    '/srv/data',
    'about 1,234 keys, 5.0 MiB',
    'redis-cli -p 7379 SET greeting hello\n',
    'curl http://127.0.0.1:7380/api/v1/kv/greeting\n',
    'npm run -s caskade -- get greeting\n',
  ])
    expect(text).toContain(part)
  expect(commandAt('/usr/lib/node_modules/@caskade/server/dist/cli/server.js')).toBe('caskade')
  expect(commandAt('/root/.npm/_npx/1f/node_modules/@caskade/server/dist/cli/server.js')).toBe('npx @caskade/server')
  const open = startSummary({
    ...info,
    http: { host: '0.0.0.0', port: 80 },
    resp: { host: '::', port: 1 },
    insecure: true,
  })
  for (const part of ['redis-cli -h ::1 -p 1 SET', '--url http://127.0.0.1:80\n', 'warning: --insecure'])
    expect(open).toContain(part)
})
