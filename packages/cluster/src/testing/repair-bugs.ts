import type { MemberNumber } from '../port/identity.js'
import { Violation } from './checked-partition.js'
import { HealingHistory } from './healing-history.js'
import { inFile, type StrongBug } from './strong-bugs.js'
import type { StrongModules } from './strong-cluster.js'
import type { StrongHistoryOptions } from './strong-history.js'

/**
 * A `HealingHistory` in which the entries that wrote the initial 100 records are already trimmed from the journals.
 */
export class RepairHistory extends HealingHistory {
  constructor(options: StrongHistoryOptions = {}) {
    super({ hasBacklog: true, keptBytes: 20, checkpointBytes: 20, ...options })
    for (const member of this.members) this.syncTopology(member)
    this.writeMany(80)
    this.run(200)
    this.sentBytes = 0
  }

  get leader(): MemberNumber {
    return this.partitionConfigs.at(-1)!.leader
  }

  /**
   * Runs all members except dead ones. The members follow the topology, and a leader that has stepped down is
   * reappointed in a new term.
   */
  override run(ms: number, members = this.members.map(({ number }) => number).filter((n) => !this.dead.has(n))): void {
    for (let i = 0; i < ms; i++) {
      if (this.member(this.leader).node.hasAbandonedTerm(1, this.partitionConfigs.at(-1)!.term))
        this.appoint(this.leader)
      for (const number of members) this.syncTopology(this.member(number))
      super.run(1, members)
    }
  }

  writeMany(count: number): void {
    for (let i = 0; i < count; i++) {
      this.write(this.leader, `other${i % 3}`)
      this.run(3)
    }
  }

  override finish(): void {
    super.finish()
    if (this.partition.hasLosses) throw new Violation('a loss is reported')
    if (Object.keys(this.member(1).store.contents(1)).some((key) => key.endsWith('deleted')))
      throw new Violation('a deleted key is back')
  }
}

const records = inFile('range-records.js')
const repair = inFile('range-repair.js')

/**
 * Deliberate bugs that break the range repair rules 39 to 41 of docs/internals/cluster/strong.md, each with the steps
 * that expose it.
 */
const cases: Record<string, readonly [StrongBug, (history: RepairHistory) => void]> = {
  'a repair keeps a deleted key that damage has brought back': [
    records('changes.set(key, undefined);', ';'),
    (history) => history.damage(3, 'key150-deleted'),
  ],
  'a damaged range is copied to another owner': [
    records(' && next?.gte !== gte', ''),
    (history) => {
      for (const member of [1, 2]) history.damage(member, 'key150')
    },
  ],
  'a restart forgets the damaged ranges': [
    inFile('replica-restore.js')('state.damagedRanges ?? noRanges', 'noRanges'),
    (history) => {
      history.damage(3, 'key150')
      history.start(history.member(3))
    },
  ],
  'a second damaged range replaces the first': [
    inFile('healing.js')('unionOf(replica.unrepaired, ranges)', 'ranges'),
    (history) => {
      for (const key of ['key120', 'key180']) history.damage(3, key)
    },
  ],
  'a repair undoes writes that its source has not applied': [
    records('number <= replica.commit;', 'false;'),
    (history) => {
      history.write(1, 'key150')
      history.run(5)
      history.damage(1, 'key150')
    },
  ],
  'a repair counts before the store has synced it': [
    repair('store.durableTicket < this.#saving.lsn', 'false'),
    (history) => {
      const { storage } = history.member(3)
      history.damage(3, 'key150')
      storage.syncsImmediately = false
      history.run(50)
      history.restartMachine(3, 1, 0)
      storage.syncsImmediately = true
    },
  ],
  'a leader accepts a loss without asking a dead owner': [
    repair('!membership.isGivenUp(member)', '!membership.isDead(member)'),
    (history) => {
      history.dead.add(3)
      for (const member of [1, 2]) history.damage(member, 'key150')
      history.run(500)
      history.dead.clear()
    },
  ],
  'a leader sends a snapshot with a damaged range': [
    inFile('leader-role.js')('replica.damaged || replica.needsRepair', 'replica.damaged'),
    (history) => {
      for (const { storage } of history.members) storage.backlog.bytesMax = 0
      history.dead.add(2)
      history.writeMany(100)
      history.dead.clear()
      history.dead.add(3)
      history.damage(1, 'key150-deleted')
      history.run(1000)
      history.dead.clear()
    },
  ],
}

export const repairBugs: Record<string, StrongBug> = {}
export const repairHistories: Record<string, (modules?: StrongModules) => void> = {}
for (const [name, [bug, steps]] of Object.entries(cases)) {
  repairBugs[name] = bug
  repairHistories[name] = (modules) => {
    const history = new RepairHistory({ modules })
    steps(history)
    history.finish()
  }
}
