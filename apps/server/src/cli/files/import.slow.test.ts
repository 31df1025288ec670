import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { caskade, nodeWithCommands } from '../../testing/caskade-process.js'
import { deployments, temporaryDirectory, testNode } from '../../testing/test-node.js'

const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const latin1 = (text: string) => Buffer.from(text, 'latin1')

async function importer(start = testNode) {
  const directory = await temporaryDirectory()
  const server = await nodeWithCommands(start)
  /** Imports a file. The returned `records` are all of the node's records afterwards. */
  const run = async (name: string, content: string | Buffer, ...flags: string[]) => {
    await writeFile(join(directory, name), content)
    const result = await server.caskade('import', join(directory, name), '--no-progress', ...flags)
    const lines = (await server.caskade('export')).out.split('\n').filter(Boolean)
    const records = Object.fromEntries(lines.map((line) => JSON.parse(line)).map(({ key, value }) => [key, value]))
    return { ...result, err: result.err.replaceAll(`${directory}/`, ''), lines, records }
  }
  return { ...server, directory, run }
}

const importOne = async (name: string, content: string | Buffer, ...flags: string[]) =>
  (await importer()).run(name, content, ...flags)

const ab = '{"key": "a", "value": 1}\n{"key": "b", "value": "é😀"}\n'
const array = '[\n  {"key": "a", "value": 1},\n  {\n    "value": "é😀",\n    "key": "b"\n  }\n]\n'
const table = 'key,value\na,1\nb,"two, é😀"\n'

describe('files give the same records as clean ones', () => {
  const savings: Record<string, (text: string) => string | Buffer> = {
    clean: (text) => text,
    'byte order mark': (text) => `\ufeff${text}`,
    'CR LF': (text) => text.replaceAll('\n', '\r\n'),
    CR: (text) => text.replaceAll('\n', '\r'),
    'empty lines': (text) => `\n${text.replaceAll('\n', '\n  \n')}\n\n`,
    'no last line end': (text) => text.trimEnd(),
    'UTF-16': (text) => utf16(`\ufeff${text.replaceAll('\n', '\r\n')}`),
    'UTF-16, big-endian': (text) => utf16(`\ufeff${text}`).swap16(),
    zstd: (text) => zstdCompressSync(text),
    'joined zstd frames': (text) =>
      Buffer.concat([zstdCompressSync(text.slice(0, 5)), zstdCompressSync(text.slice(5))]),
    gzip: (text) => gzipSync(`\ufeff${text}`),
  }
  test.each([
    ['NDJSON', ab, [], { a: 1, b: 'é😀' }],
    ['an array', array, [], { a: 1, b: 'é😀' }],
    ['CSV', table, [], { a: '1', b: 'two, é😀' }],
    [
      'documents',
      '{\n  "id": "u1",\n  "n": [1, 2]\n}\n{\n"id": 2}\n',
      ['--key', 'id'],
      { u1: { id: 'u1', n: [1, 2] }, 2: { id: 2 } },
    ],
    ['DynamoDB', '{"Item":{"id":{"S":"u1"},"age":{"N":"36"}}}\n', ['--key', 'id'], { u1: { id: 'u1', age: 36 } }],
  ])('%s', async (_format, text, flags, records) => {
    const { run, caskade } = await importer()
    const clean = await run('data', text, ...flags)
    expect(clean.records).toEqual(records)
    for (const [how, save] of Object.entries(savings)) {
      for (const key of Object.keys(records)) await caskade('del', key)
      expect(await run('data', save(text), ...flags), how).toMatchObject({ code: 0, err: '', lines: clean.lines })
    }
  })

  test.each([
    ['semicolons', 'key;value\r\na;1\r\nb;two, too\r\n', ''],
    ['tabs', 'key\tvalue\na\t1\nb\ttwo, too\n', ''],
    ['a line that names the delimiter', 'sep=;\nkey;value\na;1\nb;two, too\n', ''],
    ['spaces after commas', 'key, value\na, 1\nb, "two, too"\n', ''],
    ['empty rows and columns', ',,,\n,key,value,\n,a,1,\n,,,\n,b,"two, too",\n,,,\n', ''],
    ['other names and order', '"Value ","KEY"\n"1","a"\n"two, too","b"', ''],
    ['a title', 'All "our" keys; values,\n\nkey,value\na,1\nb,"two, too"\n', 'the header is line 3'],
    ['another column that is empty', 'key,value,ttl\na,1,\nb,"two, too",\n', ''],
  ])('CSV with %s', async (_how, text, warning) => {
    const { code, err, records } = await importOne('table.csv', text)
    expect([code, records]).toEqual([0, { a: '1', b: 'two, too' }])
    expect(err).toEqual(warning === '' ? '' : expect.stringContaining(warning))
  })

  test.each(['ndjson', 'csv'])('an export to .%s.zst is imported again, unless it is damaged', async (format) => {
    const { run, caskade, directory } = await importer()
    const { lines } = await run('data', ab)
    const path = join(directory, `out.${format}`)
    for (const file of [path, `${path}.zst`]) await caskade('export', file)
    const packed = await readFile(`${path}.zst`)
    expect(zstdDecompressSync(packed)).toEqual(await readFile(path))
    expect(await importOne(`in.${format}.zst`, packed)).toMatchObject({ code: 0, lines })
    packed[packed.length - 8]! ^= 1
    const err = expect.stringContaining('truncated or damaged')
    expect(await importOne(`in.${format}.zst`, packed)).toMatchObject({ code: 1, err, lines: [] })
  })

  test('standard input is read as a file is', async () => {
    const { url, caskade: runCommand } = await importer()
    expect((await caskade(['import', '-', '--url', url], { input: gzipSync(utf16(`\ufeff${table}`)) })).code).toBe(0)
    expect((await runCommand('get', 'b')).out).toBe('two, é😀')
  })
})

describe('records', () => {
  test('blank lines are not counted', async () => {
    expect((await importOne('in.ndjson', '{"key": "a", "value": 1}\n\n\n')).out).toMatch(/^imported 1 record \(/)
  })

  test('may have a number as the key, a date as the expiry, and the members of an answer', async () => {
    const { code, err, lines } = await importOne(
      'in.ndjson',
      [
        '{"key": 17, "value": "Ada"}',
        '{"key": 12345678901234567890, "value": 1, "expiresAt": null}',
        '{"key":"a","value":1,"version":3,"timestamp":1700000000000}',
        '\ufeff{"key": "b", "value": 1, "expiresAt": "2100-01-01T00:00:00Z"}',
        '{"found":true,"key":"c","value":1,"version":3,"context":"AQ","expiresAt": "2100-01-01 01:00+01"}',
      ].join('\n'),
    )
    expect([code, err]).toEqual([0, ''])
    expect(lines).toEqual([
      '{"key": "12345678901234567890", "value": 1}',
      '{"key": "17", "value": "Ada"}',
      '{"key": "a", "value": 1}',
      '{"key": "b", "value": 1, "expiresAt": 4102444800000}',
      '{"key": "c", "value": 1, "expiresAt": 4102444800000}',
    ])
  })

  test.each([
    ['in.ndjson', '{"key": "b", "value": 2, "expiresAt": TIME}'],
    ['in.ndjson', '{"key": "b", "value": 2, "expiresAt": "TIME"}'],
    ['in.ndjson', '{"key": "b", "type": "set", "members": ["x"], "expiresAt": TIME}'],
    ['in.ndjson', '{"key": "b", "value": 2, "siblings": [{"value": 2, "expiresAt": TIME}]}'],
    ['in.csv', 'key,value,expires_at\nb,2,TIME\n'],
  ])('an expiry in seconds is a bad line, and one that has passed is not: %s, %j', async (name, text) => {
    const { run } = await importer()
    await run('in.ndjson', ab)
    expect(await run(name, text.replace('TIME', '4102444800'))).toMatchObject({
      code: 1,
      records: { a: 1, b: 'é😀' },
      err: expect.stringMatching(/line \d, column \d+.*milliseconds.* means 1970-02-17/),
    })
    const { code, lines } = await run(name, text.replace('TIME', '1700000000000'))
    expect([code, lines]).toEqual([0, ['{"key": "a", "value": 1}']])
  })

  test('that have expired are counted in a warning', async () => {
    const text = `${ab}{"key": "c", "value": 1, "expiresAt": 1700000000000}\n`
    const { out, err } = await importOne('in.ndjson', text, '-o', 'json')
    expect([JSON.parse(out).expired, err]).toEqual([1, 'warning: 1 record had expired already, the first in line 3\n'])
  })
})

describe('documents', () => {
  test('keep their bytes; the key can have several fields, inner ones and a prefix', async () => {
    const text = '{"_id": {"$oid": "x1"}, "at": 2, "n": 12345678901234567890}'
    const { lines } = await importOne('in.json', `${text}\r\n`, '--key', '_id.$oid,at', '--key-prefix', 'doc:')
    expect(lines).toEqual([`{"key": "doc:x1:2", "value": ${text}}`])
  })

  test('from CSV have every cell as text', async () => {
    const text = 'Users\r\nID;zip;note\r\n007;01234;"a ""b""\r\nc"\r\nu2; 1,5 ;\'x\r\n'
    expect((await importOne('in.csv', text, '--key', 'id')).records).toEqual({
      '007': { ID: '007', zip: '01234', note: 'a "b"\r\nc' },
      u2: { ID: 'u2', zip: ' 1,5 ', note: "'x" },
    })
  })

  test('from DynamoDB have plain values of every type', async () => {
    const item = {
      id: { S: 'u1' },
      n: { N: '-12345678901234567890123456789.012345678' },
      b: { B: 'AP8=' },
      m: { M: { l: { L: [{ BOOL: false }, { NULL: true }, { M: {} }] } } },
      sets: { L: [{ SS: ['a'] }, { NS: ['1', '.5', '1E+2'] }, { BS: ['AA=='] }] },
    }
    expect((await importOne('x.json.gz', gzipSync(JSON.stringify({ Item: item })), '--key', 'id')).lines).toEqual([
      '{"key": "u1", "value": {"id":"u1","n":-12345678901234567890123456789.012345678,"b":"AP8=",' +
        '"m":{"l":[false,null,{}]},"sets":[["a"],[1,0.5,1E+2],["AA=="]]}}',
    ])
  })

  test('may be repeated unchanged, and be named like a total if others follow', async () => {
    const { code, err, records } = await importOne('in.csv', 'id\nu1\nsum\n\nu1\n', '--key', 'id')
    expect([code, err, records]).toEqual([0, '', { u1: { id: 'u1' }, sum: { id: 'sum' } }])
  })
})

test.each([
  ['id,at\nu1,1\nu1,2\n', 'line 3, column 1: the record would replace that of line 2', { u1: { id: 'u1', at: '2' } }],
  ['id\nu1\nTotal\n\n', 'line 3, column 1 (id): the last row looks like a row of totals', { u1: {}, Total: {} }],
  ['id,n\nu1 ,1\n', 'line 2, column 1 (id): the key begins or ends with a space', { 'u1 ': {} }],
  [',id\n0,u1\n1,u2\n', 'line 2, column 1: column 1 has no name', { u1: { id: 'u1' }, u2: {} }],
  ['key,value,ttl\na,1,\nb,2,5\n', 'line 3, column 3 (ttl): the column "ttl" is left out', { a: '1', b: '2' }],
])('a likely mistake is a bad line, and with --lenient one warning: %j', async (text, message, records) => {
  const { run } = await importer()
  const flags = text.startsWith('key') ? [] : ['--key', 'id']
  const refused = await run('in.csv', text, ...flags)
  expect(refused).toMatchObject({ code: 1, lines: [], err: expect.stringContaining(message) })
  expect(refused.err).toContain('--lenient')
  const accepted = await run('in.csv', text, ...flags, '--lenient')
  expect(accepted).toMatchObject({ code: 0, records, err: expect.stringMatching(/^warning: .*line \d.*\n$/) })
})

test('a message names the line, the column and the cause, and nothing of a small file is stored', async () => {
  const { run } = await importer()
  const id = ['--key', 'id']
  const cases: [name: string, content: string | Buffer, message: string, flags?: string[]][] = [
    ['a.ndjson', `${ab}{"key": "c", "value": oops}\n`, 'a.ndjson: line 3, column 23: expected a value, found "o"'],
    ['a.ndjson', `${ab}oops`, 'fix the line, then run the command again'],
    ['a.ndjson', '{"key": "a", "value": 1, "expires_at": 1}', '"expires_at" (Did you mean "expiresAt"?): a record'],
    ['a.ndjson', '{"key": "a", "type": "set", "member": []}', 'the field "member". Did you mean "members"?'],
    ['a.ndjson', '{"key": "é😀", "value": x}', 'line 1, column 24: '],
    ['a.ndjson', latin1('\n{"key": "a", "value": "café"}'), 'line 2, column 27: the text is not UTF-8'],
    ['a.ndjson', utf16('\ufeff{"key": "a", "value": "\ud800"}'), 'line 1: half a character of UTF-16'],
    ['a.ndjson', utf16(ab), 'a.ndjson is UTF-16 without a byte order mark'],
    ['a.ndjson', utf16(ab).swap16(), 'a.ndjson is UTF-16 without a byte order mark'],
    ['a.zst', zstdCompressSync(ab).subarray(0, -9), 'the compressed data is truncated or damaged'],
    ['a.ndjson', '{"id": "u1", "name": "Ada"}', 'name the field that identifies them'],
    ['a.ndjson', '{"value": 1, "key": ""}', 'column 21: a key must have 1 to'],
    ['a.ndjson', '{"key": 17.0, "value": 1}', 'column 9: the key field "key" must be a string or a whole number'],
    [
      'a.ndjson',
      '{"key": "a", "value": 1, "ttlSeconds": "1h"}',
      'column 40: "ttlSeconds" must be a number, got a string (CASKADE_INVALID_JSON)',
    ],
    [
      'a.ndjson',
      '{"key": "a", "value": 1, "expiresAt": "2100-01-01 00:00"}',
      'column 39: expiresAt must be whole milli',
    ],
    [
      'a.ndjson',
      '{"key": "a", "value": 1, "expiresAt": "2100-02-30T00:00Z"}',
      'column 39: expiresAt must be whole milli',
    ],
    [
      'a.ndjson',
      '{"name": "Ada"}',
      'line 1, column 1: the document has no field "id" (--key): its fields are "name"',
      id,
    ],
    [
      'a.ndjson',
      '{"id": null}',
      'line 1, column 8: the key field "id" must be a string or a whole number, got null',
      id,
    ],
    [
      'a.ndjson',
      `// users\n${ab}`,
      'line 1, column 1: expected an object, found "/" (CASKADE_INVALID_JSON): JSON does not allow comments',
    ],
    ['a.ndjson', "{'key': 'a'}", 'straight double quotes'],
    ['a.json', array.replace('"b"', 'b'), 'line 5, column 12: expected a value'],
    ['a.json', array.slice(0, -3), 'line 6, column 4: the file ends before its last bracket is closed'],
    ['a.json', '[{"key": "a", "value": 1}, 2]', 'line 1, column 28: each record must be a JSON'],
    ['a.json', '{"Item":{"id":{"S":"u1"}}}', 'a DynamoDB export: name its partition key with --key FIELD'],
    ['a.json', '{"Item":{"id":{"S":"u1"},"n":{"N":"x"}}}', 'line 1, column 35: "x" is not a number', id],
    ['a.csv', 'id,name\nu1,Ada\n', 'this line has "id", "name". Name the column with the keys: --key FIELD'],
    ['a.csv', 'key,value\r\na,"1\r\n2"\r\nb,two, too\r\n', 'line 4, column 3: the row has more cells than the header'],
    ['a.csv', 'key,value\na\n', 'line 2, column 2 (value): the cell is missing'],
    ['a.csv', 'key,value\na,"1\nb,2\n', 'line 2, column 2 (value): the quote that opens the cell is never closed'],
    ['a.csv', 'key,value\na,"1\nb,"2"\n', 'line 2, column 2 (value): the cell continues after its closing quote'],
    [
      'a.csv',
      'key,value\na,"say \\"hi\\" twice"\n',
      'line 2, column 2 (value): the cell escapes a quote with a backslash',
    ],
    ['a.csv', 'key,value\na,5\\" disk\n', 'the cell escapes a quote with a backslash'],
    ['a.csv', 'key,value\na,"1, 5\\""\n', 'the cell escapes a quote with a backslash'],
    ['a.json', '{\n "Items": [\n {"id": {"S": "u1"}}\n ],\n "Count": 1\n}', "jq -c '{Item: .Items[]}'", id],
    ['a.json', '{"Items":[{"id":{"S":"u1"}}],"Count":1}', 'the output of "aws dynamodb scan"'],
    ['a.json', '{"id":{"S":"u1"},"n":{"N":"1"}}', 'has a DynamoDB type: import a full export', id],
    ['a.csv', latin1('key,value\na,1\nb,café'), 'line 3, column 2 (value): the text is not UTF-8'],
    ['a.csv', 'key,value\na,1\nkey,value\n', 'line 3, column 1 (key): the row repeats the header'],
    ['a.csv', 'key,value,expiresAt\na,1,4.10244E+12\n', 'line 2, column 3 (expiresAt): expiresAt must be whole'],
    ['a.csv', 'key,value,encoding\na,"1,""type"":""delete""",json\n', 'column 2 (value): the cell is not JSON'],
    ['a.csv', 'id,n,n\nu1,1,2\n', 'line 1, column 3 (n): two columns have this name', id],
    ['a.csv', 'id,n\n,1\n', 'line 2, column 1 (id): the key column is empty in this row', id],
    ['commands.aof', '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n', 'redis-cli -p 7379 --pipe'],
    ['a.xlsx', 'PK\x03\x04', 'save the sheet as "CSV UTF-8"'],
    ['a.gz', gzipSync(ab).subarray(0, -9), 'the compressed data is truncated or damaged'],
  ]
  for (const [name, content, message, flags = []] of cases)
    expect(await run(name, content, ...flags)).toMatchObject({
      code: 1,
      out: '',
      lines: [],
      err: expect.stringContaining(message),
    })
})

describe('bad lines', () => {
  const files = [
    ['in.ndjson', '{"key":"a","value":"1"}\noops\n{"key":"b","value":"2"}\n{"key":"c"}\n{"key":"d","value":"3"}'],
    [
      'in.json',
      '[{"key":"a","value":"1"},\n{"key":x},\n{"key":"b","value":"2"},\n{"key":"c"},\n{"key":"d","value":"3"}]',
    ],
    ['in.csv', 'key,value\r\nx,"open\r\na,"1"\r\ny,5" disk\r\nb,2\r\nd,3'],
  ] as const
  const listed = (err: string) => Array.from(err.matchAll(/^in\.\w+: line (\d+), column/gm), ([, line]) => Number(line))

  test.each(files)('are listed by a dry run, and can be skipped: %s', async (name, text) => {
    const { run } = await importer()
    const dry = await run(name, text, '--dry-run')
    expect(dry).toMatchObject({
      code: 1,
      lines: [],
      out: expect.stringMatching(/^would import 3 records .*; found 2 bad lines\n$/),
    })
    const real = await run(name, text, '--skip-bad-lines')
    expect(real).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^imported 3 records .*; skipped 2 bad lines\n$/),
    })
    expect([listed(dry.err), listed(real.err), real.records]).toEqual([[2, 4], [2, 4], { a: '1', b: '2', d: '3' }])
  })

  test('a file of nothing else is a failure', async () => {
    expect((await importOne('in.ndjson', '{"id": 1}\n', '--skip-bad-lines')).code).toBe(1)
  })

  test("a dry run knows the node's limit", async () => {
    const { run } = await importer(() => testNode({ valueBytesMax: 70_000 }))
    expect(await run('in.ndjson', ab, '--dry-run')).toMatchObject({ code: 0, err: '', lines: [] })
    expect((await run('in.csv', `key,value\na,${'x'.repeat(70_001)}`, '--dry-run')).err).toContain(
      'at most 70000 bytes',
    )
  })

  test.each(deployments)('also those that only the node can judge, $where', async ({ testNode }) => {
    const { run } = await importer(testNode)
    await run('in.ndjson', ab)
    const text = ['c', 'a', 'd'].map((key) => `\n{"key": "${key}", "value": 2, "condition": "ifNotExists"}`).join('')
    const skipped = await run('in.ndjson', text, '--skip-bad-lines', '-o', 'json')
    expect([listed(skipped.err), skipped.records]).toEqual([[3], { a: 1, b: 'é😀', c: 2, d: 2 }])
    expect(JSON.parse(skipped.out)).toMatchObject({ records: 2, badLines: 1 })
    expect((await run('in.ndjson', text)).err).toMatch(/^caskade: in.ndjson: line 2: .*CASKADE_CONDITION_FAILED/)
  })
})

test.each(deployments)('an import keeps an index in step, $where', async ({ testNode }) => {
  const { run, caskade } = await importer(testNode)
  const lines = (...values: unknown[]) =>
    values.map((n, i) => `${JSON.stringify({ key: `r${i}`, value: { n } })}\n`).join('')
  expect((await caskade('index', 'put', 'i', 'n')).code).toBe(0)
  await run('in.ndjson', lines(1, 2, 3))
  await run('in.ndjson', lines(9, [0, 4]))
  const found = (await caskade('query', 'i', '-o', 'ndjson')).out.trimEnd().split('\n')
  expect(found.map((line) => JSON.parse(line).key)).toEqual(['r1', 'r2', 'r1', 'r0'])
  const check = JSON.parse((await caskade('index', 'check', 'i', '-o', 'json')).out)
  expect(check).toMatchObject({ records: 3, entries: 4, missing: 0, extra: 0 })
})

test('a query for a number tells that the fields of a CSV file are strings, and an empty index tells why', async () => {
  const { run, caskade } = await importer()
  await run('towns.csv', 'id,zip\n1,20095\n2,80331\n', '--key', 'id')
  await caskade('index', 'put', 'zip', 'zip')
  const hinted = { code: 0, err: expect.stringMatching(/^hint: .*ask for the string "20095", with quotes/) }
  expect(await caskade('query', 'zip', '20095', '-o', 'json')).toMatchObject({ ...hinted, out: '[]\n' })
  expect(await caskade('query', 'zip', '--gt', '20095')).toMatchObject(hinted)
  expect(await caskade('query', 'zip', '"1"')).toMatchObject({ code: 0, err: '' })
  expect((await caskade('index', 'put', 'typo', 'zap', '-o', 'table')).out).toContain(
    'typo: the index has no entries: zap is missing (2 of 2',
  )
})

test('an import that failed leaves neither a key nor a file of its own, also after it was mended', async () => {
  const { run, directory } = await importer()
  const good = Array.from({ length: 300 }, (_, i) => `{"key":"k${i}","value":${i}}\n`).join('')
  for (const [last, code] of [
    ['oops', 1],
    ['1', 0],
  ] as const) {
    const result = await run('in.ndjson', `${good}{"key":"z","value":${last}}\n`, '--batch-records', '10')
    expect([result.code, result.lines.length, await readdir(directory)]).toEqual([code, 301 - code, ['in.ndjson']])
  }
})

test('the keys that an earlier release has left are not exported, and an import removes them', async () => {
  const { run, caskade } = await importer()
  await caskade('put', 'caskade/import/0123456789abcdef', '{"bytes":100,"lines":4}', '--type', 'json')
  await caskade('put', 'caskade/import/mine', 'x')
  const mine = '{"key": "caskade/import/mine", "value": "x"}\n'
  expect((await caskade('export')).out).toBe(mine)
  await run('in.ndjson', '{"key": "caskade/import/00000000000000ff", "value": {"bytes":1,"lines":1}}\n')
  expect((await caskade('scan', '-o', 'ndjson')).out).toBe(mine)
})
