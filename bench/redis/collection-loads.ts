import { RespClient } from '@caskade/loadgen/testing'
import { inTurns, mean, medianBy, medianRatio, ratiosOf, rounded, spreadPercent } from '../runner/index.js'
import type { BenchmarkResult } from './benchmark-csv.js'
import { addKeys, addMembers } from './filling.js'
import { clients, type Runs, redisBenchmark, requestsPerSecond, valueBytes } from './redis-benchmark.js'
import { caskadeSubject, redisSubject, type Subject, tag } from './subjects.js'

const any = '__rand_int__'
const long = 'x'.repeat(valueBytes)
const short = 'y'.repeat(20)
/** A range in which nearly every random number is new. */
const wide = 2e9
/** Of the number of requests for strings. */
const share = 0.032
/** As redis-benchmark writes a random number. */
const padded = (i: number): string => String(i).padStart(12, '0')
const usersOf = (members: number): number => Math.ceil(members / 5)

type Load = readonly [name: string, range: number, command: string]
type Measurement = BenchmarkResult & { n: number; cpuUsPerOp: number }

/** Pops follow as many adds, so none meets an empty key. */
const loadsOf = (members: number): Load[] => [
  ['lpush', 1, `LPUSH ${tag}list ${long}`],
  ['rpop', 1, `RPOP ${tag}list`],
  ['xadd', members, `XADD ${tag}stream MAXLEN ~ 10000 * id ${any}`],
  ['sadd', wide, `SADD ${tag}set n:${any}`],
  ['spop', 1, `SPOP ${tag}set`],
  ['hset', members, `HSET ${tag}hash m:${any} ${any}${short}`],
  ['hget', members, `HGET ${tag}hash m:${any}`],
  ['zadd-score', members, `ZADD ${tag}board ${any} m:${any}`],
  ['zrange-10', members, `ZRANGEBYSCORE ${tag}board ${any} +inf LIMIT 0 10`],
  ['zadd-new', wide, `ZADD ${tag}due ${any} n:${any}`],
  ['zpopmin', 1, `ZPOPMIN ${tag}due`],
  ['hset-small', usersOf(members), `HSET user:${any} seen ${any}`],
  ['hgetall-small', usersOf(members), `HGETALL user:${any}`],
  ['lpush-many', Math.ceil(members / 20), `LPUSH feed:${any} ${short}`],
]

async function fill({ port }: Subject, members: number): Promise<void> {
  const client = await RespClient.connect(port)
  await addMembers(client, `RPUSH ${tag}list`, members, () => long)
  await addMembers(client, `SADD ${tag}set`, members, (i) => `m:${padded(i)}`)
  await addMembers(client, `HSET ${tag}hash`, members, (i) => `m:${padded(i)} ${padded(i)}${short}`)
  await addMembers(client, `ZADD ${tag}board`, members, (i) => `${i} m:${padded(i)}`)
  await addMembers(client, `ZADD ${tag}due`, members, (i) => `${Math.floor((i * wide) / members)} m:${padded(i)}`)
  await addKeys(
    client,
    usersOf(members),
    (i) => `HSET user:${padded(i)} name ${short} mail ${short} plan free visits ${i} seen ${padded(i)}`,
  )
  client.close()
}

async function measure(
  subject: Subject,
  [, range, command]: Load,
  depth: number,
  seconds: number,
): Promise<Measurement> {
  // redis-benchmark counts whole milliseconds, so fewer requests may have no rate.
  const n = Math.max(Math.round(requestsPerSecond(depth) * seconds * share), 4 * clients * depth)
  const before = await subject.cpuUs()
  const result = await subject.awake(() => redisBenchmark(subject.port, command.split(' '), { depth, n, range }))
  return { n, ...result, cpuUsPerOp: rounded(((await subject.cpuUs()) - before) / n) }
}

const geometricMean = (numbers: readonly number[]): number => Math.exp(mean(numbers.map(Math.log)))

/** The rows of `bench redis --collections` for so many servers of each kind. */
export async function compareCollections(
  nodes: number,
  { members, pipelines, repetitions, seconds }: Runs & { members: number },
  progress: (text: string) => void,
): Promise<object[]> {
  await using redis = await redisSubject(nodes)
  await using caskade = await caskadeSubject(nodes)
  const loads = loadsOf(members)
  for (const subject of [redis, caskade]) {
    progress(`${subject.name}: filling and warming up`)
    await subject.awake(() => fill(subject, members))
    for (const load of loads) await measure(subject, load, 16, seconds)
  }
  const rows: object[] = []
  const compared = { subject: caskade.name, bestPeer: redis.name }
  const rateOf = ({ opsPerSec }: Measurement): number => opsPerSec
  for (const depth of pipelines) {
    progress(`${caskade.name}: pipeline ${depth}`)
    const trials = loads.flatMap((load) => [redis, caskade].map((subject) => ({ load, subject })))
    const runsOf = (found: Measurement[][]) =>
      loads.map((load, i) => ({ load, theirs: found[2 * i]!, ours: found[2 * i + 1]! }))
    /** Of the geometric mean of each turn. */
    const spreadOf = (found: Measurement[][]): number => {
      const byLoad = runsOf(found).map(({ theirs, ours }) => ratiosOf(ours, theirs, rateOf))
      return spreadPercent(byLoad[0]!.map((_, turn) => geometricMean(byLoad.map((ratios) => ratios[turn]!))))
    }
    const turns = { rounds: repetitions, spreadsOf: (all: Measurement[][]) => [spreadOf(all)] }
    const found = await inTurns(trials, turns, ({ load, subject }) => measure(subject, load, depth, seconds))
    const runs = runsOf(found)
    const ratios = runs.map(({ theirs, ours }) => 1 / medianRatio(theirs, ours, rateOf))
    for (const [i, { load, theirs, ours }] of runs.entries()) {
      const bench = `redis-${load[0]}-p${depth}`
      rows.push(
        { bench, subject: redis.name, ...medianBy(theirs, rateOf) },
        { bench, subject: caskade.name, ...medianBy(ours, rateOf) },
        { bench, ...compared, ratio: rounded(ratios[i]!, 3) },
      )
    }
    rows.push({
      bench: `redis-geometric-mean-p${depth}`,
      ...compared,
      ratio: rounded(geometricMean(ratios), 3),
      spreadPercent: spreadOf(found),
    })
  }
  return rows
}
