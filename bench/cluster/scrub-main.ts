import { setTimeout as delay } from 'node:timers/promises'
import { option, rounded, startBench } from '../runner/index.js'
import { type CaskadeCluster, checkCluster, startCaskadeCluster } from './caskade-cluster.js'

const { options, report, save } = startBench('scrub', {
  keys: option.count(1_000_000, 'of each cluster'),
  seconds: option.amount(300, 'of the measurement'),
})
const { keys, seconds } = options

/** Until flushes and compactions have ended. */
const settleMs = 20_000

/** By node: the part of a core that it uses. */
async function sharesOf(cluster: CaskadeCluster): Promise<number[]> {
  const before = await cluster.stats()
  await delay(1000 * seconds)
  return (await cluster.stats()).map(({ cpuUs }, i) => (cpuUs - before[i]!.cpuUs) / 1e6 / seconds)
}

await using without = await startCaskadeCluster(3, keys, { scrubIntervalSeconds: 0 })
await using scrubbing = await startCaskadeCluster(3, keys, { scrubIntervalSeconds: 1 })
await delay(settleMs)
const [idle, busy] = await Promise.all([sharesOf(without), sharesOf(scrubbing)])
const percent = (share: number): number => rounded(100 * share)
report({
  bench: 'scrub',
  keys,
  idlePercent: idle.map(percent),
  scrubbingPercent: busy.map(percent),
  scrubPercentMax: percent(Math.max(...busy.map((share, i) => share - idle[i]!))),
  fullSpeedSeconds: rounded(await checkCluster(without), 1),
})
save({ nodes: 3 })
