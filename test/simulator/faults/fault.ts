import type { SeededRandom } from '@caskade/engine/testing'
import type { World } from '../world/world.js'

/** A planned fault. It is plain data, so that a plan can be printed, shrunk and replayed. */
export interface PlannedFault {
  readonly kind: string
  readonly atMs: number
  readonly durationMs: number
  readonly details: unknown
}

export interface FaultOptions {
  readonly nodes: number
  /**
   * The only node of this run whose disk may lose synced data. With W = 2 a cluster survives one such disk, not two.
   */
  readonly victim: number
  /**
   * In some runs a second disk is damaged, in other keys than the victim's. Each key is then damaged on at most one
   * disk.
   */
  readonly second: number | undefined
  /** How severe the fault is, from 0 to 1. */
  readonly intensity: number
}

interface TypedFault<Details> {
  readonly name: string
  /** The longest duration in milliseconds. */
  readonly durationMaxMs: number
  draw(random: SeededRandom, options: FaultOptions): Details
  /** Starts the fault, and returns a function that ends it. */
  begin(world: World, details: Details, durationMs: number): () => void
  /** The fault may destroy synced data of the victim. */
  readonly damages?: true
  /** It makes nothing fail that `status` does not show at once. */
  readonly isHarmless?: true
  /** Only for runs with strong partitions. */
  readonly strong?: true
  /** Each strong partition must have so many owners, because one of them may lose everything. */
  readonly copiesMin?: number
}

export type FaultKind = TypedFault<unknown>

/** Defines a kind of fault. `draw` chooses the details of a planned fault, and `begin` gets them. */
export function defineFault<Details>(fault: TypedFault<Details>): FaultKind {
  return fault as FaultKind
}

/** A random subset of the nodes: at least one, and not all. */
export function someNodes(random: SeededRandom, nodes: number): number[] {
  const all = Array.from({ length: nodes }, (_, index) => index)
  const count = random.between(1, Math.max(2, nodes))
  for (let i = 0; i < count; i++) {
    const other = random.between(i, nodes)
    const moved = all[i]!
    all[i] = all[other]!
    all[other] = moved
  }
  return all.slice(0, count).sort((a, b) => a - b)
}
