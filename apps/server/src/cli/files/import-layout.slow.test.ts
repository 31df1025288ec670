import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test, vi } from 'vitest'
import { type Clients, linesOf, nodeOn } from '../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { ImportLayout } from './import-layout.js'

const fixture = (name: string) =>
  fileURLToPath(new URL(`../../../../../test/fixtures/exports/${name}`, import.meta.url))
const newNode = async (config: Parameters<typeof nodeOn>[1] = {}) => nodeOn(await temporaryDirectory(), config)
const headerIn = async ({ run }: Clients) => JSON.parse((await run('export')).split('\n')[0] || '{}')
const lastingLines = (text: string) =>
  text
    .split('\n')
    .filter((line) => !line.includes('"gone"'))
    .sort()
const recordsIn = async ({ run }: Clients) => lastingLines(await run('export --records-only'))
const header = (buckets: object[], indexes: object[] = []) => ({ caskadeExport: 1, prefix: '', buckets, indexes })
const sessions = { prefix: 'session:', kind: 'multi-master', n: 3, r: 2, w: 2, rule: 'lww', ttlSeconds: 3600 }
const byTown = { name: 'by-town', prefix: 'user:', paths: ['town'] }

// The fixtures are exports of one database. Its key "gone" has expired since, and "session:old" predates the bucket's TTL.
const fixtureRecords = lastingLines(readFileSync(fixture('0.6.0.ndjson'), 'utf8'))

test.for(['v1.ndjson', 'v1.json', 'v1.csv', 'v1.rdb'])('%s gives a new node all buckets and indexes', async (name) => {
  const node = await newNode()
  for (const _ of ['first', 'again']) {
    await node.run(`import ${fixture(name)} --dry-run`)
    await node.run(`import ${fixture(name)}`)
    expect(await headerIn(node)).toEqual(JSON.parse(readFileSync(fixture('v1.csv.header.json'), 'utf8')))
    expect(await recordsIn(node)).toEqual(fixtureRecords)
    expect(await node.run('query by-town Ely -o ndjson')).toContain('user:1')
    // The bucket now has its expiry, which it would give to the record without one.
    expect((await node.attempt(`import ${fixture(name)}`)).err).toContain('bucket "session:" would give it one')
    await node.redis.last('FLUSHALL')
    await node.run('bucket del session:')
  }
})

test.for(['0.6.0.ndjson', '0.6.0.csv'])(
  '%s is imported, but its siblings only into their kind of bucket',
  async (name) => {
    const node = await newNode({ defaultBucket: 'multi-master' })
    const { code, err } = await node.attempt(`import ${fixture(name)}`)
    expect([code, err]).toEqual([1, expect.stringMatching(/line \d, column 1: the record has siblings.*--no-siblings/)])
    await node.run(`import ${fixture(name)} --no-siblings`)
    expect(await recordsIn(node)).toEqual(fixtureRecords.map((line) => line.replace(/, "siblings".*/, '}')))
    await node.run('del cart:ada')
    await node.run('bucket put cart: --kind multi-master --rule siblings')
    await node.run(`import ${fixture(name)}`)
    expect(await recordsIn(node)).toEqual(fixtureRecords)
  },
)

test('a node refuses siblings that its bucket would drop, as from the import of an earlier release', async () => {
  const { http } = await newNode({ defaultBucket: 'multi-master' })
  const operations = [{ key: 'a', value: 1, siblings: [{ value: 1 }, { value: 2 }] }]
  const { body } = await http.ask('POST', '/api/v1/kv/batch/write', JSON.stringify({ operations }))
  expect([body.error.code, (await http.get('a')).status]).toEqual(['CASKADE_WRONG_BUCKET_KIND', 404])
})

test('a bucket or an index that differs is refused before anything is created', async () => {
  const node = await newNode({ defaultBucket: 'multi-master' })
  await node.run('bucket put cart: --kind multi-master --rule siblings')
  await node.run('bucket put user: --kind strong')
  await node.run('index put by-town zip --prefix user:')
  const before = await node.run('export')
  const all = { prefix: '', kind: 'multi-master' }
  const cart = { prefix: 'cart:', kind: 'multi-master', rule: 'siblings' }
  const cases: [object, string][] = [
    [header([sessions]), 'default bucket has the kind multi-master, but in the export these keys have strong'],
    [header([all, sessions, { ...cart, kind: 'strong', rule: undefined }]), 'bucket "cart:" has the kind multi-master'],
    [header([all, sessions, { ...cart, rule: 'lww' }]), 'has the rule siblings, but in the export these keys have lww'],
    [header([all, sessions, { ...cart, siblingsMax: 3 }]), 'has the siblingsMax 16'],
    [header([all, sessions, { ...cart, ttlSeconds: 3 }]), 'has the ttlSeconds 0'],
    [header([all, sessions], [byTown]), 'index by-town has another prefix or other paths'],
    [header([{ prefix: 1 }]), 'line 1, column 1: bucket 1 of the header'],
  ]
  for (const [first, message] of cases)
    for (const flags of ['', ' --dry-run', ' --skip-bad-lines']) {
      const { code, err } = await node.attempt(`import -${flags}`, linesOf([first, { key: 'a', value: 1 }]))
      expect([code, err, err]).toEqual([1, expect.stringContaining(message), expect.stringContaining('--records-only')])
    }
  expect(await node.run('export')).toBe(before)

  // A bucket that the export lacks matters only for its own keys.
  const lines = linesOf([header([all]), ...['a', 'user:1', 'z'].map((key) => ({ key, value: 1 }))])
  expect((await node.attempt('import - --skip-bad-lines', lines)).err).toMatch(
    /^[^\n]*line 3.*"user:" has the kind strong.*\n$/,
  )
  expect(await node.redis.last('MGET a z')).toBe('*2 1 1')
  await node.run('import - --records-only', linesOf([cases[0]![0], { key: 'user:1', value: 1 }]))
  expect(await headerIn(node)).toEqual(JSON.parse(before))
})

test('a bucket is lowered to the replication factor, and follows --key-prefix', async () => {
  const node = await newNode({ replicas: 1 })
  const { code, err } = await node.attempt('import - --key-prefix x:', linesOf([header([sessions], [byTown])]))
  expect([code, err]).toEqual([0, expect.stringContaining('bucket "x:session:" gets n=1')])
  expect(await headerIn(node)).toEqual(
    header([{ ...sessions, prefix: 'x:session:', n: 1, r: 1, w: 1 }], [{ ...byTown, prefix: 'x:user:' }]),
  )
})

test.for([true, false])(
  'an import that fails, killed: %s, continues without giving records an expiry',
  async (isKilled) => {
    const [node, directory] = [await newNode(), await temporaryDirectory()]
    const file = join(directory, 'in.ndjson')
    const lines = linesOf([header([sessions], [byTown]), { key: 'session:old', value: 1 }])
    writeFileSync(file, `${lines}oops\n`)
    using abandon = vi.spyOn(ImportLayout.prototype, 'abandon')
    if (isKilled) abandon.mockResolvedValueOnce()
    expect((await node.attempt(`import ${file}`)).code).toBe(1)
    expect(await headerIn(node)).toEqual(header([{ ...sessions, ttlSeconds: isKilled ? undefined : 3600 }]))
    writeFileSync(file, lines)
    await node.run(`import ${file}`)
    expect(await node.run('export')).toBe(`${lines.split('\n')[0]}\n{"key": "session:old", "value": 1}\n`)
    expect(readdirSync(directory)).toEqual(['in.ndjson'])
  },
)

test('CSV has its header in a second file, which a later export without one removes', async () => {
  const [node, file] = [await newNode(), join(await temporaryDirectory(), 'out.csv')]
  await node.run('index put by-town town --prefix user:')
  expect(await node.attempt('export --format csv')).toMatchObject({ code: 1, out: '' })
  expect((await node.attempt(`export ${file}`)).err).toContain(`${file}.header.json`)
  expect(JSON.parse(readFileSync(`${file}.header.json`, 'utf8'))).toEqual(header([], [byTown]))
  await node.run(`export ${file} --records-only`)
  expect(existsSync(`${file}.header.json`)).toBe(false)
  expect(await node.run('export --limit 1')).toBe('')

  const bitcask = await newNode({ store: 'bitcask' })
  const { err } = await bitcask.attempt('import -', linesOf([header([], [byTown]), { key: 'a', value: 1 }]))
  expect([err, await bitcask.run('export')]).toEqual([expect.stringMatching(/has indexes, but .*--records-only/), ''])
})

test('an export is refused if its user may not see the indexes', async () => {
  const node = await newNode()
  await node.redis.last('ACL SETUSER reader on >password-of-a-test ~* +@all -caskade.index')
  const login = '--user reader --password password-of-a-test'
  expect(await node.attempt(`export ${login}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining('--records-only'),
  })
  await node.run(`export ${login} --records-only`)
})
