import type { RespNode, Session } from './session.js'

function flagsOf(session: Session): string {
  return (
    (session.isMonitor ? 'O' : '') +
      (session.isSubscribed ? 'P' : '') +
      (session.transaction === undefined ? '' : 'x') +
      (session.waiter === undefined ? '' : 'b') +
      (session.tracking === undefined ? '' : 't') +
      (session.closeAfterReply ? 'c' : '') +
      (session.noEvict ? 'e' : '') +
      (session.noTouch ? 'T' : '') || 'N'
  )
}

/**
 * Formats one line of CLIENT LIST, with the fields of Redis 7. Four fields are always 0: `argv-mem`, because arguments
 * stay in the query buffer, and `rbs`, `rbp` and `obl`, because connections have no reply buffer of their own.
 */
export function clientLine(session: Session, id = session.id): string {
  const { link, node, subscriber } = session
  const now = node.clock()
  const seconds = (since: number) => Math.max(0, Math.floor((now - since) / 1000))
  const { descriptor, queryBytes, queryBytesFree, unsentBytes, isReading } = link.stats()
  const fields = {
    id,
    addr: link.address,
    laddr: link.localAddress,
    fd: descriptor,
    name: session.name,
    age: seconds(session.createdAt),
    idle: Math.floor((node.monotonic() - session.lastSeenAt) / 1000),
    flags: flagsOf(session),
    db: session.database,
    sub: subscriber?.names.channel.size ?? 0,
    psub: subscriber?.names.pattern.size ?? 0,
    ssub: subscriber?.names.shard.size ?? 0,
    multi: session.transaction?.queue.length ?? -1,
    qbuf: queryBytes,
    'qbuf-free': queryBytesFree,
    'argv-mem': 0,
    'multi-mem': session.transaction?.bytes ?? 0,
    rbs: 0,
    rbp: 0,
    obl: 0,
    oll: unsentBytes === 0 ? 0 : 1,
    omem: unsentBytes,
    'tot-mem': link.bytes(),
    events: (isReading ? 'r' : '') + (unsentBytes === 0 ? '' : 'w'),
    cmd: session.lastCommand?.fullName ?? 'NULL',
    user: session.user.name,
    redir: session.tracking === undefined ? -1 : 0,
    resp: session.protocol,
    'lib-name': session.libraryName,
    'lib-ver': session.libraryVersion,
  }
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')
}

export const typeOf = ({ isSubscribed }: Session): string => (isSubscribed ? 'pubsub' : 'normal')

/** The request with which a node collects the CLIENT LIST lines of its peers. */
export interface ClientListRequest {
  /** The client type to list. If absent, all clients are listed. */
  readonly type?: string | undefined
}

/**
 * Size of each node's range of client ids in a cluster-wide CLIENT LIST. A client of another node is shown with the id
 * `node number * idsPerNode + local id`. Passing that id to CLIENT KILL ID therefore cannot close an unrelated local
 * connection.
 */
const idsPerNode = 1e10

export function handleClientListRequest({ sessions, localMember }: RespNode, { type }: ClientListRequest): string {
  const listed = [...sessions.values()].filter((each) => typeOf(each) === (type ?? typeOf(each)))
  return listed.map((each) => `${clientLine(each, localMember!.node.member * idsPerNode + each.id)}\n`).join('')
}
