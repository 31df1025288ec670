import { describe, expect, test } from 'vitest'
import type { NodeConfig } from '../../port/node-config.js'
import {
  keyOf,
  nameOf,
  ReplicaRig,
  type RigOptions,
  type StatusName,
  sortedNames,
  statusName,
} from '../../testing/replica-rig.js'
import { defaultBucket, siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { replyStatus } from '../replication/reply-status.js'
import { leafOfKey } from '../replication/stored-key.js'
import { type DeletedValueRemover, PullFindings, type RemovalJob } from './deleted-value-remover.js'
import { HashTree } from './hash-tree.js'
import { pullPass } from './pull-pass.js'
import { PullScheduler } from './pull-scheduler.js'
import { handlePull } from './pull-source.js'
import {
  decodePullRequest,
  encodePullResponse,
  type PullQuery,
  type PullRequest,
  type PullResponse,
} from './repair-format.js'
import { unmatchedKeys } from './unmatched-keys.js'

const [x, y, both] = ['A1 | A1=x@10', 'B1 | B1=y@20', 'A1 B1 | A1=x@10 B1=y@20']
const [a, b, c, d] = sortedNames(4) as [string, string, string, string]
const leavesOf = (...names: string[]) => names.map((name) => leafOfKey(keyOf(name)))
const noBytes = new Uint8Array()
const recordsQuery: PullQuery = { level: 3, indexes: leavesOf(a, b, c, d), hashes: [], bucket: 1, after: noBytes }

const responseOf = (records: Record<string, string> = {}, more: Partial<PullResponse> = {}): PullResponse => ({
  requestId: 0,
  status: replyStatus.ok,
  differing: [],
  records: Object.entries(records).map(([name, record]) => ({ key: keyOf(name), record: recordOf(record) })),
  hasMore: false,
  ...more,
})

describe('a pass', () => {
  function queriesOf(tree: HashTree, respond: (query: PullQuery) => PullResponse): string[] {
    const queries: string[] = []
    const pass = pullPass(tree, [0, 1])
    for (let step = pass.next(); !step.done; step = pass.next(respond(step.value))) {
      const { level, indexes, hashes, bucket, after } = step.value
      const subject = hashes.length > 0 ? `${hashes.length / 2} hashes` : `bucket ${bucket} after "${nameOf(after)}"`
      queries.push(`${level} ${indexes[0]}-${indexes.at(-1)} ${subject}`)
    }
    return queries
  }
  const filled = new HashTree()
  filled.toggle(keyOf(a), recordOf(x))

  test('of an empty replica asks for all records of each bucket, page by page', () => {
    const respond = ({ bucket, after }: PullQuery) =>
      responseOf({ [a]: x, [b]: x }, { hasMore: bucket === 0 && after.length === 0 })
    expect(queriesOf(new HashTree(), respond)).toEqual([
      '0 0-0 bucket 0 after ""',
      `0 0-0 bucket 0 after "${b}"`,
      '0 0-0 bucket 1 after ""',
    ])
  })

  test('ends at an equal root, and ignores nodes that it did not ask for', () => {
    expect(queriesOf(filled, () => responseOf({}, { differing: [7] }))).toEqual(['0 0-0 1 hashes'])
  })

  test.each([
    [128, ['256-383']],
    [129, ['256-383', '384-384']],
  ])('fetches %i differing leaves as %j', (leaves, ranges) => {
    const respond = ({ level, indexes }: PullQuery) =>
      responseOf({}, { differing: level === 1 ? [1] : indexes.slice(0, leaves) })
    const fetches = ranges.flatMap((range) => [0, 1].map((bucket) => `3 ${range} bucket ${bucket} after ""`))
    expect(queriesOf(filled, respond)).toEqual([
      '0 0-0 1 hashes',
      '1 0-15 16 hashes',
      '2 16-31 16 hashes',
      '3 256-511 256 hashes',
      ...fetches,
    ])
  })
})

describe('the source of a pull', () => {
  const rigOf = (options?: RigOptions) =>
    new ReplicaRig(options).put({ [a]: both, [b]: x, [c]: 'A1 | A1-@1' }).put({ [d]: x }, defaultBucket)
  function serve({ deps, trees }: ReplicaRig, fields: Partial<PullRequest> = {}): string {
    const request = { ...recordsQuery, requestId: 5, partition: 0, replicaEpoch: 1, n: 3, ...fields }
    const { requestId, status, differing, records, hasMore } = handlePull(deps, trees, request)
    expect(requestId).toBe(5)
    return [
      statusName(status),
      ...differing,
      ...records.map(({ key }) => nameOf(key)),
      ...(hasMore ? ['more'] : []),
    ].join(' ')
  }
  const root = { level: 0, indexes: [0], hashes: [0, 0] }

  test.each<[Partial<PullRequest>, Partial<NodeConfig>, string]>([
    [{}, {}, `ok ${a} ${b} ${c}`],
    [{ level: 0, indexes: [0] }, {}, `ok ${a} ${b} ${c}`],
    [{ indexes: leavesOf(a, c) }, {}, `ok ${a} ${c}`],
    [{ after: keyOf(a) }, {}, `ok ${b} ${c}`],
    [{ bucket: 0 }, {}, `ok ${d}`],
    [{}, { pageRecordsMax: 2 }, `ok ${a} ${b} more`],
    [root, {}, 'ok 0'],
    [{ ...root, n: 2 }, {}, 'ok'],
    [{ replicaEpoch: 2 }, {}, 'stale'],
    [{ partition: 1 }, {}, 'stale'],
    [{ n: 1 }, {}, 'stale'],
  ])('answers case %# with the right records', (fields, config, expected) => {
    expect(serve(rigOf({ config, self: 2 }), fields)).toBe(expected)
  })

  test('reads several pages of the store, and ends with the record that reaches 128 KiB', () => {
    const names = sortedNames(130)
    const many = new ReplicaRig().put(Object.fromEntries(names.map((name) => [name, x])))
    expect(serve(many, { level: 0, indexes: [0] })).toBe(`ok ${names.join(' ')}`)
    const half = `A1 | A1=${'x'.repeat((64 << 10) - 50)}@1`
    expect(serve(new ReplicaRig().put({ [a]: half, [b]: half, [c]: x }))).toBe(`ok ${a} ${b} more`)
  })

  test('says when it is busy, refetching or unable to read', () => {
    const rig = rigOf()
    rig.store.sortStepsLeft = 3
    expect([serve(rig), serve(rig, root)]).toEqual(['overloaded', 'overloaded'])
    rig.watermarks.incomplete.add(0)
    expect(serve(rig)).toBe(`damaged ${a} ${b} ${c}`)
    rig.store.corrupt(0, keyOf(b))
    expect([serve(rig), [...rig.trees.unreadable]]).toEqual(['overloaded', [0]])
  })
})

describe('unmatched keys', () => {
  const pagesOf = (rig: ReplicaRig, response: PullResponse, query = recordsQuery, throughMs = 20, pageSize = 100) =>
    [...unmatchedKeys(rig.store, 0, query, response, throughMs, pageSize)].map((page) => page.map(nameOf))

  test.each([
    [both, both, 20, false],
    [both, x, 20, true],
    [both, y, 10, true],
    [both, x, 19, false],
    [both, undefined, 20, true],
    [both, 'A1 B1 C1 | C1=z@30', 20, false],
    ['A1 | A1-@10', undefined, 20, false],
  ])('include %s beside the remote %s up to %i: %s', (local, remote, throughMs, isSuspect) => {
    const response = responseOf({ [a]: both, ...(remote && { [b]: remote }), [c]: both })
    expect(pagesOf(new ReplicaRig().put({ [b]: local }), response, recordsQuery, throughMs)).toEqual(
      isSuspect ? [[b]] : [],
    )
  })

  test('lie after the cursor of the query, in its leaves, and up to the end of a partial response', () => {
    const rig = new ReplicaRig().put({ [a]: both, [b]: both, [c]: both, [d]: both })
    expect(pagesOf(rig, responseOf({ [c]: x }, { hasMore: true }), { ...recordsQuery, after: keyOf(a) })).toEqual([
      [b, c],
    ])
    expect(pagesOf(rig, responseOf({ [a]: both }), { ...recordsQuery, indexes: leavesOf(a, b, d) })).toEqual([[b, d]])
    expect(pagesOf(rig, responseOf(), recordsQuery, 20, 4)).toEqual([
      [a, b],
      [c, d],
    ])
  })

  test('of one leaf are read page by page, and not beyond a partial response', () => {
    const rig = new ReplicaRig()
    const keys = [1, 2, 3, 4, 5].map((last) => Uint8Array.of(0, 1, 0, 0, 48 + last))
    for (const key of keys) rig.store.put(0, key, recordOf(x))
    const query = { ...recordsQuery, indexes: [0, 1] }
    expect(pagesOf(rig, responseOf(), query, 20, 2)).toEqual([['1', '2'], ['3', '4'], ['5']])
    const partial = responseOf({}, { records: [{ key: keys[2]!, record: recordOf(y) }], hasMore: true })
    rig.store.scanned = 0
    expect([pagesOf(rig, partial, query, 20, 2), rig.store.scanned]).toEqual([[['1', '2'], ['3']], 4])
  })
})

type Purpose = Parameters<PullScheduler['pull']>[2]

/** The test plays the sources and the remover of deleted values. */
class Rig extends ReplicaRig {
  readonly requests: (PullRequest & { to: number })[] = []
  readonly checks: { job: RemovalJob; names: string[]; done: (isComplete: boolean) => void }[] = []
  readonly outcomes: boolean[] = []
  readonly findings = new PullFindings()
  readonly #remover: Pick<DeletedValueRemover, 'check'> = {
    check: (job, keys, _now, done) => void this.checks.push({ job, names: keys.map(nameOf), done }),
  }
  readonly pulls = new PullScheduler(
    this.deps,
    this.trees,
    this.#remover as DeletedValueRemover,
    (to, _type, body) => this.requests.push({ ...decodePullRequest(body), to: Number.parseInt(to, 16) }) > 0,
    0.5,
  )

  constructor(options: RigOptions = {}) {
    super({ buckets: [siblingsBucket], ...options, config: { repairBytesPerSecond: 1e12, ...options.config } })
  }

  pull(purpose: Purpose, members = [2], partition = 0): this {
    const sources = members.map((member) => ({ n: 3, member }))
    this.pulls.pull(partition, sources, purpose, (isComplete) => this.outcomes.push(isComplete), this.findings)
    return this
  }

  /** Runs the turns that are due, and returns the receivers of the new requests. */
  run(nowMs = this.nowMs): number[] {
    const before = this.requests.length
    this.at(nowMs)
    for (let turns = 0; turns < 10 && this.pulls.wakeAtMs <= nowMs; turns++) this.pulls.onTimer(this.now)
    return this.requests.slice(before).map(({ to }) => to)
  }

  respond(
    records: Record<string, string> = {},
    status: StatusName = 'ok',
    more: Partial<PullResponse> = {},
    { requestId, to } = this.requests.at(-1)!,
  ): number[] {
    this.pulls.onResponse(
      to,
      encodePullResponse(responseOf(records, { requestId, status: replyStatus[status], ...more })),
      this.now,
    )
    return this.run()
  }

  /** Reports all nodes on the way to these keys as differing. */
  descend(...names: string[]): this {
    this.run()
    for (const shift of [12, 8, 4, 0])
      this.respond({}, 'ok', { differing: leavesOf(...names).map((leaf) => leaf >> shift) })
    return this
  }
}

describe('the pull scheduler', () => {
  test('names the other replicas once for each n whose replicas include this node', () => {
    const buckets = [1, 2, 3, 3].map((n, number) => ({ ...siblingsBucket, n, number }))
    expect(new Rig({ self: 2, buckets }).pulls.sourcesOf(0)).toEqual([
      { n: 2, member: 1 },
      { n: 3, member: 1 },
      { n: 3, member: 3 },
    ])
  })

  test('ends a pull without sources at once', () => {
    const rig = new Rig().pull('fill', []).pull('repair', [])
    expect([rig.outcomes, rig.pulls.wakeAtMs]).toEqual([[true, true], Number.POSITIVE_INFINITY])
  })

  test('begins a pass again at the root if its hash tree is rebuilt meanwhile', () => {
    const rig = new Rig().put({ [a]: x }).pull('scrub')
    rig.run()
    rig.respond({}, 'ok', { differing: [0] })
    rig.store.sortStepsLeft = 1000
    rig.trees.rebuild(0)
    expect(rig.respond({}, 'ok', { differing: [leavesOf(a)[0]! >> 8] })).toEqual([])
    rig.store.sortStepsLeft = 0
    rig.trees.build()
    rig.run(rig.nowMs + 50)
    expect(rig.requests.map(({ level }) => level)).toEqual([0, 1, 0])
    expect(rig.requests[2]!.hashes).toEqual(rig.requests[0]!.hashes)
    expect([rig.respond(), rig.outcomes]).toEqual([[], [true]])
  })

  test('asks for the buckets of one n, merges the records, and advances the clock', () => {
    const rig = new Rig({ changedAt: [7], buckets: [{ ...defaultBucket, n: 2 }, siblingsBucket] }).pull('repair')
    expect([rig.run(), rig.respond({ [a]: x }, 'ok', { hasMore: true }), rig.outcomes.length]).toEqual([[2], [2], 0])
    const request = { to: 2, partition: 0, replicaEpoch: 7, n: 3, level: 0, indexes: [0], hashes: [], bucket: 1 }
    expect(rig.requests).toMatchObject([
      { ...request, requestId: 2 ** 31 },
      { ...request, requestId: 2 ** 31 + 1 },
    ])
    expect([rig.respond({ [a]: y, [b]: both }), rig.outcomes, rig.stored()]).toEqual([
      [],
      [true],
      { [a]: both, [b]: both },
    ])
    expect([rig.pulls.passes, rig.pulls.filledBytes, rig.deps.clock.ms, rig.checks, rig.events]).toEqual([
      1,
      0,
      20,
      [],
      [],
    ])
  })

  test.each<[Purpose, number[][]]>([
    ['repair', [[2, 3], []]],
    ['scrub', [[2, 3], []]],
    ['fill', [[2], [3]]],
    ['refetch', [[2], [3]]],
  ])('for a %s asks its sources as %j, and fails if one of them fails', (purpose, rounds) => {
    const rig = new Rig().pull(purpose, [2, 3])
    expect([rig.run(), rig.respond({}, 'stale', {}, rig.requests[0]), rig.outcomes.length]).toEqual([...rounds, 0])
    rig.findings.removed = 2
    rig.respond()
    expect([rig.outcomes, rig.pulls.passes, rig.events]).toEqual([[false], 1, ['deleted-values-removed 0 2']])
  })

  test('runs four repairs at once, and eight fills before them', () => {
    const [repairs, mixed] = [new Rig(), new Rig()]
    for (let i = 0; i < 9; i++) for (const rig of [repairs, mixed.pull('fill', [3])]) rig.pull('repair')
    expect([repairs.run(), repairs.respond(), mixed.run()]).toEqual([[2, 2, 2, 2], [2], Array(8).fill(3)])
  })

  test('runs up to 64 fills at once while the responses are small', () => {
    const rig = new Rig()
    for (let i = 0; i < 200; i++) rig.pull('fill')
    rig.run()
    for (let i = 0; i < 60; i++) rig.respond()
    expect(rig.requests.length - rig.outcomes.length).toBe(64)
  })

  test('resends a request each second under its id, and gives up after five seconds without progress', () => {
    const rig = new Rig().pull('repair')
    expect([1000, 1999, 2000, 6000].map((ms) => rig.run(ms))).toEqual([[2], [], [2], [2]])
    expect([new Set(rig.requests.map(({ requestId }) => requestId)).size, rig.outcomes.length]).toEqual([1, 0])
    rig.respond({ [a]: x }, 'ok', { hasMore: true })
    expect([rig.run(11_000), rig.run(12_000), rig.outcomes]).toEqual([[2], [], [false]])
  })

  test('holds back each request while the store is throttled, for a second at most', () => {
    const rig = new Rig().pull('fill')
    rig.store.isThrottled = () => true
    expect([1000, 1950, 2000].map((ms) => rig.run(ms))).toEqual([[], [], [2]])
    expect([rig.respond({ [a]: x }, 'ok', { hasMore: true }), rig.run(2050)]).toEqual([[], []])
    rig.store.isThrottled = () => false
    expect([rig.run(2099), rig.run(2100)]).toEqual([[], [2]])
  })

  test('ignores responses with another id or from another member, and waits 50 ms for a busy source or tree', () => {
    const rig = new Rig().pull('repair')
    rig.store.sortStepsLeft = 2
    expect(rig.run()).toEqual([])
    rig.trees.build()
    expect([rig.run(1049), rig.run(1050)]).toEqual([[], [2]])
    for (const wrong of [{ to: 3 }, { requestId: 1 }])
      rig.respond({ [a]: x }, 'ok', {}, { ...rig.requests[0]!, ...wrong })
    expect([rig.respond({}, 'overloaded'), rig.run(1099), rig.run(1100), rig.stored(), rig.outcomes]).toEqual([
      [],
      [],
      [2],
      {},
      [],
    ])
  })

  test.each<[Purpose, number]>([
    ['repair', 1580],
    ['fill', 1240],
  ])('delays the next request of a %s by its bytes, until %i', (purpose, atMs) => {
    const rig = new Rig({ config: { repairBytesPerSecond: 100 } }).pull(purpose)
    rig.pulls.boost = () => 2
    rig.run()
    rig.respond({ [a]: 'A1 | A1=xx@1' }, 'ok', { hasMore: true })
    expect([rig.pulls.bytes, rig.pulls.filledBytes]).toEqual([68, purpose === 'fill' ? 68 : 0])
    expect([rig.pulls.wakeAtMs, rig.run(atMs - 1), rig.run(atMs)]).toEqual([atMs, [], [2]])
  })

  test.each<[string, (rig: Rig) => unknown, boolean]>([
    ['the replicas change', (rig) => rig.adopt({ changedAt: [2] }), false],
    ['the partition is unreadable', (rig) => rig.trees.damaged(0), false],
    ['the disk is full', (rig) => Object.assign(rig.store, { full: true }), false],
    ['the bucket is gone', (rig) => rig.adopt({ buckets: [] }), false],
    ['the partition is invalidated', (rig) => rig.pulls.invalidate(0), true],
  ])('fails a pass if %s before the response', (_, change, isStored) => {
    const rig = new Rig().pull('repair')
    rig.run()
    change(rig)
    expect([rig.respond({ [a]: x }), rig.outcomes, a in rig.stored(), rig.pulls.passes]).toEqual([
      [],
      [false],
      isStored,
      0,
    ])
  })

  test('invalidates the queued passes of only that partition', () => {
    const rig = new Rig({
      claim: [
        [1, 2, 3],
        [1, 2, 3],
      ],
    })
      .pull('fill')
      .pull('repair')
      .pull('repair', [2], 1)
    rig.pulls.invalidate(0)
    rig.run()
    for (const request of [...rig.requests]) rig.respond({}, 'ok', {}, request)
    expect(rig.outcomes).toEqual([false, false, true])
  })

  test('gives up a dead source at once only in a fill, and any source once the replicas have changed', () => {
    const rig = new Rig().pull('fill').pull('refetch')
    rig.verdicts.set(2, 'dead')
    expect([rig.run(), rig.outcomes.length]).toEqual([[2], 1])
    rig.adopt({ changedAt: [2] })
    expect([rig.run(2000), rig.outcomes]).toEqual([[], [false, false]])
  })

  test('waits a minute for the source of a verification, but not for a dead one', () => {
    const [slow, dead] = [new Rig().pull('verify'), new Rig().pull('verify')]
    dead.verdicts.set(2, 'dead')
    for (const rig of [slow, dead]) rig.run(1000)
    slow.run(61_000)
    expect([slow.outcomes, dead.outcomes]).toEqual([[], [false]])
    slow.run(62_000)
    expect(slow.outcomes).toEqual([false])
  })

  test.each<[Purpose, StatusName, boolean, number[], number[]]>([
    ['verify', 'ok', true, [], []],
    ['verify', 'unverified', true, [], [2]],
    ['verify', 'damaged', false, [2], []],
    ['repair', 'unverified', true, [], [2]],
    ['repair', 'damaged', false, [], []],
    ['fill', 'unverified', false, [], [2]],
  ])('in a %s takes the records of a source with the status %s: %s', (purpose, status, takes, ...findings) => {
    const rig = new Rig().pull(purpose)
    rig.run()
    rig.respond({ [a]: x }, status)
    expect([rig.outcomes, a in rig.stored()]).toEqual([[takes], takes])
    expect([[...rig.findings.incomplete], [...rig.findings.unverified]]).toEqual(findings)
  })

  test('refuses a malformed record', () => {
    const rig = new Rig().pull('repair')
    rig.run()
    expect(() => rig.respond({ [a]: 'A1 | A2=x@1' })).toThrow('a dot outside the vector clock')
  })

  const target = { self: 4, moves: [{ partition: 0, to: [2, 3, 4], phase: 'readOld' }] } as const

  test.each<[Purpose, RigOptions, StatusName, boolean, string[]]>([
    ['repair', {}, 'ok', false, [c]],
    ['scrub', {}, 'ok', true, [c]],
    ['fill', {}, 'ok', true, [b, c]],
    ['fill', target, 'ok', true, [a, b, c]],
    ['refetch', {}, 'ok', true, [a, b, c]],
    ['refetch', {}, 'damaged', true, [a, b, c]],
    ['fill', target, 'damaged', false, []],
  ])(
    'in a %s with %j and the status %s takes old values only if it may lack them',
    (purpose, options, status, isComplete, names) => {
      const rig = new Rig(options).pull(purpose)
      rig.watermarks.repairedMs[0] = 10
      rig.run()
      rig.respond({ [a]: x, [b]: both, [c]: y }, status)
      expect([rig.outcomes, Object.keys(rig.stored())]).toEqual([[isComplete], names])
      expect([...rig.findings.incomplete]).toEqual(status === 'damaged' && isComplete ? [2] : [])
    },
  )

  test.each<[Purpose, source: number, dead: number, StatusName, string[]]>([
    ['repair', 2, 0, 'ok', [a]],
    ['repair', 3, 0, 'ok', []],
    ['repair', 2, 3, 'ok', []],
    ['verify', 2, 0, 'ok', [a]],
    ['verify', 3, 0, 'ok', []],
    ['verify', 2, 3, 'ok', []],
    ['scrub', 3, 2, 'ok', [a, b]],
    ['scrub', 4, 0, 'ok', []],
    ['refetch', 3, 0, 'ok', [a, b]],
    ['refetch', 3, 0, 'damaged', []],
  ])('in a %s from %i, with %i dead and the status %s, suspects %j', (purpose, source, dead, status, suspects) => {
    const rig = new Rig()
      .put({ [a]: x, [b]: y, [c]: x })
      .pull(purpose, [source])
      .descend(a, b, c)
    rig.watermarks.fencedMs = 10
    rig.verdicts.set(dead, 'dead')
    rig.respond({ [c]: both }, status)
    const job = { partition: 0, bucket: siblingsBucket, source, hides: purpose === 'refetch', findings: rig.findings }
    expect(rig.checks).toMatchObject(suspects.length > 0 ? [{ job, names: suspects }] : [])
    expect(rig.outcomes).toEqual(suspects.length > 0 ? [] : [true])
  })

  test.each<[Purpose, boolean]>([
    ['repair', true],
    ['fill', true],
    ['refetch', false],
    ['scrub', false],
  ])('waits for a check without a timeout, and after a failed one a %s is complete: %s', (purpose, isComplete) => {
    for (const isChecked of [true, false]) {
      const rig = new Rig()
        .put({ [a]: x })
        .pull(purpose)
        .descend(a)
      rig.watermarks.fencedMs = 10
      rig.respond()
      expect([rig.run(9000), rig.outcomes.length, rig.checks[0]!.job.hides]).toEqual([[], 0, purpose === 'refetch'])
      rig.checks[0]!.done(isChecked)
      expect([rig.run(), rig.outcomes]).toEqual([[], [isChecked || isComplete]])
    }
  })

  test('fails a pass and reports the damage if its own records cannot be compared', () => {
    const rig = new Rig()
      .put({ [a]: x })
      .pull('scrub')
      .descend(a)
    rig.store.corrupt(0, keyOf(a))
    rig.store.sortStepsLeft = 3
    rig.respond()
    expect([rig.outcomes, [...rig.trees.unreadable], rig.store.blockingScans]).toEqual([[false], [0], 0])
  })

  test.each<[Purpose, StatusName, number[]]>([
    ['fill', 'ok', [128, 1]],
    ['refetch', 'damaged', [128, 1]],
    ['refetch', 'ok', []],
  ])(
    'in a %s with the status %s checks the keys that only a later source has in batches of %j',
    (purpose, status, batches) => {
      const rig = new Rig().pull(purpose, [2, 3])
      rig.run()
      rig.respond({ [a]: x }, status)
      const names = [a, ...sortedNames(129, 'new')].sort((one, other) => Buffer.compare(keyOf(one), keyOf(other)))
      rig.descend(a).respond(Object.fromEntries(names.map((name) => [name, x])), status)
      for (const { done } of rig.checks) {
        done(true)
        rig.run()
      }
      expect([rig.checks.map((check) => check.names.length), rig.outcomes]).toEqual([batches, [true]])
    },
  )
})
