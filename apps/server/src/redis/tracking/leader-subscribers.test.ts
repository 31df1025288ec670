import { CommandView } from '@caskade/cluster/testing'
import { describe, expect, test } from 'vitest'
import { numberedKeys, TrackingRig } from '../../testing/tracking-rig.js'
import { KeyWatch } from './key-watch.js'
import { LeaderSubscribers } from './leader-subscribers.js'
import { batchBytes, listedKeyBytes, type TrackingRequest } from './tracking-format.js'

function start() {
  const rig = new TrackingRig()
  const watch = new KeyWatch(rig.store, rig.runtime, rig.limits)
  const subscribers = new LeaderSubscribers(rig, watch)
  const respond = (node: number, id: string, sequence: number, keys: Partial<TrackingRequest> = {}) =>
    subscribers.respond({ about: 'tracking', node, id, sequence, forget: [], watch: [], ...keys })
  /** Begins a subscription. The function sends its next request, and describes the response. */
  function subscribe(node: number, ...watched: string[]) {
    const id = rig.runtime.uniqueName()
    let sequence = 0
    const ask = (keys?: Partial<TrackingRequest>): string[] | undefined => {
      const response = respond(node, id, sequence++, keys)
      const changed = response?.changed.map(([key, writer]) => key.slice(0, 8) + (writer === 0 ? '' : ` by ${writer}`))
      return response?.hasMore ? [...changed!, 'more'] : changed
    }
    expect(ask({ watch: watched })).toEqual([])
    return ask
  }
  /** Executes and commits a command that `client` of node `from` has sent. */
  function write(from: number, client: number, key: string): void {
    const fields = Object.getOwnPropertyDescriptors({ from, client, hasWritten: true, writtenKeys: () => [key] })
    const onCommit = rig.leader.onExecuted!(Object.create(CommandView.prototype, fields))
    rig.put(key)
    onCommit?.()
  }
  return { rig, watch, respond, subscribe, write }
}

describe('requests', () => {
  test('a change is reported once, to each node that watches the key', () => {
    const { rig, watch, subscribe } = start()
    const [two, three] = [subscribe(2, 'a1', 'a2', 'b1'), subscribe(3, 'a1', 'b2')]
    for (const key of ['a1', 'b1', 'b1', 'a3']) rig.put(key)
    expect([two(), three(), watch.size]).toEqual([['a1', 'b1'], ['a1'], 2])
    rig.put('a1')
    expect([two(), three()]).toEqual([[], []])
  })

  test('a request with another id, a wrong number or no subscription gets no response, and changes nothing', () => {
    const { rig, watch, respond } = start()
    const keys = { forget: ['a1'], watch: ['a2', 'a3'] }
    expect(respond(2, 'x', 0, { watch: ['a1'] })).toEqual({ changed: [], hasMore: false })
    respond(2, 'x', 1)
    const refused = [
      respond(2, 'y', 2, keys),
      respond(2, 'x', 1, keys),
      respond(2, 'x', 3, keys),
      respond(3, 'x', 2, keys),
    ]
    expect([refused, watch.size]).toEqual([Array(4).fill(undefined), 1])
    rig.put('a1')
    expect(respond(2, 'x', 2)).toEqual({ changed: [['a1', 0]], hasMore: false })
  })

  test('keys are forgotten before others are watched, and only for the node that asks', () => {
    const { rig, subscribe } = start()
    const [two, three] = [subscribe(2, 'a1', 'a2'), subscribe(3, 'a1')]
    two({ forget: ['a1', 'a2', 'a9'], watch: ['a2'] })
    for (const key of ['a1', 'a2']) rig.put(key)
    expect([two(), three()]).toEqual([['a2'], ['a1']])
  })

  test('a key that is watched again is not reported for a change before that request', () => {
    const { rig, subscribe } = start()
    const ask = subscribe(2, 'a1', 'a2')
    for (const key of ['a1', 'a2']) rig.put(key)
    expect([ask({ forget: ['a1'], watch: ['a1'] }), ask()]).toEqual([['a2'], []])
    rig.put('a1')
    expect(ask()).toEqual(['a1'])
  })

  test('a node that restarts replaces its own subscription, and no other', () => {
    const { rig, watch, subscribe } = start()
    const [before, three] = [subscribe(2, 'a1', 'a2'), subscribe(3, 'a3')]
    const after = subscribe(2, 'a2')
    expect(watch.size).toBe(2)
    for (const key of ['a1', 'a2', 'a3']) rig.put(key)
    expect([before(), after(), three()]).toEqual([undefined, ['a2'], ['a3']])
  })

  test('a restart that comes in the middle of dropping the earlier subscription keeps the new keys', async () => {
    const { rig, watch, subscribe } = start()
    subscribe(2, ...numberedKeys('a', 4500))
    subscribe(2, 'a4000')
    const ask = subscribe(2, 'a4499')
    expect(watch.size).toBe(2500)
    await rig.runtime.advance(1)
    expect(watch.size).toBe(1)
    rig.put('a4499')
    expect(ask()).toEqual(['a4499'])
  })

  test.each([
    ['fill a response exactly', 0, [['a8......', 'more'], ['a9'], []]],
    ['leave one byte', -1, [['a8......', 'a9'], [], []]],
  ])('changes that %s are followed by the others', (_, extra, expected) => {
    const { rig, subscribe } = start()
    const length = batchBytes / 8 - listedKeyBytes
    const keys = [...numberedKeys('a', 7).map((key) => key.padEnd(length, '.')), 'a8'.padEnd(length + extra, '.'), 'a9']
    const ask = subscribe(2, ...keys)
    for (const key of keys) rig.put(key)
    expect([ask()!.slice(7), ask(), ask()]).toEqual(expected)
  })
})

describe('hints', () => {
  test('a node gets one hint for all changes until its next request', async () => {
    const { rig, subscribe } = start()
    const ask = subscribe(2, 'a1', 'a2', 'a3', 'a4')
    subscribe(3, 'b1')
    const hintsAfter = async (key: string) => {
      rig.put(key)
      await rig.turn()
      return rig.sent()
    }
    expect([await hintsAfter('a1'), await hintsAfter('a2')]).toEqual([['to 2: hint of 1'], []])
    expect(ask()).toEqual(['a1', 'a2'])
    expect([await hintsAfter('a3'), await hintsAfter('b1')]).toEqual([['to 2: hint of 1'], ['to 3: hint of 1']])
  })

  test('no hint is sent for a change that a response has, or that follows one with hasMore', async () => {
    const { rig, subscribe } = start()
    const long = numberedKeys('a', 6).map((key) => key.padEnd(60_000, '.'))
    const ask = subscribe(2, ...long, 'b1')
    for (const key of long) rig.put(key)
    expect(ask()).toContain('more')
    rig.put('b1')
    await rig.turn()
    expect([await rig.sent(), ask()]).toEqual([[], ['a5......', 'b1']])
  })
})

describe('leadership', () => {
  test('a key of a partition that another node leads is reported at once, and the others of its request are watched', () => {
    const { rig, watch, subscribe } = start()
    rig.terms[0] = 0
    const ask = subscribe(2)
    expect([ask({ watch: ['b1', 'a1', 'b2'] }), watch.size]).toEqual([['a1'], 2])
  })

  test('a node whose strong partitions have stopped reports every key', () => {
    const { rig, subscribe } = start()
    const ask = subscribe(2, 'a1')
    Object.assign(rig.localMember.node, { strong: undefined })
    expect(ask({ watch: ['b1'] })).toEqual(['a1', 'b1'])
  })

  test.each([
    ['lost', 0],
    ['lost and regained between two requests', 7],
  ])('if a leadership is %s, each node is told of the watched keys of that partition only', (_, term) => {
    const { rig, watch, subscribe } = start()
    const [two, three] = [subscribe(2, 'a1', 'b1', 'a2', 'a3', 'a4'), subscribe(3, 'a1')]
    rig.put('a3')
    expect(two({ forget: ['a4'] })).toEqual(['a3'])
    rig.terms[0] = term
    expect([two(), three(), two(), watch.size]).toEqual([['a1', 'a2'], ['a1'], [], 1])
  })

  test('keys are watched again under a regained leadership', () => {
    const { rig, subscribe } = start()
    const ask = subscribe(2, 'a1', 'a2')
    rig.terms[0] = 7
    expect([ask({ watch: ['a2'] }), ask()]).toEqual([['a1'], []])
    rig.terms[0] = 9
    expect(ask()).toEqual(['a2'])
  })

  test('many keys of a lost partition are reported over several turns, even if it is regained meanwhile', async () => {
    const { rig, watch, subscribe } = start()
    const keys = numberedKeys('a', 2500)
    const ask = subscribe(2, ...keys)
    rig.terms[0] = 0
    expect(ask()).toEqual(keys.slice(0, 2000))
    rig.terms[0] = 7
    expect(ask({ watch: ['a0'] })).toEqual([])
    await rig.turn()
    expect([await rig.sent(), ask(), watch.size]).toEqual([['to 2: hint of 1'], keys.slice(2000), 1])
  })

  test('keys are reported once a lease has been missing for 750 ms, even if more are watched meanwhile', async () => {
    const { rig, subscribe } = start()
    const ask = subscribe(2, 'a1', 'b1')
    rig.leases[0] = false
    await rig.runtime.advance(1000)
    expect(ask()).toEqual([])
    await rig.runtime.advance(749)
    expect(ask({ watch: ['a2'] })).toEqual([])
    await rig.runtime.advance(1)
    expect(ask()).toEqual(['a1', 'a2'])
  })

  test('a lease that returns in the same term starts the 750 ms again', async () => {
    const { rig, subscribe } = start()
    const ask = subscribe(2, 'a1')
    const responses: unknown[] = []
    for (const hasLease of [false, true, false, false, false]) {
      rig.leases[0] = hasLease
      responses.push(ask())
      await rig.runtime.advance(700)
    }
    expect(responses).toEqual([[], [], [], [], ['a1']])
  })
})

describe('NOLOOP', () => {
  test("a client's write is named only to its own node, whose watch goes on", () => {
    const { rig, subscribe, write } = start()
    const [two, three] = [subscribe(2, 'a1'), subscribe(3, 'a1')]
    write(2, 7, 'a1')
    expect([two(), three()]).toEqual([['a1 by 7'], ['a1']])
    rig.terms[0] = 0
    expect([two(), three()]).toEqual([['a1'], []])
  })

  test.each([
    ['the same client', 2, 7, 'a1 by 7'],
    ['another client of the node', 2, 8, 'a1'],
    ['a client with the same id at another node', 3, 7, 'a1'],
    ['a client of a node without a subscription', 4, 7, 'a1'],
    ['an unknown client', 2, 0, 'a1'],
  ])('a second write by %s is reported together with the first', async (_, from, client, expected) => {
    for (const isInOneTurn of [true, false]) {
      const { rig, subscribe, write } = start()
      const ask = subscribe(2, 'a1')
      subscribe(3, 'a1')
      write(2, 7, 'a1')
      if (!isInOneTurn) await rig.turn()
      write(from, client, 'a1')
      expect(ask()).toEqual([expected])
    }
  })
})

describe('nodes that stop asking', () => {
  test('a subscription is dropped after ten seconds without a request, and another one stays', async () => {
    const { rig, watch, subscribe, write } = start()
    subscribe(2, 'a1')
    const three = subscribe(3, 'a2')
    await rig.runtime.advance(10_001)
    expect([watch.size, three()]).toEqual([2, []])
    await rig.runtime.advance(2500)
    expect(watch.size).toBe(1)
    write(3, 7, 'a2')
    expect(three()).toEqual(['a2 by 7'])
  })

  test('the last subscription leaves no timer and no hook behind, and a later one sets them again', async () => {
    const { rig, subscribe } = start()
    for (let round = 0; round < 2; round++) {
      const asks = [subscribe(2, 'a1'), subscribe(2, 'a2'), subscribe(3, 'a1')]
      expect(rig.leader.onExecuted).toBeDefined()
      await rig.runtime.advance(12_501)
      expect([rig.timerCount, rig.leader.onExecuted, rig.store.writeListener]).toEqual([0, undefined, undefined])
      expect(asks.map((ask) => ask())).toEqual([undefined, undefined, undefined])
    }
  })
})
