import { describe, expect, it } from 'vitest'
import type { Topology } from '../../port/topology.js'
import { LeaderDrain } from './leader-drain.js'

const inTerm = (term: number) => ({ rows: [1, 1, 2].map((leader) => [{ leader, term }]) }) as unknown as Topology
const topology = inTerm(4)
const transfer = { partition: 0, term: 4, leader: 2 }

describe('a leadership transfer', () => {
  it('waits for the writes in flight, and admits no new ones in its partition', () => {
    const drain = new LeaderDrain(1)
    drain.beginWrite(topology, 0, 0)
    drain.beginWrite(topology, 0, 0)
    expect(drain.release(topology, [transfer], 10)).toEqual([])
    expect([drain.beginWrite(topology, 0, 20), drain.beginWrite(topology, 1, 20)]).toEqual([false, true])
    drain.endWrite(0)
    expect([drain.release(topology, [], 30), drain.isDraining]).toEqual([[], true])
    drain.endWrite(0)
    expect([drain.release(topology, [], 40), drain.isDraining]).toEqual([[transfer], false])
    expect([drain.beginWrite(topology, 0, 50), drain.beginWrite(inTerm(5), 0, 50)]).toEqual([false, true])
  })

  it('waits 200 ms for a write that hangs', () => {
    const drain = new LeaderDrain(1)
    drain.beginWrite(topology, 0, 0)
    const released = [100, 299, 300].map((nowMs) => drain.release(topology, [transfer], nowMs))
    expect(released).toEqual([[], [], [transfer]])
  })

  it('pauses writes for one second in ten if it keeps failing', () => {
    const drain = new LeaderDrain(1)
    const admitted = [500, 1499, 1500, 10_499, 10_500].map((nowMs) => {
      drain.release(topology, [transfer], nowMs)
      return drain.beginWrite(topology, 0, nowMs)
    })
    expect(admitted).toEqual([false, false, true, true, false])
  })

  it.each([
    ['a settled configuration', { partition: 0, term: 4, settled: true as const }],
    ['new replicas', { partition: 0, term: 4, leader: 1, owners: [1, 3] }],
    ["the failover of another node's partition", { partition: 2, term: 4, leader: 3 }],
  ])('is not assumed for %s', (_, step) => {
    const drain = new LeaderDrain(1)
    drain.beginWrite(topology, step.partition, 0)
    expect([drain.release(topology, [step], 0), drain.beginWrite(topology, step.partition, 0)]).toEqual([[step], true])
  })
})
