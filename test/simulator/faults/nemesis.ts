import { outage } from '../plans/recopy-plans.js'
import type { World } from '../world/world.js'
import { faultKinds } from './all-faults.js'
import { logDamaged } from './disk.js'
import type { PlannedFault } from './fault.js'
import { badBlocks, coldStart, grayFaults } from './gray.js'
import { operator, statedFailures } from './operator.js'
import { forgottenWrites } from './power.js'
import { quorumFaults } from './quorums.js'
import { rollbackFaults } from './rollback.js'
import { leaderStalled } from './stalls.js'
import { crashTwoInChange, failureInWrite, restartDuring } from './targeted.js'
import { bucketAltered } from './topology.js'
import { linkCut, zoneLost } from './zones.js'

/** Starts and ends the faults of a plan at the planned times. (The name is from Jepsen.) */
export class Nemesis {
  /** How many faults of each kind were started. */
  readonly injected: Record<string, number> = {}
  /** How many copies of a key may have been damaged: at most one. */
  damagedNodes = 0
  readonly #world: World
  readonly #ends = new Set<() => void>()
  #healed = false

  constructor(world: World, faults: readonly PlannedFault[]) {
    this.#world = world
    for (const fault of faults) world.at(fault.atMs, () => this.#begin(fault))
  }

  heal(): void {
    this.#healed = true
    for (const end of [...this.#ends]) end()
    for (const node of this.#world.nodes) node.start()
    this.#world.trace.log(this.#world.nowMs, 'every fault has ended')
  }

  #begin({ kind, durationMs, details }: PlannedFault): void {
    if (this.#healed) return
    const fault =
      [
        bucketAltered,
        outage,
        operator,
        statedFailures,
        zoneLost,
        linkCut,
        badBlocks,
        coldStart,
        logDamaged,
        restartDuring,
        crashTwoInChange,
        failureInWrite,
        forgottenWrites,
        leaderStalled,
        ...grayFaults,
        ...quorumFaults,
        ...rollbackFaults,
      ].find(({ name }) => name === kind) ?? faultKinds.get(kind)
    if (fault === undefined) throw new RangeError(`unknown fault ${kind}`)
    const world = this.#world
    world.trace.log(world.nowMs, `fault ${kind} for ${durationMs} ms: ${JSON.stringify(details)}`)
    this.injected[kind] = (this.injected[kind] ?? 0) + 1
    if (!fault.isHarmless) world.lastFaultAtMs = world.nowMs
    if (fault.damages) this.damagedNodes = 1
    const stop = fault.begin(world, details, durationMs)
    const end = () => {
      if (!this.#ends.delete(end)) return
      stop()
      world.trace.log(world.nowMs, `fault ${kind} ends`)
    }
    this.#ends.add(end)
    world.after(durationMs, end)
  }
}
