import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts, RespClient } from '@caskade/loadgen/testing'
import { caskadePath } from '@caskade/server/processes'
import { newEncryptionKey, open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { restoreKey, writeKey } from '../backup/runner.js'
import { pollOptions } from '../operations/machines.js'
import { ReleaseNode } from '../operations/release-node.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { makeCertificates } from './certificates.js'
import { Relay } from './relay.js'

const [key, value] = ['known-key-of-a-record', 'known-value-of-a-record']
const passwords = { default: 'password-of-default', shop: 'password-of-the-shop', backup: 'password-of-the-runner' }
/** Base64 has three forms of a text, by where it begins. */
const formsOf = (text: string) => [
  text,
  Buffer.from(text).toString('hex'),
  ...[0, 1, 2].map((skipped) => btoa(text.slice(skipped, skipped + 15))),
]
const secrets = [key, value, ...Object.values(passwords)].flatMap(formsOf)

const filesIn = (directory: string) =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => join(directory, name))
    .filter((path) => statSync(path).isFile())

const showsSecret = (bytes: Buffer | string) => secrets.some((secret) => bytes.includes(secret))

test('with everything on, no file, log or connection shows a key, a value or a password', async () => {
  const directory = new TemporaryDirectory()
  const inside = (name: string) => join(directory.path, name)
  const { files, pems, secret } = makeCertificates(inside('given'))
  const given = (name: string, text: string) => {
    writeFileSync(inside(`given/${name}`), text)
    return inside(`given/${name}`)
  }
  const ports = await freePorts(9)
  const relays = await Promise.all(ports.map((port) => Relay.start(port, secrets)))
  const nodes = [0, 3, 6].map((at) => {
    const [resp, http, peer] = ports.slice(at) as [number, number, number]
    const advertised = { advertiseResp: relays[at]!.address, advertiseHttp: relays[at + 1]!.address }
    const tlsPorts = { respPort: resp, httpPort: http, clusterClientPort: 0, ...advertised }
    return new ReleaseNode(
      join(dirname(caskadePath), '../..'),
      inside(`written/node-${at}`),
      { resp, http, peer },
      {
        machine: `machine-${at}`,
        partitions: 8,
        memtableBytes: 1 << 20,
        requestTimeoutMs: 30_000,
        logLevel: 'trace',
        password: passwords.default,
        advertise: relays[at + 2]!.address,
        join: [2, 5, 8].map((each) => relays[each]!.address),
        clusterSecret: { secrets: [secret] },
        tls: { ...files, clients: 'required', closesPlainPorts: true, ...tlsPorts },
        encryption: { keys: [newEncryptionKey()] },
      },
    )
  })
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
    for (const relay of relays) relay.close()
    directory[Symbol.dispose]()
  })

  const env = {
    ...process.env,
    CASKADE_URL: `https://${relays[1]!.address}`,
    CASKADE_PASSWORD: passwords.default,
    CASKADE_TLS_CA_FILE: files.caFile,
    CASKADE_TLS_CERT_FILE: files.certFile,
    CASKADE_TLS_KEY_FILE: files.keyFile,
  }
  const caskade = async (...words: string[]) =>
    (await promisify(execFile)(process.execPath, [caskadePath, ...words], { env })).stdout
  async function start(): Promise<void> {
    await Promise.all(nodes.map((node) => node.start()))
    await vi.waitFor(async () => expect(await caskade('status', '-o', 'json')).toMatch(/"spareNodes": ?1/), pollOptions)
  }
  async function stopAndSearch(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(nodes.map((node) => node.stop(signal)))
    const paths = filesIn(inside('written'))
    expect(paths.filter((path) => path.endsWith('.sst')).length).toBeGreaterThan(2)
    expect(paths.filter((path) => showsSecret(readFileSync(path)))).toEqual([])
    for (const { output } of nodes)
      expect([output.includes('"listening"'), showsSecret(output)], output).toEqual([true, false])
  }
  const connect = () =>
    open(`caskades://shop:${passwords.shop}@${relays[0]!.address}`, { tls: pems, timeoutMs: 60_000 })

  await start()
  for (const [name, rules] of [
    ['shop', '~order:* ~cart:* +@read +@write -@dangerous'],
    ['backup', '%R~* +@read +info +caskade.backup +caskade.history|on'],
  ] as const)
    await caskade('user', 'put', name, rules, '--new-password-file', given(name, passwords[name]))
  await caskade('history', 'on')
  await caskade('index', 'put', 'by-item', 'item', '--prefix', 'order:')
  await caskade('bucket', 'put', 'cart:', '--kind', 'multi-master')

  const keys = Array.from({ length: 300 }, (_, i) => `${i % 10 === 0 ? 'cart' : 'order'}:${key}:${i}`)
  const record = { item: value, filling: value.repeat(400) }
  {
    await using db = await connect()
    // In a burst, the client may give up a slow connection. It can repeat only the writes to strong buckets.
    for (const each of keys) if (each.startsWith('cart')) await db.put(each, record)
    await Promise.all(keys.filter((each) => each.startsWith('order')).map((each) => db.put(each, record)))
    await db.batch([1, 2, 3].map((i) => ({ type: 'put', key: `order:${key}:${i}`, value: record })))
    await expect(db.put(`forbidden:${key}`, value)).rejects.toMatchObject({ code: 'CASKADE_FORBIDDEN' })
  }
  const redis = await RespClient.connect(relays[0]!.port, '127.0.0.1', 60_000, pems)
  await redis.call('AUTH', 'shop', passwords.shop)
  // Long enough for pages.
  const members = Array(100).fill(value)
  expect(await redis.call('RPUSH', `order:${key}:list`, ...members)).toBe(':100\r\n')
  redis.close()
  await caskade('backup')
  const asRunner = ['--user', 'backup', '--password', passwords.backup, '--url', `caskades://${relays[0]!.address}`]
  const toTarget = [inside('written/target'), '--once', '--key-file', given('write.key', writeKey)]
  await caskade('backup', 'run', ...toTarget, ...asRunner, '--http-tls-port', `${relays[1]!.port}`)
  await stopAndSearch('SIGKILL')

  await start()
  {
    await using db = await connect()
    expect(await Promise.all(keys.map((each) => db.get(each)))).toEqual(keys.map(() => record))
    expect(await db.get(`order:${key}:list`)).toMatchObject({ type: 'list', members })
  }
  expect(await caskade('query', 'by-item', value, '--limit', '1', '-o', 'ndjson')).toContain(key)
  expect(await caskade('watch', '--prefix', 'order:', '--since', 'snapshot', '--limit', '1')).toContain(key)
  const toDirectory = ['--data-dir', inside('written/restored'), '--work-dir', inside('written'), '--no-buckets']
  const withKeys = [
    '--key-file',
    given('restore.key', restoreKey),
    '--encryption-key-file',
    given('files.key', newEncryptionKey()),
  ]
  const restore = [caskadePath, 'restore', inside('written/target'), ...toDirectory, ...withKeys]
  expect((await promisify(execFile)(process.execPath, restore)).stdout).toContain('271 records')
  await stopAndSearch('SIGTERM')

  expect(relays.flatMap(({ found }) => [...found])).toEqual([])
  for (const kind of [0, 2]) {
    const bytes = relays.filter((_, i) => i % 3 === kind).reduce((sum, relay) => sum + relay.bytes, 0)
    expect(bytes).toBeGreaterThan(keys.length * record.filling.length)
  }
}, 300_000)
