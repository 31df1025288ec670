import { expect, onTestFinished, test } from 'vitest'
import { hybridTimeOf } from '../../bytes/hybrid-time.js'
import { cursorOf, endOfTime } from './cursor-format.js'
import { HistoryFeed } from './history-feed.js'
import { resetAt } from './history-format.js'

test('a cursor is too far ahead only by the present time, not by the last one that the feed has read', async () => {
  const hour = 3_600_000 * 4096
  const since = hybridTimeOf(Date.UTC(2030, 0))
  const id = 'ab'.repeat(16)
  let latest = since
  const feed = new HistoryFeed({
    clock: { steps: [] },
    catalog: { id, history: { keepMs: 1e9, bytesMax: 1e9, since } },
    read: async () => ({ changes: [], end: endOfTime(latest), latest, isNewest: true }),
    // Never poll again, so that readers reach their deadlines before the next read of the source.
    pause: () => new Promise(() => {}),
  })
  onTestFinished(() => feed.close())
  const readAfter = (time: number) => feed.read({ since: cursorOf(id, endOfTime(time)), waitMs: 200 })
  await readAfter(latest)
  latest += hour
  expect((await readAfter(latest)).end).toEqual(endOfTime(latest))
  await expect.poll(() => readAfter(latest + hour).catch((error) => error.code)).toBe('CASKADE_BAD_CURSOR')
})

test.each([0, -1])('a history read with the limit %d returns one change', async (limit) => {
  const since = hybridTimeOf(Date.UTC(2030, 0))
  const id = 'ab'.repeat(16)
  const latest = since + 2
  const changes = [resetAt(since + 1, 0), resetAt(latest, 0)]
  const feed = new HistoryFeed({
    clock: { steps: [] },
    catalog: { id, history: { keepMs: 1e9, bytesMax: 1e9, since } },
    read: async (after) => ({ changes: after ? changes : [], end: endOfTime(latest), latest, isNewest: true }),
    pause: () => new Promise(() => {}),
  })
  onTestFinished(() => feed.close())
  const page = await feed.read({ since: cursorOf(id, endOfTime(since)), limit })
  expect(page).toMatchObject({ changes: [{ time: since + 1 }], end: { time: since + 1 } })
})
