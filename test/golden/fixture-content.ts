// What the fixtures of released programs contain, and how it is read back. Changing the reads needs new fixtures.
import assert from 'node:assert'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { json } from 'node:stream/consumers'
import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { readCollectionsAndIndexes, readEviction, readUser } from './fixture-features.js'
import { type Fixture, hasFeatures, hasProtocol7Features } from './fixture-nodes.js'

export interface Ports {
  readonly resp: number
  readonly http: number
  /** The HTTP port of the last node. */
  readonly lastHttp?: number
}

const keyCount = 300
/** In the year 2200. */
export const expiresAt = 7_258_118_400_000
const accounts = Array.from({ length: 8 }, (_, i) => `account:${i}`)
export const balance = 100 * accounts.length
const hasDatabases = ({ release }: Fixture): boolean => release !== 'e52a946'

/** Its token leaves a hidden record. */
const transaction = {
  operations: ['a', 'b', 'c'].map((name) => ({
    type: 'put',
    key: `order:${name}`,
    value: { name },
    condition: 'ifNotExists',
  })),
  token: 'order 17',
}

/** Uses `node:http`, because `fetch` would take more CPU time than the server. */
export async function ask({ http }: Ports, method: string, path: string, body?: object): Promise<[number, unknown]> {
  const headers = body && { 'content-type': 'application/json' }
  const sent = request({ host: '127.0.0.1', port: http, method, path: `/api/v1/${path}`, headers })
  const [response] = (await once(sent.end(body && JSON.stringify(body)), 'response')) as [IncomingMessage]
  return [response.statusCode!, await json(response)]
}

export async function writeContent(fixture: Fixture, ports: Ports): Promise<void> {
  const redis = await RespClient.connect(ports.resp)
  const call = async (...words: (string | Buffer)[]) => assert.doesNotMatch(await redis.call(...words), /^-/m)
  const send = async (method: string, path: string, body: object) => {
    const [status, answer] = await ask(ports, method, path, body)
    assert(status < 300, JSON.stringify(answer))
  }
  for (let i = 0; i < keyCount; i++) await call('SET', `key:${i}`, `first ${i} `.repeat(1 + (i % 90)))
  for (let i = 0; i < keyCount; i += 3) await call('SET', `key:${i}`, `second ${i}`)
  for (let i = 0; i < keyCount; i += 7) await call('PEXPIREAT', `key:${i}`, `${expiresAt + i}`)
  for (let i = 1; i < keyCount; i += 10) await call('DEL', `key:${i}`)
  await call('SET', 'key:2', 'expired', 'PX', '1')
  await call('SET', Buffer.of(0, 255, 10), Buffer.of(255, 0, 128))
  await call('MSET', 'empty', '', ...accounts.flatMap((account) => [account, '100']))
  await send('PUT', 'kv/json', { value: { list: [1, 'two'] } })
  await send('PUT', 'kv/bytes', { value: 'dGV4dA==', encoding: 'base64' })
  if (fixture.nodes > 1) {
    await send('POST', 'transactions', transaction)
    await send('PUT', 'buckets/cart:', { kind: 'multi-master', rule: 'siblings' })
    await send('PUT', 'buckets/session:', { kind: 'strong', ttlSeconds: 4e9 })
    for (const value of ['tea', 'milk']) await send('PUT', 'kv/cart:siblings?consistency=all', { value })
    await send('PUT', 'kv/cart:expiring?consistency=all', { value: { items: 2 }, expiresAt })
    await call('SET', 'cart:deleted', 'gone')
    await call('DEL', 'cart:deleted')
    await call('SET', 'session:1', 'has the expiry of its bucket')
  }
  if (hasDatabases(fixture))
    for (const database of ['1', '2', '15']) {
      await call('SELECT', database)
      await call('MSET', 'key:0', `of database ${database}`, 'other', database)
      if (database === '2') await call('FLUSHDB')
    }
  redis.close()
}

/** The records that the stopped node of a fixture with a backlog has missed. */
export const missedRecords: readonly [key: string, value: string][] = Array.from({ length: 200 }, (_, i) => [
  `missed:${i}`,
  `missed ${i} `.repeat(500),
])

/** Moves money between accounts in different partitions, until the connection ends. Calls `onMoved` after each transfer. */
export async function transfer({ resp }: Ports, first: number, onMoved: () => void): Promise<void> {
  const redis = await RespClient.connect(resp)
  for (let i = first; !redis.closed; i++) {
    const [from, to] = [accounts[i % accounts.length]!, accounts[(i + 3) % accounts.length]!]
    for (const words of [['MULTI'], ['DECRBY', from, '7'], ['INCRBY', to, '7'], ['EXEC']]) await redis.call(...words)
    onMoved()
  }
}

/** The sum of the accounts. It is `balance`, unless a transaction is half done. */
export async function readBalance({ resp }: Ports): Promise<number> {
  const redis = await RespClient.connect(resp)
  const values = stringsIn(await redis.call('MGET', ...accounts))
  redis.close()
  return values.reduce((sum, value) => sum + Number(value), 0)
}

/** One line for each question with its answer: values, types, versions, times of writing and expiries. */
export async function readContent(fixture: Fixture, ports: Ports): Promise<string[]> {
  const answers: unknown[] = []
  const keys = [...Array.from({ length: keyCount }, (_, i) => `key:${i}`), '%00%ff%0a', 'empty', 'json', 'bytes']
  if (fixture.nodes > 1) {
    keys.push('order:a', 'order:b', 'order:c', 'session:1')
    keys.push(...['siblings', 'expiring', 'deleted'].map((name) => `cart:${name}?consistency=all`))
    answers.push(['buckets', ...(await ask(ports, 'GET', 'buckets'))])
  }
  const read = async (key: string): Promise<unknown> => {
    const [status, answer] = await ask(ports, 'GET', `kv/${key}`)
    return status === 404 ? [key, status] : [key, status, answer]
  }
  // Concurrent reads share the messages between nodes.
  while (keys.length > 0) answers.push(...(await Promise.all(keys.splice(0, 16).map(read))))
  const redis = await RespClient.connect(ports.resp)
  const listed = stringsIn(await redis.call('KEYS', '*')).sort()
  answers.push(['KEYS', listed.length, createHash('sha256').update(listed.join()).digest('hex')])
  if (hasDatabases(fixture))
    for (const database of ['1', '2', '15']) {
      await redis.call('SELECT', database)
      answers.push([`database ${database}`, await redis.call('MGET', 'key:0', 'key:3', 'other')])
    }
  redis.close()
  if (hasFeatures(fixture))
    answers.push(...(await readCollectionsAndIndexes(fixture, ports.resp)), await readUser(ports.resp))
  if (hasProtocol7Features(fixture)) answers.push(await readEviction(ports.resp))
  return answers.map((answer) => JSON.stringify(answer))
}
