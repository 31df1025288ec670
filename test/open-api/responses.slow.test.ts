import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { type Answer, type Call, CheckedApi, type Json } from './checked-api.js'

type Caller = (operationId: string, call?: Call, headers?: Record<string, string>) => Promise<Answer>

const password = 'secret'
const login = { authorization: `Bearer ${password}` }
const config = {
  password,
  clusterSecret: { secrets: ['a secret that only the nodes of this test know'] },
  requestTimeoutMs: 30_000,
}
const patience = { timeout: 60_000 }
const bytes = 'application/octet-stream'
const ndjson = 'application/x-ndjson'
const binaryKey = { base64: '/w==' }

async function useBuckets(call: Caller): Promise<void> {
  const params = { prefix: 'cart:' }
  await call('getBucket', { params, status: 404 })
  await call('putBucket', { params, body: { kind: 'multi-master', rule: 'siblings', ttlSeconds: 600 } })
  await call('planBucketChange', { body: { ...params, settings: { kind: 'strong' } } })
  await call('getBucket', { params })
  await call('putBucket', { params: { prefix: 'likes:' }, body: { kind: 'multi-master', r: 1, w: 1 } })
  await call('putDefaultBucket', { body: { kind: 'strong' } })
  await call('getDefaultBucket')
  await call('listBuckets')
  await call('deleteDefaultBucket')
  await call('deleteBucket', { params: { prefix: 'likes:' } })
}

async function useStrongKeys(call: Caller): Promise<void> {
  const params = { key: 'user/1' }
  const put = await call('putRecord', { params, body: { value: { age: 36 }, ttlSeconds: 600 } })
  const session = { consistency: 'session', 'caskade-session': put.headers.get('caskade-session')! }
  await call('getRecord', { params: { ...params, ...session } })
  expect((await call('getRecord', { params, accept: bytes })).headers.has('caskade-expires-at')).toBe(true)
  await call('getRecord', { params: { ...params, 'If-None-Match': put.headers.get('etag')! }, status: 304 })
  await call('getRecord', { params: { ...params, 'If-Match': '"1"' }, status: 412 })
  await call('getRecord', { params: { key: 'none' }, status: 404 })
  await call('putRecord', { params, body: { value: 1, condition: 'ifNotExists' }, status: 412 })
  await call('putRecord', { params: { key: 'raw', ttlSeconds: 0.5e3 }, body: 'bytes', contentType: bytes })
  await call('putRecord', { params: { key: 'past', w: 2 }, body: { value: null, expiresAt: 1_500_000_000_000 } })
  await call('deleteRecord', { params, body: { condition: { ifVersion: 2 ** 50 } }, status: 412 })
  await call('deleteRecord', { params: { key: 'past', 'caskade-deadline': Date.now() + 600_000 } })

  const operations = [
    { key: binaryKey, value: 'AP8=', encoding: 'base64' },
    { key: 'user/2', value: { age: 85 } },
    { type: 'delete', key: 'none' },
  ]
  await call('batchWriteRecords', { body: { operations } })
  await call('batchWriteRecords', { body: { key: 'line', value: 1 }, contentType: ndjson })
  const failing = { operations: [{ key: 'line', value: 2, condition: 'ifNotExists' }] }
  await call('batchWriteRecords', { body: failing, status: 412 })
  await call('batchGetRecords', { body: { keys: ['user/1', 'raw', binaryKey, 'none'] } })
  const transaction = [
    { type: 'get', key: 'user/1' },
    { type: 'check', key: 'raw', condition: 'ifExists' },
    { type: 'put', key: 'line', value: 3 },
  ]
  await call('runTransaction', { body: { operations: transaction, token: 'once' } })
  await call('runTransaction', { body: { operations, token: 'once' }, status: 409 })
  await call('runTransaction', { body: failing, status: 412 })
}

async function useMultiMasterKeys(call: Caller): Promise<void> {
  const params = { key: 'cart:1' }
  await call('putRecord', { params, body: { value: 'tea' } })
  await call('getRecord', { params: { ...params, r: 3 } })
  await call('putRecord', { params, body: 'milk', contentType: bytes })
  expect((await call('getRecord', { params, status: 300 })).body.siblings).toHaveLength(2)
  const operations = [{ key: 'cart:2', value: 1, siblings: [{ value: 1 }, { value: 2 }] }]
  await call('batchWriteRecords', { params: { atomic: false, replace: true }, body: { operations } })
  const { body } = await call('batchGetRecords', { params: { atomic: false }, body: { keys: ['cart:2', 'cart:3'] } })
  await call('deleteRecord', { params: { key: 'cart:2', 'caskade-context': body.items[0].context } })
  await call('getRecord', { params: { key: 'cart:2' }, status: 404 })
  await call('putBucket', { params: { prefix: 'cart:' }, body: { kind: 'strong' }, status: 409 })
  await call('deleteBucket', { params: { prefix: 'cart:' }, status: 409 })
}

async function useCollections(call: Caller, { host, port }: TestCluster): Promise<void> {
  const redis = new Redis({ host, port, password })
  onTestFinished(() => redis.disconnect())
  await redis.hset('hash', 'field', Buffer.alloc(2000, 0xff))
  await redis.rpush('list', 'a', 'b', 'c')
  await redis.sadd('set', 'a')
  await redis.zadd('zset', 1.5, 'a', 'inf', 'b')
  await redis.xadd('stream', '*', 'field', 'value')
  for (const key of ['hash', 'list', 'set', 'zset', 'stream']) {
    await call('getRecord', { params: { key } })
    const { next } = (await call('listCollectionMembers', { params: { limit: 1 }, body: { key } })).body
    if (next !== undefined) await call('listCollectionMembers', { params: { cursor: next }, body: { key } })
  }
  await call('getRecord', { params: { key: 'list' }, accept: bytes, status: 406 })
  await call('listCollectionMembers', { body: { key: 'none' }, status: 404 })
}

async function useListingsAndIndexes(call: Caller): Promise<void> {
  const params = { name: 'by-age' }
  await call('createIndex', { params, body: { prefix: 'user/', paths: ['age'] } })
  await call('createIndex', { params, body: { prefix: 'user/', paths: ['name'] }, status: 409 })
  await expect.poll(async () => (await call('getIndex', { params })).body.isReady, patience).toBe(true)
  for (const accept of ['application/json', ndjson]) {
    for (const query of [{ limit: 1000 }, { limit: 1 }, { values: false }] as Record<string, number | boolean>[])
      await call('listRecords', { params: query, accept })
    await call('queryIndex', { params: { ...params, gte: '18', limit: 1 }, accept })
  }
  const explained = await call('queryIndex', { params: { ...params, eq: '"36"', explain: true } })
  expect(explained.body).toHaveProperty('hint')
  await call('listIndexes')
  await call('checkIndex', { params })
  await call('dropIndex', { params })
  await call('getIndex', { params, status: 404 })
}

async function useChanges(call: Caller, since: string): Promise<void> {
  await call('clearPrefix', { params: { prefix: 'user/', dryRun: true }, accept: 'application/json' })
  await call('clearPrefix', { params: { prefix: 'user/' } })
  await call('putRecord', { params: { key: 'end' }, body: { value: 1 } })
  const until = ({ key }: Json) => key === 'end'
  const { body } = await call('streamChanges', { params: { since }, until })
  expect(body.map(({ type }: Json) => type)).toEqual(expect.arrayContaining(['put', 'del']))
  await call('streamChanges', { params: { 'Last-Event-ID': since }, accept: 'text/event-stream', until })
  await call('streamChanges', { params: { since, prefix: 'cart:' }, until: ({ siblings }) => siblings !== undefined })
  const snapshot = { since: 'snapshot', multiMaster: true }
  await call('streamChanges', { params: snapshot, until: ({ type }) => type === 'progress' })
  await call('getHistory')
}

async function useUsersAndErrors(call: Caller): Promise<void> {
  const params = { user: 'reader' }
  await call('putUser', { params, body: { rules: '~* +@read', password: 'a long password' } })
  await call('getUser', { params })
  await call('listUsers')
  const write = { params: { key: 'a' }, body: { value: 1 } }
  await call('putRecord', { ...write, status: 403 }, { authorization: `Basic ${btoa('reader:a long password')}` })
  await call('deleteUser', { params })
  await call('getUser', { params, status: 404 })

  await call('putRecord', { ...write, status: 401 }, { authorization: 'Bearer wrong' })
  await call('putRecord', { ...write, body: {}, status: 400 })
  await call('putRecord', { ...write, status: 415 }, { 'content-encoding': 'gzip' })
  await call('listRecords', { accept: 'text/html', status: 406 })
  await call('enableHistory', { params: { 'caskade-deadline': 1 }, body: {}, status: 408 })
  await call('putUser', { params, body: { rules: 'x'.repeat(100_000) }, status: 413 })
}

async function useAdministration(call: Caller): Promise<void> {
  const reports = ['getLiveness', 'getMetrics', 'getOpenApiDocument', 'getNodeStatus', 'runCheckup', 'getClusterStatus']
  const clusterReports = ['getSlotMap', 'getReplicationFactor', 'getRebalancing', 'getUpgradeStatus', 'getDiskUsage']
  for (const operationId of [...reports, ...clusterReports, 'finishUpgrade']) await call(operationId)
  await call('getReadiness', { params: { scope: 'node' } })
  for (const key of ['raw', 'cart:1', 'none']) await call('explainKey', { params: { key } })
  await call('createBackup', { body: { name: 'first' } })
  await call('createBackup', { body: { name: 'first' }, status: 409 })
  const params = { node: 2 }
  await call('getCompaction', { params, status: 404 })
  await call('startCompaction', { params })
  await expect.poll(async () => (await call('getCompaction', { params })).body.state, patience).toBe('done')
  await call('getScrub', { status: 404 })
  await call('startScrub')
  await expect.poll(async () => (await call('getScrub')).body.step, patience).toBe('ended')
  await call('setReplicationFactor', { body: { replicas: 3, dryRun: true } })
  await call('changeMembers', { body: { join: [{ machine: 'new', zone: '' }], dryRun: true } })
  await call('setMaintenance', { body: { nodes: [3], forMs: 30 * 86_400_000 } })
}

async function loseMajority(call: Caller, cluster: TestCluster): Promise<void> {
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  const deadNodes = async () =>
    (await call('getClusterStatus')).body.nodes.filter(({ state }: Json) => state === 'dead')
  await expect.poll(deadNodes, patience).toHaveLength(2)
  await call('getReadiness', { status: 503 })
  await call('explainKey', { params: { key: 'raw' } })
  await call('giveUpNodes', { params: { nodes: '2,3' } })
}

test('the responses of every operation match the OpenAPI document', { timeout: 180_000 }, async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config })
  const api = await CheckedApi.of(cluster.url, login)
  const callerOf =
    ({ url }: TestCluster): Caller =>
    (operationId, call = {}, headers = {}) =>
      api.call(url, operationId, call, { ...login, ...headers })
  const call = callerOf(cluster)

  await useBuckets(call)
  await call('streamChanges', { params: { since: '1' }, status: 409 })
  const { newest } = (await call('enableHistory', { body: { bytesMax: 2 ** 33 } })).body
  await useStrongKeys(call)
  await useMultiMasterKeys(call)
  await useCollections(call, cluster)
  await useListingsAndIndexes(call)
  await useChanges(call, newest)
  await useUsersAndErrors(call)
  await useAdministration(call)
  await call('disableHistory')
  await loseMajority(call, cluster)

  // Standalone nodes answer with other members, and only they can join a cluster.
  await using founder = await createTestCluster({ partitions: 4, config })
  await using joiner = await createTestCluster({ partitions: 4, config })
  const callFounder = callerOf(founder)
  for (const operationId of ['getSlotMap', 'getUpgradeStatus', 'getNodeStatus', 'runCheckup'])
    await callFounder(operationId)
  const [{ peers }] = (await callFounder('getClusterStatus')).body.nodes
  await callerOf(joiner)('joinCluster', { body: { members: [peers] } })

  expect([...api.unexercised]).toEqual([])
})

test('the response of a node without a majority matches the OpenAPI document', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 1, config: { requestTimeoutMs: 500 } })
  const api = await CheckedApi.of(cluster.url, {})
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  await expect.poll(async () => (await fetch(`${cluster.url}/readyz`)).status, patience).toBe(503)
  const { headers } = await api.call(cluster.url, 'getRecord', { params: { key: 'a' }, status: 503 }, {})
  expect(headers.get('retry-after')).toBe('1')
})
