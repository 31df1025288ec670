import type { CatalogIndex } from '@caskade/engine'
import { describe, expect, test, vi } from 'vitest'
import { gates } from '../../port/protocol.js'
import type { Topology } from '../../port/topology.js'
import { entriesPartition } from '../../store/replica-store.js'
import { keyOf, ReplicaRig, type RigOptions, sortedNames } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { stateOf } from '../../testing/test-records.js'
import { PartitionDrop } from '../convergence/partition-drop.js'
import { PartitionHandoff } from '../convergence/partition-handoff.js'
import { encodeRecord } from '../record/record-format.js'
import { decodeExpiry, decodeStates, statesKey } from '../replication/index-entry-format.js'
import { keyIndexNumber } from '../replication/key-index-format.js'
import { ReplicaIndexes } from '../replication/replica-indexes.js'
import { partitionOf, storedKey } from '../replication/stored-key.js'
import type { EntriesRequest, EntriesResponse } from './index-messages.js'
import { MultiMasterIndexes } from './multi-master-indexes.js'

const number = keyIndexNumber(siblingsBucket.number)
const beforeGate = { protocol: gates.keyOrder.protocol - 1 }
const fourPartitions = { claim: Array(4).fill([1, 2, 3]) }
const plain = 'A1 | A1=a@10'

/** A record in the notation of test-records.ts, where the value `a` stands for `{"v": "a"}`. */
function documentsOf(text: string): Uint8Array {
  const state = stateOf(text)
  const siblings = state.siblings.map((each) =>
    each.tombstone ? each : { ...each, value: Buffer.from(`\0{"v":"${Buffer.from(each.value)}"}`) },
  )
  return encodeRecord({ ...state, siblings })
}

function withIndex(prefix: string, bucketPrefix = ''): Partial<Topology> {
  const index: CatalogIndex = { name: 'v', prefix, paths: ['v'], number: 1 }
  const prefixes = [{ prefix: bucketPrefix, multiMaster: siblingsBucket.name, ttlMs: 0, state: 'active', since: 1 }]
  return { prefixes, catalog: { revision: 1, value: { indexes: [index], indexCount: 1 } } } as unknown as Topology
}

class KeyRig extends ReplicaRig {
  readonly indexes = new MultiMasterIndexes(this.deps)

  partitionOf(name: string): number {
    return partitionOf(keyOf(name), this.deps.routes.topology.partitions)
  }

  write(names: readonly string[], record = plain, bucket = siblingsBucket): this {
    for (const name of names) {
      const key = storedKey(bucket.number, Buffer.from(name, 'latin1'))
      this.deps.local.applyWrite(
        partitionOf(key, this.deps.routes.topology.partitions),
        key,
        documentsOf(record),
        bucket,
      )
    }
    return this
  }

  build(): this {
    while (this.indexes.build.hasWork) this.indexes.build.step()
    this.store.sync()
    return this
  }

  /** The key and expiry of each key entry. */
  get entries(): string[] {
    return this.store
      .peekAll(entriesPartition)
      .filter(({ key }) => key[0] === 0x6b)
      .map(({ key, record }) => `${Buffer.from(key.subarray(3)).toString('latin1')} ${decodeExpiry(record)}`)
      .map((each) => each.replace(' Infinity', ''))
      .sort()
  }

  ask(fields: Partial<EntriesRequest> = {}): EntriesResponse {
    const all = {
      epoch: this.deps.routes.epoch,
      number,
      wallMs: 1000,
      gte: '',
      lt: undefined,
      reverse: false,
      limit: 999,
    }
    return this.indexes.handleRequest({ about: 'index-entries', ...all, ...fields }, this.now) as EntriesResponse
  }
}

const built = (options?: RigOptions): KeyRig => new KeyRig(options).build()

test('the stored format', () => {
  const { store } = built().write(['a']).write(['b'], 'A1 | A1=a@10~4660', defaultBucket)
  const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
  const entries = store.scan(entriesPartition, undefined, 2)
  expect(entries.map(({ key, record }) => `${hexOf(key)}=${hexOf(record)}`)).toEqual([
    '6b000062=000000001234',
    '6b000161=',
  ])
  expect(Buffer.from(store.get(entriesPartition, statesKey)!).toString()).toBe(
    '[{"number":-1,"bucket":0,"unbuilt":[],"scanned":0},{"number":-2,"bucket":1,"unbuilt":[],"scanned":0}]',
  )
})

describe('a write', () => {
  test('changes the entry only if the key appears, disappears or gets another expiry', () => {
    const rig = built()
    const steps = [
      ['A1 | A1=a@10', 2, ['k']],
      ['A2 | A2=b@20', 1, ['k']],
      ['A3 | A3=b@30~2000', 2, ['k 2000']],
      ['A3 B1 | B1=c@40~5000 A3=b@30~2000', 2, ['k 5000']],
      ['A4 B1 | A4-@50 B1=c@40~5000', 1, ['k 5000']],
      ['A5 B1 | A5-@60', 2, []],
      ['A6 B1 | A6-@70', 1, []],
    ] as const
    for (const [record, writes, entries] of steps) {
      const { ticket } = rig.store
      rig.write(['k'], record)
      expect([rig.store.ticket - ticket, rig.entries, rig.deps.local.keptKeyEntry], record).toEqual([
        writes,
        entries,
        writes === 1,
      ])
    }
  })

  test('keeps its record and its entry in a crash, or neither', () => {
    for (const lost of [0, 1]) {
      const rig = built().write(['k'])
      rig.store.crash(rig.store.ticket - lost)
      expect([rig.entries, Object.keys(rig.stored())]).toEqual(lost ? [[], []] : [['k'], ['k']])
    }
  })

  test("stays beside the entries of a user's index, and outlasts its drop", () => {
    const rig = built(withIndex('k')).write(['j', 'k'])
    expect([rig.entries, rig.ask({ number: 1 }).entries.length]).toEqual([['j', 'k'], 1])
    rig.adopt({ catalog: undefined as never })
    expect([rig.entries, rig.store.peekAll(entriesPartition).length]).toEqual([['j', 'k'], 3])
  })
})

describe('the build', () => {
  test('begins when the gate opens, and includes the writes during it', () => {
    const rig = new KeyRig({ ...beforeGate, ...fourPartitions, config: { pageRecordsMax: 2 } })
    const names = sortedNames(20)
    rig.write(names).write(['gone'], 'A1 | A1-@10')
    expect([rig.entries, rig.ask(), rig.deps.local.keptKeyEntry]).toEqual([[], undefined, false])
    rig.adopt({ protocol: gates.keyOrder.protocol })
    for (let steps = 6; steps > 0; steps--) rig.indexes.build.step()
    expect([rig.ask().unbuilt.length > 0, rig.indexes.hasKeyIndex(siblingsBucket.number)]).toEqual([true, false])
    rig.write(names.slice(0, 10), 'A2 | A2-@20').write(names.slice(10), 'A2 | A2=b@20').write(['new']).build()
    expect([rig.entries, rig.indexes.hasKeyIndex(siblingsBucket.number)]).toEqual([
      [...names.slice(10), 'new'].sort(),
      true,
    ])
    // The empty bucket has no event.
    expect(rig.events).toEqual([expect.stringMatching(/^index-built \(keys of s\) \d+$/)])
  })

  test('starts again after corruption, and waits on a full disk', () => {
    const rig = built().write(['k'])
    rig.store.corrupt(entriesPartition, rig.store.scan(entriesPartition, undefined, 1)[0]!.key)
    expect([rig.ask(), rig.ask().unbuilt]).toEqual([undefined, [0]])
    rig.store.shortage = 'margin'
    expect(() => rig.build()).toThrow(/free space$/)
    rig.store.shortage = undefined
    expect(rig.build().ask()).toMatchObject({ entries: ['k'], unbuilt: [] })
  })

  test('of a bucket that the topology lacks leaves no entries', () => {
    const rig = built().write(['k']).write(['j'], plain, defaultBucket)
    rig.adopt({ buckets: [defaultBucket] })
    expect(rig.entries).toEqual(['j'])
  })
})

describe("the build of a user's index", () => {
  const inside = sortedNames(10, 'k')
  const filled = (config = {}): KeyRig =>
    built({ ...fourPartitions, config }).write([...sortedNames(200, 'j'), ...inside, ...sortedNames(200, 'l')])

  test('reads only the records with its prefix', () => {
    const rig = filled()
    rig.adopt(withIndex('k'))
    const [visit, borrow] = [vi.spyOn(rig.store, 'visit'), vi.spyOn(rig.store, 'borrow')]
    rig.build()
    expect([visit.mock.calls.length, borrow.mock.calls.length, rig.events]).toEqual([0, 10, ['index-built v 10']])
    expect(rig.ask({ number: 1 })).toMatchObject({ entries: { length: 10 }, unbuilt: [] })
  })

  test('scans the partitions if it covers the whole bucket', () => {
    const rig = built(fourPartitions).write(inside)
    rig.adopt(withIndex('k', 'k'))
    const borrow = vi.spyOn(rig.store, 'borrow')
    expect([rig.build().ask({ number: 1 }).entries.length, borrow.mock.calls.length]).toEqual([10, 0])
  })

  test('stores its position, and answers for no partition before its end', () => {
    const rig = built({ ...fourPartitions, config: { pageRecordsMax: 1 } }).write(sortedNames(70))
    rig.adopt(withIndex('k'))
    for (let steps = 65; steps > 0; steps--) rig.indexes.build.step()
    const [resumed] = new ReplicaIndexes(rig.store, rig.deps.sink, rig.deps.routes.topology).all
    expect([resumed!.afterKey, resumed!.unbuilt.size]).toEqual([sortedNames(70).sort()[63], 4])
    expect(decodeStates(rig.build().store.get(entriesPartition, statesKey)!)[0]).toMatchObject({ scanned: 70 })
  })

  test('limits the bytes of a step, and does not wait for the disk', () => {
    const rig = built().write(inside, `A1 | A1=${'a'.repeat(100_000)}@10`)
    rig.adopt(withIndex('k'))
    expect(rig.indexes.build.step()).toBe(3)
    vi.spyOn(rig.store, 'load').mockReturnValue({})
    expect([rig.indexes.build.step(), rig.build().ask({ number: 1 }).entries.length]).toEqual([1, 10])
  })

  test('builds the intact partitions if a record is corrupt', () => {
    const rig = filled()
    const partition = rig.partitionOf(inside[0]!)
    rig.store.corrupt(partition, keyOf(inside[0]!))
    rig.adopt(withIndex('k'))
    for (const _ of [1, 2]) expect(() => rig.build()).toThrow('checksum')
    expect([rig.ask({ number: 1 }).unbuilt, [...rig.trees.unreadable]]).toEqual([[partition], [partition]])
  })

  test('knows that it lacks the entries of swept keys', () => {
    const rig = built().write(['k', '\xff\xff'], 'A1 | A1=a@10~2000')
    const { sweep } = rig.indexes
    for (sweep.begin(9000); sweep.hasWork;) sweep.step()
    rig.adopt(withIndex('k'))
    expect([rig.build().entries, rig.ask({ number: 1, wallMs: 1999 })]).toEqual([[], undefined])
  })
})

describe('a request', () => {
  const names = ['a', 'b', 'c', '\xff', '\xff\xff']

  test.each<[Partial<EntriesRequest>, string[], string?]>([
    [{}, names],
    [{ reverse: true }, names.toReversed()],
    [{ reverse: true, after: '\xff', limit: 2 }, ['c', 'b'], 'b'],
    [{ gte: 'b', lt: '\xff' }, ['b', 'c']],
    [{ after: 'a', limit: 1 }, ['b'], 'b'],
    [{ gte: 'b', lt: 'b' }, []],
    [{ limit: 0 }, []],
  ])('for %j gets the keys in order', (range, entries, last = undefined) => {
    expect(built(fourPartitions).write(names).write(['b2'], plain, defaultBucket).ask(range)).toMatchObject({
      entries,
      last,
    })
  })

  test('for some partitions gets only their keys', () => {
    const all = sortedNames(40).sort()
    const rig = built(fourPartitions).write(all).write(all.slice(20), 'A2 | A2-@20')
    const selected = (name: string): boolean => rig.partitionOf(name) % 2 === 1
    expect(rig.ask({ partitions: [1, 3] }).entries.toSorted()).toEqual(all.filter(selected))
  })

  test('gets a deleted or expired key until a crash can no longer bring it back', () => {
    const rig = built().write(names).write(['other'], plain, defaultBucket).build()
    rig.write(['a', 'c'], 'A2 | A2-@20').write(['b'], 'A2 | A2=a@20~500').write(['other'], 'A2 | A2-@20', defaultBucket)
    const keysIn = (range: Partial<EntriesRequest>): string[] => rig.ask(range).entries.toSorted()
    expect([{}, { gte: 'b', lt: 'c' }, { limit: 1 }, { limit: 1, reverse: true }].map(keysIn)).toEqual([
      names,
      ['b'],
      ['a', 'b'],
      ['\xff\xff'],
    ])
    rig.store.sync()
    expect(rig.write(['d']).ask().entries).toEqual(['d', '\xff', '\xff\xff'])
  })
})

test('a quorum for some partitions needs only their replicas', () => {
  const rig = built({
    claim: [
      [1, 2, 3],
      [3, 4, 5],
    ],
  })
  const quorum = rig.indexes.quorum(siblingsBucket.number, true, [1])
  const response = { entries: [], refused: [], unverified: [], unbuilt: [] }
  const state = () => [quorum.isComplete, quorum.isBuilding, quorum.readersOf(1)]
  quorum.add(3, { ...response, unbuilt: [0] })
  expect([quorum.members, state()]).toEqual([
    [3, 4, 5],
    [false, false, 1],
  ])
  quorum.add(4, { ...response, unbuilt: [1] })
  expect(state()).toEqual([false, true, 1])
  quorum.add(5, response)
  expect(state()).toEqual([true, true, 2])
})

test('a dropped partition leaves no key entries', () => {
  const rig = built({ self: 4, config: { pageRecordsMax: 2 } }).write(['a', 'b', 'c'])
  const drop = new PartitionDrop(rig.deps, rig.trees, rig.epoch, new PartitionHandoff(rig.deps, rig.hints))
  const turn = (): number[] => drop.onTimer(rig.now) ?? [Object.keys(rig.stored()).length, rig.entries.length]
  expect([turn(), turn()]).toEqual([
    [1, 1],
    [0, 0],
  ])
})
