import { monitorEventLoopDelay } from 'node:perf_hooks'
import { openStore } from '@caskade/engine'
import { diskBytes, residentBytes, rounded, timed } from '../runner/index.js'
import { records } from './billion-records.js'

export type IngestRequest = { directory: string; keys: number }

export async function* phase({ directory, keys }: IngestRequest): AsyncGenerator<object> {
  await using store = await openStore(directory)
  // The new tables are opened after the last record. From then on, memory is mostly their filters and indexes.
  let anonymousBytes = 0
  const sample = (): void => {
    anonymousBytes = Math.max(anonymousBytes, residentBytes().anonymous)
  }
  const sampler = setInterval(sample, 100)
  const source = records(keys, Date.now())
  const next = (): ReturnType<typeof source.next> => {
    const result = source.next()
    if (result.done) {
      sample()
      clearInterval(sampler)
    }
    return result
  }
  const delays = monitorEventLoopDelay({ resolution: 5 })
  delays.enable()
  const { us, cpuUs } = await timed(() => store.ingest({ [Symbol.iterator]: () => ({ next }) }))
  yield {
    tookSeconds: rounded(us / 1e6),
    cpuSeconds: rounded(cpuUs / 1e6),
    anonymousBytes,
    longestTurnMs: rounded(delays.max / 1e6),
    diskBytes: diskBytes(directory),
  }
}
