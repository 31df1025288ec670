import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { keyWarning } from '../../rdb/rdb-format.js'
import { nodeWithCommands } from '../../testing/caskade-process.js'
import { follow } from '../../testing/following-import.js'
import { contentOf, RandomWrites, redis8, startSource, TestLink, valkey } from '../../testing/redis-data.js'
import { deployments } from '../../testing/test-node.js'

async function following(program: string, deployment = 0, ...flags: string[]) {
  const source = await startSource({ 'stream-node-max-entries': 3 }, program)
  const node = await nodeWithCommands(deployments[deployment]!.testNode)
  const run = follow(source.url, node.url, ...flags)
  await run.waitForOutput('in sync with the source')
  const end = async () => {
    const { code, err } = await run.stop()
    expect(code, err).toBe(0)
    return err
  }
  return { ...source, node, end }
}

/**
 * Splits test lines into commands. `#` becomes a separate key for each line, so that no later line overwrites an
 * incorrect result.
 */
const commandsOf = (lines: string[]) => lines.flatMap((line, i) => line.replaceAll('#', `key${i}`).split('; '))

const commonWrites = [
  'SET # ex; SET # 2 IFEQ ex PXAT 4000000000000; SET # 3 IFEQ 2 GET KEEPTTL; SET # 4 IFEQ 2',
  'MSETEX 2 # 1 #b 2; MSETEX 2 # ex #b 4 XX EX 90000; MSETEX 1 # 5 KEEPTTL; MSETEX 2 # 6 #c 7 NX',
  'MULTI; MSETEX 2 # 1 #b 2 EXAT 4000000000 NX; INCR #; MSETEX 1 #b 3; EXEC',
  'HINCRBYFLOAT # f 1.5; HSETEX # FNX KEEPTTL FIELDS 2 ex 1 fields 2; HSETEX # FNX FIELDS 1 f 9',
  'HSETEX # FIELDS 4 a 1 b 2 c 3 1 4; HGETDEL # FIELDS 1 a; HGETEX # PXAT 1 FIELDS 1 b; HEXPIRE # 0 FIELDS 1 c',
]

const redisOnlyWrites = [
  'SET # 1 IFNE 2; SET # 2 IFDNE 0000000000000000 EX 90000; SET #b 1; DELEX #b; SET #c 1; DELEX #c IFEQ 1',
  'INCREX # BYINT 5 UBOUND 3 SATURATE EX 90000; INCREX # BYFLOAT 0.5',
  'HSETEX # FIELDS 1 a 1 FNX',
  'XADD # IDMP p 1 * a 1; XADD # IDMP p 1 MAXLEN 0 * a 1; XADD # IDMPAUTO p KEEPREF * a 2; XCFGSET # IDMP-DURATION 5',
  'XADD # ACKED MAXLEN 1 1 a 1; XIDMPRECORD # p 1 1-0; XADD # NOMKSTREAM DELREF MINID ~ 9 LIMIT 50 2 a 1',
  ...['DIFF', 'DIFF1', 'ANDOR', 'ONE'].map(
    (name) =>
      `MSET # Ada #b grace1 #c 0z!9 #e 1; BITOP ${name} #d #b # #none #c #c; BITOP ${name} # # #b #c; BITOP ${name} #e #x #y`,
  ),
  ...['ZUNIONSTORE', 'ZINTERSTORE'].map(
    (name) =>
      `ZADD # 5 a inf b 0 c; SADD #s b c d; ${name} #d 3 # #s #none AGGREGATE COUNT; ${name} # 3 # #s # AGGREGATE COUNT WEIGHTS 2 0.5 -7`,
  ),
]

/**
 * Generates commands that build a stream with two groups, then remove or release its entries with Redis 8's commands.
 */
function streamLine(random: SeededRandom): string {
  const id = () => random.pick([`${7 + random.below(6)}`, `${7 + random.below(6)}-1`])
  const [group, mode] = [() => random.pick(['g', 'h']), () => random.pick(['KEEPREF', 'DELREF', 'ACKED', 'ACKED'])]
  const ids = () => `IDS 3 ${id()} ${id()} ${id()}`
  const bound = () => random.pick([`MAXLEN ${random.below(10)}`, `MAXLEN ~ ${random.below(10)}`, `MINID ${id()}`])
  // Combine ACKED only with approximate MAXLEN (`~`). Where an exact trim with ACKED stops depends on how Redis has
  // packed the entries internally.
  const trim = () => `${bound()} ${mode()}`.replace(/MAXLEN (?=\d ACKED)/, 'MAXLEN ~ ')
  const changes = [
    () => `XTRIM # ${trim()}`,
    () => `XADD # ${trim()} 20-* a 1`,
    // Always delete one entry that exists. Otherwise XDELEX with DELREF might only remove consumer group references to
    // entries that are already deleted, and Redis does not replicate such a command.
    () => `XADD # 20-* a 1; XDELEX # ${mode()} IDS 3 ${id()} ${id()} 20-0`,
    () => `XACKDEL # ${group()} ${ids()} ${mode()}`,
    () =>
      `XNACK # ${group()} ${random.pick(['SILENT', 'FAIL'])} ${ids()}${random.pick(['', ' FORCE', ' RETRYCOUNT 5'])}`,
  ]
  return [
    ...Array.from({ length: 10 }, (_, i) => `XADD # ${7 + (i >> 1)}-${i % 2} a ${'x'.repeat(400)}`),
    ...['g', 'h'].flatMap((name) => [
      `XGROUP CREATE # ${name} ${random.pick(['0', '8', '10'])}`,
      `XREADGROUP GROUP ${name} c COUNT ${1 + random.below(8)} CLAIM 0 STREAMS # >`,
      `XACK # ${name} ${Array.from({ length: 8 }, id).join(' ')}`,
    ]),
    `XDEL # ${id()}`,
    random.pick(changes)(),
    random.pick(changes.slice(3))(),
  ].join('; ')
}

/**
 * Returns a server's content without the stream details in which an import is documented to differ: the highest deleted
 * id, and the consumer of entries released by XNACK.
 */
async function comparable(port: number): Promise<unknown> {
  const content = (await contentOf(port)) as Record<string, { type: string; value: unknown[] }>
  for (const { type, value } of Object.values(content)) {
    if (type !== 'stream') continue
    for (const group of value[4] as { consumers: string[] }[]) group.consumers = group.consumers.filter(Boolean)
    value.splice(3, 1)
  }
  return content
}

test.skipIf(!valkey.isInstalled)('the new writes of Valkey are applied', async () => {
  const { link, redis, node, end } = await following(valkey.program)
  await link.run(...commandsOf([...commonWrites, 'SET # 1; DELIFEQ # 1', 'HSETEX # NX FIELDS 1 a 1']))
  await end()
  expect(await contentOf(node.respPort)).toEqual(await contentOf(redis.port))
})

describe.skipIf(!redis8.isInstalled)('from Redis 8', () => {
  test.for([0, 1])('its new writes are applied, alone and in a cluster: %i', async (deployment) => {
    const { link, redis, node, url, end } = await following(redis8.program, deployment)
    const random = new SeededRandom(deployment)
    const streams = Array.from({ length: rounds(600, deployment === 0 ? 200 : 30) }, () => streamLine(random))
    await link.run('SELECT 2', ...commandsOf([...commonWrites, ...redisOnlyWrites, ...streams]))
    const err = await end()
    for (const text of [keyWarning.producers, keyWarning.released]) expect(err).toContain(`in database 2: ${text}`)
    expect(await comparable(node.respPort)).toEqual(await comparable(redis.port))
    expect((await node.caskade('compare', url)).out).toMatch(/ no difference\n$/)
  })

  test('old commands arrive in the form in which it sends them, and by snapshot and scan', async () => {
    const { link, redis, node, url, end } = await following(redis8.program)
    await link.tryPipeline(new RandomWrites(8).next(rounds(20_000, 3000)))
    await end()
    expect(await contentOf(node.respPort, { isExact: false })).toEqual(await contentOf(redis.port, { isExact: false }))
    for (const right of ['+psync', '-psync']) {
      await link.run(`ACL SETUSER default ${right}`)
      await new TestLink(node.respPort).run('FLUSHALL')
      expect(await node.caskade('import', '--from', url)).toMatchObject({ code: 0 })
      expect(await contentOf(node.respPort)).toEqual(await contentOf(redis.port))
    }
  })

  test('writes that cannot be kept are named', async () => {
    const { link, node, end } = await following(redis8.program, 0, '--skip')
    await link.run(
      ...commandsOf([
        'HSETEX h FIELDS 1 a 1 EX 90000; HEXPIRE h 90000 FIELDS 1 a; HPERSIST h FIELDS 1 a; ARSET r 0 a',
        'SET caskade:import:scratch:1 mine; BITOP ONE b caskade:import:scratch:1',
        'XADD s MINID ~ 1 ACKED 1 a 1; XGROUP CREATE s g 0; XNACK s g FATAL IDS 1 1 FORCE; XCLAIM s g c 0 1',
      ]),
    )
    const err = await end()
    expect(err.match(/(?<=^left out: ).*/gm)).toEqual([
      'HSETEX "h": it has fields with their own expiry, which Caskade does not support',
      'HPEXPIREAT "h": it has fields with their own expiry, which Caskade does not support',
      'ARSET "r": Caskade does not support this command',
      expect.stringMatching(/^BITOP "b".*the import needs the name/),
    ])
    expect(err).toContain('warning: the key "s": Redis does not send all')
    const content = await contentOf(node.respPort)
    expect(content['0 caskade:import:scratch:1']).toHaveProperty('value', 'mine')
    expect(content['0 s']).toHaveProperty('value.4.0.pending', [['1-0', 'c', 2 ** 52]])
  })

  test('HyperLogLogs are followed, and compared by their registers', async () => {
    const { link, node, url, end } = await following(redis8.program)
    await link.call('PFADD', 'many', ...Array.from({ length: 5000 }, (_, i) => `${i}`))
    await link.run('PFADD few a b', 'PFDEBUG TODENSE few', 'PFMERGE all few many')
    const counting = ['few', 'many', 'all'].map((key) => `PFCOUNT ${key}`)
    const counts = await link.run(...counting)
    await end()
    expect(await new TestLink(node.respPort).run(...counting)).toEqual(counts)
    expect((await node.caskade('compare', url)).code).toBe(0)
    await link.run('PFADD few c')
    expect((await node.caskade('compare', url)).out).toMatch(/^"few": its value differs\n.* 1 difference/)
  })

  test('if the snapshot has a type of a later Redis, --skip scans', async () => {
    const [{ link, redis }, { caskade }] = [await startSource({}, redis8.program), await nodeWithCommands()]
    await link.run('SET a 1', 'ARSET b 0 a')
    const snapshot = `REDIS0020\x63\x01b?\xff${'\0'.repeat(8)}`
    const later = createServer((client) => {
      const server = connect(redis.port, '127.0.0.1').on('error', () => client.destroy())
      server
        .pipe(client)
        .on('error', () => {})
        .on('close', () => server.destroy())
      client.on('data', (bytes) => {
        if (bytes.includes('PSYNC')) client.write(`+FULLRESYNC id 0\r\n$${snapshot.length}\r\n${snapshot}`, 'latin1')
        else server.write(bytes)
      })
    }).listen(0, '127.0.0.1')
    onTestFinished(() => void later.close())
    await once(later, 'listening')
    const args = ['import', '--from', `redis://127.0.0.1:${(later.address() as AddressInfo).port}`]
    expect(await caskade(...args)).toMatchObject({
      code: 1,
      err: expect.stringContaining('the value has the unknown RDB type 99'),
    })
    expect(await caskade(...args, '--skip')).toMatchObject({ code: 0, out: 'imported 1 key (1 string); 1 left out\n' })
  })
})
