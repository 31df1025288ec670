import { describe, expect, test } from 'vitest'
import { numberedKeys, TrackingRig } from '../../testing/tracking-rig.js'
import { type Reader, TrackingTable } from './tracking-table.js'

function start(rig: TrackingRig) {
  const table = new TrackingTable(rig.router, rig.limits)
  const invalidations: string[] = []
  function connect(id: number, noLoop = false): Reader {
    const invalidate = (key = 'all') => void invalidations.push(`${id}: ${key}`)
    const reader = { id, noLoop, keys: new Set<string>(), invalidate }
    table.addClient(reader)
    return reader
  }
  function track(reader: Reader, ...keys: string[]): void {
    for (const key of keys) table.track(reader, key)
  }
  /** Subscribes to keys of one leader, and tracks them once it has confirmed that. */
  async function read(reader: Reader, leader: number, ...keys: string[]): Promise<void> {
    for (const key of keys) void table.subscribe(key)
    await rig.respond(leader)
    await rig.sent()
    track(reader, ...keys)
  }
  const taken = () => invalidations.splice(0)
  const after = (ms: number) => rig.runtime.advance(ms).then(taken)
  const counts = () => ({ keys: table.keyCount, reads: table.readCount })
  const handle = (request: { about: string; [field: string]: unknown }) =>
    rig.localMember.peers.handlers.get(request.about)!(request as never)
  return { rig, table, connect, track, read, taken, after, counts, handle }
}

const standalone = () => start(new TrackingRig({ isStandalone: true }))
const clustered = () => start(new TrackingRig())
const none = { keys: 0, reads: 0 }

describe('on a standalone node', () => {
  test('a write invalidates its key once for each reader, and the table forgets the key', async () => {
    const { rig, table, connect, track, after, counts } = standalone()
    const [one, two] = [connect(1), connect(2), connect(3)]
    track(one, 'a1', 'a1', 'a2')
    track(two, 'a1')
    expect([counts(), table.needsSubscription('a1'), table.needsSubscription('a3')]).toEqual([
      { keys: 2, reads: 3 },
      false,
      false,
    ])
    rig.put('a1')
    expect([await after(0), counts(), [...one.keys]]).toEqual([['1: a1', '2: a1'], { keys: 1, reads: 1 }, ['a2']])
    rig.put('a1')
    expect(await after(1000)).toEqual([])
  })

  test('a write before a read invalidates only the earlier readers', async () => {
    const { rig, connect, track, taken, after } = standalone()
    const [one, two] = [connect(1), connect(2)]
    track(one, 'a1')
    rig.put('a1')
    track(two, 'a1')
    expect([taken(), await after(0)]).toEqual([['1: a1'], []])
    rig.put('a1')
    expect(await after(0)).toEqual(['2: a1'])
  })

  test('a key is watched until its last reader untracks it', async () => {
    const { rig, table, connect, track, after, counts } = standalone()
    const [one, two] = [connect(1), connect(2)]
    for (const reader of [one, two]) track(reader, 'a1', 'a2')
    for (const key of ['a1', 'a1', 'a2', 'a9']) table.untrack(one, key)
    table.untrack(two, 'a2')
    expect([counts(), table.watch.size]).toEqual([{ keys: 1, reads: 1 }, 1])
    for (const key of ['a1', 'a2']) rig.put(key)
    expect(await after(0)).toEqual(['2: a1'])
  })

  test.each([
    ['with NOLOOP', true, ['2: a1', '3: a1'], ['1: a1']],
    ['without NOLOOP', false, ['1: a1', '2: a1', '3: a1'], []],
  ])('a write by a reader %s invalidates the right readers', async (_, noLoop, first, second) => {
    const { rig, table, connect, track, after, counts } = standalone()
    const readers = [connect(1, noLoop), connect(2, true), connect(3)]
    for (const reader of readers) track(reader, 'a1')
    table.runAs(readers[0]!, () => rig.put('a1'))
    expect([await after(0), table.watch.size]).toEqual([first, second.length])
    rig.put('a1')
    expect([await after(0), counts()]).toEqual([second, none])
  })

  test('after a command that throws, later writes are not attributed to its client', async () => {
    const { rig, table, connect, track, after } = standalone()
    const one = connect(1, true)
    track(one, 'a1')
    const fail = () => {
      throw new Error(`client ${table.running?.id} fails`)
    }
    expect(() => table.runAs(one, fail)).toThrow('client 1 fails')
    rig.put('a1')
    expect([table.running, await after(0)]).toEqual([undefined, ['1: a1']])
  })

  test('invalidateAll tells every client, also one without keys, and ends all watches', () => {
    const { rig, table, connect, track, taken, counts } = standalone()
    track(connect(1), 'a1', 'a2')
    connect(2)
    table.invalidateAll()
    expect([taken(), counts(), rig.store.writeListener]).toEqual([['1: all', '2: all'], none, undefined])
  })

  test('a key that is read again in the middle of untrackAll stays tracked, and the other old reads are silent', async () => {
    const { rig, table, connect, track, after, counts } = standalone()
    const one = connect(1)
    track(one, ...numberedKeys('a', 2500))
    table.untrackAll(one)
    expect([counts(), one.keys.size]).toEqual([{ keys: 500, reads: 500 }, 0])
    track(one, 'a2400', 'a2401')
    for (const key of ['a2400', 'a2499']) rig.put(key)
    table.watch.report()
    expect([await after(1), counts()]).toEqual([['1: a2400'], { keys: 1, reads: 1 }])
    rig.put('a2401')
    expect(await after(0)).toEqual(['1: a2401'])
  })

  test('a client that leaves keeps the keys of others tracked, and the last one leaves no timer behind', async () => {
    const { rig, table, connect, track, after, counts } = standalone()
    for (let round = 0; round < 2; round++) {
      const [one, two] = [connect(1), connect(2)]
      track(one, 'a1', 'a2')
      track(two, 'a2')
      table.removeClient(one)
      expect([await after(1000), counts(), [...table.clients]]).toEqual([[], { keys: 1, reads: 1 }, [two]])
      table.removeClient(two)
      expect([await after(251), counts(), rig.timerCount]).toEqual([[], none, 0])
    }
  })
})

describe('limits', () => {
  test('above trackedKeysMax, the oldest keys are invalidated until 98 % are left', () => {
    const { rig, connect, track, taken, counts } = standalone()
    rig.limits.trackedKeysMax = 100
    const one = connect(1)
    track(one, ...numberedKeys('a', 100))
    expect(taken()).toEqual([])
    track(one, 'b1')
    expect([taken(), counts()]).toEqual([['1: a0', '1: a1', '1: a2'], { keys: 98, reads: 98 }])
  })

  test('above trackedBytesMax, which counts keys and each reader, the oldest keys are invalidated', () => {
    const { rig, connect, track, taken, counts } = standalone()
    Object.assign(rig.limits, { trackedKeysMax: 0, trackedBytesMax: 3 * (2 + 300 + 100) })
    const [one, two] = [connect(1), connect(2)]
    track(one, 'a1', 'a2', 'a3')
    expect(taken()).toEqual([])
    track(two, 'a3')
    expect([taken(), counts()]).toEqual([['1: a1'], { keys: 2, reads: 3 }])
  })

  test('a key that does not fit alone is invalidated at once, and is not watched', () => {
    const { rig, table, connect, track, taken, counts } = standalone()
    rig.limits.trackedBytesMax = 300
    track(connect(1), 'a1')
    expect([taken(), counts(), table.watch.size]).toEqual([['1: a1'], none, 0])
  })

  test('a lowered limit takes effect within 250 ms, also after a time without keys', async () => {
    const { rig, connect, track, after } = standalone()
    const one = connect(1)
    await after(1000)
    track(one, 'a1', 'a2', 'a3')
    rig.limits.trackedKeysMax = 1
    expect(await after(251)).toEqual(['1: a1', '1: a2'])
  })

  test('subscribed keys count before they are read, and the leader is told of those that are dropped', async () => {
    const { rig, table, connect, track, taken } = clustered()
    rig.limits.trackedKeysMax = 1
    const one = connect(1)
    void table.subscribe('a1')
    await rig.respond(2)
    void table.subscribe('a2')
    track(one, 'a1')
    expect([await rig.sent(), taken()]).toEqual([['to 2 #0: +a1', 'to 2 #1: -a1 +a2'], ['1: a1']])
  })
})

describe('in a cluster', () => {
  test('a key needs a subscription until its leader has confirmed it, and two readers share that request', async () => {
    const { rig, table, connect, track, taken, counts } = clustered()
    const [one, two] = [connect(1), connect(2)]
    expect(table.needsSubscription('a1')).toBe(true)
    const ended = table.subscribe('a1')
    expect([await rig.sent(), table.needsSubscription('a1')]).toEqual([['to 2 #0: +a1'], true])
    expect([ended instanceof Promise, table.subscribe('a1') === ended]).toEqual([true, true])
    await rig.respond(2)
    await ended
    for (const reader of [one, two]) track(reader, 'a1')
    expect([table.needsSubscription('a1'), await rig.sent(), taken(), counts()]).toEqual([
      false,
      [],
      [],
      { keys: 1, reads: 2 },
    ])
    expect(table.watch.size).toBe(0)
  })

  test('a read of an unsubscribed, unconfirmed or multi-master key is invalidated instead of tracked', async () => {
    const { rig, table, connect, track, taken } = clustered()
    void table.subscribe('a2')
    expect([table.needsSubscription('m1'), table.subscribe('m1')]).toEqual([false, undefined])
    track(connect(1), 'a1', 'a2', 'm1')
    expect([taken(), table.readCount, await rig.sent()]).toEqual([['1: a1', '1: a2', '1: m1'], 0, ['to 2 #0: +a2']])
  })

  test('if the leader reports one key of a request, the others are tracked', async () => {
    const { rig, table, connect, track, taken } = clustered()
    const one = connect(1)
    for (const key of ['a1', 'a2', 'a3']) void table.subscribe(key)
    await rig.respond(2, ['a2', 'a9'])
    track(one, 'a1', 'a2', 'a3')
    await rig.turn()
    expect([taken(), [...one.keys], await rig.sent()]).toEqual([['1: a2'], ['a1', 'a3'], ['to 2 #0: +a1 +a2 +a3']])
  })

  test('each leader is polled every 250 ms, and at once after its hint', async () => {
    const { rig, connect, read, taken, after, handle } = clustered()
    const one = connect(1)
    await read(one, 2, 'a1')
    await read(one, 3, 'b1', 'b2')
    for (const leader of [3, 4]) handle({ about: 'tracking-hint', leader })
    expect(await rig.sent()).toEqual(['to 3 #1:'])
    await rig.respond(3, ['b1'])
    expect([taken(), await after(249), await rig.sent()]).toEqual([['1: b1'], [], []])
    await after(1)
    expect(await rig.sent()).toEqual(['to 2 #1:', 'to 3 #2:'])
  })

  test("the node answers other nodes' requests from its own store", () => {
    const { rig, handle } = clustered()
    const request = { about: 'tracking', node: 2, id: 'x', forget: [] }
    handle({ ...request, sequence: 0, watch: ['a1'] })
    rig.put('a1')
    expect(handle({ ...request, sequence: 1, watch: [] })).toEqual({ changed: [['a1', 0]], hasMore: false })
  })

  test('the leader is told to forget a key only if it still watches it, and no reader is left', async () => {
    const { rig, table, connect, read, track, taken } = clustered()
    const [one, two] = [connect(1, true), connect(2)]
    await read(one, 2, 'a1', 'a2', 'a3')
    track(two, 'a1')
    await read(two, 2, 'a4')
    table.untrack(one, 'a2')
    await rig.respond(2, [['a1', 1], 'a3', ['a4', 2]])
    await rig.turn()
    expect([taken(), [...one.keys]]).toEqual([['2: a1', '1: a3', '2: a4'], ['a1']])
    expect(await rig.sent()).toEqual(['to 2 #2: -a2', 'to 2 #3: -a4'])
  })

  test('a leader that does not respond invalidates its own keys only, and a later read begins a new subscription', async () => {
    const { rig, table, connect, read, taken, after, counts } = clustered()
    const one = connect(1, true)
    await read(one, 2, 'a1', 'a2')
    await read(one, 3, 'b1')
    const ended = table.subscribe('a3')
    await rig.timeOut(2)
    await ended
    expect([taken(), counts(), await rig.sent()]).toEqual([['1: a1', '1: a2'], { keys: 1, reads: 1 }, ['to 2 #1: +a3']])
    void table.subscribe('a1')
    expect([await after(1), await rig.sent()]).toEqual([[], ['to 2 #0: +a1']])
  })

  test('in the middle of dropping a failed subscription, a new one keeps its keys, and no old key is missed', async () => {
    const { rig, table, connect, read, track, taken, after } = clustered()
    const [one, two] = [connect(1), connect(2)]
    await read(one, 2, ...numberedKeys('a', 2002))
    await after(250)
    await rig.timeOut(2)
    expect(taken()).toHaveLength(2000)
    table.untrack(one, 'a2000')
    await read(one, 2, 'a0', 'a2000')
    track(two, 'a2001')
    expect([await after(1), [...one.keys]]).toEqual([
      ['1: a2001', '2: a2001'],
      ['a0', 'a2000'],
    ])
  })

  test("once a key is tracked at a new leader, the old one's reports and failure no longer concern it", async () => {
    const { rig, table, connect, read, taken } = clustered()
    const one = connect(1)
    await read(one, 2, 'a1')
    table.untrack(one, 'a1')
    rig.leaders[0] = 3
    await read(one, 3, 'a1')
    await rig.respond(2, ['a1'], true)
    await rig.turn()
    await rig.timeOut(2)
    expect([taken(), [...one.keys]]).toEqual([[], ['a1']])
  })

  test('a subscription without keys is kept only until its last request has ended', async () => {
    const { rig, table, connect, read, after } = clustered()
    const one = connect(1)
    await read(one, 2, 'a1')
    table.untrack(one, 'a1')
    await after(251)
    void table.subscribe('a2')
    await rig.respond(2)
    await rig.turn()
    await rig.respond(2, ['a2'])
    await after(250)
    void table.subscribe('a3')
    expect(await rig.sent()).toEqual(['to 2 #1: -a1', 'to 2 #2: +a2', 'to 2 #0: +a3'])
  })

  test('a client that leaves between subscribing and reading leaves nothing behind', async () => {
    const { rig, table, connect, after, counts } = clustered()
    const one = connect(1)
    void table.subscribe('a1')
    await rig.respond(2)
    table.removeClient(one)
    expect([await after(251), await rig.sent(), counts()]).toEqual([[], ['to 2 #0: +a1', 'to 2 #1: -a1'], none])
    expect(rig.timerCount).toBe(1)
    await rig.respond(2)
    expect([await after(250), rig.timerCount]).toEqual([[], 0])
  })

  test('a bucket that comes and goes between two polls invalidates every key, once', async () => {
    const { rig, connect, read, after } = clustered()
    const one = connect(1)
    await read(one, 2, 'a1')
    await read(one, 3, 'b1')
    rig.bucketSettings.storeChangeCount += 2
    connect(2)
    expect(await after(250)).toEqual(['1: a1', '1: b1'])
    for (const leader of [2, 3]) await rig.respond(leader)
    await read(one, 2, 'a1')
    expect(await after(250)).toEqual([])
  })

  test('a standalone node that joins a cluster invalidates the keys that it has watched itself', async () => {
    const { rig, table, connect, track, after } = clustered()
    rig.isClustered = false
    track(connect(1), 'a1')
    expect([table.subscribe('a1'), await after(250)]).toEqual([undefined, []])
    rig.isClustered = true
    expect([await after(250), table.watch.size, table.needsSubscription('a1')]).toEqual([['1: a1'], 0, true])
  })
})
