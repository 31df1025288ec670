import { expect, test } from 'vitest'
import { ClusterClock } from '../health/cluster-clock.js'
import { lww } from '../port/resolution.js'
import { strongType } from '../strong/commands/command-format.js'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'
import { idOf, SmallCluster, succeeded, text, valuesOf } from '../testing/small-cluster.js'

const dayMs = 86_400_000

/** A cluster in which these members have a lower bound that is a day old, and guess the true time. */
function guessing(members: Set<number>, packsRequests = true): SmallCluster {
  const cluster = new SmallCluster({ config: { packsRequests } })
  cluster.now = (member = 0) => {
    const { nowMs: monotonicMs, wallMs } = cluster
    return members.has(member) ? { monotonicMs, wallMs: wallMs - dayMs, guessMs: wallMs } : { monotonicMs, wallMs }
  }
  return cluster
}

test.for([true, false])('writes and reads use the guess, also between nodes (packed: %s)', (packsRequests) => {
  const cluster = guessing(new Set([1, 2]), packsRequests)
  for (const member of [1, 2, 3])
    for (const key of 'abcdef') {
      const { timestampMs } = succeeded(cluster.put(member, `${key}${member}`, 'v', { expiresAt: cluster.wallMs + 50 }))
      expect(Math.abs(timestampMs - cluster.wallMs)).toBeLessThan(50)
      expect(valuesOf(cluster.get(member, `${key}${member}`))).toEqual(['v'])
      cluster.run(50)
      expect(cluster.get(member, `${key}${member}`).status).toBe('notFound')
    }
})

test("a peer's request waits only while the node awaits the time and has no more than a guess", () => {
  const members = new Set<number>()
  const cluster = guessing(members)
  const [received, node] = [[] as string[], cluster.nodes[1]!]
  let isAwaiting = true
  node.holdWritesWhile(() => isAwaiting)
  node.register([strongType.nodeRequest], { receive: (_, __, body) => received.push(Buffer.from(body).toString()) })
  const send = (name: string): string[] => {
    cluster.nodes[2]!.send(idOf(1), strongType.nodeRequest, text(name))
    cluster.run(5)
    return received.splice(0)
  }
  expect(send('after a jump')).toEqual(['after a jump'])
  members.add(1)
  expect(send('first')).toEqual([])
  isAwaiting = false
  expect(send('second')).toEqual(['first', 'second'])
})

test("a node that has no peer's time mints its own eventual write, but no forwarded one", () => {
  const cluster = new CoordinatedCluster(3)
  cluster.change(1, { type: 'createBucket', name: 'b', options: { n: 3, r: 2, w: 2, resolution: lww } })
  cluster.run(500)
  cluster.crash(1)
  // The other nodes run no health checks, so they never tell their time.
  const clock = new ClusterClock({ wallMs: () => cluster.now.wallMs + dayMs, monotonicMs: () => cluster.nowMs })
  clock.distrust()
  cluster.start(1, { clock })
  cluster.run(3000)
  const put = (number: number, key: string, level?: 'eventual'): string | number => {
    const result = cluster.send(number, { type: 'put', key: text(key), value: text('v'), level })
    if (result.status === 'error') return result.code
    return Math.abs(Math.round((succeeded(result).timestampMs - cluster.now.wallMs) / dayMs))
  }
  expect([put(1, 'own', 'eventual'), put(1, 'quorum')]).toEqual([1, 'CASKADE_UNAVAILABLE'])
  expect(new Set([...'abcdefgh'].map((key) => put(2, key)))).toEqual(new Set([0, 'CASKADE_UNCERTAIN']))
})
