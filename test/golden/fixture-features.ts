// What fixtures have since release 62fa0fa2: collections and a user, and with an LSM store also history and indexes.
// Since e2f16eff: HyperLogLogs, eviction settings and active times of consumers.
import assert from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { RespClient } from '@caskade/loadgen/testing'
import type { StreamedChange } from '../support/change-stream.js'
import type { StoredRecord } from '../support/stored-records.js'
import { type Fixture, hasHistory, hasProtocol7Features } from './fixture-nodes.js'

/** `past.json` of an archive with history. */
export interface FixturePast {
  /** From before the first of `changes`, and from after the last. */
  readonly firstCursor: string
  readonly lastCursor: string
  readonly changes: StreamedChange[]
  /** At the newest moment of the backup targets. */
  readonly records: [string, StoredRecord][]
  readonly keys: { readonly writeKey: string; readonly restoreKey: string }
}

/** The last key that `writeFeatures` writes. */
export const lastKey = 'features:end'
export const switchOnHistory = `CASKADE.HISTORY ON ${100 * 365 * 86_400_000} ${2 ** 30}`
/** The large ones have several pages. */
const sizes = { small: 3, large: 400 }

export async function repliesTo(port: number, commands: readonly string[]): Promise<string[]> {
  const redis = await RespClient.connect(port)
  const replies: string[] = []
  for (const command of commands) replies.push(await redis.call(...command.split(' ')))
  redis.close()
  return replies
}

export async function run(port: number, commands: readonly string[]): Promise<void> {
  for (const reply of await repliesTo(port, commands)) assert.doesNotMatch(reply, /^-/m)
}

export async function switchOnHistoryAndIndexes(port: number): Promise<void> {
  await run(port, [
    switchOnHistory,
    'CASKADE.INDEX CREATE by-town person: address.town age',
    'CASKADE.INDEX CREATE by-tag person: tags',
  ])
  while ((await repliesTo(port, ['CASKADE.INDEX LIST']))[0]!.includes('"isReady":false')) await sleep(50)
}

const protocol7Writes: readonly string[] = [
  'PFADD hll:sparse a b c',
  `PFADD hll:dense ${Array.from({ length: 5000 }, (_, i) => i).join(' ')}`,
  'XGROUP CREATECONSUMER stream:small group never-active',
  'CONFIG SET maxmemory 1gb maxmemory-policy volatile-lru',
]

export function writeFeatures(fixture: Fixture, port: number): Promise<void> {
  const person = (i: number) => JSON.stringify({ address: { town: `town-${i % 3}` }, age: i, tags: [i % 2, 'all'] })
  const collections = Object.entries(sizes).flatMap(([name, size]) => {
    const members = Array.from({ length: size }, (_, i) => `member-${i}-of-a-collection`)
    const numbered = members.map((member, i) => `${i / 2} ${member}`).join(' ')
    return [
      `HSET hash:${name} ${numbered}`,
      `RPUSH list:${name} ${members.join(' ')}`,
      `SADD set:${name} ${members.join(' ')}`,
      `ZADD zset:${name} ${numbered}`,
      ...['MULTI', ...members.map((member, i) => `XADD stream:${name} ${i + 1}-1 field ${member}`), 'EXEC'],
      `XGROUP CREATE stream:${name} group 0`,
      `XREADGROUP GROUP group reader COUNT 2 STREAMS stream:${name} >`,
      `LPOP list:${name}`,
      `PEXPIREAT hash:${name} 7258118400000`,
    ]
  })
  return run(port, [
    ...collections,
    ...Array.from({ length: 20 }, (_, i) => `SET person:${i % 15} ${person(i)}`),
    'DEL person:7',
    ...(hasProtocol7Features(fixture) ? protocol7Writes : []),
    'ACL SETUSER shop on >secret ~person:* +@read',
    `SET ${lastKey} 1`,
  ])
}

/** Pairs of question and answer. */
export async function readCollectionsAndIndexes(fixture: Fixture, port: number): Promise<unknown[]> {
  const requests = Object.keys(sizes).flatMap((name) => [
    `HGETALL hash:${name}`,
    `PEXPIRETIME hash:${name}`,
    `LRANGE list:${name} 0 -1`,
    `SMEMBERS set:${name}`,
    `ZRANGE zset:${name} 0 -1 WITHSCORES`,
    `XRANGE stream:${name} - +`,
    `XPENDING stream:${name} group`,
  ])
  if (hasHistory(fixture)) requests.push('CASKADE.QUERY by-town EQ "town-1" GT 4', 'CASKADE.QUERY by-tag EQ 1')
  if (hasProtocol7Features(fixture))
    requests.push('PFCOUNT hll:sparse', 'PFCOUNT hll:dense', 'STRLEN hll:dense', 'XINFO STREAM stream:small FULL')
  return (await repliesTo(port, requests)).map((reply, i) => {
    assert.doesNotMatch(reply, /^-/)
    return [requests[i], reply]
  })
}

export async function readEviction(port: number): Promise<unknown> {
  return ['eviction', ...(await repliesTo(port, ['CONFIG GET maxmemory', 'CONFIG GET maxmemory-policy']))]
}

export async function readUser(port: number): Promise<unknown> {
  const requests = ['AUTH shop wrong', 'AUTH shop secret', 'EXISTS person:1', 'GET key:0', 'DEL person:1']
  return ['user', ...(await repliesTo(port, requests)).map((reply) => reply.split(/\s/)[0])]
}
