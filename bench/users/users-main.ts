import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { forSeconds, type LoadShape, runRound } from '../cluster/rounds.js'
import { inTurns, median, medianRatio, option, rounded, startBench } from '../runner/index.js'

const { options, report, save } = startBench('users', {
  rounds: option.count(15, 'after two to warm up'),
  seconds: option.amount(0.5, 'of a round'),
  against: option.checkout('as the peer of the node without users'),
})
const { rounds, seconds, against: checkout } = options

const keys = 100_000
const rules = '~session:* %R~price:* ~cart:*:items ~key:* +@read +@write -@dangerous'
const shapes: Record<string, LoadShape> = {
  'users-pipeline-1': { pipeline: 1, connections: 48 },
  'users-pipeline-16': { pipeline: 16, connections: 48 },
  'users-http': { pipeline: 1, connections: 48, isHttp: true },
}

await using against = checkout === undefined ? undefined : await startCaskadeCluster(1, keys, { checkout })
await using none = await startCaskadeCluster(1, keys)
await using patterns = await startCaskadeCluster(1, keys)
// The clients of the load do not log in. The rights of `default` are checked as those of any user.
await patterns.processes[0]!.put('users/default', { rules })

/** Each is the peer of the next. */
const subjects = Object.entries({ ...(against && { against }), none, patterns })
for (const [bench, shape] of Object.entries(shapes)) {
  const us = await inTurns(subjects, { rounds, warmUps: 2, alternates: true }, ([, cluster]) =>
    runRound(cluster, shape, forSeconds(seconds)).then(({ mainUs }) => mainUs),
  )
  for (const [i, [subject]] of subjects.entries()) {
    const times = i > 0 && medianRatio(us[i]!, us[i - 1]!)
    const compared = times && { bestPeer: subjects[i - 1]![0], cpuTimes: rounded(times), ratio: rounded(1 / times) }
    report({ bench, subject, cpuUs: rounded(median(us[i]!)), ...compared })
  }
}
save({ rounds, seconds, keys, rules })
