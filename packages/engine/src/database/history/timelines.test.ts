import { expect, onTestFinished, test } from 'vitest'
import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import { slotCount } from '../../bytes/key-slot.js'
import type { Store } from '../../interface/store.js'
import { slotMark } from '../../keys/hidden-key-format.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { realRuntime } from '../../tools/runtime.js'
import { cursorOf, endOfTime, ordersPerCommit } from './cursor-format.js'
import { followHistory } from './follow.js'
import { isEndOfTime, tagged, untagged } from './timeline-format.js'

const put = (store: Store, key: string) => store.putSync(Buffer.from(key), Buffer.from('value'))

async function start() {
  const time = { nowMs: Date.UTC(2030, 0) }
  // Use deterministic ids for the periods between restarts. Cursors hold only a short digest of the id, so random ids
  // could collide.
  let names = 0
  // The monotonic clock stands still, so that no real time enters the size of a step of the clock.
  const runtime = { ...realRuntime, nowMs: () => 0, uniqueName: () => `${++names}` }
  const open = async (disk: PowerCutStorage, options = {}) => {
    const store = await openInline(disk, { clock: () => time.nowMs, runtime, ...options })
    onTestFinished(() => store.close())
    return store
  }
  const storage = new PowerCutStorage({ mapped: true })
  const store = await open(storage)
  await store.catalog!.history.set({})
  return { time, open, storage, store, first: (await read(store, undefined)).end }
}

/** Reads the history to its end. `events` holds each change's key, or "reset" for a reset. */
async function read(store: Store, since: string | undefined) {
  const [events, cursors]: [string[], string[]] = [[], []]
  for (;;) {
    const page = await store.catalog!.history.read({ since })
    events.push(...page.changes.map(({ type, key }) => (type === 'reset' ? type : Buffer.from(key).toString())))
    cursors.push(...page.changes.map((change) => cursorOf(page.id, change)))
    since = cursorOf(page.id, page.end)
    if (page.isNewest) return { events, cursors, end: since }
  }
}

const putMany = (store: Store, name: string) =>
  store.atomic(() => {
    for (let i = 0; i < 40; i++) put(store, `${name}${i}`)
  })

test('tags have their documented values, which no write has', () => {
  const from = hybridTimeOf(Date.UTC(2030, 0))
  const history = { timelines: [{ id: '000000000005', from, began: from + 10 }] }
  const positions = [
    endOfTime(from),
    endOfTime(from + 1),
    endOfTime(from + 10),
    { time: from + 11, order: ordersPerCommit + 2 },
  ]
  const orders = positions.map((position) => tagged(history, position).order)
  expect(orders.map((order) => [Math.floor(order / ordersPerCommit), order % ordersPerCommit])).toEqual([
    [0xffff, ordersPerCommit - 1],
    [0xb205, ordersPerCommit - 1],
    [0xc005, ordersPerCommit - 1],
    [1, 2 ** 20 + 7],
  ])
  expect(positions.map((position) => untagged(history, tagged(history, position))?.position)).toEqual(positions)
  const mark = Math.max(...Array.from({ length: slotCount }, (_, slot) => slotMark(slot)))
  expect(isEndOfTime({ time: from, order: (mark + 1) * ordersPerCommit - 1 })).toBe(false)
})

test.each([
  ['later', 60_000],
  ['at the same time', 0],
  ['with a clock that is behind', -3_600_000],
])('a copy that is opened %s keeps the cursors up to it, and answers later ones with a reset', async (_, shiftMs) => {
  const { time, open, storage, store, first } = await start()
  putMany(store, 'shared')
  const shared = await read(store, first)
  await store.close()
  const copy = storage.processCrashClone()
  time.nowMs += 1000
  const original = await open(storage)
  putMany(original, 'lost')
  const lost = await read(original, shared.end)
  time.nowMs += shiftMs
  const other = await open(copy)
  putMany(other, 'new')

  const all = await read(other, first)
  expect(all.cursors.slice(0, 40)).toEqual(shared.cursors)
  for (const [i, cursor] of all.cursors.entries())
    expect((await read(other, cursor)).events).toEqual(all.events.slice(i + 1))
  for (const cursor of [...lost.cursors, lost.end])
    expect((await read(other, cursor)).events.lastIndexOf('reset'), cursor).toBe(0)
  expect((await read(original, all.cursors.at(-1))).events[0]).toBe('reset')
})

test('a cursor without a timeline gets a reset only if the store was not running at its time', async () => {
  const { time, open, storage, store } = await start()
  const cursorNow = () => cursorOf(store.catalog!.value!.id, endOfTime(hybridTimeOf(time.nowMs) - 1))
  const before = cursorNow()
  await store.close()
  time.nowMs += 1000
  const between = cursorNow()
  time.nowMs += 1000
  const again = await open(storage)
  put(again, 'a')
  const events = async (cursor: string) => (await read(again, cursor)).events
  expect(await Promise.all([before, between, cursorNow()].map(events))).toEqual([['a'], ['reset', 'a'], ['a']])
})

test('a copy of a running store is noticed although the machine has not gone down', async () => {
  const { open, storage, store, first } = await start()
  const copy = storage.processCrashClone()
  put(store, 'lost')
  const { end } = await read(store, first)
  const back = await open(Object.assign(copy, { witnesses: storage.witnesses }))
  expect((await read(back, end)).events).toEqual(['reset'])
})

test('a snapshot that spans a going back has a reset', async () => {
  const { time, open, storage, store } = await start()
  await store.close()
  const copy = storage.processCrashClone()
  time.nowMs += 1000
  let present = await open(storage)
  async function* records() {
    yield []
    time.nowMs += 1000
    present = await open(copy)
  }
  const types: string[] = []
  const history = { read: (request: object) => present.catalog!.history.read(request) }
  for await (const events of followHistory(history, { since: 'snapshot', records }))
    if (types.push(...events.map(({ type }) => type)) && types.includes('progress')) break
  expect(types).toEqual(['reset', 'progress'])
})

test('after a kill, and in a new cluster, times go on at the clock', async () => {
  const { time, open, storage, store, first } = await start()
  put(store, 'a')
  time.nowMs += 100
  const { end } = await read(store, first)
  const left = storage.processCrashClone()
  const readOnly = await open(left, { readOnly: true })
  const seen = await read(readOnly, end)
  await readOnly.close()
  const again = await open(left)
  expect(wallMsOf(put(again, 'b'))).toBe(time.nowMs)
  expect((await read(again, seen.end)).events).toEqual(['b'])
  expect(wallMsOf(again.catalog!.handOver())).toBe(time.nowMs)
})

test('many opens without a reader share a timeline, and keep the cursors of read-only opens', async () => {
  const { time, open, storage, store, first } = await start()
  await store.close()
  for (let run = 0; run < 105; run++) {
    time.nowMs += 1000
    await using writer = await open(storage)
    put(writer, `${run}`)
  }
  const readOnly = await open(storage, { readOnly: true })
  const { cursors } = await read(readOnly, first)
  await readOnly.close()
  const reader = await open(storage)
  expect((await read(reader, cursors[102])).events).toEqual(['103', '104'])
  expect(reader.catalog!.value!.history!.timelines).toHaveLength(101)
})

test.each([false, true])(
  'a clock that was ahead is noted from the last time that was right; restart: %s',
  async (restarts) => {
    const { time, open, storage, store } = await start()
    put(store, 'right')
    time.nowMs += 1000
    await read(store, undefined)
    // The test moves the clock forward and then back, so `history.ahead` must record a period in which timestamps were
    // ahead of the clock. That period starts at the forward jump. A restart forgets the jump, so the period then starts
    // at the last commit before the jump.
    const before = hybridTimeOf(time.nowMs - (restarts ? 1000 : 0))
    time.nowMs += 3_600_000
    const ahead = put(store, 'ahead')
    if (restarts) await store.close()
    time.nowMs -= 3_590_000
    const present = restarts ? await open(storage) : store
    await read(present, undefined)
    expect(present.catalog!.value!.history!.ahead).toEqual([{ from: before, to: ahead + 4095 }])
  },
)

test('after a power cut the times are ahead, but the moments before it stay sure', async () => {
  const { time, open, storage, store, first } = await start()
  put(store, 'a')
  time.nowMs += 60_000
  await read(store, first)
  const again = await open(storage.crashClone(0, 1))
  expect(again.catalog!.value!.history!.ahead).toMatchObject([{ from: hybridTimeOf(time.nowMs) }])
})

test('the cursor of a read-only open names its timeline, although no writer has read the history', async () => {
  const { time, open, storage, store, first } = await start()
  await store.close()
  const write = async (disk: PowerCutStorage, key: string) => {
    time.nowMs += 1000
    await using writer = await open(disk)
    put(writer, key)
  }
  await write(storage, 'shared')
  const copy = storage.processCrashClone()
  await write(storage, 'lost')
  const { end } = await read(await open(storage, { readOnly: true }), first)
  await write(copy, 'new')
  expect((await read(await open(copy, { readOnly: true }), end)).events).toEqual(['reset', 'new'])
})
