import { isDeepStrictEqual } from 'node:util'
import type { MemberNumber } from '../port/identity.js'
import { Violation } from './checked-partition.js'
import { inFile, type StrongBug } from './strong-bugs.js'
import type { StrongModules } from './strong-cluster.js'
import { StrongHistory, type StrongHistoryOptions } from './strong-history.js'

export const healedKeys: readonly string[] = Array.from({ length: 100 }, (_, i) => `key${100 + i}`)

/** The owners, by default members 1 to 3, have 100 records, which a pass reads one in each turn. */
export class HealingHistory extends StrongHistory {
  /** Of records and entries that were sent in `run`. */
  sentBytes = 0

  constructor(options: StrongHistoryOptions = {}) {
    super({ owners: [1, 2, 3], scannedPerTurn: 1, ...options })
    for (const { node } of this.members) node.raiseVersion()
    for (const key of healedKeys) this.write(1, key)
    this.work(100, this.rows[0]!.owners)
  }

  /** The member finds that it cannot read these keys, which may be deleted ones. */
  damage(number: MemberNumber, ...keys: string[]): void {
    const { store } = this.member(number)
    for (const key of keys) store.rotKey(this.partition.keyOf(key))
    store.scrub()
    this.turn(number)
  }

  run(ms: number, members: readonly MemberNumber[] = this.members.map(({ number }) => number)): void {
    this.work(ms, members, (message) => {
      if (message.kind === 'piece') this.sentBytes += message.writes.length
      if (message.kind === 'append') for (const { writes } of message.entries) this.sentBytes += writes.length
      if (message.kind === 'rangeAnswer') for (const { writes } of message.copies) this.sentBytes += writes.length
      return false
    })
  }

  /** Until the member has given up its journal. */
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
      if (!isDeepStrictEqual(store.contents(1), this.rows[0]!.owners.includes(number) ? records : {}))
        throw new Violation(`member ${number} has wrong records`)
    }
  }
}

const healing = inFile('healing.js')
const following = inFile('following.js')

/** Each bug breaks rule 38 of docs/cluster/strong.md, and its steps show that. */
const cases: Record<string, readonly [StrongBug, (history: HealingHistory) => void]> = {
  'a deleted key that damage has brought back stays': [
    inFile('store-pass.js')('kept !== undefined && isWithin(', 'kept !== undefined || kept && isWithin('),
    (history) => history.damage(3, 'key150-deleted'),
  ],
  'the first key of a damaged block counts as sound': [
    inFile('resume-point.js')('last - 1, 0xff, 0xff, 0xff, 0xff', 'last'),
    (history) => history.damage(3, 'key150', 'key152'),
  ],
  'a second damage hides the first': [
    healing('this.#learning.size > 0 ?', 'false ?'),
    (history) => {
      history.damage(3, 'key120')
      history.damage(3, 'key180')
    },
  ],
  'a copy that differs keeps the records besides a damaged block': [
    healing('owner.soundKeys = undefined;', ''),
    (history) => {
      history.damage(3, 'key120')
      findDifference(history)
    },
  ],
  'a difference is forgotten if it is found while the store removes damage': [
    healing('this.#otherwiseSound.delete(owner);', ''),
    (history) => {
      const { storage, store } = history.member(3)
      storage.isQuick = false
      history.damage(3, 'key120')
      findDifference(history)
      storage.isQuick = true
      store.becomeSynced()
    },
  ],
  'sound records are noted before the others are erased': [
    following(
      'this.erase(owner, soundKeys, resume);',
      'this.erase(owner, soundKeys, resume); this.#data.setResume(owner, resume);',
    ),
    (history) => {
      history.damage(3, 'key150-deleted')
      history.untilPartial(3)
      history.start(history.member(3))
    },
  ],
  'sound records count as having entries that were not applied': [
    following('added: commit', 'added: journal.last'),
    (history) => {
      history.write(1, 'key110')
      history.run(1)
      history.damage(3, 'key150')
    },
  ],
  'an owner that is dropped keeps its sound records': [
    following('owner.journal.last === 0 ? owner.soundKeys', 'true ? owner.soundKeys'),
    (history) => {
      history.appoint(1, [1, 2, 3, 4])
      history.tell(history.member(4))
      history.run(300)
      history.appoint(1, [1, 2, 3])
      history.run(50, [1, 2, 3])
      history.damage(4, 'key150')
      history.tell(history.member(4))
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
