import { rounds, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { StrongHistory, type StrongHistoryOptions } from '../../testing/strong-history.js'
import type { ResumePoint } from './resume-point.js'
import type { StrongMessage } from './strong-message.js'

const keys = Array.from({ length: 200 }, (_, i) => `key${100 + i}`)

/**
 * A simulated cluster in which members 1 to 3 replicate 200 records, and learner 4 receives them in snapshot chunks of
 * a few records.
 */
class Copy extends StrongHistory {
  /** Total size of the snapshot chunks sent to member 4. */
  sentBytes = 0
  leader = 1

  constructor(options: StrongHistoryOptions = {}) {
    super({ rates: [1, 1, 1, 1, 1], owners: [1, 2, 3], messageBytes: 8192, scannedPerTurn: 1, retryMs: 2, ...options })
    for (const key of keys) this.operate(this.member(1), key, true)
    for (let ms = 0; ms < 50; ms++) {
      if (ms < 40) this.operate(this.member(1), keys[ms]!, true)
      this.work(1, [1, 2, 3])
    }
    this.learn(4)
  }

  learn(...learners: number[]): void {
    this.partition.learners = learners
    for (const member of this.members) this.syncTopology(member)
  }

  run(ms: number, members = [1, 2, 3, 4, 5]): void {
    this.work(ms, members, (message, to) => {
      if (message.kind === 'snapshotChunk' && to === 4) this.sentBytes += message.writes.length
      return false
    })
  }

  restart(number: number): void {
    this.start(this.member(number))
    this.syncTopology(this.member(number))
  }

  lead(number: number): void {
    this.leader = number
    this.appoint(number)
    this.learn(...this.partition.learners)
  }

  /** Runs until member 4 has `records` records, and returns the elapsed milliseconds. */
  until(records: number): number {
    const began = this.nowMs
    while (Object.keys(this.member(4).store.contents(1)).length < records && this.nowMs < began + 5000) this.run(1)
    return this.nowMs - began
  }

  finish(): void {
    this.run(1200)
    expect(this.member(4).node.status(1)!.partial).toBe(false)
    expect(this.member(4).store.contents(1)).toEqual(this.member(this.leader).store.contents(1))
  }
}

/** Interrupts a snapshot at three quarters. Returns the bytes sent, relative to an uninterrupted snapshot. */
function costOf(interrupt: (copy: Copy) => void, options?: StrongHistoryOptions): number {
  const [complete, copy] = [new Copy(), new Copy(options)]
  complete.finish()
  copy.until(150)
  interrupt(copy)
  copy.finish()
  return copy.sentBytes / complete.sentBytes
}

/** Runs `work` while member 4 is not a learner, as happens to a dead member in a real cluster. */
function whileAway(copy: Copy, work: () => void = () => {}): void {
  copy.partition.learners = []
  copy.syncTopology(copy.member(copy.leader))
  work()
  copy.run(50, [1, 2, 3])
  copy.learn(4)
}

describe('an interrupted snapshot goes on where it was', () => {
  test.each<[string, (copy: Copy) => void]>([
    ['after a start of the receiver', (copy) => copy.restart(4)],
    ['after the receiver was cut off', (copy) => copy.run(500, [1, 2, 3])],
    ['after the receiver was taken for dead', (copy) => whileAway(copy)],
    ['with another leader', (copy) => copy.lead(2)],
    [
      'after a start of the leader',
      (copy) => {
        copy.restart(1)
        copy.lead(1)
      },
    ],
  ])('%s', (_, interrupt) => {
    expect(costOf(interrupt)).toBeLessThan(1.15)
  })

  test('if a piece arrives after the receiver has told its point', () => {
    const interrupt = (copy: Copy) => {
      const isChunk = ({ kind }: StrongMessage) => kind === 'snapshotChunk'
      copy.work(30, [1, 2, 3, 4], isChunk)
      whileAway(copy)
      copy.work(30, [1, 2, 3, 4], isChunk)
      copy.deliver('snapshotChunk', 1, 4, ({ index }) => index > 0)
    }
    expect(costOf(interrupt)).toBeLessThan(1.3)
  })

  test('for an owner, if it answers a new leader before the others do', () => {
    const interrupt = (copy: Copy) => {
      const isAppended = ({ kind }: StrongMessage) => kind === 'appendAck'
      copy.appoint(1, [1, 2, 3, 4])
      copy.run(10)
      copy.restart(1)
      copy.lead(1)
      const { node } = copy.member(1)
      for (let ms = 0; ms < 300 && !node.ownCopies[0]!.leads; ms++) copy.work(1, [1, 2, 3, 4], isAppended)
      copy.work(8, [1, 2, 3, 4], isAppended)
    }
    expect(costOf(interrupt, { keptBytes: 20, checkpointBytes: 10 })).toBeLessThan(1.15)
  })

  test('and does not read again what the receiver has', () => {
    const copy = new Copy()
    const firstMs = copy.until(150)
    whileAway(copy)
    expect(copy.until(200)).toBeLessThan(firstMs / 2)
  })
})

const withLaterTerm = (point: ResumePoint) => ({ ...point, newest: { ...point.newest, term: point.newest.term + 1 } })

describe('an interrupted snapshot begins again', () => {
  test('if the machine of the receiver went down', () => {
    const interrupt = (copy: Copy) => {
      copy.restartMachine(4, 1, 0.5)
      copy.learn(4)
    }
    expect(costOf(interrupt)).toBeGreaterThan(1.7)
  })

  test('if the leader has an entry of another term than the newest one in the point', () => {
    const interrupt = (copy: Copy) => {
      whileAway(copy)
      copy.work(5, [1, 2, 3, 4], (message) => {
        if (message.kind === 'appendReject') Object.assign(message, { resume: withLaterTerm(message.resume!) })
        return false
      })
    }
    expect(costOf(interrupt)).toBeGreaterThan(1.7)
  })

  test('if the leader has forgotten what was written meanwhile', () => {
    const write = (copy: Copy) => {
      for (const key of keys.slice(0, 20)) {
        copy.operate(copy.member(1), key, true)
        copy.run(5, [1, 2, 3])
      }
    }
    const cost = costOf((copy) => whileAway(copy, () => write(copy)), { keptBytes: 0, checkpointBytes: 0 })
    expect(cost).toBeGreaterThan(1.7)
  })
})

test('a point counts no entry that its own piece brings', () => {
  const copy = new Copy()
  const points: number[] = []
  // Delay the acknowledgement of the first chunk.
  const work = (isLate: boolean) =>
    copy.work(10, [1, 2, 3, 4], (message) => {
      if (message.kind === 'snapshotChunk' && message.resume !== undefined) points.push(message.resume.added)
      return isLate && message.kind === 'chunkAck'
    })
  work(true)
  const { applied } = copy.member(1).node.status(1)!
  copy.operate(copy.member(1), 'late', true)
  work(true)
  for (let i = 0; i < 5; i++) work(false)
  expect(points[0]).toBe(applied)
})

test('a learner that was dropped while it did not run removes its half copy', () => {
  const copy = new Copy()
  copy.until(150)
  copy.partition.learners = []
  copy.restart(4)
  copy.run(300, [4])
  expect(copy.member(4).store.contents(1)).toEqual({})
})

test('snapshots that are interrupted again and again during writes end with the records of the leader', () => {
  for (let seed = 1; seed <= rounds(60, 15); seed++) {
    const random = new SeededRandom(seed)
    const copy = new Copy({ scannedPerTurn: random.pick([1, 3]), messageBytes: random.pick([1, 8192]) })
    for (let round = 0; round < 12; round++) {
      for (let ms = random.below(60); ms > 0; ms--) {
        if (random.chance(0.3)) copy.operate(copy.member(copy.leader), random.pick(keys), true)
        copy.run(1)
      }
      // The snapshot for member 5 advances the shared store scan while member 4 is away.
      if (random.chance(0.5)) copy.learn(4, 5)
      else if (random.chance(0.3)) copy.learn(4)
      if (random.chance(0.5)) copy.run(random.below(300), [1, 2, 3, 5])
      if (random.chance(0.5)) copy.restart(4)
      if (random.chance(0.3)) copy.lead(1 + random.below(3))
    }
    copy.finish()
  }
})
