import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { MemoryStore } from '../index.js'
import type { Change, Store } from '../interface/store.js'
import { InlineStoreDisk } from '../testing/inline-store.js'
import { ChangeFeed } from './change-feed.js'
import { futureChanges } from './change-subscription.js'

function subscribe(store: Store, onKey = (_: string) => {}) {
  const log: string[] = []
  const subscription = futureChanges(store).subscribe({
    onChange(change, round) {
      const key = change.type === 'deleteRange' ? '' : Buffer.from(change.key).toString()
      log.push(`${key} ${round}`)
      onKey(key)
    },
    onEnd: (error) => log.push((error as { code: string }).code),
  })
  return { log, subscription }
}

const put = (store: Store, key: string, bytes = 1) => store.putSync(Buffer.from(key), Buffer.alloc(bytes, key))

test('a subscription gets the changes of a turn in one round, and the last ones before the store closes', async () => {
  const store = await new InlineStoreDisk({ mapped: true }).open()
  put(store, 'before')
  const { log, subscription } = subscribe(store)
  const stopping = subscribe(store, () => stopping.subscription.stop())
  const unused = futureChanges(store)
  for (const key of 'ab') put(store, key)
  expect(log).toEqual([])
  await setImmediate()
  put(store, 'c')
  await setImmediate()
  expect(log).toEqual(['a 1', 'b 1', 'c 2'])
  put(store, 'd')
  await store.close()
  subscription.end({ code: 'again' })
  expect(log.slice(3)).toEqual([expect.stringMatching(/^d \d$/), 'CASKADE_CLOSED'])
  expect(stopping.log).toEqual(['a 1'])
  expect(() => unused.subscribe({ onChange() {}, onEnd() {} })).toThrow('this store is closed')
})

test.each(['lsm', 'memory'])('%s: a store that drops its changes within a turn delivers them first', async (kind) => {
  const disk = new InlineStoreDisk({ mapped: true })
  const store = kind === 'lsm' ? await disk.open() : new MemoryStore({ changesBytes: 4000 })
  const { log } = subscribe(store)
  const keys = Array.from({ length: 300 }, (_, i) => `key:${i}`)
  for (const key of keys.slice(0, 200)) put(store, key, 1000)
  expect(log.length).toBeGreaterThan(100)
  for (let at = 200; at < keys.length; at += 50)
    store.atomic(() => {
      for (const key of keys.slice(at, at + 50)) put(store, key, 1000)
    })
  await store.close()
  expect(log.map((line) => line.split(' ')[0])).toEqual([...keys, 'CASKADE_CLOSED'])
  disk.expectNothingOpen()
})

test('a failed read ends only its subscription, which then no longer holds changes back', () => {
  const [failure, log] = [new Error('damaged'), [] as unknown[]]
  const source = {
    sequence: 3,
    watch() {},
    *read(since: number): Generator<Change> {
      if (since === 1) throw failure
      yield { sequence: 3 } as Change
    },
  }
  const feed = new ChangeFeed(source)
  for (const since of [1, 2])
    feed.changes(since, {}).subscribe({ onChange: ({ sequence }) => log.push(sequence), onEnd: (e) => log.push(e) })
  expect(feed.deliveredSequence).toBe(1)
  feed.drain()
  expect([log, feed.deliveredSequence]).toEqual([[failure, 3], 3])
})
