import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type RequestListener, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { freePort, freePorts } from '@caskade/loadgen/testing'
import { ServerProcess, streamLines } from '@caskade/server/processes'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { button, hasChromium, startBrowser } from '../page/browser.js'
import { openPage } from '../page/page-checks.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { deployFile, hasHaproxy, hasNginx, httpPortsOf, portsOf, startHaproxy, startNginx } from './proxies.js'

const password = 'correct-horse'
const config = { password, requestTimeoutMs: 30_000 }
const [json, raw] = ['application/json', 'application/octet-stream']

/** `line`: a method and a path, which is sent as it is, whereas `fetch` would resolve `..`. */
async function open(
  { url }: { url: string },
  line: string,
  body?: Buffer | object,
  more: Record<string, string> = {},
): Promise<IncomingMessage> {
  const [method, path] = line.split(' ')
  const type = body && { 'content-type': Buffer.isBuffer(body) ? raw : json }
  const headers = { authorization: `Bearer ${password}`, ...type, ...more }
  const sent = request(url, { method, path, headers, agent: false, maxHeaderSize: 1 << 16 })
  onTestFinished(() => void sent.destroy())
  sent.end(Buffer.isBuffer(body) ? body : JSON.stringify(body))
  const [response] = await once(sent, 'response')
  sent.on('error', () => {})
  return response
}

async function ask(
  ...args: Parameters<typeof open>
): Promise<{ status: number; headers: IncomingHttpHeaders; bytes: Buffer; text: string }> {
  const response = await open(...args)
  const bytes = await buffer(response)
  return { status: response.statusCode!, headers: response.headers, bytes, text: bytes.toString() }
}

const refusal = (status: number, code: string): object => ({ status, text: expect.stringContaining(`"${code}"`) })

/** The returned function waits for the next line that contains a text. */
function linesOf(response: IncomingMessage): (part: string) => Promise<string> {
  const lines = streamLines(response.on('error', () => {}))
  return async (part) => {
    for (let line = await lines.next(); !line.done; line = await lines.next())
      if (line.value.includes(part)) return line.value
    throw new Error(`the stream has ended without ${part}`)
  }
}

describe.skipIf(!hasNginx)('nginx in front of three nodes', () => {
  let cluster: TestCluster
  beforeAll(async () => {
    cluster = await createTestCluster({ nodes: 3, config })
  })
  afterAll(() => cluster.close())

  test('passes keys on unchanged', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    const keys = ['a/b', 'a%2F%2Fb', 'c//d', '/e/', 'f/../g', './h', '..', '%ff', 'i%20+%25%3F%23', '../../../metrics']
    for (const key of [...keys, 'k'.repeat(16_000)]) {
      const [path, value] = [`/api/v1/kv/${key}`, Buffer.from(key)]
      expect((await ask(nginx, `PUT ${path}`, value)).status, key).toBe(200)
      for (const server of [cluster, nginx])
        expect(await ask(server, `GET ${path}`, undefined, { accept: raw })).toMatchObject({ status: 200, text: key })
      expect((await ask(nginx, `DELETE ${path}`)).status).toBe(200)
      expect((await ask(cluster, `GET ${path}`)).status).toBe(404)
    }
  })

  test.for(['nginx', 'haproxy'])('requests through %s repeat known heads', async (name, { skip }) => {
    skip(name === 'haproxy' && !hasHaproxy, 'it needs haproxy')
    const proxy = await (name === 'nginx' ? startNginx(httpPortsOf(cluster)) : startHaproxy(portsOf(cluster), password))
    const repeated = async () => {
      const metrics = await Promise.all(cluster.nodes.map((node) => ask(node, 'GET /metrics')))
      return metrics.reduce(
        (sum, { text }) => sum + Number(/^caskade_http_repeated_heads_total (\d+)/m.exec(text)![1]),
        0,
      )
    }
    const before = await repeated()
    for (let i = 0; i < 30; i++) {
      const [value, traced] = ['x'.repeat(i), { 'x-request-id': `${7 ** i}`, 'x-forwarded-for': `10.0.0.${i}` }]
      expect((await ask(proxy, `PUT /api/v1/kv/traced${i}`, { value }, traced)).status).toBe(200)
      expect(JSON.parse((await ask(proxy, `GET /api/v1/kv/traced${i}`, undefined, traced)).text)).toMatchObject({
        value,
      })
    }
    expect((await repeated()) - before).toBeGreaterThan(45)
  })

  test('refuses two kinds of key in a path, which work in batches', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    for (const key of ['a\0b', '../../../../a']) {
      expect((await ask(nginx, `PUT /api/v1/kv/${encodeURIComponent(key)}`, { value: 1 })).status).toBe(400)
      await ask(nginx, 'POST /api/v1/kv/batch/write', { operations: [{ key, value: 2 }] })
      const { text } = await ask(nginx, 'POST /api/v1/kv/batch', { keys: [key] })
      expect(JSON.parse(text).items).toMatchObject([{ key, value: 2 }])
    }
  })

  test('passes the largest value, raw and as JSON, and a long cursor', async () => {
    // Three copies of such values would only take longer.
    await using standalone = await createTestCluster({ config })
    const nginx = await startNginx(Array(3).fill(httpPortsOf(standalone)[0]))
    const value = Buffer.alloc(8 << 20, 0xfe)
    for (const body of [value, { value: value.toString('base64'), encoding: 'base64' }])
      expect((await ask(nginx, 'PUT /api/v1/kv/large', body)).status).toBe(200)
    expect((await ask(nginx, 'GET /api/v1/kv/large', undefined, { accept: raw })).bytes.equals(value)).toBe(true)

    for (const end of 'ab') await ask(nginx, `PUT /api/v1/kv/long${'k'.repeat(8000)}${end}`, { value: 1 })
    const page = await ask(nginx, 'GET /api/v1/kv?prefix=long&limit=1', undefined, { accept: 'application/x-ndjson' })
    expect(page.headers['caskade-cursor']!.length).toBeGreaterThan(8192)
  })

  test('passes refusals of uploads on, and counts none as a failure', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    const upload = (mib: number, headers = {}) => ask(nginx, 'PUT /api/v1/kv/upload', Buffer.alloc(mib << 20), headers)
    for (const _ of cluster.nodes) {
      expect(await upload(9)).toMatchObject(refusal(413, 'CASKADE_TOO_LARGE'))
      expect((await upload(5, { 'content-type': 'image/png' })).status).toBe(415)
      expect(await upload(5, { authorization: 'Bearer wrong' })).toMatchObject(refusal(401, 'CASKADE_UNAUTHORIZED'))
      expect(await ask(nginx, 'GET /api/v1/kv/upload')).toMatchObject(refusal(404, 'CASKADE_NOT_FOUND'))
    }
    expect(nginx.log).not.toContain('upstream')
  })

  test('compresses, and the weak entity tag works as a condition', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    await ask(nginx, 'PUT /api/v1/kv/text', { value: 'text '.repeat(1000) })
    const { headers } = await ask(nginx, 'GET /api/v1/kv/text', undefined, { 'accept-encoding': 'gzip' })
    expect(headers).toMatchObject({ 'content-encoding': 'gzip', etag: expect.stringMatching(/^W\//) })
    expect((await ask(nginx, 'GET /api/v1/kv/text', undefined, { 'if-none-match': headers.etag! })).status).toBe(304)
    for (const status of [200, 412])
      expect((await ask(nginx, 'PUT /api/v1/kv/text', { value: 1 }, { 'if-match': headers.etag! })).status).toBe(status)
  })

  test('does not forward what a node shows to loopback without a password', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    for (const path of ['/metrics', '/metrics?a', '/readyz', '/readyz?scope=node']) {
      // A node is not ready for a moment after a long delay of its event loop.
      await expect.poll(async () => (await fetch(cluster.url + path)).status, { message: path }).toBe(200)
      expect(await ask(nginx, `GET ${path}`)).toMatchObject(refusal(404, 'CASKADE_NO_ROUTE'))
    }
    for (const path of ['/api/../metrics', '//metrics', '/%6detrics', '/read%79z'])
      expect((await ask(nginx, `GET ${path}`, undefined, { authorization: '' })).status, path).toBe(401)
    expect((await fetch(`${nginx.url}/livez`)).status).toBe(200)
  })

  test('delivers change streams at once, also after idle time', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    expect((await ask(nginx, 'PUT /api/v1/history', {})).status).toBe(200)
    const follow = (accept: string) =>
      open(nginx, 'GET /api/v1/changes?prefix=order:', undefined, { accept, 'accept-encoding': 'gzip' }).then(linesOf)
    const [lines, events] = [await follow('application/x-ndjson'), await follow('text/event-stream')]
    for (const key of ['order:1', 'order:2']) {
      // At first the cursor of now, and then the line that an idle stream sends to keep the connection open.
      await Promise.all([lines('progress'), events('progress')])
      await ask(nginx, `PUT /api/v1/kv/${key}`, { value: 1 })
      expect(await Promise.all([lines(key), events(key)])).toEqual([
        expect.stringMatching(/^\{"type":"put"/),
        expect.stringMatching(/^data: \{"type":"put"/),
      ])
    }
  })

  test.skipIf(!hasChromium)('serves the admin page on a port other than 80', async () => {
    const nginx = await startNginx(httpPortsOf(cluster))
    const browser = await startBrowser()
    onTestFinished(() => browser.close())
    // To a name other than loopback, the browser sends `Origin` without `Sec-Fetch-Site`.
    const url = nginx.url.replace('127.0.0.1', 'caskade.test')
    const { page, problems } = await openPage(browser, url, { login: ['default', password] })
    // The ring is drawn from the event stream.
    await page
      .getByText(/Every partition has a leader/)
      .first()
      .waitFor()
    await page.getByRole('navigation').getByRole('link', { name: 'Keys' }).click()
    await button(page, 'New key').press('Enter')
    await page.keyboard.insertText('from/page')
    await page.keyboard.press('Tab')
    await page.keyboard.insertText('typed')
    await button(page, 'Save').click()
    await expect.poll(async () => (await ask(cluster, 'GET /api/v1/kv/from/page')).text).toContain('typed')
    expect(problems).toEqual([])
  })

  test('uses the other nodes while one is starting', async () => {
    using directory = new TemporaryDirectory()
    const args = ['--peer-port=0', `--join=127.0.0.1:${await freePort()}`]
    const starting = await ServerProcess.spawn({ directory: directory.path, args })
    try {
      const url = `http://127.0.0.1:${starting.httpPort}`
      await vi.waitFor(async () => expect((await ask({ url }, 'GET /api/v1/kv/a')).status).toBe(503))
      for (const [line, body] of [
        ['PUT /api/v1/kv/a', { value: 1 }],
        ['GET /api/v1/kv/a'],
        ['POST /api/v1/kv/batch', { keys: ['a'] }],
        ['POST /api/v1/kv/batch/write?atomic=false', { operations: [{ key: 'a', value: 2 }] }],
        ['DELETE /api/v1/kv/a'],
      ] as const) {
        // A new nginx begins with the first server.
        const nginx = await startNginx(httpPortsOf(cluster).with(0, starting.httpPort))
        expect((await ask(nginx, line, body)).status, line).toBe(200)
      }
    } finally {
      await starting.signal('SIGKILL')
    }
  })
})

describe.skipIf(!hasNginx)('nginx', () => {
  test('goes on after a node is stopped or killed, and streams the progress of batch/clear', async () => {
    await using cluster = await createTestCluster({ nodes: 3, config })
    const nginx = await startNginx(httpPortsOf(cluster))
    async function expectService(): Promise<void> {
      for (let value = 0; value < 6; value++) {
        expect((await ask(nginx, 'PUT /api/v1/kv/a%2F%2Fb', { value })).status).toBe(200)
        expect(JSON.parse((await ask(nginx, 'GET /api/v1/kv/a%2F%2Fb')).text)).toMatchObject({ key: 'a//b', value })
      }
    }
    await expectService()
    await cluster.stop(1)
    await cluster.ready()
    await expectService()
    await cluster.restart(1)
    await cluster.ready()
    await cluster.kill(2)
    await cluster.ready()
    await expectService()

    // Without a majority, the request waits, and only an unbuffered line arrives before its error.
    await cluster.kill(3)
    const [first] = await once(await open(nginx, 'POST /api/v1/kv/batch/clear?prefix=a'), 'data')
    expect(String(first)).toMatch(/^(\{"deleted":\d+,"isDone":false\}\n)+$/)
  })

  test('keeps Host, so that a node without a password still refuses other names than loopback', async () => {
    await using cluster = await createTestCluster()
    const nginx = await startNginx(Array(3).fill(httpPortsOf(cluster)[0]))
    expect((await ask(nginx, 'GET /api/v1/status')).status).toBe(200)
    const rebound = await ask(nginx, 'GET /api/v1/status', undefined, { host: 'other.test' })
    expect(rebound).toMatchObject(refusal(403, 'CASKADE_FORBIDDEN_HOST'))

    const idleSeconds = /timeout=(\d+)/.exec((await fetch(`${cluster.url}/livez`)).headers.get('keep-alive')!)![1]
    expect(Number(/keepalive_timeout (\d+)s/.exec(deployFile('nginx.conf'))![1])).toBeLessThan(Number(idleSeconds))
  })
})

describe.skipIf(!hasNginx)('nginx in front of servers that fail', () => {
  const writes = ['PUT /api/v1/kv/a', 'DELETE /api/v1/kv/a', 'POST /api/v1/kv/batch/write?atomic=false']
  const reads = ['GET /api/v1/kv/a', 'POST /api/v1/kv/batch?atomic=false']
  const works: RequestListener = (_, response) => response.end()
  const exits: RequestListener = ({ socket }) => socket.destroy()
  const refuses: RequestListener = (_, response) => response.writeHead(503).end()

  /** `received` gets each request, as the number of its server, its line and its body. `undefined`: a closed port. */
  async function startWith(listeners: (RequestListener | undefined)[], edit?: (text: string) => string) {
    const received: string[] = []
    const ports = await freePorts(3)
    for (const [i, listener] of listeners.entries()) {
      if (listener === undefined) continue
      const server = createServer(async (request, response) => {
        received.push(`${i + 1} ${request.method} ${request.url} ${await buffer(request)}`.trim())
        listener(request, response)
      })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => server.close().closeAllConnections())
      ports[i] = (server.address() as AddressInfo).port
    }
    return { received, nginx: await startNginx(ports, edit) }
  }

  test.each(writes)('never repeats %s after it was sent', async (line) => {
    const { nginx, received } = await startWith([undefined, exits, works])
    expect(await ask(nginx, line)).toMatchObject(refusal(502, 'CASKADE_UNCERTAIN'))
    expect(received).toEqual([expect.stringContaining(line)])
  })

  test.each(['PUT', 'POST'])('never repeats a %s on a reused connection, or after a timeout', async (method) => {
    for (const fails of [exits, () => {}]) {
      const failsWrites: RequestListener = (...args) => (args[0].method === 'GET' ? works : fails)(...args)
      const shorten = (text: string): string => text.replace('read_timeout 30s', 'read_timeout 2s')
      const { nginx, received } = await startWith(Array(3).fill(failsWrites), shorten)
      for (let i = 0; i < 3; i++) await ask(nginx, 'GET /api/v1/kv/a')
      expect(await ask(nginx, `${method} /api/v1/kv/a`)).toMatchObject(refusal(502, 'CASKADE_UNCERTAIN'))
      expect(received.filter((line) => line.includes(method))).toHaveLength(1)
    }
  })

  test.each([10, 500_000])('sends a write of %i bytes past closed ports, with its path and body', async (bytes) => {
    const { nginx, received } = await startWith([undefined, undefined, works])
    const [line, body] = ['PUT /api/v1/kv/a%2F%2Fb/../c?w=2', 'x'.repeat(bytes)]
    expect((await ask(nginx, line, Buffer.from(body))).status).toBe(200)
    expect(received).toEqual([`3 ${line} ${body}`])
  })

  test.each(writes)('says that %s was not applied if all ports are closed', async (line) => {
    const { nginx } = await startWith([])
    expect(await ask(nginx, line)).toMatchObject(refusal(503, 'CASKADE_UNAVAILABLE'))
  })

  test.each(writes)('repeats %s after a 503, unless it is a POST', async (line) => {
    const { nginx, received } = await startWith([refuses, undefined, works])
    const isPost = line.startsWith('POST')
    expect((await ask(nginx, line)).status).toBe(isPost ? 503 : 200)
    expect(received).toEqual(isPost ? [`1 ${line}`] : [`1 ${line}`, `3 ${line}`])
  })

  test.each(reads)('repeats %s after any failure', async (line) => {
    const { nginx, received } = await startWith([exits, refuses, works])
    expect((await ask(nginx, line)).status).toBe(200)
    expect(received).toHaveLength(3)
  })

  test('serves other keys over reused connections while all servers answer 503 for one', async () => {
    const sockets = new Set<unknown>()
    const hasNoLeader: RequestListener = (request, response) => {
      if (request.url!.endsWith('lost')) return refuses(request, response)
      sockets.add(request.socket)
      works(request, response)
    }
    const { nginx } = await startWith(Array(3).fill(hasNoLeader))
    for (let i = 0; i < 6; i++) expect((await ask(nginx, 'GET /api/v1/kv/lost')).status).toBe(503)
    for (const line of [...reads, ...writes]) expect((await ask(nginx, line)).status).toBe(200)
    expect(sockets.size).toBeLessThanOrEqual(3)
  })
})
