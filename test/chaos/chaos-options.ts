import { parseArgs } from 'node:util'
import { type FaultName, faultNames, needsMachines, zoneFaultNames } from './faults.js'
import { drawLayout } from './layout.js'
import { plans } from './plans.js'

export const usage = `npm run -s chaos -- [options]

Starts a cluster, each node in a process of its own. The clients of "caskade verify" and the load generator use it through
all nodes, while a plan causes faults. The last line is a JSON object. If it counts violations, the exit code is 1.

  --nodes N       at the beginning, default 3
  --replicas N    in the plans zones and replicas: the first replication factor, 1, 3 or 5
  --zones N       in the same plans: the number of zones, from 3
  --seconds N     how long faults go on, or the time before a single change; default 60
  --seed N        repeats the faults of an earlier run; what they interrupt still varies
  --plan NAME     default mixed
  --faults A,B    only these: ${faultNames.join(',')}
                  in the plan zones: ${zoneFaultNames.join(',')}
  --partitions N  a power of two; default 1024 as in every cluster, but 128 in mixed, damage, gray, recopy, zones, conditions and key-order
  --speed N       multiplies the requests per second: one for each partition, and about 200 more
  --rate N        requests per second of the load generator, with values of 1000 bytes; default 50
  --records N     the load generator first writes so many, and checks them in the end; default 0
  --strong-only   no multi-master buckets
  --indexes       also JSON records with two indexes in each kind of bucket, of which one is built again and again
  --history       switches the history on before the first node gets company, reads the change stream, and finally
                  compares a mirror of the multi-master buckets with the cluster
  --backup        implies --history; runs a continuous backup, and finally compares a restore with the cluster
  --json          only the JSON line

Plans:
${Object.entries(plans)
  .map(([name, { help }]) => `  ${name.padEnd(17)}${help}\n`)
  .join('')}`

export type ChaosOptions = ReturnType<typeof chaosOptions>

/** Throws for wrong arguments. */
export function chaosOptions(args: string[], hasMachines: boolean, hasLoopDevices: boolean) {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const
  const { values } = parseArgs({
    args,
    options: {
      nodes: text,
      replicas: text,
      zones: text,
      seconds: text,
      seed: text,
      plan: text,
      faults: text,
      partitions: text,
      speed: text,
      rate: text,
      records: text,
      'strong-only': flag,
      indexes: flag,
      history: flag,
      backup: flag,
      json: flag,
    },
  })
  const integer = (name: keyof typeof values, fallback: number, min: number, max: number) => {
    const value = Number(values[name] ?? fallback)
    if (Number.isInteger(value) && value >= min && value <= max) return value
    throw new RangeError(`--${name} must be a whole number from ${min} to ${max}, not ${values[name]}`)
  }
  const { plan = 'mixed' } = values
  const wanted = faultsOf(plan, values.faults)
  const leftOut = wanted.filter((name) =>
    hasMachines ? name === 'page-cache' && !hasLoopDevices : needsMachines(name),
  )
  if (leftOut.length > 0 && leftOut.length === wanted.length)
    throw new RangeError(`this machine cannot cause ${leftOut}: run it as root on Linux, with ip, nft and loop devices`)
  const partitions = integer(
    'partitions',
    ['mixed', 'damage', 'gray', 'recopy', 'zones', 'conditions', 'key-order'].includes(plan) ? 128 : 1024,
    32,
    4096,
  )
  if (!Number.isInteger(Math.log2(partitions)))
    throw new RangeError(`--partitions must be a power of two, not ${partitions}`)
  const seed = integer('seed', Date.now() % 2 ** 32, 0, 2 ** 32 - 1)
  const { layouts } = plans[plan]!
  if (layouts === undefined && (values.replicas ?? values.zones) !== undefined)
    throw new RangeError(`the plan ${plan} takes neither --replicas nor --zones`)
  if (!['1', '3', '5', undefined].includes(values.replicas))
    throw new RangeError(`--replicas must be 1, 3 or 5, not ${values.replicas}`)
  const layout =
    layouts &&
    drawLayout(seed, {
      ...layouts,
      ...(values.nodes && { nodes: [integer('nodes', 5, 5, 30)] }),
      ...(values.zones && { zones: [integer('zones', 3, 3, 5)] }),
      ...(values.replicas && { replicas: [Number(values.replicas)] }),
    })
  return {
    plan,
    faults: wanted.filter((name) => !leftOut.includes(name)),
    leftOut,
    seed,
    layout,
    nodes: layout?.zones.length ?? integer('nodes', 3, 3, 30),
    seconds: integer('seconds', 60, 1, 86_400),
    partitions,
    speed: integer('speed', 1, 1, 50),
    rate: integer('rate', 50, 0, 1e6),
    records: integer('records', 0, 0, 1e9),
    multiMaster: values['strong-only'] !== true,
    indexes: values.indexes === true,
    history: values.history === true || values.backup === true,
    backup: values.backup === true,
    json: values.json === true,
    repeat: ['npm run -s chaos --', ...args, ...(values.seed === undefined ? ['--seed', seed] : [])].join(' '),
  }
}

function faultsOf(plan: string, list: string | undefined): readonly FaultName[] {
  if (!Object.hasOwn(plans, plan)) throw new RangeError(`--plan must be one of ${Object.keys(plans)}, not ${plan}`)
  const { faults, possible = faultNames } = plans[plan]!
  if (list === undefined) return faults ?? []
  if (faults === undefined) throw new RangeError(`the plan ${plan} takes no --faults`)
  const wrong = list.split(',').find((name) => !possible.includes(name as FaultName))
  if (wrong !== undefined) throw new RangeError(`--faults must be some of ${possible}, not ${wrong}`)
  return list.split(',') as FaultName[]
}
