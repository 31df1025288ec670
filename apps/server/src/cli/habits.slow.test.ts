import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { caskade, nodeWithCommands } from '../testing/caskade-process.js'
import { deployments, testNode } from '../testing/test-node.js'
import { version } from '../version.js'
import { withCommand } from './main.js'

test('set is put, and version is a command', async () => {
  const server = await nodeWithCommands()
  expect((await server.caskade('set', 'a', '-5', '--ttl-seconds', '1000')).out).toMatch(/^stored/)
  expect((await server.caskade('get', 'a')).out).toBe('-5')
  for (const args of [['version'], ['-v'], ['--url', 'x', 'version']])
    expect(await caskade(args)).toEqual({ code: 0, out: `${version}\n`, err: '' })
})

test.each([
  ['--url x get a', 'get --url x a'],
  ['--url=x -o json --keys-only scan', 'scan --url=x -o json --keys-only'],
  ['--url x bucket --password get list', 'bucket list --url x --password get'],
  ['--data-dir get --insecure', 'server --data-dir get --insecure'],
  ['put a -- -b', 'put a -- -b'],
  ['bucket --help', 'bucket --help'],
])('flags may stand before the command: %s', (typed, meant) => {
  expect(withCommand(typed.split(' ')).join(' ')).toBe(meant)
})

describe('--url', () => {
  test('may lack the scheme, or name Redis ports as programs do', async () => {
    const { node } = await testNode()
    const [http, resp] = [node.http.port, node.resp.port]
    await caskade(['--url', `127.0.0.1:${http}`, 'set', 'a', '1'])
    for (const flags of [
      [`--url=:${http}`],
      ['--url', '127.0.0.1', '--http-port', `${http}`],
      ['--url', `caskade://127.0.0.1:${resp}`],
      ['--url', `caskade://127.0.0.1:${http}/`],
      ['--url', `redis://127.0.0.1:${resp}/0`],
    ])
      expect(await caskade([...flags, 'get', 'a']), flags.join(' ')).toEqual({ code: 0, out: '1', err: '' })
    expect((await caskade(['get', 'a', '--url', `127.0.0.1:${resp}`])).err).toContain(
      `write caskade://127.0.0.1:${resp}`,
    )
    expect((await caskade(['get', 'a', '--url', `redis://127.0.0.1:${resp}/3`])).code).toBe(2)
  })

  test('may have a password, which no message shows, and several nodes', async () => {
    const { node } = await testNode({ password: 's@cret' })
    const gone = (await testNode()).node
    const hosts = `127.0.0.1:${gone.resp.port},127.0.0.1:${node.resp.port}`
    await gone.close()
    const set = (url: string) => caskade(['set', 'a', '1', '--url', url])
    expect((await set(`caskade://:s%40cret@${hosts}`)).code).toBe(0)
    expect((await set(`caskade://${hosts}`)).err).toContain('needs a password')
    expect((await set(`caskade://:hush@${hosts}`)).err).toMatch(/^caskade: \S+ rejected the password\n$/)
    expect(await set('ftp://:hush@127.0.0.1')).toMatchObject({ code: 2, err: expect.not.stringContaining('hush') })
  })

  test('behind another port than its own, the HTTP port of a node is not guessed', async () => {
    const { node } = await testNode()
    const tunnel = createServer((socket) => socket.pipe(connect(node.resp.port, '127.0.0.1')).pipe(socket))
    await once(tunnel.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void tunnel.close())
    const set = ['set', 'a', '1', '--url', `caskade://127.0.0.1:${(tunnel.address() as AddressInfo).port}`]
    expect(await caskade(set)).toMatchObject({ code: 2, err: expect.stringContaining('give it with --http-port') })
    expect((await caskade([...set, '--http-port', `${node.http.port}`])).code).toBe(0)
  })
})

describe('del --prefix', () => {
  test.each(deployments)('deletes all keys with the prefix and no others, $where', async ({ testNode }) => {
    const server = await nodeWithCommands(testNode)
    const keys = [...Array.from({ length: 1100 }, (_, i) => `user:${i}`), 'user', 'user;']
    const long = Array.from({ length: 20 }, (_, i) => `user:${'x'.repeat(60_000)}${i}`)
    const input = [...keys, ...long].map((key) => `{"key": "${key}", "value": 1}\n`).join('')
    await caskade(['import', '-', '--url', server.url], { input })
    expect((await server.caskade('del', '--prefix', 'user:', '--dry-run')).out).toBe('would delete 1,120 records\n')
    expect(await server.caskade('del', '--prefix', 'user:')).toEqual({
      code: 0,
      out: 'deleted 1,120 records\n',
      err: '',
    })
    expect((await server.caskade('scan', '--keys-only', '-o', 'ndjson')).out).toBe(
      '{"key": "user"}\n{"key": "user;"}\n',
    )
  })

  test('deletes nothing that the command line does not name', async () => {
    const server = await nodeWithCommands()
    for (const key of ['a1', 'a2']) await server.caskade('put', key, '1')
    for (const args of [
      [],
      ['--prefix', ''],
      ['--prefix', 'a*'],
      ['a1', '--prefix', 'a'],
      ['a1', '--dry-run'],
      ['-p', 'a', '--if-version', '1'],
    ])
      expect((await server.caskade('del', ...args)).code, args.join(' ')).toBe(2)
    const env = { CASKADE_PREFIX: 'a', CASKADE_URL: server.url }
    expect((await caskade(['del'], { env })).code).toBe(2)
    expect((await caskade(['del', 'a*'], { env })).err).toContain('--prefix a deletes')
    expect((await caskade(['del', 'a1'], { env })).out).toBe('deleted\n')
    expect((await server.caskade('get', 'a2')).out).toBe('1')
  })
})

test('control characters are escaped on a terminal, and unchanged in a pipe', async () => {
  const server = await nodeWithCommands(() => testNode({ partitions: 4, peerPort: 0 }))
  const text = 'a\x1b[31m\x9b2J\r\x07\x7f\u202e'
  const shown = async (...args: string[]) => {
    const { out, err } = await caskade([...args, '--url', server.url], { isTerminal: true })
    expect(out + err, args.join(' ')).toMatch(/^[\n\t -~\u00a0-\u2027]*31m[\n\t -~\u00a0-\u2027]*$/)
    return out
  }
  await server.caskade('put', text, `${text}\n\tb`)
  expect(await shown('get', text)).toBe('a\\x1b[31m\\u009b2J\\x0d\\x07\\u007f\\u202e\n\tb\n')
  expect((await server.caskade('get', text)).out).toBe(`${text}\n\tb`)
  for (const args of [['get', text, '-o', 'json'], ['scan', '-o', 'ndjson'], ['export']]) {
    const piped = (await server.caskade(...args)).out
    expect(piped).toContain('\x9b')
    expect(JSON.parse(await shown(...args))).toEqual(JSON.parse(piped))
  }
  await shown('scan')
  await shown('scan', '-o', 'json')
  await shown('get', `${text}-absent`)
  await shown('del', `${text}-absent`)
  await shown('bucket', 'put', `b${text}`, '--kind', 'multi-master', '--rule', 'siblings')
  await shown('bucket', 'list', '-o', 'json')
  await shown('explain', `b${text}`)
  await server.caskade('put', `b${text}`, text)
  await shown('put', `b${text}`, text)
  await shown('get', `b${text}`)
})

const secret = 'ab'.repeat(32)
const endpoint = '--s3-endpoint http://127.0.0.1:1'

test.each([
  [`get a --pasword=${secret}`, "unknown option '--pasword'\n(Did you mean --password?)"],
  ['get a --\x1b[2J\u202e', "unknown option '--\\x1b[2J\\u202e'"],
  ['\x1b[2J', '\\x1b[2J'],
  [`get a --colour=${secret}`, 'unknown option \'--colour\'\n("caskade get --help"'],
  [`version --password=${secret}`, 'unknown option \'--password\'\n("caskade version --help"'],
  [`get a --url htp://ada:${secret}/x@127.0.0.1:1`, 'got htp://…@127.0.0.1:1'],
  [`get a --password-file ${secret}`, 'cannot read the password file: there is no such file'],
  [`get a --password-file ${secret}/x=`, 'cannot read the password file: there is no such file'],
  ['get a --password-file ./missing', "open './missing'"],
  [`key status . --encryption-key-file ${secret}`, 'cannot read the encryption key file: there is no such file'],
  [`key status --encryption-key-command ${secret}`, 'must be a command that prints the key'],
  [`get a --tls-key-file=-----BEGIN\u00a0KEY-----${secret}`, '--tls-key-file must be the path of a PEM file'],
  [`backup list s3://id:${secret}@bucket/path ${endpoint}`, 'must not contain credentials'],
  [`backup list s3://id:${secret}/x@bucket/path ${endpoint}`, 'must not contain credentials'],
  [`backup list https://id:${secret}@127.0.0.1:1/bucket`, 'got "https://…@127.0.0.1:1/bucket"'],
  [`backup list s3://bucket --s3-endpoint ftp://id:${secret}@127.0.0.1:1`, 'got ftp://…@127.0.0.1:1'],
  [`server --join ada:${secret}@127.0.0.1:1`, 'got …@127.0.0.1:1'],
  [`config print --url http://ada:${secret}@127.0.0.1:1 --from redis://:${secret}@127.0.0.1:1`, '127.0.0.1:1'],
])('a secret in the wrong place is not shown: %s', async (line, message) => {
  const { out, err } = await caskade(line.split(' ').map((word) => word.replace('\u00a0', ' ')))
  expect(out + err).toContain(message)
  expect(out + err).not.toContain(secret)
})
