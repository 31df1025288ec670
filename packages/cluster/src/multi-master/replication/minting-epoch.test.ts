import { expect, test } from 'vitest'
import { ModelReplicaStore } from '../../testing/model-replica-store.js'
import { actorOf } from '../causality/actor.js'
import { counterMax } from '../causality/vector-bytes.js'
import { firstEpochAfter, MintingEpoch } from './minting-epoch.js'

const atSecond = (seconds: number): number => Date.UTC(2020, 0) + 1000 * seconds
const open = (store: ModelReplicaStore, random = 0): MintingEpoch => new MintingEpoch(store, 2, () => random)

function mint(epoch: MintingEpoch, seconds = 0): number {
  epoch.reserve(1, atSecond(seconds))
  return epoch.epoch
}

test.each([
  ['the clock if it is higher', 100, 101, 0.5, 101],
  ['a random step if the clock is not higher', 100, 100, 0.5, 2149],
  ['at least the next one', 100, 5, 0, 101],
  ['at most 4096 more', 100, 5, 0.99999, 4196],
  ['the clock until 2088', 100, 2 ** 31 - 1, 0, 2 ** 31 - 1],
  ['no clock beyond 2088', 100, 2 ** 31, 0, 101],
])('the first epoch of a process is %s', (_, highest, seconds, random, expected) => {
  expect(firstEpochAfter(highest, atSecond(seconds), () => random)).toBe(expected)
})

test.each(['restart', 'crash'] as const)(
  'after a %s, the first write takes a new epoch, and later ones keep it',
  (end) => {
    const store = new ModelReplicaStore()
    const before = mint(open(store), 50)
    store.sync()
    store[end]()
    const epoch = open(store)
    const first = mint(epoch)
    expect([first > before, mint(epoch, 99), epoch.counterFloor]).toEqual([true, first, 2])
    expect([epoch.actor, epoch.ticket]).toEqual([actorOf(2, first), store.ticket])
  },
)

test('an old copy takes an epoch above those of its later self, from the clock or from a peer', () => {
  const store = new ModelReplicaStore()
  mint(open(store), 100)
  const restore = store.snapshot()
  expect(mint(open(store), 200)).toBe(200)
  restore()
  expect(mint(open(store), 201)).toBe(201)
  restore()
  const behind = open(store)
  for (const seen of [201, 150]) behind.onSeenByPeer(seen)
  expect(mint(behind, 0)).toBe(202)
})

test('an epoch in use ends if a peer has seen a higher one, but not the same', () => {
  const epoch = open(new ModelReplicaStore())
  expect([epoch.onSeenByPeer(50), mint(epoch, 100)]).toEqual([false, 100])
  expect([epoch.onSeenByPeer(100), mint(epoch)]).toEqual([false, 100])
  expect([epoch.onSeenByPeer(101), epoch.onSeenByPeer(101), mint(epoch)]).toEqual([true, false, 102])
})

test('the epoch rises before records are discarded and before the counters run out, and restarts the counters', () => {
  const epoch = open(new ModelReplicaStore())
  mint(epoch, 100)
  epoch.raise()
  epoch.raise()
  expect([epoch.counterFloor, mint(epoch)]).toEqual([0, 101])
  epoch.counterFloor = Math.floor(counterMax / 2)
  expect([mint(epoch), mint(epoch), epoch.counterFloor]).toEqual([101, 102, 1])
})

test('a node with a full disk starts, but cannot mint until there is room', () => {
  const store = new ModelReplicaStore()
  mint(open(store), 100)
  store.sync()
  store.crash()
  store.full = true
  const epoch = open(store)
  expect(() => mint(epoch)).toThrow('disk is full')
  store.full = false
  expect(mint(epoch)).toBe(101)
})

test('the bytes after a stored epoch are ignored', () => {
  const store = new ModelReplicaStore()
  store.putMeta('minting-epoch', Uint8Array.of(0, 0, 0, 7, 0, 0, 0, 16, 0, 0))
  expect(mint(open(store))).toBe(8)
})
