// Tables of cases for each kind of topology change. topology-change.test.ts has the sequences of changes.
import { describe, expect, test } from 'vitest'
import type { PartitionCopy } from '../port/partition-copy.js'
import { lww } from '../port/resolution.js'
import { type Bucket, type BucketPrefix, isDeleted, type Topology } from '../port/topology.js'
import { bucketOf, configsOf, digits, hexId, moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { blockedPartitions, survivorsOf, votersWithout } from './give-up-changes.js'
import { hasAddresses, newestIncarnation, removeDeparted, renewVoters } from './member-changes.js'
import { changeTopology, type TopologyChange } from './topology-change.js'

/** The fields that the change has changed, 'unchanged', or its refusal. */
function effect(before: Sketch | Topology, change: TopologyChange): Partial<Topology> | string {
  const topology = 'recentChanges' in before ? (before as Topology) : sketch(before as Sketch)
  const outcome = changeTopology(topology, change, hexId(99))
  if (outcome.status !== 'changed')
    return outcome.status === 'refused' ? `${outcome.code}: ${outcome.message}` : 'unchanged'
  const { epoch, previousVoters, recentChanges, ...next } = outcome.topology
  expect([epoch, previousVoters, recentChanges]).toEqual([topology.epoch + 1, topology.voters, [hexId(99)]])
  const isChanged = ([name, value]: [string, unknown]) =>
    JSON.stringify(value) !== JSON.stringify(Reflect.get(topology, name))
  const dropped = topology.prefixes && !next.prefixes && { prefixes: [] }
  return { ...Object.fromEntries(Object.entries(next).filter(isChanged)), ...dropped }
}

const refused = (code: string, words: string) => expect.stringMatching(new RegExp(`^CASKADE_${code}: .*${words}`))
const bad = (words: string) => refused('BAD_REQUEST', words)
/** Four nodes have three voters, so no change adds any. */
const four = { nodes: 4 }
const buckets = [bucketOf(3, 2, 2)]
const node = { id: hexId(9), host: 'host9', zone: '', address: '' }
const life = hexId(7)
const statesOf = (result: Partial<Topology> | string) =>
  (result as Topology).members?.map(({ state }) => state).join(' ')
type Case = [title: string, before: Sketch, change: TopologyChange, expected: unknown]
const check = (_: string, before: Sketch, change: TopologyChange, expected: unknown) =>
  expect(effect({ ...four, ...before }, change)).toEqual(expected)

describe('configurations', () => {
  const rows = (step: object, partition = 0): TopologyChange => ({
    type: 'rows',
    steps: [{ partition, ...step } as never],
  })
  const only = (text: string, ...terms: number[]) => ({
    rows: [configsOf(text).filter(({ term }) => terms.includes(term))],
  })
  test.each<Case>([
    ['a new leader', {}, rows({ term: 1, leader: 2 }), only('1:123 2:123?', 1, 2)],
    ['replicas are sorted', {}, rows({ term: 1, leader: 1, owners: [4, 2, 3, 1] }), only('1:123 1:1234?', 1, 2)],
    [
      'an uncommitted term is replaced',
      { rows: ['1:123 2:123?'] },
      rows({ term: 2, leader: 3 }),
      only('1:123 2:123? 3:123?', 1, 3),
    ],
    [
      'a change is taken back',
      { rows: ['1:123 1:1234?'] },
      rows({ term: 2, leader: 1, owners: [1, 2, 3] }),
      only('1:123 1:1234? 1:123?', 1, 2, 3),
    ],
    ['a commit', { rows: ['1:123 2:123?'] }, rows({ term: 2, settled: true }), only('1:123 2:123', 2)],
    ['a second commit', {}, rows({ term: 1, settled: true }), 'unchanged'],
    ['another term', {}, rows({ term: 2, leader: 2 }), 'unchanged'],
    [
      'a removed replica',
      { members: { 4: { state: 'removed' } } },
      rows({ term: 1, leader: 1, owners: [1, 2, 3, 4] }),
      'unchanged',
    ],
    ['an unknown partition', {}, rows({ term: 1, leader: 2 }, 1), bad('no strong partition 1')],
    ['a leader that is no replica', {}, rows({ term: 1, leader: 4 }), bad('leader 4')],
    ['a replica twice', {}, rows({ term: 1, leader: 1, owners: [1, 2, 3, 3] }), bad('1,2,3,3')],
    ['two changes at once', {}, rows({ term: 1, leader: 1, owners: [1, 2, 4] }), bad('1,2,4')],
  ])('%s', check)
})

describe('moves', () => {
  const base = { buckets, rows: ['1:123', '1:123'], target: ['124', '134'], epoch: 5 }
  const moves = (step: string, partitions: number[], readyAt?: number) =>
    ({ type: 'moves', step, partitions, readyAt }) as TopologyChange
  const [first, second, advanced] = [moveOf('124', 'readOld'), moveOf('134', 'readOld', 1), moveOf('124', 'readNew')]
  const limited = (movesMax: number) => ({ ...base, settings: { replicas: 3, movesMax } })
  const altering = [bucketOf(3, 3, 2, { change: { n: 3, r: 3, w: 1, ownersMin: 3, copiesMin: 2 } })]
  test.each<Case>([
    [
      'a start keeps the order',
      { ...limited(2), moves: [second] },
      moves('start', [0]),
      { moves: [first, second], changedAt: [6, 1] },
    ],
    ['too many', { ...limited(1), moves: [second] }, moves('start', [0]), refused('TOO_MANY', 'got 2')],
    [
      'the limit is only for starts',
      { ...limited(1), moves: [first, second] },
      moves('advance', [0]),
      { moves: [advanced, second], changedAt: [6, 1] },
    ],
    ['no partition', base, moves('start', []), bad('must not be empty')],
    ['a partition twice', base, moves('start', [0, 0]), bad('duplicates')],
    ['an unknown partition', base, moves('start', [2]), bad('no partition 2')],
    ['a second start', { ...base, moves: [first] }, moves('start', [0]), refused('MOVE_CONFLICT', 'already moving')],
    ['nothing to move', { buckets }, moves('start', [0]), refused('MOVE_CONFLICT', 'already has')],
    ['no move', base, moves('abort', [0]), refused('MOVE_CONFLICT', 'not moving')],
    ['an early finish', { ...base, moves: [first] }, moves('finish', [0]), refused('MOVE_CONFLICT', 'readOld')],
    ['a second advance', { ...base, moves: [advanced] }, moves('advance', [0]), refused('MOVE_CONFLICT', 'readNew')],
    [
      'a stale step',
      { ...base, moves: [first], changedAt: [4, 1] },
      moves('advance', [0], 3),
      refused('MOVE_CONFLICT', 'since topology version 3'),
    ],
    [
      'a finish',
      { ...base, moves: [advanced], changedAt: [4, 2] },
      moves('finish', [0], 4),
      { moves: [], claim: [digits('124'), digits('123')], changedAt: [6, 2] },
    ],
    [
      'an abort without stored epochs',
      { ...base, moves: [advanced], changedAt: undefined },
      moves('abort', [0]),
      { moves: [], changedAt: [6, 1] },
    ],
    [
      'an abort while a bucket changes',
      { ...base, buckets: altering, moves: [moveOf('234', 'readNew')] },
      moves('abort', [0]),
      { moves: [first], changedAt: [6, 1] },
    ],
    [
      'the last finish ends the change of a bucket',
      { ...base, buckets: [...altering, bucketOf(1, 1, 1, { name: 'c', number: 2 })], moves: [advanced] },
      moves('finish', [0]),
      {
        moves: [],
        claim: [digits('124'), digits('123')],
        changedAt: [6, 6],
        buckets: [bucketOf(3, 3, 1), bucketOf(1, 1, 1, { name: 'c', number: 2 })],
      },
    ],
  ])('%s', check)
})

describe('buckets', () => {
  const create = (options: object, name = 'c') =>
    ({ type: 'createBucket', name, options: { n: 3, r: 2, w: 2, resolution: lww, ...options } }) as TopologyChange
  const alter = (options: object, name = 'b'): TopologyChange => ({ type: 'alterBucket', name, options })
  const created = (fields: object) => ({ buckets: [bucketOf(3, 2, 2, { name: 'c', ...fields })] })
  const siblings = (siblingsMax: number) => ({ resolution: { rule: 'siblings', siblingsMax } })
  const merge = (name: string) => ({ resolution: { rule: 'merge', name, siblingsMax: 2 } })
  const altered = (n: number, r: number, w: number, ...[n2, r2, w2, ownersMin, copiesMin]: number[]) =>
    bucketOf(n, r, w, { change: { n: n2!, r: r2!, w: w2!, ownersMin: ownersMin!, copiesMin: copiesMin! } })
  const from = ({ n, r, w }: Bucket, bucket: Bucket): Bucket => ({
    ...bucket,
    change: { ...bucket.change!, from: { n, r, w } },
  })
  const moving = { moves: [moveOf('123', 'readOld')], changedAt: [2] }
  const many = (count: number) =>
    Array.from({ length: count }, (_, i) => bucketOf(1, 1, 1, { name: `b${i}`, number: i + 1 }))
  const other = bucketOf(1, 1, 1, { name: 'a', number: 7 })
  test.each<Case>([
    [
      'a number above all others',
      { buckets: [other, ...buckets] },
      create({}),
      { buckets: [other, ...buckets, ...created({ number: 8 }).buckets] },
    ],
    ['a name that exists', { buckets: [other, ...buckets] }, create({}, 'b'), refused('BUCKET_EXISTS', '"b"')],
    ['too many', { buckets: many(4096) }, create({}), refused('TOO_MANY', '4096')],
    ...['x', 'x'.repeat(255)].map(
      (name): Case => ['a name within the limits', {}, create({}, name), created({ name })],
    ),
    ...['', 'é'.repeat(128)].map(
      (name): Case => ['a name outside of them', {}, create({}, name), bad('1 to 255 bytes')],
    ),
    ...[{ n: 1, r: 1, w: 1 }, { r: 3, w: 1 }, { r: 1, w: 3 }, siblings(1), siblings(255), merge('!~')].map(
      (options): Case => [`valid: ${JSON.stringify(options)}`, {}, create(options), created(options)],
    ),
    ...[{ n: 4, r: 3 }, { r: 4 }, { w: 4 }, { r: 0, w: 3 }, { r: 1.5 }].map(
      (options): Case => [`invalid: ${JSON.stringify(options)}`, {}, create(options), bad('n must be from 1 to 3')],
    ),
    ...[0, 256, 1.5].map((count): Case => [`${count} siblings`, {}, create(siblings(count)), bad('siblingsMax')]),
    ...['', 'a b', ' a', 'a '].map(
      (name): Case => [`the merge function "${name}"`, {}, create(merge(name)), bad('merge function')],
    ),
    ['an unknown bucket', { buckets }, alter({}, 'c'), refused('NO_SUCH_BUCKET', '"c"')],
    ['an impossible change', { buckets }, alter({ r: 4 }), bad('r=4')],
    [
      'a rule alone moves nothing',
      { buckets: [other, ...buckets] },
      alter(siblings(2)),
      { buckets: [other, bucketOf(3, 2, 2, siblings(2) as never)] },
    ],
    [
      'a higher r',
      { buckets },
      alter({ r: 3 }),
      { ...moving, buckets: [from(buckets[0]!, altered(3, 3, 2, 3, 3, 2, 3, 2))] },
    ],
    [
      'a higher w',
      { buckets },
      alter({ w: 3 }),
      { ...moving, buckets: [from(buckets[0]!, altered(3, 2, 3, 3, 2, 3, 3, 2))] },
    ],
    [
      'a lower n',
      { buckets },
      alter({ n: 2 }),
      { ...moving, buckets: [from(buckets[0]!, altered(3, 3, 3, 2, 2, 2, 2, 2))] },
    ],
    [
      'a higher n',
      { buckets: [bucketOf(1, 1, 1)] },
      alter({ n: 3, r: 2, w: 2 }),
      { ...moving, buckets: [from(bucketOf(1, 1, 1), altered(3, 3, 3, 3, 2, 2, 1, 1))] },
    ],
    [
      'a change during a change',
      { buckets: [altered(3, 3, 3, 3, 2, 2, 1, 1)] },
      alter({ r: 3 }),
      { ...moving, buckets: [altered(3, 3, 3, 3, 3, 2, 1, 1)] },
    ],
  ])('%s', check)

  const prefix = (fields: Partial<BucketPrefix> = {}): BucketPrefix => ({
    prefix: 'p:',
    multiMaster: '',
    ttlMs: 0,
    state: 'active',
    since: 1,
    ...fields,
  })
  const step = (fields: object) => ({ type: 'prefix', prefix: 'p:', ...fields }) as TopologyChange
  const options = { n: 3, r: 2, w: 2, resolution: lww }
  const [free, q] = [bucketOf(3, 2, 2, { name: '1' }), prefix({ prefix: 'q:' })]
  const withPrefix = (fields: Partial<BucketPrefix>) => ({
    buckets: [free],
    prefixes: [q, prefix({ multiMaster: '1', ...fields })],
  })
  const creating = (multiMaster: string) => prefix({ multiMaster, state: 'creating', since: 2 })
  const second = bucketOf(3, 2, 2, { name: '2', number: 2 })
  const whole = prefix({ prefix: '', multiMaster: '1' })
  const createStrong = step({ step: 'create', ttlMs: 0 })
  const unfit = [
    { ...free, r: 3 },
    { ...free, resolution: siblings(2).resolution as never },
    { ...altered(3, 2, 2, 3, 2, 2, 3, 2), name: '1' },
  ]
  test.each<Case>([
    [
      'a strong prefix',
      { prefixes: [q] },
      step({ step: 'create', ttlMs: 5 }),
      { prefixes: [q, prefix({ ttlMs: 5, since: 2 })] },
    ],
    [
      'a free bucket is used again',
      { buckets: [free] },
      step({ step: 'create', ttlMs: 0, options }),
      { prefixes: [creating('1')] },
    ],
    ...unfit.map(
      (each): Case => [
        'a different bucket is not',
        { buckets: [each] },
        step({ step: 'create', ttlMs: 0, options }),
        { buckets: [each, second], prefixes: [creating('2')] },
      ],
    ),
    [
      'nor one in use',
      { buckets: [free], prefixes: [{ ...q, multiMaster: '1' }] },
      step({ step: 'create', ttlMs: 0, options }),
      { buckets: [free, second], prefixes: [{ ...q, multiMaster: '1' }, creating('2')] },
    ],
    ['the same prefix', { prefixes: [q, prefix()] }, step({ step: 'create' }), refused('BUCKET_EXISTS', '"p:"')],
    ...['', 'p', 'p:x'].flatMap((text): Case[] => {
      const other = prefix({ prefix: text })
      const busy = { ...other, multiMaster: '1', state: 'creating' as const }
      const conflict = refused('MOVE_CONFLICT', `"${text}" is being created`)
      return [
        ['strong prefixes nest', { prefixes: [other] }, createStrong, { prefixes: [other, prefix({ since: 2 })] }],
        ['nor during a change of the other', { prefixes: [busy] }, createStrong, conflict],
        ['which holds up a deletion too', { prefixes: [busy, prefix()] }, step({ step: 'delete' }), conflict],
      ]
    }),
    [
      'a prefix beside a changing one',
      { prefixes: [{ ...q, state: 'deleting' }] },
      createStrong,
      { prefixes: [{ ...q, state: 'deleting' }, prefix({ since: 2 })] },
    ],
    [
      'a strong prefix in a multi-master one is checked first',
      { prefixes: [whole] },
      createStrong,
      { prefixes: [whole, creating('')] },
    ],
    [
      'also before its deletion',
      { prefixes: [whole, prefix()] },
      step({ step: 'delete' }),
      { prefixes: [whole, prefix({ state: 'deleting', since: 2 })] },
    ],
    [
      'unless the next shorter prefix is strong',
      { prefixes: [prefix({ prefix: 'p' }), whole, prefix()] },
      step({ step: 'delete' }),
      { prefixes: [prefix({ prefix: 'p' }), whole] },
    ],
    ['too many prefixes', { prefixes: Array(256).fill(q) }, step({ step: 'create' }), refused('TOO_MANY', '256')],
    ['an expiry', withPrefix({}), step({ step: 'expire', ttlMs: 9 }), { prefixes: withPrefix({ ttlMs: 9 }).prefixes }],
    ['an unknown prefix', {}, step({ step: 'delete' }), refused('NO_SUCH_BUCKET', '"p:"')],
    ['a strong prefix is deleted at once', { prefixes: [prefix()] }, step({ step: 'delete' }), { prefixes: [] }],
    [
      'a deletion begins',
      withPrefix({}),
      step({ step: 'delete' }),
      { prefixes: withPrefix({ state: 'deleting', since: 2 }).prefixes },
    ],
    ['but not during a creation', withPrefix({ state: 'creating' }), step({ step: 'delete' }), 'unchanged'],
    [
      'a creation ends',
      withPrefix({ state: 'creating' }),
      step({ step: 'end', since: 1, stays: true }),
      { prefixes: withPrefix({}).prefixes },
    ],
    [
      'a deletion ends',
      withPrefix({ state: 'deleting' }),
      step({ step: 'end', since: 1, stays: false }),
      { prefixes: [q] },
    ],
    [
      'the end of an earlier attempt',
      withPrefix({ state: 'deleting' }),
      step({ step: 'end', since: 0, stays: false }),
      'unchanged',
    ],
    ['a second end', withPrefix({}), step({ step: 'end', since: 1, stays: false }), 'unchanged'],
    ['the end of a prefix that is gone', {}, step({ step: 'end', since: 1, stays: false }), 'unchanged'],
  ])('%s', check)

  test('a bucket is deleted if it has a number as its name, and no prefix', () => {
    const topology = sketch(withPrefix({}))
    const deleted = ['1', '2', '23', 'b', 'b2', '2b'].filter((name) => isDeleted(topology, bucketOf(1, 1, 1, { name })))
    expect([deleted, isDeleted(sketch(), free)]).toEqual([['2', '23'], true])
  })

  const settings = (fields: object): TopologyChange => ({ type: 'setSettings', settings: fields })
  test.each<Case>([
    ...[1, 16_384].map(
      (movesMax): Case => [
        `${movesMax} moves`,
        { buckets },
        settings({ movesMax }),
        { settings: { replicas: 3, movesMax } },
      ],
    ),
    ...[0, 16_385, 1.5].map((movesMax): Case => [`${movesMax} moves`, {}, settings({ movesMax }), bad('movesMax')]),
    ...[0, 16, 1.5].map((replicas): Case => [`${replicas} replicas`, {}, settings({ replicas }), bad('replicas must')]),
    ...[1, 15].map(
      (replicas): Case => [
        `${replicas} replicas`,
        {},
        settings({ replicas }),
        expect.objectContaining({ target: [expect.objectContaining({ length: Math.min(4, replicas) })] }),
      ],
    ),
    ['a factor below the n of a prefix', withPrefix({}), settings({ replicas: 1 }), bad('"p:" has n=3.*lower its n')],
    [
      'a factor below an n that is being lowered',
      { buckets: [altered(3, 3, 3, 1, 1, 1, 1, 2)] },
      settings({ replicas: 1 }),
      bad('"b".*wait until'),
    ],
    [
      'but not far enough',
      { buckets: [altered(3, 3, 3, 2, 2, 2, 2, 2)] },
      settings({ replicas: 1 }),
      bad('lower its n'),
    ],
  ])('%s', check)
})

describe('members', () => {
  const joinWith = (fields: object, more = {}) =>
    ({ type: 'join', node: { ...node, ...fields }, life, ...more }) as TopologyChange
  const state = (value: string, number = 4) => ({ members: { [number]: { state: value as never } } })
  const voters = (...numbers: number[]): TopologyChange => ({ type: 'setVoters', voters: numbers })
  const ports = { resp: 'r', http: 'h', clusterClient: 'c' }
  const readdress = (address: string, clientAddresses?: object) =>
    ({ type: 'readdress', member: 4, address, clientAddresses }) as TopologyChange
  const membersWith = (fields: object) => ({ members: sketch({ ...four, members: { 4: fields } }).members })
  const long = 'é'.repeat(128)
  test.each<Case>([
    ...[{ id: 'x' }, { id: `${hexId(1)}0` }, { id: `g${hexId(1)}` }].map(
      (fields): Case => ['a bad id', {}, joinWith(fields), bad('16 hex digits')],
    ),
    ['a bad life', {}, { type: 'replace', member: 4, node, life: '' }, bad('16 hex digits')],
    ...['host', 'zone', 'address'].map(
      (name): Case => [
        `a long ${name}`,
        {},
        joinWith({ [name]: long }),
        bad(`${name} must have at most 255 bytes, got 256`),
      ],
    ),
    ['a repeated join', { members: { 4: { id: node.id, life } } }, joinWith({}), 'unchanged'],
    [
      'a repeated replacement',
      { members: { 4: { id: node.id, life } } },
      { type: 'replace', member: 9, node, life },
      'unchanged',
    ],
    [
      'a join after another incarnation',
      { members: { 4: { id: node.id, incarnation: 2 } } },
      joinWith({}, { after: 1 }),
      refused('OTHER_LIFE', 'incarnation 1, but the newest is 2'),
    ],
    ['replacing an unknown member', {}, { type: 'replace', member: 9, node, life }, refused('NO_SUCH_MEMBER', '9')],
    ['a removed member', state('removed'), { type: 'leave', member: 4 }, refused('NO_SUCH_MEMBER', '4')],
    ['draining twice', state('drained'), { type: 'drain', member: 4 }, 'unchanged'],
    ['draining a leaving member', state('leaving'), { type: 'drain', member: 4 }, 'unchanged'],
    ['refilling a leaving member', state('leaving'), { type: 'refill', member: 4 }, bad('being removed')],
    ['refilling a member that is up', {}, { type: 'refill', member: 4 }, 'unchanged'],
    ['taking back a member that is drained', state('drained'), { type: 'takeBack', members: [4] }, 'unchanged'],
    ['the same address', {}, readdress(''), 'unchanged'],
    ['the longest address', {}, readdress('a'.repeat(255)), membersWith({ address: 'a'.repeat(255) })],
    ['the same client addresses', { members: { 4: { clientAddresses: ports } } }, readdress('', ports), 'unchanged'],
    ['client addresses', {}, readdress('', ports), membersWith({ clientAddresses: ports })],
    [
      'they stay if none are given',
      { members: { 4: { clientAddresses: ports } } },
      readdress('a'),
      membersWith({ clientAddresses: ports, address: 'a' }),
    ],
    ...[
      readdress(long),
      readdress('', { ...ports, resp: long }),
      readdress('', { ...ports, tls: { ...ports, http: long } }),
    ].map((change): Case => ['a long address', {}, change, bad('address must')]),
    ['one voter', {}, voters(4), { voters: [4] }],
    ['seven voters', { nodes: 8 }, voters(7, 6, 5, 4, 3, 2, 1), { voters: digits('1234567') }],
    ...[voters(), voters(1, 1), voters(...digits('12345678'))].map(
      (change): Case => ['invalid voters', { nodes: 8 }, change, bad('1 to 7 different')],
    ),
    ['a voter that is not up', state('drained'), voters(1, 4), bad('member 4 is not up')],
  ])('%s', check)

  test.each<[string, Sketch, TopologyChange, string]>([
    ['a member that holds nothing is removed at once', {}, { type: 'remove', member: 4 }, 'up up up removed'],
    ['a replica is leaving', {}, { type: 'leave', member: 3 }, 'up up leaving up'],
    ['a drained member stays', {}, { type: 'drain', member: 4 }, 'up up up drained'],
    ['a drained member can leave', state('drained'), { type: 'leave', member: 4 }, 'up up up removed'],
    [
      'a refilled member waits for its data',
      { nodes: 3, rows: ['1:12'], ...state('drained', 3) },
      { type: 'refill', member: 3 },
      'up up joining',
    ],
    [
      'so does one that was out',
      { nodes: 3, rows: ['1:12'], ...state('out', 3) },
      { type: 'refill', member: 3 },
      'up up joining',
    ],
    [
      'one that has its data is up',
      { nodes: 3, ...state('out', 3) },
      { type: 'takeBack', members: [2, 3] },
      'up up up',
    ],
    ['a replacement', { nodes: 3 }, { type: 'replace', member: 2, node, life }, 'up leaving up joining'],
    [
      'a node that lost its data',
      { nodes: 3, members: { 2: { id: node.id } } },
      joinWith({}, { after: 1 }),
      'up leaving up joining',
    ],
    [
      'a removed incarnation stays removed',
      { nodes: 3, rows: ['1:12'], voters: '1', members: { 3: { id: node.id, state: 'removed' } } },
      joinWith({}),
      'up up removed joining',
    ],
  ])('%s', (_, before, change, states) => {
    expect(statesOf(effect({ ...four, ...before }, change))).toBe(states)
  })

  test('a cluster has at most 1,024 members that are not removed, and lists the last 256 removed ones', () => {
    const topology = sketch()
    const more = (count: number, state: string) =>
      Array.from({ length: count }, (_, i) => ({
        ...topology.members[0]!,
        number: 6 + i,
        id: hexId(100 + i),
        state: state as never,
      }))
    expect(effect({ ...topology, members: [...topology.members, ...more(1019, 'drained')] }, joinWith({}))).toEqual(
      refused('TOO_MANY', '1024'),
    )
    const { members } = removeDeparted({ ...topology, members: [...topology.members, ...more(258, 'leaving')] })
    expect(members.map(({ number }) => number)).toEqual([
      1,
      2,
      3,
      4,
      5,
      ...Array.from({ length: 256 }, (_, i) => 8 + i),
    ])
  })

  test.each<[string, Sketch, string]>([
    ['nothing', {}, 'removed'],
    ['a vote', { voters: '124' }, 'leaving'],
    ['an earlier configuration', { rows: ['1:123', '1:1234 1:123?'] }, 'leaving'],
    ['multi-master records', { rows: ['1:123', '1:123'], claim: ['123', '124'] }, 'leaving'],
    ['a move', { moves: [moveOf('123', 'readOld'), moveOf('124', 'readOld')] }, 'leaving'],
  ])('a leaving member that holds %s', (_, before, expected) => {
    expect(removeDeparted(sketch({ ...before, ...state('leaving') })).members[3]!.state).toBe(expected)
  })

  const zones = (text: string, more: Sketch['members'] = {}) =>
    Object.fromEntries([...text].map((zone, i) => [i + 1, { zone, ...more[i + 1] }]))
  const out = { 6: { state: 'out' } } as const
  const leaving = { state: 'leaving' } as const
  test.each<[string, Sketch, string, isUrgent?: true]>([
    ['five members get five voters', {}, '12345'],
    ['a leaving voter is replaced', { nodes: 4, members: { 3: leaving } }, '124'],
    ['it votes until its successor can', { nodes: 4, members: { 3: leaving, 4: { state: 'joining' } } }, '123'],
    ['unless it is lost', { nodes: 4, members: { 3: leaving, 4: { state: 'joining' } } }, '1', true],
    ['or has no successor', { nodes: 3, members: { 3: leaving } }, '1'],
    [
      'without candidates, the voters stay',
      { nodes: 2, rows: ['1:1'], voters: '1', members: { 1: leaving, 2: { state: 'joining' } } },
      '1',
    ],
    ['the copy of two nodes does not vote', { nodes: 2, rows: ['1:1'], target: ['12'], voters: '2' }, '1'],
    ['while a member is out, the voters stay', { nodes: 6, members: out }, '123'],
    ['unless one of them is leaving', { nodes: 6, members: { ...out, 3: leaving } }, '124'],
    ['or they are fewer than three', { nodes: 6, members: out, voters: '1' }, '12345'],
    ['or crowd a zone', { nodes: 6, members: zones('aabcaa', out) }, '134'],
    ['or a machine', { nodes: 6, members: { ...out, 2: { host: 'host1' }, 5: { host: 'host1' } } }, '134'],
  ])('%s', (_, before, expected, isUrgent) => {
    expect(renewVoters(sketch(before), isUrgent).voters.join('')).toBe(expected)
  })

  test('addresses are compared field by field', () => {
    const wanted = { ...ports, tls: ports }
    const member = { ...sketch().members[0]!, clientAddresses: wanted }
    const changed = Object.keys(ports).flatMap((name) => [
      { ...wanted, [name]: 'x' },
      { ...ports, tls: { ...ports, [name]: 'x' } },
    ])
    const same = [wanted, ports, ...changed].filter((clientAddresses) =>
      hasAddresses(member, { address: '', clientAddresses }),
    )
    expect(same).toEqual([wanted])
    const reborn = sketch({
      members: { 1: { id: node.id, incarnation: 3 }, 2: { id: node.id, incarnation: 2 }, 3: { incarnation: 9 } },
    })
    expect([newestIncarnation(reborn, node.id), newestIncarnation(reborn, life)]).toEqual([3, 0])
  })
})

describe('outages', () => {
  const weekMs = 7 * 86_400_000
  const outages = (times: number, lastAtMs: number, partitions = 0, maintenanceUntilMs = 0) => ({
    times,
    lastAtMs,
    partitions,
    maintenanceUntilMs,
  })
  const markOut = (atMs: number, fields = {}): TopologyChange => ({
    type: 'markOut',
    members: [3],
    dead: [3],
    atMs,
    ...fields,
  })
  const maintenance = (untilMs: number): TopologyChange => ({ type: 'maintenance', members: [3, 4], untilMs })
  test.each<[string, object | undefined, number, object]>([
    ['the first', undefined, weekMs + 1, outages(1, weekMs + 1, 1)],
    ['one within a week', outages(2, 10), weekMs + 10, outages(3, weekMs + 10, 1)],
    ['one after a week', outages(2, 10), weekMs + 11, outages(1, weekMs + 11, 1)],
    ['the 256th', outages(255, 10), 20, outages(255, 20, 1)],
    ['one at the end of a maintenance', outages(0, 0, 0, 20), 20, outages(1, 20, 1)],
  ])('%s is counted, and moves the replica and the vote', (_, before, atMs, expected) => {
    const rows = ['1:123', '1:421']
    const result = effect({ ...four, rows, members: { 3: { outages: before as never } } }, markOut(atMs)) as Topology
    expect(result.members[2]).toMatchObject({ state: 'out', outages: expected })
    expect([result.target[0]!.toSorted(), result.target[1], result.voters]).toEqual([
      digits('124'),
      digits('421'),
      digits('124'),
    ])
  })

  test('a dead or full member gets neither the replica nor the vote', () => {
    const result = effect({ nodes: 6 }, markOut(1, { dead: [3, 4], full: [5] })) as Topology
    expect([result.target[0]!.toSorted(), result.voters]).toEqual([digits('126'), digits('125')])
  })

  const withMembers = (members: Sketch['members']) => ({ members: sketch({ ...four, members }).members })
  test.each<Case>([
    ['during maintenance', { members: { 3: { outages: outages(0, 0, 0, 21) } } }, markOut(20), 'unchanged'],
    ['a member that is out already', { members: { 3: { state: 'out' } } }, markOut(20), 'unchanged'],
    ['without another machine', {}, markOut(20, { full: [4] }), 'unchanged'],
    [
      'a maintenance keeps the history',
      { members: { 3: { outages: outages(2, 5, 1) } } },
      maintenance(9),
      withMembers({ 3: { outages: outages(2, 5, 1, 9) }, 4: { outages: outages(0, 0, 0, 9) } }),
    ],
    ['it cannot begin for a member that is out', { members: { 4: { state: 'out' } } }, maintenance(1), bad('member 4')],
    [
      'but it can end',
      { members: { 4: { state: 'out' } } },
      maintenance(0),
      withMembers({ 3: { outages: outages(0, 0) }, 4: { state: 'out', outages: outages(0, 0) } }),
    ],
  ])('%s', check)
})

describe('giving up', () => {
  const copy = (member: number, number: number, term = 1, fields: Partial<PartitionCopy> = {}): PartitionCopy => ({
    ...{ member, partition: 0, term: 1, last: { number, term }, time: 0, leads: false, whole: true, damaged: false },
    ...fields,
  })
  const broken = { whole: false }
  test.each<[string, string, string, PartitionCopy[], [best: number | undefined, term: number]?]>([
    ['a surviving majority', '1:123', '3', [copy(1, 5), copy(2, 5)]],
    ['no lost replica', '1:123', '4', [copy(1, 5, 1, broken), copy(2, 5, 1, broken)]],
    ['a majority that needs a damaged journal', '1:123', '3', [copy(1, 5, 1, broken), copy(2, 4)], [1, 1]],
    ['the same with a leader', '1:123', '3', [copy(1, 5, 1, broken), copy(2, 5, 1, { leads: true })]],
    ['an earlier configuration', '1:12 1:123?', '2', [copy(1, 5), copy(3, 5)], [1, 2]],
    ['a term that only a survivor knows', '1:123', '3', [copy(1, 5), copy(2, 6, 1, { term: 4 })], [2, 4]],
    ['the later term wins', '1:12345', '345', [copy(1, 9, 1), copy(2, 5, 2)], [2, 1]],
    ['also in the other order', '1:12345', '345', [copy(1, 5, 2), copy(2, 9, 1)], [1, 1]],
    ['an undamaged replica wins', '1:12345', '345', [copy(1, 9, 2, { damaged: true }), copy(2, 5)], [2, 1]],
    ['a damaged one beats an empty one', '1:12345', '345', [copy(1, 0), copy(2, 0, 0, { damaged: true })], [2, 1]],
    ['no data', '1:123', '23', [copy(1, 0)], [undefined, 1]],
  ])('blocked partitions: %s', (_, configs, lost, copies, expected) => {
    const blocked = blockedPartitions(sketch({ rows: [configs] }), { type: 'giveUp', members: digits(lost), copies })
    expect(blocked.map(({ partition, best, term }) => [partition, best?.member, term])).toEqual(
      expected ? [[0, ...expected]] : [],
    )
  })

  test('all survivors must answer in place of a lost majority of voters', () => {
    const topology = sketch({ members: { 5: { state: 'removed' } } })
    expect(survivorsOf(topology, [2])).toEqual([1, 3, 4])
    expect([[3], [2, 3]].map((lost) => votersWithout(topology, [1, 2, 3], lost))).toEqual([[[1, 2, 3]], [[1], [4]]])
  })

  test('only the partitions without a majority are forced, in both kinds of replication', () => {
    const rows = ['2:123', '2:245', '2:23', ...Array(5).fill('1:145')]
    const moves = [moveOf('124', 'readOld', 0), moveOf('234', 'readNew', 3), moveOf('124', 'readOld', 4)]
    const before = sketch({
      nodes: 6,
      members: { 6: { state: 'removed' } },
      rows,
      moves,
      buckets,
      target: Array(8).fill('145'),
    })
    const copies = [copy(1, 2), copy(4, 3)]
    const result = effect(before, { type: 'giveUp', members: [2, 3, 6], copies }) as Topology
    const target = result.target ?? before.target
    const forced = (leader: number, owners: number[]) => [{ term: 2, leader, owners, settled: false }]
    expect(result.rows).toEqual(
      before.rows.with(0, forced(4, [1, 4])).with(2, forced(target[2]![0]!, [target[2]![0]!])),
    )
    expect(result.claim).toEqual(before.claim.with(0, [1]).with(2, target[2]!))
    expect([result.moves, result.changedAt, result.voters]).toEqual([[moves[2]], [2, 1, 2, 2, 1, 1, 1, 1], [1, 4, 5]])
    expect(statesOf(result)).toBe('up leaving removed up up removed')
  })

  test('a member that is out can survive, but not one that is drained', () => {
    const giveUp: TopologyChange = { type: 'giveUp', members: [1, 2, 3], copies: [] }
    expect(effect({ ...four, members: { 4: { state: 'drained' } } }, giveUp)).toEqual(refused('LAST_MEMBER', 'no node'))
    expect(statesOf(effect({ ...four, members: { 4: { state: 'out' } } }, giveUp))).toBe('removed removed removed up')
  })
})
