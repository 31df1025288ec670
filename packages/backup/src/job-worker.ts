import { Buffer } from 'node:buffer'
import { parentPort } from 'node:worker_threads'
import { codeOf } from './errors.js'
import { type JobName, type JobResponse, jobs } from './jobs.js'

parentPort!.on('message', async ({ name, input }: { name: JobName; input: never }) => {
  try {
    const result = await jobs[name](input)
    // Transfer only large results. Small ones share the memory of `Buffer`'s pool, and must be copied.
    const transferList = result.bytes.length > Buffer.poolSize ? [result.bytes.buffer as ArrayBuffer] : []
    parentPort!.postMessage({ result } satisfies JobResponse, transferList)
  } catch (error) {
    parentPort!.postMessage({
      error: error as Error,
      isDamage: codeOf(error) === 'CASKADE_CORRUPTION',
    } satisfies JobResponse)
  }
})
