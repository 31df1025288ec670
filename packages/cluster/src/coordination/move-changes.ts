import { sameMembers } from '../port/identity.js'
import type { Move, Topology } from '../port/topology.js'
import { endAlterations, isAltering } from './bucket-settings.js'
import { ChangeRefusal } from './change-outcome.js'

/**
 * The steps of a multi-master partition move. Each takes one epoch:
 *
 * - `start`: writes go to the old and the new replicas, and reads to the old ones.
 * - `advance`: reads go to the new replicas, and writes still go to both.
 * - `finish`: the new replicas remain.
 * - `abort`, from either phase: the old replicas remain, having received every write. While a bucket is being altered,
 *   each partition must complete a move, so the move restarts immediately.
 *
 * Several partitions can take the same step in one epoch.
 */
export type MoveStep = 'start' | 'advance' | 'finish' | 'abort'

/**
 * Applies `step` (start, advance, finish or abort) to the replica moves of these multi-master partitions. `readyAt` is
 * the topology epoch in which their replicas were ready for that step.
 *
 * The step is refused if any of the moves has changed since `readyAt`. Checking the move's phase is not enough: a move
 * that was restarted may be in the same phase again, although its new replicas have fetched no records yet.
 */
export function applyMoveStep(
  topology: Topology,
  step: MoveStep,
  partitions: readonly number[],
  readyAt = topology.epoch,
): Topology {
  if (partitions.length === 0 || new Set(partitions).size !== partitions.length)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      'the list of partitions must not be empty, and must not have duplicates',
    )
  const moves = new Map(topology.moves.map((move) => [move.partition, move]))
  const claim = [...topology.claim]
  const changedAt = [...(topology.changedAt ?? topology.claim.map(() => 1))]
  for (const partition of partitions) {
    if (changedAt[partition]! > readyAt)
      throw new ChangeRefusal(
        'CASKADE_MOVE_CONFLICT',
        `the request is out of date: the move of partition ${partition} has changed since topology version ` +
          `${readyAt}`,
      )
    const next = step === 'start' ? startMove(topology, partition) : nextPhase(moveOf(moves, partition), step)
    if (step === 'finish') claim[partition] = moves.get(partition)!.to
    if (step === 'abort' && isAltering(topology))
      moves.set(partition, { partition, to: topology.target[partition]!, phase: 'readOld' })
    else if (next === undefined) moves.delete(partition)
    else moves.set(partition, next)
    changedAt[partition] = topology.epoch + 1
  }
  if (step === 'start' && moves.size > topology.settings.movesMax)
    throw new ChangeRefusal(
      'CASKADE_TOO_MANY',
      `at most ${topology.settings.movesMax} moves may run at the same time, got ${moves.size}`,
    )
  const ascending = [...moves.values()].sort((a, b) => a.partition - b.partition)
  return endAlterations({ ...topology, claim, changedAt, moves: ascending })
}

/**
 * Returns the partitions whose current replicas differ from the desired ones and that are not moving yet, in ascending
 * order.
 */
export function movesWanted({ claim, target, moves }: Topology): number[] {
  const moving = new Set(moves.map(({ partition }) => partition))
  const wanted: number[] = []
  for (let partition = 0; partition < target.length; partition++)
    if (!sameMembers(target[partition]!, claim[partition]!) && !moving.has(partition)) wanted.push(partition)
  return wanted
}

function startMove({ claim, target, moves }: Topology, partition: number): Move {
  const to = target[partition]
  if (to === undefined) throw new ChangeRefusal('CASKADE_BAD_REQUEST', `there is no partition ${partition}`)
  if (moves.some((each) => each.partition === partition))
    throw new ChangeRefusal('CASKADE_MOVE_CONFLICT', `partition ${partition} is already moving`)
  if (sameMembers(to, claim[partition]!))
    throw new ChangeRefusal(
      'CASKADE_MOVE_CONFLICT',
      `partition ${partition} needs no move: it already has the replicas it should have`,
    )
  return { partition, to, phase: 'readOld' }
}

function moveOf(moves: ReadonlyMap<number, Move>, partition: number): Move {
  const move = moves.get(partition)
  if (move === undefined) throw new ChangeRefusal('CASKADE_MOVE_CONFLICT', `partition ${partition} is not moving`)
  return move
}

function nextPhase(move: Move, step: Exclude<MoveStep, 'start'>): Move | undefined {
  const needed = step === 'advance' ? 'readOld' : step === 'finish' ? 'readNew' : move.phase
  if (move.phase !== needed)
    throw new ChangeRefusal(
      'CASKADE_MOVE_CONFLICT',
      `the move of partition ${move.partition} is in phase ${move.phase}, which does not allow the step ${step}`,
    )
  return step === 'advance' ? { ...move, phase: 'readNew' } : undefined
}
