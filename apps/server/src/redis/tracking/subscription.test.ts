import { expect, test } from 'vitest'
import { TrackingRig } from '../../testing/tracking-rig.js'
import { type Batch, Subscription } from './subscription.js'
import { batchBytes, listedKeyBytes } from './tracking-format.js'

function start(rig = new TrackingRig(), leader = 2) {
  const events: string[] = []
  const subscription = new Subscription(rig.localMember, leader, {
    changed: (key, writer) => events.push(`${key} by ${writer}`),
    failed: () => events.push('failed'),
  })
  const watch = (key: string): Batch => {
    const batch = subscription.watch(key)
    void batch.ended.then(() => events.push(`${key.slice(0, 8)} ${batch.isConfirmed ? 'confirmed' : 'unconfirmed'}`))
    return batch
  }
  return { rig, subscription, events, watch }
}

/** Two such keys fill a request exactly. */
const longKey = (name: string, extra = 0): string => name.padEnd(batchBytes / 2 - listedKeyBytes + extra, '.')

test('the keys of one turn share a request, which has a quarter of the request timeout', async () => {
  const { rig, subscription, watch } = start()
  expect(subscription.isIdle).toBe(true)
  const batch = watch('a1')
  subscription.forget('a2')
  subscription.poll()
  expect([watch('a3') === batch, batch.isConfirmed, subscription.isIdle]).toEqual([true, false, false])
  await rig.sent()
  const request = { about: 'tracking', node: 1, id: '1', sequence: 0, forget: ['a2'], watch: ['a1', 'a3'] }
  expect(rig.calls).toEqual([{ member: 2, request, timeoutMs: 500, end: expect.any(Function) }])
})

test('a response reports its changes before the reads go on, and releases the keys of its batch', async () => {
  const { rig, subscription, events, watch } = start()
  subscription.forget('a0')
  const batch = watch('a1')
  await rig.respond(2, ['a1', ['a2', 7]])
  expect(events).toEqual(['a1 by 0', 'a2 by 7', 'a1 confirmed'])
  expect([batch.watch, batch.forget, subscription.isIdle, rig.timerCount]).toEqual([[], [], true, 0])
})

test('one numbered request is in flight, and the next one waits for a later turn', async () => {
  const { rig, subscription, events, watch } = start()
  watch('a1')
  expect(await rig.sent()).toEqual(['to 2 #0: +a1'])
  watch('a2')
  subscription.forget('a1')
  await rig.runtime.advance(100)
  await rig.respond(2)
  expect([await rig.sent(), events, subscription.isIdle]).toEqual([[], ['a1 confirmed'], false])
  await rig.turn()
  expect(await rig.sent()).toEqual(['to 2 #1: -a1 +a2'])
  await rig.respond(2)
  subscription.poll()
  expect([await rig.sent(), events]).toEqual([['to 2 #2:'], ['a1 confirmed', 'a2 confirmed']])
})

test('a response with hasMore is followed by a request for the rest', async () => {
  const { rig, subscription, events } = start()
  subscription.poll()
  await rig.respond(2, ['a1'], true)
  await rig.turn()
  await rig.respond(2, ['a2'])
  await rig.turn()
  expect([await rig.sent(), events, subscription.isIdle]).toEqual([
    ['to 2 #0:', 'to 2 #1:'],
    ['a1 by 0', 'a2 by 0'],
    true,
  ])
})

test.each([
  ['exactly fill a request', 0, ['to 2 #0: -a2...... +a1......', 'to 2 #1: +a3 +a4']],
  ['leave one byte', -1, ['to 2 #0: -a2...... +a1...... +a3', 'to 2 #1: +a4']],
])('after keys that %s, the others follow in a second one', async (_, extra, expected) => {
  const { rig, subscription, watch } = start()
  watch(longKey('a1'))
  subscription.forget(longKey('a2', extra))
  watch('a3')
  watch('a4')
  await rig.respond(2)
  await rig.turn()
  expect(await rig.sent()).toEqual(expected)
})

test('a missing response fails the subscription once, ends all waiting batches unconfirmed, and stops its requests', async () => {
  const { rig, subscription, events, watch } = start()
  watch('a1')
  await rig.respond(2)
  watch('a2')
  await rig.sent()
  watch('a3'.padEnd(batchBytes, '.'))
  watch('a4')
  await rig.timeOut(2)
  expect(events).toEqual(['a1 confirmed', 'failed', 'a2 unconfirmed', 'a3...... unconfirmed', 'a4 unconfirmed'])
  subscription.forget('a1')
  subscription.poll()
  await rig.runtime.advance(1000)
  expect(await rig.sent()).toEqual([])
})

test('two subscriptions have their own ids and numbers, and one outlives the failure of the other', async () => {
  const first = start()
  const { rig, events, watch } = start(first.rig, 3)
  first.watch('a1')
  watch('b1')
  await rig.sent()
  expect(rig.calls.map(({ request }) => request)).toMatchObject([
    { id: '1', sequence: 0 },
    { id: '2', sequence: 0 },
  ])
  await rig.timeOut(2)
  await rig.respond(3)
  expect([first.events, events]).toEqual([['failed', 'a1 unconfirmed'], ['b1 confirmed']])
})
