import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { caskade } from '../../testing/caskade-process.js'
import { contentOf, emptyCluster, fill, linesOf, nestedCluster } from '../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { CliError, exitCode } from '../exit-code.js'
import { ExportPages } from './export-pages.js'

/** Returns the keys of database 0 in an export, once for each record. */
const keysIn = (text: string): string[] =>
  text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line))
    .filter(({ key, more }) => key !== undefined && !more && !key.startsWith('\0caskade'))
    .map(({ key }) => key)
    .sort()

test('an export has each key of nested buckets once, also after interruptions', async () => {
  const from = await nestedCluster({ partitions: 32 })
  const keys = await fill(from, 1100)
  const complete = await from.run('export')
  expect(keysIn(complete)).toEqual(keys)
  expect(complete.match(/\\u0000caskade/g)).toHaveLength(4)
  for (const prefix of ['1', 'a', 'l', 'lock:', 'lock:cart:'])
    expect(keysIn(await from.run(`export --prefix ${prefix}`)), prefix).toEqual(
      keys.filter((key) => key.startsWith(prefix)),
    )
  expect(new Set(keysIn(await from.run('export --prefix l --limit 2500'))).size).toBe(2500)

  const file = join(await temporaryDirectory(), 'out')
  const pages = ExportPages.prototype.from
  const stoppedIn = new Set<string | undefined>()
  using _ = vi.spyOn(ExportPages.prototype, 'from').mockImplementation(async function* (this: ExportPages, start) {
    let count = 0
    for await (const page of pages.call(this, start)) {
      const bucket = page.next?.bucket?.prefix
      yield page
      if (page.body.length === 0 || ++count < 2 || stoppedIn.has(bucket)) continue
      stoppedIn.add(bucket)
      throw new CliError(exitCode.failed, 'stopped')
    }
    return undefined
  })
  for (let attempt = 1; (await from.attempt(`export ${file}`)).code !== 0; attempt++)
    expect(stoppedIn.size).toBe(attempt)
  expect([...stoppedIn]).toEqual(expect.arrayContaining(['', 'a:', 'lock:cart:']))
  expect((await readFile(file, 'utf8')) === complete).toBe(true)
})

test('slots divide a listing of nested buckets, with or without the nested keys', async () => {
  const from = await nestedCluster({ nodes: 3 })
  const keys = await fill(from, 10)
  const listed = async (query: string) => {
    const parts = ['0-4095', '4096-16383'].map((slots) => from.http.keys(`${query}limit=7&slots=${slots}`))
    return (await Promise.all(parts)).flat().sort()
  }
  expect(await listed('')).toEqual(keys)
  expect(await listed('prefix=l&')).toEqual(keys.filter((key) => key.startsWith('l')))
  expect(await listed('nested=true&databases=true&')).toHaveLength(keys.length + 4)
  expect(await listed('nested=false&databases=true&')).toEqual(keys.filter((key) => !/^(a|lock):/.test(key)))
  expect(await listed('prefix=a:&databases=true&')).toEqual(keys.filter((key) => key.startsWith('a:')))
  for (const [query, message] of [
    ['prefix=lock:&slots=0-5', '"prefix" to a key prefix inside one'],
    ['slots=0-5&databases=true', 'a release after 0.4.0'],
    ['nested=false', 'requires "slots"'],
  ])
    expect((await from.http.ask('GET', `/api/v1/kv?${query}`)).body.error.message).toContain(message)
})

test('each format carries nested buckets to another cluster, and collections need a strong bucket there', async () => {
  const [from, to, whole] = [
    await nestedCluster(),
    await nestedCluster(),
    await emptyCluster({ defaultBucket: 'multi-master' }),
  ]
  const keys = await fill(from, 10)
  const expected = await contentOf(from, keys)
  const directory = await temporaryDirectory()
  for (const format of ['ndjson', 'json', 'rdb']) {
    const file = join(directory, format)
    await from.run(`export ${file} --format ${format}`)
    await to.redis.last('FLUSHALL')
    await to.run(`import ${file}`)
    expect(await contentOf(to, keys), format).toEqual(expected)
  }
  for (const format of ['ndjson', 'rdb']) {
    const { code, err } = await whole.attempt(`import ${join(directory, format)} --records-only --no-siblings`)
    expect([code, err]).toEqual([1, expect.stringMatching(/multi-master default bucket: .*--kind strong/)])
  }
  await from.redis.last('DEL lock:queue')
  await to.redis.last('FLUSHALL')
  await to.run('import - --format csv', await from.run('export --format csv --prefix l --records-only'))
  expect(keysIn(await to.run('export'))).toEqual(keys.filter((key) => key.startsWith('l') && key !== 'lock:queue'))

  const follow = await whole.attempt(`import --from redis://127.0.0.1:${from.server.resp.port} --follow`)
  expect(follow.err).toContain('needs an empty node')
  await whole.redis.last('FLUSHALL')
  expect((await whole.attempt(`import --from redis://127.0.0.1:${from.server.resp.port} --follow`)).err).toContain(
    'import without --follow',
  )

  await from.server.halt()
  const { out } = await caskade(['export', '--data-dir', from.server.config.dataDir])
  expect(keysIn(out)).toEqual(keys.filter((key) => !/^lock:(?!cart:)/.test(key)))
})

test('a change of a bucket moves the keys, in each direction', async () => {
  const clients = await nestedCluster()
  const keys = await fill(clients, 5)
  const { buckets: _, ...expected } = await contentOf(clients, keys)
  for (const change of [
    'bucket del --default',
    'bucket put --default --kind multi-master --rule siblings',
    'bucket put z --kind strong',
    'bucket del z',
    'bucket put lock:z --kind multi-master',
    'bucket del lock:z',
    'bucket put z --kind multi-master',
    'bucket del a:',
  ]) {
    await clients.run(`${change} --wait`)
    expect(await contentOf(clients, keys), change).toMatchObject(expected)
  }
})

test.for([
  {
    change: 'bucket del lock:cart:',
    key: 'lock:cart:1',
    record: { value: 1, siblings: [{ value: 1 }, { value: 2 }] },
    message: /"lock:cart:1" has 2 siblings/,
  },
  {
    change: 'bucket del lock:',
    key: 'lock:1',
    record: { type: 'set', members: ['a'] },
    message: /"lock:1" is a hash, list, set/,
  },
])('"$change" names the record that the other kind cannot hold', async ({ change, key, record, message }) => {
  const clients = await nestedCluster()
  await clients.run('import -', linesOf([{ key, ...record }]))
  const { code, err } = await clients.attempt(change)
  expect([code, err]).toEqual([1, expect.stringMatching(message)])
})

test('a dry run names the collections that need a strong bucket, and the import of an RDB file then writes nothing', async () => {
  const [from, to] = [await emptyCluster(), await nestedCluster()]
  await from.redis.all('SET text 1', 'HSET user:1 a b', 'RPUSH lock:queue a', 'SELECT 3', 'SADD other a', 'SELECT 0')
  const directory = await temporaryDirectory()
  const files = ['all.ndjson', 'all.rdb'].map((name) => join(directory, name))
  for (const file of files) await from.run(`export ${file} --records-only`)
  const server = `--from redis://127.0.0.1:${from.server.resp.port}`
  for (const source of [...files, server]) {
    const { code, err } = await to.attempt(`import ${source} --dry-run`)
    expect([code, err.match(/a \w+ needs a strong bucket.*?:/g)], source).toEqual([
      1,
      ['a hash needs a strong bucket, but the key is in the multi-master default bucket:'],
    ])
  }
  expect((await to.attempt(`import ${files[1]}`)).err).toContain('user:1')
  expect(await to.redis.last('DBSIZE')).toBe(':0')
})
