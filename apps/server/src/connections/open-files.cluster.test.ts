import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { freePorts } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { caskade } from '../testing/caskade-process.js'
import { fastPollOptions } from '../testing/port-waits.js'
import { redisClient } from '../testing/redis-client.js'
import { ServerProcess } from '../testing/server-process.js'
import { testCertificates } from '../testing/test-certificates.js'
import { temporaryDirectory } from '../testing/test-node.js'

const limit = 256
const tooMany = '-ERR max number of clients reached\r\n'
const value = 'x'.repeat(20_000)

async function spawn(args: (string | number)[], files = limit, directory?: string): Promise<ServerProcess> {
  const server = await ServerProcess.spawn({
    directory: directory ?? (await temporaryDirectory()),
    wrapper: ['prlimit', `--nofile=${files}`],
    args: ['--memtable-bytes', '256KiB', '--partitions', 4, '--cluster-client-port', 0, ...args].map(String),
  })
  onTestFinished(() => server[Symbol.asyncDispose]())
  return server
}

const setLimit = ({ pid }: ServerProcess, files: number) => execFileSync('prlimit', [`-p${pid}`, `--nofile=${files}:`])

/** Opens more silent connections than the process has files. Returns a function that closes them. */
async function leak(port: number): Promise<() => void> {
  const sockets: Socket[] = []
  const close = () => {
    for (const socket of sockets) socket.destroy()
  }
  onTestFinished(close)
  while (sockets.length < limit + 20) {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    sockets.push(socket)
    await once(socket.resume(), 'connect')
  }
  return close
}

/** Sends `request` on a new connection, with TLS if `ca` is given, and returns all that arrives until it is closed. */
function exchange(port: number, request: string, ca?: string): Promise<string> {
  return new Promise((resolve) => {
    let received = ''
    const socket = ca === undefined ? connect(port, '127.0.0.1') : connectTls({ host: '127.0.0.1', port, ca })
    socket.on('data', (chunk) => (received += chunk)).on('error', () => {})
    socket.on('close', () => resolve(received)).write(request)
  })
}

const get = (port: number, path: string, ca?: string) =>
  exchange(port, `GET ${path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n`, ca)

/** Writes several log segments. Returns the first error reply, or `+OK`. */
async function fill(redis: Awaited<ReturnType<typeof redisClient>>, prefix = 'k', count = 60): Promise<string> {
  for (let i = 0; i < count; i++) {
    const reply = await redis.last(`SET ${prefix}${i} ${value}`)
    if (reply !== '+OK') return reply
  }
  return '+OK'
}

describe.skipIf(process.platform !== 'linux')('a limit of open files', { timeout: 120_000 }, () => {
  test('a standalone node refuses leaked connections on every port, and recovers from running out', async () => {
    const { ca, files } = await testCertificates()
    const names = ['cluster-client', 'sentinel', 'resp-tls', 'cluster-client-tls', 'sentinel-tls', 'http-tls', 'peer']
    const ports = await freePorts(names.length)
    const server = await spawn([
      ...['--tls-cert-file', files.certFile, '--tls-key-file', files.keyFile],
      ...names.flatMap((name, i) => [`--${name}-port`, ports[i]!]),
    ])
    await server.printed(/ is ready/)
    const { respPort, httpPort } = server
    const [httpsPort, peerPort] = ports.slice(5) as [number, number]
    const redis = await redisClient({ resp: { port: respPort } })
    const script = 'EVAL return(1) 0'

    // Run out first, while the lazily loaded modules are still missing.
    const keptAlive = connect(httpPort, '127.0.0.1')
    onTestFinished(() => void keptAlive.destroy())
    const getKeptAlive = async (path: string) => {
      keptAlive.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`)
      return String((await once(keptAlive, 'data'))[0])
    }
    await getKeptAlive('/livez')
    setLimit(server, 3)
    expect(await fill(redis)).toMatch(/^-MISCONF CASKADE_EXHAUSTED/)
    expect(await redis.last(script)).toMatch(/^-MISCONF CASKADE_EXHAUSTED/)
    expect(await redis.last('INFO memory')).toContain('used_memory_rss:')
    for (const path of ['/metrics', '/openapi.json']) expect(await getKeptAlive(path)).toMatch(/^HTTP\/1.1 503 /)
    setLimit(server, limit)
    await expect.poll(() => fill(redis), fastPollOptions).toBe('+OK')
    expect(await redis.last(script)).toBe(':1')

    const admitted = async () => Number(/^caskade_client_connections (\d+)/m.exec(await get(httpPort, '/metrics'))?.[1])
    await expect.poll(() => get(httpPort, '/metrics'), fastPollOptions).toMatch(/_client_connections_max 1\d\d\n/)
    expect(await get(httpPort, '/openapi.json')).toMatch(/^HTTP\/1.1 200 /)
    for (const port of [httpPort, ...ports]) {
      const close = await leak(port)
      expect(await fill(redis, 'k', 20)).toBe('+OK')
      for (const path of ['/livez', '/readyz?scope=node', '/metrics']) {
        expect(await get(httpPort, path)).toMatch(/^HTTP\/1.1 200 /)
        expect(await get(httpsPort, path, ca)).toMatch(/^HTTP\/1.1 200 /)
      }
      if (port === peerPort) expect(await get(httpPort, '/api/v1/kv/none')).toMatch(/^HTTP\/1.1 404 /)
      close()
      await expect.poll(admitted, fastPollOptions).toBeLessThanOrEqual(3)
    }

    // The share grows a little when the node closes a file, so use it up again before each attempt.
    const expectRefusal = (attempt: () => Promise<string>, refusal: RegExp | string) =>
      expect
        .poll(async () => {
          const received = await attempt()
          if (!received.match(refusal)) await leak(respPort)
          return received
        }, fastPollOptions)
        .toMatch(refusal)
    for (const [i, port] of [respPort, ...ports.slice(0, 5)].entries())
      await expectRefusal(() => exchange(port, 'QUIT\r\n', i < 3 ? undefined : ca), tooMany)
    const overloaded = /^HTTP\/1.1 503 .*retry-after: 1.*CASKADE_OVERLOADED.*open files/s
    await expectRefusal(() => get(httpPort, '/api/v1/kv/a'), overloaded)
    await expectRefusal(() => get(httpsPort, '/api/v1/kv/a', ca), overloaded)
    const doctor = () => caskade(['doctor', '--url', `http://127.0.0.1:${httpPort}`]).then(({ out }) => out)
    await expectRefusal(doctor, 'refuses new clients')
    expect(await get(httpPort, '/metrics')).toMatch(/^caskade_client_connections_refused_total [1-9]/m)
    expect(server.output).toMatch(/"event":"few-open-files".*"event":"clients-refused"/s)
    expect(await server.signal('SIGTERM')).toBe(0)
  })

  test('members write during a leak, accept a restarted peer, and survive running out', async () => {
    const peers = await freePorts(3)
    const argsOf = (i: number) => ['--peer-port', peers[i]!, '--join', peers.map((port) => `127.0.0.1:${port}`).join()]
    const servers = await Promise.all(peers.map((_, i) => spawn(argsOf(i))))
    for (const server of servers) await server.printed(/ is ready/)
    const [first, second, third] = servers as [ServerProcess, ServerProcess, ServerProcess]
    const flags = ['--kind', 'multi-master', '--url', `http://127.0.0.1:${first.httpPort}`]
    expect(await caskade(['bucket', 'put', 'm:', ...flags])).toMatchObject({ code: 0 })
    const redis = await redisClient({ resp: { port: first.respPort } })
    const isWhole = () =>
      expect
        .poll(() => get(first.httpPort, '/api/v1/cluster'), { timeout: 60_000 })
        .toContain('Every partition has a leader and 3 copies')
    await isWhole()
    for (const port of [first.respPort, second.httpPort, peers[0]!, peers[1]!]) await leak(port)
    for (const prefix of ['k', 'm:']) expect(await fill(redis, prefix)).toBe('+OK')

    await third.signal('SIGTERM')
    const restarted = await (await spawn(argsOf(2), limit, third.directory)).printed(/ is ready/)
    await isWhole()

    const running = [first, second, restarted]
    for (const server of running) setLimit(server, 3)
    expect(await fill(redis, 'm:', 2000)).toMatch(/^-(MISCONF CASKADE_EXHAUSTED|UNCERTAIN)/)
    expect(await fill(redis, 'k', 2000)).toMatch(/^-(MISCONF CASKADE_EXHAUSTED|UNCERTAIN|TRYAGAIN)/)
    for (const server of running) setLimit(server, limit)
    for (const prefix of ['k', 'm:']) await expect.poll(() => fill(redis, prefix), { timeout: 60_000 }).toBe('+OK')
    await isWhole()
    expect(running.map(({ exit }) => exit)).toEqual([undefined, undefined, undefined])
  })

  test.each([48, 120])('a node with a limit of %i says so, and does not start', async (files) => {
    const server = await spawn(['--peer-port', 0], files)
    expect(await server.ended).not.toBe(0)
    expect(server.output).toMatch(/^caskade: .*limit of open files.*ulimit -n.*\n$/)
  })
})
