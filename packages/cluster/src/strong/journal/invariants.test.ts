import { takeBrokenInvariants } from '@caskade/engine/testing'
import { afterEach, expect, test, vi } from 'vitest'
import { append, appendAck, blockAck, entriesOf, idOf, settled } from '../../testing/scripted-messages.js'
import { type ScriptedNode, type ScriptOptions, scriptedFollower, scriptedLeader } from '../../testing/scripted-node.js'
import { EntryRing } from './entry-ring.js'
import { FollowerRole } from './follower-role.js'
import { LeaderRole } from './leader-role.js'
import { PartitionJournal } from './partition-journal.js'
import { PeerWindow } from './progress.js'
import type { Replica } from './replica.js'
import { ReplicaData } from './replica-data.js'

afterEach(() => vi.restoreAllMocks())

interface Parts {
  readonly script: ScriptedNode
  readonly data: ReplicaData
  readonly replica: Replica
}

/** Returns the node's private `ReplicaData` and `Replica`, through which a test can do what only a bug would. */
function partsOf(start: () => ScriptedNode): Parts {
  const promise = vi.spyOn(ReplicaData.prototype, 'promise')
  const script = start()
  return { script, data: promise.mock.contexts[0] as ReplicaData, replica: promise.mock.calls[0]![0] }
}

/** The journal is 1/1 2/2 3/2, committed up to 2. */
const follower = (options?: ScriptOptions): Parts => partsOf(() => scriptedFollower([1, 2, 2], 2, options))
const leader = (options?: ScriptOptions): Parts => partsOf(() => scriptedLeader(options))

function expectBroken(action: () => void, rule: string): void {
  expect(action).toThrow(rule)
  expect(takeBrokenInvariants().map((error) => error.rule)).toEqual([rule])
}

test.each<[string, (parts: Parts) => void]>([
  ['the promised term 2 must not decrease to 1', ({ data, replica }) => data.save(replica, { promisedTerm: 1 })],
  [
    'commit index 4 must lie between the last fsynced entry 0 and the last entry 3',
    ({ data, replica }) => data.save(replica, { commit: 4 }),
  ],
  [
    'commit index 2 must lie between the last fsynced entry 3 and the last entry 3',
    ({ data, replica }) => data.save(replica, { lastSynced: idOf('3/2') }),
  ],
  [
    "a new entry's term 1 must lie between the last entry's term 2 and the promised term 2",
    ({ data, replica }) => data.append(replica, entriesOf(3, [1])[0]!),
  ],
  [
    "a new entry's term 3 must lie between the last entry's term 2 and the promised term 2",
    ({ data, replica }) => data.append(replica, entriesOf(3, [3])[0]!),
  ],
  ['a truncation after entry 1 must keep the committed entry 2', ({ data, replica }) => data.truncateAfter(replica, 1)],
  ['commit index 4 must not exceed the last entry 3', ({ data, replica }) => data.apply(replica, 4)],
  [
    'entry 3 must not be applied to incomplete records',
    ({ data, replica }) => data.apply(Object.assign(replica, { partial: true }), 3),
  ],
  [
    'a snapshot must replace only incomplete or damaged records',
    ({ data, replica }) => data.installSnapshot(replica, idOf('9/2')),
  ],
])('a replica writes nothing, and stops, because %s', (rule, action) => {
  const parts = follower()
  const { storage, store } = parts.script
  const before = [storage.lsn, store.ticket]
  expectBroken(() => action(parts), `partition 1: ${rule}`)
  expect([storage.lsn, store.ticket]).toEqual(before)
})

test('a follower stops before it acknowledges an entry that it has not appended', () => {
  const { script, data } = follower()
  vi.spyOn(data, 'appendEntries').mockImplementation(() => {})
  expectBroken(
    () => script.receive(1, append(2, '3/2', [2])),
    'partition 1: the acknowledged entry 4 must not exceed the last entry 3',
  )
})

test('a follower stops before it deletes complete records', () => {
  const onAppend = vi.spyOn(FollowerRole.prototype, 'onAppend')
  const { replica } = follower()
  const role = onAppend.mock.contexts[0] as FollowerRole
  expectBroken(
    () => role.deleteRecords(replica),
    'partition 1: records must be marked as incomplete before they are deleted',
  )
})

test('a node stops before it trims an entry that its store has not fsynced', () => {
  const { script } = follower({ keptBytes: 0, checkpointBytes: 10, hasBacklog: false })
  vi.spyOn(PartitionJournal.prototype, 'offsetAfter').mockReturnValue(undefined)
  const checkpoint = (): void => {
    script.receive(1, append(2, '3/2', Array(10).fill(2)))
    script.run(100)
  }
  expectBroken(checkpoint, 'partition 1: the log must keep entry 3 until the store has fsynced it')
  expect(script.storage.begin).toBe(0)
})

test.each([
  [false, { number: 3 }, 'new entry 3 must follow the last entry 1'],
  [true, { number: 1 }, 'new entry 1 must follow the last entry 1'],
  [false, { term: 0 }, "a command's entry must have the promised term 1, not 0"],
  [true, { term: 2 }, "a command's entry must have the promised term 1, not 2"],
] as const)('a leader (blocks: %s) stops before it appends an entry with %j', (hasBlocks, change, rule) => {
  const { script } = leader({ hasBlocks })
  const { seal } = LeaderRole.prototype
  vi.spyOn(LeaderRole.prototype, 'seal').mockImplementation(function (this: LeaderRole) {
    return Object.assign(seal.call(this), change)
  })
  expectBroken(() => script.put('a'), `partition 1: ${rule}`)
})

test.each(['partial', 'damaged'])('a node stops before it leads with %s records', (flag) => {
  const { script, replica } = leader()
  vi.spyOn(ReplicaData.prototype, 'save').mockImplementation(() =>
    Object.assign(replica, { [flag]: true, promisedTerm: 2 }),
  )
  expectBroken(() => script.adopt([settled(2, 1)]), 'partition 1: the leader of term 2 must have complete records')
})

test('a leader stops before it commits an entry that only half of the replicas have', () => {
  const { script } = leader({ owners: [1, 2, 3, 4] })
  script.write('a')
  vi.spyOn(LeaderRole.prototype, 'quorumMatchIndex').mockReturnValue(2)
  expectBroken(
    () => script.receive(2, appendAck(1, 2)),
    'partition 1: entry 2 must be on a majority before it commits, not on 2 of 4 replicas',
  )
})

test('a leader stops before it applies an uncommitted entry of a block', () => {
  const { script } = leader({ hasBlocks: true })
  script.write('a')
  vi.spyOn(EntryRing.prototype, 'markCommitted').mockImplementation(() => {})
  expectBroken(() => script.receive(2, blockAck(1)), 'partition 1: entry 2 must be committed before it is applied')
})

test('a leader stops before it counts an entry of a block as applied twice', () => {
  const { script, replica } = leader({ hasBlocks: true })
  script.write('a')
  script.store.onApply = () => Object.assign(replica, { commit: 2 })
  expectBroken(
    () => script.receive(2, blockAck(1)),
    'partition 1: entry 2 must be applied directly after its predecessor, not after entry 2',
  )
})

test('a leader stops before it releases more bytes than are in flight', () => {
  const window = Object.assign(new PeerWindow(), { inFlightBytes: 5 })
  expectBroken(() => window.release(6), 'the 6 bytes released for a peer must not exceed the 5 bytes in flight to it')
})
