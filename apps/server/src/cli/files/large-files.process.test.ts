// Each command runs with a small heap. An endless input shows whether the command stops reading.
import { truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { expect, test } from 'vitest'
import { caskade, nodeWithCommands, startCaskade } from '../../testing/caskade-process.js'
import { temporaryDirectory } from '../../testing/test-node.js'

interface Input {
  start: string
  repeated: string
  /** Text that is appended after 60 MiB of input, and ends it. If this is not set, the input continues to 500 MiB. */
  end?: string
  isPackedUtf16?: boolean
}

async function refusalOf(args: string[], { start, repeated, end, isPackedUtf16 }: Input) {
  const { url } = await nodeWithCommands()
  const { child, ended } = startCaskade([...args, '--url', url], { env: { NODE_OPTIONS: '--max-old-space-size=150' } })
  const encoding = isPackedUtf16 ? 'utf16le' : 'utf8'
  const part = Buffer.from(repeated.repeat((1 << 20) / repeated.length), encoding)
  let mib = 0
  function* parts(): Generator<Buffer> {
    yield Buffer.from(start, encoding)
    for (; mib < (end === undefined ? 500 : 60); mib++) yield part
    yield Buffer.from(end ?? '', encoding)
  }
  const fed = isPackedUtf16 ? pipeline(parts, createGzip({ level: 0 }), child.stdin!) : pipeline(parts, child.stdin!)
  // Ignore the write error that occurs when the command closes the pipe.
  await fed.catch(() => {})
  return { ...(await ended), mib }
}

const table = 'key,value\na,'
const record = '{"key":"a","value":1},\n'

test.each<[string, Input, RegExp]>([
  ['an open quote', { start: `${table}"b\n`, repeated: 'abc,123\n' }, /line 2, column 2 .*closing quote/],
  ['empty cells', { start: table, repeated: ',' }, /line 2, .*more than 100,000 cells/],
  ['a cell of zero bytes', { start: table, repeated: '\0', end: '\n' }, /line 2, column 2 .*value-bytes-max/],
  [
    'an open string in UTF-16',
    { start: '\ufeff{"key":"', repeated: '€', isPackedUtf16: true },
    /line 1, .*longer than 65/,
  ],
  ['an open bracket', { start: '[\n{"key":"a",\n', repeated: record }, /line 2, .*closing bracket/],
  [
    'an open bracket in a shorter file',
    { start: '[\n{"key":"a",\n', repeated: record, end: ']' },
    /line 3, .*member name/,
  ],
  ['one object with all keys', { start: '{', repeated: '"ab":1,', end: '"z":1}' }, /line 1, .*"ab".*value-bytes-max/],
  [
    'objects in a list',
    { start: '{"key":"a","type":"list","members":[', repeated: '{"a":{}},', end: '1]}' },
    /line 1, .*members: expected a string/,
  ],
])('import refuses %s', async (_, input, cause) => {
  const { code, err, mib } = await refusalOf(['import', '-', '--no-progress'], input)
  expect([code, err]).toEqual([1, expect.stringMatching(cause)])
  expect(mib).toBeLessThan(80)
})

test('put reads little more than the longest value', async () => {
  const { code, err, mib } = await refusalOf(['put', 'a', '--file', '-'], { start: '', repeated: 'x' })
  expect([code, err]).toEqual([1, expect.stringContaining('at most 8388608 bytes')])
  expect(mib).toBeLessThan(16)
})

test('files of settings, secrets and certificates are read only up to their limit', async () => {
  const { url } = await nodeWithCommands()
  const file = join(await temporaryDirectory(), 'wrong')
  await writeFile(file, `${'# a long comment\n'.repeat(20_000)}http-port: 1234\n`)
  expect((await caskade(['config', 'print', '--config', file])).out).toContain('1234')
  await writeFile(file, record.repeat(10_000))
  expect((await caskade(['config', 'print', '--config', file])).err).toMatch(/line 2174: .*at most 50,000 characters/)
  // A sparse file, larger than Node can read in one call.
  await truncate(file, 3 * 2 ** 30)
  for (const flag of ['--config', '--password-file', '--tls-ca-file']) {
    const { code, err } = await caskade(['get', 'a', '--url', url.replace('http', 'https'), flag, file])
    expect([code, err]).toEqual([2, expect.stringMatching(/wrong, line 10001: the file exceeds [14].0 MiB/)])
  }
})

test('the longest values are stored, however long their text is', async () => {
  const server = await nodeWithCommands()
  const longest = (fill: string) => fill.repeat((8 << 20) / fill.length)
  const store = async (input: string, args = ['import', '-', '--no-progress']) =>
    expect(await caskade([...args, '--url', server.url], { input })).toMatchObject({ code: 0, err: '' })
  const has = async (value: string) => expect((await server.caskade('get', 'a')).out === value).toBe(true)
  await store(JSON.stringify({ key: 'a', value: longest('\0') }))
  await has(longest('\0'))
  await store(`${table}"${longest('"').repeat(2)}"`)
  await has(longest('"'))
  await store(`key,value,encoding\na,${";'=".repeat(4 << 20)},text-guarded`)
  await has(longest(';='))
  await store(longest('x'), ['put', 'a', '--file', '-'])
  await has(longest('x'))
  await store(`[{"key": "a", "value": [\n${longest(' ').repeat(2)}1]}]`)
  await has('[1]')
  await store(JSON.stringify({ key: 'b', members: [longest('x'), longest('y')], type: 'list' }))
})

test('a document may have more members than a record', async () => {
  const server = await nodeWithCommands()
  const fields = Object.fromEntries(Array.from({ length: 200 }, (_, i) => [`f${i}`, i]))
  const input = JSON.stringify({ ...fields, inner: fields })
  expect((await caskade(['import', '-', '--url', server.url], { input })).err).toMatch(
    /more than 100 members.*--key FIELD/,
  )
  await caskade(['import', '-', '--url', server.url, '--key', 'f150,inner.f199'], { input })
  expect((await server.caskade('get', '150:199')).out).toBe(input)
})
