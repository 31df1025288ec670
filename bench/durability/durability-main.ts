import { defaultNodeConfig, leadersWithout } from '@caskade/cluster/testing'
import { Random } from '@caskade/loadgen/random'
import { option, startBench } from '../runner/index.js'
import { lossesPerYear, type Placement, setsOf, simulatedBurst, simulatedLossesPerYear } from './loss-model.js'
import { placementsOf } from './placements.js'

const { options, report, save, refuse } = startBench('durability', {
  machines: option.count(10, 'of the cluster', 4, 1000),
  keys: option.count(1e9, 'of the cluster'),
  failures: option.amount(0.04, 'share of the machines that lose their data in a year'),
  reactionHours: option.amountOrZero(
    defaultNodeConfig.recopyAfterMs / 3_600_000,
    'until the copying begins: recopy-after-seconds, or the time that an operator takes',
  ),
  copyRate: option.amount(50_000, 'records a second, for each machine that takes part in copying'),
  readRate: option.amount(116_000, 'records a second that a machine reads for that; one that it sends counts twice'),
  burst: option.count(3, 'machines that are lost at the same moment', 0),
})
const { machines, keys, failures: perYear, reactionHours, copyRate, readRate, burst } = options
if (burst > machines) refuse(`--burst takes at most the ${machines} machines, not ${burst}`)

const random = new Random(1)

/** How often the most frequent machine occurs. */
function mostOf(list: readonly number[]): number {
  const counts = new Uint32Array(machines)
  for (const machine of list) counts[machine]!++
  return Math.max(...counts)
}

/** What the death of one machine costs the others, under the cluster's rules for leaders. */
function outageOf(placement: Placement, dead: number) {
  const { atFailover, balanced } = leadersWithout(
    placement,
    placement.map(([leader]) => leader!),
    [dead],
  )
  // Leaders send the new copies, and each reads all its records once for that.
  const sources = balanced.filter((_, partition) => placement[partition]!.includes(dead))
  const sent = (keys * mostOf(sources)) / placement.length
  return {
    atFailover: (mostOf(atFailover) * machines) / placement.length,
    balanced: (mostOf(balanced) * machines) / placement.length,
    peers: peersOf(placement.map((replicas, i) => [balanced[i]!, ...replicas.filter((replica) => replica !== dead)])),
    sources: new Set(sources).size,
    copyHours: Math.max(sent / copyRate, ((3 * keys) / machines + sent) / readRate) / 3600,
  }
}

/** With how many others a machine exchanges blocks, on average. */
function peersOf(placement: Placement): number {
  const links = placement.flatMap(([leader, ...replicas]) =>
    replicas.filter((replica) => replica !== leader).map((replica) => [leader, replica].sort().join()),
  )
  return (2 * new Set(links).size) / new Set(placement.flat()).size
}

const short = (value: number) => Number(value.toPrecision(2))

const lines = Object.entries(placementsOf(machines)).map(([subject, placement]) => {
  const [pairs, triples] = [setsOf(placement, 2), setsOf(placement, 3)]
  const outages = Array.from({ length: Math.min(machines, 20) }, (_, dead) => outageOf(placement, dead))
  const mean = (figure: keyof (typeof outages)[number]): number =>
    outages.reduce((sum, outage) => sum + outage[figure], 0) / outages.length
  const copyHours = mean('copyHours')
  const failures = { machines, perYear, repairYears: (reactionHours + copyHours) / 8766 }
  // Real losses are too rare to be counted. So the formula is checked with machines that fail much more often.
  const frequent = { ...failures, perYear: 0.1 / machines / failures.repairYears }
  const { chance, share } = simulatedBurst(placement, machines, burst, 10_000, random)
  return {
    bench: 'durability',
    subject,
    ownerSets: triples.length,
    peers: short(peersOf(placement)),
    scatterWidth: short((2 * pairs.length) / machines),
    leadsAtFailover: Number(mean('atFailover').toFixed(2)),
    leadsBalanced: Number(mean('balanced').toFixed(2)),
    peersInOutage: short(mean('peers')),
    sources: short(mean('sources')),
    copyMinutes: short(copyHours * 60),
    twoCopiesLostPerYear: short(lossesPerYear(pairs, failures)),
    allCopiesLostPerYear: short(lossesPerYear(triples, failures)),
    oneRecordLostPerYear: short(lossesPerYear(triples.slice(0, 1), failures)),
    simulatedToFormula: short(
      simulatedLossesPerYear(triples, frequent, 5e6, random) / lossesPerYear(triples, frequent),
    ),
    burstLossChance: short(chance),
    burstLostShare: short(share),
  }
})

report(...lines)
save({ machines, keys, perYear, reactionHours, copyRate, readRate, burst })
