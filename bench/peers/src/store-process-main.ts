import { diskBytes } from '@caskade/bench/disk-bytes'
import type { Measurement } from './measurement.js'
import { mix } from './mix-workload.js'
import { checkSample, readOne, reads } from './read-workloads.js'
import { Records } from './records.js'
import { residentBytes } from './resident-bytes.js'
import { peers } from './stores/all-peers.js'
import { overwrite, put, putBatch, putSync } from './write-workloads.js'

/**
 * The work of a child process. `fill` puts all records one by one, and kills the process. `read` opens that store again
 * and reads. `change` overwrites its records, then reads and writes. `fill-batch` puts into a new store in batches, and
 * `fill-sync` so that each put survives a power cut.
 */
export type Phase = 'fill' | 'read' | 'change' | 'fill-batch' | 'fill-sync'

export interface PhaseRequest {
  subject: string
  phase: Phase
  directory: string
  keys: number
  valueBytes: number
}

export type PhaseMessage =
  | { measurement: Measurement }
  | { unavailable: string }
  | { failed: string }
  | { finished: true }

const tell = (message: PhaseMessage) =>
  new Promise<void>((resolve, reject) =>
    process.send!(message, (error: Error | null) => (error === null ? resolve() : reject(error))),
  )

/** Opens a store. If that fails, it reports that the store is not available, and returns `undefined`. */
async function opened<T>(open: () => Promise<T>): Promise<T | undefined> {
  try {
    return await open()
  } catch (error) {
    await tell({ unavailable: (error as Error).message.split('\n', 1)[0]! })
    return undefined
  }
}

async function work({ subject, phase, directory, keys, valueBytes }: PhaseRequest): Promise<void> {
  const peer = peers[subject]!
  const records = new Records(keys, valueBytes)
  const measure = (figures: object) => tell({ measurement: { subject, ...figures } as never })
  if (phase === 'fill-sync') {
    const store = await opened(() => peer.openDurable!(directory))
    if (store === undefined) return
    await measure(await putSync(store, records))
    await store.close()
    return tell({ finished: true })
  }
  const before = residentBytes()
  const openedAt = performance.now()
  const store = await opened(() => peer.open(directory))
  if (store === undefined) return
  if (phase === 'fill') {
    await measure(await put(store, records))
    await tell({ finished: true })
    process.kill(process.pid, 'SIGKILL')
  }
  if (phase === 'fill-batch') await measure(await putBatch(store, records))
  if (phase === 'read') {
    await readOne(store, records.key(keys - 1))
    await measure({ bench: 'reopen', n: keys, maxUs: Math.round((performance.now() - openedAt) * 1000) })
    await checkSample(store, records)
    await store.compact()
    for await (const figures of reads(store, records)) await measure(figures)
    const { rss, anonymous } = residentBytes()
    const grown = { rssBytes: rss - before.rss, anonymousBytes: anonymous - before.anonymous }
    await measure({ bench: 'memory', n: keys, ...grown })
    await measure({ bench: 'disk', n: keys, diskBytes: diskBytes(directory) })
  }
  if (phase === 'change') {
    await measure(await overwrite(store, records))
    await measure(await mix(store, records))
  }
  await store.close()
  await tell({ finished: true })
}

const request = JSON.parse(process.argv[2]!) as PhaseRequest
try {
  await work(request)
} catch (error) {
  await tell({ failed: String((error as Error).stack ?? error) })
}
process.disconnect()
