import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { LargeReplies } from '../large-replies.js'
import { ReplyWriter } from '../reply-writer.js'
import { defaultLimits } from '../resp-limits.js'
import { PartitionReplies } from './partition-replies.js'

function start(replyBytesMax = 1 << 20) {
  const node = {
    clientBytes: 0,
    limits: defaultLimits,
    largeReplies: new LargeReplies({
      limits: defaultLimits,
      clientBytes: () => 0,
      nowMs: () => 0,
      connectionOf: () => undefined,
    }),
    evict() {},
  }
  let complete = 0
  const out = new ReplyWriter(replyBytesMax)
  const replies = new PartitionReplies(1, node, out, () => complete++)
  const respond = (slot: number, reply: string) => replies.answered(slot, 'ok', Buffer.from(reply))
  const written = () => {
    replies.writeAll(() => {})
    return out.bytes.toString('latin1', 0, out.length)
  }
  return { node, out, replies, respond, written, complete: () => complete }
}

test('replies of this node are held as one piece, and only those that fail or come from others are put in', () => {
  const { node, out, replies, respond, written } = start()
  const runHere = (reply: string) => {
    const { length } = out
    out.simple(reply)
    return replies.add(0, false, length)
  }
  out.simple('sent at once')
  replies.heldFrom = out.length
  out.simple('read')
  const kept = runHere('kept')
  const remote = replies.add(0, false)
  replies.hold()
  expect(out.bytes.toString('latin1', 0, out.length)).toBe('+sent at once\r\n')
  out.clear()
  const [failed, again] = [runHere('failed'), runHere('first run')]
  out.simple('last')
  replies.addImmediate()
  replies.hold()
  expect([out.length, replies.count]).toEqual([0, 5])
  respond(again, '+second run\r\n')
  replies.answered(failed, 'uncertain', new Uint8Array())
  respond(remote, '+remote\r\n')
  respond(kept, '')
  expect(written()).toMatch(/^\+read\r\n\+kept\r\n\+remote\r\n-UNCERTAIN [^\r]+\r\n\+second run\r\n\+last\r\n$/)
  expect(node.clientBytes).toBe(0)
})

test('replies are written in the order of the commands', () => {
  const { node, replies, respond, written, complete } = start()
  const slots = [0, 1, 2, 3].map((i) => replies.add(10, i === 2))
  respond(slots[1]!, ':1\r\n')
  respond(slots[2]!, ':2\r\n')
  replies.answered(slots[3]!, 'uncertain', new Uint8Array())
  expect(complete()).toBe(0)
  respond(slots[0]!, '+OK\r\n')
  expect(complete()).toBe(1)
  expect(node.clientBytes).toBeGreaterThan(40)
  expect(written()).toMatch(/^\+OK\r\n:1\r\n-UNCERTAIN [^\r]+\r\n$/)
  expect(node.clientBytes).toBe(0)
})

test('the parts of a command become one reply', () => {
  const { replies, respond, written } = start()
  replies.split('list', [[0, 3], [1], [2]], false)
  const list = [0, 1, 2].map(() => replies.add(0, false))
  replies.split('sum', [[0], [1]], false)
  const sum = [0, 1].map(() => replies.add(0, false))
  replies.split('sum', [[0], [1]], false)
  const failed = [0, 1].map(() => replies.add(0, false))
  respond(list[0]!, '*2\r\n$3\r\na\r\n\r\n$-1\r\n')
  respond(list[1]!, '*1\r\n$0\r\n\r\n')
  respond(list[2]!, '*1\r\n_\r\n')
  respond(sum[0]!, ':2\r\n')
  respond(sum[1]!, ':40\r\n')
  respond(failed[0]!, ':2\r\n')
  respond(failed[1]!, '-ERR no\r\n')
  expect(written()).toBe('*4\r\n$3\r\na\r\n\r\n$0\r\n\r\n_\r\n$-1\r\n:42\r\n-ERR no\r\n')
})

test('the reply to a command with many parts is written although it is longer than others may be', () => {
  const { out, replies, respond } = start(150_000)
  replies.split('list', [[0], [1]], false)
  const slots = [0, 1].map(() => replies.add(0, false))
  for (const slot of slots) respond(slot, `*1\r\n$100000\r\n${'x'.repeat(100_000)}\r\n`)
  replies.writeAll(() => {})
  expect(out.length).toBeGreaterThan(200_000)
})

test('if a write has run for some of its keys only, its reply does not say that it has not run', () => {
  const { replies, respond, written } = start()
  const fail = (slot: number) => replies.answered(slot, 'unavailable', new Uint8Array())
  const slots = [0, 1, 2, 3, 4, 5].map((slot) => {
    if (slot % 2 === 0) replies.split('sum', [[0], [1]], slot < 4)
    return replies.add(0, false)
  })
  respond(slots[0]!, ':1\r\n')
  fail(slots[1]!)
  fail(slots[2]!)
  fail(slots[3]!)
  respond(slots[4]!, ':1\r\n')
  fail(slots[5]!)
  expect(written()).toMatch(/^-UNCERTAIN [^\r]+\r\n-TRYAGAIN [^\r]+\r\n-TRYAGAIN [^\r]+\r\n$/)
})

test('answers after the end of the connection are ignored', () => {
  const { node, replies, respond, complete } = start()
  const slot = replies.add(10, false)
  replies.close()
  respond(slot, '+OK\r\n')
  expect(complete()).toBe(0)
  expect(node.clientBytes).toBe(0)
})

test('a second outcome for a reply slot breaks an invariant, and does not complete the other slots', () => {
  const { replies, respond, written, complete } = start()
  const [first, second] = [replies.add(0, false), replies.add(0, false)]
  respond(first, '')
  expect(() => respond(first, '+again\r\n')).toThrow('reply slot 0 gets exactly one outcome')
  expect(() => replies.answeredIn(first, { bytes: Buffer.from('+again\r\n'), start: 0, end: 8 })).toThrow('slot 0')
  expect(() => respond(2, '+unknown\r\n')).toThrow('reply slot 2 gets exactly one outcome')
  expect(complete()).toBe(0)
  respond(second, '+OK\r\n')
  expect(written()).toBe('+OK\r\n')
  expect(() => respond(second, '+late\r\n')).toThrow('reply slot 1 gets exactly one outcome')
  expect(takeBrokenInvariants()).toHaveLength(4)
})

test('writeAll() breaks an invariant and sends nothing while a reply is pending', () => {
  const { out, replies, respond, written } = start()
  respond(replies.add(0, false), '+OK\r\n')
  replies.add(0, false)
  expect(written).toThrow('replies are sent only when none is pending, but 1 are')
  expect(takeBrokenInvariants()).toHaveLength(1)
  expect(out.length).toBe(0)
})
