import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { clientOf } from '../../testing/api-client.js'
import { testNode } from '../../testing/test-node.js'

const bytes = { 'content-type': 'application/octet-stream' }

async function withRecord() {
  const client = clientOf((await testNode()).node)
  const { version } = (await client.ask('PUT', '/api/v1/kv/k', '0123456789', bytes)).body
  const value = async () => (await client.get('k', { accept: 'application/octet-stream' })).text
  return { ...client, version, value }
}

test('a header that would change the meaning of a write is refused, and nothing is written', async () => {
  const { ask, value } = await withRecord()
  const writes = [
    ['PUT', '/api/v1/kv/k', '{"value":2}'],
    ['DELETE', '/api/v1/kv/k', undefined],
    ['POST', '/api/v1/kv/batch/write', '{"operations":[{"key":"k","value":2}]}'],
    ['POST', '/api/v1/transactions', '{"operations":[{"key":"k","value":2}]}'],
  ] as const
  for (const [method, path, body] of writes)
    for (const [name, text] of [
      ['Content-Range', 'bytes 4-5/10'],
      ['Range', 'bytes=4-5'],
      ['If-Unmodified-Since', 'Sat, 01 Jan 2000 00:00:00 GMT'],
      ['X-HTTP-Method-Override', 'GET'],
      ['Idempotency-Key', '1'],
      ['Caskade-Expires-At', '4102444800000'],
      ...(method === 'POST' ? ['If-Match', 'If-None-Match'].map((each) => [each, '"999"'] as const) : []),
    ] as const) {
      const { status, text: response } = await ask(method, path, body, { [name]: text })
      expect([status, response], `${method} ${path}`).toEqual([400, expect.stringContaining(`the header ${name} `)])
    }
  const packed = await ask('PUT', '/api/v1/kv/k', gzipSync('hello'), { ...bytes, 'content-encoding': 'gzip' })
  expect([packed.status, packed.headers.get('accept-encoding')]).toEqual([415, 'identity'])
  expect(await value()).toBe('0123456789')
  expect((await ask('PUT', '/api/v1/kv/k', 'new', { ...bytes, 'content-encoding': 'identity' })).status).toBe(200)
})

test.each([
  ['Application/JSON', '{"value":"é"}', 200],
  ['application/json ; Charset="UTF-8"', '{"value":"é"}', 200],
  ['application/json; charset=ISO-8859-1', '{"value":"e"}', 200],
  ['application/json; charset=ISO-8859-1', '{"value":"é"}', 415],
  ['APPLICATION/OCTET-STREAM', 'é', 200],
  ['application/json-patch+json', '{"value":1}', 415],
])('Content-Type: %s with %s', async (type, body, status) => {
  const { ask } = await withRecord()
  expect((await ask('PUT', '/api/v1/kv/k', body, { 'content-type': type })).status).toBe(status)
  if (body === 'é') return
  const operations = `{"operations":[{"key":"k",${body.slice(1)}]}`
  expect((await ask('POST', '/api/v1/kv/batch/write', operations, { 'content-type': type })).status).toBe(status)
})

test('JSON and bytes have their own tags, and both hold as conditions, also in lists', async () => {
  const { get, put, version } = await withRecord()
  const tag = (await get('k', { accept: 'application/octet-stream' })).headers.get('etag')!
  expect([tag, (await get('k')).headers.get('etag')]).toEqual([`"0${version}"`, `"${version}"`])
  for (const list of [tag, `"0", , ${tag}`, `"a,b", ${tag}`, `,W/${tag} ,`])
    expect((await get('k', { 'if-none-match': list })).status, list).toBe(304)
  for (const list of [',', `"1" ${tag}`, `"1, ${tag}`, `${version}`])
    expect((await put('k', '{"value":1}', { 'if-match': list })).status, list).toBe(400)
  expect((await put('k', '{"value":1}', { 'if-match': tag })).status).toBe(200)
  expect((await put('k', '{"value":1}', { 'if-match': tag })).status).toBe(412)
})

test.each([
  ['application/json;q=0, */*', 'application/octet-stream'],
  ['application/*; Q=0.5, application/octet-stream', 'application/octet-stream'],
  ['application/json; charset=utf-8; indent=4', 'application/json'],
  ['text/html, */*;q=0.8', 'application/json'],
])('Accept: %s', async (accept, type) => {
  expect((await (await withRecord()).get('k', { accept })).headers.get('content-type')).toContain(type)
})

test('the OpenAPI document lists what the routes answer', async () => {
  const { paths } = (await (await withRecord()).ask('GET', '/openapi.json')).body
  const { get, put } = paths['/api/v1/kv/{key}']
  expect(Object.keys(get.responses[200].content)).toEqual(['application/json', 'application/octet-stream'])
  for (const response of [get.responses[200], get.responses[304], put.responses[200]])
    expect(response.headers).toHaveProperty('ETag')
  expect(put.responses).toHaveProperty('500')
})
