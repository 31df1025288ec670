import { describe, expect, test } from 'vitest'
import { append, appendAck, blockAck, config, prepareAck, settled } from '../../testing/scripted-messages.js'
import { type ScriptedNode, type ScriptOptions, scriptedLeader } from '../../testing/scripted-node.js'
import { hiddenKind } from './locks.js'
import { attemptId, writeLock } from './transaction-format.js'

const leader = (options?: ScriptOptions): ScriptedNode =>
  scriptedLeader({ hasBlocks: true, partitions: [1, 2], ...options })
const toBoth = (text: string, prefix = ''): string[] => [`${prefix}to 2: ${text}`, `${prefix}to 3: ${text}`]

/** Writes a key in each of these partitions, and ends the turn. */
function write(script: ScriptedNode, ...partitions: number[]): string[] {
  for (const partition of partitions) script.put('count', 'v', partition)
  return script.turn()
}

/** Whether the uncommitted entries are packed, in which case they have no `CommitWaiter` objects. */
const isPacked = ({ node }: ScriptedNode): boolean => node.held.commitWaiters === undefined

test('the writes of a turn go out as one block, commit with one reply, and are announced by the next block', () => {
  const script = leader()
  expect(write(script, 1, 2, 1)).toEqual([
    'log 2/1',
    'log p2:2/1',
    'log 3/1',
    ...toBoth('block number=1 entries=[2/1 p2:2/1 3/1]'),
  ])
  expect(script.node.held).toEqual({
    uncommittedEntries: 3,
    uncommittedBytes: 42,
    inFlightBytes: 276,
    openBlocks: 2,
    ringEntries: 3,
  })
  expect(script.receive(3, blockAck(1))).toEqual(['apply 2/1 p2:2/1 3/1', 'answer 1 ok', 'answer 2 ok', 'answer 3 ok'])
  expect(script.node.appliedEntry(1)).toEqual({ number: 3, time: script.node.timeOf(1) })
  expect(script.receive(2, blockAck(1))).toEqual([])
  expect(write(script, 2)).toEqual(['log p2:3/1', ...toBoth('block number=2 entries=[p2:3/1] committed=(0,1]')])
  expect(script.receive(2, blockAck(2, { applied: 3 }))).toEqual(['apply p2:3/1', 'answer 4 ok'])
  script.receive(3, blockAck(2, { applied: 3 }))
  expect(script.node.held).toEqual({ openBlocks: 2, ringEntries: 1 })
  expect(script.run(20)).toEqual(toBoth('block number=3 committed=(1,2]', '20 '))
  for (const member of [2, 3]) expect(script.receive(member, blockAck(3, { applied: 1 }))).toEqual([])
  expect(script.node.held).toEqual({})
  // A configuration's processing finds nothing to send, because the blocks have updated the followers' progress.
  expect([script.adopt([settled(1, 1)], [1]), script.run(1000)]).toEqual([[], []])
})

test('two replies in one turn apply and answer each entry once', () => {
  const script = leader()
  write(script, 1, 2)
  script.node.receive(2, [blockAck(1)], script.now)
  expect(script.receive(3, blockAck(1), blockAck(1))).toEqual(['apply 2/1 p2:2/1', 'answer 1 ok', 'answer 2 ok'])
})

test('a block that is not committed yet is announced by a later block', () => {
  const script = leader()
  write(script, 1)
  expect(write(script, 2)).toEqual(['log p2:2/1', ...toBoth('block number=2 entries=[p2:2/1]')])
  expect(script.receive(2, blockAck(2))).toEqual(['apply p2:2/1', 'answer 2 ok'])
  expect(write(script, 2)).toEqual(['log p2:3/1', ...toBoth('block number=3 entries=[p2:3/1]')])
  expect(script.receive(2, blockAck(1))).toEqual(['apply 2/1', 'answer 1 ok'])
  expect(write(script, 1)).toEqual(['log 3/1', ...toBoth('block number=4 entries=[3/1] committed=(0,2]')])
})

test.each([
  [[1, 2], 1],
  [[1, 2, 3, 4], 2],
  [[1, 2, 3, 4, 5], 2],
])('with the replicas %j, a block commits with %i replies, packed or not', (owners, needed) => {
  for (const unpacks of [false, true]) {
    const script = leader({ owners })
    script.write('a')
    if (unpacks) script.readsNow('a')
    expect(isPacked(script)).toBe(!unpacks)
    const replies = owners.slice(1).map((member) => script.receive(member, blockAck(1)))
    expect(replies.findIndex((lines) => lines.includes('answer 1 ok')) + 1).toBe(needed)
  }
})

test('partitions with different followers share only the blocks of their common followers', () => {
  const script = leader({ partitions: [1] })
  script.adopt([config(1, 1, [1, 3, 4])], [], 2)
  script.granting.add(4)
  script.receive(3, prepareAck(1, '0/0', { partition: 2 }))
  for (const member of [3, 4]) script.receive(member, appendAck(1, 1, 1, 2))
  script.adopt([settled(1, 1, [1, 3, 4])], [], 2)
  expect(write(script, 1, 2, 1).slice(3)).toEqual([
    'to 2: block number=1 entries=[2/1 3/1]',
    'to 3: block number=1 entries=[2/1 p2:2/1 3/1]',
    'to 4: block number=1 entries=[p2:2/1]',
  ])
  expect(script.receive(2, blockAck(1))).toEqual(['apply 2/1', 'answer 1 ok', 'apply 3/1', 'answer 3 ok'])
  expect(script.receive(4, blockAck(1))).toEqual(['apply p2:2/1', 'answer 2 ok'])
})

test("a partition's blocks follow a change of its replicas", () => {
  const script = leader({ partitions: [1] })
  write(script, 1)
  for (const member of [2, 3]) script.receive(member, blockAck(1))
  script.adopt([settled(1, 1), config(2, 1, [1, 2])])
  script.receive(2, appendAck(2, 3, 2))
  script.adopt([settled(2, 1, [1, 2])])
  expect([write(script, 1), isPacked(script)]).toEqual([
    ['log 4/2', 'to 2: block number=2 entries=[4/2] committed=(0,1]'],
    true,
  ])
})

test.each([
  ['of another process', 2, blockAck(1, { boot: 2 })],
  ['of an unknown block', 2, blockAck(2)],
  ['of a node that got no block', 4, blockAck(1)],
])('a reply %s commits nothing', (_, from, ack) => {
  const script = leader()
  write(script, 1)
  expect([script.receive(from, ack), script.node.held.inFlightBytes]).toEqual([[], 92])
})

test('a refused partition gets appends until its follower answers one, while the others keep getting blocks', () => {
  const script = leader()
  write(script, 1, 2)
  expect(script.receive(3, blockAck(1, { refused: [1] }))).toEqual([
    'apply p2:2/1',
    'answer 2 ok',
    'to 3: append t1 after=1/1 entries=[2/1] commit=1 last=2',
  ])
  expect(write(script, 1, 2).slice(2)).toEqual([
    'to 2: block number=2 entries=[3/1 p2:3/1]',
    'to 3: block number=2 entries=[p2:3/1]',
    'to 3: append t1 after=2/1 entries=[3/1] commit=1 last=3',
  ])
  expect(script.receive(3, appendAck(1, 3, 1))).toEqual(['apply 2/1', 'apply 3/1', 'answer 1 ok', 'answer 3 ok'])
  expect(write(script, 1).slice(1)).toEqual(toBoth('block number=3 entries=[4/1] committed=(0,1]'))
})

test('a second refusal, or one of an acknowledged entry, sends nothing again', () => {
  const script = leader()
  for (const partition of [1, 1, 2]) write(script, partition)
  script.receive(3, blockAck(1, { refused: [1] }), appendAck(1, 2, 1, 2))
  expect(script.receive(3, blockAck(2, { refused: [1] }), blockAck(3, { refused: [2] }))).toEqual([])
})

test('an overdue block is announced except for its uncommitted partitions, which get appends', () => {
  const script = leader({ partitions: [1, 2, 3] })
  write(script, 1, 2, 3)
  script.receive(2, appendAck(1, 2, 1, 2))
  expect(script.run(20).filter((line) => line.includes('to 3'))).toEqual([
    '20 to 3: block number=2 committed=(0,1] uncommitted=[1 3]',
    '20 to 3: append p2:t1 after=1/1 entries=[2/1] commit=2 last=2',
    '20 to 3: append t1 after=1/1 entries=[2/1] commit=1 last=2',
    '20 to 3: append p3:t1 after=1/1 entries=[2/1] commit=1 last=2',
  ])
})

describe('a follower that was told of a commit', () => {
  function announced(): ScriptedNode {
    const script = leader()
    write(script, 1, 2)
    for (const member of [2, 3]) script.receive(member, blockAck(1))
    script.run(20)
    script.receive(2, blockAck(2, { applied: 2 }))
    return script
  }
  // That is four retry periods after the entries were sent.
  const appends = ['60 to 3: append t1 after=2/1 commit=2 last=2', '60 to 3: append p2:t1 after=2/1 commit=2 last=2']

  test('gets the commit index in appends if it has not applied all entries', () => {
    const script = announced()
    expect([script.receive(3, blockAck(2, { applied: 1 })), script.run(60)]).toEqual([[], appends])
  })

  test('gets the commit index in appends if it does not reply', () => {
    expect(announced().run(60)).toEqual(appends)
  })
})

test('a block is forgotten 20 retry periods after its timeout', () => {
  const script = leader()
  write(script, 1)
  script.receive(2, blockAck(1))
  script.receive(3, appendAck(1, 2, 2))
  script.run(20)
  script.receive(2, blockAck(2, { applied: 1 }))
  script.receive(3, blockAck(2, { applied: 1 }))
  script.run(399)
  script.turn()
  expect(script.node.held).toEqual({ inFlightBytes: 46, openBlocks: 1, ringEntries: 1 })
  script.run(1)
  script.turn()
  expect(script.node.held).toEqual({})
})

test('a follower with a message of bytes in flight gets appends instead', () => {
  const script = leader({ messageBytes: 92 })
  expect(write(script, 1, 1, 2).slice(3, 5)).toEqual([
    'to 2: block number=1 entries=[2/1 3/1]',
    'to 2: append p2:t1 after=1/1 entries=[2/1] commit=1 last=2',
  ])
})

describe('a reply to a block of an earlier term', () => {
  test('does not commit its entries by itself if the leader has continued', () => {
    const script = leader()
    write(script, 1)
    script.adopt([settled(1, 1), config(2, 1)])
    expect(script.receive(2, blockAck(1))).toEqual([])
    expect(script.receive(2, appendAck(2, 3, 1))).toEqual(['apply 2/1', 'apply 3/2', 'answer 1 ok', 'settled t2'])
  })

  test.each([[[]], [[1]]])('does not count once the node leads again after another leader (refused: %j)', (refused) => {
    const script = leader()
    write(script, 1, 1)
    script.receive(2, append(2, '1/1', [2], { commit: 2 }))
    script.adopt([settled(2, 2), config(3, 1)])
    script.run(100)
    expect(script.receive(3, prepareAck(3, '2/2'))[0]).toBe('log 3/3')
    expect([script.receive(3, blockAck(1, { refused })), script.node.status(1)!.applied]).toEqual([[], 2])
  })

  test('is not announced as committed because another entry has committed at its index', () => {
    const script = leader()
    write(script, 1)
    script.receive(2, append(2, '1/1', [2], { commit: 2 }))
    expect(script.run(20)).toEqual(toBoth('block number=2 committed=(0,1] uncommitted=[1]', '20 '))
  })
})

describe('a partition is not packed', () => {
  const lock = (script: ScriptedNode, keys: Uint8Array[]): void => {
    script.command((view) => view.putHidden(hiddenKind.lock, attemptId(1, 1), writeLock({ home: 2, limitMs: 1, keys })))
    script.turn()
    expect(isPacked(script)).toBe(false)
    for (const member of [2, 3]) script.receive(member, blockAck(1))
  }

  test.each<[string, ScriptOptions, (script: ScriptedNode) => void, boolean]>([
    ['unless all is well', {}, () => {}, true],
    ['with machine durability', { durability: 'machine' }, () => {}, false],
    ['while a read waits', {}, (script) => script.get('b'), false],
    ['while a key is locked', {}, (script) => lock(script, [Buffer.from('\x01b')]), false],
    ['unless a lock has no keys', {}, (script) => lock(script, []), true],
    [
      'with a learner',
      {},
      (script) => {
        script.adopt([settled(1, 1)], [4])
        script.receive(4, appendAck(1, 1, 1))
      },
      false,
    ],
    ['while a follower is probed', {}, (script) => script.receive(3, { kind: 'resyncRequest', boot: 2 }), false],
    [
      'after a jump of the clock, until the new time is reserved',
      {},
      (script) => Object.assign(script, { wallAheadMs: 60_000 }),
      false,
    ],
  ])('%s', (_, options, steps, packs) => {
    const script = leader(options)
    steps(script)
    script.put('a')
    expect(isPacked(script)).toBe(packs)
  })
})

test("with machine durability, blocks carry the entries, and they commit after the leader's fsync", () => {
  const script = leader({ durability: 'machine' })
  script.storage.syncsImmediately = false
  expect(write(script, 1)).toEqual(['log 2/1', ...toBoth('block number=1 entries=[2/1]'), 'fsync'])
  expect(script.receive(2, blockAck(1))).toEqual([])
  expect(script.completeSyncs()).toEqual(['apply 2/1', 'answer 1 ok'])
})

test('a learner that is caught up gets blocks, but its reply commits nothing', () => {
  const script = leader()
  script.adopt([settled(1, 1)], [4])
  script.receive(4, appendAck(1, 1, 1))
  expect(write(script, 1).slice(1)).toEqual([2, 3, 4].map((member) => `to ${member}: block number=1 entries=[2/1]`))
  expect([script.receive(4, blockAck(1)), script.receive(2, blockAck(1))]).toEqual([[], ['apply 2/1', 'answer 1 ok']])
})

test('a sole replica commits in the turn of the write, also with a learner that gets blocks', () => {
  const script = leader({ owners: [1] })
  expect(write(script, 1, 2)).toEqual(['log 2/1', 'log p2:2/1', 'apply 2/1 p2:2/1', 'answer 1 ok', 'answer 2 ok'])
  expect(script.node.held).toEqual({})
  script.adopt([settled(1, 1, [1])], [4])
  script.receive(4, appendAck(1, 2, 2))
  expect(write(script, 1)).toEqual(['log 3/1', 'apply 3/1', 'answer 3 ok', 'to 4: block number=1 entries=[3/1]'])
})

test("entries get appends, not blocks, until the term's first entry is committed", () => {
  const script = leader()
  script.adopt([settled(1, 1), config(2, 1)])
  expect(write(script, 1)).toEqual(['log 3/2', ...toBoth('append t2 after=2/2 entries=[3/2] commit=1 last=3')])
})

test('the node wants a turn at once for an unsent block, and then at the timeout of the oldest', () => {
  const script = leader()
  script.put('a')
  expect(script.node.wakeAtMs).toBe(0)
  script.turn()
  script.run(3)
  write(script, 2)
  expect(script.node.wakeAtMs).toBe(120)
  script.node.receive(2, [blockAck(1)], script.now)
  expect(script.node.wakeAtMs).toBe(0)
})
