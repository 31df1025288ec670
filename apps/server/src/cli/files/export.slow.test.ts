import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { valueTag } from '@caskade/engine'
import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { encodingOf } from '../../http/data/record-json.js'
import { caskade, nodeWithCommands } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'
import { CliError, exitCode } from '../exit-code.js'
import { ExportPages } from './export-pages.js'

const formats = ['ndjson', 'json', 'csv']
const linesOf = (records: readonly object[]) => records.map((record) => `${JSON.stringify(record)}\n`).join('')

async function nodeWith(records: readonly object[], start = testNode) {
  const server = await nodeWithCommands(start)
  const imported = await caskade(['import', '-', '--url', server.url, '--no-progress'], { input: linesOf(records) })
  expect(imported).toMatchObject({ code: 0, err: '' })
  return server
}

type Server = Awaited<ReturnType<typeof nodeWith>>

/** Exports in each format, imports into a new node, and compares the two nodes' records. */
async function expectRoundTrips(from: Server, newNode: () => Promise<Server>, tried = formats): Promise<void> {
  const file = join(await temporaryDirectory(), 'out')
  const expected = (await from.caskade('export')).out
  for (const format of tried) {
    const to = await newNode()
    expect((await from.caskade('export', file, '--format', format)).code).toBe(0)
    expect(await to.caskade('import', file, '--no-progress'), format).toMatchObject({ code: 0, err: '' })
    // Compare as a boolean, because a diff would be too long to print.
    expect((await to.caskade('export')).out === expected, format).toBe(true)
  }
}

/** Starts a proxy to a node. After `count` requests to `path`, it drops the connection of each further one. */
async function failingProxy(url: string, path: string, count: number): Promise<string> {
  let left = count
  const proxy = createServer((incoming, outgoing) => {
    if (incoming.url!.startsWith(path) && left-- <= 0) return void incoming.socket.destroy()
    const forwarded = request(url + incoming.url, { method: incoming.method, headers: incoming.headers }, (upstream) =>
      upstream.pipe(outgoing.writeHead(upstream.statusCode!, upstream.headers)),
    )
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()))
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close().closeAllConnections())
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
}

const risky = [
  ...[
    '=1+1',
    '+1',
    '-1',
    '@SUM(A1)',
    '\t=1',
    '\r=1',
    ' =1',
    '＝1',
    "'x",
    '007',
    '1e5',
    '1.50',
    '1,5',
    '50%',
    '$5',
    '(1)',
  ],
  ...['123456789012', '2024-01-02', '2024-01-02T10:00:00Z', '1/2', '10:30 PM', 'MARCH1', 'Jan 5', 'TRUE', '#N/A'],
]
const harmless = ['user:1', 'Ada', '17', 'a;b', 'a,"b"', 'one\r\ntwo\rthree\n', 'é😀\ufffd', 'x ', 'key']

describe('every export can be imported', () => {
  test.each(deployments)('with all kinds of keys and values, $where', async ({ testNode }) => {
    const records = [
      ...[...risky, ...harmless, '\ufeffa', 'a\0b', '\x1b[31m', ' '].map((text) => ({ key: text, value: text })),
      { key: { base64: '/w==' }, value: '+/+/', encoding: 'base64' },
      { key: 'empty', value: '', expiresAt: 4102444800001 },
      { key: 'no bytes', value: '', encoding: 'base64', expiresAt: Number.MAX_SAFE_INTEGER },
      ...[-1.5, null, true, { a: ['"', 1] }].map((value, i) => ({ key: `json${i}`, value })),
      { key: 'deep', value: JSON.parse(`${'['.repeat(1000)}${']'.repeat(1000)}`) },
    ]
    const from = await nodeWith(records, testNode)
    const { all } = await redisClient({ resp: { port: from.respPort } })
    await all('SELECT 9', 'SET a 9', 'SET far 1 PXAT 9223372036854775807')
    await expectRoundTrips(from, () => nodeWith([]))
  })

  test('without any record', async () => {
    await expectRoundTrips(await nodeWith([]), () => nodeWith([]))
  })

  test('with a bitmap of 2.4 MiB, and with 4 MB of bytes', async () => {
    const from = await nodeWith([{ key: 'photo', value: randomBytes(4e6).toString('base64'), encoding: 'base64' }])
    await (await redisClient({ resp: { port: from.respPort } })).all('SETBIT bitmap 20000001 1')
    await expectRoundTrips(from, () => nodeWith([]), ['ndjson'])
  })

  test('with the longest values and keys', async () => {
    const valueBytesMax = 300_000
    const start = () => testNode({ valueBytesMax })
    const from = await nodeWith(
      [
        ...['\0', '"', 'x'].map((fill) => ({ key: fill.repeat(65_535), value: fill.repeat(valueBytesMax) })),
        { key: `${'x'.repeat(65_534)}y`, value: randomBytes(valueBytesMax).toString('base64'), encoding: 'base64' },
        { key: 'z', value: ['x'.repeat(valueBytesMax - 4)] },
      ],
      start,
    )
    await expectRoundTrips(from, () => nodeWith([], start))
    expect((await from.caskade('export')).out.split('\n')).toHaveLength(6)
  })

  test('with siblings, also if all together are too long for a request', async () => {
    const withBucket = async () => {
      const server = await nodeWith([], () => testNode({ valueBytesMax: 100_000, partitions: 4, peerPort: 0 }))
      expect(
        (await server.caskade('bucket', 'put', 'cart:', '--kind', 'multi-master', '--rule', 'siblings')).code,
      ).toBe(0)
      return server
    }
    const from = await withBucket()
    for (const fill of ['\x01', '\x02', '\x03']) await from.caskade('put', 'cart:long', fill.repeat(100_000))
    for (const value of ['tea', '=milk;=1']) await from.caskade('put', 'cart:short', value)
    const siblings = async (server: Server) =>
      (await server.caskade('export', '--records-only')).out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).siblings.map(JSON.stringify).sort())
    const file = join(await temporaryDirectory(), 'out')
    for (const format of formats) {
      const to = await withBucket()
      await from.caskade('export', file, '--format', format)
      expect((await to.caskade('import', file)).out).toMatch(/^imported 2 records/)
      expect(await siblings(to)).toEqual(await siblings(from))
    }

    const to = await withBucket()
    await writeFile(file, (await from.caskade('export')).out.replace(/^\{(?="key")/gm, '{"condition": "ifNotExists", '))
    expect((await to.caskade('import', file)).out).toMatch(/^imported 2 records/)
    expect((await to.caskade('import', file, '--skip-bad-lines')).err.match(/condition/g)).toHaveLength(2)
    expect(await siblings(to)).toEqual(await siblings(from))
  })

  test('text whose escapes would be too long for a line is in base64', () => {
    expect(encodingOf(Buffer.alloc(12 << 20), valueTag.raw)).toBe('base64-text')
    expect(encodingOf(Buffer.alloc(12 << 20, 'x'), valueTag.raw)).toBeUndefined()
  })
})

test('cells of CSV that a spreadsheet would run or change begin with an apostrophe', async () => {
  const texts = [...risky, ...harmless]
  const server = await nodeWith(texts.map((text) => ({ key: text, value: text })))
  const file = join(await temporaryDirectory(), 'out.CSV')
  await server.caskade('export', file)
  const text = await readFile(file, 'utf8')
  expect(text).toMatch(/^\ufeffkey,value,encoding,expiresAt,keyEncoding\r\n/)
  const cells = [...risky.map((each) => `'${each.replace(/^[\t\r]/, "$&'")}`), ...harmless].sort()
  const rows = parse(text, { from: 2, bom: true })
  expect([rows.map(([key]) => key).sort(), rows.map(([, value]) => value).sort()]).toEqual([cells, cells])
  await server.caskade('put', 'long', 'x'.repeat(40_000))
  expect((await server.caskade('export', file)).err).toContain('Excel would truncate 1 cell')
})

test('no formula begins where a spreadsheet splits a cell at semicolons, tabs or line breaks', async () => {
  const unit = fc.constantFrom(...';;\t\r\n"\' ,=+-@a', '007')
  const texts = new Set([
    'a;=1+1;b',
    ...(await fc.sample(fc.string({ unit, minLength: 1 }), { numRuns: 1000, seed: 1 })),
  ])
  const server = await nodeWith(
    [...texts].flatMap((text, i) => [
      { key: text, value: text },
      { key: `json${i}`, value: [text] },
    ]),
  )
  const { out } = await server.caskade('export', '--format', 'csv')
  expect(out).toContain(`\r\n"a;'=1+1;b","a;'=1+1;b",text-guarded,,text-guarded\r\n`)
  // No cell may begin like a formula. The regular expression exempts a cell that starts with three quotes: in CSV, its
  // text then begins with a literal quote, so it is not a formula.
  expect(out.split(/[;\t\r\n]/).filter((cell) => /^(?!"{3})[ "]*[=+\-@]|^007$/.test(cell))).toEqual([])
  await expectRoundTrips(server, () => nodeWith([]), ['csv'])
})

test('apostrophes inside the cells of an export of an earlier release belong to the text', async () => {
  const server = await nodeWith([])
  const input = `\ufeffkey,value,encoding,expiresAt,keyEncoding\r\n"k;'=1","'=a;'=1;=2\n''",text,,\r\n`
  await caskade(['import', '-', '--url', server.url], { input })
  expect(JSON.parse((await server.caskade('export')).out)).toEqual({ key: "k;'=1", value: "=a;'=1;=2\n''" })
})

describe('after an interruption', () => {
  const numbered = (prefix: string, value: string) =>
    Array.from({ length: 1200 }, (_, i) => ({ key: `${prefix}${String(i).padStart(4, '0')}`, value }))
  const records = [...numbered('order:', 'o'), ...numbered('user:', 'u')]

  async function interruptedExport(server: Server, ...flags: string[]) {
    const directory = await temporaryDirectory()
    const file = join(directory, 'out')
    const cut = await caskade(['export', file, ...flags, '--url', await failingProxy(server.url, '/api/v1/kv?', 1)])
    expect(cut.code).toBe(3)
    return { directory, file }
  }

  test.each(formats)('an export continues: %s', async (format) => {
    const server = await nodeWith(records)
    const { directory, file } = await interruptedExport(server, '--format', format)
    await writeFile(`${file}.part`, 'half a line', { flag: 'a' })
    expect(await server.caskade('export', file, '--format', format)).toMatchObject({
      out: expect.stringMatching(/^exported 2,400 records/),
      err: expect.stringContaining('after 1,000 records'),
    })
    expect(await readFile(file, 'utf8')).toBe((await server.caskade('export', '--format', format)).out)
    expect(await readdir(directory)).toEqual(['out'])
  })

  test('an export reads a multi-master bucket in slot ranges, and continues inside of them', async () => {
    const server = await nodeWith([], () => testNode({ partitions: 32, peerPort: 0, requestTimeoutMs: 60_000 }))
    expect((await server.caskade('bucket', 'put', 'p:', '--kind', 'multi-master')).code).toBe(0)
    const all = [...records, ...numbered('p:a', 'p'), ...numbered('p:b', 'p')]
    expect((await caskade(['import', '-', '--url', server.url], { input: linesOf(all) })).code).toBe(0)
    const keysIn = (text: string) =>
      text
        .trim()
        .split('\n')
        .slice(1)
        .map((line) => JSON.parse(line).key as string)
    const complete = (await server.caskade('export')).out
    expect(keysIn(complete).toSorted()).toEqual(all.map(({ key }) => key).sort())
    expect(
      keysIn(complete).map((key) => key[0]),
      'the bucket has its place',
    ).toEqual(all.map(({ key }) => key[0]).sort())
    expect(keysIn((await server.caskade('export', '--prefix', 'p:b')).out)).toHaveLength(1200)

    const file = join(await temporaryDirectory(), 'out')
    const pages = ExportPages.prototype.from
    let left = 8
    using _ = vi.spyOn(ExportPages.prototype, 'from').mockImplementationOnce(async function* (
      this: ExportPages,
      start,
    ) {
      for await (const page of pages.call(this, start))
        if (left-- > 0) yield page
        else throw new CliError(exitCode.failed, `stopped in ${page.next!.bucket!.prefix}`)
      return undefined
    })
    expect((await server.caskade('export', file)).err).toContain('stopped in p:')
    expect((await server.caskade('export', file)).err).toMatch(/after 2,\d{3} records/)
    expect((await readFile(file, 'utf8')) === complete).toBe(true)

    for (const query of [
      'slots=0-5',
      'prefix=order&slots=0-5',
      'prefix=p:&slots=5-0',
      'prefix=p:&slots=0-16384',
      'prefix=p:&slots=7',
    ])
      expect((await fetch(`${server.url}/api/v1/kv?${query}`)).status, query).toBe(400)
  })

  test('an export does not continue a file of other flags, of another node, or of unknown origin', async () => {
    const server = await nodeWith(records)
    const other = await nodeWith([...numbered('a:', 'a'), ...records])
    const changed = await interruptedExport(server)
    await writeFile(`${changed.file}.part`, 'x', { flag: 'r+' })
    const planted = join(await temporaryDirectory(), 'out')
    await writeFile(`${planted}.part`, '{"key": "user:0001", "value": "u"}\n')
    const files = [
      (await interruptedExport(server, '--prefix', 'user:')).file,
      (await interruptedExport(server, '--format', 'csv')).file,
      (await interruptedExport(other)).file,
      changed.file,
      planted,
    ]
    const expected = (await server.caskade('export')).out
    for (const file of files) {
      expect((await server.caskade('export', file)).out).toMatch(/^exported 2,400 records/)
      expect(await readFile(file, 'utf8')).toBe(expected)
    }
  })

  test.each(formats)('an import continues, unless the node has lost its records: %s', async (format) => {
    const from = await nodeWith(records)
    const directory = await temporaryDirectory()
    const file = join(directory, 'in')
    await from.caskade('export', file, '--format', format)
    const to = await nodeWith([])
    const { all } = await redisClient({ resp: { port: to.respPort } })
    for (const isLost of [false, true]) {
      await all('FLUSHALL')
      const url = await failingProxy(to.url, '/api/v1/kv/batch/write', 5)
      const cut = await caskade(['import', file, '--batch-records', '100', '--in-flight', '1', '--url', url])
      expect([cut.code, cut.err]).toEqual([3, expect.stringContaining('500 records are stored; run the same command')])
      expect((await to.caskade('scan', '--prefix', 'caskade')).out).toBe('')
      if (isLost) await all('FLUSHALL')
      const { records: count } = JSON.parse((await to.caskade('import', file, '-o', 'json')).out)
      expect(isLost ? count === 2400 : count > 1900 && count < 2400, String(count)).toBe(true)
      expect((await to.caskade('export')).out).toBe((await from.caskade('export')).out)
      expect(await readdir(directory)).toEqual(['in'])
    }
  })
})
