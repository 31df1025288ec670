// What scripts give to the command line, and what they get back.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type CommandResult, caskade, nodeWithCommands, startCaskade } from '../testing/caskade-process.js'
import { caskadePath } from '../testing/server-process.js'
import { temporaryDirectory, testNode } from '../testing/test-node.js'
import { withOwnSecret } from '../testing/user-clients.js'

/** Runs a script in which `caskade` talks to the node at `url`. */
function shell(url: string, script: string): Promise<CommandResult> {
  const args = ['-c', `caskade() { "$NODE" "$PROGRAM" "$@"; }; ${script}`]
  const env = { PATH: process.env.PATH, NODE: process.execPath, PROGRAM: caskadePath, CASKADE_URL: url }
  return new Promise((resolve) => {
    const child = execFile('sh', args, { env }, (_, out, err) => resolve({ code: child.exitCode, out, err }))
  })
}

const utf16 = (text: string) => Buffer.from(text, 'utf16le')

describe('put', () => {
  async function start() {
    const server = await nodeWithCommands()
    const file = join(await temporaryDirectory(), 'value')
    const put = async (type: string, bytes: string | Buffer) => {
      await writeFile(file, bytes)
      return server.caskade('put', 'a', '--type', type, '--file', file)
    }
    return { ...server, file, put, stored: async () => (await server.caskade('get', 'a')).out }
  }

  test('reads JSON in the encodings that import reads', async () => {
    const { put, stored, url, caskade: run } = await start()
    const encodings = [
      (json: string) => `\ufeff${json}`,
      (json: string) => utf16(`\ufeff${json}`),
      (json: string) => utf16(`\ufeff${json}`).swap16(),
      (json: string) => gzipSync(utf16(`\ufeff${json}`)),
    ]
    for (const [i, encode] of encodings.entries()) {
      const json = `{"city": "Zürich 🏔",\r\n "n": 1234567890123456789${i}}`
      expect(await put('json', encode(`${json}\r\n`))).toMatchObject({ code: 0, err: '' })
      expect(await stored()).toBe(json)
    }
    await caskade(['put', 'a', '-t', 'json', '-f', '-', '--url', url], { input: utf16('\ufeff[1]') })
    expect(await stored()).toBe('[1]')
    await run('put', 'a', '-t', 'json', '\ufeff[2]')
    expect(await stored()).toBe('[2]')
  })

  test('refuses what is not one JSON value, with its place', async () => {
    const { put, file, caskade: run } = await start()
    for (const [bytes, message] of [
      ['1, "ttlSeconds": 5', 'line 1, column 2: expected the end, found "," (CASKADE_INVALID_JSON)'],
      ['"AA==", "encoding": "base64"', 'line 1, column 7: expected the end'],
      ['{"a": 1}\n{"a": 2}\n', 'line 2, column 1: expected the end'],
      ['', 'line 1, column 1: expected'],
      [utf16('\ufeff{\r\n  "ü": NaN\r\n}'), 'line 2, column 8: expected'],
      [Buffer.from('[\n"café"]', 'latin1'), 'line 2, column 5: the value is not UTF-8'],
      ['['.repeat(65) + ']'.repeat(65), 'line 1, column 65: '],
    ] as const)
      expect(await put('json', bytes)).toEqual({
        code: 1,
        out: '',
        err: expect.stringContaining(`${file}: ${message}`),
      })
    expect((await run('put', 'a', '-t', 'json', '1, "ttlSeconds": 5')).err).toContain('the value: line 1, column 2')
    expect((await run('get', 'a')).code).toBe(1)
    expect((await put('json', '['.repeat(64) + ']'.repeat(64))).code).toBe(0)
  })

  test('keeps UTF-8 text and binary files as they are, and converts UTF-16 text', async () => {
    const { put, stored, file, caskade: run } = await start()
    for (const text of ['\ufeffZürich\r\n', 'a\0b\0', '']) {
      await put('text', text)
      expect(await stored()).toBe(text)
    }
    await put('text', utf16('\ufeffZürich\r\n'))
    expect(await stored()).toBe('Zürich\r\n')
    const packed = gzipSync('text')
    expect(await put('text', packed)).toMatchObject({ code: 2, err: expect.stringContaining('--type binary') })
    await put('binary', packed)
    expect(JSON.parse((await run('get', 'a', '-o', 'json')).out).value).toBe(packed.toString('base64'))
    const unread = await run('put', 'a', '--file', join(file, '..'))
    expect(unread).toMatchObject({ code: 1, err: expect.stringContaining(`cannot read ${join(file, '..')}`) })
  })

  test('refuses a context that a header cannot carry', async () => {
    const { caskade: run } = await start()
    for (const context of ['AAAA\r', 'a\nif-match: *', '“AAAA”'])
      expect(await run('put', 'a', '1', '--context', context)).toMatchObject({
        code: 2,
        err: expect.stringMatching(/^caskade: --context must be .*\n$/),
      })
  })
})

test.skipIf(process.platform !== 'linux')(
  'arguments that are not UTF-8 are refused, and a typed U+FFFD is not',
  async () => {
    const { url, caskade: run } = await nodeWithCommands()
    for (const [line, message] of [
      ['caskade put "$word" 1', /<key> has bytes that are not UTF-8: .*--key-base64/],
      ['caskade put a "$word"', /\[value\] has bytes .*--file/],
      ['caskade del --prefix="$word"', /--prefix has bytes/],
      ['caskade query by-name 1 "$word"', /the argument .* has bytes/],
      ['export CASKADE_PREFIX="$word"; caskade scan', /CASKADE_PREFIX has bytes/],
    ] as const)
      expect(await shell(url, `word=$(printf 'caf\\351'); ${line}`), line).toEqual({
        code: 2,
        out: '',
        err: expect.stringMatching(message),
      })
    expect((await shell(url, 'caskade put caf\ufffd 1')).code).toBe(0)
    expect(JSON.parse((await run('scan', '-o', 'ndjson')).out).key).toBe('caf\ufffd')
  },
)

test('only a missing record gives the code of --missing-exit-code, and a wrong password says so', async () => {
  const { url } = await testNode({ ...withOwnSecret, password: 'secret' })
  const run = (line: string) => caskade([...line.split(' '), '--url', url])
  await run('user put ada >hush ~ada:* +@all --password secret')
  for (const command of ['get', 'del']) {
    const line = `${command} a --missing-exit-code 10`
    expect((await run(`${command} a --password secret`)).code).toBe(1)
    for (const [login, code, message] of [
      [' --password secret', 10, 'there is no record'],
      ['', 1, 'needs a password'],
      [' --password wrong', 1, 'rejected the password for the user default'],
      [' --user ada --password wrong', 1, 'rejected the password for the user ada'],
      [' --user ada:x --password hush', 1, 'its name has a colon'],
      [' --user ada --password hush', 1, 'CASKADE_FORBIDDEN'],
    ] as const)
      expect(await run(line + login), line + login).toMatchObject({ code, err: expect.stringContaining(message) })
  }
  const other = createServer((_, response) => response.writeHead(404).end('not found'))
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void other.close())
  const otherUrl = `http://127.0.0.1:${(other.address() as AddressInfo).port}`
  expect(await caskade(['get', 'a', '--missing-exit-code', '10', '--url', otherUrl])).toMatchObject({
    code: 1,
    err: expect.stringContaining('is a Caskade node there?'),
  })
})

test('watch refuses a time that needs a zone, and a day that does not exist', async () => {
  const { url, caskade: run } = await nodeWithCommands()
  const watch = async (since: string, TZ = 'Asia/Tokyo') =>
    (await startCaskade(['watch', '--since', since, '--url', url], { env: { TZ } }).ended).err
  expect(await watch('2020-01-02 10:00')).toContain('has no time zone, and may mean local time or UTC')
  expect(await watch('2020-01-02')).toContain('has no time zone, and may mean local time or UTC')
  expect(await watch('2020-01-02T10:00-05:00')).not.toContain('zone')
  expect(await watch('2020-01-02 10:00', 'UTC')).not.toContain('zone')
  expect((await run('watch', '--since', '2020-02-30T10:00Z')).code).toBe(2)
})

test.skipIf(!existsSync('/dev/full'))('output to a full disk ends with one line and code 1', async () => {
  const { url, caskade: run } = await nodeWithCommands()
  await run('put', 'a', 'x'.repeat(5000))
  const failed = { code: 1, out: '', err: expect.stringMatching(/^caskade: cannot write to standard output .*\n$/) }
  for (const command of ['get a', 'scan', 'export -', 'status', '--help'])
    expect(await shell(url, `caskade ${command} > /dev/full`), command).toEqual(failed)
  // The disk takes only a part of the last write.
  const file = join(await temporaryDirectory(), 'out')
  expect(await shell(url, `ulimit -f 2; caskade get a > ${file}`)).toEqual(failed)
  expect(await shell(url, `caskade get a > ${file} && wc -c < ${file}`)).toMatchObject({ code: 0, out: '5000\n' })
  expect((await shell(url, 'caskade get 2> /dev/full')).code).toBe(2)
})
