import { linkOf } from '../world/network.js'
import { defineFault } from './fault.js'
import { leaderOf } from './targeted.js'

export interface LeaderStall {
  readonly key: string
  /** The stall begins during the read of a conditional write, or after it is minted and before its record is sent. */
  readonly at: 'read' | 'write'
  /** The number of the leader's read or write at which it stalls. */
  readonly nth: number
  readonly how: 'pause' | 'crash'
  readonly forMs: number
}

/** Up to this long, a stall changes no leader. */
export const shortStallMsMax = 1200

/** A key's leader stalls in the middle of a conditional write. Only plans that aim at such writes have this fault. */
export const leaderStalled = defineFault<LeaderStall>({
  name: 'leader-stalled',
  durationMaxMs: 1,
  draw: () => ({ key: '', at: 'read', nth: 1, how: 'pause', forMs: 0 }),
  begin(world, { key, at, nth, how, forMs }) {
    const leader = leaderOf(world, key)
    if (leader === undefined) return () => {}
    const { multiMaster } = leader.process!.server!.router.clusterParts!
    const { submitRead, submitWrite } = multiMaster
    let count = 0
    const stall = (): void => {
      const links = at === 'write' ? world.nodes.map(({ index }) => linkOf(leader.index, index)) : []
      const heal = world.network.cut(new Set(links))
      const isShort = how === 'pause' && forMs <= shortStallMsMax
      world.stalls.push({ fromMs: world.nowMs, toMs: world.nowMs + forMs, isShort })
      world.after(0, () => leader[how]())
      world.after(forMs, () => {
        heal()
        leader[how === 'pause' ? 'resume' : 'start']()
      })
    }
    multiMaster.submitRead = (...read) => {
      if (at === 'read' && read[2].isForUpdate && ++count === nth) stall()
      submitRead.apply(multiMaster, read)
    }
    multiMaster.submitWrite = (...write) => {
      if (at === 'write' && write[2].conditional !== undefined && ++count === nth) stall()
      submitWrite.apply(multiMaster, write)
    }
    return () => void Object.assign(multiMaster, { submitRead, submitWrite })
  },
})
