import { CaskadeError } from '@caskade/engine'
import { hasCode, unavailable } from './errors.js'
import type { Reply } from './resp.js'

/**
 * Maximum number of concurrent range deletions. Each must poll the cluster to renew its lease, over a few shared
 * connections, so with many more the leases would expire while the polls are queued.
 */
const clearsMax = 8
/**
 * Maximum number of server-side deletion jobs for one `clear` call. A new job starts when the previous job's node fails
 * or its lease expires.
 */
const jobsMax = 20

/**
 * Polls a range deletion job: sends CASKADE.CLEAR with the handle from the previous reply, to the same node each time
 * if possible. An empty handle starts a job.
 */
type Poll = (handle: string) => Promise<Reply>

/**
 * Runs a client's `clear` calls as deletion jobs on the cluster's leaders, and polls each job until it finishes. See
 * docs/internals/cluster/range-jobs.md#the-clients-clear.
 */
export class ClusterClears {
  #running = 0
  readonly #waiting: (() => void)[] = []

  /**
   * Runs one clear, and resolves to its final reply. Resolves to `undefined` if the node runs version 0.2 or the user
   * lacks permission, so that the caller deletes key by key.
   */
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
    if (jobs.add(handle.split(' ')[0]!).size > jobsMax) throw unavailable(`the clear was interrupted ${jobsMax} times`)
    reply = await poll(handle)
  }
  return reply
}

/**
 * Rethrows a timeout, abort or `close` as `CASKADE_UNCERTAIN`, because the leaders keep deleting until their leases
 * expire.
 */
function asUncertain(cause: unknown): never {
  if (cause instanceof CaskadeError && !['CASKADE_UNAVAILABLE', 'CASKADE_CLOSED'].includes(cause.code)) throw cause
  const message = `keys of the range may have been deleted, or may still be within 5 seconds: ${(cause as Error)?.message ?? cause}`
  throw new CaskadeError('CASKADE_UNCERTAIN', message, { cause })
}
