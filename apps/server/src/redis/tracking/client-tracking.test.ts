import { describe, expect, test } from 'vitest'
import { commands, numberedKeys, queued, TrackingRig } from '../../testing/tracking-rig.js'
import { ScriptCache } from '../scripts/script-cache.js'
import { ClientTracking, type TrackingSession } from './client-tracking.js'
import { TrackingTable } from './tracking-table.js'

const newUser = (): TrackingSession['user'] => ({ isRestricted: false, denial: () => undefined })
const readsKeys = ['EVAL', "return redis.call('get', KEYS[1])", '1', 'a1']
const readsAnyKey = ['EVAL', "return redis.call('get', ARGV[1])", '1', 'a1', 'a2']

/** A node whose connections the test plays. */
function start(rig: TrackingRig) {
  const table = new TrackingTable<ClientTracking>(rig.router, rig.limits)
  const { router, limits } = rig
  const node = { commands, scripts: { cache: new ScriptCache() }, tracking: table, router, limits }
  function connect(id = 1) {
    const messages: string[] = []
    const session = {
      id,
      user: newUser(),
      transaction: undefined as TrackingSession['transaction'],
      subscriber: { append: (message: Uint8Array) => void messages.push(Buffer.from(message).toString('latin1')) },
      link: { afterSent: (task: () => void) => task() },
      node,
    }
    const tracking = new ClientTracking(session)
    /** Returns the invalidated keys of each write to the connection since the last call. */
    const pushed = (): string[] =>
      messages
        .splice(0)
        .map((message) =>
          Array.from(message.matchAll(/invalidate\r\n(?:_|\*1\r\n\$\d+\r\n(.*))\r\n/g), ([, key = 'all']) => key).join(
            ' ',
          ),
        )
    const answer = () => {
      tracking.answered()
      return pushed()
    }
    const after = (ms: number) => rig.runtime.advance(ms).then(pushed)
    const runLocally = (text: string, run = () => {}) => tracking.runLocally(queued(text), run)
    const submit = (words: string | string[]) => tracking.beforeSubmit(queued(words))
    function exec(...texts: string[]): void {
      session.transaction = { queue: texts.map((text) => queued(text)), isAborted: false }
      tracking.beforeAsync(queued('EXEC'), true)
      session.transaction = undefined
    }
    /** Runs `step` and a millisecond, that many times. Returns the time and the keys of each write to the connection. */
    async function timeline(ms: number, step?: (nowMs: number) => void): Promise<string[]> {
      const events: string[] = []
      for (let nowMs = 0; nowMs < ms; nowMs++) {
        step?.(nowMs)
        events.push(...(await after(1)).map((keys) => `${nowMs + 1}: ${keys}`))
      }
      return events
    }
    return { session, tracking, messages, pushed, answer, after, timeline, runLocally, submit, exec }
  }
  /** Has member 2 confirm the keys. */
  async function subscribe(...keys: string[]): Promise<void> {
    for (const key of keys) void table.subscribe(key)
    await rig.respond(2)
  }
  /** Has member 2 report the keys as changed. */
  async function change(...keys: string[]): Promise<void> {
    rig.localMember.peers.handlers.get('tracking-hint')!({ leader: 2 } as never)
    await rig.respond(2, keys)
  }
  return { rig, table, connect, subscribe, change, ...connect() }
}

const standalone = () => start(new TrackingRig({ isStandalone: true }))

/** The leader watches `a1`, `a2` and `a3`. */
async function clustered(): Promise<ReturnType<typeof start>> {
  const started = start(new TrackingRig())
  await started.subscribe('a1', 'a2', 'a3')
  return started
}

describe('which reads are tracked', () => {
  test.each([
    ['plain', false, true],
    ['optin', false, false],
    ['optin', true, true],
    ['optout', false, true],
    ['optout', true, false],
  ] as const)('in mode %s, with CLIENT CACHING %s, a read is tracked: %s', async (mode, isReversed, isTracked) => {
    const [alone, member] = [standalone(), await clustered()]
    for (const { tracking } of [alone, member]) Object.assign(tracking, { mode, isReversed })
    alone.runLocally('MGET a1 a2')
    const toTrack = member.tracking.keysToTrack(queued('MGET a1 a2'))
    member.submit('MGET a1 a2')
    const keys = isTracked ? ['a1', 'a2'] : []
    expect([[...alone.tracking.keys], toTrack, [...member.tracking.keys]]).toEqual([keys, keys, keys])
  })

  test('a new client tracks in plain mode, without NOLOOP', () => {
    const { table, tracking } = standalone()
    expect(tracking).toMatchObject({ id: 1, mode: 'plain', noLoop: false, isReversed: false, hasWaited: false })
    expect([...table.clients]).toEqual([tracking])
  })

  test.each([
    ['a read', 'GET a1', false, false],
    ['an unknown command', 'UNKNOWN', false, false],
    ['a subcommand of CLIENT', 'CLIENT ID', false, true],
    ['a command that MULTI has queued', 'GET a1', true, true],
  ])('after %s (%s, in MULTI: %s), CLIENT CACHING still holds: %s', (_, text, isQueued, isReversed) => {
    const { session, tracking } = standalone()
    Object.assign(tracking, { isReversed: true, hasWaited: true })
    if (isQueued) session.transaction = { queue: [], isAborted: false }
    tracking.afterCommand(queued(text).command)
    expect(tracking).toMatchObject({ isReversed, hasWaited: false })
  })

  test('only EXEC tracks the reads of a transaction, unless that is aborted', async () => {
    const { session, tracking } = await clustered()
    const queue = ['GET a1', 'SET a2 1', 'MGET a3 b1', readsAnyKey].map((words) => queued(words))
    const keysOf = (text: string, isAborted: boolean) => {
      session.transaction = { queue, isAborted }
      return tracking.keysToTrack(queued(text))
    }
    expect([keysOf('GET a1', false), keysOf('EXEC', true), keysOf('EXEC', false)]).toEqual([[], [], ['a1', 'a3', 'b1']])
  })

  test.each([
    ['its declared keys', readsKeys, ['a3', 'a1'], []],
    ['any key', readsAnyKey, [], ['all']],
    ['nothing', ['EVAL', 'return 1', '1', 'a1'], ['a3'], []],
  ])('a script that reads %s leaves the right keys tracked', async (_, script, keys, invalidated) => {
    const { tracking, submit, answer, after } = await clustered()
    submit('GET a3')
    answer()
    submit(script)
    expect([[...tracking.keys], await after(1), answer()]).toEqual([keys, [], invalidated])
  })

  test.each([
    ['a key whose subscription has failed', 'MGET b1 a1', ['a1'], 'b1'],
    ['a key at a follower', 'CASKADE.READ a1 eventual ', [], 'a1'],
  ])('a read of %s is invalidated right after its reply', async (_, text, keys, invalidated) => {
    const { tracking, submit, answer, after } = await clustered()
    submit(text)
    expect([[...tracking.keys], await after(1), answer()]).toEqual([keys, [], [invalidated]])
  })

  test('afterRead invalidates the keys that a command has read untracked', async () => {
    const { tracking, submit, answer, after } = await clustered()
    submit('GET a1')
    for (const text of ['MGET a1 a2', 'SET a3 1']) tracking.afterRead(queued(text))
    expect([await after(1), answer(), [...tracking.keys]]).toEqual([[], ['a2'], ['a1']])
  })
})

describe('sending', () => {
  test('the invalidations of a turn are sent together, each once, to the clients that have read the keys', async () => {
    const { rig, connect, runLocally, tracking, after } = standalone()
    const other = connect(2)
    runLocally('MGET a1 a2 a3')
    runLocally('SET a4 1')
    other.runLocally('GET a2')
    for (const key of ['a2', 'a1', 'a4']) rig.put(key)
    tracking.invalidate('a2')
    expect([await after(1), other.pushed(), await after(1000)]).toEqual([['a2 a1'], ['a2'], []])
    rig.put('a3')
    expect(await after(1)).toEqual(['a3'])
  })

  test('a push message names the key without its database prefix, byte for byte, or null for all keys', () => {
    const { rig, tracking, messages } = standalone()
    tracking.trackReads(queued('GET a1', 3))
    rig.put([...tracking.keys][0]!)
    tracking.invalidate('\0\xff')
    tracking.flush()
    tracking.invalidate(undefined)
    tracking.flush()
    const start = '>2\r\n$10\r\ninvalidate\r\n'
    expect(messages).toEqual([`${start}*1\r\n$2\r\n\0\xff\r\n${start}*1\r\n$2\r\na1\r\n`, `${start}_\r\n`])
  })

  test.each([
    [false, ['a1']],
    [true, []],
  ])("with NOLOOP %s, a standalone client's own write sends %j with its reply", (noLoop, expected) => {
    const { rig, tracking, runLocally, answer } = standalone()
    tracking.noLoop = noLoop
    runLocally('GET a1')
    runLocally('SET a1 1', () => rig.put('a1'))
    expect(answer()).toEqual(expected)
  })

  test('more than 1 MiB of unsent invalidations become one for all keys, and sent ones do not count', () => {
    const { tracking, answer } = standalone()
    const mebibyte = numberedKeys('a', 1024).map((key) => key.padEnd(1024 - 40, '.'))
    const sentFor = (...keys: string[]) => {
      for (const key of [...mebibyte, mebibyte[0]!, ...keys]) tracking.invalidate(key)
      return answer().map((text) => (text === 'all' ? text : text.split(' ').length))
    }
    const sent = [sentFor('b1'), sentFor('b1'), sentFor('b1', 'b2'), sentFor('b1'), sentFor('b1', 'b2')]
    expect(sent).toEqual([[1025], [1025], ['all'], [1025], ['all']])
  })

  test.each([
    ['a tracked key', 'GET a1', false, ['all']],
    ['an unsent invalidation', 'GET a1', true, ['all']],
    ['no key', 'SET a1 1', false, []],
  ])("a new user learns nothing of the previous one's keys, who had %s", async (_, text, isChanged, expected) => {
    const { rig, table, session, runLocally, answer, after } = standalone()
    runLocally(text)
    answer()
    await after(101)
    if (isChanged) rig.put('a1')
    table.watch.report()
    session.user = newUser()
    expect(answer()).toEqual(expected)
    runLocally('GET a2')
    expect(answer()).toEqual([])
    for (const key of ['a1', 'a2']) rig.put(key)
    expect(await after(1)).toEqual(['a2'])
  })
})

describe('invalidations that must follow a reply', () => {
  test('that of a key with an outstanding reply waits for it, and those of other keys and clients do not', async () => {
    const { connect, change, submit, answer, after } = await clustered()
    const other = connect(2)
    submit('GET a2')
    other.submit('GET a1')
    for (const client of [{ answer }, other]) client.answer()
    submit('GET a1')
    await change('a1', 'a2')
    expect([await after(1), other.pushed(), answer(), await after(200)]).toEqual([['a2'], ['a1'], ['a1'], ['a2 a1']])
  })

  test('behind a slow reply, each is also sent after timeoutMsMin, counted from the first one', async () => {
    const { change, submit, answer, after } = await clustered()
    submit('MGET a1 a2 a3')
    await change('a1')
    expect(await after(60)).toEqual([])
    await change('a2')
    expect([await after(39), await after(2), await after(70)]).toEqual([[], ['a1 a2'], []])
    await change('a3')
    expect([await after(101), answer()]).toEqual([['a1 a2 a3'], ['a1 a2 a3']])
  })

  test('one that is sent at once does not start that time for a later one', async () => {
    const { tracking, submit, after } = await clustered()
    tracking.invalidate('a1')
    expect(await after(60)).toEqual(['a1'])
    submit('GET b1')
    expect([await after(99), await after(2)]).toEqual([[], ['b1']])
  })

  test('a reply starts that time again for the next command', async () => {
    const { submit, answer, after } = await clustered()
    submit('GET b1')
    expect([await after(60), answer()]).toEqual([[], ['b1']])
    submit('GET b2')
    expect([await after(99), (await after(2)).sort()]).toEqual([[], ['b1', 'b2']])
  })

  test('that of all keys waits for the reply of an asynchronous write, and is also sent after 250 ms', async () => {
    const { table, tracking, answer, after } = standalone()
    tracking.beforeAsync(queued('FLUSHALL'), false)
    table.invalidateAll()
    tracking.invalidate('a1')
    expect([await after(249), await after(2), answer(), answer()]).toEqual([['a1'], ['all'], ['all'], []])
  })

  test('on a standalone node, an asynchronous read holds nothing back, and tracks nothing', async () => {
    const { tracking, after } = standalone()
    tracking.beforeAsync(queued('GET a1'), false)
    tracking.invalidate(undefined)
    expect([await after(1), tracking.keys.size]).toEqual([['all'], 0])
  })

  test('a read that has blocked holds back that of a tracked key, and invalidates its other keys', async () => {
    const { rig, tracking, runLocally, answer, after } = standalone()
    runLocally('GET a1')
    tracking.afterBlock(queued('XREAD BLOCK 0 STREAMS a1 a2 0 0'))
    rig.put('a1')
    expect([await after(1), answer()]).toEqual([[], ['a2 a1']])
  })
})

describe('own writes and transactions in a cluster', () => {
  test.each([
    ['without NOLOOP', { noLoop: false }, ['a1'], ['a2']],
    ['whose reads are not tracked', { mode: 'optin' }, ['a1'], ['a2']],
    ['with NOLOOP', { noLoop: true }, [], ['a1', 'a2']],
  ])('a write by a client %s invalidates the right keys with its reply', async (_, options, invalidated, keys) => {
    const { tracking, submit, answer, after } = await clustered()
    submit('MGET a1 a2')
    answer()
    await after(101)
    Object.assign(tracking, options)
    submit('MSET a1 1 a3 1')
    expect([await after(1), answer(), [...tracking.keys]]).toEqual([[], invalidated, keys])
  })

  test('a transaction that reads and writes a tracked key invalidates it, although another client keeps it watched', async () => {
    const { connect, tracking, submit, exec, answer } = await clustered()
    connect(2).submit('GET a1')
    submit('GET a1')
    answer()
    exec('MGET a1 a2', 'SET a1 1')
    expect([answer(), [...tracking.keys]]).toEqual([['a1'], ['a2']])
  })

  test('a failed EXEC drops only the reads and invalidations that it has added', async () => {
    const { tracking, submit, exec, answer, after } = await clustered()
    submit('MGET a1 a2')
    answer()
    await after(101)
    tracking.invalidate('b1')
    exec('SET a2 1', 'MGET a1 a2 a3 b1 b2 m1')
    tracking.discardReads()
    expect([answer(), [...tracking.keys], await after(101)]).toEqual([['b1 a2'], ['a1'], []])
  })

  test('the invalidations that a failed EXEC drops no longer count towards 1 MiB, and its tracked keys never did', async () => {
    const { tracking, exec, answer } = await clustered()
    const keys = numberedKeys('c', 1024).map((key) => key.padEnd(1024 - 40, '.'))
    const sentFor = (tracked: string, ...others: string[]) => {
      exec(`MGET ${tracked} ${keys.join(' ')}`)
      tracking.discardReads()
      for (const key of [...keys, ...others]) tracking.invalidate(key)
      return answer().map((text) => text === 'all')
    }
    expect([sentFor('a1', 'b1'), sentFor('a2', 'b1', 'b2')]).toEqual([[false], [true]])
  })
})

type Client = ReturnType<typeof start>

describe('invalidations that are repeated', () => {
  test.each<[string, string, (client: Client) => unknown]>([
    ['a read at a follower', 'a1', ({ submit }) => submit('CASKADE.READ a1 eventual ')],
    ['a key whose subscription has failed', 'b1', ({ submit }) => submit('MGET a1 b1')],
    ['a read that has blocked', 'a1', ({ tracking }) => tracking.afterBlock(queued('XREAD BLOCK 0 STREAMS a1 0'))],
    ['a read after CLIENT CACHING in MULTI', 'm1', ({ tracking }) => tracking.afterRead(queued('GET m1'))],
    ['a script that may read any key', 'all', ({ submit }) => submit(readsAnyKey)],
    ['an own write in the pipeline', 'a1', ({ submit }) => ['GET a1', 'SET a1 1'].map(submit)],
    ['an own write between reads', 'a1', ({ submit }) => ['GET a1', 'SET a1 1', 'GET a1'].map(submit)],
    ['an own write of a multi-master key', 'm1', ({ submit }) => ['GET m1', 'SET m1 1'].map(submit)],
    ['a transaction that writes a multi-master key', 'm1', ({ exec }) => exec('GET m1', 'SET m1 1')],
    [
      'a script that writes a multi-master key',
      'm1',
      ({ submit }) => submit(['EVAL', "redis.call('get', KEYS[1]) redis.call('del', KEYS[1])", '1', 'm1']),
    ],
    [
      'a write that races with the read',
      'a1',
      ({ submit, change }) => Promise.all([submit('MGET a1 a2'), change('a1')]),
    ],
    ['a flush that races with the read', 'all', ({ submit, table }) => [submit('MGET a1 m1'), table.invalidateAll()]],
    [
      'eviction from the table',
      'a1',
      ({ rig, submit }) => {
        rig.limits.trackedKeysMax = 2
        submit('GET a1')
      },
    ],
  ])('in a cluster, that of %s leaves with the reply and 100 ms later', async (_, key, read) => {
    const client = await clustered()
    await read(client)
    expect([client.answer(), await client.timeline(240)]).toEqual([[key], [`100: ${key}`]])
  })

  test('on a standalone node, so does that of an own write in the transaction', async () => {
    const { rig, runLocally, answer, timeline } = standalone()
    runLocally('MGET a1 a2')
    runLocally('SET a1 1', () => rig.put('a1'))
    expect([answer(), await timeline(240)]).toEqual([['a1'], ['100: a1']])
  })

  test.each([
    [0, ['1: a1', '100: a1']],
    [49, ['50: a1', '100: a1']],
    [98, ['99: a1', '100: a1']],
    [100, ['101: a1']],
  ])('a write %i ms after the reply causes %j, and only for the client that has just read', async (ms, expected) => {
    const { rig, connect, runLocally, answer, timeline } = standalone()
    const earlier = connect(2)
    earlier.runLocally('GET a1')
    earlier.answer()
    await timeline(100)
    runLocally('GET a1')
    answer()
    expect(await timeline(240, (nowMs) => nowMs === ms && rig.put('a1'))).toEqual(expected)
    expect(earlier.pushed()).toEqual(['a1'])
  })

  test('that of a tracked key is repeated if a blocked read has just returned it', async () => {
    const { rig, tracking, runLocally, answer, after } = standalone()
    runLocally('GET a1')
    answer()
    await after(101)
    tracking.afterBlock(queued('XREAD BLOCK 0 STREAMS a1 0'))
    rig.put('a1')
    expect([answer(), await after(101)]).toEqual([['a1'], ['a1']])
  })

  test('a key that is read again stays tracked, and its repetition is neither dropped nor repeated', async () => {
    const { rig, tracking, runLocally, timeline } = standalone()
    const events = await timeline(400, (nowMs) => {
      if (nowMs === 1) rig.put('a1')
      if (![0, 2, 100].includes(nowMs)) return
      runLocally('GET a1')
      tracking.answered()
    })
    expect([events, [...tracking.keys]]).toEqual([['2: a1', '100: a1'], ['a1']])
  })

  test('that of all keys is not repeated without a recent read', async () => {
    const { table, runLocally, answer, after } = standalone()
    runLocally('GET a1')
    answer()
    await after(101)
    table.invalidateAll()
    expect([answer(), await after(240)]).toEqual([['all'], []])
  })

  test('behind a slow reply, the time is counted from that reply', async () => {
    const { submit, answer, timeline } = await clustered()
    submit('MGET b1 m1')
    expect([await timeline(240), answer(), await timeline(240)]).toEqual([['100: b1'], ['b1'], ['100: b1 m1']])
  })

  test('a reply that cannot be sent yet is followed 50 ms after it has been', async () => {
    const { session, submit, answer, timeline } = await clustered()
    const tasks: (() => void)[] = []
    session.link.afterSent = (task) => void tasks.push(task)
    for (const key of ['m1', 'm2']) {
      submit(`GET ${key}`)
      expect([answer(), await timeline(120), tasks.length]).toEqual([[], [], 1])
    }
    tasks.pop()!()
    expect(await timeline(120)).toEqual(['50: m1'])
    tasks.pop()!()
    expect([await timeline(120), tasks]).toEqual([['50: m2'], []])
  })
})

describe('multi-master keys', () => {
  test.each<[string, (client: Client) => void]>([
    ['a command', ({ submit }) => submit('MGET a1 m1')],
    ['a read of one replica', ({ submit }) => submit('CASKADE.READ m1 eventual ')],
    ['a script', ({ submit }) => submit([...readsKeys.slice(0, -1), 'm1'])],
    [
      'a transaction',
      ({ exec, tracking }) => {
        exec('PTTL m1', 'GET m1')
        for (const text of ['PTTL m1', 'GET m1']) tracking.afterRead(queued(text))
      },
    ],
  ])('one that %s reads is invalidated 100 ms after the reply, and stays out of the table', async (_, read) => {
    const client = await clustered()
    read(client)
    expect([client.answer(), await client.timeline(240), client.table.keyCount]).toEqual([[], ['100: m1'], 3])
  })

  test('each read is invalidated 50 to 100 ms later, by one timer', async () => {
    const { rig, tracking, submit, timeline } = await clustered()
    const idleTimers = rig.timerCount
    const events = await timeline(240, (nowMs) => {
      if (![0, 49, 50, 99].includes(nowMs)) return
      submit(`GET m${nowMs}`)
      tracking.answered()
      expect(rig.timerCount).toBe(idleTimers + 1)
    })
    expect([events, rig.timerCount]).toEqual([['100: m0 m49', '150: m50 m99'], idleTimers])
  })

  test('reading one every millisecond neither postpones its invalidation, nor causes more than one per 50 ms', async () => {
    const { tracking, submit, timeline } = await clustered()
    const events = await timeline(240, () => {
      tracking.answered()
      submit('GET m1')
    })
    expect(events).toEqual(['101: m1', '151: m1', '201: m1'])
  })

  test.each([
    ['without NOLOOP', { noLoop: false }, 10, ['m1']],
    ['without NOLOOP', { noLoop: false }, 60, ['m1']],
    ['whose reads are no longer tracked', { mode: 'optin' }, 10, ['m1']],
    ['with NOLOOP', { noLoop: true }, 10, []],
  ])('the first write by a client %s (%j), %i ms after its read, sends %j with its reply', async (...row) => {
    const [, options, ms, expected] = row
    const { tracking, submit, answer, after } = await clustered()
    submit('GET m1')
    answer()
    await after(ms)
    Object.assign(tracking, options)
    async function write(): Promise<string[][]> {
      submit('MSET m1 1 m2 1')
      return [await after(1), answer()]
    }
    expect([await write(), await write(), await after(101), await write()]).toEqual([
      [[], expected],
      [[], []],
      ['m1'],
      [[], []],
    ])
  })

  test('an own write invalidates again after another read', async () => {
    const { submit, answer } = await clustered()
    const sent = ['GET m1', 'SET m1 1', 'GET m1', 'SET m1 2'].map((text) => {
      submit(text)
      return answer()
    })
    expect(sent).toEqual([[], ['m1'], [], ['m1']])
  })

  test('a read that is not tracked is not invalidated, and starts no timer', async () => {
    const { rig, tracking, submit, answer, after } = await clustered()
    const idleTimers = rig.timerCount
    tracking.mode = 'optin'
    submit('GET m1')
    expect([answer(), rig.timerCount, await after(240)]).toEqual([[], idleTimers, []])
  })

  test("a new user's cache is emptied twice, and it learns nothing of the previous one's keys", async () => {
    const { session, submit, answer, timeline } = await clustered()
    submit('GET m1')
    answer()
    session.user = newUser()
    expect([answer(), await timeline(240)]).toEqual([['all'], ['100: all']])
  })

  test('more than 1 MiB of them become one invalidation of all keys, and own writes still invalidate', async () => {
    const { submit, answer, after } = await clustered()
    const mebibyte = numberedKeys('m', 1024).map((key) => key.padEnd(1024 - 40, '.'))
    async function sentFor(...keys: string[]) {
      for (const words of [mebibyte, mebibyte, keys]) submit(['MGET', 'a1', ...words])
      answer()
      submit(['DEL', mebibyte[0]!])
      return [...answer(), ...(await after(101))].map((text) => (text === 'all' ? text : text.split(' ').length))
    }
    const sent = [await sentFor('m-1'), await sentFor('m-1', 'm-2'), await sentFor('m-1')]
    expect(sent).toEqual([
      [1, 1025],
      [1, 'all'],
      [1, 1025],
    ])
  })

  test('any number of strong keys can be read without an invalidation', async () => {
    const { runLocally, answer, after } = standalone()
    runLocally(`MGET ${numberedKeys('a'.repeat(1000), 1100).join(' ')}`)
    expect([answer(), await after(240)]).toEqual([[], []])
  })
})

describe('a connection that ends', () => {
  test.each([10, 60])('%i ms after a read, gets no later invalidation, and leaves no timer', async (ms) => {
    const { rig, session, tracking, submit, answer, after } = start(new TrackingRig())
    const tasks: (() => void)[] = []
    session.link.afterSent = (task) => void tasks.push(task)
    submit('GET m1')
    answer()
    await after(ms)
    tracking.end()
    tasks.pop()?.()
    expect([rig.timerCount, await after(251), rig.timerCount]).toEqual([1, [], 0])
  })

  test.each([
    ['before they are sent', 0],
    ['while they wait for a reply', 50],
  ])('drops its invalidations %s, and leaves no key and no timer behind', async (_, ms) => {
    const { rig, table, tracking, submit, after } = await clustered()
    submit('MGET a1 b1 m1')
    tracking.invalidate(undefined)
    if (ms > 0) await after(ms)
    tracking.end()
    await rig.respond(2)
    expect([await after(251), table.clients.size, table.keyCount, rig.timerCount]).toEqual([[], 0, 0, 0])
  })
})
