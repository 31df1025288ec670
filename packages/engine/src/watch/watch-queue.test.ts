import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { WatchBacklog, WatchQueue, watchBytesMax, watchedBytes } from './watch-queue.js'

const small = (type: string) => ({ type })
/** A change that counts as half of the limit. */
const half = (type: string) => ({ type, key: new Uint8Array(100), value: new Uint8Array(watchBytesMax / 2 - 300) })

function newQueue(signal?: AbortSignal) {
  const log: string[] = []
  const queue = new WatchQueue(signal, () => log.push('ended'))
  const changes = queue.changes((wait) => {
    log.push('waits')
    return wait
  })
  const next = () =>
    changes.next().then(
      ({ value }) => value?.type ?? 'done',
      (error) => error.message,
    )
  return { log, queue, changes, next }
}

test('a backlog refuses a change only if earlier rounds have exceeded the limit', () => {
  const backlog = new WatchBacklog()
  const added = [
    backlog.tryAdd(16 << 20, 1),
    backlog.tryAdd(1, 2),
    backlog.tryAdd(5, 2),
    backlog.tryAdd(7, 3),
    backlog.bytes - (16 << 20),
  ]
  expect(added).toEqual([true, true, true, false, 6])
  expect([small('a'), half('a')].map(watchedBytes)).toEqual([200, 8 << 20])
})

test('the reader gets the changes in order, waits only while there are none, and ends after the last', async () => {
  const { log, queue, next } = newQueue()
  const first = next()
  for (const type of 'abc') queue.push(small(type), 1)
  expect([await first, await next()]).toEqual(['a', 'b'])
  for (const type of 'de') queue.push(small(type), 2)
  expect(queue.hasEnded).toBe(false)
  queue.end()
  queue.end(new Error('too late'))
  queue.push(small('f'), 3)
  expect(queue.hasEnded).toBe(true)
  expect(await Promise.all([next(), next(), next(), next()])).toEqual(['c', 'd', 'e', 'done'])
  expect(log).toEqual(['waits', 'ended'])
})

test('an error follows the buffered changes, and wakes a reader that waits', async () => {
  const [behind, waiting] = [newQueue(), newQueue()]
  const waited = waiting.next()
  behind.queue.push(small('a'), 1)
  for (const { queue } of [behind, waiting]) queue.end(new Error('lost'))
  expect([await behind.next(), await behind.next(), await waited]).toEqual(['a', 'lost', 'lost'])
})

test('only unread changes count towards the limit', async () => {
  const { queue, next } = newQueue()
  for (const round of [1, 2, 3]) queue.push(half('dropped'), round)
  expect(queue.isFarBehind).toBe(true)
  queue.clear()
  queue.push(half('3'), 3)
  expect([queue.isFarBehind, await next()]).toEqual([false, '3'])
  for (const round of [4, 5, 6]) queue.push(half(`${round}`), round)
  expect(await next()).toBe('4')
  queue.push(small('7'), 7)
  expect(queue.hasEnded).toBe(false)
  queue.push(small('8'), 8)
  expect([await next(), await next(), await next()]).toEqual(['5', '6', '7'])
  expect(await next()).toBe(
    'changes may be missing (the reader is more than 16 MiB behind in its changes): watch again, then read the records again',
  )
})

test('a signal, `cancel` and `return` end the queue at once, and leave no listener', async () => {
  const stop = new AbortController()
  const [aborted, cancelled, returned] = [newQueue(stop.signal), newQueue(stop.signal), newQueue(stop.signal)]
  const all = [aborted, cancelled, returned]
  for (const { queue } of all) for (const type of 'abc') queue.push(small(type), 1)
  for (const { next } of all) expect(await next()).toBe('a')
  cancelled.queue.cancel()
  await returned.changes.return(undefined)
  expect([await cancelled.next(), await returned.next()]).toEqual(['done', 'done'])
  stop.abort(new Error('stopped'))
  expect(getEventListeners(stop.signal, 'abort')).toEqual([])
  expect(all.map(({ log }) => log)).toEqual([['ended'], ['ended'], ['ended']])
  expect(await aborted.next()).toBe('stopped')
})
