// Generates a client from a node's OpenAPI document, then compiles and runs a program that uses it.
import { execFile } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { createTestCluster } from '@caskade/server/testing'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const modules = fileURLToPath(new URL('../../node_modules', import.meta.url))

const program = `
import { ok } from '@oazapfts/runtime'
import * as api from './api.mjs'

api.defaults.baseUrl = process.argv[2]!
const anonymous = await api.getRecord('user123')
api.defaults.headers = { authorization: 'Bearer secret' }

const create: api.PutRequest = { value: { name: 'Ada' }, condition: 'ifNotExists' }
const created = await ok(api.putRecord('user123', create))
const duplicate = await api.putRecord('user123', create)
const record: api.KeyValueRecord = await ok(api.getRecord('user123'))
const replace: api.PutRequest = { value: 2, condition: { ifVersion: created.version } }
const replaced = [(await api.putRecord('user123', replace)).status, (await api.putRecord('user123', replace)).status]
const deleted = await ok(api.deleteRecord('user123'))
const missing = await api.getRecord('user123')

await ok(api.putRecord('key/1 ü', { value: 1 }, { w: 2 }))
await ok(api.putRecord('key2', { value: 2, ttlSeconds: 3600 }))
const quorumRead = await ok(api.getRecord('key/1 ü', { r: 2 }))
const written = await ok(api.batchWriteRecords({ operations: [{ key: 'key3', value: 3 }, { type: 'delete', key: 'key4' }] }))
const batch = await ok(api.batchGetRecords({ keys: ['key/1 ü', 'key2', 'key4'] }))
const transaction = await ok(api.runTransaction({ operations: [{ type: 'get', key: 'key3' }, { type: 'delete', key: 'key2' }] }))
const page = await ok(api.listRecords({ prefix: 'key', values: false }))

await ok(api.putBucket('cart:', { kind: 'multi-master', rule: 'siblings' }))
await ok(api.putRecord('cart:1', { value: 'tea' }, { consistency: 'all' }))
await ok(api.putRecord('cart:1', { value: 'milk' }, { consistency: 'all' }))
const conflict = await api.getRecord('cart:1')
if (conflict.status !== 300 || !conflict.data.context) throw new Error('the key has no siblings')
await ok(api.putRecord('cart:1', { value: 'both' }, { caskadeContext: conflict.data.context }))
const merged = await ok(api.getRecord('cart:1'))
const cleared = [(await ok(api.clearPrefix('key'))).deleted, (await ok(api.clearPrefix('cart:'))).deleted]

// @ts-expect-error: the generated types reject a misspelt condition.
const misspelt: api.Condition = 'ifNotExist'

console.log(JSON.stringify({
  anonymous, created, duplicate, record, replaced, deleted, missing, quorumRead, written, batch, transaction, page, merged, cleared,
}))
`

test('a generated client makes the specified calls', { timeout: 120_000 }, async () => {
  const config = { password: 'secret', requestTimeoutMs: 30_000 }
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config })
  using project = new TemporaryDirectory()
  const node = (...args: string[]) =>
    promisify(execFile)(process.execPath, args, { cwd: project.path }).catch((error) =>
      expect.fail(error.stdout + error.stderr),
    )
  const document = await fetch(`${cluster.url}/openapi.json`, { headers: { authorization: 'Bearer secret' } })
  writeFileSync(join(project.path, 'openapi.json'), await document.text())
  writeFileSync(join(project.path, 'program.mts'), program)
  symlinkSync(modules, join(project.path, 'node_modules'))

  await node(join(modules, 'oazapfts/dist/cli.js'), 'openapi.json', 'api.mts')
  const flags = '--strict --skipLibCheck --module nodenext --types node'.split(' ')
  await node(join(modules, 'typescript/bin/tsc'), ...flags, 'program.mts')
  const results = JSON.parse((await node('program.mjs', cluster.url)).stdout)

  const { version } = results.created
  expect(version).toBeGreaterThan(2 ** 32)
  expect(results).toMatchObject({
    anonymous: { status: 401, data: { error: { code: 'CASKADE_UNAUTHORIZED' } } },
    created: { success: true },
    duplicate: { status: 412, data: { error: { code: 'CASKADE_CONDITION_FAILED' }, version } },
    record: { key: 'user123', value: { name: 'Ada' }, version, timestamp: expect.any(Number) },
    replaced: [200, 412],
    cleared: [2, 1],
    deleted: { success: true },
    missing: { status: 404 },
    quorumRead: { key: 'key/1 ü', value: 1 },
    written: { count: 2 },
    batch: { items: [{ value: 1 }, { value: 2, expiresAt: expect.any(Number) }, { found: false, key: 'key4' }] },
    transaction: { items: [{ key: 'key3', value: 3 }] },
    page: { items: [{ key: 'key/1 ü' }, { key: 'key3' }] },
    merged: { value: 'both' },
  })
})
