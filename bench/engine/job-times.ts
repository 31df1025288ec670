// Times of flushes, compactions and opens, with the engine of any checkout.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { OpenOptions, Store } from '@caskade/engine'
import { runPhase, temporaryDirectory, timed } from '../runner/index.js'
import { count, endTurn, key, put, setKey, settle } from './store-load.js'

/** By the name of a row: microseconds. */
export type Times = Record<string, number>

/** Three compactions of level 0. The first, with its four flushes, only warms up. */
export const flushes = { all: 12, warmUp: 4 }
/** The keys are chosen from so many times the writes of a flush. */
export const keysPerWrite = 8

interface Request {
  step: 'jobs' | 'fill' | 'open'
  checkout: string
  directory: string
  options: OpenOptions
  writes: number
}

const run = async (request: Request): Promise<Times> => (await runPhase<Request, Times>(import.meta.url, request))[0]!

/** After the first flush, a memtable has room for so many writes. */
const roomFor = (writes: number): OpenOptions => ({
  memtableBytes: Math.max(1 << 20, 165 * writes),
  segmentGrowth: 1024,
})

/** Processor time for a record that is written. */
export async function measureJobs(checkout: string, writes: number): Promise<Times> {
  using directory = temporaryDirectory()
  return await run({ step: 'jobs', checkout, directory: directory.path, options: roomFor(writes), writes })
}

/** Elapsed time until the first read after `kill -9`. */
export async function measureOpens(checkout: string, writes: number): Promise<Times> {
  const times: Times = {}
  for (const [name, options] of Object.entries({ reopen: {}, 'reopen-unflushed': roomFor(writes) })) {
    using directory = temporaryDirectory()
    const request = { checkout, directory: directory.path, options, writes }
    await run({ step: 'fill', ...request })
    times[name] = (await run({ step: 'open', ...request })).open!
  }
  return times
}

async function write(store: Store, writes: number, keys: number): Promise<void> {
  for (let i = 0; i < writes; i++) {
    put(store, Math.floor(Math.random() * keys))
    if (i % 1000 === 0) await endTurn(store)
  }
}

async function timeJobs(store: Store, writes: number): Promise<Times> {
  const spent = { recordsFlushed: { us: 0, records: 0 }, recordsCompacted: { us: 0, records: 0 } }
  async function add(counter: keyof typeof spent, work: () => Promise<void>, counts: boolean): Promise<void> {
    const before = count(store, counter)
    const { cpuUs } = await timed(work)
    if (!counts) return
    spent[counter].us += cpuUs
    spent[counter].records += count(store, counter) - before
  }
  while (count(store, 'flushes') < flushes.all) {
    await write(store, writes, keysPerWrite * writes)
    await settle(store)
    const isWarm = count(store, 'flushes') >= flushes.warmUp
    await add('recordsFlushed', () => store.flush(), isWarm)
    await add('recordsCompacted', () => settle(store), isWarm)
  }
  const { recordsFlushed: flushed, recordsCompacted: compacted } = spent
  return { flush: flushed.us / flushed.records, merge: compacted.us / compacted.records }
}

export async function* phase({ step, checkout, directory, options, writes }: Request): AsyncGenerator<Times> {
  const url = pathToFileURL(join(checkout, 'packages/engine/dist/index.js'))
  const { openStore }: typeof import('@caskade/engine') = await import(url.href)
  const startMs = performance.now()
  const store = await openStore(directory, options)
  if (step === 'jobs') yield timeJobs(store, writes)
  else if (step === 'fill') {
    await write(store, writes - 1, 1e9)
    put(store, 0)
    await endTurn(store)
  } else {
    setKey(0)
    if (store.borrow(key, 0, key.length) === undefined) throw new Error('the last write is missing')
    yield { open: 1000 * (performance.now() - startMs) }
  }
}
