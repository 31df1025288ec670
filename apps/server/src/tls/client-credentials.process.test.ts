import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { listBackup, newKeys } from '@caskade/backup'
import { connect } from '@caskade/client'
import { RespClient } from '@caskade/client/internal'
import { expect, onTestFinished, test } from 'vitest'
import { nodeAccess } from '../cli/client/node-address.js'
import { NodeClient } from '../cli/client/node-client.js'
import { RedisSource } from '../cli/move-in/redis-source.js'
import { loadConfig } from '../config/load-config.js'
import { caskade, startCaskade } from '../testing/caskade-process.js'
import { redisClient } from '../testing/redis-client.js'
import { testCertificates } from '../testing/test-certificates.js'
import { temporaryDirectory, testNode } from '../testing/test-node.js'

const pollOptions = { timeout: 50_000, interval: 200 }
const hasOpenssl = spawnSync('openssl', ['version']).status === 0

test('commands go on after their certificate, its authority and their password were replaced', async () => {
  const { files, directory, install } = await testCertificates()
  const { node } = await testNode({ tls: { ...files, clients: 'required' } })
  const admin = await redisClient(node)
  await admin.last('ACL SETUSER backup on >old %R~* +@read +info +caskade.backup +caskade.history|on')
  const [passwordFile, keyFile, target] = [
    join(directory, 'password'),
    join(directory, 'key'),
    join(directory, 'target'),
  ]
  const { writeKey, restoreKey } = newKeys()
  writeFileSync(passwordFile, 'old')
  writeFileSync(keyFile, `\uFEFF# For the runner\r\n${writeKey}`, 'utf16le')
  const pemFlags = (start: string) => ({
    [`${start}-ca-file`]: files.caFile,
    [`${start}-cert-file`]: files.certFile,
    [`${start}-key-file`]: files.keyFile,
  })
  const { http: httpPort, resp: respPort } = node.tlsPorts!
  const flags = {
    url: `https://127.0.0.1:${httpPort}`,
    user: 'backup',
    'password-file': passwordFile,
    ...pemFlags('tls'),
  }
  const config = await loadConfig({ ...flags, ...pemFlags('from'), 'from-password-file': passwordFile }, {})
  const http = await NodeClient.from(config)
  const [source] = await RedisSource.all(`rediss://backup@127.0.0.1:${respPort}`, config)
  for (const each of [http, source!]) onTestFinished(() => each.close())
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
  startCaskade(['backup', 'run', target, '--key-file', keyFile, ...args])
  const restorableMs = async () => (await listBackup(target, { key: restoreKey })).spans.at(-1)?.to.getTime() ?? 0
  await expect.poll(restorableMs, pollOptions).toBeGreaterThan(0)

  const next = await testCertificates()
  const renewed = await next.issue(['127.0.0.1'])
  await admin.last('ACL SETUSER backup >new')
  writeFileSync(passwordFile, 'new')
  writeFileSync(files.caFile, next.ca)
  install(renewed)
  node.reloadCertificate()
  await admin.all('ACL SETUSER backup <old', 'CLIENT KILL USER backup')
  const cutAtMs = Date.now()
  await admin.last('SET after 1')
  expect((await http.ask({ path: '/api/v1/kv/after' })).status).toBe(200)
  expect(String(await source!.call('GET', 'after'))).toBe('1')
  await expect.poll(restorableMs, pollOptions).toBeGreaterThan(cutAtMs)
})

test('a command keeps its certificate while the new files are of no use', async () => {
  const { files, issue, install } = await testCertificates()
  const config = await loadConfig({ 'tls-cert-file': files.certFile, 'tls-key-file': files.keyFile }, {})
  const { tls, credentials } = await nodeAccess(config)
  const next = await issue()
  for (const wrong of [{ ...next, key: tls!.key! }, { ...next, cert: '' }, await issue([], 1, 10)]) {
    install(wrong)
    expect(credentials!().tls).toEqual(tls)
  }
  install(next)
  expect(credentials!().tls).toEqual(next)
})

test.each<[unknown, string]>([
  ['secret', 'credentials must be a function'],
  [() => readFileSync('no such file'), 'ENOENT'],
  [async () => ({}), 'but it returned a promise'],
  [() => ({ tls: {} }), 'caskades://'],
])('wrong credentials of a client are an error of the call: %#', async (credentials, message) => {
  const { node } = await testNode()
  await expect(connect(`caskade://127.0.0.1:${node.resp.port}`, { credentials } as object)).rejects.toThrow(message)
})

test.skipIf(!hasOpenssl)('clients trust an intermediate authority alone, and a node asks for its root', async () => {
  const directory = await temporaryDirectory()
  const make = (name: string, more: string) => {
    const line = `req -x509 -newkey ed25519 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.crt ${more}`
    execFileSync('openssl', line.split(' '), { cwd: directory, stdio: 'pipe' })
    return join(directory, `${name}.crt`)
  }
  const isAuthority = '-addext basicConstraints=critical,CA:TRUE'
  make('root', isAuthority)
  const caFile = make('issuer', `${isAuthority} -CA root.crt -CAkey root.key`)
  const sibling = make('sibling', `${isAuthority} -CA root.crt -CAkey root.key`)
  const certFile = make('node', '-addext subjectAltName=IP:127.0.0.1 -CA issuer.crt -CAkey issuer.key')
  const [keyFile, logFile] = [join(directory, 'node.key'), join(directory, 'log')]
  const { node } = await testNode({
    tls: { certFile, keyFile, caFile, clients: 'optional' },
    logLevel: 'warn',
    logFile,
  })
  const url = `caskades://127.0.0.1:${node.tlsPorts!.resp}`
  const put = (...flags: string[]) => caskade(['put', 'a', '1', '--url', url, '--tls-ca-file', ...flags])

  expect(await put(caFile)).toMatchObject({ code: 0 })
  const tls = { ca: readFileSync(caFile) }
  await (await connect(url, { tls })).close()
  const redis = await RespClient.connect(node.tlsPorts!.resp, '127.0.0.1', 60_000, tls)
  redis.close()
  expect((await put(sibling)).err).toContain('not from a trusted')
  await put(caFile, '--tls-cert-file', certFile, '--tls-key-file', keyFile)
  await expect.poll(() => readFileSync(logFile, 'utf8'), pollOptions).toContain('add its root to --tls-ca-file')
})
