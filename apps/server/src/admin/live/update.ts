// What the admin page and `caskade status --watch` get once a second. The page imports this file, so it uses nothing of Node.
// Times are milliseconds since the epoch. Keys are percent-encoded, since they can be any bytes.
import type { ClusterReport } from '../cluster-schema.js'

export interface Update {
  at: number
  /** The node that sends it. */
  self: number
  isDemo: boolean
  health: Health
  /** Of the whole cluster. */
  total: Rate
  byKind: Rate[]
  errorsPerSecond: number
  nodes: LiveNode[]
  transfers: Transfer[]
  hotKeys: RankedKey[]
  bigKeys: RankedKey[]
  /** The newest first. */
  changes: Change[]
  warnings: (Warning & { node: number })[]
  /** In milliseconds since the epoch, as `caskade backup run` has reported them. 0: it has not. */
  backup?: { restorableAt: number; provenAt: number; problems: readonly string[] }
  /** Absent: there is no limit. */
  eviction?: { maxmemory: number; policy: string; bytes?: number }
  /** Absent: it is as in the update before. */
  ring?: Ring
}

/** The user of the page. The node checks each request anyway: this only tells what to offer. */
export interface PageLogin {
  name: string
  /** There are other users than `default`. */
  hasOthers: boolean
  /** It gets updates. */
  mayLook: boolean
  mayWrite: boolean
  maySwitchHistory: boolean
}

export interface Health {
  level: 'good' | 'warning' | 'bad'
  sentences: string[]
}

export interface Rate {
  perSecond: number
  /** Absent without operations. */
  p50Us?: number
  p99Us?: number
}

export type LiveNode = ClusterReport['nodes'][number] & {
  /** Absent: the node has not answered. */
  perSecond?: number
  storage?: Storage
}

export interface Storage {
  /** An estimate. After many deletions it may be 0 although there are keys. */
  keys: number
  wasWritten: boolean
  diskBytes: number
  /** Of the file system. Absent: it does not tell. */
  disk?: { freeBytes: number; totalBytes: number }
  cacheBytesMax: number
  writesRefused?: string
  /** See `StoreStats.details`. */
  details: Record<string, number>
}

/** A node gets partitions that are new to it (`move`), or the writes that it has missed (`catch-up`). */
export interface Transfer {
  node: number
  type: 'move' | 'catch-up'
  /** Partitions. */
  done: number
  total: number
  /** Absent until there is progress. */
  leftMs?: number
}

export interface RankedKey {
  key: string
  /** Operations per second of a hot key, bytes of a big one. */
  amount: number
}

export interface Change {
  at: number
  level: Health['level']
  text: string
}

export interface Warning {
  /** Of the latest time. */
  at: number
  times: number
  isError: boolean
  text: string
  advice: string
  /** The fields of the line in the log. */
  details: string
}

export interface Ring {
  /** By partition. The leader comes first. */
  owners: number[][]
  /** The places of each node on the hash ring, from 0 to 1. */
  tokens: Record<number, number[]>
}

/** A key for people. One that is not UTF-8 stays percent-encoded. */
export function keyText(key: string): string {
  try {
    return decodeURIComponent(key)
  } catch {
    return key
  }
}
