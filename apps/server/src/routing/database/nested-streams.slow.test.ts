import { connect } from '@caskade/client'
import { expect, onTestFinished, test } from 'vitest'
import { emptyCluster, nestedCluster } from '../../testing/nested-buckets.js'

const written = ['plain', 'a:1', 'lock:1', 'lock:cart:1', 'lock:z']
const strong = ['lock:1', 'lock:z']

/** Reads a change stream over HTTP until it has had all keys of `awaited`, and returns its keys or its error code. */
async function streamed(url: string, query: string, awaited = ['lock:z']): Promise<string[] | string> {
  const response = await fetch(`${url}/api/v1/changes?${query}`)
  if (!response.ok) return ((await response.json()) as { error: { code: string } }).error.code
  let text = ''
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk).toString()
    if (awaited.every((key) => text.includes(`"${key}"`))) break
  }
  return text.match(/(?<="key":")[^"]+/g)!
}

test('streams deliver multi-master keys unless the caller leaves them out', async () => {
  const { server, http, redis, attempt } = await nestedCluster()
  const { oldest } = (await http.ask('PUT', '/api/v1/history', '{}')).body
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  const watched = client.watch('', {}, { multiMaster: false })[Symbol.asyncIterator]()
  const first = watched.next()
  await expect.poll(() => redis.last('CLIENT LIST'), { timeout: 60_000 }).toContain('cmd=caskade.changes')
  for (const key of written) await redis.last(`SET ${key} 1`)
  const changes = [(await first).value, (await watched.next()).value]
  expect(changes.map(({ key }) => String(Buffer.from(key))).sort()).toEqual(strong)
  await watched.return!()

  for (const prefix of ['', 'l', 'lock:']) {
    for (const since of [oldest, 'snapshot'])
      expect(await streamed(http.url, `prefix=${prefix}&since=${since}&multiMaster=false`), prefix).toEqual(strong)
  }
  const expectAll = async (prefix: string, option: string, name: string) => {
    const keys = written.filter((key) => key.startsWith(prefix))
    for (const since of [oldest, 'snapshot'])
      expect(new Set(await streamed(http.url, `prefix=${prefix}&since=${since}${option}`, keys))).toEqual(new Set(keys))
    expect(new Set((await redis.last(`XREAD STREAMS ${name}:${prefix} 0`)).match(/(?<= key )\S+/g))).toEqual(
      new Set(keys),
    )
  }
  for (const prefix of ['', 'l', 'lock:']) await expectAll(prefix, '&multiMaster=true', '__all_changes__')
  for (const prefix of ['', 'l', 'lock:']) {
    await expectAll(prefix, '', '__changes__')
    expect(await redis.last(`CASKADE.WATCH ${prefix} 0 1 AUTO`)).toMatch(
      /^-WRONGBUCKET.*pass since, pass multiMaster: false/,
    )
  }
  const printed = async (flags: string) =>
    (await attempt(`watch --prefix lock: --since snapshot${flags}`)).out.match(/lock:\S+/g)
  expect(await printed(' --limit 3')).toEqual([...strong, 'lock:cart:1'])
  expect(await printed(' --limit 2 --no-multi-master')).toEqual(strong)
  for (const prefix of ['p', 'a:', 'lock:cart:']) {
    for (const option of ['', '&multiMaster=false']) await expectAll(prefix, option, '__changes__')
    expect(await redis.last(`CASKADE.HISTORY READ  ${prefix} 0  `)).toContain('needs a strong bucket')
    expect(await redis.last(`CASKADE.WATCH ${prefix} 0 1`)).toMatch(/^-WRONGBUCKET/)
  }
})

test('a stream has the keys of a bucket that was created and deleted since its cursor', async () => {
  const { http, redis } = await nestedCluster()
  const { oldest } = (await http.ask('PUT', '/api/v1/history', '{}')).body
  const live = streamed(http.url, `prefix=lock:new&since=${oldest}`, ['lock:new:1'])
  expect((await http.ask('PUT', '/api/v1/buckets/lock:new:', '{"kind":"multi-master"}')).status).toBe(200)
  await redis.last('SET lock:new:1 1')
  expect(await live).toContain('lock:new:1')
  await redis.last('DEL lock:new:1')
  const read = () => redis.last('XREAD STREAMS __changes__:lock:new 0')
  await expect.poll(read, { timeout: 60_000 }).toContain('type del key lock:new:1')
  expect((await http.ask('DELETE', '/api/v1/buckets/lock:new:')).status).toBe(200)
  expect(await read()).toContain('type del key lock:new:1')
})

test('a cluster without strong keys in database 0 streams its default bucket, and its other databases apart', async () => {
  const { http, redis } = await emptyCluster({ defaultBucket: 'multi-master' })
  const { oldest } = (await http.ask('PUT', '/api/v1/history', '{}')).body
  await redis.last('SET zero 1')
  for (const query of ['since=snapshot', `since=${oldest}`])
    expect(await streamed(http.url, query, ['zero'])).toContain('zero')
  expect(await redis.last('XREAD STREAMS __changes__: 0')).toContain('key zero')
  expect(await redis.last('CASKADE.HISTORY READ   0  ')).toContain('multi-master default bucket')
  expect(await redis.last('CASKADE.WATCH  0 1')).toMatch(/^-WRONGBUCKET/)
  await redis.all('SELECT 3', 'SET three 1')
  await expect.poll(() => redis.last('XREAD STREAMS __changes__: 0'), { timeout: 60_000 }).toContain('key three')
  expect(await redis.last('XREAD STREAMS __all_changes__: 0')).not.toContain('key zero')
})
