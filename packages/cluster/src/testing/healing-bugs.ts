import { isDeepStrictEqual } from 'node:util'
import type { MemberNumber } from '../port/identity.js'
import { Violation } from './checked-partition.js'
import { inFile, type StrongBug } from './strong-bugs.js'
import type { StrongModules } from './strong-cluster.js'
import { StrongHistory, type StrongHistoryOptions } from './strong-history.js'

export const healedKeys: readonly string[] = Array.from({ length: 100 }, (_, i) => `key${100 + i}`)

/**
 * A scripted test cluster for corruption tests. The replicas, by default members 1 to 3, start with 100 records, and a
 * store scan reads one record per event loop turn.
 */
export class HealingHistory extends StrongHistory {
  /** Bytes of records and entries that were sent during `run`. */
  sentBytes = 0

  constructor(options: StrongHistoryOptions = {}) {
    super({ owners: [1, 2, 3], scannedPerTurn: 1, ...options })
    for (const { node } of this.members) node.raiseVersion()
    for (const key of healedKeys) this.write(1, key)
    this.work(100, this.partitionConfigs[0]!.owners)
  }

  /** Corrupts these keys on the member, which then detects the corruption. The keys may be deleted ones. */
  damage(number: MemberNumber, ...keys: string[]): void {
    const { store } = this.member(number)
    for (const key of keys) store.corruptKey(this.partition.keyOf(key))
    store.scrub()
    this.turn(number)
  }

  run(ms: number, members: readonly MemberNumber[] = this.members.map(({ number }) => number)): void {
    this.work(ms, members, (message) => {
      if (message.kind === 'snapshotChunk') this.sentBytes += message.writes.length
      if (message.kind === 'append') for (const { writes } of message.entries) this.sentBytes += writes.length
      if (message.kind === 'rangeResponse') for (const { writes } of message.copies) this.sentBytes += writes.length
      return false
    })
  }

  /**
   * Runs until the member has discarded its journal, and has marked its replica of partition 1 as incomplete
   * (`partial`).
   */
  untilPartial(number: MemberNumber): void {
    for (let ms = 0; !this.member(number).node.status(1)!.partial; ms++) {
      if (ms > 1000) throw new Error(`member ${number} keeps its journal`)
      this.run(1)
    }
  }

  finish(): void {
    this.run(800)
    const records = this.member(1).store.contents(1)
    if (!healedKeys.every((key) => records[key]?.startsWith(key))) throw new Violation('a record is lost, or old')
    for (const { number, node, store } of this.members) {
      if (node.damagedPartitions > 0) throw new Violation(`member ${number} does not heal`)
      if (!isDeepStrictEqual(store.contents(1), this.partitionConfigs[0]!.owners.includes(number) ? records : {}))
        throw new Violation(`member ${number} has wrong records`)
    }
    this.expectNothingHeld(1000, () => this.run(10))
  }
}

const healing = inFile('healing.js')
const followerRole = inFile('follower-role.js')

/**
 * Deliberate bugs that break rule 38 of docs/internals/cluster/strong.md (erase only the damaged range), each with the
 * steps that expose it.
 */
const cases: Record<string, readonly [StrongBug, (history: HealingHistory) => void]> = {
  'a deleted key that damage has brought back stays': [
    inFile('store-pass.js')('retainedKeys !== undefined &&', 'retainedKeys !== undefined || retainedKeys &&'),
    (history) => history.damage(3, 'key150-deleted'),
  ],
  'the first key of a damaged block counts as sound': [
    inFile('resume-point.js')('last - 1, 0xff, 0xff, 0xff, 0xff', 'last'),
    (history) => history.damage(3, 'key150', 'key152'),
  ],
  'a second damage hides the first': [
    healing('this.#recovering.size > 0 ?', 'false ?'),
    (history) => {
      history.damage(3, 'key120')
      history.damage(3, 'key180')
    },
  ],
  'a copy that differs keeps the records besides a damaged block': [
    healing('replica.intactKeys = undefined;', ''),
    (history) => {
      history.damage(3, 'key120')
      findDifference(history)
    },
  ],
  'a difference is forgotten if it is found while the store removes damage': [
    healing('this.#otherwiseIntact.delete(replica);', ''),
    (history) => {
      const { storage, store } = history.member(3)
      storage.syncsImmediately = false
      history.damage(3, 'key120')
      findDifference(history)
      storage.syncsImmediately = true
      store.completeSync()
    },
  ],
  'sound records are noted before the others are erased': [
    followerRole(
      'this.deleteRecords(replica, intactKeys, resume);',
      'this.deleteRecords(replica, intactKeys, resume); this.#data.setResume(replica, resume);',
    ),
    (history) => {
      history.damage(3, 'key150-deleted')
      history.untilPartial(3)
      history.start(history.member(3))
    },
  ],
  'sound records count as having entries that were not applied': [
    followerRole('added: commit', 'added: journal.last'),
    (history) => {
      history.write(1, 'key110')
      history.run(1)
      history.damage(3, 'key150')
    },
  ],
  'an owner that is dropped keeps its sound records': [
    followerRole('replica.journal.last === 0 ? replica.intactKeys', 'true ? replica.intactKeys'),
    (history) => {
      history.appoint(1, [1, 2, 3, 4])
      history.syncTopology(history.member(4))
      history.run(300)
      history.appoint(1, [1, 2, 3])
      history.run(50, [1, 2, 3])
      history.damage(4, 'key150')
      history.syncTopology(history.member(4))
    },
  ],
}

function findDifference(history: HealingHistory): void {
  const { store, node } = history.member(3)
  const key = history.partition.keyOf('key180')
  store.remove(key, 0, key.length)
  node.distrust([1])
}

export const healingBugs: Record<string, StrongBug> = {}
export const healingHistories: Record<string, (modules?: StrongModules) => void> = {}
for (const [name, [bug, steps]] of Object.entries(cases)) {
  healingBugs[name] = bug
  healingHistories[name] = (modules) => {
    const history = new HealingHistory({ modules, rates: [1, 1, 1, 1] })
    steps(history)
    history.finish()
  }
}
