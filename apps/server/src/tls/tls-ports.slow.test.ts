import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { connect as connectTcp } from 'node:net'
import { join } from 'node:path'
import { type ConnectionOptions, connect, createServer, type TLSSocket } from 'node:tls'
import { connect as connectClient } from '@caskade/client'
import { encodeCommand, RespClient } from '@caskade/client/internal'
import { freePort } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { planMachine } from '../cli/server/machine-plan.js'
import { loadConfig } from '../config/load-config.js'
import { bindRefusal, type NodeConfig, nodeConfigFrom, resolveNodeConfig } from '../config/node-config.js'
import type { TlsConfig } from '../config/tls-config.js'
import type { LogLine } from '../log/log-file.js'
import { startNode } from '../node.js'
import { advertisedToClients } from '../routing/member/advertised-addresses.js'
import { caskade } from '../testing/caskade-process.js'
import { testCertificates } from '../testing/test-certificates.js'
import { rawExchange, temporaryDirectory, testNode } from '../testing/test-node.js'
import { transitWarnings } from './transit-warnings.js'

const pollOptions = { timeout: 60_000 }

async function tlsNode(tls: Partial<TlsConfig> = {}, config: Partial<NodeConfig> = {}) {
  const certificates = await testCertificates()
  const { ca, files, directory } = certificates
  const logFile = join(directory, 'log')
  const { node } = await testNode({ tls: { ...files, ...tls }, logLevel: 'info', logFile, ...config })
  const ports = node.tlsPorts!
  return {
    ...certificates,
    node,
    ports,
    async client(own = {}) {
      const client = await RespClient.connect(ports.resp, '127.0.0.1', 60_000, { ca, ...own })
      onTestFinished(() => client.close())
      return client
    },
    logged: (event: string): LogLine[] =>
      readFileSync(logFile, 'utf8')
        .split('\n')
        .flatMap((line) => (line.includes(`"event":"${event}"`) ? JSON.parse(line) : [])),
  }
}

/** Sends a valid HTTP or Redis request over TLS, and resolves to everything received until the connection closes. */
function responseOf(port: number, isHttp: boolean, options: ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    let response = ''
    const socket = connect({ host: '127.0.0.1', port, ...options })
    socket.write(isHttp ? 'GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' : 'QUIT\r\n')
    socket.on('data', (chunk) => (response += chunk)).on('error', () => {})
    socket.on('close', () => resolve(response))
  })
}

describe.each(['resp', 'clusterClient', 'http'] as const)('the TLS port %s', (name) => {
  test.each(['required', 'optional'] as const)(
    'with %s certificates refuses wrong ones, and says why',
    async (clients) => {
      const { ca, ports, issue, logged } = await tlsNode({ clients })
      const ask = (own: ConnectionOptions) => responseOf(ports[name], name === 'http', { ca, ...own })
      const foreign = await (await testCertificates()).issue()
      const refusals: [ConnectionOptions, string][] = [
        [await issue([], -10, -1), 'the certificate of the client has expired'],
        [await issue([], 1, 10), 'the certificate of the client is not valid yet'],
        [foreign, 'the certificate of the client is not from an authority of --tls-ca-file'],
      ]
      if (clients === 'required')
        refusals.push([{}, 'the client presented no certificate, but --tls-clients is required'])
      else expect(await ask({})).toContain('OK')
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        expect(await ask({ ...(await issue()), maxVersion })).toContain('OK')
        for (const [own, msg] of refusals) {
          const before = logged('tls-refused').length
          expect(await ask({ ...own, maxVersion })).toBe('')
          await expect
            .poll(() => logged('tls-refused').slice(before), pollOptions)
            .toMatchObject([{ msg, level: 'warn', address: '127.0.0.1', port: ports[name] }])
        }
      }
    },
  )

  test('refuses plain text, with ten lines a minute at most, and none for a health check', async () => {
    const { ports, logged } = await tlsNode()
    await once(connectTcp(ports[name], '127.0.0.1').end().resume(), 'close')
    const request = name === 'http' ? 'GET / HTTP/1.1\r\n\r\n' : '*1\r\n$4\r\nPING\r\n'
    for (let i = 0; i < 15; i++) expect(await rawExchange(ports[name], request)).not.toMatch(/PONG|HTTP/)
    await expect
      .poll(() => logged('tls-refused').map(({ msg }) => msg), pollOptions)
      .toEqual(Array(10).fill('the client sent plain text to a TLS port'))
  })
})

test('long values, long pipelines that are read late, and messages pass through TLS', async () => {
  const { client } = await tlsNode()
  const [one, subscriber] = [await client(), await client()]
  const value = 'long'.repeat(1 << 20)
  expect(await one.call('SET', 'long', value)).toBe('+OK\r\n')
  const commands = Array.from({ length: 30_000 }, (_, i) => (i % 3000 === 0 ? ['GET', 'long'] : ['ECHO', `${i}`]))
  one.socket.pause()
  await new Promise((resolve) => one.socket.write(Buffer.concat(commands.map(encodeCommand)), resolve))
  // Half-close the connection. The node must still send all remaining replies.
  one.socket.end().resume()
  const replies = await one.replies(commands.length)
  const wanted = commands.map(([name, text]) => (name === 'GET' ? value : text!))
  expect(replies.length).toBe(wanted.length)
  expect(replies.findIndex((reply, i) => reply !== `$${wanted[i]!.length}\r\n${wanted[i]}\r\n`)).toBe(-1)

  await subscriber.call('SUBSCRIBE', 'news')
  const publisher = await client()
  publisher.send(Buffer.concat(Array.from({ length: 500 }, (_, i) => encodeCommand(['PUBLISH', 'news', `${i}`]))))
  expect((await subscriber.replies(500)).map((reply) => reply.split('\r\n').at(-2))).toEqual(
    Array.from({ length: 500 }, (_, i) => `${i}`),
  )
})

test('new files count for new connections, and wrong ones change nothing', async () => {
  const { node, ports, ca, files, issue, install, client, logged } = await tlsNode({ clients: 'required' })
  const own = await issue()
  const shownAt = async (port: number, options = own) => {
    const socket = connect({ host: '127.0.0.1', port, ca, ...options })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerX509Certificate()!
    socket.destroy()
    return serialNumber
  }
  const shown = () => Promise.all(Object.values(ports).map((port) => shownAt(port)))
  const open = await client(own)
  const renewed = await issue(['127.0.0.1'])
  const wanted = Array(3).fill(new X509Certificate(renewed.cert).serialNumber)
  install(renewed)
  node.reloadCertificate()
  expect(await shown()).toEqual(wanted)

  for (const [corrupt, reason] of [
    [async () => install({ ...renewed, key: own.key }), 'is not the key of the certificate'],
    [async () => install(await issue(['127.0.0.1'], -10, -1)), 'has expired'],
    [async () => install(await issue(['127.0.0.1'], 1, 10)), 'is not valid before'],
    [async () => install({ ...renewed, cert: renewed.cert + (await issue([], 1, 10)).cert }), 'a CA certificate in'],
    [
      async () => {
        install(renewed)
        writeFileSync(files.caFile, (await issue([], 1, 10)).cert)
      },
      'the CA certificate in',
    ],
    [async () => install({ ...renewed, cert: '' }), 'has no certificate'],
    [async () => rmSync(files.certFile), 'cannot read --tls-cert-file'],
  ] as const) {
    await corrupt()
    node.reloadCertificate()
    expect(logged('certificate-not-reloaded').at(-1)?.reason).toContain(reason)
    expect(await shown()).toEqual(wanted)
  }

  const other = await testCertificates()
  install(renewed)
  writeFileSync(files.caFile, other.ca)
  node.reloadCertificate()
  expect(await responseOf(ports.resp, false, { ca, ...own })).toBe('')
  expect(await responseOf(ports.resp, false, { ca, ...(await other.issue()) })).toBe('+OK\r\n')
  expect(await open.call('PING')).toBe('+PONG\r\n')
})

test('handshakes that never end are bounded, and do not hold up a stop', async () => {
  const { node, ports, client } = await tlsNode({}, { maxClients: 2, drainMs: 600_000 })
  const silent = async (port: number) => {
    const socket = connectTcp(port, '127.0.0.1').on('error', () => {})
    await once(socket.resume(), 'connect')
    return socket
  }
  const sockets = [await silent(ports.resp), await silent(ports.resp), await silent(ports.http)]
  expect(await (await client()).call('PING')).toBe('+PONG\r\n')
  await expect.poll(() => sockets[0]!.closed, pollOptions).toBe(true)
  await node.close()
  await expect.poll(() => sockets.map(({ closed }) => closed), pollOptions).toEqual([true, true, true])
})

test('closed plain ports stay closed, also while the node waits for its cluster', async () => {
  const { ca, files } = await testCertificates()
  const [respPort, httpPort, tlsPort] = [await freePort(), await freePort(), await freePort()]
  const config = { respPort, httpPort, tls: { ...files, respPort: 0, httpPort: tlsPort, closesPlainPorts: true } }
  const expectClosed = async () => {
    for (const port of [respPort, httpPort]) await expect(rawExchange(port)).rejects.toThrow('ECONNREFUSED')
  }
  const readiness = async () => {
    const [response] = await once(
      get({ host: '127.0.0.1', port: tlsPort, path: '/readyz', ca, agent: false }),
      'response',
    )
    return response.resume().statusCode
  }
  const stop = new AbortController()
  const waiting = { peerPort: 0, join: [`127.0.0.1:${respPort}`], signal: stop.signal }
  const starting = startNode({ ...config, ...waiting, dataDir: await temporaryDirectory() }).catch(() => 'stopped')
  await expect.poll(readiness, pollOptions).toBe(503)
  await expectClosed()
  stop.abort()
  expect(await starting).toBe('stopped')

  await testNode(config)
  expect(await readiness()).toBe(200)
  await expectClosed()
})

test('clients send no password to a node with an expired, foreign or misnamed certificate', async () => {
  const { ca, files, issue } = await testCertificates()
  for (const [shown, commandError, clientError] of [
    [await issue(['127.0.0.1'], -10, -1), 'its certificate has expired', 'certificate has expired'],
    [await (await testCertificates()).issue(['127.0.0.1']), 'not from a trusted authority', 'unable to verify'],
    [await issue(['db.example']), 'its certificate is for another host', 'does not match'],
  ] as const) {
    let received = ''
    const server = createServer(shown, (socket: TLSSocket) =>
      socket.on('data', (chunk) => (received += chunk)).on('error', () => {}),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const authority = `:password@127.0.0.1:${(server.address() as { port: number }).port}`
    await expect(connectClient(`caskades://${authority}`, { tls: { ca } })).rejects.toThrow(clientError)
    for (const scheme of ['https', 'caskades'])
      expect(
        await caskade(['get', 'a', '--url', `${scheme}://${authority}`, '--tls-ca-file', files.caFile]),
      ).toMatchObject({
        code: 3,
        err: expect.stringContaining(commandError),
      })
    await once(server.close(), 'close')
    expect(received).toBe('')
  }
})

test('a node says nothing to a peer that shows a certificate in place of the secret', async () => {
  const { issue } = await testCertificates()
  let received = ''
  const server = createServer(await issue(['127.0.0.1']), (socket) =>
    socket.on('data', (chunk) => (received += chunk)).on('error', () => {}),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { url } = await testNode({ peerPort: 0, clusterSecret: { secrets: ['secret'] } })
  const response = await fetch(`${url}/api/v1/cluster/join`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ members: [`127.0.0.1:${(server.address() as { port: number }).port}`] }),
  })
  expect(await response.text()).toContain('no TLS connection')
  await once(server.close(), 'close')
  expect(received).toBe('')
})

test('a client that is set up wrongly is told so', async () => {
  const { node, ports, ca, files } = await tlsNode({ clients: 'required' })
  const errorOf = async (url: string, ...flags: string[]) => (await caskade(['status', '--url', url, ...flags])).err
  const trust = ['--tls-ca-file', files.caFile]
  expect(await errorOf(`https://127.0.0.1:${ports.http}`, ...trust)).toMatch(
    /requires a client certificate|refuse the certificate/,
  )
  expect(await errorOf(`https://127.0.0.1:${node.http.port}`, ...trust)).toContain('this port does not speak TLS')
  expect(await errorOf(`http://127.0.0.1:${ports.http}`)).toContain('require TLS on this port')
  expect(await errorOf(`http://127.0.0.1:${node.http.port}`, ...trust)).toContain('--tls-ca-file needs TLS')
  await expect(connectClient('caskade://127.0.0.1:1', { tls: { ca } })).rejects.toThrow('needs a URL that begins with')
  for (const wrong of ['', files.caFile, []])
    await expect(connectClient('caskades://127.0.0.1:1', { tls: { ca: wrong } })).rejects.toThrow(
      'content of a PEM file',
    )
})

test('settings that would not give what they promise are refused', async () => {
  const { files } = await testCertificates()
  const start = async (flags: object) => {
    const config = await nodeConfigFrom(await loadConfig({ ...flags }, {}), 'silent')
    await testNode({ ...config, dataDir: await temporaryDirectory(), respPort: 0, httpPort: 0, peerPort: 0 })
  }
  const own = { 'tls-cert-file': files.certFile, 'tls-key-file': files.keyFile }
  for (const [flags, message] of [
    [{ 'plain-ports': false }, '--no-plain-ports needs --tls-cert-file'],
    [{ 'tls-clients': 'required' }, '--tls-clients needs --tls-cert-file'],
    [{ 'tls-cert-file': files.certFile }, 'needs --tls-key-file'],
    [{ ...own, 'tls-clients': 'optional' }, 'needs --tls-ca-file'],
    [{ ...own, 'tls-key-file': `${files.keyFile}.missing` }, 'cannot read --tls-key-file'],
    [{ ...own, 'tls-key-file': files.certFile }, 'has no private key'],
    [{ ...own, 'tls-clients': 'required', 'tls-ca-file': files.keyFile }, 'has no certificate'],
  ] as const)
    await expect(start(flags)).rejects.toThrow(message)
})

const someFiles = { certFile: 'a', keyFile: 'b' }

test('certificates stand in for the password only if no port does without them', () => {
  const refusal = (config: Partial<NodeConfig>) => bindRefusal(resolveNodeConfig(config))
  const tls = { ...someFiles, clients: 'required', closesPlainPorts: true } as const
  expect(refusal({ respHost: '10.0.0.1', tls })).toBeUndefined()
  expect(refusal({ respHost: '10.0.0.1', tls: { ...tls, closesPlainPorts: false } })).toContain('no password')
  expect(refusal({ httpHost: '10.0.0.1', tls: { ...tls, clients: 'optional' } })).toContain('no password')
  expect(refusal({ peerHost: '10.0.0.1', tls })).toContain('no password')
  expect(refusal({ peerHost: '10.0.0.1', clusterSecret: { secrets: ['a'] } })).toBeUndefined()
  expect(refusal({ peerHost: '10.0.0.1', clusterSecret: { secrets: ['a'], tls: 'optional' } })).toContain('no password')
})

test('TLS ports are advertised at the hosts of the plain ones, and each node of a machine has its own', async () => {
  const ports = { resp: 1, http: 2, clusterClient: 3, tls: { resp: 4, http: 5, clusterClient: 6 } }
  const errorOf = (tls: Partial<TlsConfig>) =>
    advertisedToClients(resolveNodeConfig({ advertiseResp: 'r:8', tls: { ...someFiles, ...tls } }), ports)
  const usual = { resp: 'r:4', http: '127.0.0.1:5', clusterClient: 'r:6' }
  expect(errorOf({})).toEqual({ resp: 'r:8', http: '127.0.0.1:2', clusterClient: 'r:8', tls: usual })
  expect(errorOf({ closesPlainPorts: true })).toEqual({ ...usual, tls: usual })
  expect(errorOf({ advertiseResp: 's:9', advertiseHttp: 'h' }).tls).toEqual({
    resp: 's:9',
    http: 'h:5',
    clusterClient: 's:9',
  })

  const second = async (flags: object) =>
    planMachine(await loadConfig({ 'data-dir': await temporaryDirectory(), ...flags }, {}), 2)[1]
  expect(await second({})).not.toHaveProperty('resp-tls-port')
  expect(await second({ 'tls-cert-file': 'a' })).toMatchObject({ 'resp-tls-port': 9382, 'http-tls-port': 9383 })
})

test.each<[Partial<NodeConfig>, string[]]>([
  [{}, []],
  [{ httpHost: '0.0.0.0' }, ['can connect without TLS']],
  [{ respHost: '0.0.0.0', tls: { ...someFiles, clients: 'required' } }, ['and without a certificate']],
  [{ respHost: '0.0.0.0', tls: { ...someFiles, closesPlainPorts: true } }, []],
  [{ peerHost: '0.0.0.0' }, ['any client can pose as a node']],
  [{ peerHost: '0.0.0.0', clusterSecret: { secrets: ['a'] } }, []],
  [{ peerHost: '0.0.0.0', clusterSecret: { secrets: ['a'], tls: 'off' } }, ['Nodes communicate without TLS.']],
  [{ clusterSecret: { secrets: ['a'], tls: 'optional' } }, ['--peer-tls optional']],
  [{ clusterSecret: { secrets: ['a', 'b'] } }, ['old cluster secret']],
])('%j has the warnings %j', (config, texts) => {
  expect(transitWarnings(resolveNodeConfig({ peerPort: 1, ...config }), undefined).map(({ text }) => text)).toEqual(
    texts.map((text) => expect.stringContaining(text)),
  )
})

test('the log and the doctor tell of a certificate that expires, has expired, or has the wrong name', async () => {
  const { files, directory, issue, install } = await testCertificates()
  for (const [hosts, toDay, level, text] of [
    [['127.0.0.1'], 20, 'warning', 'The certificate expires on'],
    [['127.0.0.1'], -1, 'problem', 'The certificate expired on'],
    [['db.example'], 365, 'warning', 'The certificate is not valid for 127.0.0.1'],
  ] as const) {
    install(await issue([...hosts], -300, toDay))
    const logFile = join(directory, `log${toDay}`)
    const { url } = await testNode({ tls: files, logLevel: 'warn', logFile })
    expect(readFileSync(logFile, 'utf8')).toContain(text)
    const { findings } = JSON.parse((await caskade(['doctor', '--url', url, '-o', 'json'])).out)
    expect(findings).toContainEqual(
      expect.objectContaining({ topic: 'tls', level, text: expect.stringContaining(text) }),
    )
  }
})

test('cert init keeps an authority that is there, and cert issue checks its words', async () => {
  const directory = await temporaryDirectory()
  const cert = (...args: string[]) => caskade(['cert', ...args, '--cert-dir', directory])
  const read = (name: string) => readFileSync(join(directory, name), 'utf8')
  expect((await cert('issue', 'node')).err).toContain('has no certificate authority')
  expect((await cert('init', '--valid-days', '100')).code).toBe(0)
  const key = read('ca.key')
  expect([(await cert('init')).code, read('ca.key')]).toEqual([1, key])
  for (const args of [['ca'], ['../node'], ['node', 'db:7379'], ['node', '0.0.0.0'], ['node', '10.0.0']])
    expect((await cert('issue', ...args)).code).toBe(2)

  expect((await cert('issue', 'node', '*.db.example', '::1', '10.0.0.1')).code).toBe(0)
  const [authority, node] = [new X509Certificate(read('ca.crt')), new X509Certificate(read('node.crt'))]
  expect(node.verify(authority.publicKey)).toBe(true)
  expect([node.checkHost('a.db.example'), node.checkIP('::1'), node.checkIP('10.0.0.1')]).not.toContain(undefined)
  expect([node.ca, node.validTo]).toEqual([false, authority.validTo])
  for (const name of ['ca.key', 'node.key', 'cluster-secret'])
    expect(statSync(join(directory, name)).mode & 0o77).toBe(0)
})
