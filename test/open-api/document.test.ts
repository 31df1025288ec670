import SwaggerParser from '@apidevtools/swagger-parser'
import { createTestCluster } from '@caskade/server/testing'
import { beforeAll, expect, test } from 'vitest'
import { checkSchema, type Json, operationsOf } from './checked-api.js'

async function documentOf(password?: string): Promise<Json> {
  await using cluster = await createTestCluster({ config: password === undefined ? {} : { password } })
  return await (await fetch(`${cluster.url}/openapi.json`, { headers: { authorization: `Bearer ${password}` } })).json()
}

let document: Json
beforeAll(async () => {
  document = await documentOf()
})

/** Returns all objects in a JSON value, at any depth. */
const objectsIn = (value: Json): Json[] =>
  typeof value === 'object' ? [value, ...Object.values(value).flatMap(objectsIn)] : []

test('the document is valid OpenAPI 3.0', async () => {
  expect(await SwaggerParser.validate(structuredClone(document))).toMatchObject({ openapi: '3.0.3' })
})

test('each operation has a unique method name, a declared tag, a summary, and described parameters', () => {
  const operations = operationsOf(document)
  expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length)
  expect(new Set(operations.flatMap(({ tags }) => tags))).toEqual(new Set(document.tags.map(({ name }: Json) => name)))
  for (const { operationId, summary, path, parameters } of operations) {
    expect(operationId, path).toMatch(/^[a-z]+([A-Z][a-z]+)+$/)
    expect(summary, operationId).toMatch(/^[A-Z].*[^.]$/)
    for (const { name, description } of parameters) expect(description, name).toMatch(/\.$/)
    const inPath = parameters.filter((each: Json) => each.in === 'path' && each.required)
    expect(inPath.map(({ name }: Json) => `{${name}}`)).toEqual(path.match(/\{\w+\}/g) ?? [])
  }
})

test('each object and union is a named schema, and each number has a width', () => {
  const named = Object.values(document.components.schemas)
  const schemas = objectsIn(document)
  expect(schemas.filter((each) => (each.properties || each.oneOf) && !named.includes(each))).toEqual([])
  expect(schemas.filter(({ type, format }) => (type === 'integer' || type === 'number') && !format)).toEqual([])
  expect(document.components.schemas.KeyValueRecord.properties.version.format).toBe('int64')
})

test('the values of each enum get different constants in generated code', () => {
  for (const schema of objectsIn(document).filter((each) => each.enum)) {
    const names: string[] = schema['x-enum-varnames'] ?? schema.enum
    const constants = new Set(names.map((name) => name.replace(/[^a-z\d]/gi, '').toUpperCase()))
    expect(constants.size, names.join()).toBe(schema.enum.length)
  }
})

test('each response that ends is plain text or JSON first, since generated clients decode only those', () => {
  const others = operationsOf(document).filter(
    ({ responses }) => !['application/json', 'text/plain'].includes(Object.keys(responses[200].content)[0]!),
  )
  expect(others.map(({ operationId }) => operationId)).toEqual(['streamChanges'])
})

test('credentials are optional only on a node without a password, and for probes', async () => {
  const schemes = [{ bearer: [] }, { basic: [] }]
  expect(document.security).toEqual([...schemes, {}])
  const { security, paths, components } = await documentOf('secret')
  expect(security).toEqual(schemes)
  expect(Object.keys(components.securitySchemes)).toEqual(['bearer', 'basic'])
  const open = operationsOf({ paths }).filter((operation) => operation.security !== undefined)
  expect(open.map(({ path, security }) => [path, security])).toEqual([
    ['/livez', [...schemes, {}]],
    ['/readyz', [...schemes, {}]],
  ])
})

test('the check of responses rejects an undocumented member and a narrow integer', () => {
  const schema = { type: 'object', properties: { count: { type: 'integer' } } }
  checkSchema(schema, { count: 1 }, 'valid')
  expect(() => checkSchema(schema, { other: 1 }, 'undocumented')).toThrow('undocumented')
  expect(() => checkSchema(schema, { count: 2 ** 31 }, 'narrow')).toThrow('narrow')
})
