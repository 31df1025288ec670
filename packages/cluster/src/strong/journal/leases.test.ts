import { describe, expect, test } from 'vitest'
import { modelReplica } from '../../testing/model-replica.js'
import { config, heartbeat, heartbeatAck, idsPerBoot, startMs, startTime } from '../../testing/scripted-messages.js'
import { LeaderState } from './leader-state.js'
import { Leases } from './leases.js'
import type { Replica } from './replica.js'
import type { HeartbeatAck } from './strong-message.js'

/** Member 2 in its third process, started at 1000 ms. A lease lasts 100 ms, of which a leader uses 60. */
const newLeases = (): Leases => new Leases(2, 3, 1000, { leaseMs: 100, clockDrift: 0.25 })
const following = (leader: number, more: object = {}): Replica => Object.assign(modelReplica([4]), { leader }, more)
const version = 3 * idsPerBoot

describe('granting', () => {
  test('lists the partitions that follow the sender, unless it knows the list', () => {
    const leases = newLeases()
    const changes = [
      {},
      { leader: 3 },
      { requestedTerm: 4 },
      { requestedTerm: 5 },
      { releasedTerm: 3 },
      { releasedTerm: 4 },
    ]
    const replicas = [undefined, ...changes.map((more, i) => following(1, { partition: i + 1, ...more }))]
    const grant = (knownVersion: number) =>
      leases.grant(1, heartbeat({ boot: 7, sentMs: 5, knownVersion }), replicas, 1200)
    const ack = { kind: 'heartbeatAck', boot: 7, sentMs: 5, version }
    const followedTerms = new Map([1, 3, 5].map((partition) => [partition, 4]))
    expect([grant(version - 1), leases.isKnownTo(1)]).toEqual([{ ...ack, followedTerms }, false])
    expect([grant(version), leases.isKnownTo(1), leases.isKnownTo(3)]).toEqual([ack, true, false])
    leases.bumpVersion()
    expect(grant(version)).toEqual({ ...ack, version: version + 1, followedTerms })
  })

  test.each([
    ['within a lease of the start', 3, 3, false, 1099, false],
    ['a lease after the start', 3, 4, false, 1100, true],
    ['at once as the sole replica', 2, 2, true, 1000, true],
    ['before the lease ends', 1, 3, false, 1299, false],
    ['when the lease ends', 1, 3, false, 1300, true],
    ['to the holder of the lease', 1, 1, false, 1201, true],
    ['while it leads itself', 2, 3, false, 1201, true],
  ])('a node may promise or not %s', (_, leader, requester, isSole, nowMs, may) => {
    const leases = newLeases()
    for (const from of [1, 2]) leases.grant(from, heartbeat(), [], 1200)
    expect(leases.mayPromise(following(leader), requester, isSole, nowMs)).toBe(may)
  })

  test("a stopped partition's lease is not renewed, and a released one has ended", () => {
    const leases = newLeases()
    const replicas = [following(1), following(1), following(1)]
    leases.grant(1, heartbeat(), [], 1200)
    leases.stop(replicas[1]!)
    leases.release(replicas[2]!, 4)
    leases.grant(1, heartbeat(), [], 1250)
    leases.stop(replicas[1]!)
    const mayAt = (nowMs: number): boolean[] => replicas.map((replica) => leases.mayPromise(replica, 3, false, nowMs))
    expect([mayAt(1299), mayAt(1300), replicas[2]!.releasedTerm, leases.version]).toEqual([
      [false, false, true],
      [false, true, true],
      4,
      version + 1,
    ])
  })

  test("a promise covers the leader's time plus the elapsed part of its lease, and any later heartbeat", () => {
    const leases = newLeases()
    const replica = following(1)
    expect([leases.expiryTimeUnderLease(replica, 1500), leases.latestTime]).toEqual([0, 0])
    leases.grant(3, heartbeat({ time: startTime + 1 }), [], 1200)
    for (const time of [startTime, startTime - 5]) leases.grant(1, heartbeat({ time }), [], 1200)
    const usedMs = [1200, 1210.5, 1260, 1400].map(
      (nowMs) => (leases.expiryTimeUnderLease(replica, nowMs) - startTime) / 4096,
    )
    expect([usedMs, leases.latestTime, leases.timeOf(1), leases.timeOf(4)]).toEqual([
      [0, 11, 60, 60],
      startTime + 1,
      startTime,
      0,
    ])
    leases.release(replica, 4)
    expect(leases.expiryTimeUnderLease(replica, 1400)).toBe(startTime)
  })
})

describe('holding', () => {
  const ack = (sentMs: number, listVersion: number, term?: number, more?: Partial<HeartbeatAck>): HeartbeatAck =>
    heartbeatAck(sentMs, {
      boot: 3,
      version: idsPerBoot + listVersion,
      followedTerms: term === undefined ? undefined : new Map([[1, term]]),
      ...more,
    })
  const untilMs = (leases: Leases, owners = [1, 2, 3]): number =>
    leases.quorumLeaseUntilMs(following(2), new LeaderState(config(4, 2, owners), 1))
  const never = Number.NEGATIVE_INFINITY

  test.each<[string, HeartbeatAck[], boolean[], number]>([
    ['counts from the send time', [ack(10, 1, 4)], [true], 70],
    ['counts for a later term', [ack(10, 1, 5)], [true], 70],
    ['does not count for an earlier term', [ack(10, 1, 3)], [true], never],
    ['does not count for another partition', [ack(10, 1, 4, { followedTerms: new Map([[2, 4]]) })], [true], never],
    ['of an earlier process is ignored', [ack(10, 1, 4, { boot: 2 })], [false], never],
    ['without a list needs a known one', [ack(10, 1)], [true], never],
    ['is renewed with the same list', [ack(10, 1, 4), ack(20, 1), ack(15, 1, 4)], [true, false, false], 80],
    ['is not renewed with an unknown list', [ack(10, 1, 4), ack(20, 2)], [true, false], 70],
    ['is not renewed with an older list', [ack(10, 2, 4), ack(20, 1, 4)], [true, false], 70],
    ['ends with a list that lacks the term', [ack(10, 1, 4), ack(20, 2, 3)], [true, false], never],
    ['reveals a restart', [ack(10, 1, 4), ack(20, idsPerBoot, 4)], [true, true], 80],
  ])('a lease %s', (_, acks, areFirst, ms) => {
    const leases = newLeases()
    expect([acks.map((each) => leases.receive(1, each)), untilMs(leases)]).toEqual([areFirst, ms])
  })

  test('the leases of a majority count, including the leader itself', () => {
    const leases = newLeases()
    for (const member of [1, 3, 4]) leases.receive(member, ack(member, 1, 4))
    const sets = [[2], [1, 2], [1, 2, 3], [1, 2, 3, 4, 5], [2, 5, 6]]
    expect([sets.map((owners) => untilMs(leases, owners)), leases.hasAcked(1), leases.hasAcked(5)]).toEqual([
      [Number.POSITIVE_INFINITY, 61, 63, 63, never],
      true,
      false,
    ])
  })

  test('the lease clock adds forward jumps of the machine clock of more than 2 ms', () => {
    const leases = newLeases()
    const aheadMs = [0, 2, 3, -50, -40]
    expect(aheadMs.map((ms, i) => leases.leaseClockMs({ monotonicMs: 100 * i, wallMs: 100 * i + ms }))).toEqual([
      0, 100, 203, 303, 413,
    ])
    expect(leases.leaseClockMs({ monotonicMs: 500, wallMs: 9999, machineMs: 460 })).toBe(513)
  })

  test('a heartbeat has the known list and the later of both clocks', () => {
    const leases = newLeases()
    leases.receive(1, ack(10, 7, 4))
    const now = { monotonicMs: 20, wallMs: startMs + 1 }
    expect([leases.heartbeat(1, now, startMs), leases.heartbeat(3, now, startMs + 2)]).toEqual([
      heartbeat({ boot: 3, sentMs: 20, knownVersion: idsPerBoot + 7, time: startTime + 4096 }),
      heartbeat({ boot: 3, sentMs: 20, time: startTime + 2 * 4096 }),
    ])
  })

  test('a time floor counts only for the list under which it was logged', () => {
    const leases = newLeases()
    leases.recordTimeFloor(3, idsPerBoot + 1, 90)
    leases.receive(1, ack(10, 1, 4))
    for (const [listVersion, ms] of [
      [1, 50],
      [1, 40],
      [2, 60],
    ] as const)
      leases.recordTimeFloor(1, idsPerBoot + listVersion, ms)
    expect([
      leases.timeFloorOf(1, 1, 4),
      leases.timeFloorOf(1, 1, 5),
      leases.timeFloorOf(1, 2, 4),
      leases.timeFloorOf(3, 1, 4),
    ]).toEqual([50, 0, 0, 0])
    leases.receive(1, ack(10, 2, 4))
    expect(leases.timeFloorOf(1, 1, 4)).toBe(0)
  })
})
