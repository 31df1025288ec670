import { createHash } from 'node:crypto'
import { claimPartitions } from '@caskade/cluster'
import { defaultNodeConfig } from '@caskade/cluster/testing'
import { Random } from '@caskade/loadgen/random'
import { option, startBench } from '../runner/index.js'
import { lossesPerYear, type Placement, setsOf, simulatedBurst, simulatedLossesPerYear } from './loss-model.js'

const { options, report, save, refuse } = startBench('durability', {
  machines: option.count(10, 'of the cluster', 4, 1000),
  keys: option.count(1e9, 'of the cluster'),
  failures: option.amount(0.04, 'share of the machines that lose their data in a year'),
  reactionHours: option.amountOrZero(
    defaultNodeConfig.recopyAfterMs / 3_600_000,
    'until the copying begins: recopy-after-seconds, or the time that an operator takes',
  ),
  copyRate: option.amount(50_000, 'records a second, for each machine that takes part in copying'),
  readRate: option.amount(100_000, 'records a second that a machine reads of its own for that'),
  burst: option.count(3, 'machines that are lost at the same moment', 0),
})
const { machines, keys, failures: perYear, reactionHours, copyRate, readRate, burst } = options
if (burst > machines) refuse(`--burst takes at most the ${machines} machines, not ${burst}`)

const partitions = 1024
const random = new Random(1)

/** As in a real cluster: one machine joins after the other. */
function caskadePlacement(): Placement {
  const members = Array.from({ length: machines }, (_, i) => {
    const id = createHash('sha256').update(`${i}`).digest('hex').slice(0, 16)
    return { number: i + 1, id, host: id, zone: '' }
  })
  let claim: Placement = []
  for (let count = 1; count <= machines; count++) claim = claimPartitions(members.slice(0, count), partitions, 3, claim)
  return claim.map((owners) => owners.map((number) => number - 1))
}

function randomOwners(): number[] {
  const owners = new Set<number>()
  while (owners.size < 3) owners.add(random.below(machines))
  return [...owners]
}

const placements: Record<string, Placement> = {
  caskade: caskadePlacement(),
  random: Array.from({ length: partitions }, randomOwners),
  neighbours: Array.from({ length: partitions }, (_, partition) => [0, 1, 2].map((i) => (partition + i) % machines)),
}

const short = (value: number) => Number(value.toPrecision(2))

const lines = Object.entries(placements).map(([subject, placement]) => {
  const [pairs, triples] = [setsOf(placement, 2), setsOf(placement, 3)]
  // The machines that share a partition with the lost one. Each of them reads all its records once.
  const sources = (2 * pairs.length) / machines
  const copyHours = (3 * keys) / machines / Math.min(sources * copyRate, readRate) / 3600
  const failures = { machines, perYear, repairYears: (reactionHours + copyHours) / 8766 }
  // Real losses are too rare to be counted. So the formula is checked with machines that fail much more often.
  const frequent = { ...failures, perYear: 0.1 / machines / failures.repairYears }
  const { chance, share } = simulatedBurst(placement, machines, burst, 10_000, random)
  return {
    bench: 'durability',
    subject,
    ownerSets: triples.length,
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
