/*
 * The model of the history in a cluster (docs/internals/engine/history.md). It takes from the model of a strong partition what that
 * has shown: a committed entry stays unless a loss is reported. It adds clocks that go wrong, closed times, and
 * transactions over two partitions, each of which has one key.
 */

/** What the model can leave out, each with the number of its rule on that page. */
export const historyRules = {
  'close-before-uncommitted': 2,
  'close-what-majority-noted': 2,
  'note-counts-in-promised-term': 2,
  'leader-notes-too': 2,
  'note-is-in-log': 3,
  'promise-has-noted-time': 3,
  'entries-after-noted-time': 3,
  'reserve-noted-time': 3,
  'whole-with-leaders-time': 3,
  'home-after-locks': 4,
  'home-has-all-writes': 4,
  'unlock-keeps-homes-time': 4,
  'unlock-raises-time': 4,
  'reset-after-loss': 5,
} as const

export type HistoryRule = keyof typeof historyRules

export interface Write {
  readonly key: number
  readonly value: number
  readonly version: number
}

export interface Entry {
  readonly term: number
  readonly time: number
  /** What it changes in the records of its partition. */
  readonly writes: readonly Write[]
  /** Its history record. */
  readonly recorded: readonly Write[]
  readonly isReset?: boolean
  /** Of the other partition's key, at the home of a transaction. */
  readonly readValue?: number
  readonly locks?: boolean
  readonly unlocks?: boolean
}

export interface PrepareAck {
  readonly time: number
  readonly hasIntactLog: boolean
  readonly journal: readonly Entry[]
}

export interface LeaderState {
  readonly term: number
  readonly promises: Map<number, PrepareAck>
  isLeading: boolean
  commit: number
  /** By follower: the time that it has noted. */
  readonly timeFloors: Map<number, number>
}

export interface Replica {
  promisedTerm: number
  time: number
  journal: readonly Entry[]
  /** So many entries survive a power cut. */
  synced: number
  hasIntactLog: boolean
  leaderState: LeaderState | undefined
}

export interface Node {
  clock: number
  /** The latest time that the clock has shown in this process. */
  latestClock: number
  /** Survives the end of the process. */
  timeFloor: number
  /** Survives a power cut. */
  reserved: number
  readonly replicas: Replica[]
}

export interface World {
  readonly without: HistoryRule | undefined
  readonly nodes: Node[]
  /** By partition. */
  readonly terms: number[]
  readonly committed: (readonly Entry[])[]
  /** Up to here a reader has been told that it has everything. */
  readonly closed: number[]
  /** The one that is under way. Its home is partition 0. */
  transaction:
    | { readonly lock: Entry; readonly readValue: number; home?: Entry; remoteWrite?: Write | undefined }
    | undefined
  hasLost: boolean
  values: number
}

export const nodeCount = 3
export const partitionCount = 2

export function newHistoryWorld(without: HistoryRule | undefined): World {
  const each = <T>(count: number, make: () => T) => Array.from({ length: count }, make)
  const replica = (): Replica => ({
    promisedTerm: 0,
    time: 0,
    journal: [],
    synced: 0,
    hasIntactLog: true,
    leaderState: undefined,
  })
  return {
    without,
    nodes: each(nodeCount, () => ({
      clock: 100,
      latestClock: 0,
      timeFloor: 0,
      reserved: 0,
      replicas: each(partitionCount, replica),
    })),
    terms: each(partitionCount, () => 0),
    committed: each(partitionCount, () => []),
    closed: each(partitionCount, () => 0),
    transaction: undefined,
    hasLost: false,
    values: 0,
  }
}

export class Violation extends Error {}
