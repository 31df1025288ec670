import { describe, expect, test } from 'vitest'
import { BlockRig, type Exception, replyOf } from '../../testing/block-rig.js'
import { keyOf } from '../../testing/replica-rig.js'
import { SmallCluster, siblingsBucket, text, valuesOf } from '../../testing/small-cluster.js'
import { recordOf, recordText } from '../../testing/test-records.js'
import { emptyBlockReplyBytes } from '../../wire/block-messages.js'
import { messageType } from '../../wire/message-type.js'

const both = (...messages: string[]) => [2, 3].flatMap((member) => messages.map((each) => `${member} ${each}`))
const entryCounts = (messages: string[]) => messages.map((each) => each.split(' ').length - 2)
const sized = (bytes: number) => ({ value: new Uint8Array(bytes).fill(0x78) })

/** Request 1 has been sent. */
function started(type: 'get' | 'put', more?: object): BlockRig {
  const rig = new BlockRig()
  rig.start(type, 'k', more).turn()
  return rig
}

describe('writes', () => {
  test('those of a turn share one block for each peer, and one reply acknowledges them', () => {
    const rig = new BlockRig().start('put', 'a').start('get', 'c').start('put', 'b', { replacesAll: true })
    expect(rig.turn().sort()).toEqual(['2 read c', ...both('write a b!')])
    expect(rig.answers()).toEqual([])
    expect([rig.reply(3).answers(), rig.node.paths]).toEqual([['1 ok', '3 ok'], { packed: 2, general: 0 }])
    expect(rig.start('put', 'd').turn()).toEqual(both('write d'))
  })

  test('a block waits until the minting epoch is durable, and the acknowledgement for the local record', () => {
    const rig = new BlockRig({ slowStores: true })
    expect(rig.start('put', 'a').turn()).toEqual([])
    rig.store.becomeDurable()
    expect(rig.turn()).toEqual(both('write a'))
    expect(rig.start('put', 'b').turn()).toEqual(both('write b'))
    expect(rig.reply(2).answers()).toEqual([])
    rig.store.becomeDurable()
    expect([rig.turn(), rig.answers()]).toEqual([[], ['2 ok']])
  })

  test('a refused entry gets a hint, and does not count', () => {
    const rig = new BlockRig()
    rig.start('put', 'a').start('put', 'b').start('put', 'c').turn()
    expect(rig.reply(2, [[1, 'diskFull']]).answers()).toEqual(['1 ok', '3 ok'])
    expect(rig.node.hints.page(2, undefined, 9).map(({ key }) => [...key])).toEqual([[...keyOf('b')]])
    expect(rig.reply(3, [[1, 'diskFull']]).answers()).toEqual(['2 CASKADE_UNCERTAIN'])
    expect(rig.node.paths).toEqual({ packed: 2, general: 1 })
  })

  test('an entry whose answer did not fit is repeated alone', () => {
    const rig = started('put', { replacesAll: true })
    expect([rig.reply(2, [[0, 'unpacked']]).turn(), rig.answers()]).toEqual([['2 replicate k!'], []])
    expect([rig.reply(3).answers(), rig.node.paths]).toEqual([['1 ok'], { packed: 0, general: 1 }])
  })

  test('a late write is resent alone, and the reply to its block still counts', () => {
    const rig = started('put')
    expect(rig.at(1199).turn()).toEqual([])
    expect(rig.at(1200).turn().slice(0, 1)).toEqual(['2 replicate k'])
    expect([rig.reply(2).answers(), rig.node.paths]).toEqual([['1 ok'], { packed: 0, general: 1 }])
  })

  test('the reply to its block does not count after a change of the replicas', () => {
    const rig = started('put')
    rig.cluster.adopt({ ...rig.cluster.topology, epoch: 2, changedAt: [2] })
    expect([rig.turn(), rig.reply(2).answers()]).toEqual([both('replicate k'), []])
  })

  test('nor after the second mint', () => {
    const rig = started('put', { replacesAll: true })
    const merged = rig.node.local.merge(rig.store.get(0, keyOf('k'))!, recordOf('B1 | B1=x@10'), siblingsBucket)
    expect(rig.reply(2, [[0, 'ok', recordText(merged)]]).turn()).toEqual(both('replicate k'))
    expect(rig.reply(3).answers()).toEqual([])
  })

  test('a record over 64 KiB travels alone, and does not overtake the block', () => {
    const valueBytes = (64 << 10) - recordOf('A1 | A1=@1').length
    const rig = started('put')
      .start('put', 'a')
      .start('put', 'b', sized(valueBytes + 1))
    rig.start('put', 'c').start('put', 'd', sized(valueBytes)).start('put', 'e')
    expect(rig.turn()).toEqual(both('write a', 'replicate b', 'write c d', 'write e'))
  })
})

describe('limits', () => {
  test('a block has at most 1024 entries', () => {
    const rig = new BlockRig()
    for (let i = 0; i < 2049; i++) rig.start('get', 'k')
    expect(entryCounts(rig.turn())).toEqual([1024, 1024, 1])
    expect(rig.reply(2).answers()).toEqual(['2049 notFound'])
  })

  test.each([
    [16 << 20, 64 << 10],
    [80_000, 10_000],
  ])('with a queue of %i bytes, a block is closed at %i bytes', (peerBytesMax, bytes) => {
    const entryBytes = 17
    const countsWith = (keyBytes: number) => {
      const rig = new BlockRig({ config: { peerBytesMax } })
      for (const each of [bytes / 4, bytes / 4, bytes / 4, keyBytes, 100])
        rig.start('get', 'k'.repeat(each - entryBytes))
      return entryCounts(rig.turn())
    }
    expect([countsWith(bytes / 4 - 1), countsWith(bytes / 4)]).toEqual([[5], [4, 1]])
  })

  test('writes whose block does not fit into the queue are resent', () => {
    const cluster = new SmallCluster({ config: { peerBytesMax: 4000 } })
    const puts = Array.from({ length: 8 }, (_, id) => ({ id, key: text(`k${id}`), ...sized(600) }))
    for (const put of puts)
      cluster.nodes[1]!.request({ ...put, type: 'put', bucket: 'b', deadlineMs: 2000 }, cluster.now())
    expect(puts.map(({ id }) => cluster.resultOf(id).status)).toEqual(puts.map(() => 'ok'))
    expect(cluster.nodes[1]!.outbox.dropped).toBeGreaterThan(0)
  })

  test.each([
    [2999, 1],
    [3000, 0],
  ])('a block is forgotten at its latest deadline: at %i it refuses %i replies', (nowMs, refused) => {
    const rig = new BlockRig()
    rig.start('get', 'a').start('get', 'b', { deadlineMs: 3000 }).start('get', 'c').turn()
    const block = rig.blocks.get(2)
    rig.at(nowMs).start('get', 'd').turn()
    expect(rig.reply(2, [[3, 'ok']], block).cluster.events).toHaveLength(refused)
  })
})

describe.each(['get', 'put'] as const)('the reply to a %s', (type) => {
  const answer = type === 'get' ? '1 notFound' : '1 ok'

  test('is ignored from another member, with another id, or for the other kind of block', () => {
    const rig = started(type)
    const { requester, id } = rig.blocks.get(2)!
    rig.reply(3, [], { requester, id }).reply(2, [], { requester, id: id + 5 })
    for (const other of [1 - requester, 2]) rig.reply(2, [], { requester: other, id })
    expect([rig.answers(), rig.reply(2).answers(), rig.cluster.events]).toEqual([[], [answer], []])
  })

  test('is ignored if it comes twice', () => {
    const rig = started(type, { level: 'all' }).reply(2)
    expect(rig.reply(2, [[0, 'damaged']]).turn()).toEqual([])
    expect(rig.reply(3).answers()).toEqual([answer])
  })

  test('is ignored after a restart', () => {
    const rig = started(type)
    const block = rig.blocks.get(2)
    rig.cluster.crash(1)
    rig.start(type, 'k').turn()
    expect([rig.reply(2, [], block).answers().length, rig.reply(2).answers().length]).toEqual([0, 1])
  })

  test.each<[string, Exception[]]>([
    ['a reply refers to entry 1, but the request has only 1', [[1, 'ok']]],
    [
      'out of order',
      [
        [0, 'ok'],
        [0, 'ok'],
      ],
    ],
    ['not a valid record', [[0, 'ok', 'B1 | B2=x@10']]],
  ])('is refused: %s', (reason, exceptions) => {
    const rig = started(type).reply(2, exceptions)
    expect(rig.cluster.events).toEqual([expect.stringMatching(new RegExp(`frame-refused.*${reason}`))])
    expect([rig.answers(), rig.reply(2).answers()]).toEqual([[], [answer]])
  })

  test('confirms nothing if it is cut within an exception', () => {
    const rig = started(type)
    const body = replyOf(rig.blocks.get(2)!, [[0, 'ok', 'B1 | B1=x@10']])
    const lengths = [...body.keys()].filter((length) => length !== emptyBlockReplyBytes)
    for (const length of lengths) rig.receive(2, messageType.blockReply, body.subarray(0, length))
    expect([rig.answers(), rig.cluster.events.length]).toEqual([[], lengths.length])
  })
})

test('records that do not fit into one reply are all read', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  const keys = ['a', 'b', 'c']
  for (const key of keys) cluster.put(1, key, key.repeat(400_000), { level: 'all' })
  const result = cluster.resultOf(cluster.request(4, { type: 'getMany', keys: keys.map(text) }))
  expect(result.status === 'many' && result.results.map((each) => valuesOf(each)[0]!.slice(399_999))).toEqual(keys)
  expect(cluster.nodes[4]!.paths).toEqual({ packed: 2, general: 1 })
})
