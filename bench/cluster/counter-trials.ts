import { RespClient } from '@caskade/loadgen/testing'
import type { CaskadeCluster } from './caskade-cluster.js'
import type { Subject, Trial } from './rounds.js'

/** The script of a fixed-window rate limiter. */
const limiter =
  "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], 3600000) end return n"
/** The bucket `key:` is multi-master. The zeros become the number of the key. */
const counterKeys = { 'multi-master': 'key:counter:00000000', strong: 'counter:00000000' }
const hotCallers = 50

/** Returns pairs of trials on a cluster with a multi-master bucket. The second of each pair is compared with the first. */
export async function counterTrials(
  subject: Subject,
  connections: number,
  pipelines: readonly number[],
): Promise<[Trial, Trial][]> {
  const cluster = subject.cluster as CaskadeCluster
  const client = await RespClient.connect(cluster.anywhere[0]!.port)
  const sha = (await client.call('SCRIPT', 'LOAD', limiter).finally(() => client.close())).split('\r\n')[1]!
  const key = counterKeys['multi-master']
  const scripts = pipelines.map((pipeline): [Trial, Trial] => {
    const shape = { pipeline, connections, isAnywhere: true, reads: 0 }
    return [
      { bench: `INCR, pipeline ${pipeline}`, subject, shape: { ...shape, command: ['INCR', key] } },
      { bench: `script, pipeline ${pipeline}`, subject, shape: { ...shape, command: ['EVALSHA', sha, '1', key] } },
    ]
  })
  const anywhere = cluster.anywhere.map(({ port, keys }) => ({ port, keys: keys.subarray(0, 1) }))
  const hot = { ...subject, cluster: { ...cluster, anywhere } }
  const counters = [hotCallers, 1].map((count): [Trial, Trial] => {
    const shape = { pipeline: hotCallers / count, connections: count, isAnywhere: true, reads: 0 }
    const trialOf = (kind: keyof typeof counterKeys): Trial => ({
      bench: `one ${kind} counter, ${count === 1 ? `pipeline ${hotCallers}` : `${count} clients`}`,
      subject: hot,
      shape: { ...shape, command: ['INCR', counterKeys[kind]] },
    })
    return [trialOf('strong'), trialOf('multi-master')]
  })
  return [...scripts, ...counters]
}
