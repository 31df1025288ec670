import { diskBytes, residentBytes, runPhase } from '@caskade/bench'
import type { Stats } from './measured.js'
import type { Measurement } from './measurement.js'
import { mix } from './mix-workload.js'
import { checkSample, readOne, reads } from './read-workloads.js'
import { Records } from './records.js'
import { peers } from './stores/all-peers.js'
import { overwrite, put, putBatch, putSync } from './write-workloads.js'

/**
 * The work of a child process. `fill` puts all records one by one, and kills the process. `read` opens that store again
 * and reads. `change` overwrites its records, then reads and writes. `fill-batch` puts into a new store in batches, and
 * `fill-sync` so that each put survives a power cut.
 */
type Phase = 'fill' | 'read' | 'change' | 'fill-batch' | 'fill-sync'

export interface PhaseRequest {
  subject: string
  phase: Phase
  directory: string
  keys: number
  valueBytes: number
}

/** Runs `phase` in a process of its own. */
export async function measurePhase(request: PhaseRequest): Promise<Measurement[]> {
  const found = await runPhase<PhaseRequest, Stats>(import.meta.url, request)
  return found.map((stats) => ({ subject: request.subject, ...stats }))
}

export async function* phase({ subject, phase, directory, keys, valueBytes }: PhaseRequest): AsyncGenerator<Stats> {
  const peer = peers[subject]!
  const records = new Records(keys, valueBytes)
  if (phase === 'fill-sync') {
    if (peer.openDurable === undefined) throw new Error('it has no put that survives a power cut')
    const store = await peer.openDurable(directory)
    yield putSync(store, records)
    return store.close()
  }
  const before = residentBytes()
  const openedAt = performance.now()
  const store = await peer.open(directory)
  if (phase === 'fill') yield put(store, records)
  if (phase === 'fill-batch') yield putBatch(store, records)
  if (phase === 'read') {
    await readOne(store, records.key(keys - 1))
    yield { bench: 'reopen', n: keys, maxUs: Math.round((performance.now() - openedAt) * 1000) }
    await checkSample(store, records)
    await store.compact()
    yield* reads(store, records)
    const { rss, anonymous } = residentBytes()
    yield { bench: 'memory', n: keys, rssBytes: rss - before.rss, anonymousBytes: anonymous - before.anonymous }
    yield { bench: 'disk', n: keys, diskBytes: diskBytes(directory) }
  }
  if (phase === 'change') {
    yield overwrite(store, records)
    yield mix(store, records)
  }
  if (phase !== 'fill') await store.close()
}
