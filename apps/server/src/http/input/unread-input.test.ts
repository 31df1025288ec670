import { expect, test, vi } from 'vitest'
import { clientOf } from '../../testing/api-client.js'
import { rawExchange, testNode } from '../../testing/test-node.js'
import { routePermissions } from '../auth/route-permissions.js'
import { isMutation } from './request-headers.js'

const json = 'content-type: application/json'
const bodyTypes = ['application/json', 'application/x-ndjson', 'application/octet-stream']

/**
 * The query parameters that some routes require, followed by their required bodies. A new route with required input
 * fails these tests until it is listed here.
 */
const queries: Record<string, string> = {
  '/api/v1/kv/batch/clear': 'prefix=1',
  '/api/v1/cluster/give-up': 'nodes=9',
  '/api/v1/cluster/compaction': 'node=1',
}
const bodies: Record<string, object> = {
  'PUT /api/v1/kv/:key': { value: 'new' },
  'POST /api/v1/kv/batch/write': { operations: [{ key: '1', value: 'new' }] },
  'POST /api/v1/transactions': { operations: [{ key: '1', value: 'new' }] },
  'PUT /api/v1/indexes/:name': { paths: ['a'] },
  'PUT /api/v1/users/:user': { rules: '+get' },
  'PUT /api/v1/buckets/:prefix': { kind: 'strong' },
  'POST /api/v1/bucket-plans': { prefix: 'a', settings: { kind: 'strong' } },
  'POST /api/v1/cluster/maintenance': { nodes: [1], forMs: 1 },
  'POST /api/v1/cluster/replicas': { replicas: 3 },
  'POST /api/v1/cluster/join': { members: [] },
}

/**
 * All mutating routes, taken from the permission table. route-permissions.slow.test.ts checks that the table is
 * complete.
 */
const changes = Object.keys(routePermissions)
  .map((route) => {
    const [method, pattern] = route.split(' ') as [string, string]
    const start = `${method} ${pattern.replace(/:.*?(?=\/|$)/, '1')}?${queries[pattern] ?? ''}`
    return { route, method, pattern, start, body: JSON.stringify(bodies[route] ?? {}) }
  })
  .filter(({ method, pattern }) => isMutation(method, pattern))

async function withRecord() {
  const killDemoNode = vi.fn()
  const client = clientOf((await testNode({ killDemoNode })).node)
  const { version } = (await client.put('1', '{"value":"old"}')).body
  /** Sends a raw request, with a chunked body if `trailers` is given. Returns the response's status and body. */
  async function send(start: string, headers: readonly string[], body: string, trailers?: readonly string[]) {
    const framing = trailers === undefined ? `content-length: ${body.length}` : 'transfer-encoding: chunked'
    const head = [`${start} HTTP/1.1`, 'host: localhost', 'connection: close', framing, ...headers, '', ''].join('\r\n')
    const chunk = body === '' ? '' : `${body.length.toString(16)}\r\n${body}\r\n`
    const rest = trailers === undefined ? body : chunk + ['0', ...trailers, '', ''].join('\r\n')
    const response = await rawExchange(client.node.http.port, head + rest)
    return `${response.slice(9, 12)} ${response.slice(response.indexOf('\r\n\r\n') + 4)}`
  }
  const state = async () => [
    killDemoNode.mock.calls.length,
    ...(await Promise.all(
      ['kv', 'indexes', 'users', 'buckets', 'history', 'cluster/check', 'cluster/compaction?node=1'].map(
        async (path) => (await client.ask('GET', `/api/v1/${path}`)).text,
      ),
    )),
  ]
  return { ...client, version, send, state }
}

test('every route that changes something refuses input that it does not read', async () => {
  const { send, state } = await withRecord()
  const before = await state()
  expect(changes.length).toBeGreaterThan(20)
  for (const { route, start, body } of changes) {
    const withMember = JSON.stringify({ ...bodies[route], onlyIf: 1 })
    expect(await send(start, [json], withMember), route).toMatch(/^400 .*(onlyIf|must not have a body)/)
    expect(await send(start, [json], withMember, []), route).toMatch(/^400 .*(onlyIf|must not have a body)/)
    for (const type of [...bodyTypes.slice(1), 'text/plain', 'application/x-www-form-urlencoded'])
      if (route !== 'PUT /api/v1/kv/:key' || type !== 'application/octet-stream')
        expect(await send(start, [`content-type: ${type}`], withMember), `${route} ${type}`).toMatch(/^4(00|15) /)
    expect(await send(`${start}&onlyIf=1`, [json], body), route).toMatch(/^400 .*unknown query parameter/)
    expect(await send(start, [json, 'caskade-deadline: 1'], body), route).toMatch(/^408 /)
    for (const header of ['caskade-dry-run: true', 'If-Version: 1', 'If: (["1"])', 'content-type: text/plain'])
      expect(await send(start, [json, header], body), `${route} ${header}`).toMatch(/^400 .*header/)
    expect(await send(start, [json, 'caskade-context: AQ'], body), route).toMatch(/^400 .*context/)
    for (const trailer of ['If-Match: "999"', 'caskade-deadline: 1', 'Content-Range: bytes 0-1/9'])
      expect(await send(start, [json], body, [trailer]), `${route} ${trailer}`).toMatch(/^400 .*as a trailer/)
  }
  expect(await state()).toEqual(before)
})

test('a condition behind more fields than Node keeps is not lost', async () => {
  const { send, get } = await withRecord()
  const fields = [...Array<string>(2100).fill('a:'), 'If-Match: "999"']
  expect(await send('DELETE /api/v1/kv/1', fields, '')).toMatch(/^4(00|31) /)
  expect(await send('DELETE /api/v1/kv/1', [json], '', fields)).toMatch(/^4(00|31) /)
  expect((await get('1')).status).toBe(200)
})

test('a member that is given twice is refused', async () => {
  const { send } = await withRecord()
  for (const [start, body] of [
    ['POST /api/v1/cluster/changes', '{"dryRun":true,"dry\\u0052un":false}'],
    ['DELETE /api/v1/kv/1', '{"condition":"ifNotExists","condition":"ifExists"}'],
  ] as const)
    expect(await send(start, [json], body)).toMatch(/^400 .*twice/)
})

test('a body that asks for nothing, harmless trailers and a deadline in the future are valid', async () => {
  const { send, put, get } = await withRecord()
  const deadline = `caskade-deadline: ${Date.now() + 3_600_000}`
  for (const start of ['DELETE /api/v1/kv/1', 'POST /api/v1/kv/batch/clear?prefix=1']) {
    expect(await send(start, [], '')).toMatch(/^200 /)
    for (const type of bodyTypes.map((each) => `content-type: ${each}`))
      for (const body of ['', '{}', ' {\r\n}\n', 'null', ' null\n'])
        for (const trailers of [undefined, ['x-checksum: 1']]) {
          await put('1', '{"value":1}')
          expect(await send(start, [type, type, deadline], body, trailers), `${start} ${type} ${body}`).toMatch(/^200 /)
          expect((await get('1')).status).toBe(404)
        }
  }
})

test('null is valid wherever the body may be absent, and nowhere else', async () => {
  const { send } = await withRecord()
  for (const { route, start } of changes) {
    const absent = (await send(start, [], '')).slice(0, 3)
    expect((await send(start, [json], 'null')).slice(0, 3), route).toBe(absent === '415' ? '400' : absent)
  }
})

test('a DELETE takes only a condition and a context, as the OpenAPI document says', async () => {
  const { send, ask, version } = await withRecord()
  const remove = (body: string) => send('DELETE /api/v1/kv/1', [json], body)
  for (const body of ['{', '}', '{}{}', '[]', '{"value":1}', '{"ttlSeconds":1}', '{"condition":null}'])
    expect(await remove(body), body).toMatch(/^400 /)
  for (const body of ['nul', 'nu ll', 'NULL', '"null"', 'nullnull', 'null{}', '{}null', '{null}'])
    expect(await remove(body), body).toMatch(/^400 /)
  expect(await send('DELETE /api/v1/kv/1', [json, 'If-Match: "999"'], 'null')).toMatch(/^412 /)
  expect(await remove('{"context":"AQ"}')).toMatch(/^400 .*CASKADE_WRONG_BUCKET_KIND/)
  expect(await remove(`{"condition":{"ifVersion":${version + 1}}}`)).toMatch(/^412 /)
  expect(await remove(`{"condition":{"ifVersion":${version}}}`)).toMatch(/^200 /)
  const { paths, components } = (await ask('GET', '/openapi.json')).body
  expect(paths['/api/v1/kv/{key}'].delete.requestBody).toEqual({
    required: false,
    content: { 'application/json': { schema: { $ref: '#/components/schemas/DeleteRequest' } } },
  })
  expect(Object.keys(components.schemas.DeleteRequest.properties)).toEqual(['condition', 'context'])
})

test('a tag that a proxy has changed holds, and one that can never hold is no conflict', async () => {
  const { put, get } = await withRecord()
  for (const changed of ['W/"$1"', '"$1-gzip"', 'W/"$1-br"']) {
    const headers = { 'if-match': (await get('1')).headers.get('etag')!.replace(/"(.*)"/, changed) }
    expect((await get('1', { 'if-none-match': headers['if-match'] })).status).toBe(304)
    expect((await put('1', '{"value":1}', headers)).status).toBe(200)
    expect((await put('1', '{"value":1}', headers)).status).toBe(412)
  }
  for (const tag of ['"0"', '"abc"', 'W/"1-other"', '""', '"9007199254740993"']) {
    expect((await put('1', '{"value":1}', { 'if-match': tag })).text, tag).toContain(
      'send the \\"version\\" from the response body',
    )
    expect((await put('1', '{"value":1}', { 'if-none-match': tag })).status).toBe(200)
    expect((await get('1', { 'if-match': tag })).status).toBe(400)
    expect((await get('1', { 'if-none-match': tag })).status).toBe(200)
  }
  expect((await put('1', '{"value":1}', { 'if-none-match': '"*"' })).text).toContain('must not be in quotes')
})

test('the 404 for a batch read with GET names POST', async () => {
  const { send, get, put } = await withRecord()
  for (const trailers of [undefined, []])
    expect(await send('GET /api/v1/kv/batch', [json], '{"keys":["1"]}', trailers)).toMatch(/^404 .*POST/)
  expect((await get('batch')).text).not.toContain('POST')
  await put('batch', '{"value":1}')
  expect((await get('batch')).body.value).toBe(1)
})

test('an expiry beside siblings that have none is refused', async () => {
  const { write } = await withRecord()
  for (const expiry of [{ ttlSeconds: 1 }, { expiresAt: 2e12 }])
    expect((await write({ key: 'a', value: 1, siblings: [{ value: 1 }], ...expiry })).text).toContain('each sibling')
})

test('neither the siblings of a request nor an error message grow without a bound', async () => {
  const { write, transact, put } = await withRecord()
  const siblings = Array(3825).fill({ value: 0 })
  const operations = Array.from({ length: 42 }, (_, i) => ({ key: `${i}`, value: 0, siblings }))
  for (const { text } of [await write(...operations), await transact(operations)])
    expect(text).toContain('at most 160000 siblings')
  const long = 'x'.repeat(100_000)
  for (const body of [{ [long]: 1 }, { value: 1, condition: long }, { value: 1, encoding: long }])
    expect((await put('1', JSON.stringify(body))).text.length).toBeLessThan(1000)
})

test.each(['GET', 'POST'])('%s of a compaction without a node names the missing parameter', async (method) => {
  const { send } = await withRecord()
  expect(await send(`${method} /api/v1/cluster/compaction`, [], '')).toMatch(/^400 .*"node\\" is required/)
})
