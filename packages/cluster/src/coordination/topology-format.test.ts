import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import type { Topology } from '../port/topology.js'
import { deliver } from '../testing/deliver.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { createTopology } from './create-topology.js'
import { changeTopology, type TopologyChange } from './topology-change.js'
import { decodeTopology, encodeTopology, storedProtocolOf } from './topology-format.js'

const { circle: _, ...founded } = createTopology({
  nodes: [1, 2].map((n) => ({ id: `000000000000000${n}`, host: `h${n}`, zone: 'z', address: `10.0.0.${n}:7381` })),
  partitions: 2,
  protocol: 11,
})
const small: Topology = {
  ...founded,
  epoch: 2 ** 33 + 5,
  claim: [[1], [2]],
  target: [[1], [1, 2]],
  moves: [{ partition: 1, to: [1, 2], phase: 'readNew' }],
  changedAt: [1, 2 ** 33 + 5],
  buckets: [
    {
      name: 'a',
      number: 1,
      n: 2,
      r: 1,
      w: 2,
      change: { n: 2, r: 1, w: 2, ownersMin: 2, copiesMin: 1 },
      resolution: { rule: 'merge', name: 'union', siblingsMax: 64 },
    },
  ],
  voters: [1],
  previousVoters: [1, 2],
  recentChanges: ['00000000000000ff'],
}

test('a decoded topology shares the lists that have not changed with the one before, and no others', () => {
  const nodes = [1, 2, 3].map((n) => ({
    id: `000000000000000${n}`,
    host: `h${n}`,
    zone: 'z',
    address: `10.0.0.${n}:7381`,
  }))
  const first = createTopology({ nodes, partitions: 2, strong: true })
  const config = first.rows[1]![0]!
  // Change a partition's leader without changing its term. One cluster never does that, but topologies of two different
  // clusters can differ in this way.
  const second = { ...first, rows: first.rows.with(1, [{ ...config, leader: (config.leader % 3) + 1 }]) }
  const [before, after] = [first, second].map((topology) => decodeTopology(encodeTopology(topology)))
  expect(after!.rows).toEqual(second.rows)
  expect(after!.rows[0]).toBe(before!.rows[0])
  expect(after!.claim[1]).toBe(before!.claim[1])
})

const golden = [
  '43505431', // magic
  'f362f2ea', // checksum
  '0500000002000000', // epoch
  '03000000', // next member number
  '03', // replication factor
  '00010000', // movesMax
  '0200', // number of members, which follow
  '01000000 0000000000000001 01000000 0000000000000000 01 02006831 01007a 0d0031302e302e302e313a37333831',
  '02000000 0000000000000002 01000000 0000000000000000 01 02006832 01007a 0d0031302e302e302e323a37333831',
  '0200', // number of partitions
  '01 01000000  01 02000000', // current replicas of each partition (`claim`)
  '0100 0100 02 01000000 02000000', // desired replicas (`target`) of partition 1
  '0100 0100 01 02 01000000 02000000', // replica move of partition 1 that is in progress
  '0100000000000000 0500000002000000', // epoch of each partition's last replica change (`changedAt`)
  '0100 010061 0100 02 01 02 01 0201020201 02 40 0500756e696f6e', // one bucket with its quorums and conflict resolution
  '02 01000000 02000000', // previous voters
  '01 01000000', // voters
  '01 00000000000000ff', // ids of recent topology changes
]
  .join('')
  .replaceAll(' ', '')

test('each of a series of topologies has the same bytes and the same value as without the one before', () => {
  const node = (n: number) => ({ id: `000000000000000${n}`, host: `h${n}`, zone: 'z', address: `10.0.0.${n}:7381` })
  const series = [createTopology({ nodes: [1, 2, 3].map(node), partitions: 16, strong: true })]
  for (let i = 0; i < 60; i++) {
    const topology = series.at(-1)!
    const partition = (i * 5) % 16
    const { term, settled, owners } = topology.rows[partition]!.at(-1)!
    const step = settled ? { partition, term, leader: owners[i % 3]! } : { partition, term, settled: true as const }
    const change: TopologyChange =
      i % 20 === 10
        ? { type: 'join', node: node(4 + (i - 10) / 20), life: node(0).id }
        : { type: 'rows', steps: [step] }
    const outcome = changeTopology(topology, change, i.toString(16).padStart(16, '0'))
    series.push((outcome as { topology: Topology }).topology)
  }
  const inSeries = series.map(encodeTopology)
  const values = inSeries.map((bytes) => structuredClone(decodeTopology(bytes)))
  // Clones share no arrays with the cached topology, so they are encoded from scratch.
  expect(series.map((each) => encodeTopology(structuredClone(each)))).toEqual(inSeries)
  expect(values.map(encodeTopology)).toEqual(inSeries)
  expect(values.map(({ rows }) => rows)).toEqual(series.map(({ rows }) => rows))
})

test('what was valid in the topology before is refused if its member is missing now', () => {
  decodeTopology(encodeTopology(small))
  expect(() => decodeTopology(encodeTopology({ ...small, members: small.members.slice(0, 1) }))).toThrow(
    'unknown or duplicate member',
  )
})

test('a decoded topology needs nothing of its message afterwards', () => {
  const bytes = encodeTopology({ ...small, nextMember: 17 })
  let decoded!: Topology
  deliver(bytes, (message) => (decoded = decodeTopology(message)))
  expect(encodeTopology(decoded)).toEqual(bytes)
})

/** Completes the bytes that follow the checksum. */
function sealed(magic: string, rest: string): Buffer {
  const bytes = Buffer.from(`${magic}00000000${rest}`, 'hex')
  bytes.writeUInt32LE(crc32(bytes.subarray(8)), 4)
  return bytes
}

test('golden: a topology of an earlier protocol gets the lowest one, and the bytes of that', () => {
  const current = sealed('43505432', `${golden.slice(16)}000000000b`)
  expect(Buffer.from(encodeTopology(small))).toEqual(current)
  const earlier = [
    Buffer.from(golden, 'hex'),
    ...['06', '0a'].map((last) => sealed('43505432', `${golden.slice(16)}00000000${last}`)),
  ]
  for (const bytes of earlier) {
    const decoded = decodeTopology(bytes)
    expect([decoded, Buffer.from(encodeTopology(decoded))]).toEqual([small, current])
  }
  expect([...earlier, current].map(storedProtocolOf)).toEqual([5, 6, 10, 11])
})

test('golden: the rows of strong partitions follow at the end, in version 1 without a count', () => {
  const rows: Topology['rows'] = [
    [{ term: 7, leader: 1, owners: [1], settled: true }],
    [
      { term: 2, leader: 2, owners: [2], settled: true },
      { term: 4, leader: 2, owners: [1, 2], settled: false },
    ],
  ]
  const strong = { ...small, rows }
  const hex = [
    '01 0700000000000000 01 00 00', // number of configurations; then term, committed (`settled`), replicas (empty: same as `claim`), leader index
    '02 0200000000000000 01 00 00  0400000000000000 00 02 01000000 02000000 01',
  ]
    .join('')
    .replaceAll(' ', '')
  const bytes = encodeTopology(strong)
  expect(Buffer.from(bytes).toString('hex', 8)).toBe(`${golden.slice(16)}0200${hex}00000b`)
  for (const each of [bytes, sealed('43505431', golden.slice(16) + hex)]) expect(decodeTopology(each)).toEqual(strong)
})

test('rows and prefixes are optional', () => {
  const rows = [1, 2].map((leader) => [{ term: 7, leader, owners: [leader], settled: true }])
  const prefixes = [{ prefix: 'a:', multiMaster: 'a', ttlMs: 0, state: 'active' as const, since: 1 }]
  for (const topology of [small, { ...small, rows }, { ...small, prefixes }, { ...small, rows, prefixes }])
    expect(decodeTopology(encodeTopology(topology))).toEqual(topology)
})

test('golden: a member may be out, and has its outages', () => {
  const outages = { times: 2, lastAtMs: 2 ** 40, partitions: 258, maintenanceUntilMs: 7 }
  const out = { ...small, members: small.members.with(1, { ...small.members[1]!, state: 'out', outages }) }
  const labels = '0200683201007a0d0031302e302e302e323a37333831'
  const member = `25 ${labels} 02 0000000000010000 0201 0700000000000000`.replaceAll(' ', '')
  const bytes = encodeTopology(out)
  expect(Buffer.from(bytes).toString('hex', 8)).toBe(`${golden.slice(16).replace(`01${labels}`, member)}000000000b`)
  expect(decodeTopology(bytes)).toEqual(out)
})

test('golden: the circle may follow the members', () => {
  const topology = { ...small, circle: [2, 1] }
  const lastAddress = '2e323a37333831'
  const expected = golden
    .slice(16)
    .replace('0300000003', '0300000043')
    .replace(lastAddress, `${lastAddress}02000200000001000000`)
  const bytes = encodeTopology(topology)
  expect(Buffer.from(bytes).toString('hex', 8)).toBe(`${expected}000000000b`)
  expect(decodeTopology(bytes)).toEqual(topology)
  for (const circle of [[1, 1], [9]])
    expect(() => decodeTopology(encodeTopology({ ...topology, circle }))).toThrow('the hash ring')
})

test('golden: the first topology of ten nodes is the same on every node and in every release', () => {
  const nodes = Array.from({ length: 10 }, (_, i) => ({
    id: `${i}`.repeat(16),
    host: `host${i}`,
    zone: `zone${i % 3}`,
    address: `host${i}:7381`,
  }))
  const withCopysets = encodeTopology(createTopology({ nodes, partitions: 1024, protocol: 11, strong: true }))
  expect(createHash('sha256').update(withCopysets).digest('hex')).toBe(
    'a06127890c208fb271e2e452dff7d5de295573612a30446f80a8cfa1de4a8b55',
  )
})

test('a topology with any flipped bit or cut at any byte is refused', () => {
  const bytes = encodeTopology(small)
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const damaged = Uint8Array.from(bytes)
    damaged[bit >>> 3]! ^= 1 << (bit & 7)
    expect(() => decodeTopology(damaged)).toThrow(MalformedFrameError)
  }
  for (let end = 0; end < bytes.length; end++)
    expect(() => decodeTopology(bytes.subarray(0, end))).toThrow(MalformedFrameError)
})

test('invalid topologies are refused even if the checksum is right', () => {
  const wrong: [string, Partial<Topology>][] = [
    ['an owner that is no member', { claim: [[1], [9]] }],
    ['an owner twice', { claim: [[1, 1], [2]] }],
    ['a voter that is no member', { voters: [9] }],
    ['a protocol that this program does not speak', { protocol: 13 }],
    ['a protocol before the first', { protocol: 4 }],
    ['no voters', { voters: [] }],
    ['epoch 0', { epoch: 0, changedAt: [0, 0] }],
    ['members out of order', { members: small.members.toReversed() }],
    ['changedAt in the future', { changedAt: [1, 2 ** 34] }],
    ['three partitions', { partitions: 3, claim: [[1], [2], [1]], target: [[1], [2], [1]], moves: [] }],
  ]
  for (const [what, change] of wrong)
    expect(() => decodeTopology(encodeTopology({ ...small, ...change })), what).toThrow(MalformedFrameError)
  const config = { term: 3, leader: 1, owners: [1, 2], settled: false }
  const wrongConfigs: [string, Topology['rows'][number]][] = [
    ['none', []],
    ['four', [1, 2, 3, 4].map((term) => ({ ...config, term }))],
    ['terms that do not rise', [config, config]],
    ['term 0', [{ ...config, term: 0 }]],
    ['an owner that is no member', [{ ...config, owners: [1, 9] }]],
    ['owners out of order', [{ ...config, owners: [2, 1] }]],
    ['a leader that is no owner', [{ ...config, leader: 9 }]],
  ]
  for (const [what, rows] of wrongConfigs)
    expect(() => decodeTopology(encodeTopology({ ...small, rows: [rows, [config]] })), what).toThrow(
      MalformedFrameError,
    )
})
