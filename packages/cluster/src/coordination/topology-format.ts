import { crc32 } from 'node:zlib'
import { slotCount } from '@caskade/engine'
import { memberNumberMax } from '../causality/actor.js'
import { type MemberNumber, sameMembers } from '../port/identity.js'
import type { Resolution } from '../port/resolution.js'
import { type Row, type Rows, sameRows } from '../port/row.js'
import type { Bucket, BucketPrefix, Member, MemberState, Move, Topology } from '../port/topology.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type ByteWriter, written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { ascending } from './row-changes.js'
import { topologyLimits } from './topology-limits.js'

/*
 * docs/cluster/topology-format.md
 *
 *   u32 magic "CPT1" | u32 CRC-32 of the rest | u53 epoch | u32 next member | u8 replicas | u32 movesMax | members |
 *   claim | target, where it differs | moves | changedAt | buckets | previous voters | voters | recent changes | rows |
 *   prefixes
 */
export const topologyMagic = 0x31545043
export const topologyBytesMax = 4 << 20
/** Added to the number of replicas if the name of an etcd follows it. */
const withEtcd = 128

const states: readonly MemberState[] = ['joining', 'up', 'leaving', 'removed', 'drained']
/** Added to the state of a member. */
const withClientAddresses = 128
const prefixStates: readonly BucketPrefix['state'][] = ['creating', 'active', 'deleting']
const rules: readonly Resolution['rule'][] = ['lww', 'siblings', 'merge']

/*
 * What was encoded and decoded last. A node gets the same topology from each voter and once more when it is chosen, and
 * stores and sends it several times.
 */
let encoded: { readonly topology: Topology; readonly bytes: Uint8Array } | undefined
let decoded: typeof encoded

/** Canonical: two topologies have the same bytes exactly if they are equal. */
export function encodeTopology(topology: Topology): Uint8Array {
  if (encoded?.topology !== topology) {
    const bytes = written((writer) => write(writer, topology))
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(4, crc32(bytes.subarray(8)), true)
    encoded = { topology, bytes }
  }
  return new Uint8Array(encoded.bytes)
}

export const sameTopology = (a: Topology, b: Topology): boolean =>
  a === b || (a.epoch === b.epoch && Buffer.compare(encodeTopology(a), encodeTopology(b)) === 0)

function write(writer: ByteWriter, topology: Topology): void {
  writer.u32(topologyMagic)
  writer.u32(0)
  writer.u53(topology.epoch)
  writer.u32(topology.nextMember)
  writer.u8(topology.settings.replicas + (topology.etcd === undefined ? 0 : withEtcd))
  if (topology.etcd !== undefined) writeText(writer, topology.etcd)
  writer.u32(topology.settings.movesMax)
  writer.u16(topology.members.length)
  for (const member of topology.members) writeMember(writer, member)
  writer.u16(topology.partitions)
  for (const owners of topology.claim) writeNumbers(writer, owners)
  const differing = [...topology.target.entries()].filter(([i, owners]) => !sameMembers(owners, topology.claim[i]!))
  writer.u16(differing.length)
  for (const [partition, owners] of differing) {
    writer.u16(partition)
    writeNumbers(writer, owners)
  }
  writer.u16(topology.moves.length)
  for (const { partition, to, phase } of topology.moves) {
    writer.u16(partition)
    writer.u8(phase === 'readOld' ? 0 : 1)
    writeNumbers(writer, to)
  }
  for (let i = 0; i < topology.partitions; i++) writer.u53(topology.changedAt?.[i] ?? 1)
  writer.u16(topology.buckets.length)
  for (const bucket of topology.buckets) writeBucket(writer, bucket)
  writeNumbers(writer, topology.previousVoters)
  writeNumbers(writer, topology.voters)
  writer.u8(topology.recentChanges.length)
  for (const id of topology.recentChanges) writeHex(writer, id)
  for (const [partition, rows] of topology.rows.entries())
    writeRows(writer, rows, ascending(topology.claim[partition]!))
  if (topology.prefixes === undefined) return
  writer.u16(topology.prefixes.length)
  for (const prefix of topology.prefixes) writePrefix(writer, prefix)
}

/** @throws MalformedFrameError if the format is unknown, the bytes are damaged, or `topologyLimits` are exceeded */
export function decodeTopology(bytes: Uint8Array): Topology {
  if (decoded === undefined || Buffer.compare(decoded.bytes, bytes) !== 0)
    decoded = { topology: sharing(read(bytes), decoded?.topology), bytes: new Uint8Array(bytes) }
  return decoded.topology
}

/**
 * Takes what has not changed from the topology before. Otherwise thousands of new lists would stay alive with each epoch,
 * and the garbage collector would hold up the node.
 */
function sharing(topology: Topology, before: Topology | undefined): Topology {
  if (before?.partitions !== topology.partitions) return topology
  const kept = <T>(lists: readonly T[], old: readonly T[], same: (a: T, b: T) => boolean) =>
    lists.map((list, i) => (old[i] !== undefined && same(list, old[i]) ? old[i] : list))
  const equalRows = (a: Rows, b: Rows) =>
    sameRows(a, b) && a.every(({ leader, owners }, i) => leader === b[i]!.leader && sameMembers(owners, b[i]!.owners))
  return {
    ...topology,
    claim: kept(topology.claim, before.claim, sameMembers),
    target: kept(topology.target, before.target, sameMembers),
    rows: kept(topology.rows, before.rows, equalRows),
  }
}

function read(bytes: Uint8Array): Topology {
  if (bytes.length > topologyBytesMax)
    throw new MalformedFrameError(0, `a topology of ${bytes.length} bytes, at most ${topologyBytesMax} allowed`)
  const reader = new ByteReader()
  reader.reset(bytes)
  if (reader.u32() !== topologyMagic) throw new MalformedFrameError(0, 'no topology of this version')
  if (reader.u32() !== crc32(bytes.subarray(8))) throw new MalformedFrameError(4, 'checksum does not match')
  const epoch = atLeast(reader, reader.u53(), 1, 'epoch')
  const nextMember = atMost(reader, reader.u32(), memberNumberMax + 1, 'next member')
  const flagged = reader.u8()
  const register = flagged >= withEtcd && { etcd: readText(reader) }
  const replicas = atMost(reader, flagged % withEtcd, topologyLimits.replicas, 'replicas')
  const settings = { replicas: atLeast(reader, replicas, 1, 'replicas'), movesMax: reader.u32() }
  const members = list(reader, reader.u16(), topologyLimits.members + topologyLimits.removed, readMember)
  expectAscending(
    reader,
    members.map(({ number }) => number),
  )
  const partitions = reader.u16()
  if (partitions === 0 || slotCount % partitions !== 0)
    throw new MalformedFrameError(reader.position, `${partitions} partitions, not a power of two up to ${slotCount}`)
  const known = new Set(members.map(({ number }) => number))
  const owners = (most: number = topologyLimits.replicas) => readNumbers(reader, most, known)
  const claim = list(reader, partitions, slotCount, () => owners())
  const target = [...claim]
  for (const [partition, row] of list(reader, reader.u16(), partitions, () => [reader.u16(), owners()] as const)) {
    atMost(reader, partition, partitions - 1, 'partition')
    target[partition] = row
  }
  const moves = list(reader, reader.u16(), partitions, (): Move => {
    const partition = atMost(reader, reader.u16(), partitions - 1, 'partition')
    const phase = atMost(reader, reader.u8(), 1, 'phase') === 0 ? 'readOld' : 'readNew'
    return { partition, phase, to: owners() }
  })
  expectAscending(
    reader,
    moves.map(({ partition }) => partition),
  )
  const changedAt = list(reader, partitions, slotCount, () => atMost(reader, reader.u53(), epoch, 'epoch of change'))
  const buckets = list(reader, reader.u16(), topologyLimits.buckets, readBucket)
  const previousVoters = readNumbers(reader, topologyLimits.voters, undefined)
  const voters = readNumbers(reader, topologyLimits.voters, known)
  atLeast(reader, voters.length, 1, 'voters')
  const recentChanges = list(reader, reader.u8(), topologyLimits.recentChanges, readHex)
  // Absent in a cluster without strong partitions.
  const rows =
    reader.remaining === 0
      ? []
      : claim.map((usual) => readRows(reader, ascending(usual), () => owners(topologyLimits.replicas + 1)))
  const prefixes = reader.remaining === 0 ? [] : list(reader, reader.u16(), topologyLimits.prefixes, readPrefix)
  reader.expectEnd()
  return {
    epoch,
    members,
    nextMember,
    partitions,
    claim,
    target,
    moves,
    changedAt,
    rows,
    buckets,
    ...(prefixes.length > 0 && { prefixes }),
    settings,
    voters,
    ...register,
    previousVoters,
    recentChanges,
  }
}

function writeMember(writer: ByteWriter, member: Member): void {
  writer.u32(member.number)
  writeHex(writer, member.id)
  writer.u32(member.incarnation)
  writeHex(writer, member.life)
  const clients = member.clientAddresses
  writer.u8(states.indexOf(member.state) + (clients === undefined ? 0 : withClientAddresses))
  writeText(writer, member.host)
  writeText(writer, member.zone)
  writeText(writer, member.address)
  if (clients !== undefined)
    for (const text of [clients.resp, clients.http, clients.clusterClient]) writeText(writer, text)
}

function readMember(reader: ByteReader): Member {
  const identity = {
    number: atMost(reader, reader.u32(), memberNumberMax, 'member'),
    id: readHex(reader),
    incarnation: reader.u32(),
    life: readHex(reader),
  }
  const state = reader.u8()
  return {
    ...identity,
    state: states[atMost(reader, state % withClientAddresses, states.length - 1, 'state')]!,
    host: readText(reader),
    zone: readText(reader),
    address: readText(reader),
    ...(state >= withClientAddresses && {
      clientAddresses: { resp: readText(reader), http: readText(reader), clusterClient: readText(reader) },
    }),
  }
}

function writeBucket(writer: ByteWriter, { name, number, n, r, w, change, resolution }: Bucket): void {
  writeText(writer, name)
  writer.u16(number)
  writer.u8(n)
  writer.u8(r)
  writer.u8(w)
  writer.u8(change === undefined ? 0 : 1)
  if (change !== undefined)
    writer.bytes(Uint8Array.of(change.n, change.r, change.w, change.ownersMin, change.copiesMin))
  writer.u8(rules.indexOf(resolution.rule))
  writer.u8(resolution.rule === 'lww' ? 0 : resolution.siblingsMax)
  writeText(writer, resolution.rule === 'merge' ? resolution.name : '')
}

function readBucket(reader: ByteReader): Bucket {
  const name = readText(reader)
  const number = reader.u16()
  const n = atMost(reader, reader.u8(), topologyLimits.replicas, 'n')
  const r = atMost(reader, atLeast(reader, reader.u8(), 1, 'r'), n, 'r')
  const w = atMost(reader, atLeast(reader, reader.u8(), 1, 'w'), n, 'w')
  const owners = () => atMost(reader, atLeast(reader, reader.u8(), 1, 'owners'), n, 'owners')
  const isAltered = atMost(reader, reader.u8(), 1, 'change') === 1
  const change = isAltered && { n: owners(), r: owners(), w: owners(), ownersMin: owners(), copiesMin: owners() }
  const rule = rules[atMost(reader, reader.u8(), rules.length - 1, 'rule')]!
  const siblingsMax = reader.u8()
  const merge = readText(reader)
  const resolution: Resolution =
    rule === 'lww'
      ? { rule }
      : rule === 'siblings'
        ? { rule, siblingsMax: atLeast(reader, siblingsMax, 1, 'siblings') }
        : { rule, name: merge, siblingsMax: atLeast(reader, siblingsMax, 1, 'siblings') }
  return { name, number, n, r, w, ...(change && { change }), resolution }
}

function writePrefix(writer: ByteWriter, { prefix, multiMaster, ttlMs, state, since }: BucketPrefix): void {
  writeText(writer, prefix)
  writeText(writer, multiMaster)
  writer.u53(ttlMs)
  writer.u8(prefixStates.indexOf(state))
  writer.u53(since)
}

const readPrefix = (reader: ByteReader): BucketPrefix => ({
  prefix: readText(reader),
  multiMaster: readText(reader),
  ttlMs: reader.u53(),
  state: prefixStates[atMost(reader, reader.u8(), prefixStates.length - 1, 'state')]!,
  since: reader.u53(),
})

/** `usual`: the owners in the claim. They are not repeated here. */
function writeRows(writer: ByteWriter, rows: Rows, usual: readonly MemberNumber[]): void {
  writer.u8(rows.length)
  for (const { term, leader, owners, settled } of rows) {
    writer.u53(term)
    writer.u8(settled ? 1 : 0)
    writeNumbers(writer, sameMembers(owners, usual) ? [] : owners)
    writer.u8(owners.indexOf(leader))
  }
}

function readRows(reader: ByteReader, usual: readonly MemberNumber[], readOwners: () => MemberNumber[]): Rows {
  const count = atLeast(reader, reader.u8(), 1, 'rows')
  const rows = list(reader, count, topologyLimits.rows, (): Row => {
    const term = atLeast(reader, reader.u53(), 1, 'term')
    const settled = atMost(reader, reader.u8(), 1, 'settled') === 1
    const named = readOwners()
    const owners = named.length === 0 ? usual : named
    expectAscending(reader, owners)
    const leader = owners[atMost(reader, reader.u8(), owners.length - 1, 'leader')]!
    return { term, leader, owners, settled }
  })
  expectAscending(
    reader,
    rows.map(({ term }) => term),
  )
  return rows
}

function writeNumbers(writer: ByteWriter, numbers: readonly MemberNumber[]): void {
  writer.u8(numbers.length)
  for (const number of numbers) writer.u32(number)
}

function readNumbers(reader: ByteReader, most: number, known: ReadonlySet<MemberNumber> | undefined): MemberNumber[] {
  const numbers = list(reader, reader.u8(), most, () => reader.u32())
  if (numbers.some((each, i) => numbers.indexOf(each) < i || known?.has(each) === false))
    throw new MalformedFrameError(reader.position, `[${numbers}] has an unknown member, or one twice`)
  return numbers
}

function list<T>(reader: ByteReader, count: number, most: number, read: (reader: ByteReader) => T): T[] {
  atMost(reader, count, most, 'count')
  const items: T[] = []
  for (let i = 0; i < count; i++) items.push(read(reader))
  return items
}

function expectAscending(reader: ByteReader, numbers: readonly number[]): void {
  for (let i = 1; i < numbers.length; i++)
    if (numbers[i]! <= numbers[i - 1]!) throw new MalformedFrameError(reader.position, `[${numbers}] does not ascend`)
}

function atMost(reader: ByteReader, value: number, most: number, what: string): number {
  if (value > most) throw new MalformedFrameError(reader.position, `${what} ${value}, at most ${most}`)
  return value
}

function atLeast(reader: ByteReader, value: number, least: number, what: string): number {
  if (value < least) throw new MalformedFrameError(reader.position, `${what} ${value}, at least ${least}`)
  return value
}

function writeText(writer: ByteWriter, text: string): void {
  writer.shortBytes(Buffer.from(text, 'utf8'))
}

const readText = (reader: ByteReader) => Buffer.from(reader.shortBytes()).toString('utf8')

function writeHex(writer: ByteWriter, hex: string): void {
  writer.bytes(Buffer.from(hex, 'hex'))
}

const readHex = (reader: ByteReader) => Buffer.from(reader.bytes(8)).toString('hex')
