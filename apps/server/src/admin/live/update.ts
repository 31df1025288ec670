// The update that the admin page and `caskade status --watch` receive every second. The page imports this file, so it
// must not use Node APIs. Times are in milliseconds since the epoch. Keys are percent-encoded, because they can contain
// any bytes.
import type { Condition } from '../../log/event-row.js'
import type { ClusterReport } from '../cluster-schema.js'

export interface Update {
  at: number
  /** How far store time, and so the time in a history cursor, is ahead of the clock. Absent if it is not. */
  storeAheadMs?: number
  /** Number of the node that sends the update. */
  self: number
  isDemo: boolean
  health: Health
  /** Operation rate of the entire cluster. */
  total: Rate
  byKind: Rate[]
  errorsPerSecond: number
  nodes: LiveNode[]
  transfers: Transfer[]
  hotKeys: RankedKey[]
  bigKeys: RankedKey[]
  /** Recent changes in membership and health, newest first. */
  changes: Change[]
  /** `isOver` marks a warning whose condition no longer holds. */
  warnings: (Warning & { node: number; isOver: boolean })[]
  /**
   * Continuous backup status, as reported by `caskade backup run`. Times are in milliseconds since the epoch, or 0
   * until reported.
   */
  backup?: { restorableAt: number; provenAt: number; problems: readonly string[] }
  /** Eviction settings and database size. Absent if `maxmemory` is not set. */
  eviction?: { maxmemory: number; policy: string; bytes?: number; sparedBuckets?: readonly string[] }
  /**
   * The placement of partitions and nodes on the hash ring. Absent if it is unchanged since the viewer's previous
   * update.
   */
  ring?: Ring
}

/**
 * The admin page's user and permissions. They only determine which controls the page shows, because the node still
 * checks every request.
 */
export interface PageLogin {
  name: string
  /** Whether any user other than `default` exists. */
  hasOthers: boolean
  /** Whether the user may receive live updates. */
  mayLook: boolean
  mayWrite: boolean
  maySwitchHistory: boolean
  mayCreateIndex: boolean
  /** The prefixes under which the user may list keys. The empty one stands for all keys. */
  prefixes: string[]
}

export interface Health {
  level: 'good' | 'warning' | 'bad'
  sentences: string[]
}

export interface Rate {
  perSecond: number
  /** Median latency in microseconds. Both percentiles are absent if there were no operations. */
  p50Us?: number
  p99Us?: number
}

export type LiveNode = ClusterReport['nodes'][number] & {
  /** Operations per second. Absent if the node has not responded. */
  perSecond?: number
  storage?: Storage
}

export interface Storage {
  /** Estimated number of strong keys. After many deletions it can be 0 even though keys remain. */
  keys: number
  /** Estimated number of multi-master keys. Absent if the cluster has no such bucket. */
  bucketKeys?: number
  /** False if no strong key was ever written, and the node has no multi-master keys. */
  wasWritten: boolean
  diskBytes: number
  /** Free and total space of the file system. Absent if `statfs` fails. */
  disk?: { freeBytes: number; totalBytes: number }
  cacheBytesMax: number
  writesRefused?: string
  /** Backend-specific statistics, as in `StoreStats.details`. */
  details: Record<string, number>
}

/** Progress of a node that is receiving new partitions (`move`) or writes that it missed (`catch-up`). */
export interface Transfer {
  node: number
  type: 'move' | 'catch-up'
  /** Number of finished partitions, out of `total`. */
  done: number
  total: number
  /** Estimated remaining time. Absent until there is enough progress to estimate it. */
  leftMs?: number
}

export interface RankedKey {
  key: string
  /** Operations per second for a hot key, or value size in bytes for a big key. */
  amount: number
}

export interface Change {
  at: number
  level: Health['level']
  text: string
}

export interface Warning {
  /** Time of the latest occurrence. */
  at: number
  times: number
  isError: boolean
  text: string
  advice: string
  lastsWhile?: Condition | undefined
  /** The number of the node that the text names. */
  member?: number | undefined
  /** The event name and fields of the log line, truncated. */
  details: string
}

export interface Ring {
  /** The replicas of each partition, leader first. */
  owners: number[][]
  /** Each node's token positions on the hash ring, from 0 to 1. */
  tokens: Record<number, number[]>
}

/** Decodes a percent-encoded key for display. A key that is not UTF-8 stays percent-encoded. */
export function keyText(key: string): string {
  try {
    return decodeURIComponent(key)
  } catch {
    return key
  }
}
