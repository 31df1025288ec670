import { Violation } from './checked-partition.js'
import { inFile, type StrongBug } from './strong-bugs.js'
import type { StrongModules } from './strong-cluster.js'
import { StrongHistory, type StrongHistoryOptions } from './strong-history.js'

const sender = inFile('block-sender.js')
const receiver = inFile('block-receiver.js')
const data = inFile('replica-data.js')

/**
 * Deliberate bugs for mutation testing. Each breaks a rule of batched replication in docs/internals/cluster/strong.md.
 */
export const blockBugs: Record<string, StrongBug> = {
  'an entry of a block is taken after a gap': receiver(
    'numbers[line + column.last] === number - 1',
    'numbers[line + column.last] < number',
  ),
  'a block of a replaced leader is taken': receiver(
    ' && replica.promisedTerm === term && replica.leader === leader',
    '',
  ),
  'a finding in the table outlasts the state of its owner': data(
    'Object.assign(replica, changes);\n        replica.invalidateFastPaths();',
    'Object.assign(replica, changes);',
  ),
  'a block is answered before it is synced': receiver("config.durability === 'machine'", 'false'),
  'a refused entry counts as taken': sender('isRefused?.has(ring.partition(serial))', 'false'),
  'the answer to a block of an earlier process counts': sender(' || boot !== this.#deps.boot', ''),
  'one answer to a block commits it': sender('acked.filter(this.#hasMajority)', 'acked'),
  'two copies commit a packed entry': sender('2 * copies > queues.length + 1', 'copies > 1'),
  'commands do not see packed entries': inFile('pending-keys.js')(
    'this.#mayBePacked(line, source, start, end)',
    'false',
  ),
  'a block names no exceptions': receiver('!exceptions.has(partition)', 'true'),
  'blocks count as committed whose exceptions are lost': receiver('number <= committedAfter', 'false'),
  'a block is applied before the log has it': receiver('lsn > storage.committedLsn', 'false'),
  'a follower does not store what a block has committed': receiver('if (start < end)', 'if (false)'),
  'entries of a lost block are never sent again': sender('this.#markAllDirty([block, ...block.announced])', ''),
}

/**
 * Returns a scripted test cluster with batched replication enabled. Member 1 is the established leader and all
 * followers are caught up, so no node has any pending work for the partition.
 */
export function withBlocks(options: StrongHistoryOptions = {}): StrongHistory {
  const history = new StrongHistory(options)
  history.enableBlocks()
  for (const member of history.members) history.syncTopology(member)
  history.work(1, history.partitionConfigs[0]!.owners)
  return history
}

/**
 * Runs a scenario with five replicas, in which a write reaches only members 1 and 2. After calling `then`, it lets the
 * other three members continue under a new leader, without the write.
 */
function withoutMajority(modules: StrongModules | undefined, then: (history: StrongHistory) => void): void {
  const history = withBlocks({ modules, rates: [1, 1, 1, 1, 1] })
  history.write(1)
  history.work(3, [1, 2])
  then(history)
  history.appoint(3)
  history.work(300, [3, 4, 5])
}

/** Scripted test scenarios that expose the bugs in `blockBugs`, keyed by the bug's name. See `strongHistories`. */
export const blockHistories: Record<string, (modules?: StrongModules) => void> = {
  'the answer to a block of an earlier process counts'(modules) {
    const history = withBlocks({ modules })
    history.write(1)
    history.work(5, [1, 2])
    history.start(history.member(1))
    history.appoint(1)
    history.work(300, [1, 2, 3])
    history.write(1)
    history.turn(1)
    history.deliver('blockAck', 2, 1, ({ boot, number }) => boot === 1 && number === 1)
    history.turn(1)
    history.appoint(2)
    history.work(300, [2, 3])
    history.write(2)
    history.work(5, [2, 3])
  },

  'a block of a replaced leader is taken'(modules) {
    const history = withBlocks({ modules })
    history.appoint(2)
    history.work(150, [2, 3], ({ kind }) => kind === 'append')
    history.write(1)
    history.work(5, [1, 3])
    history.work(200, [2, 3])
  },

  'a finding in the table outlasts the state of its owner'(modules) {
    const history = withBlocks({ modules })
    const leader = history.member(1)
    const readsNow = () => leader.node.readNow(1, Uint8Array.of(1, 97), 0, 2, history.clock(leader)) !== undefined
    if (!readsNow()) throw new Error('the leader does not read at once')
    leader.node.distrust([1])
    if (readsNow()) throw new Violation('a leader reads records that it does not trust')
  },

  'a block is answered before it is synced'(modules) {
    const history = withBlocks({ modules, durability: 'machine' })
    const { storage } = history.member(2)
    storage.syncsImmediately = false
    history.write(1)
    history.work(5, [1, 2])
    history.restartMachine(2, 0)
    storage.syncsImmediately = true
    history.appoint(2)
    history.work(300, [2, 3])
  },

  'one answer to a block commits it': (modules) => withoutMajority(modules, () => {}),

  'two copies commit a packed entry': (modules) => withoutMajority(modules, () => {}),

  'commands do not see packed entries'(modules) {
    const history = withBlocks({ modules })
    history.write(1)
    history.write(1)
    history.work(5, [1, 2, 3])
  },

  'a block names no exceptions': (modules) => withoutMajority(modules, (history) => history.work(30, [1, 2])),

  'blocks count as committed whose exceptions are lost': (modules) =>
    withoutMajority(modules, (history) => {
      history.work(30, [1, 2], ({ kind }) => kind === 'block')
      history.write(1)
      history.work(2, [1, 2])
    }),

  'a block is applied before the log has it'(modules) {
    const history = withBlocks({ modules })
    history.write(1)
    history.work(30, [1, 2])
    // Member 3 receives the write's log entry and the notice that it is committed, and then crashes.
    history.deliver('block', 1, 3, ({ number }) => number === 1)
    history.deliver('block', 1, 3, ({ number }) => number === 2)
    const member = history.member(3)
    history.start(member)
    if (member.store.contents(1).a !== undefined && member.node.ownCopies[0]!.last.number < 2)
      throw new Violation('the store has an entry that the journal lacks')
  },

  'entries of a lost block are never sent again'(modules) {
    const history = withBlocks({ modules })
    history.write(1)
    history.work(100, [1, 2, 3], ({ kind }) => kind === 'block')
    if (history.answered === 0) throw new Violation('only blocks are lost, but the write is not answered')
  },
}

/** Only the simulator has direct puts. */
export const directPutBug: StrongBug = inFile('direct-put.js')(
  'bytes.subarray(valueStart, valueEnd)',
  'bytes.subarray(valueStart, valueEnd - 1)',
)
