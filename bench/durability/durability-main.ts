import { createHash } from 'node:crypto'
import { parseArgs } from 'node:util'
import { claimPartitions } from '@caskade/cluster'
import { Random } from '@caskade/loadgen/random'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import { lossesPerYear, type Placement, setsOf, simulatedBurst, simulatedLossesPerYear } from './loss-model.js'

const usage = `npm run -s bench:durability -- [options]

Computes and simulates how often a cluster loses records, for three placements. See docs/operations/durability.md.

  --machines N        from 4 to 1000, default 10
  --keys N            default 1,000,000,000
  --failures N        share of the machines that lose their data in a year, default 0.04
  --reaction-hours N  until somebody removes or replaces a lost machine, default 1
  --copy-rate N       records a second, for each machine that takes part in copying, default 50,000
  --read-rate N       records a second that a machine reads of its own for that, default 100,000
  --burst N           machines that are lost at the same moment, default 3
  --json              one JSON object per line instead of the table
  --save              writes bench/results/durability.json
`

const { values } = parseArgs({
  options: {
    machines: { type: 'string', default: '10' },
    keys: { type: 'string', default: '1000000000' },
    failures: { type: 'string', default: '0.04' },
    'reaction-hours': { type: 'string', default: '1' },
    'copy-rate': { type: 'string', default: '50000' },
    'read-rate': { type: 'string', default: '100000' },
    burst: { type: 'string', default: '3' },
    json: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const settings = {
  machines: Number(values.machines),
  keys: Number(values.keys),
  perYear: Number(values.failures),
  reactionHours: Number(values['reaction-hours']),
  copyRate: Number(values['copy-rate']),
  readRate: Number(values['read-rate']),
  burst: Number(values.burst),
}
const { machines, keys, perYear, reactionHours, copyRate, readRate, burst } = settings
const isValid = Number.isInteger(machines) && machines >= 4 && machines <= 1000 && burst <= machines
if (values.help || !(isValid && Math.min(keys, perYear, copyRate, readRate) > 0 && reactionHours >= 0)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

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

if (values.json) for (const line of lines) console.log(JSON.stringify(line))
else
  console.log(
    textTable(
      Object.keys(lines[0]!)
        .map((name, i) => [name, ...lines.map((line) => `${Object.values(line)[i]}`)])
        .slice(1),
    ),
  )
if (values.save)
  saveResults('durability', {
    command: `npm run -s bench:durability -- ${process.argv.slice(2).join(' ')}`,
    settings,
    lines,
  })
