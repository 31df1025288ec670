// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables as config files name them
import { mkdir, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../testing/test-node.js'
import { loadConfig, passwordWarnings } from './load-config.js'
import { type NodeConfig, nodeConfigFrom } from './node-config.js'
import { expandHome } from './setting-text.js'

const environment = { CASKADE_SECRET: '007 $&', EMPTY: '', PORT: '8080' }
const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le')

async function fileWith(content: string | Buffer): Promise<string> {
  const path = join(await temporaryDirectory(), 'file')
  await writeFile(path, content)
  return path
}
const configOf = async (content: string | Buffer) => loadConfig({}, environment, await fileWith(content))
const fromFile = async (content: string | Buffer) => nodeConfigFrom(await configOf(content), 'info')
const messageOf = (refused: Promise<unknown>) =>
  refused.then(JSON.stringify, (error: Error) => `${error.name}: ${error.message}`)

describe('a config file', () => {
  test.each([
    '012345',
    '12345678901234567890',
    '12e3',
    '1.10',
    '0x1F',
    '0o17',
    '+1',
    '.inf',
    'True',
    'no',
    'a#b',
    'pa$$word',
    '$ecret',
  ])('keeps the text %s', async (text) => {
    const names = ['password', 'machine', 'zone', 'data-dir', 'etcd-user', 'etcd-password', 'etcd-prefix']
    expect(await fromFile(`etcd: a\n${names.map((name) => `${name}: ${text} # a comment\n`).join('')}`)).toMatchObject({
      password: text,
      machine: text,
      zone: text,
      dataDir: text,
      etcd: { user: text, password: text, prefix: text },
    })
  })

  test.each<[string | Buffer, Partial<NodeConfig>]>([
    ['{"password": 12e3, "machine": 1.10, "etcd-password": null}', { password: '12e3', machine: '1.10' }],
    ['password: "#s3cret"', { password: '#s3cret' }],
    ['password: !!str 012', { password: '012' }],
    ['password: |\n  secret\n', { password: 'secret' }],
    ['password: ${CASKADE_SECRET}\nhttp-port: ${PORT}', { password: '007 $&', httpPort: 8080 }],
    ['zone: "${EMPTY:-a}-${PORT:-1}"', { zone: 'a-8080' }],
    ["password: '${CASKADE_SECRET}'\nzone: $${PORT}", { password: '${CASKADE_SECRET}', zone: '${PORT}' }],
    ['data-dir: ~/caskade', { dataDir: join(homedir(), 'caskade') }],
    ['data-dir: C:\\temp', { dataDir: 'C:\\temp' }],
    ['join:\n  - 127.0.0.1:7381\n  - 127.0.0.1:7384\n', { join: ['127.0.0.1:7381', '127.0.0.1:7384'] }],
    ['join: [10.10, b]', { join: ['10.10', 'b'] }],
    [
      'zone: # none\ndata-dir: ~\ncache-bytes: 1e6\nmmap: off',
      { zone: '', dataDir: './data', cacheBytes: 1e6, mmap: 'off' },
    ],
    ['---\n# nothing\n', { httpPort: 7380 }],
    ['\uFEFFhttp-port: 8080\r\npassword: a\r\n', { httpPort: 8080, password: 'a' }],
    ['http-port: 8080\rpassword: a\r', { httpPort: 8080, password: 'a' }],
    [utf16('http-port: 8080\r\n'), { httpPort: 8080 }],
    [utf16('zone: Zürich\r\n').swap16(), { zone: 'Zürich' }],
    [Buffer.from('# für alle\nzone: a', 'latin1'), { zone: 'a' }],
  ])('%j', async (content, expected) => expect(await fromFile(content)).toMatchObject(expected))

  test.each<[string | Buffer, string]>([
    ['password: #s3cret', 'password is empty. If its value begins with #, put the value in quotes'],
    ['etcd-password:\n', 'etcd-password is empty'],
    ['zone: #s3cret', 'zone is empty. If its value begins with #, put the value in quotes'],
    ['password: null', 'password is null'],
    ['password: "s3cret\n', 'line 1, column 11: this quote is not closed'],
    ['```yaml\npassword: s3cret\n```\n', 'line 1, column 1: remove the lines with ```'],
    ['// mine\n{"password": "s3cret",\n"zone": "a"}', 'line 1, column 1: a comment must begin with #'],
    ['password:\u00A0s3cret\nzone: a', 'line 1, column 10: this is a no-break space'],
    ['zone: a\npassword: @s3cret', 'line 2, column 11: write each setting'],
    ['password: s3cret: a', 'line 1, column 11'],
    ['password: "s3cret\\q"', 'a backslash begins an escape'],
    ['password: |s3cret', 'line 1'],
    ['password: *s3cret', 'begins with *, & or !'],
    ['password: &s3cret a', 'begins with *, & or !'],
    ['password: !s3cret a', 'begins with *, & or !'],
    ['password: {s3cret}', 'password must be text, got (hidden)'],
    ['password: s3cret\n  zone', 'continues on the next line'],
    ['password:s3cret', 'must contain named settings'],
    ['{password:s3cret}', 'there is no setting "password:…"'],
    ['password: ${NOT_SET}', 'names the variable NOT_SET, which is empty or not set'],
    ['password: ${EMPTY}', 'names the variable EMPTY'],
    ['password: a${s3cret!}', 'is not followed by a variable name'],
    ['password: $CASKADE_SECRET', 'looks like an environment variable'],
    ['data-dir: $HOME/data', 'looks like an environment variable'],
    ['data-dir: ~ada/data', 'write the full path'],
    ['data-dir: "C:\\temp"', 'has a control character'],
    [Buffer.from('password: s3cretä', 'latin1'), 'save the file as UTF-8'],
    [Buffer.from('password: s3cret', 'utf16le'), 'save it as UTF-8'],
  ])('%j is refused, without the password in the message', async (content, cause) => {
    const message = await messageOf(fromFile(content))
    expect(message).toMatch(/^ConfigError/)
    expect(message).toContain(cause)
    expect(message).not.toContain('s3cret')
  })

  test('a command for a shell and a prefix of keys stay as they are', async () => {
    const config = await configOf('chaos: kill ${NODE_PID}\nprefix: 007')
    expect([config.text('chaos'), config.text('prefix')]).toEqual(['kill ${NODE_PID}', '007'])
  })
})

describe('a password file', () => {
  const read = async (content: string | Buffer) =>
    (await nodeConfigFrom(await loadConfig({ 'password-file': await fileWith(content) }, {}), 'info')).password

  test.each(['\uFEFFsecret\r\n', utf16('secret\r\n'), utf16('secret').swap16(), 'secret \n', '\tsecret\r', 'secret'])(
    '%j has the password',
    async (content) => expect(await read(content)).toBe('secret'),
  )

  test.each([
    [Buffer.from('secret', 'utf16le'), 'save it as UTF-8'],
    [Buffer.from('secrät', 'latin1'), 'not UTF-8'],
    ['se\x1bcret', 'control character'],
    [' \nsecret', 'no password on its first line'],
  ])('%j is refused', (content, cause) => expect(read(content)).rejects.toThrow(cause))
})

describe('flags and variables', () => {
  const read = async (flags: Record<string, string>, variables: Record<string, string> = {}) =>
    nodeConfigFrom(await loadConfig(flags, variables), 'info')

  test.each(['012345', '#s3cret', '12e3', 'null', 'a${b}', '$ABC', '--x', '~/a'])('keep the text %s', async (text) => {
    expect((await read({ password: text })).password).toBe(text)
    expect((await read({}, { CASKADE_PASSWORD: text })).password).toBe(text)
  })

  test('lose the line end that a file has left in them, and ~ is the home directory', async () => {
    const variables = { CASKADE_PASSWORD: 'secret\n', CASKADE_MACHINE: 'a\r', CASKADE_DATA_DIR: '~/data\r' }
    expect(await read({ 'log-file': '~/log' }, variables)).toMatchObject({
      password: 'secret',
      machine: 'a',
      dataDir: join(homedir(), 'data'),
      logFile: join(homedir(), 'log'),
    })
  })

  test.each([
    [{ password: '--insecure' }, {}, '--password has no value, because another flag follows directly'],
    [{ password: 'a\nb' }, {}, 'must not contain a line break'],
    [{ password: ' ' }, {}, 'the password is empty'],
    [{}, { CASKADE_PASSWORD: '${SECRET}' }, 'CASKADE_PASSWORD contains the name of a variable'],
    [{}, { CASKADE_MACHINE: '$(NODE_NAME)' }, 'CASKADE_MACHINE contains the name of a variable'],
    [{}, { CASKADE_DATA_DIR: '${HOME}/data' }, 'CASKADE_DATA_DIR contains the name of a variable'],
  ])('%j %j is refused', (flags, variables, cause) => expect(read(flags, variables)).rejects.toThrow(cause))

  test('blanks and quotes around a password are kept, with a warning', async () => {
    const config = await loadConfig({}, {})
    expect((await read({ password: 'a ' })).password).toBe('a ')
    expect(await passwordWarnings(config, { password: 'a ', 'etcd-password': '"b"' })).toEqual([
      'the password begins or ends with a space, which counts as part of it',
      'the etcd-password is in quotes, which count as part of it',
    ])
    expect(await passwordWarnings(config, { password: 'a "b"', 'etcd-password': undefined })).toEqual([])
  })
})

test('data that an earlier release has put into a directory named ~ is still found', async () => {
  const [before, directory] = [process.cwd(), await temporaryDirectory()]
  await mkdir(join(directory, '~/caskade'), { recursive: true })
  process.chdir(directory)
  try {
    expect([expandHome('~/caskade'), expandHome('~/other')]).toEqual(['~/caskade', join(homedir(), 'other')])
  } finally {
    process.chdir(before)
  }
})
