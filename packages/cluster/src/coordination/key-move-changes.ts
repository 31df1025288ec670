import { invariant } from '@caskade/engine/internal'
import { storeOf } from '../port/bucket-prefixes.js'
import { isLeft, type KeyMove, type MoveWindow, type PastKeyMove } from '../port/key-move.js'
import { gates, protocolOf } from '../port/protocol.js'
import type { BucketPrefix, Topology } from '../port/topology.js'
import type { BucketOptions } from './bucket-settings.js'
import { ChangeRefusal } from './change-outcome.js'
import { emptyBucket, refuseBesideChange } from './prefix-changes.js'
import { topologyLimits } from './topology-limits.js'

/** The settings with which a bucket ends a move. Without `options`, it is strong. */
export interface MoveTarget {
  readonly ttlMs: number
  readonly options: BucketOptions | undefined
}

/** What an administrator asks for. `source` is the store in which the request has found the keys: see `storeOf`. */
export type KeyMoveRequest = { readonly prefix: string; readonly source: string } & (
  | /** Without `target`, the bucket is deleted. */
  { readonly step: 'begin'; readonly target: MoveTarget | undefined; readonly keysTotal: number }
  /** With `addsBucket`, keys that were strong without a bucket of their own get one. */
  | { readonly step: 'reverse'; readonly addsBucket: boolean }
)

/** What the node that runs the move does next. See docs/internals/cluster/key-moves.md#the-steps. */
export type KeyMoveStep =
  | { readonly step: 'hold'; readonly gte: string; readonly lt: string | undefined }
  | { readonly step: 'close' }
  | { readonly step: 'switch'; readonly keys: number }
  /** Gives a closed window back to the source, but still holds its requests. */
  | { readonly step: 'return' }
  /** Ends the window in whichever store has it. */
  | { readonly step: 'open'; readonly problem: string }
  | { readonly step: 'end'; readonly endTime: number }

/** A step is refused unless `after` is the epoch of the latest one. So only one node at a time runs a move. */
export type KeyMoveChange = { readonly type: 'keyMove' } & (
  | KeyMoveRequest
  | (KeyMoveStep & { readonly after: number; readonly runner: string })
)

const conflict = (message: string): ChangeRefusal => new ChangeRefusal('CASKADE_MOVE_CONFLICT', message)

export function applyKeyMoveChange(topology: Topology, change: KeyMoveChange): Topology {
  if (change.step === 'begin') return begin(topology, change)
  const move = topology.keyMove
  if (change.step === 'reverse') {
    if (move?.prefix !== change.prefix || storeOf(topology, move.prefix, 'before') !== change.source)
      throw conflict('the move of the bucket has just ended or turned: try again')
    return reverse(topology, move, change.addsBucket)
  }
  if (move?.step !== change.after) throw conflict('another node has taken over the move')
  if (change.step === 'end') return end(topology, move, change.endTime)
  return {
    ...topology,
    keyMove: { ...advance(topology, move, change), step: topology.epoch + 1, runner: change.runner },
  }
}

function begin(topology: Topology, change: KeyMoveRequest & { step: 'begin' }): Topology {
  const { prefix, target, keysTotal } = change
  const { prefixes = [], keyMove } = topology
  const step = topology.epoch + 1
  if (protocolOf(topology) < gates.keyMoves.protocol)
    throw new ChangeRefusal('CASKADE_BAD_REQUEST', 'keys can move only after "caskade upgrade finish"')
  if (keyMove !== undefined)
    throw conflict(`the keys of the bucket ${JSON.stringify(keyMove.prefix)} are moving: wait until that has ended`)
  refuseBesideChange(prefixes, prefix)
  const [next, multiMaster] = target?.options === undefined ? [topology, ''] : emptyBucket(topology, target.options)
  const moving = prefixes.map((each): BucketPrefix => (each.prefix === prefix ? { ...each, state: 'leaving' } : each))
  if (target !== undefined) moving.push({ prefix, multiMaster, ttlMs: target.ttlMs, state: 'arriving', since: step })
  const begun = { ...next, prefixes: checkedCount(moving) }
  const source = storeOf(begun, prefix, 'before')
  if (source !== change.source || source === storeOf(begun, prefix, 'after'))
    throw conflict(`the bucket ${JSON.stringify(prefix)} has just changed: try again`)
  return {
    ...begun,
    keyMove: { prefix, step, runner: '', left: [''], hasLateCopies: false, keysMoved: 0, keysTotal, problem: '' },
  }
}

function checkedCount(prefixes: BucketPrefix[]): BucketPrefix[] {
  if (prefixes.length <= topologyLimits.prefixes) return prefixes
  throw new ChangeRefusal(
    'CASKADE_TOO_MANY',
    `a cluster can have at most ${topologyLimits.prefixes} buckets, and a moving one counts twice`,
  )
}

function reverse(topology: Topology, move: KeyMove, addsBucket: boolean): Topology {
  const { prefix, left, keysMoved, keysTotal } = move
  const step = topology.epoch + 1
  if (left.length >= topologyLimits.moveBounds)
    throw new ChangeRefusal('CASKADE_TOO_MANY', 'the move has been reversed too often: let it finish first')
  const prefixes = topology.prefixes!.map((each): BucketPrefix => {
    if (each.prefix !== prefix) return each
    return { ...each, state: each.state === 'leaving' ? 'arriving' : 'leaving' }
  })
  const hasTarget = prefixes.some(({ state }) => state === 'arriving')
  if (addsBucket && !hasTarget && storeOf(topology, prefix, 'before') === '')
    prefixes.push({ prefix, multiMaster: '', ttlMs: 0, state: 'arriving', since: step })
  const keyMove = {
    ...opened(topology, move, ''),
    step,
    runner: '',
    left: left[0] === '' ? left.slice(1) : ['', ...left],
    keysMoved: Math.max(0, keysTotal - keysMoved),
  }
  return { ...topology, prefixes: checkedCount(prefixes), keyMove }
}

function opened(topology: Topology, { window, ...move }: KeyMove, problem: string): KeyMove {
  const wasCopying = window?.phase === 'closed' && storeOf(topology, move.prefix, 'after') !== ''
  return { ...move, hasLateCopies: move.hasLateCopies || wasCopying, problem }
}

function windowIn({ window }: KeyMove, phase: MoveWindow['phase']): MoveWindow {
  invariant(window?.phase === phase, 'the window of a move must be %s, but is %s', phase, window?.phase)
  return window
}

function advance(topology: Topology, move: KeyMove, change: Exclude<KeyMoveStep, { step: 'end' }>): KeyMove {
  switch (change.step) {
    case 'hold': {
      const { gte, lt } = change
      const isInSource =
        isLeft(move, gte) && !move.left.some((bound) => bound > gte && (lt === undefined || bound < lt))
      invariant(move.window === undefined && isInSource, 'a move must have one window, of keys in its source')
      return { ...move, window: { gte, lt, phase: 'held' }, hasLateCopies: false, problem: '' }
    }
    case 'close':
      return { ...move, window: { ...windowIn(move, 'held'), phase: 'closed' } }
    case 'switch': {
      const { gte, lt } = windowIn(move, 'closed')
      // Windows go in key order, so the keys below this one have moved, or belong to other buckets.
      const left = lt === undefined ? [] : [...(isLeft(move, lt) ? [lt] : []), ...move.left.filter((each) => each > lt)]
      return { ...move, left, window: { gte, lt, phase: 'switched' }, keysMoved: move.keysMoved + change.keys }
    }
    case 'return':
      return { ...opened(topology, move, ''), window: { ...windowIn(move, 'closed'), phase: 'held' } }
    case 'open':
      return opened(topology, move, change.problem)
  }
}

function end(topology: Topology, { prefix, window }: KeyMove, endTime: number): Topology {
  invariant(window === undefined, 'a move must end without a window')
  const { keyMove: _, prefixes: moving, pastKeyMoves = [], ...rest } = topology
  const prefixes = moving!
    .filter(({ state }) => state !== 'leaving')
    .map((each): BucketPrefix => (each.state === 'arriving' ? { ...each, state: 'active' } : each))
  const number = (pastKeyMoves.at(-1)?.number ?? 0) + 1
  const past: PastKeyMove[] = [...pastKeyMoves.filter((each) => each.prefix !== prefix), { prefix, number, endTime }]
  // The second oldest move then stands for the oldest too.
  if (past.length > topologyLimits.pastKeyMoves) past.splice(0, 2, { ...past[1]!, prefix: '' })
  return { ...rest, ...(prefixes.length > 0 && { prefixes }), pastKeyMoves: past }
}
