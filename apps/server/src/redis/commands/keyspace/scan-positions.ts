import type { ListOrder } from '../../../keyspace/list-order-format.js'
import type { KeylessContext } from '../../command-context.js'
import { restartsMax, type ScanCursors } from '../../scan-cursors.js'
import type { RespNode, Session } from '../../sessions/session.js'

/*
 * SCAN cursors work on every node: a node that does not know a cursor queries its peers. If no node knows the cursor,
 * the node that issued it has failed. The scan then restarts, because SCAN may repeat keys but must not miss any.
 */

/** The position at which a scan resumes. */
export interface ScanPosition {
  /** The stored key after which the scan resumes. Empty at the start. */
  readonly after: Uint8Array
  readonly order: ListOrder | 'any'
  /**
   * The partitions to scan, or `undefined` for all. A Redis Cluster client scans only the partitions led by the node on
   * which its scan began.
   */
  readonly partitions: ReadonlySet<number> | undefined
  /** Number of times that the scan may still restart after losing its cursor. */
  readonly restartsLeft: number
}

/**
 * A peer request about a SCAN cursor. If `place` (the scan position as JSON) is set, the peer stores it under the
 * cursor. Otherwise the peer returns the position that it has stored.
 */
export interface CursorRequest {
  readonly about: 'scan-cursor'
  readonly cursor: string
  readonly place?: string
}

export const handleCursorRequest = (cursors: ScanCursors, { cursor, place }: CursorRequest): string | undefined =>
  place === undefined ? cursors.find(cursor) : void cursors.store(cursor, place)

/** The JSON form of a `ScanPosition`. The key is decoded as latin1. Release 0.6.0 has no `order`. */
type PositionJson = [
  database: number,
  after: string,
  restartsLeft: number,
  partitionBits: string | null,
  order?: ListOrder,
]

function bitsOf(partitions: ReadonlySet<number>): string {
  const bits = Buffer.alloc((Math.max(0, ...partitions) >> 3) + 1)
  for (const partition of partitions) bits[partition >> 3]! |= 1 << (partition & 7)
  return bits.toString('base64')
}

function partitionsIn(base64: string): Set<number> {
  const bits = Buffer.from(base64, 'base64')
  return new Set([...Array(8 * bits.length).keys()].filter((at) => (bits[at >> 3]! & (1 << (at & 7))) !== 0))
}

/**
 * Stores the position after the key `last`, and returns its cursor. If `last` is `undefined`, the scan has ended and
 * the cursor is 0.
 */
export function nextCursor(
  { node, database }: KeylessContext,
  from: ScanPosition,
  last: Uint8Array | undefined,
): string {
  if (last === undefined) return '0'
  const { partitions } = from
  // If no node knows a SCAN cursor any more, the scan normally restarts from the beginning. A scan of selected
  // partitions cannot restart, because its partition list is stored only under the cursor.
  const restartsLeft = partitions === undefined ? from.restartsLeft : 0
  const fields: PositionJson = [
    database,
    Buffer.from(last).toString('latin1'),
    restartsLeft,
    partitions ? bitsOf(partitions) : null,
    // Only a scan of the local store has chosen no order.
    from.order === 'any' ? 'key' : from.order,
  ]
  return node.cursors.remember(JSON.stringify(fields), restartsLeft)
}

/**
 * Resolves a cursor from `known`, its stored position, or restarts the scan if that is missing. Returns `undefined` if
 * no restarts are left.
 */
function positionOf(session: KeylessContext, cursor: string, known: string | undefined): ScanPosition | undefined {
  const start = { after: new Uint8Array(), order: 'any', partitions: undefined } as const
  if (cursor === '0') return { ...start, restartsLeft: restartsMax }
  if (known !== undefined) {
    const [database, after, restartsLeft, bits, order = 'store'] = JSON.parse(known) as PositionJson
    const partitions = bits === null ? undefined : partitionsIn(bits)
    if (database === session.database) return { after: Buffer.from(after, 'latin1'), order, partitions, restartsLeft }
  }
  const restartsLeft = session.node.cursors.restartsLeft(cursor) - 1
  return restartsLeft < 0 ? undefined : { ...start, restartsLeft }
}

/** Resolves a cursor without querying peers, for a standalone node or a leader that is running a script or an EXEC. */
export const localPosition = (session: KeylessContext, cursor: string): ScanPosition | undefined =>
  positionOf(session, cursor, session.node.cursors.find(cursor))

export async function positionInCluster(session: Session, cursor: string): Promise<ScanPosition | undefined> {
  const { node } = session
  if (cursor === '0') return { ...localPosition(session, cursor)!, partitions: session.listedPartitions() }
  return positionOf(session, cursor, await findCursor(node, cursor))
}

/** Returns a cursor's position as JSON, or `undefined` if no node knows the cursor. */
export const findCursor = async (node: RespNode, cursor: string): Promise<string | undefined> =>
  node.cursors.find(cursor) ?? requestPosition(node, cursor)

/**
 * Queries all live peers for a SCAN cursor's position. The first peer that knows the cursor ends the wait, so an
 * unresponsive node delays only the scans whose cursors no other node knows.
 */
function requestPosition(node: RespNode, cursor: string): Promise<string | undefined> {
  const localMember = node.localMember!
  const request: CursorRequest = { about: 'scan-cursor', cursor }
  return new Promise((resolve, reject) => {
    const requests = localMember.livingOthers.map(async (other) => {
      const position = await localMember.peers.callNode<string>(other, request, localMember.timeouts.requestTimeoutMs)
      if (position !== undefined) resolve(position)
    })
    Promise.all(requests).then(() => resolve(undefined), reject)
  })
}

/**
 * In a single-partition cluster, copies a new SCAN cursor's position to the leader. The client's next SCAN may be part
 * of a script or an EXEC. It then runs on the leader, which cannot stop to ask other nodes for the position.
 */
export async function sendCursorToLeader({ localMember, cursors }: RespNode, cursor: string): Promise<void> {
  if (localMember?.partitionCount !== 1) return
  const leader = localMember.node.topology!.rows[0]!.at(-1)!.leader
  const place = cursors.find(cursor)
  if (place === undefined || leader === localMember.node.member) return
  const request: CursorRequest = { about: 'scan-cursor', cursor, place }
  await localMember.peers.callNode(leader, request, localMember.timeouts.requestTimeoutMs)
}
