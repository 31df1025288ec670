import type { Session } from './session.js'

/*
 * The one rule that decides whether a Redis command may take a fast path: docs/internals/server.md#fast-paths. A new
 * feature needs a bit here, and then forbids every path that does not name it.
 */

/** The states of a session or its node that need something from each command, which a fast path may skip. */
const feature = {
  /** `commandRefusal` may refuse any command: the client has not logged in, or the node is misconfigured or closed. */
  refusals: 1 << 0,
  multi: 1 << 1,
  /** CLIENT REPLY suppresses replies. */
  silence: 1 << 2,
  /** The client gets messages between its replies. */
  messages: 1 << 3,
  /** CLIENT TRACKING is on for this client. */
  tracking: 1 << 4,
  /** The leader must know which client writes. */
  noLoop: 1 << 5,
  /** The leader reports each executed write to the nodes with tracking clients. */
  trackedWrites: 1 << 6,
  /** Keys are stored with a prefix. */
  otherDatabase: 1 << 7,
  monitors: 1 << 8,
  notifications: 1 << 9,
  /** A write may wake a client that is blocked on a standalone node. */
  blockedClients: 1 << 10,
  /** The admin page samples keys. */
  liveView: 1 << 11,
  /** Eviction records each read. */
  recordedReads: 1 << 12,
  /** Records are loaded in the background before they are read. */
  slowDisk: 1 << 13,
} as const

type Feature = keyof typeof feature

/** Returns the features that are on. Only a dispatched command, or a later turn of the event loop, switches one on. */
export function featuresOf(session: Session): number {
  const { node, tracking } = session
  const { store } = node
  let on = 0
  if (!session.authenticated || node.config.refusal !== undefined || session.loadingId !== node.gate.id)
    on |= feature.refusals
  if (session.transaction !== undefined) on |= feature.multi
  if (session.replyMode !== 'on') on |= feature.silence
  if (session.subscriber !== undefined) on |= feature.messages
  if (tracking !== undefined) on |= feature.tracking | (tracking.noLoop ? feature.noLoop : 0)
  if (node.leader?.onExecuted !== undefined) on |= feature.trackedWrites
  if (session.database !== 0) on |= feature.otherDatabase
  if (node.monitors.isOn) on |= feature.monitors
  if (node.notifications.isOn) on |= feature.notifications
  if (node.waiters.standaloneCount !== 0) on |= feature.blockedClients
  if (node.traffic.isWatched) on |= feature.liveView
  if (store.onRead !== undefined) on |= feature.recordedReads
  if (store.loader?.isNeeded === true) on |= feature.slowDisk
  return on
}

const tolerating = (...names: Feature[]): number => names.reduce((bits, name) => bits & ~feature[name], -1)

/** What `submitCommand` has served before it chooses a path. */
const submitted: Feature[] = ['refusals', 'messages', 'monitors']
/** What a command's handler serves, when `runInDatabase` runs it. */
const handled: Feature[] = ['blockedClients', 'liveView', 'recordedReads']
const ofWrites: Feature[] = ['noLoop', 'trackedWrites']
const executed: Feature[] = [...submitted, ...handled, 'tracking', 'trackedWrites', 'otherDatabase', 'notifications']

/** For each fast path, the features that forbid it: all but those that it names. */
export const fastPath = {
  standaloneRun: tolerating('trackedWrites', 'otherDatabase'),
  runOfLeaderReads: tolerating('trackedWrites'),
  /** Notifications are published only once a submitted command has its response. */
  readAtLeader: tolerating(...submitted, ...handled, ...ofWrites, 'tracking', 'slowDisk'),
  /** It cannot wait for the pages of a collection. */
  pageReadAtLeader: tolerating(...submitted, ...handled, ...ofWrites, 'tracking'),
  directSet: tolerating(...submitted, 'recordedReads', 'slowDisk'),
  runAtLeader: tolerating(...executed, 'slowDisk'),
  plainForward: tolerating(...executed, 'noLoop', 'slowDisk'),
  writeGroup: tolerating(...handled, 'refusals', 'monitors', 'trackedWrites', 'otherDatabase', 'slowDisk'),
  /** A script that waits for the disk would roll back its group. */
  scriptGroup: tolerating(...handled, 'refusals', 'trackedWrites', 'otherDatabase'),
  quorumString: tolerating('trackedWrites', 'recordedReads', 'slowDisk'),
} as const

/** Whether a session with these `features` may take a path of `fastPath`. */
export const mayTake = (path: number, features: number): boolean => (path & features) === 0
