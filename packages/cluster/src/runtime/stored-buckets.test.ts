import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { type OpenOptions, openStore, type Store } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import { actorOf } from '../multi-master/causality/actor.js'
import { encodeRecord } from '../multi-master/record/record-format.js'
import type { Sibling } from '../multi-master/record/record-state.js'
import { partitionOf, storedKey } from '../multi-master/replication/stored-key.js'
import { lww } from '../port/resolution.js'
import { EngineReplicaStore } from '../store/engine-replica-store.js'
import { KeptRecords } from './kept-records.js'
import { SkippedWrites } from './skipped-writes.js'
import { readStoredBuckets, type StoredBucketOptions } from './stored-buckets.js'

const wallMs = 5000

function recordOf(value: string, { member = 1, ...fields }: Partial<Sibling> & { member?: number } = {}): Uint8Array {
  const write = { actor: actorOf(member, 0), counter: 1, stampMs: member, stampLogical: 0, expiresAt: 0 }
  const sibling = { ...write, tombstone: false, requestHigh: 0, requestLow: 0, value: Buffer.from(value), ...fields }
  return encodeRecord({ history: [sibling.actor, sibling.counter], siblings: [sibling] })
}

type Put = (key: string, record: Uint8Array, hintFor?: number) => void

/** Writes a state store, and returns functions that read it and list all files in and beside it. */
async function stateWith(fill: (put: Put, engine: Store) => unknown, options: OpenOptions = {}) {
  const parent = mkdtempSync(join(tmpdir(), 'caskade-stored-buckets-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const directory = join(parent, 'node')
  {
    await using engine = await openStore(directory, options)
    const store = new EngineReplicaStore(engine, { onDurable: () => {}, onSyncFailed: () => {} })
    const hex = (value: number, digits: number) => value.toString(16).padStart(digits, '0')
    await fill((name, record, target) => {
      const key = Buffer.from(storedKey(1, Buffer.from(name)))
      const partition = partitionOf(key, 1024)
      if (target === undefined) store.put(partition, key, record)
      else store.putMeta(`hint/${hex(target, 6)}/${hex(partition, 4)}/${key.toString('hex')}`, record)
    }, engine)
  }
  async function read(more: Partial<StoredBucketOptions> = {}, from = directory) {
    const [lines, damage]: [string[], string[]] = [[], []]
    const onDamage = (message: string) => damage.push(message)
    const defaults = { prefix: new Uint8Array(), wallMs, scratchPrefix: join(parent, 'copy-'), onDamage }
    for await (const page of readStoredBuckets(from, { ...defaults, ...more }))
      for (const { key, siblings } of page)
        lines.push(`${Buffer.from(key)}=${siblings.map(({ value }) => Buffer.from(value).toString())}`)
    return { lines: lines.sort(), damage }
  }
  const files = () => [
    readdirSync(parent),
    readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'base64')]),
  ]
  return { directory, read, files }
}

test('readStoredBuckets merges records with hints, and leaves out deleted and expired values', async () => {
  const deletion = recordOf('', { counter: 2, tombstone: true })
  const { read } = await stateWith((put) => {
    put('a:plain', recordOf('1'))
    put('a:deleted', deletion)
    put('a:deleted', recordOf('old'), 2)
    put('a:expired', recordOf('1', { expiresAt: wallMs }))
    put('a:expiring', recordOf('1', { expiresAt: wallMs + 1 }))
    put('b:deleted by a hint', recordOf('old'))
    put('b:deleted by a hint', deletion, 17)
    for (const target of [2, 3]) put('b:hinted', recordOf('1'), target)
    put('b:newer', recordOf('old'))
    put('b:newer', recordOf('new', { counter: 2 }), 3)
    put('b:siblings', recordOf('x'))
    put('b:siblings', recordOf('y', { member: 2 }), 16)
  })
  const ofB = ['b:hinted=1', 'b:newer=new', 'b:siblings=y,x']
  expect(await read()).toEqual({ lines: ['a:expiring=1', 'a:plain=1', ...ofB], damage: [] })
  expect((await read({ prefix: Buffer.from('b:') })).lines).toEqual(ofB)
})

test('readStoredBuckets reports a malformed record, and reads the others', async () => {
  const { read } = await stateWith((put) => {
    put('bad', Uint8Array.of(1, 2, 3))
    put('good', recordOf('1'))
  })
  expect(await read()).toEqual({ lines: ['good=1'], damage: ['a record of the key "bad" is malformed'] })
})

test('readStoredBuckets needs the encryption key, also for its repair, and refuses a store in use', async () => {
  const encryption = { keys: ['ab'.repeat(32)] }
  const { directory, read } = await stateWith((put) => put('a', recordOf('1')), { encryption })
  await expect(read()).rejects.toMatchObject({ code: 'CASKADE_WRONG_KEY' })
  expect(await read({ encryption })).toEqual({ lines: ['a=1'], damage: [] })
  {
    await using _writer = await openStore(directory, { encryption })
    await expect(read({ encryption })).rejects.toMatchObject({ code: 'CASKADE_LOCKED' })
  }
  rmSync(join(directory, 'CURRENT'))
  expect(await read({ encryption })).toMatchObject({
    lines: ['a=1'],
    damage: expect.arrayContaining([expect.any(String)]),
  })
})

const names = Array.from({ length: 2500 }, (_, i) => `key${i}`)
const flip = (at: (length: number) => number) => (path: string) => {
  const bytes = readFileSync(path)
  bytes[at(bytes.length)]! ^= 4
  writeFileSync(path, bytes)
}

test.each([
  ['a table block', /\.sst$/, flip((length) => length >> 1), 2300],
  ['a table footer', /\.sst$/, flip((length) => length - 10), 2500],
  ['the manifest', /^MANIFEST/, flip(() => 20), 2500],
  ['CURRENT', /^CURRENT$/, (path: string) => rmSync(path), 2500],
])('readStoredBuckets reads past corruption in %s, and changes no file', async (_, pattern, damage, linesMin) => {
  const { directory, read, files } = await stateWith(async (put, engine) => {
    for (const name of names) put(name, recordOf(name))
    await engine.flush()
  })
  damage(join(directory, readdirSync(directory).find((name) => pattern.test(name))!))
  const before = files()
  const result = await read()
  const written = new Set(names.map((name) => `${name}=${name}`))
  expect(result.lines.filter((line) => !written.delete(line))).toEqual([])
  expect(result.lines.length).toBeGreaterThanOrEqual(linesMin)
  expect(result.damage.join()).toContain(directory)
  expect(files()).toEqual(before)
})

test('readStoredBuckets does not yield a value whose deletion is in a corrupt block', async () => {
  const { directory, read } = await stateWith(async (put, engine) => {
    for (const record of [recordOf('old'), recordOf('', { counter: 2, tombstone: true })]) {
      put('key', record)
      await engine.flush()
    }
  })
  const tables = readdirSync(directory).filter((name) => name.endsWith('.sst'))
  expect(tables).toHaveLength(2)
  const table = join(directory, tables.sort()[1]!)
  flip(() => readFileSync(table).indexOf('key') + 10)(table)
  expect(await read()).toEqual({ lines: [], damage: [expect.stringContaining('is corrupt')] })
})

test('the writes after a gap in the log are read, and are saved before a recovery erases them', async () => {
  const { directory, read } = await stateWith(async (put, engine) => {
    for (const name of ['before', 'corrupt', 'later']) {
      put(name, recordOf(name))
      await engine.durable()
    }
    cpSync(engine.directory, `${engine.directory}-killed`, { recursive: true })
  })
  const [data, killed] = [dirname(directory), `${directory}-killed`]
  const log = join(killed, readdirSync(killed).find((name) => name.endsWith('.log'))!)
  flip(() => readFileSync(log).indexOf('corrupt'))(log)
  const intact = ['before=before', 'later=later']
  expect((await read({}, killed)).lines).toEqual(intact)

  const skipped = new SkippedWrites(data, 0)
  await (await openStore(killed, { onEvent: (event) => skipped.onEvent(event) })).close()
  expect((await read({}, killed)).lines).toEqual(['before=before'])
  const kept = new KeptRecords({ directory: data } as Store)
  const bucket = { name: 'b', number: 1, n: 3, r: 2, w: 2, resolution: lww }
  skipped.dropIfReplicated({ buckets: [bucket, { ...bucket, r: 3, w: 1 }], claim: [[1, 2, 3]] })
  skipped.dropIfReplicated({ buckets: [bucket], claim: [[1]] })
  expect(kept.directories).toEqual([join(data, 'lost', 'member-19700101T000000000Z')])
  expect((await read({}, join(kept.directories[0]!, 'cluster', 'node'))).lines).toEqual(intact)
  skipped.dropIfReplicated({ buckets: [bucket], claim: [[1, 2]] })
  expect(kept.directories).toEqual([])
})
