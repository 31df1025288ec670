import { join } from 'node:path'
import { tokenMs } from '@caskade/cluster/internal'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { startNode } from '../../node.js'
import { Partitions } from '../../routing/strong/partitions.js'
import { SessionToken } from '../../routing/strong/session-token.js'
import { clientOf, redis, succeeded } from '../../testing/api-client.js'
import { type BucketKind, multiMasterKind, strongKind } from '../../testing/bucket-kinds.js'
import { sharedClusters } from '../../testing/test-cluster.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

const get = (key: string) => ({ type: 'get', key })
const put = (key: string, value: unknown, condition?: unknown) => ({ type: 'put', key, value, condition })
const check = (key: string, condition: unknown) => ({ type: 'check', key, condition })
const remove = (key: string, condition?: unknown) => ({ type: 'delete', key, condition })

const clusterOf = sharedClusters()

/** Deletes the records of earlier tests, and returns a client for each of the three nodes. */
async function clusterApi(kind: BucketKind = strongKind) {
  const cluster = clusterOf(kind)
  expect(await redis(cluster.nodes[2]!.resp.port, 'FLUSHALL')).toBe('+OK\r\n')
  return cluster.nodes.map(clientOf).reverse()
}

const deployments = [
  { where: 'at a node alone', api: async () => [clientOf((await testNode()).node)] },
  { where: 'in a cluster', api: clusterApi },
]

type Client = ReturnType<typeof clientOf>
interface Item {
  found: boolean
  value?: unknown
  version?: number
}

const valuesOf = async ({ transact }: Client, ...keys: string[]): Promise<unknown[]> =>
  (await transact(keys.map(get))).body.items.map(({ value }: Item) => value)

/** Keys that cover both partitions of the cluster. */
const keys = ['a', 'b', 'c', 'd'] as const

describe.each(deployments)('transactions $where', ({ api }) => {
  test('read records as they were before, and write others', async () => {
    const [client] = await api()
    const { transact, get: read } = client!
    await transact([put('a', { n: 1 }), put('b', 'B'), put('{a}2', 0)])
    const { version } = (await read('a')).body
    const done = await transact([
      get('a'),
      put('c', 'C', 'ifNotExists'),
      get('none'),
      remove('b', 'ifExists'),
      { ...get('{a}2'), condition: 'ifExists' },
      check('d', { ifVersion: 0 }),
    ])
    expect([done.status, done.body.success]).toEqual([200, true])
    expect(done.body.items).toEqual([
      { found: true, key: 'a', value: { n: 1 }, version, timestamp: expect.any(Number) },
      { found: false, key: 'none' },
      { found: true, key: '{a}2', value: 0, version: expect.any(Number), timestamp: expect.any(Number) },
    ])
    expect(await valuesOf(client!, ...keys)).toEqual([{ n: 1 }, undefined, 'C', undefined])
    expect((await transact([])).body).toEqual({ success: true, items: [], version: 0 })
    // If all keys are in one partition, the response has the version of the last write.
    const same = await transact([get('a'), put('{a}3', 1)])
    expect((await read('{a}3')).body.version).toBe(same.body.version)
  })

  test('do nothing if a condition does not hold, and tell which ones', async () => {
    const [client] = await api()
    const { transact, get: read } = client!
    await transact([put('a', 1), put('b', 1)])
    const versions = [(await read('a')).body.version, (await read('b')).body.version]
    const refused = await transact([
      put('a', 2, 'ifNotExists'),
      put('c', 2),
      check('b', { ifVersion: versions[1] }),
      remove('b2', 'ifExists'),
      { ...get('d'), condition: { ifVersion: 5 } },
    ])
    expect(refused.status).toBe(412)
    expect(refused.body).toEqual({
      error: { code: 'CASKADE_CONDITION_FAILED', message: expect.stringContaining('operation 0') },
      failed: [
        { operation: 0, version: versions[0] },
        { operation: 3, version: 0 },
        { operation: 4, version: 0 },
      ],
    })
    expect(await valuesOf(client!, ...keys)).toEqual([1, 1, undefined, undefined])
  })

  test('that are wrong are refused, and do nothing', async () => {
    const [client] = await api()
    const { transact, ask } = client!
    const many = Array.from({ length: 101 }, (_, i) => put(`k${i}`, 1))
    const first = put('a', 1)
    for (const [operations, status, message] of [
      [many, 413, 'at most 100 keys'],
      [[first, get('b'), get('a')], 400, 'operations 0 and 2 have the same key'],
      [[first, { ...get('b'), more: 1 }], 400, 'unknown member "more"'],
      [[first, { type: 'update', key: 'b' }], 400, '"check", got "update"'],
      [[first, { type: 'check', key: 'b' }], 400, 'must have "condition"'],
      [[first, { ...get('b'), value: 1 }], 400, 'must not have a value'],
    ] as const) {
      const refused = await transact(operations)
      expect([refused.status, refused.body.error.message]).toEqual([status, expect.stringContaining(message)])
    }
    for (const more of ['"token": ""', `"token": "${'x'.repeat(129)}"`, '"token": 1', '"tokens": "a"']) {
      const refused = await ask('POST', '/api/v1/transactions', `{"operations": [${JSON.stringify(first)}], ${more}}`)
      expect(refused.status, more).toBe(400)
    }
    expect(await valuesOf(client!, 'a', 'k0')).toEqual([undefined, undefined])
    expect((await transact(many.slice(1))).status).toBe(200)
  })

  test('at the same time: transfers keep the sum, and everybody sees it', async () => {
    const clients = await api()
    await clients[0]!.transact(keys.map((key) => put(key, 100)))
    let transfers = 0
    const expected = new Map(keys.map((key) => [key, 100]))
    const transfer = async (client: Client, turn: number) => {
      const [from, to] = [keys[turn % 4]!, keys[(turn + 1 + (turn % 3)) % 4]!]
      for (;;) {
        const { items } = (await client.transact([get(from), get(to)])).body
        const [debit, credit] = items.map(({ value, version }: { value: number; version: number }, i: number) =>
          put([from, to][i]!, value + (i === 0 ? -1 : 1), { ifVersion: version }),
        )
        const { status } = await client.transact([debit, credit])
        if (status === 200) break
        expect(status).toBe(412)
      }
      expected.set(from, expected.get(from)! - 1).set(to, expected.get(to)! + 1)
      transfers++
    }
    const watch = async (client: Client) => {
      while (transfers < 40) {
        const balances = (await valuesOf(client, ...keys)) as number[]
        expect(balances.reduce((a, b) => a + b)).toBe(400)
        const { items } = (await client.ask('POST', '/api/v1/kv/batch', JSON.stringify({ keys }))).body
        expect(items.reduce((sum: number, { value }: Item) => sum + Number(value), 0)).toBe(400)
      }
    }
    const work = clients.flatMap((client, n) =>
      Array.from({ length: 4 }, async (_, worker) => {
        for (let turn = 0; transfers < 40; turn++) await transfer(client, n + worker + turn)
      }),
    )
    await Promise.all([...work, ...clients.map(watch)])
    expect(await valuesOf(clients[0]!, ...keys)).toEqual([...expected.values()])
  })

  test('a batch read with atomic=false has the same items, and is no transaction', async () => {
    const [client] = await api()
    const { ask, transact, node } = client!
    const isCluster = clusterOf(strongKind).nodes.includes(node)
    await transact(keys.map((key) => put(key, key.toUpperCase())))
    const transactions = vi.spyOn(Partitions.prototype, 'submitTransaction')
    onTestFinished(() => transactions.mockRestore())
    const body = JSON.stringify({ keys: [...keys, 'none', 'a'] })
    const apart = await ask('POST', '/api/v1/kv/batch?atomic=false', body)
    expect(apart.body.items.map(({ value }: Item) => value)).toEqual(['A', 'B', 'C', 'D', undefined, 'A'])
    expect(apart.headers.has('caskade-session')).toBe(isCluster)
    expect(transactions).not.toHaveBeenCalled()
    for (const query of ['', '?atomic=true'])
      expect((await ask('POST', `/api/v1/kv/batch${query}`, body)).text).toBe(apart.text)
    expect(transactions).toHaveBeenCalledTimes(isCluster ? 2 : 0)
    expect((await ask('POST', '/api/v1/kv/batch?atomic=false', '{"keys": []}')).text).toBe('{"items":[]}')
  })

  test.each(['', '?atomic=false'])('a batch read%s may be longer than a transaction', async (query) => {
    const [client] = await api()
    for (const key of 'ab') await redis(client!.node.resp.port, 'SET', key, key.repeat(6_000_000))
    const { items } = (await client!.ask('POST', `/api/v1/kv/batch${query}`, '{"keys": ["a", "b"]}')).body
    expect(items.map(({ value }: { value: string }) => value.length)).toEqual([6_000_000, 6_000_000])
  })

  test('with a token are made once, also if the first answer was lost', async () => {
    const clients = await api()
    const [client, other = client] = clients
    await client!.put('a', '{"value": {"n": 1}}')
    const before = (await client!.get('a')).body
    const operations = [get('a'), put('b', 1, 'ifNotExists'), remove('c')]
    const body = JSON.stringify({ operations, token: 'once {b}' })
    // Ignore this response, as if it had been lost.
    await client!.ask('POST', '/api/v1/transactions', body)
    // Other clients overwrite the same records before the retry.
    await client!.transact([put('a', 2), put('b', 2), put('c', 2)])
    const again = await other!.ask('POST', '/api/v1/transactions', body)
    expect([again.status, again.body.items]).toEqual([200, [{ found: true, ...before }]])
    expect((await client!.ask('POST', '/api/v1/transactions', body)).body).toEqual(again.body)
    expect(await valuesOf(client!, 'a', 'b', 'c')).toEqual([2, 2, 2])
    const different = await client!.transact([get('a'), put('b', 2, 'ifNotExists')], 'once {b}')
    expect([different.status, different.body.error.code]).toEqual([409, 'CASKADE_TOKEN_REUSED'])
    expect(await valuesOf(client!, 'b')).toEqual([2])
  })

  test('with a token, a deletion of nothing is not made later', async () => {
    const [client] = await api()
    expect((await client!.transact([remove('a')], 'deletion')).status).toBe(200)
    await client!.put('a', '{"value": 1}')
    expect((await client!.transact([remove('a')], 'deletion')).status).toBe(200)
    expect(await valuesOf(client!, 'a')).toEqual([1])
  })

  test('with a token that have failed can succeed later', async () => {
    const [client] = await api()
    const operations = [put('a', 1, 'ifExists'), put('b', 1)]
    expect((await client!.transact(operations, 'retried')).status).toBe(412)
    await client!.put('a', '{"value": 0}')
    expect((await client!.transact(operations, 'retried')).status).toBe(200)
    expect(await valuesOf(client!, 'a', 'b')).toEqual([1, 1])
  })
})

describe('transactions in a multi-master cluster', () => {
  test.each([
    ['writes', [put('a', 2), remove('b'), put('c', 2)]],
    ['conditions', [check('a', 'ifExists'), put('c', 2, 'ifNotExists')]],
    ['reads', [get('a'), get('b')]],
  ])('with %s are refused, and do not use up their token', async (token, operations) => {
    const [client] = await clusterApi(multiMasterKind)
    const { node, ask, batch, transact } = client!
    await redis(node.resp.port, 'MSET', 'a', '1', 'b', '1')
    const before = (await batch(...keys)).text
    await multiMasterKind.unlessRefused('transactions', () => succeeded(transact(operations, token)))
    expect((await batch(...keys)).text).toBe(before)
    await succeeded(ask('PUT', '/api/v1/buckets/strong:', '{"kind": "strong"}'))
    await succeeded(transact([put('strong:a', 1)], token))
  })
})

describe('if one partition of a batch with atomic=false fails at once', () => {
  /**
   * Writes a non-atomic batch to two partitions, of which the first rejects its part. The second partition's part runs
   * after a delay, or fails with `outcome` if that is given.
   */
  async function writeWith(outcome?: 'uncertain') {
    const { ask, batch, node } = (await clusterApi())[0]!
    const requests = node.partitions!.node
    const submit = requests.submit.bind(requests)
    const spy = vi.spyOn(requests, 'submit')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementationOnce((asker, replySlot) => asker.answered(replySlot, 'unavailable', new Uint8Array(), 0))
    spy.mockImplementationOnce((asker, replySlot, ...rest) =>
      setTimeout(
        () => (outcome ? asker.answered(replySlot, outcome, new Uint8Array(), 0) : submit(asker, replySlot, ...rest)),
        50,
      ),
    )
    const operations = keys.map((key) => put(key, 1))
    const response = await ask('POST', '/api/v1/kv/batch/write?atomic=false', JSON.stringify({ operations }))
    return { response, items: (await batch(...keys)).body.items as Item[] }
  }

  test('the answer waits for the other one, and its session has that write', async () => {
    const { response, items } = await writeWith()
    expect(response.body.error.code).toBe('CASKADE_UNAVAILABLE')
    const versions = items.flatMap(({ version }) => version ?? [])
    expect([0, keys.length]).not.toContain(versions.length)
    const session = new SessionToken(response.headers.get('caskade-session')!)
    expect(Math.max(session.of(0), session.of(1))).toBeGreaterThanOrEqual(Math.max(...versions))
  })

  test('an uncertain outcome of the other one is not hidden', async () => {
    expect((await writeWith('uncertain')).response.body.error.code).toBe('CASKADE_UNCERTAIN')
  })
})

test('a node alone keeps tokens for 10 minutes, also when it starts again', async () => {
  let now = Date.UTC(2030, 0)
  const dataDir = await temporaryDirectory()
  const start = async () => clientOf((await testNode({ dataDir, clock: () => now })).node)
  const operations = [put('a', 1, 'ifNotExists')]
  const first = await start()
  const done = await first.transact(operations, 'token')
  expect((await first.ask('GET', '/api/v1/kv?limit=1')).body).toEqual({
    items: [expect.objectContaining({ key: 'a' })],
  })
  const { port } = first.node.resp
  expect(await redis(port, 'DBSIZE')).toBe(':1\r\n')
  expect(await redis(port, 'KEYS', '*')).toBe('*1\r\n$1\r\na\r\n')
  expect(await redis(port, 'SCAN', '0', 'COUNT', '1')).toBe('*2\r\n$1\r\n0\r\n*1\r\n$1\r\na\r\n')
  for (let i = 0; i < 20; i++) expect(await redis(port, 'RANDOMKEY')).toBe('$1\r\na\r\n')
  await first.node.close()
  const second = await start()
  now += tokenMs - 1
  expect((await second.transact(operations, 'token')).body).toEqual(done.body)
  now += 1
  expect((await second.transact(operations, 'token')).status).toBe(412)
})

test('clients cannot use the keys under which transactions are noted', async () => {
  const { node, ask } = clientOf((await testNode()).node)
  const key = '\0caskade\0{1}\u0003token'
  expect(await redis(node.resp.port, 'SET', key, '1')).toMatch(/^-ERR invalid key: .* reserved for transactions/)
  expect((await ask('GET', `/api/v1/kv/${encodeURIComponent(key)}`)).body.error.code).toBe('CASKADE_INVALID_KEY')
  expect(await redis(node.resp.port, 'SET', '\0caskade', '1')).toBe('+OK\r\n')
})

test('a cluster knows the tokens of its first node, from when it was alone', async () => {
  const directory = await temporaryDirectory()
  const start = async (name: string, members: string[]) => {
    const node = await startNode({
      dataDir: join(directory, name),
      machine: name,
      join: members,
      respPort: 0,
      httpPort: 0,
      peerPort: 0,
      drainMs: 500,
      requestTimeoutMs: 30_000,
      partitions: 16,
    })
    onTestFinished(() => node.close())
    return node
  }
  const first = await start('a', [])
  const tokens = Array.from({ length: 10 }, (_, i) => `token ${i}`)
  const operations = (token: string) => [put(token, 1, 'ifNotExists')]
  for (const token of tokens) expect((await clientOf(first).transact(operations(token), token)).status).toBe(200)
  const second = clientOf(await start('b', [`127.0.0.1:${first.peers!.port}`]))
  expect(first.partitions!.isClustered).toBe(true)
  for (const token of tokens) {
    expect((await second.transact(operations(token), token)).status).toBe(200)
    expect((await second.transact(operations(token), 'new')).status).toBe(412)
  }
})
