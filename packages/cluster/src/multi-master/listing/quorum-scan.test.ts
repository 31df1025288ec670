import { describe, expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import { keyOf, nameOf, ReplicaRig, type RigOptions, sortedNames } from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket, text, valuesOf } from '../../testing/small-cluster.js'
import { recordOf, recordText } from '../../testing/test-records.js'
import { partitionOf } from '../replication/stored-key.js'
import { BucketScans } from './bucket-scans.js'
import type { QuorumScanRange } from './quorum-scan.js'
import {
  type CompareResponse,
  decodeScannedRecords,
  encodeHashes,
  type ScanResponse,
  scanKeyOf,
  scanKeyText,
} from './scan-format.js'

/** The keys `a` to `d` of partition 0 and `e` to `h` of partition 1, in the order of the stores. */
const names = [0, 1].flatMap((partition) =>
  sortedNames(40)
    .filter((name) => partitionOf(keyOf(name), 2) === partition)
    .slice(0, 4),
)
const nameFor = (letter: string) => names[letter.charCodeAt(0) - 97]!
const letterOf = (key: Uint8Array) => 'abcdefgh'[names.indexOf(Buffer.from(key).toString())]
const partitionFor = (letter: string) => Number(letter >= 'e')

const two = 'A1 B1 | A1=x@1 B1=y@2'
const older = 'A1 | A1=x@1'
const deleted = 'A1 B1 C1 | C1-@3'

class Cluster {
  readonly rigs: ReplicaRig[] = []
  /** Members that do not respond. */
  readonly silent = new Set<number>()
  readonly failedBefore = new Set<number>()
  /** The calls of each round. */
  rounds: string[] = []

  constructor(options: RigOptions = {}, quorums: Partial<Bucket> = {}, pageSizes: number[] = []) {
    const buckets = [defaultBucket, { ...siblingsBucket, ...quorums }]
    for (let self = 1; self <= 5; self++) {
      const config = { pageRecordsMax: pageSizes[self - 1] ?? 100 }
      this.rigs[self] = new ReplicaRig({
        claim: [
          [1, 2, 3],
          [1, 2, 3],
        ],
        buckets,
        self,
        config,
        ...options,
      })
    }
  }

  put(letters: string, record = two, members = [1, 2, 3, 4, 5]): this {
    for (const member of members)
      for (const letter of letters)
        this.rigs[member]!.put({ [nameFor(letter)]: record }, siblingsBucket, partitionFor(letter))
    return this
  }

  /** Describes a page: agreed keys with their values, differing ones with `?` and any r, and `..` before its last key. */
  page(range: Partial<QuorumScanRange> = {}, through = 1): string | undefined {
    const host = { wallMs: () => 1000, hasFailed: (member: number) => this.failedBefore.has(member) }
    const all = {
      bucket: 1,
      partitions: [0, 1],
      after: undefined,
      gte: text(''),
      lt: undefined,
      limit: 100,
      bytesMax: 1e6,
    }
    const scan = new BucketScans(this.rigs[through]!.deps).page(host, { ...all, detail: 'none', ...range })
    this.rounds = []
    let round = scan.next()
    for (; !round.done; round = scan.next()) {
      this.rounds.push(
        round.value
          .map(({ member, request }) => `${member} ${request.about.slice(7)} ${request.partitions}`)
          .join('; '),
      )
      for (const { member, request, onResponse } of round.value) {
        const response = new BucketScans(this.rigs[member]!.deps).handleRequest(
          JSON.parse(JSON.stringify(request)),
          1000,
        )
        if (response !== undefined && !this.silent.has(member)) onResponse(JSON.parse(JSON.stringify(response)))
      }
    }
    if (round.value === undefined) return undefined
    const { keys, last } = round.value
    const words = keys.map(
      ({ key, differs, r, result }) =>
        `${letterOf(key)}${differs ? '?' : ''}${r ?? ''}${result ? `=${valuesOf(result)}` : ''}`,
    )
    return [...words, ...(last === undefined ? [] : [`..${letterOf(last)}`])].join(' ')
  }

  pages(range: Partial<QuorumScanRange> = {}, through = 1): (string | undefined)[] {
    const pages = [this.page(range, through)]
    while (pages.length < 20 && pages.at(-1)?.includes('..'))
      pages.push(this.page({ ...range, after: text(nameFor(pages.at(-1)!.at(-1)!)) }, through))
    return pages
  }
}

describe('a quorum scan', () => {
  test('scans its own replica, compares with one other for each partition, and returns all siblings', () => {
    const cluster = new Cluster({
      claim: [
        [1, 2, 3],
        [1, 3, 2],
      ],
    })
      .put('abe')
      .put('f', older)
    cluster.rigs[1]!.put({ [nameFor('c')]: older }, defaultBucket)
    expect(cluster.page({ detail: 'values' })).toBe('a=y,x b=y,x e=y,x f=x')
    expect(cluster.rounds).toEqual(['1 scan 0,1', '2 compare 0; 3 compare 1'])
  })

  test('omits deleted and expired keys, but not a key with one live sibling', () => {
    const cluster = new Cluster().put('a', deleted).put('b', 'A1 | A1=x@1~1000').put('c', 'A1 B1 | A1-@3 B1=y@2~1001')
    expect(cluster.put('e', deleted, [1]).put('f', deleted, [2]).page({ detail: 'values' })).toBe('c=y')
  })

  test.each([
    ['is missing at the first replica', undefined, two],
    ['is missing at the second replica', two, undefined],
    ['lacks a sibling at the first replica', older, two],
    ['lacks a sibling at the second replica', two, older],
    ['is deleted at the first replica', deleted, two],
    ['is deleted at the second replica', two, deleted],
  ])('flags each key once, in order, that %s', (_, first, second) => {
    const cluster = new Cluster().put('bg')
    if (first !== undefined) cluster.put('acdefh', first, [1])
    if (second !== undefined) cluster.put('acdefh', second, [2, 3])
    expect(cluster.page()).toBe('a? b c? d? e? f? g h?')
  })

  test('lists a key once that two other replicas report', () => {
    const cluster = new Cluster({}, { r: 3, w: 1 })
      .put('b')
      .put('ac', two, [2, 3])
      .put('d', two, [3])
      .put('e', two, [2])
    expect(cluster.page()).toBe('a? b c? d? e?')
    expect(cluster.rounds).toEqual(['1 scan 0,1', '2 compare 0,1', '3 compare 0,1'])
  })

  test.each([[[1]], [[2]], [[1, 2]]])('flags values and deletions that are not durable at %j', (members) => {
    const cluster = new Cluster().put('abc').put('c', deleted)
    for (const member of members)
      for (const [letter, record] of [
        ['a', two],
        ['c', deleted],
      ] as const)
        cluster.rigs[member]!.deps.local.put(0, keyOf(nameFor(letter)), undefined, recordOf(record))
    expect(cluster.page()).toBe('a? b c?')
  })

  test('with r = 1 asks nobody else, but flags what is not durable', () => {
    const cluster = new Cluster({}, { r: 1, w: 3 }).put('ab')
    cluster.rigs[1]!.deps.local.put(0, keyOf(nameFor('b')), undefined, recordOf(two))
    expect([cluster.page(), cluster.rounds]).toEqual(['a b?', ['1 scan 0,1']])
  })

  test.each([
    [{ limit: 1 }, ['a ..a', 'b ..b', 'c ..c', 'e ..e', 'f ..f', '']],
    [{ limit: 2 }, ['a b ..b', 'c e ..e', 'f']],
    [{ limit: 5 }, ['a b c e f ..f', '']],
    [{ bytesMax: 1 }, ['a ..a', 'b ..b', 'c ..c', 'e ..e', 'f ..f', '']],
    [{ partitions: [1] }, ['e f']],
  ])('with %j has the pages %j', (range, pages) => {
    expect(new Cluster().put('abcef').pages(range)).toEqual(pages)
  })

  test('does not compare partitions after the end of the page', () => {
    const cluster = new Cluster().put('abe').put('cf', two, [2])
    cluster.rigs[2]!.watermarks.incomplete.add(1)
    expect([cluster.page({ limit: 2 }), cluster.rounds]).toEqual(['a b ..b', ['1 scan 0,1', '2 compare 0']])
  })

  test.each([
    [[], ['1 scan 0; 2 scan 1', '2 compare 0']],
    [[1], ['1 scan 0; 2 scan 1', '2 scan 0', '3 compare 0']],
  ])('ends at the earlier of two partial replies, with the silent members %j', (silent, rounds) => {
    const cluster = new Cluster().put('abcefg')
    for (const member of silent) cluster.silent.add(member)
    expect([cluster.page({ limit: 2 }, 4), cluster.rounds]).toEqual(['a b ..b', rounds])
    expect(cluster.pages({ limit: 2 }, 4)).toEqual(['a b ..b', 'c e f ..f', 'g'])
  })

  test('ends where a comparison ends, and drops the records and differences after that', () => {
    const cluster = new Cluster({}, { r: 3, w: 1 }, [100, 100, 1]).put('acdef').put('b', two, [3]).put('g', two, [2])
    expect(cluster.pages()).toEqual(['a b? ..b', 'c d ..d', 'e f ..f', 'g?'])
  })

  test('goes on after pages that have only tombstones', () => {
    const cluster = new Cluster({}, {}, [2]).put('abce', deleted).put('df')
    expect(cluster.pages()).toEqual(['..b', 'd ..d', 'f ..f', ''])
  })

  test('lists every key of either replica once, whatever the replicas have and wherever their replies end', () => {
    const subsets = ['', 'abcdefgh', 'aceg', 'bcfh']
    for (const first of subsets)
      for (const second of subsets)
        for (const pageSizes of [
          [1, 3],
          [3, 1],
          [100, 2],
        ]) {
          const cluster = new Cluster({}, {}, pageSizes).put(first, two, [1]).put(second, two, [2])
          const listed = cluster
            .pages({ limit: 4 })
            .join(' ')
            .split(' ')
            .filter((word) => /^\w/.test(word))
          const expected = [...new Set(first + second)].sort()
          expect(listed).toEqual(
            expected.map((each) => (first.includes(each) && second.includes(each) ? each : `${each}?`)),
          )
        }
  })

  test('includes its lower bound and excludes its upper bound, at both replicas', () => {
    const [, gte, middle, lt] = [...names].sort()
    const expected = names.flatMap((name) => (name === gte || name === middle ? letterOf(text(name)) : []))
    const range = { gte: text(gte!), lt: text(lt!) }
    expect(new Cluster().put('abcdefgh').page(range)).toBe(expected.join(' '))
    expect(new Cluster().put('abcdefgh', two, [2]).page(range)).toBe(`${expected.join('? ')}?`)
  })

  const failures: Record<string, (cluster: Cluster, member: number) => unknown> = {
    'is silent': (cluster, member) => cluster.silent.add(member),
    'has another epoch': (cluster, member) => cluster.rigs[member]!.adopt({}),
    'is refetching': (cluster, member) => cluster.rigs[member]!.watermarks.incomplete.add(0),
    'has a corrupt record': (cluster, member) => cluster.rigs[member]!.store.corrupt(0, keyOf(nameFor('b'))),
  }

  test.each(Object.entries(failures))('replaces a replica that %s, and fails if two do', (_, fail) => {
    for (const member of [1, 2]) {
      const cluster = new Cluster().put('abc').put('d', two, [3])
      fail(cluster, member)
      expect(cluster.page({ partitions: [0] }, 4)).toBe('a b c d?')
      expect(cluster.rounds).toEqual(['1 scan 0', member === 1 ? '2 scan 0' : '2 compare 0', '3 compare 0'])
      fail(cluster, 3)
      expect(cluster.page({ partitions: [0] }, 4)).toBeUndefined()
      fail(cluster, 3 - member)
      expect([cluster.page({}, 4), cluster.rounds.filter((round) => round.includes('compare'))]).toEqual([
        undefined,
        [],
      ])
    }
  })

  test('fails if only one of its partitions lacks a quorum', () => {
    const cluster = new Cluster().put('ae')
    for (const member of [2, 3]) cluster.rigs[member]!.watermarks.incomplete.add(1)
    expect(cluster.page()).toBeUndefined()
  })

  test('asks suspected and recently failed replicas last, and dead ones never', () => {
    const cluster = new Cluster({ claim: [[1, 2, 3, 4, 5], [1]] }, { n: 5, r: 3, w: 3 }).put('a')
    cluster.rigs[5]!.verdicts.set(1, 'dead').set(2, 'suspect')
    cluster.failedBefore.add(3).add(5)
    expect(cluster.page({ partitions: [0], queriesAll: true }, 5)).toBe('a')
    expect(cluster.rounds).toEqual(['5 scan 0', '4 compare 0', '2 compare 0', '3 compare 0'])
  })

  test.each([
    [{ r: 2 }, [], 'a?3'],
    [{ r: 2 }, [2], 'a?'],
    [{ r: 1, w: 3 }, [2], 'a?2'],
    [{ r: 1, n: 5, w: 5 }, [2, 4, 5], 'a?'],
    [{ r: 1, n: 5, w: 5 }, [2, 4], 'a?3'],
  ])('of all replicas with %j and the silent members %j gives %s', (quorums, silent, page) => {
    const cluster = new Cluster({ claim: [[1, 2, 3, 4, 5], [1]] }, quorums).put('a', two, [3])
    for (const member of silent) cluster.silent.add(member)
    expect(cluster.page({ partitions: [0], queriesAll: true })).toBe(page)
  })

  test('at a majority, compares with a second replica although r is 1, and fails without one', () => {
    const cluster = new Cluster({}, { r: 1, w: 3 }).put('a').put('b', two, [2, 3])
    expect(cluster.page({ partitions: [0] })).toBe('a')
    expect(cluster.page({ partitions: [0], atMajority: true })).toBe('a b?')
    cluster.silent.add(2).add(3)
    expect(cluster.page({ partitions: [0] })).toBe('a')
    expect(cluster.page({ partitions: [0], atMajority: true })).toBeUndefined()
  })

  test('asks three of four replicas with r = 2, and leaves the r of the reads to the bucket', () => {
    const cluster = new Cluster({ claim: [[1, 2, 3, 4], [1]] }, { n: 4, r: 2, w: 3 }).put('a', two, [3])
    expect([cluster.page({ partitions: [0] }), cluster.rounds]).toEqual([
      'a?',
      ['1 scan 0', '2 compare 0', '3 compare 0'],
    ])
  })

  test.each([
    [{ r: 1, w: 1 }, 'a? b?', ['1 scan 0', '2 compare 0', '3 compare 0']],
    [{ r: 1, w: 2 }, 'b', ['1 scan 0', '2 compare 0']],
    [
      { r: 2, w: 2, change: { n: 3, r: 2, w: 2, ownersMin: 3, copiesMin: 1 } },
      'a? b?',
      ['1 scan 0', '2 compare 0', '3 compare 0'],
    ],
  ])('with %j asks enough replicas to see each write', (quorums, page, rounds) => {
    const cluster = new Cluster({}, quorums).put('a', two, [3]).put('b').put('b', deleted, [3])
    expect([cluster.page({ partitions: [0] }), cluster.rounds]).toEqual([page, rounds])
  })

  test('with r = w = 1 goes on without dead, unreachable and damaged replicas, but not without a slow one', () => {
    const cluster = new Cluster({}, { r: 1, w: 1 }).put('a')
    cluster.rigs[2]!.watermarks.incomplete.add(0)
    expect(cluster.page()).toBe('a')
    cluster.silent.add(3)
    expect(cluster.page()).toBeUndefined()
    cluster.rigs[1]!.unreachable.add(3)
    cluster.rigs[1]!.verdicts.set(2, 'dead')
    expect([cluster.page(), cluster.rounds]).toEqual(['a', ['1 scan 0,1']])
  })

  test('during a move scans an old replica, and meets the read quorums of the new replicas too', () => {
    const cluster = new Cluster({ moves: [{ partition: 0, to: [3, 4, 5], phase: 'readOld' }] }).put('a', two, [1, 2, 3])
    expect(cluster.page({ partitions: [0] }, 4)).toBe('a?')
    expect(cluster.rounds).toEqual(['1 scan 0', '4 compare 0', '2 compare 0', '3 compare 0'])
    expect(cluster.page({ partitions: [0], queriesAll: true }, 4)).toBe('a?3')
    expect(cluster.page({ partitions: [0] }, 1)).toBe('a?')
    expect(cluster.rounds).toEqual(['1 scan 0', '2 compare 0', '3 compare 0', '4 compare 0'])
  })
})

describe('a replica', () => {
  const range = { epoch: 1, bucket: 1, partitions: [0], gte: '' }
  const scan = ({ deps }: ReplicaRig, fields = {}) =>
    new BucketScans(deps).handleRequest(
      { ...range, about: 'bucket-scan', detail: 'none', limit: 1e6, bytesMax: 1e9, ...fields },
      1000,
    ) as ScanResponse
  const compare = ({ deps }: ReplicaRig, hashes: string, fields = {}) =>
    new BucketScans(deps).handleRequest(
      { ...range, about: 'bucket-compare', hashes, ...fields },
      1000,
    ) as CompareResponse
  const lastOf = ({ last }: { last?: string | undefined }) => last && nameOf(scanKeyOf(last))

  test('sends the detail that was asked for', () => {
    const record = `A1 B1 | A1=${'x'.repeat(500)}@1 B1=yy@2`
    const rig = new ReplicaRig().put({ k: record })
    const sent = ['none', 'metadata', 'values'].map((detail) => decodeScannedRecords(scan(rig, { detail }).records)[0]!)
    expect(sent.map(({ record }) => record.length && recordText(record))).toEqual([0, two, record])
    expect(new Set(sent.map(({ hash }) => hash)).size).toBe(1)
    expect(sent[0]!.hash).toBeGreaterThan(2 ** 32)
  })

  test('ends its reply with the record that reaches the limit of bytes', () => {
    const [a, b, c] = sortedNames(3)
    const rig = new ReplicaRig().put({ [a!]: two, [b!]: two, [c!]: two })
    // Each record takes 2 + 2 + 6 + 4 + 8 bytes.
    expect([22, 23, 67].map((bytesMax) => lastOf(scan(rig, { bytesMax })))).toEqual([a, b, undefined])
  })

  test('reads at most 8 MiB for a scan and 12 MiB for a comparison, also of keys outside the bounds', () => {
    const rig = new ReplicaRig()
    const all = sortedNames(4)
    const record = recordOf(`A1 | A1=${'x'.repeat((4 << 20) - 44)}@1`)
    for (const name of all) rig.store.put(0, keyOf(name), record)
    expect([scan(rig, { gte: 'z' }), compare(rig, '', { gte: 'z' })].map(lastOf)).toEqual([all[1], all[2]])
  })

  test('reports at most 128 KiB of differing keys', () => {
    const all = sortedNames(9, 'k'.repeat((16 << 10) - 5))
    const response = compare(new ReplicaRig().put(Object.fromEntries(all.map((name) => [name, two]))), '')
    expect([response.extra.length, lastOf(response) === all[7]]).toEqual([8, true])
  })

  test('compares up to the last key of the request, and no further', () => {
    const cluster = new Cluster().put('abce').put('d', two, [1]).put('b', older, [2])
    const hashes = encodeHashes(decodeScannedRecords(scan(cluster.rigs[1]!).records))
    const [b, c] = ['b', 'c'].map((letter) => scanKeyText(keyOf(nameFor(letter))))
    const expected = { refused: [], missing: [1, 3], extra: [b] }
    expect(compare(cluster.rigs[2]!, hashes, { partitions: [0, 1], last: c })).toEqual(expected)
    expect(compare(cluster.rigs[2]!, hashes, { last: b })).toEqual({ ...expected, missing: [1, 2, 3] })
  })

  test('refuses a partition that it cannot read, reports it for repair, and goes on with the next', () => {
    const rig = new Cluster().put('ae').rigs[1]!
    rig.store.corrupt(0, keyOf(nameFor('a')))
    const { refused, records } = scan(rig, { partitions: [0, 1] })
    expect([refused, [...rig.trees.unreadable]]).toEqual([[0], [0]])
    expect(decodeScannedRecords(records).map(({ key }) => nameOf(key))).toEqual([nameFor('e')])
  })
})

test('the worker of a range job is the first live minter, or else this node', () => {
  const rig = new ReplicaRig({ self: 5, rows: [[{ term: 1, leader: 2, owners: [2], settled: true }]] })
  const workers = [0, 2, 1, 3].map((dead) => rig.verdicts.set(dead, 'dead') && new BucketScans(rig.deps).workerOf(1, 0))
  expect(workers).toEqual([2, 1, 3, 5])
})

describe('a scan with an unverified replica', () => {
  /** Only member 3 has the key `a`, because member 1 has forgotten it. */
  function forgetful(): Cluster {
    const cluster = new Cluster().put('b').put('a', two, [3])
    cluster.rigs[1]!.losePower()
    return cluster
  }

  test.each([1, 2, 4])('through member %i finds a key that only the third replica has', (through) => {
    expect(forgetful().page({}, through)).toMatch(/^a\?\d? b$/)
  })

  test('fails while the third replica is alive but silent', () => {
    const cluster = forgetful()
    cluster.silent.add(3)
    expect(cluster.page()).toBeUndefined()
  })

  test('goes on without a dead replica, unless it is a scan at a majority', () => {
    const cluster = forgetful()
    cluster.silent.add(3)
    cluster.rigs[1]!.verdicts.set(3, 'dead')
    expect([cluster.page(), cluster.page({ atMajority: true })]).toEqual(['b', undefined])
    expect(forgetful().page({ atMajority: true })).toMatch(/^a\?\d? b$/)
  })

  test('goes on without a replica that is refetching', () => {
    const cluster = forgetful()
    for (const partition of [0, 1]) cluster.rigs[3]!.watermarks.incomplete.add(partition)
    expect(cluster.page()).toBe('b')
  })
})
