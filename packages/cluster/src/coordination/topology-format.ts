import { crc32 } from 'node:zlib'
import { slotCount } from '@caskade/engine'
import { memberNumberMax } from '../multi-master/causality/actor.js'
import type { Claim } from '../port/claim.js'
import { type MemberNumber, sameMembers } from '../port/identity.js'
import type { PartitionConfig, PartitionConfigs } from '../port/partition-config.js'
import { highestProtocol, lowestProtocol, protocolOf, storedProtocols } from '../port/protocol.js'
import type { Resolution } from '../port/resolution.js'
import type { Bucket, BucketPrefix, Member, MemberState, Move, Topology, TopologyCatalog } from '../port/topology.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type ByteWriter, written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { readKeyMoves, writeKeyMoves } from './key-move-format.js'
import { ascending } from './partition-config-changes.js'
import { topologyLimits } from './topology-limits.js'

/*
 * Binary encoding of the topology. See docs/internals/cluster/peer-formats.md#topology-format. Version 1, which is only
 * read:
 *
 *    u32 magic "CPT1" | u32 CRC-32 of the rest | u53 epoch | u32 next member | u8 replicas | u32 movesMax | members |
 *    claim | target, where it differs | moves | changedAt | buckets | previous voters | voters | recent changes |
 *    rows | prefixes
 *
 * `rows` are the partition configurations. In version 1, rows and prefixes may be absent. Version 2, "CPT2":
 *
 *    … | recent changes | u16 partitions with rows | rows | prefixes | key moves, if there are any | u8 protocol |
 *    the catalog, if there is one
 */
export const topologyMagic = 0x31545043
const topologyMagic2 = 0x32545043
export const topologyBytesMax = 4 << 20
/** Flag in the replication factor byte: the name of an etcd follows. */
const withEtcd = 128
/** Flag in the replication factor byte: the copyset ring follows the members. */
const withCopysetRing = 64
/** Flag in the replication factor byte: key moves follow the prefixes. */
const withKeyMoves = 32

const states: readonly MemberState[] = ['joining', 'up', 'leaving', 'removed', 'drained', 'out']
/** Flag in a member's state byte: client addresses follow. */
const withClientAddresses = 128
/** Flag in a member's state byte, in version 2 only: TLS client addresses follow. */
const withTlsAddresses = 64
/** Flag in a member's state byte: the outage history follows. */
const withOutages = 32
/** Value of a bucket's change byte: the earlier settings follow the requested ones. */
const changeWithOrigin = 2
const prefixStates: readonly BucketPrefix['state'][] = ['creating', 'active', 'deleting', 'leaving', 'arriving']
const rules: readonly Resolution['rule'][] = ['lww', 'siblings', 'merge']

/**
 * A topology with its encoding, and the positions of the large sections, which can be reused when the next topology is
 * encoded or decoded.
 */
interface EncodedTopology {
  readonly topology: Topology
  readonly bytes: Uint8Array
  /** The bytes that encode the replica placement: the fields from the partition count through `changedAt`. */
  readonly placement: Uint8Array
  /** Byte offset of each partition's configurations, followed by the end offset of the last. */
  readonly configStarts: Uint32Array
}

/** The topology fields that describe each partition's current replicas (`claim`) and desired replicas (`target`). */
type Placement = Pick<Topology, 'partitions' | 'claim' | 'target' | 'moves' | 'changedAt'>

/*
 * Caches of the last encoded and the last decoded topology. A node receives the same topology from each voter and again
 * when it is chosen, and stores and sends it several times. Most topologies also differ from their predecessor in only
 * a few partition configurations, so the rest is reused. Otherwise each epoch would stall the node for milliseconds and
 * leave thousands of arrays as garbage.
 */
let encoded: EncodedTopology | undefined
let decoded: EncodedTopology | undefined

/** Encodes a topology. The encoding is canonical: two topologies have the same bytes if and only if they are equal. */
export function encodeTopology(topology: Topology): Uint8Array {
  if (decoded?.topology === topology) encoded = decoded
  if (encoded?.topology !== topology) encoded = write(topology, encoded)
  return new Uint8Array(encoded.bytes)
}

export const sameTopology = (a: Topology, b: Topology): boolean =>
  a === b || (a.epoch === b.epoch && Buffer.compare(encodeTopology(a), encodeTopology(b)) === 0)

function write(topology: Topology, last: EncodedTopology | undefined): EncodedTopology {
  const before = last !== undefined && hasSamePlacement(last.topology, topology) ? last : undefined
  const configStarts = new Uint32Array(topology.rows.length + 1)
  let [placementStart, placementEnd] = [0, 0]
  const bytes = written((writer) => {
    writer.u32(topologyMagic2)
    writer.u32(0)
    writer.u53(topology.epoch)
    writer.u32(topology.nextMember)
    const copysetRing = topology.circle
    const hasKeyMoves = (topology.keyMove ?? topology.pastKeyMoves) !== undefined
    const flags = (topology.etcd === undefined ? 0 : withEtcd) + (copysetRing ? withCopysetRing : 0)
    writer.u8(topology.settings.replicas + flags + (hasKeyMoves ? withKeyMoves : 0))
    if (topology.etcd !== undefined) writeText(writer, topology.etcd)
    writer.u32(topology.settings.movesMax)
    writer.u16(topology.members.length)
    for (const member of topology.members) writeMember(writer, member)
    if (copysetRing) writer.u16(copysetRing.length)
    for (const number of copysetRing ?? []) writer.u32(number)
    placementStart = writer.length
    if (before === undefined) writePlacement(writer, topology)
    else writer.bytes(before.placement)
    placementEnd = writer.length
    writer.u16(topology.buckets.length)
    for (const bucket of topology.buckets) writeBucket(writer, bucket)
    writeNumbers(writer, topology.previousVoters)
    writeNumbers(writer, topology.voters)
    writer.u8(topology.recentChanges.length)
    writeHex(writer, topology.recentChanges.join(''))
    writer.u16(topology.rows.length)
    writeAllConfigs(writer, topology, configStarts, before)
    writer.u16(topology.prefixes?.length ?? 0)
    for (const prefix of topology.prefixes ?? []) writePrefix(writer, prefix)
    if (hasKeyMoves) writeKeyMoves(writer, topology)
    writer.u8(protocolOf(topology))
    if (topology.catalog === undefined) return
    writer.u53(topology.catalog.revision)
    writer.longBytes(Buffer.from(JSON.stringify(topology.catalog.value)))
  })
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(4, crc32(bytes.subarray(8)), true)
  return { topology, bytes, placement: bytes.subarray(placementStart, placementEnd), configStarts }
}

const hasSamePlacement = (a: Placement, b: Placement) =>
  a.claim === b.claim && a.target === b.target && a.moves === b.moves && a.changedAt === b.changedAt

function writePlacement(writer: ByteWriter, { partitions, claim, target, moves, changedAt }: Placement): void {
  writer.u16(partitions)
  for (const replicas of claim) writeNumbers(writer, replicas)
  const differing = [...target.keys()].filter((partition) => !sameMembers(target[partition]!, claim[partition]!))
  writer.u16(differing.length)
  for (const partition of differing) {
    writer.u16(partition)
    writeNumbers(writer, target[partition]!)
  }
  writer.u16(moves.length)
  for (const { partition, to, phase } of moves) {
    writer.u16(partition)
    writer.u8(phase === 'readOld' ? 0 : 1)
    writeNumbers(writer, to)
  }
  for (let i = 0; i < partitions; i++) writer.u53(changedAt?.[i] ?? 1)
}

/**
 * Writes the configurations of all partitions, copying the bytes of unchanged ones from `before`, which must have the
 * same replica placement (`claim`).
 */
function writeAllConfigs(
  writer: ByteWriter,
  { rows, claim }: Topology,
  starts: Uint32Array,
  before?: EncodedTopology,
): void {
  for (let partition = 0; partition < rows.length; partition++) {
    starts[partition] = writer.length
    if (before !== undefined && before.topology.rows[partition] === rows[partition])
      writer.slice(before.bytes, before.configStarts[partition]!, before.configStarts[partition + 1]!)
    else writeConfigs(writer, rows[partition]!, ascending(claim[partition]!))
  }
  starts[rows.length] = writer.length
}

/**
 * Decodes and validates a topology. One of an earlier release gets `lowestProtocol`, so all nodes derive the same
 * topology from the old values in their stores, in the register and in etcd.
 *
 * @throws MalformedFrameError if the format is unknown, the bytes are damaged, or `topologyLimits` are exceeded
 */
export function decodeTopology(bytes: Uint8Array): Topology {
  if (bytes.length > topologyBytesMax)
    throw new MalformedFrameError(
      0,
      `the topology has ${bytes.length} bytes, but at most ${topologyBytesMax} are allowed`,
    )
  if (decoded === undefined || Buffer.compare(decoded.bytes, bytes) !== 0) {
    const result = read(new Uint8Array(bytes), decoded)
    decoded = result.storedProtocol < lowestProtocol ? write(result.topology, undefined) : result
  }
  return decoded.topology
}

/** Returns the protocol that an encoded topology names, which `decodeTopology` may lift. */
export const storedProtocolOf = (bytes: Uint8Array): number => read(bytes, undefined).storedProtocol

function read(bytes: Uint8Array, last: EncodedTopology | undefined): EncodedTopology & { storedProtocol: number } {
  const reader = new ByteReader()
  reader.reset(bytes)
  const magic = reader.u32()
  const isVersion1 = magic === topologyMagic
  if (!isVersion1 && magic !== topologyMagic2)
    throw new MalformedFrameError(0, 'the topology has an unknown format version')
  if (reader.u32() !== crc32(bytes.subarray(8))) throw new MalformedFrameError(4, 'checksum does not match')
  const epoch = atLeast(reader, reader.u53(), 1, 'epoch')
  const nextMember = atMost(reader, reader.u32(), memberNumberMax + 1, 'next member')
  const flagged = reader.u8()
  const register = flagged >= withEtcd && { etcd: readText(reader) }
  const replicas = atMost(reader, flagged % (isVersion1 ? withEtcd : withKeyMoves), topologyLimits.replicas, 'replicas')
  const settings = { replicas: atLeast(reader, replicas, 1, 'replicas'), movesMax: reader.u32() }
  const members = list(reader, reader.u16(), topologyLimits.members + topologyLimits.removed, () =>
    readMember(reader, !isVersion1),
  )
  expectAscending(
    reader,
    members.map(({ number }) => number),
  )
  const knownMembers = new Set(members.map(({ number }) => number))
  const copysetRing = (flagged & withCopysetRing) !== 0 && { circle: readCopysetRing(reader, knownMembers) }
  // Sections whose bytes equal those of the previously decoded topology are reused without being validated again. That
  // is safe only if the epoch has not decreased, and the new topology lists all members of the previous one.
  const before =
    last !== undefined &&
    last.topology.epoch <= epoch &&
    last.topology.members.every(({ number }) => knownMembers.has(number))
      ? last
      : undefined
  const placementStart = reader.position
  const { partitions, claim, target, moves, changedAt } =
    before !== undefined && reader.skipSame(before.placement, 0, before.placement.length)
      ? before.topology
      : readPlacement(reader, knownMembers, epoch, before?.topology)
  const placement = bytes.subarray(placementStart, reader.position)
  const buckets = list(reader, reader.u16(), topologyLimits.buckets, readBucket)
  const previousVoters = readNumbers(reader, topologyLimits.voters, undefined)
  const voters = readNumbers(reader, topologyLimits.voters, knownMembers)
  atLeast(reader, voters.length, 1, 'voters')
  const recentChanges = list(reader, reader.u8(), topologyLimits.recentChanges, readHex)
  const configStarts = new Uint32Array(partitions + 1)
  // A cluster without strong partitions has no configurations.
  const hasConfigs = isVersion1 ? reader.remaining > 0 : readHasConfigs(reader, partitions)
  const rows = hasConfigs ? readAllConfigs(reader, claim, knownMembers, configStarts, before) : []
  const hasPrefixes = !isVersion1 || reader.remaining > 0
  const prefixes = hasPrefixes ? list(reader, reader.u16(), topologyLimits.prefixes, readPrefix) : []
  const keyMoves = (flagged & withKeyMoves) !== 0 && readKeyMoves(reader)
  const storedProtocol = isVersion1 ? storedProtocols.first : readProtocol(reader)
  const catalog = !isVersion1 && reader.remaining > 0 && { catalog: readCatalog(reader) }
  reader.expectEnd()
  const topology = {
    epoch,
    protocol: Math.max(storedProtocol, lowestProtocol),
    members,
    nextMember,
    partitions,
    claim,
    target,
    moves,
    changedAt: changedAt!,
    rows,
    buckets,
    ...(prefixes.length > 0 && { prefixes }),
    ...keyMoves,
    settings,
    ...catalog,
    voters,
    ...register,
    ...copysetRing,
    previousVoters,
    recentChanges,
  }
  return { topology, bytes, placement, configStarts, storedProtocol }
}

function readHasConfigs(reader: ByteReader, partitions: number): boolean {
  const count = reader.u16()
  if (count !== 0 && count !== partitions)
    throw new MalformedFrameError(
      reader.position,
      `the topology must describe either no partitions or all ${partitions}, got ${count}`,
    )
  return count > 0
}

function readCatalog(reader: ByteReader): TopologyCatalog {
  const revision = atLeast(reader, reader.u53(), 1, 'revision of the catalog')
  const text = Buffer.from(reader.longBytes()).toString()
  try {
    const value = JSON.parse(text)
    if (typeof value.id === 'string') return { revision, value }
  } catch {}
  throw new MalformedFrameError(
    reader.position,
    'the database settings in the topology must be a JSON object with an id',
  )
}

const readProtocol = (reader: ByteReader): number =>
  atMost(reader, atLeast(reader, reader.u8(), storedProtocols.first + 1, 'protocol'), highestProtocol, 'protocol')

type Members = ReadonlySet<MemberNumber>

function readPlacement(
  reader: ByteReader,
  knownMembers: Members,
  epoch: number,
  before: Placement | undefined,
): Placement {
  const partitions = reader.u16()
  if (partitions === 0 || slotCount % partitions !== 0)
    throw new MalformedFrameError(
      reader.position,
      `the number of partitions must be a power of two up to ${slotCount}, got ${partitions}`,
    )
  const readReplicas = (old?: readonly MemberNumber[]) => {
    const numbers = readNumbers(reader, topologyLimits.replicas, knownMembers)
    return old !== undefined && sameMembers(old, numbers) ? old : numbers
  }
  const partitionNumber = () => atMost(reader, reader.u16(), partitions - 1, 'partition')
  const claim = list(reader, partitions, slotCount, (_, partition) => readReplicas(before?.claim[partition]))
  const target = [...claim]
  for (let count = atMost(reader, reader.u16(), partitions, 'count'); count > 0; count--) {
    const partition = partitionNumber()
    target[partition] = readReplicas(before?.target[partition])
  }
  const moves = list(reader, reader.u16(), partitions, (): Move => {
    const partition = partitionNumber()
    const phase = atMost(reader, reader.u8(), 1, 'phase') === 0 ? 'readOld' : 'readNew'
    return { partition, phase, to: readReplicas() }
  })
  expectAscending(
    reader,
    moves.map(({ partition }) => partition),
  )
  const changedAt = list(reader, partitions, slotCount, () => atMost(reader, reader.u53(), epoch, 'epoch of change'))
  return { partitions, claim, target, moves, changedAt }
}

function readCopysetRing(reader: ByteReader, knownMembers: Members): MemberNumber[] {
  const copysetRing = list(reader, reader.u16(), topologyLimits.members, () => reader.u32())
  if (new Set(copysetRing).size < copysetRing.length || !copysetRing.every((number) => knownMembers.has(number)))
    throw new MalformedFrameError(reader.position, 'the hash ring has an unknown or duplicate member')
  return copysetRing
}

function readAllConfigs(
  reader: ByteReader,
  claim: Claim,
  knownMembers: Members,
  starts: Uint32Array,
  before?: EncodedTopology,
): PartitionConfigs[] {
  const all: PartitionConfigs[] = []
  for (let partition = 0; partition < claim.length; partition++) {
    starts[partition] = reader.position
    const old = before?.topology.claim[partition] === claim[partition] ? before!.topology.rows[partition] : undefined
    const isSame =
      old !== undefined &&
      reader.skipSame(before!.bytes, before!.configStarts[partition]!, before!.configStarts[partition + 1]!)
    all.push(isSame ? old : readConfigs(reader, ascending(claim[partition]!), knownMembers))
  }
  starts[claim.length] = reader.position
  return all
}

function writeMember(writer: ByteWriter, member: Member): void {
  writer.u32(member.number)
  writeHex(writer, member.id)
  writer.u32(member.incarnation)
  writeHex(writer, member.life)
  const clients = member.clientAddresses
  const tls = clients?.tls
  const { outages } = member
  const flags = (clients ? withClientAddresses : 0) + (tls ? withTlsAddresses : 0) + (outages ? withOutages : 0)
  writer.u8(states.indexOf(member.state) + flags)
  writeText(writer, member.host)
  writeText(writer, member.zone)
  writeText(writer, member.address)
  for (const ports of [clients, tls])
    if (ports !== undefined) for (const text of [ports.resp, ports.http, ports.clusterClient]) writeText(writer, text)
  if (outages === undefined) return
  writer.u8(outages.times)
  writer.u53(outages.lastAtMs)
  writer.u16(outages.partitions)
  writer.u53(outages.maintenanceUntilMs)
}

const readPorts = (reader: ByteReader) => ({
  resp: readText(reader),
  http: readText(reader),
  clusterClient: readText(reader),
})

function readMember(reader: ByteReader, isVersion2: boolean): Member {
  const identity = {
    number: atMost(reader, reader.u32(), memberNumberMax, 'member'),
    id: readHex(reader),
    incarnation: reader.u32(),
    life: readHex(reader),
  }
  const flagged = reader.u8()
  const hasTls = isVersion2 && flagged >= withClientAddresses + withTlsAddresses
  const hasOutages = isVersion2 && (flagged & withOutages) !== 0
  const state = flagged - (hasTls ? withTlsAddresses : 0) - (hasOutages ? withOutages : 0)
  const lastState = states.indexOf(hasOutages ? 'out' : 'drained')
  return {
    ...identity,
    state: states[atMost(reader, state % withClientAddresses, lastState, 'state')]!,
    host: readText(reader),
    zone: readText(reader),
    address: readText(reader),
    ...(state >= withClientAddresses && {
      clientAddresses: { ...readPorts(reader), ...(hasTls && { tls: readPorts(reader) }) },
    }),
    ...(hasOutages && {
      outages: {
        times: reader.u8(),
        lastAtMs: reader.u53(),
        partitions: reader.u16(),
        maintenanceUntilMs: reader.u53(),
      },
    }),
  }
}

function writeBucket(writer: ByteWriter, { name, number, n, r, w, change, resolution }: Bucket): void {
  writeText(writer, name)
  writer.u16(number)
  writer.u8(n)
  writer.u8(r)
  writer.u8(w)
  writer.u8(change === undefined ? 0 : change.from === undefined ? 1 : changeWithOrigin)
  if (change !== undefined)
    writer.bytes(Uint8Array.of(change.n, change.r, change.w, change.ownersMin, change.copiesMin))
  if (change?.from !== undefined) writer.bytes(Uint8Array.of(change.from.n, change.from.r, change.from.w))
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
  const readCount = () => atMost(reader, atLeast(reader, reader.u8(), 1, 'owners'), n, 'owners')
  const readQuorums = () => ({ n: readCount(), r: readCount(), w: readCount() })
  const kind = atMost(reader, reader.u8(), changeWithOrigin, 'change')
  const change = kind > 0 && {
    ...readQuorums(),
    ownersMin: readCount(),
    copiesMin: readCount(),
    ...(kind === changeWithOrigin && { from: readQuorums() }),
  }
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

/**
 * Writes one partition's configurations. To save space, a replica list that equals the partition's current placement
 * (`claimReplicas`) is written as an empty list.
 */
function writeConfigs(writer: ByteWriter, configs: PartitionConfigs, claimReplicas: readonly MemberNumber[]): void {
  writer.u8(configs.length)
  for (const { term, leader, owners, settled } of configs) {
    writer.u53(term)
    writer.u8(settled ? 1 : 0)
    writeNumbers(writer, sameMembers(owners, claimReplicas) ? [] : owners)
    writer.u8(owners.indexOf(leader))
  }
}

function readConfigs(
  reader: ByteReader,
  claimReplicas: readonly MemberNumber[],
  knownMembers: Members,
): PartitionConfigs {
  const count = atLeast(reader, reader.u8(), 1, 'rows')
  const configs = list(reader, count, topologyLimits.rows, (): PartitionConfig => {
    const term = atLeast(reader, reader.u53(), 1, 'term')
    const settled = atMost(reader, reader.u8(), 1, 'settled') === 1
    const named = readNumbers(reader, topologyLimits.replicas + 1, knownMembers)
    const owners = named.length === 0 ? claimReplicas : named
    expectAscending(reader, owners)
    const leader = owners[atMost(reader, reader.u8(), owners.length - 1, 'leader')]!
    return { term, leader, owners, settled }
  })
  expectAscending(
    reader,
    configs.map(({ term }) => term),
  )
  return configs
}

function writeNumbers(writer: ByteWriter, numbers: readonly MemberNumber[]): void {
  writer.u8(numbers.length)
  for (const number of numbers) writer.u32(number)
}

function readNumbers(reader: ByteReader, max: number, knownMembers: Members | undefined): MemberNumber[] {
  const numbers = list(reader, reader.u8(), max, () => reader.u32())
  if (numbers.some((each, i) => numbers.indexOf(each) < i || knownMembers?.has(each) === false))
    throw new MalformedFrameError(reader.position, `the member list [${numbers}] has an unknown or duplicate member`)
  return numbers
}

function list<T>(reader: ByteReader, count: number, max: number, read: (reader: ByteReader, index: number) => T): T[] {
  atMost(reader, count, max, 'count')
  const items: T[] = []
  for (let i = 0; i < count; i++) items.push(read(reader, i))
  return items
}

function expectAscending(reader: ByteReader, numbers: readonly number[]): void {
  for (let i = 1; i < numbers.length; i++)
    if (numbers[i]! <= numbers[i - 1]!)
      throw new MalformedFrameError(reader.position, `the member list [${numbers}] must be in ascending order`)
}

function atMost(reader: ByteReader, value: number, max: number, what: string): number {
  if (value > max) throw new MalformedFrameError(reader.position, `${what} must be at most ${max}, got ${value}`)
  return value
}

function atLeast(reader: ByteReader, value: number, min: number, what: string): number {
  if (value < min) throw new MalformedFrameError(reader.position, `${what} must be at least ${min}, got ${value}`)
  return value
}

function writeText(writer: ByteWriter, text: string): void {
  writer.shortBytes(Buffer.from(text, 'utf8'))
}

const readText = (reader: ByteReader) => Buffer.from(reader.shortBytes()).toString('utf8')

function writeHex(writer: ByteWriter, hex: string): void {
  writer.bytes(Buffer.from(hex, 'hex'))
}

const readHex = (reader: ByteReader) => reader.bytes(8).toHex()
