import { expect, test } from 'vitest'
import { modelReplica } from '../../testing/model-replica.js'
import { idOf, resumePoint } from '../../testing/scripted-messages.js'
import type { PartitionState } from './journal-storage.js'
import { allKeys } from './key-ranges.js'
import { recordStoreLoss, type StoreLoss, storeLossOf } from './store-loss.js'

test.each([
  [21, false, undefined],
  [20, false, undefined],
  [19, false, 'tail'],
  [10, false, 'tail'],
  [9, false, 'records'],
  [20, true, 'records'],
])('a store at sequence %i of 20, with 10 fsynced (repaired: %s), has lost: %s', (sequence, wasRepaired, loss) => {
  expect(storeLossOf({ reached: 20, synced: 10 }, sequence, wasRepaired)).toBe(loss)
})

const ranges = [{ gte: 'a', lt: 'b' }]

test.each<[StoreLoss, Partial<PartitionState>, Partial<PartitionState>]>([
  ['tail', {}, {}],
  ['tail', { damagedRanges: ranges, hasIntactLog: false, damaged: true }, {}],
  ['records', {}, { damagedRanges: allKeys }],
  ['records', { damagedRanges: ranges }, { damagedRanges: allKeys }],
  ['records', { partial: true, resume: resumePoint('', 'a', 1, '1/1') }, { resume: undefined }],
])('a loss of %s falls back to the fsynced entry, and marks the damage (case %#)', (loss, before, changes) => {
  const { journal } = modelReplica([1, 1, 1, 1])
  const usual = {
    promisedTerm: 2,
    hasIntactLog: true,
    applied: idOf('1/1'),
    commit: 2,
    time: 7,
    last: 3,
    partial: false,
    damaged: false,
  }
  const saved: unknown[] = []
  const stored = [4, 5].map((partition) => ({ partition, state: { ...usual, ...before }, commit: 3, journal }))
  const result = recordStoreLoss({ save: (...args) => saved.push(args) }, stored, loss)
  const state = { ...usual, ...before, commit: 1, last: 4, ...changes }
  expect(result).toEqual([4, 5].map((partition) => ({ partition, state, commit: 1, journal })))
  expect(saved).toEqual([4, 5].map((partition) => [partition, state]))
})
