import { chmod, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../testing/test-node.js'
import { loadConfig, passwordFrom, worldAccessibleSecretFiles } from './load-config.js'
import { nodeConfigFrom } from './node-config.js'
import { Config, resolveConfig } from './resolve-config.js'
import { parseSetting } from './setting-type.js'
import { settings, variableOf } from './settings.js'

const resolve = (
  flags: Record<string, unknown> = {},
  environment: Record<string, string> = {},
  content: unknown = undefined,
) => resolveConfig({ flags, environment, file: content === undefined ? undefined : { path: 'c.yaml', content } })

describe('precedence', () => {
  test('flag, variable, file, default; each value has its source', () => {
    const all = resolve(
      { 'http-port': '1' },
      { CASKADE_HTTP_PORT: '2', CASKADE_RESP_PORT: '3' },
      { 'http-port': 4, 'resp-port': 5, durability: 'sync' },
    )
    expect(all.get('http-port')).toEqual({ value: 1, source: 'flag', from: '--http-port' })
    expect(all.get('resp-port')).toEqual({ value: 3, source: 'environment', from: 'CASKADE_RESP_PORT' })
    expect(all.get('durability')).toEqual({ value: 'sync', source: 'file', from: 'c.yaml' })
    expect(all.get('mmap')).toEqual({ value: 'auto', source: 'default', from: undefined })
    expect(all.get('password')).toEqual({ value: undefined, source: 'unset', from: undefined })
  })

  test('a flag can turn a boolean off', () => {
    expect(resolve({ insecure: false }, { CASKADE_INSECURE: 'yes' }).get('insecure')?.value).toBe(false)
    expect(resolve({}, { CASKADE_INSECURE: '1' }).get('insecure')?.value).toBe(true)
  })

  test('every setting has a variable and a key in the file', () => {
    const sample = (setting: (typeof settings)[number]): string | number | boolean => {
      if (typeof setting.type === 'object') return setting.type.oneOf[0]
      if (setting.type === 'boolean') return true
      return setting.type === 'text' || setting.type === 'path' ? 'x' : 'min' in setting ? setting.min : 7
    }
    for (const setting of settings) {
      expect(
        resolve({}, { [variableOf(setting.name)]: String(sample(setting)) }).get(setting.name)?.source,
        setting.name,
      ).toBe('environment')
      expect(resolve({}, {}, { [setting.name]: sample(setting) }).get(setting.name)?.value, setting.name).toBe(
        sample(setting),
      )
    }
  })
})

describe('mistakes', () => {
  test.each([
    [{ 'http-port': '70000' }, {}, undefined, '--http-port must be a port from 0 (any free one) to 65535, got "70000"'],
    [{}, { CASKADE_DURABILITY: 'fsync' }, undefined, 'CASKADE_DURABILITY must be os or interval or sync, got "fsync"'],
    [
      {},
      {},
      { 'cache-bytes': 'lots' },
      'c.yaml: cache-bytes must be a number of bytes, such as 1048576, 64MiB or 512k, got "lots"',
    ],
    [{}, {}, { 'http-prot': 1 }, 'c.yaml: there is no setting "http-prot". Did you mean "http-port"?'],
    [{}, {}, { zzzzzzzz: 1 }, 'c.yaml: there is no setting "zzzzzzzz"'],
    [{}, {}, [1], 'c.yaml: a config file must contain named settings'],
    [
      {},
      { CASKADE_HTTP_PROT: '1' },
      undefined,
      'there is no setting for CASKADE_HTTP_PROT. Did you mean CASKADE_HTTP_PORT?',
    ],
    [{ 'value-bytes-max': '10' }, {}, undefined, '--value-bytes-max must be from 65536 to 268435456, got 10'],
    [{ 'max-clients': '0' }, {}, undefined, '--max-clients must be at least 1, got 0'],
    [{}, {}, { password: ['secret'] }, 'c.yaml: password must be text, got (hidden)'],
  ])('%j %j %j', (flags, environment, content, message) => {
    expect(() => resolve(flags, environment as Record<string, string>, content)).toThrow(message)
  })

  test.each(['', '_HTTP', '_RESP', '_PEER', '_PEERS', '_TEST', '_ETCD', '_CLUSTER_CLIENT', '_0'])(
    'the variables that Kubernetes and Docker set for a service caskade%s are ignored',
    (name) => {
      const [host, url] = ['10.0.0.11', 'tcp://10.0.0.11:6379']
      const variables = {
        SERVICE_HOST: host,
        SERVICE_PORT: '6379',
        SERVICE_PORT_HTTP: '6379',
        PORT: url,
        PORT_6379_TCP: url,
        PORT_6379_TCP_PROTO: 'tcp',
        PORT_6379_TCP_PORT: '6379',
        PORT_6379_TCP_ADDR: host,
        NAME: '/web/caskade',
        ENV_CASKADE_DATA_DIR: '/data',
      }
      const named = Object.entries(variables).map(([end, value]) => [`CASKADE${name}_${end}`, value])
      expect(resolve({}, Object.fromEntries(named), { 'http-port': 1 })).toEqual(resolve({}, {}, { 'http-port': 1 }))
    },
  )

  test('join may be written as a template or a config file writes a list, but must not be empty', async () => {
    const joinOf = async (join: unknown) => (await nodeConfigFrom(new Config(resolve({}, {}, { join })), 'info')).join
    for (const join of ['a,b:1', 'a, b:1,', 'a\nb:1\n', ['a', 'b:1']]) expect(await joinOf(join)).toEqual(['a', 'b:1'])
    for (const join of ['', ' ,', []]) await expect(joinOf(join)).rejects.toThrow('--join is empty')
    await expect(joinOf('$(PEER).caskade')).rejects.toThrow('--join must be HOST or HOST:PORT, got $(PEER).caskade')
  })

  test('sentinel-name is one word', async () => {
    const configWith = (name: string) => nodeConfigFrom(new Config(resolve({}, {}, { 'sentinel-name': name })), 'info')
    expect((await configWith('my-shop')).sentinelName).toBe('my-shop')
    await expect(configWith('my shop')).rejects.toThrow('--sentinel-name must be one word')
  })

  test('unrelated variables are ignored', () => {
    expect(() => resolve({}, { CASKADE_UNRELATED_THING: '1' })).not.toThrow()
  })
})

test.each([
  ['bytes', '64MiB', 67_108_864],
  ['bytes', '1.5k', 1536],
  ['bytes', '512 KB', 524_288],
  ['bytes', '10', 10],
  ['bytes', '-1', undefined],
  ['bytes', '1e3', undefined],
  ['integer', '1.5', undefined],
  ['integer', '99999999999999999999', undefined],
  ['integer', '', undefined],
  ['number', '0.5', 0.5],
  ['number', 'Infinity', undefined],
  ['boolean', 'Off', false],
  ['boolean', '', undefined],
  ['path', ' ', undefined],
] as const)('%s of %j is %s', (type, text, value) => {
  expect(parseSetting(type, text)).toBe(value)
})

describe('files', () => {
  test('a config file is YAML or JSON', async () => {
    const directory = await temporaryDirectory()
    const path = join(directory, 'caskade.yaml')
    await writeFile(path, '# node\nhttp-port: 8080\ncache-bytes: 1MiB\ninsecure: true\n')
    const config = await loadConfig({}, { CASKADE_CONFIG: path })
    expect([config.number('http-port'), config.number('cache-bytes'), config.boolean('insecure')]).toEqual([
      8080,
      1_048_576,
      true,
    ])
    await writeFile(path, '{"http-port": 8081}')
    expect((await loadConfig({}, {}, path)).number('http-port')).toBe(8081)
    await writeFile(path, '')
    expect((await loadConfig({}, {}, path)).number('http-port')).toBe(7380)
    await writeFile(path, 'a: [')
    await expect(loadConfig({}, {}, path)).rejects.toThrow('neither YAML nor JSON')
    await writeFile(path, 'http-port: 1\nhttp-port: 2\n')
    await expect(loadConfig({}, {}, path)).rejects.toThrow('neither YAML nor JSON')
    await expect(loadConfig({}, {}, join(directory, 'none'))).rejects.toThrow('cannot read the config file')
  })

  test('a password file may have any mode that a platform gives it', async () => {
    const path = join(await temporaryDirectory(), 'password')
    const config = (more: Record<string, unknown> = {}) => new Config(resolve({ 'password-file': path, ...more }))
    await expect(passwordFrom(config())).rejects.toThrow('cannot read the password file')
    await writeFile(path, 'secret word\nmore\n')
    for (const mode of [0o440, 0o444, 0o644, 0o640, 0o600]) {
      await chmod(path, mode)
      expect(await passwordFrom(config())).toBe('secret word')
      expect(await worldAccessibleSecretFiles(config())).toEqual(mode & 0o004 ? [path] : [])
    }
    await expect(passwordFrom(config({ password: 'x' }))).rejects.toThrow('both password and password-file')
    await writeFile(path, '\n')
    await expect(passwordFrom(config())).rejects.toThrow('no password on its first line')
  })
})
