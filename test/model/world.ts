import type { Rule } from './rules.js'

/** Its term × 1000, plus a number that no other write has. The first entry of a term has 0. */
export type Entry = number
export type Journal = readonly Entry[]
export const entryOf = (term: number, write = 0): Entry => term * 1000 + write
export const termOf = (entry: Entry = 0): number => Math.floor(entry / 1000)

/** A clock advances by 2 or 3 in each tick. Leases are kept as the time that is left of them. */
export const leaseTime = 6

type ByNode<T> = Readonly<Record<number, T>>

export interface PartitionConfig {
  readonly leader: number
  readonly replicas: readonly number[]
  readonly settled: boolean
}

export interface PrepareAck {
  readonly last: number
  readonly lastTerm: number
  readonly hasIntactLog: boolean
  readonly damaged: boolean
  /** Its journal is damaged, and it has not saved its records yet. */
  readonly mustSave: boolean
}

export type Message = { readonly from: number; readonly to: number; readonly term: number } & (
  | { kind: 'ask' }
  | { kind: 'promised'; promise: PrepareAck }
  | { kind: 'keep' }
  | { kind: 'fetch' }
  | { kind: 'fetched'; journal: Journal }
  // The receiver sees only the entries after `before`, and the term of that one.
  | { kind: 'append'; journal: Journal; before: number; commit: number; last: number; toBoot: number }
  | { kind: 'snapshot'; journal: Journal; isWrong: boolean }
  | { kind: 'range'; journal: Journal; isWrong: boolean }
  | { kind: 'appended'; matchIndex: number }
  | { kind: 'block'; boot: number; block: number; number: number; entry: Entry }
  | { kind: 'took'; boot: number; block: number; isRefused: boolean }
  | { kind: 'notice'; boot: number; after: number; upTo: number; isException: boolean }
  | { kind: 'hello'; boot: number }
  | { kind: 'beat'; left: number }
  | { kind: 'beaten'; left: number }
  | { kind: 'release' }
)
export type MessageOf<Kind> = Extract<Message, { kind: Kind }>

/** Only the checks know that a read is stale: it has missed a committed entry. */
export type Command = 'write' | 'read' | 'stale read'

export interface LeaderState {
  term: number
  /** The first of the terms in which the node has led without interruption. */
  sinceTerm: number
  /** The number of the first entry of the term. 0 while it asks for promises. */
  termStartIndex: number
  promises: ByNode<PrepareAck>
  /** Whose journal it fetches. */
  source: number | undefined
  mayHaveLost: boolean
  matchIndex: ByNode<number>
  /** A read that needs a lease, and the last entry of the journal when it ran. */
  read: { readonly command: Command; readonly last: number } | undefined
  /** Only without the rule `check-lease-after-read`. */
  sawLease: boolean
}

/** What a node has in memory when it starts. */
export const emptyMemory = {
  leaderState: undefined as LeaderState | undefined,
  /** Of the promised term. -1: not known. */
  leader: -1,
  requestedTerm: 0,
  releasedTerm: 0,
  startWait: leaseTime,
  granted: {} as ByNode<number>,
  /** What is left of the last lease, if it grants no more. */
  lastLease: undefined as number | undefined,
  held: {} as ByNode<{ readonly term: number; readonly left: number }>,
  boots: {} as ByNode<number>,
  /** The most that it has acknowledged in the promised term. */
  acknowledged: 0,
  /** The first one is block 1. */
  sentBlocks: [] as readonly { readonly to: number; readonly number: number; readonly term: number }[],
  acceptedBlocks: [] as readonly Readonly<Record<'from' | 'boot' | 'block' | 'number' | 'term', number>>[],
  /** Commands that wait until an entry is committed. */
  waiters: [] as readonly { readonly command: Command; readonly number: number; readonly entry: Entry }[],
}

export type Node = typeof emptyMemory & {
  readonly id: number
  readonly rate: number
  promisedTerm: number
  journal: Journal
  /** The journal at its last sync. */
  synced: Journal
  commit: number
  hasIntactLog: boolean
  /** Its records lack something of the entries that it has applied. */
  damaged: boolean
  /** It knows that a range of its keys is damaged. */
  needsRepair: boolean
  /** For the checks: the records in that range differ from what its entries have written. */
  hasWrongRange: boolean
  /** Set while its journal is damaged: the entries that its records reflect, but that the journal no longer proves. */
  orphaned: Journal | undefined
  /** The entries in its checkpoints under `lost/`. */
  savedEntries: Journal
  /** For the checks: committed entries among `orphaned` that a leader has given up. */
  lastCopies: Journal
  boot: number
  /** It has lost its disk, and does nothing any more. */
  isGone: boolean
}

/** One partition. Lists and records are replaced, never changed, so that copies of a world can share them. */
export interface World {
  readonly without: Rule | undefined
  readonly nodes: readonly Node[]
  /** The first one has term 1. */
  configs: readonly PartitionConfig[]
  /** The newest message. It is lost unless it is passed or delayed before the next one is sent. */
  sent: Message | undefined
  delayed: Readonly<Record<number, Message>>
  /** Pairs of nodes between which all messages are lost. */
  cutLinks: readonly (readonly [number, number])[]
  writes: number
  /** The rest is for the checks. */
  committed: Journal
  /** For each committed entry: the term in which it was committed. */
  committedIn: readonly number[]
  /** Committed entries whose loss was reported. */
  lost: Journal
  /** Writes that were answered with `elsewhere`. */
  refused: Journal
}

export interface Setting {
  /** Of the clock of each node. */
  readonly rates: readonly number[]
  /** So many nodes own the partition at first. Node 0 leads. */
  readonly owners: number
  /** The zone of each node. Only random histories use it, to choose owners and faults. */
  readonly zones?: readonly number[]
}

export function newWorld({ rates, owners: replicaCount }: Setting, without: Rule | undefined): World {
  const first = [entryOf(1)]
  const nodes = rates.map((rate, id): Node => {
    const journal = id < replicaCount ? first : []
    const stored = {
      promisedTerm: journal.length,
      journal,
      synced: journal,
      commit: journal.length,
      hasIntactLog: true,
      boot: 1,
    }
    return {
      id,
      rate,
      isGone: false,
      damaged: false,
      needsRepair: false,
      hasWrongRange: false,
      orphaned: undefined,
      savedEntries: [],
      lastCopies: [],
      ...stored,
      ...emptyMemory,
      leader: id < replicaCount ? 0 : -1,
      startWait: 0,
    }
  })
  nodes[0]!.leaderState = { ...newLeaderState(1), termStartIndex: 1 }
  const configs = [{ leader: 0, replicas: [...Array(replicaCount).keys()], settled: true }]
  const checked = { committed: first, committedIn: [1], lost: [], refused: [] }
  return { without, nodes, configs, sent: undefined, delayed: {}, cutLinks: [], writes: 0, ...checked }
}

export const newLeaderState = (term: number): LeaderState => ({
  term,
  sinceTerm: term,
  termStartIndex: 0,
  promises: {},
  source: undefined,
  mayHaveLost: false,
  matchIndex: {},
  read: undefined,
  sawLease: false,
})

export const prepareAckOf = ({ journal, hasIntactLog, damaged, orphaned, savedEntries }: Node): PrepareAck => ({
  last: journal.length,
  lastTerm: termOf(journal.at(-1)),
  hasIntactLog,
  damaged,
  mustSave: orphaned?.some((entry) => !savedEntries.includes(entry)) === true,
})

export const keeps = (world: World, rule: Rule): boolean => world.without !== rule
export const replicasIn = (world: World, term: number): readonly number[] => world.configs[term - 1]!.replicas
export const isMajority = (replicas: readonly number[], counts: (id: number) => unknown): boolean =>
  2 * replicas.filter(counts).length > replicas.length
export const replyTo = ({ from, to, term }: Message) => ({ from: to, to: from, term })

/** The last settled row before the term, and all since, up to that of the term. */
export function activeConfigs({ configs }: World, term: number): readonly PartitionConfig[] {
  return configs.slice(
    Math.max(
      configs.findLastIndex(({ settled }, i) => settled && i + 1 < term),
      0,
    ),
    term,
  )
}

export class Violation extends Error {}
