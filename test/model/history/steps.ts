import {
  type Entry,
  type HistoryRule,
  type LeaderState,
  type Node,
  nodeCount,
  type PrepareAck,
  type Replica,
  Violation,
  type World,
  type Write,
} from './world.js'

const keeps = ({ without }: World, rule: HistoryRule) => without !== rule

function readClock(node: Node): number {
  node.latestClock = Math.max(node.latestClock, node.clock)
  return node.latestClock
}

function saveTimeFloor(world: World, node: Node, time: number): void {
  node.timeFloor = Math.max(node.timeFloor, time)
  if (keeps(world, 'reserve-noted-time')) node.reserved = Math.max(node.reserved, time)
}

function append(
  world: World,
  node: Node,
  replica: Replica,
  after: number,
  make: (time: number) => Partial<Entry>,
): Entry {
  const clock = keeps(world, 'entries-after-noted-time') ? Math.max(readClock(node), node.timeFloor) : node.clock
  const time = Math.max(replica.time, clock, after) + 1
  const entry = { term: replica.promisedTerm, time, writes: [], recorded: [], ...make(time) }
  storeJournal(node, replica, [...replica.journal, entry])
  return entry
}

function storeJournal(node: Node, replica: Replica, journal: readonly Entry[]): void {
  const { term, time } = journal.at(-1)!
  if (term !== replica.journal.at(-1)?.term) replica.synced = journal.length
  replica.journal = journal
  replica.time = Math.max(replica.time, time)
  node.reserved = Math.max(node.reserved, time)
}

function promise(world: World, node: Node, replica: Replica, term: number): PrepareAck {
  replica.promisedTerm = term
  replica.leaderState = undefined
  replica.synced = replica.journal.length
  if (keeps(world, 'promise-has-noted-time')) replica.time = Math.max(replica.time, node.timeFloor)
  return { time: replica.time, hasIntactLog: replica.hasIntactLog, journal: replica.journal }
}

function finishRecovery(world: World, node: Node, replica: Replica, leaderState: LeaderState): void {
  const promises = [...leaderState.promises.values()]
  const isCertain = promises.filter(({ hasIntactLog }) => hasIntactLog).length >= 2
  if (!isCertain && promises.length < nodeCount) return
  const rank = ({ journal }: PrepareAck) => (journal.at(-1)?.term ?? 0) * 1000 + journal.length
  replica.journal = promises.reduce((a, b) => (rank(b) > rank(a) ? b : a)).journal
  const times = promises.filter(({ hasIntactLog }) => hasIntactLog || !isCertain).map(({ time }) => time)
  replica.time = Math.max(replica.journal.at(-1)?.time ?? 0, ...times)
  leaderState.isLeading = true
  append(world, node, replica, 0, () => ({ isReset: !isCertain && keeps(world, 'reset-after-loss') }))
}

function commit(world: World, partition: number, journal: readonly Entry[]): void {
  const before = world.committed[partition]!
  // An old leader may learn late of what a later one has gone on from.
  if (journal.at(-1)!.term < (before.at(-1)?.term ?? 0)) return
  const added = journal.filter((entry) => !before.includes(entry))
  if (before.some((entry) => !journal.includes(entry))) {
    world.hasLost = true
    if (!added.some(({ isReset }) => isReset)) throw new Violation('writes are lost, and the history does not say so')
  }
  for (const { time, recorded, isReset } of added)
    if ((recorded.length > 0 || isReset) && time <= world.closed[partition]!)
      throw new Violation(`a commit has the time ${time}, but ${world.closed[partition]} was closed`)
  world.committed[partition] = journal
  if (!world.hasLost) checkHistory(world)
}

/** In the order of its times, the history must give the records, and each transaction what it has read. */
function checkHistory({ committed }: World): void {
  const commits = committed.flat().toSorted((a, b) => a.time - b.time)
  let replayed: Write | undefined
  for (const { recorded, readValue } of commits) {
    if (readValue !== undefined && readValue !== (replayed?.value ?? 0))
      throw new Violation('in the history, a transaction does not follow the write that it has read')
    replayed = recorded.findLast(({ key }) => key === 1) ?? replayed
  }
  if (isLocked(committed[1]!)) return
  const stored = committed[1]!.flatMap(({ writes }) => writes).at(-1)
  if (stored?.value !== replayed?.value) throw new Violation('applying the history does not give the records')
  if (stored?.version !== replayed?.version) throw new Violation('a record has another version than its change')
}

const isLocked = (journal: readonly Entry[]) =>
  journal.findLast(({ locks, unlocks }) => locks || unlocks)?.locks === true

/** The node, its copy of the partition and its leader state, if it serves. */
function serving(world: World, id: number, partition: number): [Node, Replica, LeaderState] | [] {
  const node = world.nodes[id]!
  const replica = node.replicas[partition]!
  const { leaderState } = replica
  return leaderState?.isLeading && replica.journal[leaderState.commit - 1]?.term === leaderState.term
    ? [node, replica, leaderState]
    : []
}

function restart(world: World, id: number): void {
  const node = world.nodes[id]!
  node.latestClock = 0
  if (!keeps(world, 'note-is-in-log')) node.timeFloor = 0
  for (const replica of node.replicas) replica.leaderState = undefined
}

/** Each gets a node, another node or a small number, and a partition. One that is not possible does nothing. */
export const historySteps = {
  tick(world: World, id: number): void {
    for (const [other, node] of world.nodes.entries()) node.clock += other === id ? 12 : 10
  },

  clockBack(world: World, id: number, by: number): void {
    world.nodes[id]!.clock -= 20 * (by + 1)
  },

  appoint(world: World, id: number, _: number, partition: number): void {
    const node = world.nodes[id]!
    const replica = node.replicas[partition]!
    const term = ++world.terms[partition]!
    const promises = new Map([[id, promise(world, node, replica, term)]])
    replica.leaderState = { term, promises, isLeading: false, commit: 0, timeFloors: new Map() }
  },

  ask(world: World, id: number, to: number, partition: number): void {
    const replica = world.nodes[id]!.replicas[partition]!
    const other = world.nodes[to]!.replicas[partition]!
    const { leaderState } = replica
    if (leaderState === undefined || leaderState.isLeading || other.promisedTerm >= leaderState.term) return
    leaderState.promises.set(to, promise(world, world.nodes[to]!, other, leaderState.term))
  },

  /** A step of its own, so that other things happen while promises are under way. */
  lead(world: World, id: number, _: number, partition: number): void {
    const replica = world.nodes[id]!.replicas[partition]!
    if (replica.leaderState?.isLeading === false) finishRecovery(world, world.nodes[id]!, replica, replica.leaderState)
  },

  copy(world: World, id: number, to: number, partition: number): void {
    const [node, follower] = [world.nodes[id]!, world.nodes[to]!]
    const [replica, other] = [node.replicas[partition]!, follower.replicas[partition]!]
    const { leaderState, journal } = replica
    if (!leaderState?.isLeading || id === to || other.promisedTerm > leaderState.term) return
    if (other.promisedTerm < leaderState.term) promise(world, follower, other, leaderState.term)
    storeJournal(follower, other, journal)
    if (!other.hasIntactLog && leaderState.commit > 0) {
      other.hasIntactLog = true
      // Its reserved time is too far ahead to keep. A heartbeat has told the time of the leader.
      other.time = Math.max(journal.at(-1)!.time, keeps(world, 'whole-with-leaders-time') ? readClock(node) : 0)
    }
    leaderState.commit = journal.length
    replica.hasIntactLog = true
    commit(world, partition, journal)
  },

  write(world: World, id: number, _: number, partition: number): void {
    const [node, replica] = serving(world, id, partition)
    if (node === undefined || isLocked(replica!.journal)) return
    append(world, node, replica!, 0, (version) => {
      const writes = [{ key: partition, value: ++world.values, version }]
      return { writes, recorded: writes }
    })
  },

  /** The follower notes the time of the leader, as far as its own clock has come. */
  note(world: World, id: number, to: number): void {
    if (id === to) return
    const [node, follower] = [world.nodes[id]!, world.nodes[to]!]
    const time = Math.min(readClock(node), readClock(follower))
    saveTimeFloor(world, follower, time)
    for (const [partition, { leaderState }] of node.replicas.entries())
      if (
        follower.replicas[partition]!.promisedTerm === leaderState?.term ||
        !keeps(world, 'note-counts-in-promised-term')
      )
        leaderState?.timeFloors.set(to, time)
  },

  close(world: World, id: number, _: number, partition: number): void {
    const [node, replica, leaderState] = serving(world, id, partition)
    if (node === undefined) return
    const timeFloor = keeps(world, 'close-what-majority-noted')
      ? Math.max(0, ...leaderState!.timeFloors.values())
      : readClock(node)
    if (keeps(world, 'leader-notes-too')) saveTimeFloor(world, node, timeFloor)
    const next = keeps(world, 'close-before-uncommitted') ? replica!.journal[leaderState!.commit]?.time : undefined
    const closed = Math.max(
      replica!.journal[leaderState!.commit - 1]!.time,
      Math.min(timeFloor, (next ?? Infinity) - 1),
    )
    const known = replica!.journal.slice(0, leaderState!.commit)
    const missed = world.committed[partition]!.find((entry) => entry.time <= closed && !known.includes(entry))
    if (missed !== undefined && (missed.recorded.length > 0 || missed.isReset))
      throw new Violation(`a page up to ${closed} lacks the commit of ${missed.time}`)
    world.closed[partition] = Math.max(world.closed[partition]!, closed)
  },

  /** The next step of the transaction. With `kind` 0 it only reads the key of the other partition. */
  transact(world: World, id: number, kind: number): void {
    const { transaction, committed } = world
    const partition = transaction !== undefined && transaction.home === undefined ? 0 : 1
    const [node, replica] = serving(world, id, partition)
    if (node === undefined || world.hasLost) return
    if (transaction === undefined) {
      if (isLocked(replica!.journal)) return
      const readValue = replica!.journal.flatMap(({ writes }) => writes).at(-1)?.value ?? 0
      world.transaction = { lock: append(world, node, replica!, 0, () => ({ locks: true })), readValue }
    } else if (transaction.home === undefined) {
      if (!committed[1]!.includes(transaction.lock)) return
      const after = keeps(world, 'home-after-locks') ? transaction.lock.time : 0
      transaction.home = append(world, node, replica!, after, (version) => {
        const writes = [{ key: 0, value: ++world.values, version }]
        transaction.remoteWrite = kind === 0 ? undefined : { key: 1, value: ++world.values, version }
        const remoteWrites =
          transaction.remoteWrite && keeps(world, 'home-has-all-writes') ? [transaction.remoteWrite] : []
        return { writes, recorded: [...writes, ...remoteWrites], readValue: transaction.readValue }
      })
    } else if (!isLocked(committed[1]!)) world.transaction = undefined
    else if (committed[0]!.includes(transaction.home) && isLocked(replica!.journal)) {
      const { home, remoteWrite } = transaction
      append(world, node, replica!, keeps(world, 'unlock-raises-time') ? home.time : 0, (time) => {
        const version = keeps(world, 'unlock-keeps-homes-time') ? home.time : time
        return { unlocks: true, writes: remoteWrite ? [{ ...remoteWrite, version }] : [] }
      })
    }
  },

  restart,

  powerCut(world: World, id: number): void {
    restart(world, id)
    const node = world.nodes[id]!
    node.timeFloor = 0
    for (const replica of node.replicas) {
      replica.journal = replica.journal.slice(0, replica.synced)
      replica.hasIntactLog = false
      replica.time = node.reserved
    }
  },
} satisfies Record<string, (world: World, id: number, other: number, partition: number) => void>

export type HistoryStep = readonly [name: keyof typeof historySteps, id: number, other: number, partition: number]
