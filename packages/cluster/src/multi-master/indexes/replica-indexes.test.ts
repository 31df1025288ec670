import { type CatalogIndex, recordKeyOf } from '@caskade/engine'
import { IndexShape, skipMarker } from '@caskade/engine/internal'
import { describe, expect, test, vi } from 'vitest'
import { gates } from '../../port/protocol.js'
import type { Topology } from '../../port/topology.js'
import { entriesPartition } from '../../store/replica-store.js'
import { StoreError } from '../../store/store-error.js'
import { keyOf, ReplicaRig, type RigOptions, sortedNames, statusName } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { stateOf } from '../../testing/test-records.js'
import { PartitionDrop } from '../convergence/partition-drop.js'
import { PartitionHandoff } from '../convergence/partition-handoff.js'
import { encodeRecord } from '../record/record-format.js'
import { decodeExpiry, entriesOf, statesKey } from '../replication/index-entry-format.js'
import { ReplicaIndexes } from '../replication/replica-indexes.js'
import { partitionOf } from '../replication/stored-key.js'
import type { CheckPosition, CheckResponse, EntriesRequest, EntriesResponse } from './index-messages.js'
import { MultiMasterIndexes } from './multi-master-indexes.js'

const byV: CatalogIndex = { name: 'v', prefix: 'k', paths: ['v'], number: 1 }
const other: CatalogIndex = { ...byV, name: 'w', number: 2 }
const withIndexes = (...indexes: CatalogIndex[]) =>
  ({ catalog: { revision: 1, value: { indexes, indexCount: 2 } } }) as unknown as Partial<Topology>
const inBucket = ({ name }: { name: string }, prefix = '') =>
  ({ prefix, multiMaster: name, ttlMs: 0, state: 'active', since: 1 }) as const

/** A record in the notation of test-records.ts, where the value `ab` stands for `{"v": ["a", "b"]}`. */
function documents(text: string): Uint8Array {
  const state = stateOf(text)
  const siblings = state.siblings.map((each) => {
    const json = JSON.stringify({ v: [...Buffer.from(each.value).toString()] })
    return each.tombstone ? each : { ...each, value: Buffer.from(`\0${json}`) }
  })
  return encodeRecord({ ...state, siblings })
}

/** Its indexes are alone in the store, so that their steps can be counted. key-index.test.ts has them beside a key index. */
class IndexRig extends ReplicaRig {
  readonly indexes = new MultiMasterIndexes(this.deps)

  constructor(options: RigOptions = {}) {
    super({
      protocol: gates.keyOrder.protocol - 1,
      prefixes: [inBucket(siblingsBucket)],
      ...withIndexes(byV),
      ...options,
    })
  }

  get local(): ReplicaIndexes {
    return this.deps.local.indexes
  }

  partitionOf(name: string): number {
    return partitionOf(keyOf(name), this.deps.routes.topology.partitions)
  }

  write(name: string, record: string, bucket = siblingsBucket): string {
    return statusName(
      this.deps.local.applyWrite(this.partitionOf(name), keyOf(name, bucket), documents(record), bucket),
    )
  }

  /** Stores records behind the back of the indexes. */
  preload(names: readonly string[], record = 'A1 | A1=a@10'): this {
    for (const name of names) this.store.put(this.partitionOf(name), keyOf(name), documents(record))
    return this
  }

  build(): this {
    while (this.indexes.build.hasWork) this.indexes.build.step()
    return this
  }

  /** Each entry's index, value, key and expiry. */
  get entries(): string[] {
    return this.store
      .peekAll(entriesPartition)
      .filter(({ key }) => Buffer.compare(key, statesKey) !== 0)
      .map(({ key, record }) => {
        const [, number, value] = /0{7}(\d).(\w)/s.exec(Buffer.from(key).toString('latin1'))!
        return `${number} ${value} ${Buffer.from(recordKeyOf(key))} ${decodeExpiry(record)}`.replace(' Infinity', '')
      })
      .sort()
  }

  /** The indexes as the next process would find them. */
  restarted(fields: Partial<Topology> = {}): ReplicaIndexes {
    return new ReplicaIndexes(this.store, this.deps.sink, { ...this.deps.routes.topology, ...fields })
  }

  ask(fields: Partial<EntriesRequest> = {}): EntriesResponse | undefined {
    const all = {
      epoch: this.deps.routes.epoch,
      number: 1,
      wallMs: 1000,
      gte: '',
      lt: '\xff',
      reverse: false,
      limit: 9,
    }
    return this.indexes.handleRequest({ about: 'index-entries', ...all, ...fields }, this.now) as EntriesResponse
  }

  /** Runs a whole check, and returns its totals and its number of steps. */
  check(members = [1, 2, 3], bucket = siblingsBucket.number) {
    const all = { records: 0, entries: 0, missing: [] as string[], extra: [] as string[], steps: 0 }
    for (let next: CheckPosition | undefined = { partition: 0 }; next !== undefined; all.steps++) {
      const request = { about: 'index-check', epoch: this.deps.routes.epoch, number: 1, wallMs: 1000, members } as const
      const step = this.indexes.handleRequest({ ...request, bucket, ...next }, this.now) as CheckResponse
      all.records += step.records
      all.entries += step.entries
      all.missing.push(...step.missing)
      all.extra.push(...step.extra)
      next = step.next
    }
    return all
  }
}

const valuesIn = (response: EntriesResponse | undefined): string => response!.entries.map((each) => each[1]).join('')

describe('writes', () => {
  test('all siblings have entries, with their latest expiry', () => {
    const rig = new IndexRig()
    rig.write('k', 'A1 B1 C1 | C1=ab@30~2000 B1=bc@20~5000 A1=ac@10')
    expect(rig.entries).toEqual(['1 a k', '1 b k 5000', '1 c k'])
    rig.write('k', 'A2 B1 | A2=b@40~3000')
    expect(rig.entries).toEqual(['1 a k 2000', '1 b k 3000'])
    rig.write('k', 'A3 B1 C1 | A3-@50')
    expect(rig.entries).toEqual([])
  })

  test('only keys of the bucket with the prefix have entries, and only their writes need the old record', () => {
    const rig = new IndexRig()
    rig.write('j', 'A1 | A1=a@10')
    rig.write('k', 'A1 | A1=a@10', defaultBucket)
    expect(rig.entries).toEqual([])
    expect(['j', 'k'].map((name) => rig.local.concerns(keyOf(name)))).toEqual([false, true])
  })

  test('a write changes only the entries that differ, in the indexes that cover its key', () => {
    const rig = new IndexRig(withIndexes(byV, { ...other, prefix: 'j' }))
    rig.write('k', 'A1 | A1=ab@10')
    expect(rig.local.changesOf(keyOf('k'), rig.store.get(0, keyOf('k')), documents('A2 | A2=bc@20'))).toMatchObject([
      { values: '\x14a\0', expiresAt: 0 },
      { values: '\x14c\0', expiresAt: Number.POSITIVE_INFINITY },
    ])
  })

  test('a crash keeps a record with its entries, or neither', () => {
    for (const lost of [0, 1]) {
      const rig = new IndexRig()
      rig.write('k', 'A1 | A1=ab@10')
      rig.store.sync()
      rig.write('k', 'A2 | A2=cd@20')
      rig.store.crash(rig.store.ticket - lost)
      expect(rig.entries).toEqual(lost ? ['1 a k', '1 b k'] : ['1 c k', '1 d k'])
      expect(rig.stored().k).toContain(lost ? 'A1 |' : 'A2 |')
    }
  })

  test('a full disk takes no value, but a deletion and the drop of the index', () => {
    const rig = new IndexRig()
    for (const name of ['k1', 'k2']) rig.write(name, 'A1 | A1=a@10')
    rig.store.shortage = 'reserve'
    expect([rig.write('k1', 'A2 | A2=b@20'), rig.write('k2', 'A2 | A2-@20'), rig.entries]).toEqual([
      'diskFull',
      'ok',
      ['1 a k1'],
    ])
    rig.adopt(withIndexes())
    expect(rig.store.peekAll(entriesPartition)).toEqual([])
  })

  test('beyond 4 MiB of entries, the older siblings of a record get only a marker', () => {
    const siblings = Array.from({ length: 20 }, (_, i) => ({
      ...stateOf(`A20 | A${20 - i}=x@${100 - i}`).siblings[0]!,
      value: Buffer.from(`\0${JSON.stringify({ v: Array.from({ length: 60 }, (_, n) => 100 * i + n) })}`),
    }))
    const record = encodeRecord({ ...stateOf('A20 | A20=x@1'), siblings })
    const entries = [...entriesOf(IndexShape.of(byV), keyOf('k'.repeat(4096)), record).keys()]
    expect([entries.length, entries.at(-1)]).toEqual([18 * 60 + 1, skipMarker.longArrays])
  })

  test('a purge removes the entries of an expired record', () => {
    const rig = new IndexRig()
    rig.write('k', 'A1 | A1=a@10~20')
    rig.deps.local.purge(0, keyOf('k'), rig.store.get(0, keyOf('k'))!)
    expect([rig.entries, rig.stored()]).toEqual([[], {}])
  })
})

describe('the set of indexes', () => {
  test('before the gate, has none that is strong, or spans two stores', () => {
    const numbersOf = (options: RigOptions) => new IndexRig(options).local.all.map(({ bucket }) => bucket)
    const nested = inBucket(defaultBucket, 'k:')
    expect(numbersOf({})).toEqual([siblingsBucket.number])
    expect(numbersOf({ prefixes: [inBucket(siblingsBucket), inBucket(defaultBucket, 'k')] })).toEqual([
      defaultBucket.number,
    ])
    expect(numbersOf({ prefixes: [inBucket(siblingsBucket), { ...nested, state: 'creating' }] })).toHaveLength(1)
    for (const options of [{ prefixes: [] }, { prefixes: [inBucket(siblingsBucket), nested] }])
      expect(numbersOf(options)).toEqual([])
  })

  test('a cluster that never had an index neither reads nor writes entries', () => {
    const rig = new IndexRig({ catalog: undefined as never })
    rig.local.verify()
    expect([rig.local.isVerifying, rig.store.ticket]).toEqual([false, rig.local.rebuild() ?? rig.store.ticket])
    rig.adopt({})
    expect([rig.indexes.build.hasWork, rig.indexes.entriesPerRecord, rig.store.peekAll(entriesPartition)]).toEqual([
      false,
      0,
      [],
    ])
  })

  test('a dropped index loses its entries, also if the node was down', () => {
    for (const drop of [
      (rig: IndexRig) => rig.adopt(withIndexes(other)),
      (rig: IndexRig) => rig.restarted(withIndexes(other)),
    ]) {
      const rig = new IndexRig(withIndexes(byV, other)).preload(['k']).build()
      drop(rig)
      expect([rig.entries, rig.restarted(withIndexes(byV, other)).all.map(({ unbuilt }) => unbuilt.size)]).toEqual([
        ['2 a k'],
        [1, 0],
      ])
    }
  })

  test('two buckets keep separate entries of one key, through rebuilds, restarts and the end of either', () => {
    const protocol = gates.spanningIndexes.protocol
    const rig = new IndexRig().preload(['k:1']).build()
    const both = [inBucket(siblingsBucket), inBucket(defaultBucket, 'k:')]
    rig.adopt({ protocol, prefixes: both })
    rig.build().write('k:1', 'A1 | A1=a@10', defaultBucket)
    rig.write('k:2', 'A1 | A1=b@10', defaultBucket)
    const valuesAt = ({ number }: { number: number }) => valuesIn(rig.ask({ bucket: number }))
    expect([valuesAt(siblingsBucket), valuesAt(defaultBucket)]).toEqual(['a', 'ab'])
    rig.write('k:1', 'A2 | A2=c@20')
    expect([valuesAt(siblingsBucket), valuesAt(defaultBucket)]).toEqual(['c', 'ab'])
    expect(rig.check([1, 2, 3], defaultBucket.number)).toMatchObject({ missing: [], extra: [] })

    const prefixesOf = ({ all }: ReplicaIndexes) =>
      all.filter(({ number }) => number === 1).map(({ shape, unbuilt }) => [shape.entryPrefix, unbuilt.size])
    const plain = IndexShape.of(byV).entryPrefix
    const scoped = `i\0${String.fromCharCode(defaultBucket.number)}${plain}`
    expect(Object.fromEntries(prefixesOf(rig.restarted()))).toEqual({ [plain]: 0, [scoped]: 0 })
    const storedUnder = (prefix: string) =>
      rig.store.peekAll(entriesPartition).filter(({ key }) => Buffer.from(key).toString('latin1').startsWith(prefix))
        .length
    rig.adopt({ protocol, prefixes: [inBucket(defaultBucket)] })
    expect([prefixesOf(rig.local), storedUnder(plain), storedUnder(scoped)]).toEqual([[[scoped, 0]], 0, 2])
    rig.local.rebuild()
    expect([valuesIn(rig.build().ask()), prefixesOf(rig.restarted())]).toEqual(['ab', [[scoped, 0]]])
    rig.adopt({ protocol, prefixes: [] })
    expect(storedUnder(scoped)).toBe(0)
  })

  test('an index that moves to another bucket starts again', () => {
    const rig = new IndexRig().preload(['k']).build()
    rig.adopt({ prefixes: [inBucket(defaultBucket)] })
    expect([rig.entries, rig.ask()!.unbuilt]).toEqual([[], [0]])
  })

  test('if the state of a dropped index cannot be removed, the next write does that first', () => {
    const rig = new IndexRig().preload(['k']).build()
    rig.store.full = true
    rig.adopt(withIndexes())
    rig.store.full = false
    expect([rig.indexes.build.hasWork, rig.entries]).toEqual([true, ['1 a k']])
    rig.write('k', 'A2 | A2=b@20')
    expect([rig.entries, rig.restarted(withIndexes(byV)).all[0]!.unbuilt.size]).toEqual([[], 1])
  })

  test('after a report of corruption, only corrupt entries start the builds again', () => {
    const rig = new IndexRig().preload(sortedNames(1500)).build()
    const verify = (): number => {
      let steps = 0
      for (rig.local.verify(); rig.local.isVerifying; steps++) rig.local.verifyStep()
      return steps
    }
    rig.store.corrupt(0, keyOf('k1'))
    rig.store.sortStepsLeft = 2
    expect([verify(), rig.entries.length]).toEqual([3, 1500])
    expect(() => rig.check()).toThrow()
    expect([...rig.trees.unreadable]).toEqual([0])
    rig.store.corrupt(entriesPartition, rig.store.scan(entriesPartition, undefined, 1400).at(-1)!.key)
    expect([verify(), rig.entries, rig.ask()!.unbuilt]).toEqual([2, [], [0]])
  })

  test('a read that fails without corruption neither deletes entries nor skips records', () => {
    const rig = new IndexRig({ self: 4 }).preload(['k'])
    const fail = () => {
      throw new StoreError('CASKADE_IO', 'failed')
    }
    vi.spyOn(rig.store, 'visit').mockImplementationOnce(fail)
    expect(() => rig.build()).toThrow('failed')
    vi.spyOn(rig.build().store, 'visitRange').mockImplementationOnce(fail)
    expect([rig.ask(), valuesIn(rig.ask()), rig.trees.unreadable.size]).toEqual([undefined, 'a', 0])
  })

  test('the entries of the last index go again if their deletion is lost', () => {
    const rig = new IndexRig().preload(['k']).build()
    const loseLog = rig.store.flush()
    rig.adopt(withIndexes())
    loseLog(() => true)
    expect([rig.entries, rig.local.rebuild() ?? rig.entries]).toEqual([['1 a k'], []])
  })

  test('unreadable states and entries start all builds again', () => {
    const rig = new IndexRig().preload(['k']).build()
    rig.store.corrupt(entriesPartition, statesKey)
    expect([rig.restarted().all[0]!.unbuilt.size, rig.entries]).toEqual([1, []])
    for (const read of ['ask', 'check'] as const) {
      const rig = new IndexRig().preload(['k']).build()
      rig.store.corrupt(entriesPartition, rig.store.scan(entriesPartition, undefined, 1)[0]!.key)
      if (read === 'ask') expect(rig.ask()).toBeUndefined()
      else expect(() => rig.check()).toThrow()
      expect([rig.events.at(-1), rig.ask()!.unbuilt, valuesIn(rig.build().ask())]).toEqual([
        'index-rebuilding v',
        [0],
        'a',
      ])
    }
  })
})

describe('a build', () => {
  const fourPartitions = { claim: Array(4).fill([1, 2, 3]) }

  test('takes bounded steps, shows its progress, and resumes after a restart', () => {
    const rig = new IndexRig({ config: { pageRecordsMax: 2 } }).preload([...sortedNames(200), 'j'])
    const { build } = rig.indexes
    const counts = Array.from({ length: 70 }, () => build.step()!)
    expect(Math.max(...counts)).toBe(2)
    expect(rig.ask({ limit: 0 })).toMatchObject({ entries: [], unbuilt: [0], scanned: rig.entries.length })
    const [resumed] = rig.restarted().all
    expect(resumed!.scanned).toBe(counts.slice(0, 64).reduce((sum, count) => sum + count))
    expect([...resumed!.unbuilt]).toEqual([0])
    expect(resumed!.after).toHaveLength(4 + sortedNames(200)[resumed!.scanned - 1]!.length)
    expect([rig.build().entries.length, rig.events, rig.restarted().all[0]!.unbuilt.size]).toEqual([
      200,
      ['index-built v 200'],
      0,
    ])
  })

  test('limits the bytes and the partitions of a step', () => {
    const rig = new IndexRig().preload(sortedNames(9), `A1 | A1=${'a'.repeat(25_000)}@10`)
    expect(rig.indexes.build.step()).toBe(3)
    const empty = new IndexRig({ claim: Array(64).fill([1, 2, 3]) })
    expect([empty.indexes.build.step(), empty.ask()!.unbuilt.length]).toEqual([0, 32])
  })

  test('pauses for the store, and while writes are being discarded', () => {
    const rig = new IndexRig().preload(['k'])
    rig.store.sortStepsLeft = 2
    const steps = [rig.indexes.build.step()]
    rig.store.isThrottled = () => true
    steps.push(rig.indexes.build.step())
    rig.store.isThrottled = () => false
    rig.local.isLosingWrites = true
    expect([...steps, rig.indexes.build.step(), rig.entries]).toEqual([undefined, undefined, undefined, []])
  })

  test('stops on a nearly full disk, and says so until there is room', () => {
    const rig = new IndexRig().preload(['k'])
    rig.store.shortage = 'margin'
    expect(() => rig.build()).toThrow('free space, or drop the index')
    expect([rig.ask({ limit: 0 })!.problem?.code, rig.ask()!.problem, rig.entries]).toEqual([
      'CASKADE_DISK_FULL',
      undefined,
      [],
    ])
    rig.store.shortage = undefined
    expect([
      rig.build().ask({ limit: 0 })!.problem,
      rig.indexes.build.errors.get(IndexShape.of(byV).entryPrefix),
      rig.entries,
    ]).toEqual([undefined, undefined, ['1 a k']])
    const empty = new IndexRig()
    empty.store.shortage = 'reserve'
    expect(empty.build().ask()!.unbuilt).toEqual([])
  })

  test('reports a corrupt partition, and builds the others first', () => {
    const names = sortedNames(40)
    const rig = new IndexRig({ ...fourPartitions, config: { pageRecordsMax: 2 } }).preload(names)
    const corrupt = names.findLast((name) => rig.partitionOf(name) === 1)!
    rig.store.corrupt(1, keyOf(corrupt))
    for (const unbuilt of [[2, 3, 1], [1]]) {
      expect(() => rig.build()).toThrow('checksum')
      expect(rig.ask()!.unbuilt).toEqual(unbuilt)
    }
    expect([[...rig.trees.unreadable], rig.preload([corrupt]).build().entries.length]).toEqual([[1], 40])
  })

  test('that is blocked neither delays another, nor lends it its error, nor repeats its work', () => {
    const prefixes = [inBucket(siblingsBucket), inBucket(defaultBucket, 'j')]
    const rig = new IndexRig({
      ...withIndexes(byV, { ...other, prefix: 'j' }),
      prefixes,
      config: { pageRecordsMax: 1 },
    })
    const names = sortedNames(3)
    rig.preload(names).store.corrupt(0, keyOf(names[2]!))
    for (const name of sortedNames(20, 'j')) rig.write(name, 'A1 | A1=a@10', defaultBucket)
    for (const _ of [1, 2, 3]) expect(() => rig.build()).toThrow('checksum')
    expect([1, 2].map((number) => rig.ask({ number, limit: 0 }))).toMatchObject([
      { unbuilt: [0], scanned: 2, problem: { code: 'CASKADE_CORRUPTION' } },
      { unbuilt: [], scanned: 20, problem: undefined },
    ])
  })

  test('that has failed goes on before a long one has ended', () => {
    const rig = new IndexRig({ ...withIndexes(byV, other), config: { pageRecordsMax: 1 } }).preload(sortedNames(200))
    rig.store.shortage = 'margin'
    expect(() => rig.build()).toThrow('too full')
    rig.store.shortage = undefined
    for (let steps = 70; steps > 0; steps--) rig.indexes.build.step()
    expect([rig.indexes.build.errors.size, rig.local.all.every(({ scanned }) => scanned > 0)]).toEqual([0, true])
  })

  test('passes over corruption in a partition of other nodes', () => {
    const rig = new IndexRig({ self: 4 }).preload(['k'])
    rig.store.corrupt(0, keyOf('k'))
    expect(rig.build().ask()!.unbuilt).toEqual([])
  })

  test('of two indexes takes turns', () => {
    const rig = new IndexRig({ ...withIndexes(byV, other), config: { pageRecordsMax: 1 } }).preload(sortedNames(9))
    for (let steps = 4; steps > 0; steps--) rig.indexes.build.step()
    expect(rig.local.all.map(({ scanned }) => scanned)).toEqual([2, 2])
  })
})

describe('a dropped partition', () => {
  function dropOf() {
    const rig = new IndexRig({ self: 4, config: { pageRecordsMax: 2 } }).preload(['k1', 'k2', 'k3', 'j']).build()
    const drop = new PartitionDrop(rig.deps, rig.trees, rig.epoch, new PartitionHandoff(rig.deps, rig.hints))
    return { rig, turn: () => drop.onTimer(rig.now) ?? Object.keys(rig.stored()).length }
  }

  test('loses each record together with its entries', () => {
    const { rig, turn } = dropOf()
    expect([turn(), rig.check()]).toMatchObject([2, { missing: [], extra: [] }])
    expect([turn(), turn(), rig.entries, rig.events.at(-1)]).toEqual([0, 0, [], 'partition-dropped 0 1'])
  })

  test('with corrupt records is dropped at once, and the index is built again', () => {
    const { rig, turn } = dropOf()
    turn()
    for (const name of Object.keys(rig.stored())) rig.store.corrupt(0, keyOf(name))
    expect([turn(), rig.entries, rig.indexes.build.hasWork]).toEqual([0, [], true])
  })
})

describe('a request for entries', () => {
  const filled = (options?: RigOptions) => {
    const rig = new IndexRig(options).build()
    rig.write('k', 'A1 B1 | B1=ace@20 A1=bd@10~2000')
    return rig
  }

  test('gets pages in both directions, within its bounds', () => {
    const rig = filled()
    for (const [reverse, pages] of [
      [false, ['bc', 'd']],
      [true, ['dc', 'b']],
    ] as const) {
      const range = { gte: '\x14b', lt: '\x14e', reverse, limit: 2 }
      const first = rig.ask(range)!
      const second = rig.ask({ ...range, after: first.last })!
      expect([valuesIn(first), valuesIn(second), first.last, second.last]).toEqual([
        ...pages,
        first.entries[1],
        undefined,
      ])
      expect(valuesIn(rig.ask({ ...range, after: reverse ? '\xff' : '' }))).toBe(pages[0])
      expect(valuesIn(rig.ask({ ...range, after: reverse ? '' : '\xff' }))).toBe('')
    }
  })

  test("leaves out what has expired by the sender's time, and skips only so many", () => {
    const rig = filled()
    rig.wallMs = 9000
    expect([1999, 2000].map((wallMs) => valuesIn(rig.ask({ wallMs })))).toEqual(['abcde', 'ace'])
    const page = filled({ config: { pageRecordsMax: 2 } }).ask({ wallMs: 2000 })!
    expect([valuesIn(page), page.last![1]]).toEqual(['a', 'b'])
  })

  test('has a limit on its bytes', () => {
    const rig = new IndexRig().preload(sortedNames(100, 'k'.repeat(4000))).build()
    expect(rig.ask({ limit: 100 })!.entries).toHaveLength(66)
  })

  test('gets no response in another topology, or from a disk that may be an old copy', () => {
    const rig = filled()
    expect([rig.ask({ epoch: 2 }), rig.ask({ number: 2 })]).toEqual([undefined, undefined])
    rig.indexes.isCheckingDisk = () => true
    expect(rig.ask()).toBeUndefined()
  })

  test('names the partitions that the node may not have whole', () => {
    const rig = filled()
    expect(rig.ask()).toMatchObject({ refused: [], unverified: [], unbuilt: [] })
    rig.losePower().watermarks.markIncomplete(0)
    expect(rig.ask()).toMatchObject({ refused: [0], unverified: [0] })
    rig.deps.unverified.markVerified(0, siblingsBucket)
    expect(rig.ask()!.unverified).toEqual([])
  })
})

describe('a sweep', () => {
  function sweep(rig: IndexRig, earliestMs: number): number[] {
    const counts: number[] = []
    for (rig.indexes.sweep.begin(earliestMs); rig.indexes.sweep.hasWork;) counts.push(rig.indexes.sweep.step()!)
    return counts
  }
  const swept = () => {
    const rig = new IndexRig().build()
    rig.write('k', 'A1 B1 C1 | C1=a@30~2000 B1=b@20~5000 A1=c@10')
    sweep(rig, 3000)
    return rig
  }

  test('removes entries a second after their expiry, and is due only then', () => {
    const rig = swept()
    expect([rig.entries, rig.check().missing]).toEqual([['1 b k 5000', '1 c k'], []])
    expect([5999, 6000].map((wallMs) => rig.indexes.sweep.isDue(wallMs))).toEqual([false, true])
    expect([sweep(rig, 6000), rig.entries, rig.indexes.sweep.isDue(1e12)]).toEqual([[1], ['1 c k'], false])
    rig.write('k2', 'A1 | A1=a@10~9000')
    expect([9999, 10_000].map((wallMs) => rig.indexes.sweep.isDue(wallMs))).toEqual([false, true])
  })

  test('leaves the entry of a record that has got a later expiry', () => {
    const rig = swept()
    rig.write('k', 'A2 B1 C1 | A2=a@40~9000')
    expect([sweep(rig, 6000), rig.entries]).toEqual([[0], ['1 a k 9000']])
  })

  test('is undone for a clock that is earlier, also after a restart, and answers it only then', () => {
    const rig = swept()
    expect([rig.restarted().all[0]!.sweptMs, valuesIn(rig.ask({ wallMs: 2000 }))]).toEqual([2000, 'bc'])
    expect([sweep(rig, 2000), rig.indexes.build.hasWork, rig.indexes.sweep.isDue(2000)]).toEqual([[], false, false])
    expect([rig.ask({ wallMs: 1999 }), rig.indexes.sweep.isDue(1999)]).toEqual([undefined, true])
    sweep(rig, 1999)
    expect(valuesIn(rig.build().ask({ wallMs: 1999 }))).toBe('abc')
  })

  test.each([false, true])('of a large index pauses, except where a query is slow (reverse: %s)', (reverse) => {
    const rig = new IndexRig().preload(sortedNames(20_000), 'A1 | A1=a@10')
    rig.preload(sortedNames(1500, 'kb'), 'A1 | A1=b@10~2500').preload(['kc'], 'A1 | A1=c@10').build()
    expect(sweep(rig, 3000)).toHaveLength(21)
    expect([5150, 5151].map((wallMs) => rig.indexes.sweep.isDue(wallMs))).toEqual([false, true])
    let after: string | undefined
    do after = rig.ask({ gte: '\x14b', wallMs: 4000, reverse, after })!.last
    while (after !== undefined)
    expect([rig.indexes.sweep.isDue(4000), sweep(rig, 4000).length < 10]).toEqual([true, true])
    expect(rig.entries.length).toBeLessThan(20_010)
  })

  test('waits for the store, and ends with its index', () => {
    const rig = swept()
    rig.indexes.sweep.begin(6000)
    rig.store.sortStepsLeft = 2
    expect(rig.indexes.sweep.step()).toBeUndefined()
    rig.adopt(withIndexes())
    expect([rig.indexes.sweep.step(), rig.indexes.sweep.hasWork]).toEqual([0, false])
  })
})

describe('a check', () => {
  test('counts live records and entries at the first replica, in bounded steps', () => {
    const rig = new IndexRig({ self: 2, claim: Array(128).fill([1, 2, 3]) })
      .preload([...sortedNames(1200), 'j'])
      .build()
    rig.write('k0', 'A2 | A2-@20')
    rig.write('k1', 'A2 | A2=a@20~1000')
    expect(rig.check()).toEqual({ records: 0, entries: 0, missing: [], extra: [], steps: 6 })
    expect(rig.check([2, 3])).toMatchObject({ records: 1198, entries: 1198 })
  })

  test('finds missing entries, wrong expiries and extra entries, but none missing during a build', () => {
    const rig = new IndexRig().preload(['k1', 'k2', 'k3'])
    expect(rig.check()).toMatchObject({ records: 3, missing: [] })
    rig.build().preload(['k1'], 'A2 | A2=ab@20').preload(['k2'], 'A2 | A2=a@20~5000').preload(['k3'], 'A2 | A2-@20')
    rig.write('k'.repeat(5000), 'A1 | A1=a@10')
    rig.store.remove(0, keyOf('k3'))
    const { missing, extra } = rig.check()
    expect([missing.sort(), extra]).toEqual([['k1', 'k2'], ['k3']])
  })

  test('reads about a MiB of records in a step', () => {
    const rig = new IndexRig().preload(sortedNames(5), `A1 | A1=${'a'.repeat(150_000)}@10`).build()
    expect(rig.check()).toEqual({ records: 5, entries: 5, missing: [], extra: [], steps: 6 })
  })
})

test('the estimate of entries per record weighs the buckets by their size', () => {
  const rig = new IndexRig().preload(sortedNames(3000), 'A1 | A1=ab@10')
  expect([rig.indexes.entriesPerRecord, rig.build().indexes.entriesPerRecord]).toEqual([0, 2])
  for (const name of sortedNames(10)) rig.write(name, 'A1 | A1=a@10', defaultBucket)
  rig.store.sortStepsLeft = 2
  expect(rig.indexes.entriesPerRecord).toBe(2)
  expect(rig.indexes.entriesPerRecord).toBeCloseTo(2, 1)
  expect(rig.indexes.entriesPerRecord).toBeLessThan(2)
})
