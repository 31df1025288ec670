import type { KeylessContext } from '../../command-context.js'
import { restartsMax, type ScanCursors } from '../../scan-cursors.js'
import type { RespNode, Session } from '../../sessions/session.js'

/*
 * A cursor of SCAN works at every node: one that does not know it asks the others. If none knows it, its node has failed. Then the
 * scan begins again, because SCAN may repeat keys but must not miss one.
 */

/** Where a scan goes on. */
export interface ScanPosition {
  /** A key of the store. Empty at the start. */
  readonly after: Uint8Array
  /** For a cluster client: those that its first node led. */
  readonly partitions: ReadonlySet<number> | undefined
  readonly restartsLeft: number
}

/** With `place`, the other node keeps the cursor. Without, it tells the place. */
export interface CursorRequest {
  readonly about: 'scan-cursor'
  readonly cursor: string
  readonly place?: string
}

export const handleCursorRequest = (cursors: ScanCursors, { cursor, place }: CursorRequest): string | undefined =>
  place === undefined ? cursors.find(cursor) : void cursors.store(cursor, place)

/** A place as JSON. The key is latin1. */
type PositionJson = [database: number, after: string, restartsLeft: number, partitionBits: string | null]

function bitsOf(partitions: ReadonlySet<number>): string {
  const bits = Buffer.alloc((Math.max(0, ...partitions) >> 3) + 1)
  for (const partition of partitions) bits[partition >> 3]! |= 1 << (partition & 7)
  return bits.toString('base64')
}

function partitionsIn(base64: string): Set<number> {
  const bits = Buffer.from(base64, 'base64')
  return new Set([...Array(8 * bits.length).keys()].filter((at) => (bits[at >> 3]! & (1 << (at & 7))) !== 0))
}

/** `last`: the key after which the scan goes on, if it has not ended. */
export function nextCursor(
  { node, database }: KeylessContext,
  from: ScanPosition,
  last: Uint8Array | undefined,
): string {
  if (last === undefined) return '0'
  const { partitions } = from
  // If this cursor is lost, so is the list of its partitions.
  const restartsLeft = partitions === undefined ? from.restartsLeft : 0
  const fields: PositionJson = [
    database,
    Buffer.from(last).toString('latin1'),
    restartsLeft,
    partitions ? bitsOf(partitions) : null,
  ]
  return node.cursors.remember(JSON.stringify(fields), restartsLeft)
}

/** `undefined`: the scan can neither go on nor begin again. */
function positionOf(session: KeylessContext, cursor: string, known: string | undefined): ScanPosition | undefined {
  const start = { after: new Uint8Array(), partitions: undefined }
  if (cursor === '0') return { ...start, restartsLeft: restartsMax }
  if (known !== undefined) {
    const [database, after, restartsLeft, bits] = JSON.parse(known) as PositionJson
    const partitions = bits === null ? undefined : partitionsIn(bits)
    if (database === session.database) return { after: Buffer.from(after, 'latin1'), partitions, restartsLeft }
  }
  const restartsLeft = session.node.cursors.restartsLeft(cursor) - 1
  return restartsLeft < 0 ? undefined : { ...start, restartsLeft }
}

/** For a node alone, and for a leader in the middle of a script or an EXEC. */
export const localPosition = (session: KeylessContext, cursor: string): ScanPosition | undefined =>
  positionOf(session, cursor, session.node.cursors.find(cursor))

export async function positionInCluster(session: Session, cursor: string): Promise<ScanPosition | undefined> {
  const { node } = session
  if (cursor === '0') return { ...localPosition(session, cursor)!, partitions: session.listedPartitions() }
  return positionOf(session, cursor, await findCursor(node, cursor))
}

/** Its place as JSON, if any node knows it. */
export const findCursor = async (node: RespNode, cursor: string): Promise<string | undefined> =>
  node.cursors.find(cursor) ?? requestPosition(node, cursor)

/** The first node that knows the cursor ends the wait, so a silent one delays only its own scans. */
function requestPosition(node: RespNode, cursor: string): Promise<string | undefined> {
  const partitions = node.partitions!
  const request: CursorRequest = { about: 'scan-cursor', cursor }
  return new Promise((resolve, reject) => {
    const requests = partitions.livingOthers.map(async (other) => {
      const position = await partitions.callNode<string>(other, request, partitions.requestTimeoutMs)
      if (position !== undefined) resolve(position)
    })
    Promise.all(requests).then(() => resolve(undefined), reject)
  })
}

/** With one partition, the next SCAN may be in a script or an EXEC, where the leader cannot ask for its cursor. */
export async function sendCursorToLeader({ partitions, cursors }: RespNode, cursor: string): Promise<void> {
  if (partitions?.count !== 1) return
  const leader = partitions.node.topology!.rows[0]!.at(-1)!.leader
  const place = cursors.find(cursor)
  if (place === undefined || leader === partitions.node.member) return
  const request: CursorRequest = { about: 'scan-cursor', cursor, place }
  await partitions.callNode(leader, request, partitions.requestTimeoutMs)
}
