import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Database, StreamChange, StreamOptions } from '../database.js'
import { type SuiteKind, testUnlessRefused, withoutDifferences } from './suite-kind.js'

/**
 * Collects events up to and including the first that matches `isEnd`. Other `progress` events are dropped, and so are
 * the events that repeat the state of a multi-master key, which is at first deleted.
 */
async function eventsUntil(
  db: Database,
  options: StreamOptions,
  isEnd: (event: StreamChange) => boolean,
): Promise<StreamChange[]> {
  const events: StreamChange[] = []
  const states = new Map<string, number>()
  for await (const event of db.watch(options)) {
    if ('context' in event) {
      const state = event.type === 'put' ? event.version : 0
      if (state === (states.get(event.key) ?? 0)) continue
      states.set(event.key, state)
    }
    const ends = isEnd(event)
    if (ends || event.type !== 'progress') events.push(event)
    if (ends) break
  }
  return events
}

const isOf = (key: string) => (event: StreamChange) => 'key' in event && event.key === key

/**
 * Waits for the clock to advance: in a cluster, commits on different keys within one millisecond have no fixed order.
 */
async function nextMillisecond(): Promise<void> {
  for (const nowMs = Date.now(); Date.now() <= nowMs + 1;) await new Promise((resolve) => setTimeout(resolve, 1))
}

const brief = (event: StreamChange) => `${event.type} ${'key' in event ? event.key : ''}${event.last ? '.' : ','}`

function apply(copy: Map<string, unknown>, event: StreamChange): void {
  if (event.type === 'put') copy.set(event.key, event.value)
  else if (event.type === 'del') copy.delete(event.key)
  else if (event.type === 'clear')
    for (const key of copy.keys()) {
      const bytes = Buffer.from(key)
      if (bytes.compare(event.gte) >= 0 && (!event.lt || bytes.compare(event.lt) < 0)) copy.delete(key)
    }
}

/** The conformance suite for the history and change streams of every `Database`, embedded or remote. */
export function historySuite(name: string, open: () => Promise<Database>, kind: SuiteKind = withoutDifferences): void {
  const transactionTest = testUnlessRefused(kind, 'transactions')
  const mergesWrites = kind.differs('streamedStates')

  describe(`history suite: ${name}`, () => {
    let db: Database
    let since: string
    /** Waits until the history has all writes so far, as a snapshot does. Returns the cursor after them. */
    const published = async () => (await eventsUntil(db, { since: 'snapshot' }, ({ last }) => last)).at(-1)!.cursor
    /** Keeps the next write of a key from merging with the previous one. */
    const separate = async () => mergesWrites && published()
    beforeAll(async () => {
      db = await open()
    })
    beforeEach(async () => {
      await db.history({ keepMs: 3_600_000 })
      await db.clear()
      if (mergesWrites) {
        since = await published()
        return
      }
      const { oldest } = (await db.history()) as { oldest: string }
      await nextMillisecond()
      const version = await db.put('mark', 0)
      await db.del('mark')
      let isMarked = false
      const events = await eventsUntil(db, { since: since ?? oldest }, (event) => {
        isMarked ||= 'version' in event && event.version === version
        return isMarked && event.type === 'del'
      })
      since = events.at(-1)!.cursor
      await nextMillisecond()
    })
    afterAll(async () => {
      await db.history(false)
      await db.close()
    })

    test('tells each write with its value, version and expiry', async () => {
      const version = await db.put('a', { n: 1 }, { ttl: 60_000 })
      const { expiresAt } = (await db.getEntry('a'))!
      await separate()
      await db.put('a', Buffer.of(1, 2))
      await separate()
      await db.del('a')
      const events = await eventsUntil(db, { since }, ({ type }) => type === 'del')
      const cursor = expect.stringMatching(/^\d+-\d+$/)
      const end = mergesWrites ? { context: expect.any(String), last: expect.any(Boolean) } : { last: true }
      expect(events).toEqual([
        { type: 'put', key: 'a', value: { n: 1 }, version, expiresAt, cursor, ...end },
        expect.objectContaining({ value: Buffer.of(1, 2), expiresAt: undefined }),
        { type: 'del', key: 'a', version: expect.any(Number), cursor, ...end },
      ])
      const versions = events.map((event) => (event as { version: number }).version)
      if (!kind.differs('versions')) expect(versions).toEqual([...new Set(versions)].sort((a, b) => a - b))
    })

    transactionTest('goes on after any cursor, also inside a commit', async () => {
      for (let i = 0; i < 3; i++)
        await db.batch(['x', 'y', 'z'].map((key) => ({ type: 'put', key: `{k}${key}${i}`, value: i })))
      const all = await eventsUntil(db, { since }, isOf('{k}z2'))
      expect(all.map(({ last }) => last)).toEqual([false, false, true, false, false, true, false, false, true])
      for (const [i, { cursor }] of all.slice(0, -1).entries())
        expect(await eventsUntil(db, { since: cursor }, isOf('{k}z2'))).toEqual(all.slice(i + 1))
    })

    test('goes on after the cursor of a single write', async () => {
      for (const key of ['a', 'b', 'c']) await db.put(key, 1).then(separate).then(nextMillisecond)
      const all = await eventsUntil(db, { since }, isOf('c'))
      expect(all).toMatchObject([{ key: 'a' }, { key: 'b' }, { key: 'c' }])
      expect((await eventsUntil(db, { since: all[0]!.cursor }, isOf('c'))).slice(-2)).toEqual(all.slice(1))
    })

    transactionTest(
      'a transaction is one commit with one version, and last ends what the prefix has of it',
      async () => {
        await db.transaction((tx) => {
          for (const key of ['a:1', 'b:1', 'a:2', 'b:2']) tx.put(key, key)
        })
        const all = await eventsUntil(db, { since }, ({ last, type }) => last && type !== 'progress')
        expect(all).toHaveLength(4)
        const entries = await db.scan().toArray()
        expect(new Set([...all, ...entries].map((each) => (each as { version: number }).version)).size).toBe(1)
        for (const prefix of ['a:', 'b:']) {
          const some = await eventsUntil(db, { since, prefix }, ({ last, type }) => last && type !== 'progress')
          expect(some.map(({ cursor }) => cursor)).toEqual(
            all.filter((event) => 'key' in event && event.key.startsWith(prefix)).map(({ cursor }) => cursor),
          )
        }
      },
    )

    transactionTest('a long commit comes whole, and last is right for a prefix that ends early in it', async () => {
      const value = 'v'.repeat(100_000)
      const keys = ['{c}first', ...Array.from({ length: 12 }, (_, i) => `{c}more${i}`)]
      await db.batch(keys.map((key) => ({ type: 'put', key, value })))
      const all = await eventsUntil(db, { since }, isOf('{c}more11'))
      expect(all.map(brief)).toEqual(keys.map((key, i) => `put ${key}${i === 12 ? '.' : ','}`))
      expect(await eventsUntil(db, { since: all[6]!.cursor }, isOf('{c}more11'))).toEqual(all.slice(7))
      expect((await eventsUntil(db, { since, prefix: '{c}f' }, isOf('{c}first'))).map(brief)).toEqual(['put {c}first.'])
    })

    test('a reader that waits gets later writes, and a signal ends it', async () => {
      const stop = new AbortController()
      const seen: string[] = []
      const reading = (async () => {
        await eventsUntil(db, { since, signal: stop.signal }, (event) => 'key' in event && seen.push(event.key) < 0)
      })()
      for (const key of ['a', 'b']) {
        await db.put(key, 1)
        await expect.poll(() => seen.at(-1), { timeout: 20_000 }).toBe(key)
      }
      stop.abort(new Error('enough'))
      await expect(reading).rejects.toThrow('enough')
      expect(seen).toEqual(['a', 'b'])
    })

    test('a date leaves out what was written before it', async () => {
      await db.put('early', 1)
      await separate()
      await new Promise((resolve) => setTimeout(resolve, 20))
      const date = new Date()
      await db.put('late', 1)
      expect((await eventsUntil(db, { since: date }, isOf('late'))).map(brief)).toEqual(['put late.'])
    })

    transactionTest(
      'applying a snapshot and what follows gives the records, and only whole transactions end with last',
      async () => {
        const accounts = Array.from({ length: 8 }, (_, i) => `account:${i}`)
        await db.batch(accounts.map((key) => ({ type: 'put', key, value: 100 })))
        await db.put('other', 1)
        const writing = (async () => {
          for (let i = 0; i < 40; i++)
            await db.transaction(async (tx) => {
              const [from, to] = [accounts[i % 8]!, accounts[(i * 3 + 1) % 8]!]
              tx.put(from, ((await tx.get(from)) as number) - i)
              tx.put(to, ((await tx.get(to)) as number) + i)
            })
          await nextMillisecond()
          await db.put('account:end', 0)
        })()
        const copy = new Map<string, unknown>()
        const events = await eventsUntil(db, { since: 'snapshot', prefix: 'account:' }, (event) => {
          apply(copy, event)
          if (event.last) expect([...copy.values()].reduce((a, b) => (a as number) + (b as number))).toBe(800)
          return event.last && copy.has('account:end')
        })
        await writing
        expect(events[0]).toMatchObject({ type: 'put', cursor: 'snapshot', last: false })
        expect(copy).toEqual(new Map(await db.entries({ prefix: 'account:' }).toArray()))
      },
    )

    test('clear is a change, keeps the history, and no listing shows that', async () => {
      for (const key of ['a', 'b', 'c']) await db.put(key, key)
      await separate()
      await db.clear({ gte: 'b' })
      expect(await db.keys().toArray()).toEqual(['a'])
      await db.clear()
      await separate()
      await nextMillisecond()
      await db.put('end', 1)
      expect(await db.keys({ reverse: true, limit: 9 }).toArray()).toEqual(['end'])
      const events = await eventsUntil(db, { since }, isOf('end'))
      expect(events.filter(({ type }) => type === 'put')).toHaveLength(4)
      const copy = new Map<string, unknown>()
      for (const event of events) apply(copy, event)
      expect([...copy.keys()]).toEqual(['end'])
    })

    testUnlessRefused(kind, 'liveWatch')(
      'watch without since shows only the writes of users, with rising versions',
      async () => {
        const changes = db.watch()[Symbol.asyncIterator]()
        await db.put('a', 1)
        await db.del('a')
        await db.put('a', 2)
        const seen = [await changes.next(), await changes.next(), await changes.next()].map(({ value }) => value)
        await changes.return?.()
        expect(seen.map(({ type, key }) => `${type} ${key}`)).toEqual(['put a', 'del a', 'put a'])
        expect(seen[0].version < seen[1].version && seen[1].version < seen[2].version).toBe(true)
      },
    )

    test('a wrong cursor is an error that says what to do', async () => {
      const first = (since: string | Date) => eventsUntil(db, { since }, () => true)
      for (const cursor of ['', 'yesterday', '12-34-56', '-1'])
        await expect(first(cursor)).rejects.toMatchObject({
          code: 'CASKADE_BAD_CURSOR',
          message: expect.stringMatching(/is not a cursor: pass/),
        })
      const foreign = since.slice(0, -3) + (since.endsWith('500') ? '501' : '500')
      for (const cursor of [foreign, since.replace(/^\d+/, String(Date.now() + 1e9))])
        await expect(first(cursor)).rejects.toMatchObject({
          code: 'CASKADE_BAD_CURSOR',
          message: expect.stringMatching(/another database/),
        })
      const { oldest } = (await db.history()) as { oldest: string }
      await expect(first(new Date(0))).rejects.toMatchObject({
        code: 'CASKADE_TOO_OLD',
        oldest,
        message: expect.stringMatching(/snapshot/),
      })
      for (const wrong of [undefined, 5, new Date(Number.NaN)])
        expect(() => db.watch({ since: wrong as never })).toThrow(TypeError)
    })

    test('settings are checked, and those that are not given stay', async () => {
      await expect(db.history({ keepMs: 5 })).rejects.toThrow(RangeError)
      await expect(db.history({ keep: 5 } as never)).rejects.toThrow('no option "keep". Did you mean "keepMs"?')
      expect(await db.history({ bytesMax: 2 ** 31 })).toMatchObject({
        isOn: true,
        keepMs: 3_600_000,
        bytesMax: 2 ** 31,
      })
    })

    test('after it was off, cursors from before are too old, and versions still rise', async () => {
      const before = await db.put('a', 1)
      expect(await db.history(false)).toEqual({ isOn: false })
      await expect(eventsUntil(db, { since }, () => true)).rejects.toMatchObject({ code: 'CASKADE_HISTORY_OFF' })
      expect(await db.put('a', 2)).toBeGreaterThan(kind.differs('versions') ? 0 : before)
      const { oldest } = (await db.history(true)) as { oldest: string }
      await expect(eventsUntil(db, { since }, () => true)).rejects.toMatchObject({ code: 'CASKADE_TOO_OLD' })
      await db.put('b', 1)
      since = oldest
      expect((await eventsUntil(db, { since }, isOf('b'))).map(brief)).toEqual(['put b.'])
    })

    // It comes last, because any stream without a prefix would meet this key.
    test('a key that is not UTF-8 ends the stream with the cursor that skips it', async () => {
      await db.put(Buffer.of(0xff), 1)
      const error = await eventsUntil(db, { since }, () => false).catch((error) => error)
      expect(error).toBeInstanceOf(TypeError)
      expect(error.message).toMatch(`keyEncoding: 'bytes'. To skip this change, resume from the cursor ${error.cursor}`)
      await db.put('next', 1)
      expect(await eventsUntil(db, { since: error.cursor }, isOf('next'))).toMatchObject([{ key: 'next' }])
      await db.clear()
    })
  })
}
