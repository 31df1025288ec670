// The content of the fixtures with nested buckets, since release 142fc620. Changing the reads needs new fixtures.
import assert from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { changesUpTo, type StreamedChange } from '../support/change-stream.js'
import { ask, expiresAt, type Ports } from './fixture-content.js'
import { type FixturePast, repliesTo, run, switchOnHistory } from './fixture-features.js'

/** `past.json` of an archive with nested buckets. */
export interface BucketsPast extends Pick<FixturePast, 'firstCursor' | 'changes' | 'keys'> {
  /** The result of `readRecords`, also at the newest moment of the backup targets. */
  readonly records: ReadRecord[]
}

export type ReadRecord = [key: string, status: number, record: Record<string, unknown>]

/** The buckets inside the multi-master default bucket. */
const buckets = {
  'likes:': { kind: 'multi-master', r: 1, w: 1 },
  'pair:': { kind: 'multi-master', n: 2 },
  'queue:': { kind: 'strong' },
  'queue:cart:': { kind: 'multi-master', rule: 'siblings' },
}
const numbered = (prefix: string): string[] => Array.from({ length: 8 }, (_, i) => `${prefix}${i}`)
const plainKeys = ['plain:', 'likes:', 'pair:', 'queue:'].flatMap(numbered)

/** Each was incremented twice by conditional writes, for which its partition has a reservation. */
export const counters: readonly string[] = numbered('counter:')

/** Keys that only the first node has, and whose marks are spilled or in slots. Each has its key as its value. */
export const unpublishedKeys: Record<'spilled' | 'recent', readonly string[]> = {
  spilled: numbered('likes:spilled:'),
  recent: numbered('likes:recent:'),
}

async function put(ports: Ports, path: string, body: object): Promise<void> {
  const [status, answer] = await ask(ports, 'PUT', path, body)
  assert(status < 300, JSON.stringify(answer))
}

export async function createBuckets(ports: Ports): Promise<void> {
  await run(ports.resp, [switchOnHistory])
  for (const [prefix, settings] of Object.entries(buckets)) await put(ports, `buckets/${prefix}`, settings)
}

export async function writeFirstRecords(ports: Ports): Promise<void> {
  await run(ports.resp, [...plainKeys.map((key) => `SET ${key} first`), ...counters.map((key) => `INCR ${key}`)])
  await run(ports.resp, ['SET owner Ada NX', 'DEL plain:0'])
  for (const key of ['siblings', 'replaced', 'merged'])
    for (const value of ['tea', 'milk']) await put(ports, `kv/queue:cart:${key}`, { value })
}

/** An index of the default bucket, whose query `by-size GT 4` finds `doc:5` to `doc:7`. */
export async function writeIndexedRecords(ports: Ports): Promise<void> {
  await run(ports.resp, ['CASKADE.INDEX CREATE by-size doc: size'])
  for (const [size, key] of numbered('doc:').entries()) await put(ports, `kv/${key}?w=3`, { value: { size } })
  while ((await repliesTo(ports.resp, ['CASKADE.INDEX LIST']))[0]!.includes('"isReady":false')) await sleep(50)
}

export async function writeLaterRecords(ports: Ports): Promise<void> {
  await run(ports.resp, [
    ...counters.map((key) => `INCR ${key}`),
    ...['plain:1', 'likes:1', 'pair:1', 'queue:1', 'queue:cart:replaced'].map((key) => `SET ${key} later`),
    'SET queue:cart:merged later XX',
    'GETDEL plain:2',
    `PEXPIREAT plain:3 ${expiresAt}`,
  ])
  await put(ports, 'kv/queue:cart:siblings', { value: { items: 2 }, expiresAt })
  await untilPublished(ports)
}

export const writeUnpublished = (ports: Ports, kind: keyof typeof unpublishedKeys): Promise<void> =>
  run(
    ports.resp,
    unpublishedKeys[kind].map((key) => `SET ${key} ${key}`),
  )

export async function untilPublished(ports: Ports): Promise<void> {
  const status = async () => (await ask(ports, 'GET', 'history'))[1] as { multiMaster?: object }
  while (!isDeepStrictEqual((await status()).multiMaster, { unpublishedMs: 0, unreachableNodes: 0 })) await sleep(100)
}

/** Returns the changes of all buckets after `cursor`. It ends them with a new strong key, which it omits. */
export async function changesSince(ports: Ports, cursor: string): Promise<StreamedChange[]> {
  await untilPublished(ports)
  const end = `queue:end:${process.hrtime.bigint()}`
  await put(ports, `kv/${end}`, { value: '' })
  const changes = await changesUpTo(ports.http, cursor, end, { multiMaster: true })
  return changes.filter(({ key }) => !key?.startsWith('queue:end:'))
}

/** Reads the records of `writeFirstRecords` and `writeLaterRecords` from all their replicas. */
export function readRecords(ports: Ports): Promise<ReadRecord[]> {
  const carts = ['siblings', 'replaced', 'merged'].map((name) => `queue:cart:${name}`)
  return Promise.all(
    [...plainKeys, ...counters, 'owner', ...carts].map(async (key): Promise<ReadRecord> => {
      const [status, record] = await ask(ports, 'GET', `kv/${key}${/^queue:\d/.test(key) ? '' : '?consistency=all'}`)
      return [key, status, status === 404 ? {} : (record as ReadRecord[2])]
    }),
  )
}
