import assert from 'node:assert'
import { reads as engineReads } from '@caskade/engine/internal'
import { describe, expect, test, vi } from 'vitest'
import { BlockRig, blockOf, type Entry, entriesOf } from '../../testing/block-rig.js'
import { keyOf } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { messageType } from '../../wire/message-type.js'
import { sameBytes } from '../record/merge-records.js'
import { hasHead } from '../record/read-record.js'
import { keyBytesMax } from '../replication/stored-key.js'

const { readBlock, writeBlock } = messageType
const one = 'B1 | B1=x@10'
const newer = 'B2 | B2=y@20'
const other = 'C1 | C1=z@30'
const two = 'B1 C1 | B1=x@10 C1=z@30'

const rigWith = () => new BlockRig().put({ k: one, two })
const serve = (rig: BlockRig, type: number, ...entries: Entry[]) => rig.receive(2, type, blockOf(type, entries)).turn()

test.each<[Entry, string]>([
  [{ key: 'k', record: one }, ''],
  [{ key: 'absent' }, ''],
  [{ key: 'k' }, `; 0 ok ${one}`],
  [{ key: 'k', record: newer }, `; 0 ok ${one}`],
  [{ key: 'k', record: 'B1 C1 | B1=x@10' }, `; 0 ok ${one}`],
  [{ key: 'k', record: 'B1 | B1=x@10~5000' }, `; 0 ok ${one}`],
  [{ key: 'two', record: 'B1 C1 | B1=x@10' }, `; 0 ok ${two}`],
  [{ key: 'absent', record: one }, '; 0 ok'],
  [{ key: 'k', record: one, replicaEpoch: 0 }, '; 0 stale'],
  [{ key: 'k', record: one, replicaEpoch: 2 }, '; 0 behind'],
  [{ key: 'absent', partition: 1 }, '; 0 behind'],
  [{ key: keyOf('k', { ...siblingsBucket, number: 9 }) }, '; 0 behind'],
])('the read %j gets the reply "%s"', (entry, exceptions) => {
  expect(serve(rigWith(), readBlock, entry)).toEqual([`2 read reply 7${exceptions}`])
})

test.each<[Entry, string, string | undefined]>([
  [{ key: 'absent', record: one }, '', one],
  [{ key: 'k', record: newer }, '', newer],
  [{ key: 'k', record: newer, replacesAll: true }, '', newer],
  [{ key: 'k', record: other }, '', two],
  [{ key: 'k', record: newer, isRewrite: true }, '', newer],
  [{ key: 'k', record: other, isRewrite: true }, '; 0 unpacked', one],
  [{ key: 'k', record: other, replacesAll: true }, `; 0 ok ${two}`, two],
  [{ key: 'k', record: newer, replicaEpoch: 0 }, '; 0 stale', one],
  [{ key: 'k', record: newer, replicaEpoch: 2 }, '; 0 behind', one],
])('the write %j gets the reply "%s", and leaves %s', (entry, exceptions, stored) => {
  const rig = rigWith()
  expect(serve(rig, writeBlock, entry)).toEqual([`2 write reply 7${exceptions}`])
  expect(rig.stored(entry.key as string)).toBe(stored)
})

test('an unverified replica stores plain writes, and leaves reads and writes with replacesAll to the general path', () => {
  const rig = rigWith()
  rig.node.unverified.addAll()
  expect(serve(rig, readBlock, { key: 'k', record: one })).toEqual(['2 read reply 7; 0 unpacked'])
  const writes = [
    { key: 'k', record: other, replacesAll: true },
    { key: 'k', record: newer },
  ]
  expect([serve(rig, writeBlock, ...writes), rig.stored('k')]).toEqual([['2 write reply 7; 0 unpacked'], newer])
})

test('under lww, a write that loses is answered with the winner', () => {
  const key = keyOf('k', defaultBucket)
  const entries = [newer, one, other].map((record) => ({ key, record }))
  expect(serve(rigWith(), writeBlock, ...entries)).toEqual([`2 write reply 7; 1 ok ${newer}`])
})

test.each([
  [writeBlock, '2 write reply 7; 1 damaged'],
  [readBlock, '2 read reply 7; 0 ok; 1 damaged; 2 ok'],
])('an entry of type %i that fails does not affect the others, and each counts as a request', (type, reply) => {
  const rig = rigWith()
  rig.store.corrupt(0, keyOf('two'))
  const entries = ['a', 'two', 'b'].map((key) => ({ key, record: newer }))
  expect([serve(rig, type, ...entries), rig.node.requestCount]).toEqual([[reply], 3])
})

test('a node that is no replica, or has a full disk, refuses', () => {
  const entry = { key: 'new', record: one }
  const [outside, full] = [new BlockRig({ replicas: [2, 3, 4] }), rigWith()]
  full.store.full = true
  expect([serve(outside, readBlock, entry), serve(outside, writeBlock, entry), serve(full, writeBlock, entry)]).toEqual(
    [['2 read reply 7; 0 stale'], ['2 write reply 7; 0 stale'], ['2 write reply 7; 0 diskFull']],
  )
})

test('a head is compared without a checksum, but a record that is returned has passed it', () => {
  const rig = rigWith()
  const seen: boolean[] = []
  vi.spyOn(rig.store, 'borrow').mockImplementation(() => {
    seen.push(engineReads.arePlain)
    return recordOf(one)
  })
  serve(rig, readBlock, { key: 'k', record: one }, { key: 'k', record: newer }, { key: 'k' }, { key: 'k', record: one })
  expect([...seen, engineReads.arePlain]).toEqual([true, true, false, false, true, false])
})

test.each<[string, number, Entry, string]>([
  ['a write', writeBlock, { key: 'new', record: one }, 'write reply 7'],
  ['a repeated write', writeBlock, { key: 'k', record: newer }, 'write reply 7'],
  ['a report', writeBlock, { key: 'k', record: one, replacesAll: true }, `write reply 7; 0 ok ${newer}`],
  ['a confirmed head', readBlock, { key: 'k', record: newer }, 'read reply 7'],
  ['a returned record', readBlock, { key: 'k' }, `read reply 7; 0 ok ${newer}`],
])('the reply to %s waits for the sync, and that about other keys does not', (_, type, entry, reply) => {
  const rig = new BlockRig().put({ k: one, synced: one })
  const synced = { key: 'synced', record: one }
  rig.store.slow = true
  rig.node.local.applyWrite(0, keyOf('k'), recordOf(newer), siblingsBucket)
  expect(serve(rig, type, entry, synced)).toEqual([])
  expect(serve(rig, readBlock, synced)).toEqual(['2 read reply 7'])
  rig.store.becomeDurable()
  expect(rig.turn()).toEqual([`2 ${reply}`])
})

test.each([
  [0, 'ok'],
  [1, 'unpacked'],
])('with %i bytes over 1 MiB of records, the second answer is %s', (excess, status) => {
  const valueBytes = (1 << 19) - recordOf('B1 | B1=@10').length
  const large = (bytes: number) => `B1 | B1=${'x'.repeat(bytes)}@10`
  const rig = new BlockRig().put({ a: large(valueBytes), b: large(valueBytes + excess) })
  const [reply] = serve(rig, readBlock, { key: 'a' }, { key: 'b' }, { key: 'absent', record: one })
  expect(reply!.match(/\d (ok|unpacked)/g)).toEqual(['0 ok', `1 ${status}`, '2 ok'])
})

describe('records on disk', () => {
  test('the reply waits for all loads, and lists its exceptions in order', () => {
    const rig = rigWith()
    const loads = rig.coolDown()
    expect(serve(rig, readBlock, { key: 'k' }, { key: 'two' }, { key: 'k', replicaEpoch: 0 })).toEqual([])
    loads[1]!()
    expect(rig.turn()).toEqual([])
    loads[0]!()
    expect(rig.turn()).toEqual([`2 read reply 7; 0 ok ${one}; 1 ok ${two}; 2 stale`])
    expect(rig.store.blockingReads).toBe(0)
  })

  test('the entries of one key keep their order, also across blocks', () => {
    const rig = rigWith()
    const loads = rig.coolDown()
    const writes = [newer, 'B3 | B3=z@30'].map((record) => ({ key: 'k', record, replacesAll: true }))
    expect([serve(rig, writeBlock, ...writes), serve(rig, readBlock, writes[1]!)]).toEqual([[], []])
    expect([loads.length, rig.stored('k')]).toEqual([1, one])
    loads[0]!()
    expect([rig.turn(), rig.store.blockingReads]).toEqual([['2 write reply 7', '2 read reply 7'], 0])
  })

  test('an entry is refused if the replicas have changed during its load', () => {
    const rig = rigWith()
    const loads = rig.coolDown()
    serve(rig, writeBlock, { key: 'k', record: newer })
    rig.cluster.adopt({ ...rig.cluster.topology, epoch: 2, changedAt: [2] })
    loads[0]!()
    expect([rig.turn(), rig.stored('k')]).toEqual([['2 write reply 7; 0 stale'], one])
  })

  test('writes wait for a throttled store, and are refused once 8 MiB wait', () => {
    const rig = rigWith()
    rig.store.isThrottled = () => true
    expect(serve(rig, writeBlock, { key: 'large', record: `B1 | B1=${'x'.repeat(8 << 20)}@10` })).toEqual([])
    expect(serve(rig, writeBlock, { key: 'k', record: newer })).toEqual(['2 write reply 7; 0 overloaded'])
    rig.store.isThrottled = () => false
    expect(rig.turn()).toEqual(['2 write reply 7'])
  })

  test('records are prefetched in batches', () => {
    const rig = rigWith()
    const calls = rig.watchPrefetches()
    serve(rig, readBlock, { key: 'a' }, { key: 'b' }, { key: 'c' })
    expect(calls).toEqual(['a', 'b', 'prefetch', 'c', 'prefetch'])
  })
})

test('reads are held while the disk may be an old copy, and writes are not', () => {
  const rig = rigWith()
  let isChecking = true
  rig.node.holdRequestsWhile(() => isChecking)
  expect(serve(rig, readBlock, { key: 'k', record: one })).toEqual([])
  expect(serve(rig, writeBlock, { key: 'k', record: newer })).toEqual(['2 write reply 7'])
  isChecking = false
  rig.node.dispatchEarly(rig.cluster.now())
  expect(rig.turn()).toEqual([`2 read reply 7; 0 ok ${newer}`])
})

describe('malformed blocks', () => {
  const valid = { key: 'new', record: one }
  const times = (count: number) => Array.from({ length: count }, () => valid)

  test.each<[string, Entry[]]>([
    ['an entry has the invalid key length of 0 bytes', [{ key: '', record: one }]],
    ['an entry has the invalid key length of 32001 bytes', [{ key: 'k'.repeat(keyBytesMax + 1), record: one }]],
    ['not a valid record', [{ key: 'k' }]],
    ['a dot outside the vector clock', [{ key: 'k', record: 'B1 | B2=x@10' }]],
    ['a block has more than 1024 entries', times(1024)],
  ])('no entry is served: %s', (reason, entries) => {
    const rig = rigWith()
    expect([serve(rig, writeBlock, valid, ...entries), rig.stored('new')]).toEqual([[], undefined])
    expect(rig.cluster.events).toEqual([expect.stringMatching(new RegExp(`frame-refused.*${reason}`))])
  })

  test('the largest block and the longest key are served', () => {
    const longest = { key: 'k'.repeat(keyBytesMax), record: one }
    expect(serve(rigWith(), writeBlock, longest, ...times(1023))).toEqual(['2 write reply 7'])
  })

  test.each([readBlock, writeBlock])('a cut or changed block of type %i confirms only what the store has', (type) => {
    const records = { k: one, two }
    const body = blockOf(type, [
      { key: 'k', record: type === readBlock ? one : newer, replacesAll: true },
      { key: 'new', record: type === readBlock ? undefined : 'C1 | C1=z@30~5000#1.2' },
      { key: 'two', record: 'B1 C2 | C2-@40' },
    ])
    const outcomes = { refused: 0, answered: 0 }
    for (const changed of variantsOf(body)) {
      const rig = new BlockRig({ nodes: 3 }).put(records)
      const { ticket } = rig.store
      const [reply, ...more] = rig.receive(2, type, changed).turn()
      const isRefused = rig.cluster.events.some((event) => event.includes('frame-refused'))
      outcomes[isRefused ? 'refused' : 'answered']++
      assert.deepEqual([reply === undefined, more], [isRefused, []])
      if (reply === undefined) assert.equal(rig.store.ticket, ticket)
      else assertConfirmed(rig, type, changed, reply)
    }
    expect(Math.min(outcomes.refused, outcomes.answered)).toBeGreaterThan(100)
  })
})

function* variantsOf(body: Uint8Array): Generator<Uint8Array> {
  for (const [at, byte] of body.entries()) {
    yield body.subarray(0, at)
    for (const mask of [1, 2, 0xff]) yield body.with(at, byte ^ mask)
  }
}

/** Checks each entry that the reply does not list against the store. */
function assertConfirmed(rig: BlockRig, type: number, body: Uint8Array, reply: string): void {
  const reader = new ByteReader()
  reader.reset(body, 4)
  for (const { id: index, partition, key, record, replicaEpoch } of entriesOf(reader, 0)) {
    if (reply.includes(`; ${index} `)) continue
    const stored = rig.store.get(partition, key)
    assert.deepEqual([partition, replicaEpoch], [0, 1])
    if (record === undefined) assert.equal(stored, undefined)
    else if (type === readBlock) assert(hasHead(stored!, record))
    else assert(sameBytes(rig.node.local.merge(stored!, record, rig.cluster.topology.buckets[key[1]!]!), stored!))
  }
}
