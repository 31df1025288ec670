import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { EtcdProcess, hasEtcd } from '../../testing/etcd-process.js'
import { EtcdClient, type EtcdOptions } from './etcd-client.js'
import { encodeMessage, Message } from './protobuf.js'

function clientOf(options: Partial<EtcdOptions>): EtcdClient {
  const client = new EtcdClient({ endpoints: [], prefix: '/test', ...options })
  onTestFinished(() => client.close())
  return client
}

/** Creates a self-signed certificate. */
function certificate({ directory, host }: EtcdProcess, name: string) {
  const [certFile, keyFile] = [join(directory, `${name}.crt`), join(directory, `${name}.key`)]
  const command = `req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=${name} -addext subjectAltName=IP:${host}`
  execFileSync('openssl', [...command.split(' '), '-out', certFile, '-keyout', keyFile], { stdio: 'ignore' })
  return { certFile, keyFile }
}

test('a message that is cut off is refused', () => {
  const bytes = encodeMessage({ 1: { 20: 2n ** 64n - 1n, 2: 'x'.repeat(200) } })
  expect(new Message(bytes).message(1).number(20)).toBe(2n ** 64n - 1n)
  for (let end = 1; end < bytes.length; end++)
    expect(() => new Message(bytes.subarray(0, end))).toThrow('not a valid etcd message')
})

describe.runIf(hasEtcd())('with etcd (needs etcd, etcdctl and openssl)', () => {
  test('another member answers if one refuses connections or is silent', async () => {
    await using a = new EtcdProcess()
    await using b = new EtcdProcess()
    await using c = new EtcdProcess()
    await Promise.all([a, b, c].map((member, _, all) => member.start([], all)))
    const client = clientOf({ endpoints: [`http://${a.host}:1`, a.url, b.url, c.url] })
    const value = Buffer.alloc(200_000, 7)
    const pollOptions = { timeout: 60_000 }
    const { name } = await vi.waitFor(() => client.swap('k', undefined, value), pollOptions)
    a.pause()
    const found = await vi.waitFor(() => client.read('k'), pollOptions)
    expect([found.name, value.equals(found.value!)]).toEqual([name, true])
  })

  test('TLS, users by certificate and by password, and a token that is no longer valid', async () => {
    await using etcd = new EtcdProcess('https')
    const [server, own] = [certificate(etcd, 'server'), certificate(etcd, 'root')]
    await etcd.start([
      `--cert-file=${server.certFile}`,
      `--key-file=${server.keyFile}`,
      `--trusted-ca-file=${own.certFile}`,
      '--client-cert-auth',
    ])
    const tls = { endpoints: [etcd.url], caFile: server.certFile, ...own }
    const user = { ...tls, user: 'node', password: 'secret' }
    const client = clientOf(user)
    await client.read('k')
    const run = (command: string) =>
      etcd.etcdctl(
        `--cacert=${server.certFile}`,
        `--cert=${own.certFile}`,
        `--key=${own.keyFile}`,
        ...command.split(' '),
      )
    await Promise.all(['user add root:x', 'user add node:secret', 'role add node'].map(run))
    await Promise.all(['user grant-role node node', 'role grant-permission node --prefix readwrite /test/'].map(run))
    await run('auth enable')

    const value = Buffer.from('1')
    const withToken = clientOf(user)
    await withToken.swap('k', undefined, value)
    await run('user delete node')
    await run('user add node:secret')
    await run('user grant-role node node')
    for (const each of [withToken, clientOf(tls)]) expect(await each.read('k')).toMatchObject({ value })
    for (const [wrong, message] of [
      [{ password: 'wrong' }, /invalid user ID or password/],
      [{ prefix: '/other' }, /permission denied/],
      [{ caFile: undefined }, /self.signed certificate/],
      [{ caFile: 'absent' }, /ENOENT/],
      [{ certFile: undefined, keyFile: undefined }, /^https:/],
      [{ endpoints: [etcd.url.replace('https', 'http')] }, /^http:/],
    ] as const)
      await expect(clientOf({ ...user, ...wrong }).read('k')).rejects.toThrow(message)
  })
})
