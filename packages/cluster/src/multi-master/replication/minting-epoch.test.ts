import { expect, test } from 'vitest'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { epochOfActor } from '../causality/actor.js'
import { MintingEpoch } from './minting-epoch.js'

/** Simulates a node start on the store, and returns the epoch that the node's new dots would carry. */
function open(store: ModelReplicaStore): number {
  const epoch = new MintingEpoch(store, 1)
  store.sync()
  return epochOfActor(epoch.actor)
}

test('an open that may have lost writes raises the epoch, even if nothing is minted afterwards', () => {
  const store = new ModelReplicaStore()
  const epoch = new MintingEpoch(store, 1)
  epoch.reserve()
  store.sync()
  const before = epochOfActor(epoch.actor)
  store.restart()
  expect(open(store)).toBe(before)
  store.crash()
  const after = open(store)
  expect(after).toBeGreaterThan(before)
  store.restart()
  expect(open(store)).toBe(after)
})

test('a node with a full disk starts, but cannot mint until there is room', () => {
  const store = new ModelReplicaStore()
  new MintingEpoch(store, 1).reserve()
  store.sync()
  store.crash()
  store.full = true
  const epoch = new MintingEpoch(store, 1)
  expect(() => epoch.reserve()).toThrow('disk is full')
  store.full = false
  const before = epoch.actor
  epoch.reserve()
  expect(epoch.actor).toBeGreaterThan(before)
})

test('after a clean stop the epoch goes on, above all counters that were used', () => {
  const store = new ModelReplicaStore()
  const epoch = new MintingEpoch(store, 1)
  for (let i = 0; i < 1_100_000; i++) epoch.reserve()
  store.restart()
  const next = new MintingEpoch(store, 1)
  next.reserve()
  expect(next.actor).toBe(epoch.actor)
  expect(next.counterFloor).toBeGreaterThan(epoch.counterFloor)
})
