import { describe, expect, test } from 'vitest'
import { bucketClient } from '../../testing/bucket-client.js'
import { shortestForm } from '../../testing/command-forms.js'
import { redisClient } from '../../testing/redis-client.js'
import { deployments, testNode as standaloneNode } from '../../testing/test-node.js'
import { loggedIn, withOwnSecret } from '../../testing/user-clients.js'
import type { Command } from '../command.js'
import { CommandTable } from '../commands/command-table.js'

const commands = new CommandTable().numbered.filter(({ children, name }) => !children || name === 'command')
const withKeys = commands.filter(({ keys }) => keys !== undefined)
const inScripts = ({ flagNames }: Command) => !flagNames.includes('noscript')
const asScript = (words: string[]) => `EVAL return(redis.call(unpack(ARGV))) 0 ${words.join(' ')}`
const noKeyPermission = /^-NOPERM No permissions to access a key/

const formOf = (command: Command) => shortestForm(command, (position) => `own:${position}`)

/**
 * For each command that covers a key range: a call that a user with access to `own:*` may run, followed by calls that
 * exceed that range.
 */
const ranges: Record<string, [within: string | undefined, ...beyond: string[]]> = {
  keys: ['KEYS own:a*', 'KEYS *', 'KEYS own*', 'KEYS ow[n]:*', 'KEYS other:*'],
  scan: ['SCAN 0 MATCH own:*', 'SCAN 0', 'SCAN 0 MATCH own:* MATCH *', 'SCAN 0 TYPE match COUNT 5'],
  randomkey: [undefined, 'RANDOMKEY'],
  flushall: [undefined, 'FLUSHALL'],
  flushdb: [undefined, 'FLUSHDB'],
  'cluster|getkeysinslot': [undefined, 'CLUSTER GETKEYSINSLOT 1 1'],
  xread: [
    'XREAD STREAMS __changes__:own: __all_changes__:own: 0 0',
    'XREAD STREAMS __all_changes__: 0',
    'XREAD STREAMS __changes__:own: __changes__:o 0 0',
  ],
  xrange: ['XRANGE __changes__:own:a - +', 'XRANGE __changes__: - +', 'XRANGE __all_changes__:o - +'],
  'caskade.scan': [
    'CASKADE.SCAN own: own;  9 forward values',
    'CASKADE.SCAN own:   9 forward values',
    'CASKADE.SCAN own own;  9 forward values',
    'CASKADE.SCAN own: own;a  9 reverse keys',
  ],
  'caskade.clear': ['CASKADE.CLEAR own:x own:y', 'CASKADE.CLEAR own: ', 'CASKADE.CLEAR a own;'],
  'caskade.query': ['CASKADE.QUERY own', 'CASKADE.QUERY wide', 'CASKADE.QUERY unknown'],
  'caskade.index|check': ['CASKADE.INDEX CHECK own', 'CASKADE.INDEX CHECK wide'],
  'caskade.watch': [undefined, 'CASKADE.WATCH o 0 1'],
  'caskade.history|read': [
    'CASKADE.HISTORY READ  own: 0 1 0',
    'CASKADE.HISTORY READ  own  1 0',
    'CASKADE.HISTORY READ  own  1 0 MULTIMASTER',
  ],
  'caskade.dump': [undefined, 'CASKADE.DUMP '],
  'caskade.load': [undefined, 'CASKADE.LOAD own:a 1 0 0'],
  'caskade.loading|status': [undefined, 'CASKADE.LOADING STATUS'],
  'caskade.loading|begin': [undefined, 'CASKADE.LOADING BEGIN {} '],
  'caskade.loading|join': [undefined, 'CASKADE.LOADING JOIN 0123456789ab'],
  'caskade.loading|end': [undefined, 'CASKADE.LOADING END 0123456789ab {}'],
  'caskade.loading|discard': [undefined, 'CASKADE.LOADING DISCARD'],
}

test('every command that reads or writes without naming its keys is tested, or shows no key', () => {
  const unnamed = commands.filter(
    ({ keys, isWholeKeyspace, aclCategories }) =>
      !keys && (isWholeKeyspace || aclCategories.includes('@read') || aclCategories.includes('@write')),
  )
  expect(unnamed.map(({ fullName }) => fullName).filter((name) => !(name in ranges))).toEqual([
    'dbsize',
    'function|flush',
    'cluster|countkeysinslot',
    'caskade.index|list',
    // CASKADE.CHANGES is tested in users.slow.test.ts.
    'caskade.changes',
    'caskade.history|status',
    'caskade.diskusage',
  ])
  expect(commands.filter(({ needsPermission }) => !needsPermission).map(({ name }) => name)).toEqual([
    'quit',
    'reset',
    'auth',
    'hello',
    'caskade.hello',
  ])
})

describe.each(deployments)('$where', ({ testNode }) => {
  async function start(rules: string) {
    const { node } = await testNode(withOwnSecret)
    const admin = await redisClient(node)
    expect(await admin.last(`ACL SETUSER ada on nopass ${rules}`)).toBe('+OK')
    const ada = await loggedIn(node, 'ada')
    const atClusterPort = await loggedIn({ resp: { port: node.clusterClientPort } }, 'ada')
    return { node, admin, ada, atClusterPort }
  }

  test('each command is refused without its right: alone, at the cluster port, in MULTI and in a script', async () => {
    const { admin, ada, atClusterPort } = await start('~* &*')
    for (const command of commands.filter(({ needsPermission }) => needsPermission)) {
      const { fullName } = command
      const { words } = formOf(command)
      const refusal = `-NOPERM User ada has no permissions to run the '${fullName}' command`
      expect(await admin.last(`ACL SETUSER ada +@all -${fullName}`)).toBe('+OK')
      for (const client of [ada, atClusterPort])
        expect(await client.last(words.join(' '))).toContain(fullName === 'exec' ? refusal.slice(1) : refusal)
      if (['multi', 'exec'].includes(fullName)) continue
      const [, queued, done] = await ada.all('MULTI', words.join(' '), 'EXEC')
      expect([queued, done!.split(' ')[0]]).toEqual([refusal, '-EXECABORT'])
      if (inScripts(command)) expect(await ada.last(asScript(words))).toContain(refusal)
    }
  })

  test('each command is refused for each of its keys, and changes nothing', async () => {
    const { admin, ada, atClusterPort } = await start('~own:* +@all')
    await admin.last('SET other secret')
    for (const command of withKeys) {
      const { words: allowed, keys } = formOf(command)
      expect(await admin.last(`ACL DRYRUN ada ${allowed.join(' ')}`), command.fullName).toBe('+OK')
      expect(await ada.last(allowed.join(' ')), command.fullName).not.toContain('NOPERM')
      expect(keys.length, command.fullName).toBeGreaterThan(command.lastKey < 0 ? 1 : 0)
      for (const at of keys) {
        const words = allowed.map((word, i) => (i === at ? 'other' : word))
        const line = words.join(' ')
        for (const client of [ada, atClusterPort]) expect(await client.last(line), line).toMatch(noKeyPermission)
        expect((await ada.all('MULTI', line, 'EXEC'))[1], line).toMatch(noKeyPermission)
        if (!inScripts(command)) continue
        expect(await ada.last(asScript(words)), line).toMatch(noKeyPermission)
        expect(await ada.last('MULTI', asScript(words), 'EXEC'), line).toMatch(/^\*1 -NOPERM/)
      }
    }
    expect(await admin.all('GET other', 'TTL other')).toEqual(['secret', ':-1'])
  })

  test('a script has the rights of its own caller, by source and by SHA, with keys of one partition or of two', async () => {
    const { admin, ada } = await start('~own:* %R~shown:* +@all -del')
    const source = 'return(redis.call(ARGV[1],ARGV[2]))'
    const sha = await admin.last(`SCRIPT LOAD ${source}`)
    await admin.last('MSET {own:a}other 1 own:a 2')
    for (const start of [
      `EVAL ${source} 1 own:a`,
      `EVALSHA ${sha} 1 own:a`,
      `EVALSHA ${sha} 3 own:a own:{a} own:{b}`,
    ]) {
      expect(await admin.last(`${start} GET own:a`)).toBe('2')
      expect(await ada.last(`${start} GET {own:a}other`)).toMatch(noKeyPermission)
      expect(await ada.last(`${start} DEL own:a`)).toContain("run the 'del' command")
      expect(await ada.last(`${start} GET own:a`)).toBe('2')
    }
    expect(await admin.last(`EVAL ${source} 1 own:a GET {own:a}other`)).toBe('1')
    expect(await ada.last('EVAL return(#ARGV) 0 one two')).toBe(':2')
    expect(await ada.last('SELECT 3', 'SET own:a 3', `EVAL ${source} 1 own:a GET own:a`)).toBe('3')
    const check = 'EVAL return(redis.acl_check_cmd(unpack(ARGV))) 0'
    expect(await ada.all(`${check} GET shown:a`, `${check} SET shown:a 1`, `${check} DEL own:a`)).toEqual([
      ':1',
      '$-1',
      '$-1',
    ])
  })

  test('listings, queries and streams need a pattern that covers all their keys', async () => {
    const { admin, ada } = await start('~own:* ~oth?r* +@all')
    await admin.all('CASKADE.HISTORY ON', 'CASKADE.INDEX CREATE own own:a x', 'CASKADE.INDEX CREATE wide o x')
    await admin.last('MSET own:a {"x":1} other:a {"x":"secret"}')
    await expect.poll(() => admin.last('CASKADE.INDEX LIST'), { timeout: 30_000 }).not.toContain('"isReady":false')
    for (const [within, ...beyond] of Object.values(ranges)) {
      // Match a full error code, because the reply to a change history read begins with random bytes, the first of
      // which may be a minus sign.
      if (within !== undefined) expect(await ada.last(within), within).not.toMatch(/^-[A-Z]{3}|other|secret/)
      for (const line of beyond) expect(await ada.last(line), line).toMatch(noKeyPermission)
    }
    await admin.last('SET p secret')
    for (const from of ['a 9 forward', 'z 9 reverse'])
      expect(await ada.last(`CASKADE.SCAN own: own; ${from} values`)).toMatch(/^(?!.*secret).*own:a/)
    await admin.last('DEL p')
    await admin.last('ACL SETUSER ada resetkeys %W~*')
    for (const line of ['KEYS own:*', 'CASKADE.DUMP ', 'CASKADE.QUERY own'])
      expect(await ada.last(line)).toMatch(noKeyPermission)
    await admin.last('ACL SETUSER ada resetkeys %R~*')
    for (const line of ['FLUSHALL', 'CASKADE.CLEAR own: own;']) expect(await ada.last(line)).toMatch(noKeyPermission)
    expect(await ada.last('KEYS *')).toBe('*2 other:a own:a')
  })

  test('a transaction does nothing if a right is taken away before EXEC', async () => {
    const { admin, ada } = await start('~* +@all')
    await ada.all('MULTI', 'SET a 1', 'SET b 1')
    await admin.last('ACL SETUSER ada resetkeys ~a')
    expect(await ada.last('EXEC')).toMatch(/^-EXECABORT .*NOPERM/)
    expect(await admin.last('EXISTS a b')).toBe(':0')
  })
})

test.each(['bitcask', 'multi-master'])('the pages of a scan name no key outside of its range: %s', async (kind) => {
  const { node } = await standaloneNode(
    kind === 'bitcask' ? { store: 'bitcask' } : { ...withOwnSecret, peerPort: 0, partitions: 4 },
  )
  if (kind !== 'bitcask') expect((await bucketClient({ server: node }).create('o')).status).toBe(200)
  const admin = await redisClient(node)
  const own = Array.from({ length: 20 }, (_, i) => `own:${i}`)
  await admin.all(...own.map((key) => `SET ${key} 1`), ...Array.from({ length: 300 }, (_, i) => `SET other:${i} 1`))
  await admin.last('ACL SETUSER ada on nopass ~own:* +@read')
  const ada = await loggedIn(node, 'ada')
  const found: string[] = []
  let after = ''
  do {
    const [, last, ...rest] = (await ada.last(`CASKADE.SCAN own: own; ${after} 3 forward keys`)).split(' ')
    after = last ?? ''
    expect(after).toMatch(/^(own:|$)/)
    found.push(...rest.filter((word) => word.startsWith('own:')))
  } while (after !== '')
  expect(found.sort()).toEqual(own.sort())
})
