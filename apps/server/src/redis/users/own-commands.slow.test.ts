import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryKeepMs } from '@caskade/backup/internal'
import { connect } from '@caskade/client'
import { describe, expect, onTestFinished, test } from 'vitest'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, testNode as standaloneNode, temporaryDirectory } from '../../testing/test-node.js'
import { httpAs, loggedIn, withOwnSecret } from '../../testing/user-clients.js'

const runner = '%R~* +@read +info +caskade.backup +caskade.history|on'
const write = (action: string): string => `CASKADE.WRITE a ${action} 1 0  strong    `
const check = { operations: [{ type: 'check', key: 'a', condition: { ifVersion: 0 } }] }

/** ACL rules, each of which must forbid the given Redis command and HTTP route. */
const effects: [rules: string[], line: string, route?: string, body?: object][] = [
  [['-get', '-@string'], 'CASKADE.READ a strong ', 'GET kv/a'],
  [['-set', '-@string'], write('0'), 'PUT kv/a', { value: 1 }],
  [['-del', '-@keyspace'], write('delete'), 'DELETE kv/a'],
  [['-exists', '-@keyspace'], write('check'), 'POST transactions', check],
  [['-scan', '-@keyspace'], 'CASKADE.SCAN a b  9 forward keys', 'GET kv?values=false'],
  [['-scan', '-@keyspace', '-get', '-@string'], 'CASKADE.SCAN a b  9 forward values', 'GET kv'],
  [['-get', '-@string'], 'CASKADE.QUERY any', 'GET indexes/any/records'],
  [['-get', '-@string'], 'CASKADE.WATCH a 0 1'],
  [['-get', '-@string', '-caskade.history'], 'CASKADE.HISTORY READ  a 0 1 0', 'GET changes'],
  [['-get', '-@string', '-caskade.history'], 'XRANGE __changes__:a - +'],
  [['-del', '-@keyspace'], 'CASKADE.CLEAR a b'],
  [['-del', '-@keyspace', '-flushdb', '-@dangerous'], 'CASKADE.CLEAR  '],
  [['-scan', '-@keyspace', '-get', '-@string', '-@dangerous'], 'CASKADE.DUMP '],
  [['-set', '-@string', '-restore', '-@keyspace', '-@dangerous'], 'CASKADE.LOAD a 1 0 0'],
  [['-config', '-@dangerous'], 'CASKADE.BACKUP BUCKET b: {}', 'PUT buckets/b:', { kind: 'none' }],
]

describe.each(deployments)('$where', ({ testNode }) => {
  async function start(rules: string) {
    const logFile = join(await temporaryDirectory(), 'log')
    const { node } = await testNode({ ...withOwnSecret, logLevel: 'info', logFile })
    const admin = await redisClient(node)
    const set = async (more: string) => expect(await admin.last(`ACL SETUSER ada ${more}`)).toBe('+OK')
    await set(`on nopass ${rules}`)
    const client = await connect(`caskade://ada:any@127.0.0.1:${node.resp.port}`)
    onTestFinished(() => client.close())
    return { admin, set, client, logFile, ada: await loggedIn(node, 'ada'), request: httpAs(node, 'ada') }
  }

  test('a rule forbids an effect on each port, and nothing else', async () => {
    const { set, ada, request } = await start('~*')
    for (const rule of new Set(effects.flatMap(([rules]) => rules))) {
      await set(`+@all ${rule}`)
      for (const [rules, line, route, body] of effects) {
        expect((await ada.last(line)).startsWith('-NOPERM'), `${rule}: ${line}`).toBe(rules.includes(rule))
        if (route === undefined) continue
        const [method, path] = route.split(' ')
        const { status } = await request(method!, `/api/v1/${path}`, body)
        expect(status === 403, `${rule}: ${route}`).toBe(rules.includes(rule))
      }
    }
  })

  test('a command that is given by its name does its work, until a later rule takes that away', async () => {
    const { set, client } = await start('~* +caskade.write')
    const remove = () => client.write([{ type: 'delete', key: 'a' }])
    await remove()
    await set('-del')
    await expect(remove()).rejects.toThrow("run the 'del' command")
    await set('+caskade.write')
    await remove()
  })

  test('clear() of all keys is refused and logged as FLUSHDB is', async () => {
    const { admin, set, client, logFile } = await start('~* +@read +@write -@dangerous')
    await admin.last('MSET a 1 b 2')
    await expect(client.clear()).rejects.toThrow("run the 'flushdb' command")
    expect(await admin.last('DBSIZE')).toBe(':2')
    await set('+flushdb')
    await client.clear()
    await expect.poll(() => readFileSync(logFile, 'utf8')).toContain('"user":"ada","action":"caskade.clear"')
    await set('-flushdb')
    await admin.last('MSET c 1 d 2')
    await client.clear({ gte: Buffer.from('d') })
    expect(await admin.last('KEYS *')).toBe('*1 c')
  })

  test('the user of the backup runner can neither change a bucket nor shorten the history', async () => {
    const { admin, ada, request } = await start(runner)
    await admin.last(`CASKADE.HISTORY ON ${temporaryKeepMs} `)
    for (const line of [
      `HISTORY ON ${temporaryKeepMs - 1} `,
      'HISTORY ON  ',
      'BACKUP SETTINGS',
      'BACKUP REPORT 1 0',
      'DUMP ',
    ])
      expect(await ada.last(`CASKADE.${line}`), line).not.toMatch(/^-/)
    for (const line of ['BACKUP BUCKET a: {"kind":"strong","ttlSeconds":1}', 'HISTORY ON 1000 ', 'HISTORY ON  1048576'])
      expect(await ada.last(`CASKADE.${line}`), line).toMatch(/^-NOPERM/)
    for (const body of [{ keepMs: 1000 }, { bytesMax: 1 << 20 }])
      expect((await request('PUT', '/api/v1/history', body)).status).toBe(403)
    expect((await request('PUT', '/api/v1/history', { keepMs: 2 * temporaryKeepMs })).status).toBe(200)
  })
})

test('rules of Redis and Valkey without an effect are taken, and mistakes are not', async () => {
  const admin = await redisClient((await standaloneNode()).node)
  const rules = '+@all -debug +debug|sleep -client|pause -module|load +json.get -@search'
  expect(await admin.last(`ACL SETUSER ada alldbs ${rules} (alldbs -monitor)`)).toBe('+OK')
  expect(await admin.last('ACL LIST')).toContain(rules)
  for (const rule of ['-flushal', '-config|sett', '-@dangerus', '-caskade.claer'])
    expect(await admin.last(`ACL SETUSER ada ${rule}`)).toContain('Unknown command')
  for (const rule of ['db=0', 'resetdbs'])
    expect(await admin.last(`ACL SETUSER ada ${rule}`)).toContain('all databases')
})

test('the slow log shows no password', async () => {
  const admin = await redisClient((await standaloneNode()).node)
  await admin.all(
    'CONFIG SET slowlog-log-slower-than 0',
    ...['REQUIREPASS', 'masterauth', 'primaryauth', 'tls-key-file-pass', 'maxclients password'].map(
      (name) => `CONFIG SET ${name} horse`,
    ),
    'CONFIG SET timeout 0 requirepass horse maxclients 9',
    ...['AUTH horse', 'HELLO 2 AUTH ada horse', 'ACL SETUSER ada >horse', 'COMMAND GETKEYS AUTH horse'],
    ...['ACL DRYRUN ada AUTH horse', 'MULTI', 'CONFIG SET requirepass horse', 'EXEC'],
  )
  const log = await admin.last('SLOWLOG GET -1')
  expect(log).toContain('timeout 0 requirepass (redacted) maxclients 9')
  expect(log).not.toContain('horse')
})
