import { CaskadeError } from '@caskade/engine'
import { hasCode, unavailable } from './errors.js'
import type { Reply } from './resp.js'

/** Polls share a few connections. With many more, they would wait until their leases have expired. */
const clearsMax = 8
/** Maximum number of jobs for one clear. Another one begins when its node has failed, or its lease has expired. */
const jobsMax = 20

/** Sends CASKADE.CLEAR with this handle, to the same node if possible. */
type Poll = (handle: string) => Promise<Reply>

/** Clears that run at the leaders of a cluster: docs/cluster/range-jobs.md#the-clients-clear. */
export class ClusterClears {
  #running = 0
  readonly #waiting: (() => void)[] = []

  /** Resolves to the last reply. `undefined`: the node is of version 0.2, or the user lacks the right. */
  async run(poll: Poll): Promise<Reply | undefined> {
    if (this.#running < clearsMax) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      const first = await poll('').catch((error: unknown) => {
        if (!hasCode(error, 'CASKADE_BAD_REQUEST') && !hasCode(error, 'CASKADE_FORBIDDEN')) throw error
        return undefined
      })
      return first === undefined ? undefined : await pollToEnd(poll, first).catch(asUncertain)
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#running--
      else next()
    }
  }
}

async function pollToEnd(poll: Poll, first: Reply): Promise<Reply> {
  const jobs = new Set<string>()
  let reply = first
  while (typeof reply !== 'number') {
    const handle = String(reply)
    if (jobs.add(handle.split(' ')[0]!).size > jobsMax) throw unavailable(`it was interrupted ${jobsMax} times`)
    reply = await poll(handle)
  }
  return reply
}

/** After a timeout, an abort or `close`, the leaders go on until their leases expire. */
function asUncertain(cause: unknown): never {
  if (cause instanceof CaskadeError && !['CASKADE_UNAVAILABLE', 'CASKADE_CLOSED'].includes(cause.code)) throw cause
  const message = `keys of the range may have been deleted, or may still be within 5 seconds: ${(cause as Error)?.message ?? cause}`
  throw new CaskadeError('CASKADE_UNCERTAIN', message, { cause })
}
