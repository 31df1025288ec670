import type { CaskadeCluster } from '../cluster/caskade-cluster.js'
import type { MeasuredCluster } from '../cluster/measured-cluster.js'
import { cpuUsOfRound, forSeconds, type LoadShape, type Round, runRound } from '../cluster/rounds.js'
import { startHaproxy } from '../http/peers.js'
import { inTurns, median, medianRatio, rounded } from '../runner/index.js'
import { untilServed } from './capacity-run.js'

const shapeOf = (isHttp: boolean): LoadShape => ({ pipeline: 1, connections: 96, isHttp, isAnywhere: true })

/**
 * Returns the rows for the CPU time of a single HTTP request at any of three nodes, in each mode and relative to an
 * unpipelined Redis command, and for haproxy's own if `hasProxy`.
 */
export async function requestCosts(
  clusters: Record<'strong' | 'multi-master', CaskadeCluster>,
  { seconds, warmUpRequests, hasProxy }: { seconds: number; warmUpRequests: number; hasProxy: boolean },
): Promise<object[]> {
  const roundOf = ([cluster, isHttp]: readonly [MeasuredCluster, boolean]): Promise<Round> =>
    runRound(cluster, shapeOf(isHttp), forSeconds(seconds))
  const rowOf = (subject: string, rounds: Round[]): object => ({
    bench: 'capacity-request',
    subject,
    cpuUsPerOp: rounded(median(rounds.map(cpuUsOfRound))),
  })
  const { strong } = clusters
  const loads = Object.values(clusters).flatMap((cluster) => [true, false].map((isHttp) => [cluster, isHttp] as const))
  for (const [cluster, isHttp] of [...loads, ...loads]) await untilServed(cluster, shapeOf(isHttp), warmUpRequests)
  const found = await inTurns(loads, { rounds: 9, alternates: true }, roundOf)
  const rows = Object.keys(clusters).map((mode, i) => ({
    ...rowOf(mode, found[2 * i]!),
    cpuTimes: rounded(medianRatio(found[2 * i]!, found[2 * i + 1]!, cpuUsOfRound)),
  }))
  if (!hasProxy) return rows
  const ports = strong.processes.map((node) => node.ports.http)
  await using proxy = await startHaproxy(ports, strong.anywhere[0]!.keys.length)
  const [proxied] = await inTurns([[proxy, true] as const], { rounds: 3 }, roundOf)
  return [...rows, rowOf('haproxy', proxied!)]
}
