import { beforeEach, describe, expect, test } from 'vitest'
import { newSkipBudget, type RecordBatch, type ReplicaStore, replicaKeyBytesMax } from '../store/replica-store.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString()

/** Opens stores for the suite. `durable` waits until everything for which `sync` was called is durable. */
export interface ReplicaStoreFixture {
  open(): ReplicaStore
  durable(): Promise<void>
}

export function replicaStoreSuite(name: string, makeFixture: () => Promise<ReplicaStoreFixture>): void {
  describe(`replica store suite: ${name}`, () => {
    let fixture: ReplicaStoreFixture
    let store: ReplicaStore
    const get = (partition: number, key: string) => text(store.get(partition, bytes(key)))
    const put = (partition: number, key: string, record: string) => store.put(partition, bytes(key), bytes(record))
    const scanned = (partition: number, after?: string, limit = 100) =>
      store
        .scan(partition, after === undefined ? undefined : bytes(after), limit)
        .map(({ key, record }) => `${text(key)}=${text(record)}`)

    beforeEach(async () => {
      fixture = await makeFixture()
      store = fixture.open()
    })

    test('a record can be read until it is overwritten or removed', () => {
      expect(get(3, 'a')).toBeUndefined()
      put(3, 'a', '1')
      put(3, 'a', '2')
      expect(get(3, 'a')).toBe('2')
      store.remove(3, bytes('a'))
      expect(get(3, 'a')).toBeUndefined()
    })

    function batchOf(puts: readonly (readonly [partition: number, key: string, record: string])[]): RecordBatch {
      let end = 0
      const keyEnds = Int32Array.from(puts, ([, key]) => (end += 1 + key.length))
      return {
        source: bytes(puts.map(([, key]) => `|${key}`).join('')),
        count: puts.length,
        partitions: Int32Array.from(puts, ([partition]) => partition),
        keyStarts: keyEnds.map((keyEnd, i) => keyEnd - puts[i]![1].length),
        keyEnds,
        records: puts.map(([, , record]) => bytes(record)),
      }
    }

    test('putAll stores many records in order, also with long keys and records, and raises the ticket', () => {
      const longest = 'k'.repeat(replicaKeyBytesMax)
      const puts: [number, string, string][] = Array.from({ length: 100 }, (_, i) => [
        300 + (i % 2),
        `${i % 7}`,
        `${i}`,
      ])
      puts.splice(40, 0, [1, longest, 'a'], [2, longest.slice(3), 'b'], [2, '', ''], [1, 'c', 'large'.repeat(1 << 19)])
      const { ticket } = store
      store.putAll(batchOf(puts))
      expect(store.ticket).toBeGreaterThan(ticket)
      for (const [partition, key] of puts)
        expect(get(partition, key) === puts.findLast((put) => put[0] === partition && put[1] === key)![2]).toBe(true)
    })

    test('the same key in two partitions has two records', () => {
      put(3, 'a', '3')
      put(4, 'a', '4')
      store.remove(4, bytes('a'))
      expect([get(3, 'a'), get(4, 'a')]).toEqual(['3', undefined])
    })

    test('empty keys, empty records and any bytes in keys are allowed', () => {
      const odd = new Uint8Array([0, 0xff, 0x7f, 0x80])
      store.put(0, odd, new Uint8Array())
      store.put(0, new Uint8Array(), bytes('empty key'))
      expect(store.get(0, odd)).toHaveLength(0)
      expect(get(0, '')).toBe('empty key')
      const keys = store.scan(0, undefined, 10).map(({ key }) => [...key])
      expect(keys.toSorted((a, b) => a.length - b.length)).toEqual([[], [0, 0xff, 0x7f, 0x80]])
    })

    test('arguments and results are copied', () => {
      const key = bytes('key')
      const record = Buffer.from('record')
      store.put(1, key, record)
      key.fill(0)
      record.fill(0)
      store.get(1, bytes('key'))!.fill(0)
      store.scan(1, undefined, 1)[0]!.record.fill(0)
      expect(scanned(1)).toEqual(['key=record'])
    })

    test('scans return the records of one partition page by page, in bytewise order', () => {
      const keys = ['', 'B', 'a', 'aa', 'a\xff', '{a}', 'a}', ...Array.from({ length: 100 }, (_, i) => `key${i}`)]
      for (const key of keys.toSorted()) put(256, key, key)
      for (const neighbour of [255, 257]) for (const key of keys) put(neighbour, key, '')
      const all = store.scan(256, undefined, 1000).map(({ key }) => Buffer.from(key).toString())
      expect(all).toEqual(keys.toSorted())
      for (const limit of [1, 3, 50, 107, 108]) {
        const paged: string[] = []
        for (let after: Uint8Array | undefined; ;) {
          const page = store.scan(256, after, limit)
          expect(page.length).toBeLessThanOrEqual(limit)
          paged.push(...page.map(({ key }) => text(key)!))
          if (page.length < limit) break
          after = page.at(-1)!.key
        }
        expect(paged, `pages of ${limit}`).toEqual(all)
      }
      // Continue after keys that were removed, or never existed.
      for (const key of all.filter((_, i) => i % 3 === 0)) store.remove(256, bytes(key))
      for (const after of [...all, 'never', 'ab', '\xff']) {
        const rest = all.filter((key, i) => i % 3 !== 0 && key > after)
        expect(scanned(256, after).map((each) => each.split('=')[0])).toEqual(rest)
      }
    })

    test('a scan sees all earlier writes and removals', () => {
      put(1, 'a', '1')
      expect(scanned(1)).toEqual(['a=1'])
      put(1, 'b', '1')
      put(1, 'a', '2')
      expect(scanned(1).toSorted()).toEqual(['a=2', 'b=1'])
      store.remove(1, bytes('a'))
      expect(scanned(1)).toEqual(['b=1'])
    })

    test('dropping a partition removes all of its records and no others', () => {
      for (const partition of [0, 1, 2, 255, 256, 16_383])
        for (const key of ['', 'k', '\xff\xff']) put(partition, key, '')
      store.dropPartition(1)
      store.dropPartition(255)
      store.dropPartition(16_383)
      store.dropPartition(77)
      expect([0, 1, 2, 255, 256, 16_383].map((partition) => scanned(partition).length)).toEqual([3, 0, 3, 0, 3, 0])
      put(1, 'again', '1')
      expect(scanned(1)).toEqual(['again=1'])
    })

    test('a batch that throws has no effect', () => {
      put(1, 'a', '1')
      const replace = (): void => {
        store.removeBlindly(1, bytes('a'))
        store.removeBlindly(1, bytes('absent'))
        put(2, 'b', '2')
      }
      expect(() => store.atomic(() => replace() ?? expect.fail('stop'))).toThrow('stop')
      expect([scanned(1), scanned(2)]).toEqual([['a=1'], []])
      store.atomic(replace)
      expect([scanned(1), scanned(2)]).toEqual([[], ['b=2']])
    })

    test('a range is visited in either direction, until the visitor stops', () => {
      for (const partition of [6, 7, 8]) for (const key of 'abcde') put(partition, key, '')
      const visited = (reverse: boolean, limit: number): (string | undefined)[] => {
        const keys: (string | undefined)[] = []
        const range = { gte: bytes('b'), lt: bytes('e'), reverse }
        const last = store.visitRange(7, range, (key) => keys.push(text(key)) < limit, newSkipBudget())
        return [keys.join(''), text(last)]
      }
      expect([visited(false, 9), visited(true, 9), visited(false, 2), visited(true, 1)]).toEqual([
        ['bcd', undefined],
        ['dcb', undefined],
        ['bc', 'c'],
        ['d', 'd'],
      ])
    })

    test('a prefix limits a scan and a drop', () => {
      for (const key of ['a', 'b1', 'b2', 'c']) put(7, key, '')
      const keysAfter = (after: string) => store.scan(7, bytes(after), 9, bytes('b')).map(({ key }) => text(key))
      expect(['', 'b1', 'c'].map(keysAfter)).toEqual([['b1', 'b2'], ['b2'], []])
      store.dropPartition(7, bytes('b'))
      expect(scanned(7)).toEqual(['a=', 'c='])
    })

    test('a visit returns the key at which it has stopped', () => {
      for (const key of ['a', 'b1', 'b2', 'b3', 'c']) put(7, key, key.toUpperCase())
      const seen: string[] = []
      const visitor = (key: Uint8Array, record: Uint8Array) => seen.push(`${text(key)}=${text(record)}`) !== 2
      const visit = (after: Uint8Array | undefined) => store.visit(7, after, bytes('b'), visitor, newSkipBudget())
      const stop = visit(undefined)!
      expect([text(stop), visit(stop), seen]).toEqual(['b2', undefined, ['b1=B1', 'b2=B2', 'b3=B3']])
    })

    test('without damage nothing is discarded', () => {
      put(7, 'a', '1')
      expect([store.discardDamaged(7, undefined, 9), scanned(7)]).toEqual([{ ranges: 0, last: undefined }, ['a=1']])
    })

    test('metadata is separate from all partitions', () => {
      store.putMeta('identity', bytes('me'))
      store.putMeta('hint/2', bytes('2'))
      store.putMeta('hint/10', bytes('10'))
      store.putMeta('hintless', bytes('x'))
      put(0, 'hint/1', 'a record')
      const hints = (after: string | undefined, limit: number) =>
        store.scanMeta('hint/', after, limit).map((entry) => `${entry.name}=${text(entry.bytes)}`)
      expect(hints(undefined, 10)).toEqual(['hint/10=10', 'hint/2=2'])
      expect(hints(undefined, 1)).toEqual(['hint/10=10'])
      expect(hints('hint/10', 10)).toEqual(['hint/2=2'])
      expect(hints('hint/2', 10)).toEqual([])
      expect(hints('a', 10), 'after a name before the prefix').toEqual(['hint/10=10', 'hint/2=2'])
      store.removeMeta('hint/10')
      expect([store.getMeta('hint/10'), text(store.getMeta('identity'))]).toEqual([undefined, 'me'])
      expect(scanned(0)).toEqual(['hint/1=a record'])
    })

    test('each write takes a ticket and becomes durable by sync()', async () => {
      expect(store.durableTicket).toBeLessThanOrEqual(store.ticket)
      let before = store.ticket
      const rises = (write: () => void) => {
        write()
        expect(store.ticket).toBeGreaterThan(before)
        before = store.ticket
      }
      rises(() => put(1, 'a', '1'))
      rises(() => store.putMeta('name', bytes('1')))
      rises(() => store.remove(1, bytes('a')))
      rises(() => store.removeMeta('name'))
      rises(() => store.dropPartition(1))
      store.sync()
      await fixture.durable()
      expect(store.durableTicket).toBe(store.ticket)
    })

    test('removing an absent record takes no ticket', () => {
      const before = store.ticket
      store.remove(1, bytes('a'))
      store.removeMeta('name')
      expect(store.ticket).toBe(before)
    })
  })
}
