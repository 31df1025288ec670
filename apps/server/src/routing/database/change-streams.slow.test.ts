import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { openStore } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { streamLines } from '../../cli/client/stream-lines.js'
import { createTestCluster, type TestClusterOptions } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { clientsOf } from '../../testing/nested-buckets.js'
import { deployments, testNode } from '../../testing/test-node.js'

interface Line {
  type: string
  key: string
  value: unknown
  version: number
  context?: string
  cursor: string
  last: boolean
}

const pollOptions = { timeout: 60_000, interval: 50 }
const json = { 'content-type': 'application/json' }
const put = (url: string, body: object) => fetch(url, { method: 'PUT', headers: json, body: JSON.stringify(body) })
const switchOn = async (url: string, settings = {}) =>
  (await (await put(`${url}/api/v1/history`, settings)).json()) as { oldest: string; error?: { code: string } }
const statusOf = async (url: string) =>
  (await (await fetch(`${url}/api/v1/history`)).json()) as { oldest: string; keptMs: number; bytes: number }

const metricOf = async (url: string, name: string) =>
  Number((await (await fetch(`${url}/metrics`)).text()).split(`\ncaskade_${name} `)[1]!.split('\n')[0])

async function redisAt(port: number): Promise<RespClient> {
  const client = await RespClient.connect(port)
  onTestFinished(() => client.close())
  return client
}

async function clusterOf(options: TestClusterOptions) {
  const cluster = await createTestCluster(options)
  onTestFinished(() => cluster.close())
  return cluster
}

async function ask(url: string, query: string, headers = {}): Promise<IncomingMessage> {
  const request = get(`${url}/api/v1/changes?${query}`, { headers, agent: false })
  onTestFinished(() => void request.destroy())
  const [response] = await once(request, 'response')
  return response.on('error', () => {})
}

/** Opens a change stream. The returned function reads the next `count` lines, or fewer if the stream ends. */
async function follow(url: string, query: string, headers = {}) {
  const lines = streamLines(await ask(url, query, headers))
  return async (count: number): Promise<string[]> => {
    const found: string[] = []
    while (found.length < count) {
      const { value, done } = await lines.next()
      if (done) break
      if (value !== '' && !value.startsWith('{"type":"progress"')) found.push(value)
    }
    return found
  }
}

const read = async (url: string, query: string, count: number): Promise<Line[]> =>
  (await (await follow(url, query))(count)).map((line) => JSON.parse(line))

async function refusal(url: string, query: string) {
  const response = await fetch(`${url}/api/v1/changes?${query}`)
  const { error } = (await response.json()) as { error: { code: string; message: string } }
  return `${response.status} ${error.code} ${error.message}`
}

describe.each(deployments)('$where', ({ testNode }) => {
  async function start() {
    const { node, url } = await testNode()
    const { oldest } = await switchOn(url)
    return { node, url, oldest, redis: await redisAt(node.resp.port) }
  }

  test('HTTP has a line for each change, or an event whose id resumes', async () => {
    const { url, redis, oldest } = await start()
    const fromNow = await follow(url, 'prefix=%7Ba%7D')
    await redis.call('MSET', '{a}1', 'x', '{a}2', Buffer.of(255))
    await redis.call('SET', 'other', 'y')
    await redis.call('DEL', '{a}1')
    const lines = await fromNow(3)
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { type: 'put', key: '{a}1', value: 'x', last: false },
      { type: 'put', key: '{a}2', value: '/w==', encoding: 'base64', last: true },
      { type: 'del', key: '{a}1', last: true },
    ])
    const [first, second] = lines.map((line) => JSON.parse(line).cursor)
    const events = await follow(url, `since=${oldest}`, { accept: 'text/event-stream', 'last-event-id': first })
    expect(await events(2)).toEqual([`id: ${second}`, `data: ${lines[1]}`])
    expect(await read(url, 'since=snapshot&prefix=%7B', 1)).toMatchObject([{ key: '{a}2', cursor: 'snapshot' }])
  })

  test('a refusal has a status and says what to do; later it is the last line', async () => {
    const { url, oldest } = await start()
    const foreign = oldest.replace(/\d{3}$/, (check) => (check === '001' ? '002' : '001'))
    expect(await refusal(url, 'since=yesterday')).toMatch(
      /^400 CASKADE_BAD_CURSOR .*pass a cursor exactly as the change/,
    )
    expect(await refusal(url, `since=${foreign}`)).toMatch(/^400 CASKADE_BAD_CURSOR .*another database.*snapshot/)
    expect(await refusal(url, 'since=1700000000000')).toMatch(new RegExp(`^410 CASKADE_TOO_OLD .*${oldest}.*snapshot`))
    expect((await switchOn(url, { keepMs: 5 })).error?.code).toBe('CASKADE_BAD_REQUEST')
    const next = await follow(url, '')
    await fetch(`${url}/api/v1/history`, { method: 'DELETE' })
    expect(await next(2)).toEqual([expect.stringMatching(/^{"type":"error".*CASKADE_HISTORY_OFF/)])
    expect(await refusal(url, '')).toMatch(/^409 CASKADE_HISTORY_OFF .*caskade history on/)
  })

  test('XREAD and XRANGE have an entry for each write of the selected database', async () => {
    const { node, redis } = await start()
    await redis.call('MSET', '{a}1', 'x', '{a}2', 'y')
    await redis.call('DEL', '{a}1')
    const idsOf = async (...args: string[]) =>
      stringsIn(await redis.call(...args)).filter((text) => /^\d+-\d+$/.test(text!)) as string[]
    const stream = '__changes__:{a}'
    const ids = await idsOf('XREAD', 'STREAMS', stream, '0')
    const [a, b, c] = ids as [string, string, string]
    expect(ids).toHaveLength(3)
    expect(stringsIn(await redis.call('XREAD', 'COUNT', '1', 'STREAMS', stream, a)).join(' ')).toMatch(
      new RegExp(`^__changes__:.a. ${b} type put key .a.2 value y version \\d+ last 1$`),
    )
    expect(await redis.call('XREAD', 'BLOCK', '10', 'STREAMS', stream, c)).toBe('*-1\r\n')
    expect(await idsOf('XRANGE', stream, '-', '+')).toEqual(ids)
    expect(await idsOf('XRANGE', stream, b, b)).toEqual([b])
    expect(await idsOf('XRANGE', stream, `(${a}`, `(${c}`)).toEqual([b])
    expect(await idsOf('XRANGE', stream, a.split('-')[0]!, c.split('-')[0]!, 'COUNT', '2')).toEqual([a, b])
    expect(await redis.call('XREAD', 'STREAMS', 'orders', '0')).toBe('*-1\r\n')
    expect(await redis.call('XREAD', 'STREAMS', stream, 'orders', '0', '0')).toMatch(
      /^-ERR one XREAD must not mix ordinary stream keys with/,
    )
    expect(await redis.call('XREAD', 'STREAMS', stream, 'x')).toMatch(/^-ERR CASKADE_BAD_CURSOR/)

    const writer = await redisAt(node.resp.port)
    for (const client of [redis, writer]) await client.call('SELECT', '3')
    await redis.call('HELLO', '3')
    let reply: string | undefined
    void redis.call('XREAD', 'BLOCK', '0', 'STREAMS', stream, '__changes__:b', '$', '$').then((text) => (reply = text))
    await vi.waitUntil(async () => (await writer.call('SET', 'b1', 'z')) && reply, pollOptions)
    expect(reply).toMatch(/^%1\r\n/)
    expect(stringsIn(reply!).join(' ')).toMatch(/^__changes__:b \S+ type put key b1 value z /)
  })

  test('the command line, the status and the metrics show it', async () => {
    const { url, redis } = await start()
    const run = (...args: string[]) => caskade([...args, '--url', url])
    await redis.call('SET', 'a', 'x\x1b')
    await redis.call('DEL', 'a')
    expect((await run('watch', '--since', '10m', '--limit', '2')).out).toMatch(
      /^\S+ {2}put {2}a {2}x\\x1b\n\S+ {2}del {2}a\n$/,
    )
    expect(await run('watch', '--since', 'soon')).toMatchObject({ code: 2, err: expect.stringContaining('10m') })
    expect((await run('history', 'on', '--keep-for', '2h')).out).toMatch(/^history is on: keeps \d+ s .* at most 2 h/)
    expect((await run('status')).out).toMatch(/history +keeps \d+ s/)
    expect(await metricOf(url, 'history_keep_seconds')).toBe(7200)
    expect((await run('history', 'off')).out).toBe('history is off\n')
    expect(await run('watch')).toMatchObject({ code: 1, err: expect.stringContaining('caskade history on') })
  })
})

test('U+2028 and U+2029 are escaped in streams, and caskade watch prints them', async () => {
  const { url } = await clusterOf({ nodes: 1 })
  const { oldest } = await switchOn(url)
  const changes = [
    { key: 'a\u2028b', value: 'é\u2029\u2028' },
    { key: 'c', value: { 'd\u2029': '\\\u2028‧' } },
  ]
  for (const { key, value } of changes) await put(`${url}/api/v1/kv/${encodeURIComponent(key)}`, { value })
  const lines = await (await follow(url, `since=${oldest}`))(2)
  expect(lines.map((line) => JSON.parse(line))).toMatchObject(changes)
  const events = await (await follow(url, `since=${oldest}`, { accept: 'text/event-stream' }))(4)
  expect([...lines, ...events].join()).not.toMatch(/[\u2028\u2029]/)
  const { out } = await caskade(['watch', '--since', oldest, '--limit', '2', '--output', 'ndjson', '--url', url])
  expect(JSON.parse(`[${out.trimEnd().split('\n')}]`)).toMatchObject(changes)
})

test('caskade watch goes on without a gap after its node has restarted', async () => {
  const cluster = await clusterOf({ nodes: 1 })
  const { oldest } = await switchOn(cluster.url)
  const watching = caskade(['watch', '--since', oldest, '--limit', '2', '--url', cluster.url])
  await put(`${cluster.url}/api/v1/kv/a`, { value: 1 })
  await vi.waitUntil(async () => (await metricOf(cluster.url, 'history_readers')) === 1, pollOptions)
  await cluster.restart(1)
  await (await redisAt(cluster.port)).call('SET', 'b', '2')
  expect((await watching).out).toMatch(/^\S+ {2}put {2}a .*\n\S+ {2}put {2}b {2}2\n$/)
})

test('Bitcask refuses, and a shorter prefix can leave a multi-master bucket out', async () => {
  const bitcask = await testNode({ store: 'bitcask' })
  expect(await caskade(['history', 'on', '--url', bitcask.url])).toMatchObject({
    code: 1,
    err: expect.stringMatching(/bitcask.*convert.*CASKADE_WRONG_STORE/),
  })
  const { url, port } = await clusterOf({ nodes: 3 })
  await put(`${url}/api/v1/buckets/cart:`, { kind: 'multi-master' })
  const { oldest } = await switchOn(url)
  const redis = await redisAt(port)
  await redis.call('SET', 'cart:1', 'x')
  await redis.call('SET', 'cat', 'y')
  expect(await read(url, `prefix=cart:&since=${oldest}`, 1)).toMatchObject([{ key: 'cart:1' }])
  expect(await redis.call('CASKADE.HISTORY', 'READ', oldest, 'cart:', '0', '', '')).toMatch(
    /CASKADE_WRONG_BUCKET_KIND .*change stream/,
  )
  const released = await redis.call('CASKADE.HISTORY', 'READ', oldest, '', '', '', '')
  expect([released.includes('cat'), released.includes('cart:1')]).toEqual([true, false])
  for (const since of [oldest, 'snapshot'])
    expect(await read(url, `prefix=ca&multiMaster=false&since=${since}`, 1)).toMatchObject([{ key: 'cat' }])
})

describe('multi-master keys', () => {
  async function start(options: TestClusterOptions = {}, settings: object = {}) {
    const cluster = await clusterOf({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 }, ...options })
    const clients = await clientsOf(cluster.node(1).server)
    expect((await clients.http.create('cart:', { rule: 'siblings', ...settings })).status).toBe(200)
    return { cluster, url: cluster.url, ...clients, ...(await switchOn(cluster.url)) }
  }

  /** Reads a stream up to the first change that satisfies `isWanted`, and returns that change. */
  async function first(url: string, query: string, isWanted: (line: Line) => boolean): Promise<Line> {
    for (const next = await follow(url, query); ;) {
      const line: Line = JSON.parse((await next(1))[0]!)
      if (isWanted(line)) return line
    }
  }

  const hasSiblings = (line: Line) => 'siblings' in line

  test('an event is what a read returns, its context works in a write, and its cursor at any node', async () => {
    const { cluster, url, http, oldest } = await start()
    await http.put('cart:ada', '{"value": {\n"tea": 1}, "ttlSeconds": 3600}')
    await http.put('cart:ada', 'bytes', { 'content-type': 'application/octet-stream' })
    const record = (await http.get('cart:ada')).body
    expect(record.siblings).toMatchObject([
      { encoding: 'base64' },
      { value: { tea: 1 }, expiresAt: expect.any(Number) },
    ])
    const { cursor, ...change } = await first(url, `prefix=cart:&since=${oldest}`, hasSiblings)
    expect(change).toEqual({ type: 'put', ...record, last: expect.any(Boolean) })
    expect(await first(url, 'prefix=cart:&since=snapshot', hasSiblings)).toEqual({
      ...change,
      cursor: 'snapshot',
      last: false,
    })
    await http.set('cart:ada', 'merged', change.context)
    const merged = await first(cluster.node(2).url, `prefix=cart:&since=${cursor}`, ({ value }) => value === 'merged')
    expect(merged).toMatchObject((await http.get('cart:ada')).body)
    expect(merged).not.toHaveProperty('siblings')
    await http.del('cart:ada')
    const events = await follow(cluster.node(3).url, 'prefix=cart:', {
      accept: 'text/event-stream',
      'last-event-id': merged.cursor,
    })
    await expect
      .poll(async () => (await events(2))[1], pollOptions)
      .toMatch(/^data: {"type":"del","key":"cart:ada","version":\d+,"context":"[\w-]*","cursor":/)
  })

  test('XREAD, XRANGE and caskade watch show siblings, also in wider streams', async () => {
    const { url, http, redis, attempt, oldest } = await start()
    await http.put('cart:ada', '{"value": "tea", "ttlSeconds": 3600}')
    await http.set('cart:ada', 'milk')
    const { cursor, context, version } = await first(url, `since=${oldest}&multiMaster=true`, hasSiblings)
    await http.set('cat', 'strong')
    const entry = new RegExp(
      `type put key cart:ada value milk version ${version} context ${context} siblings 2 value:0 milk value:1 tea expiresAt:1 \\d+ last`,
    )
    for (const name of ['__changes__:cart:', '__changes__:', '__all_changes__:', '__all_changes__:cart:a']) {
      expect(await redis.last(`XREAD STREAMS ${name} 0`)).toMatch(entry)
      expect(await redis.last(`XRANGE ${name} ${cursor} ${cursor}`)).toMatch(entry)
    }
    expect(await redis.last('XREAD STREAMS __all_changes__: 0')).toMatch(/key cat value strong version \d+ last/)

    const siblings = `snapshot  put  cart:ada  2 siblings, to replace with --context ${context}\n  milk\n  tea\n`
    expect(await attempt('watch --prefix cart: --since snapshot --limit 1')).toEqual({
      code: 0,
      out: siblings,
      err: '',
    })
    expect(await attempt('watch --multi-master --since snapshot --limit 2')).toEqual({
      code: 0,
      out: `snapshot  put  cat  strong\n${siblings}`,
      err: '',
    })
    expect(await attempt(`watch --since ${oldest} --limit 1`)).toEqual({
      code: 0,
      // The key's first state may have been replaced before it was published.
      out: expect.stringMatching(/put {2}cart:ada {2}(tea|2 siblings.*\n {2}milk\n {2}tea)\n$/),
      err: '',
    })
    expect((await attempt(`watch --prefix cat --since ${oldest} --limit 1`)).err).toBe('')
  })

  test('imported siblings that together exceed the limit of a write arrive in one event', async () => {
    const { cluster, attempt, oldest } = await start()
    const siblings = Array.from({ length: 80 }, (_, i) => ({ value: `${i}`.padEnd(200_000) }))
    const load = () => attempt('import -', `${JSON.stringify({ key: 'cart:big', ...siblings[0], siblings })}\n`)
    let result = await load()
    // Heartbeats can wait behind so large a record. If the minter then seems dead, the command asks to be run again.
    while (result.err.includes('CASKADE_UNCERTAIN')) result = await load()
    expect(result.code, result.err).toBe(0)
    for (const { url } of cluster.nodes) {
      const valuesOf = (line: Line) => (line as { siblings?: Line[] }).siblings?.map(({ value }) => Number(value)) ?? []
      const event = await first(url, `prefix=cart:&since=${oldest}`, (line) => valuesOf(line).length === 80)
      expect(valuesOf(event).sort((a, b) => a - b)).toEqual([...siblings.keys()])
    }
  })

  test('a snapshot reads a majority, although the bucket reads one replica', async () => {
    const { cluster, http } = await start({}, { r: 1, w: 3 })
    await http.set('cart:1', 'tea')
    const scans = vi.spyOn(cluster.node(1).server.clusterParts!.bucketPages, 'next')
    expect(await read(cluster.url, 'prefix=cart:&since=snapshot', 1)).toMatchObject([{ key: 'cart:1' }])
    expect(scans.mock.calls[0]![1].atMajority).toBe(true)
  })

  test('the status and the metric show the write of an isolated node until it is published', async () => {
    const { cluster, url, http, run, oldest } = await start()
    expect(await run('history status')).toMatch(/\nmulti-master {3}all changes are published\n$/)
    cluster.partition(1)
    expect((await http.put('cart:1?consistency=one', '{"value": "alone"}')).status).toBe(200)
    await vi.waitUntil(async () => (await metricOf(url, 'history_unpublished_seconds')) > 0, pollOptions)
    expect((await caskade(['status', '--url', url])).out).toMatch(
      /multi-master keys of this node: the oldest unpublished change is \d+ m?s old/,
    )
    expect(await run('history status')).toMatch(/change is \d+ m?s old, not counting 2 unreachable nodes\n$/)
    cluster.heal()
    expect(await read(cluster.node(2).url, `prefix=cart:&since=${oldest}`, 1)).toMatchObject([{ value: 'alone' }])
    await expect
      .poll(() => statusOf(url), pollOptions)
      .toMatchObject({ multiMaster: { unpublishedMs: 0, unreachableNodes: 0 } })
    expect(await metricOf(url, 'history_unpublished_seconds')).toBe(0)
    const published = await Promise.all(cluster.nodes.map((node) => metricOf(node.url, 'history_published_total')))
    expect(Math.max(...published)).toBeGreaterThan(0)
  })

  test('a snapshot and a reset of one bucket do not depend on another bucket, at any port', async () => {
    const { cluster, url, http, redis, attempt, oldest } = await start()
    expect((await http.create('pair:', { n: 2, r: 1, w: 1 })).status).toBe(200)
    await cluster.kill(3)
    for (let i = 0; i < 8; i++) await http.set(`pair:{${i}}`, 'unpublished')
    const { node } = cluster.node(1).server.partitions!
    // biome-ignore lint/complexity/useLiteralKeys: the field is protected, and this stands in for a lost disk
    node['core']!.node!.local.marks!.reset([node.topology!.buckets[1]!.number])
    await http.set('cart:1', 'tea')
    expect(await first(url, `prefix=pair:&since=${oldest}`, ({ type }) => type === 'reset')).toEqual({
      type: 'reset',
      cursor: expect.any(String),
      last: true,
    })
    await http.set('cart:2', 'milk')
    expect(
      await first(url, `prefix=cart:&since=${oldest}`, ({ type, key }) => type !== 'put' || key === 'cart:2'),
    ).toMatchObject({ key: 'cart:2' })
    expect(await redis.last('XREAD STREAMS __changes__:pair: 0')).toContain('type reset')
    expect(await redis.last('XREAD STREAMS __changes__:cart: 0')).not.toContain('reset')

    expect(await read(url, 'prefix=cart:1&since=snapshot', 1)).toMatchObject([{ value: 'tea' }])
    expect((await attempt('watch --prefix cart:1 --since snapshot --limit 1')).out).toBe('snapshot  put  cart:1  tea\n')
    await expect.poll(() => redis.last('CASKADE.HISTORY STATUS cart:'), pollOptions).toContain('"unpublishedMs":0,')
    expect(await redis.last('CASKADE.HISTORY STATUS')).not.toContain('"unpublishedMs":0,')
  })
})

test('a cursor of a directory stays valid while that becomes a cluster and loses a node', async () => {
  const cluster = await clusterOf({ nodes: 1 })
  const { dataDir } = cluster.node(1).server.config
  await cluster.stop(1)
  const store = await openStore(dataDir)
  await store.catalog!.history.set({})
  for (let i = 0; i < 50; i++) store.putSync(Buffer.from(`key${i}`), Buffer.from('directory'))
  const { oldest } = (await store.catalog!.history.status()) as { oldest: string }
  await store.close()
  await cluster.restart(1)
  const before = await read(cluster.url, `since=${oldest}`, 50)
  const redis = await redisAt(cluster.port)
  const live = await follow(cluster.url, `since=${oldest}`)
  let count = 50
  let isGrowing = true
  const writing = (async () => {
    // Each key is retried until its write is acknowledged, so some keys may appear twice in the stream.
    while (isGrowing) if ((await redis.call('SET', `key${count}`, 'later')) === '+OK\r\n') count++
  })()
  await cluster.add()
  await cluster.add()
  await cluster.ready()
  await cluster.kill(2)
  await cluster.ready()
  isGrowing = false
  await writing
  // Advance the clock so that the write of the key `end` comes last in the change stream. Otherwise it might not:
  // writes to different partitions in one millisecond are unordered, and a new leader's timestamps may be ahead of the
  // clock.
  cluster.advance(10_000)
  expect(await redis.call('SET', 'end', 'end')).toBe('+OK\r\n')

  const untilEnd = async (next: Awaited<ReturnType<typeof follow>>) => {
    const lines: Line[] = []
    while (lines.at(-1)?.key !== 'end')
      lines.push(JSON.parse((await next(1))[0] ?? expect.fail(JSON.stringify(lines.at(-1)))))
    return lines
  }
  const all = await untilEnd(live)
  expect(all.slice(0, 50)).toEqual(before)
  expect(new Set(all.map(({ key }) => key)).size).toBe(count + 1)
  expect(await untilEnd(await follow(cluster.node(3).url, `since=${before[20]!.cursor}`))).toEqual(all.slice(21))
})

test('a cluster removes what is older than keepMs at every node', async () => {
  const cluster = await clusterOf({ nodes: 3 })
  const { oldest } = await switchOn(cluster.url, { keepMs: 3_600_000 })
  const redis = await redisAt(cluster.port)
  await redis.call('SET', 'old', 'x')
  cluster.advance(7_200_000)
  await redis.call('SET', 'new', 'y')
  for (const { url } of cluster.nodes) {
    await vi.waitUntil(async () => (await statusOf(url)).oldest !== oldest, pollOptions)
    expect(await refusal(url, `since=${oldest}`)).toMatch(/^410/)
    expect(await read(url, `since=${(await statusOf(url)).oldest}`, 1)).toMatchObject([{ key: 'new' }])
  }
})

test('a reader that has stalled holds one page, keeps no history, and does not delay the stop', async () => {
  const { node, url } = await testNode({ drainMs: 600_000 })
  const { oldest } = await switchOn(url, { bytesMax: 48 << 20 })
  ;(await ask(url, `since=${oldest}`)).pause()
  const redis = await redisAt(node.resp.port)
  const value = crypto.getRandomValues(new Uint8Array(1 << 16))
  for (let i = 0; i < 1500; i++) await redis.call('SET', 'key', value)
  await vi.waitUntil(async () => (await statusOf(url)).oldest !== oldest, pollOptions)
  const held = await metricOf(url, 'http_answer_bytes')
  expect(held).toBeGreaterThan(0)
  expect(held).toBeLessThan(1 << 20)
  await node.close()
})

test('another client is answered many times while 1,000 readers catch up, and all get every change', async () => {
  const { node, url } = await testNode()
  const { oldest } = await switchOn(url)
  const redis = await redisAt(node.resp.port)
  const count = rounds(1000, 100)
  for (let i = 0; i < count; i++) await redis.call('SET', `key${i}`, 'x')
  const readers = await Promise.all(Array.from({ length: 1000 }, () => follow(url, `since=${oldest}&prefix=new`)))
  await redis.call('MSET', ...Array.from({ length: count }, (_, i) => [`new${i}`, 'x']).flat())
  let [done, answered] = [0, 0]
  const all = Promise.all(readers.map((next) => next(count).finally(() => done++)))
  for (; done < readers.length; answered++) await redis.call('GET', 'key0')
  expect(new Set((await all).map((lines) => `${lines.length} ${lines.at(-1)}`)).size).toBe(1)
  // The server delivers about 1,000 changes per event loop turn, so serving 1,000 readers takes about `count` turns. A
  // GET takes two or three turns here, so this bound leaves a margin.
  expect(answered).toBeGreaterThan(count / 10)
})
