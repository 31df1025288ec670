import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { type CaskadeCluster, startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { forSeconds, medianBy, runRound, type Way } from '../cluster/rounds.js'
import { saveResults } from '../results-writer.js'

const usage = `npm run -s bench:users -- [options]

Measures what the check of rights costs a node alone (Linux), at 70 % reads and 30 % writes. One node has no users. At the other,
clients have four key patterns, of which the last one matches. The nodes take turns. cpuTimes is the median, over the turns, of the
main thread's time for a request divided by that of the peer; ratio is its inverse.

  --rounds N           default 15
  --seconds N          of a round, default 0.5
  --against DIRECTORY  a built checkout without users, as the peer of the node that has none
  --json               one JSON object per line instead of a table
  --save               writes bench/results/users.json
`

const flag = { type: 'boolean' } as const
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '15' },
    seconds: { type: 'string', default: '0.5' },
    against: { type: 'string' },
    json: flag,
    save: flag,
    help: flag,
  },
})
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
if (values.help || !(rounds >= 1 && seconds > 0)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const keys = 100_000
const rules = '~session:* %R~price:* ~cart:*:items ~key:* +@read +@write -@dangerous'
const ways: Record<string, Way> = {
  'users-pipeline-1': { pipeline: 1, connections: 48 },
  'users-pipeline-16': { pipeline: 16, connections: 48 },
  'users-http': { pipeline: 1, connections: 48, isHttp: true },
}
const directory = mkdtempSync(join(tmpdir(), 'caskade-users-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const rounded = (figure: number) => Number(figure.toFixed(2))

const start = (name: string, checkout?: string) =>
  startCaskadeCluster(join(directory, name), 1, keys, 'strong', checkout)
await using against =
  values.against === undefined ? undefined : await start('against', resolve(process.env.INIT_CWD ?? '', values.against))
await using none = await start('none')
await using patterns = await start('patterns')
// The clients of the load do not log in. The rights of `default` are checked as those of any user.
const answer = await fetch(`http://127.0.0.1:${patterns.processes[0]!.ports.http}/api/v1/users/default`, {
  method: 'PUT',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ rules }),
})
if (!answer.ok) throw new Error(await answer.text())

/** Each is the peer of the next. */
const subjects: [name: string, cluster: CaskadeCluster][] = Object.entries({
  ...(against && { against }),
  none,
  patterns,
})
const lines: object[] = []
for (const [bench, way] of Object.entries(ways)) {
  const turns: number[][] = []
  // The first two turns do not count.
  for (let turn = -2; turn < rounds; turn++) {
    const times: number[] = []
    for (const [i, [name, cluster]] of turn % 2 === 0 ? subjects.entries() : [...subjects.entries()].reverse())
      times[i] = (
        await runRound({ bench, subject: { name, cluster, threadsUsPerWrite: 0 }, way }, forSeconds(seconds))
      ).mainUs
    if (turn >= 0) turns.push(times)
  }
  for (const [i, [subject]] of subjects.entries()) {
    const times =
      i === 0
        ? 0
        : medianBy(
            turns.map((turn) => turn[i]! / turn[i - 1]!),
            Number,
          )
    const compared = i > 0 && { bestPeer: subjects[i - 1]![0], cpuTimes: rounded(times), ratio: rounded(1 / times) }
    lines.push({ bench, subject, cpuUs: rounded(medianBy(turns, (turn) => turn[i]!)[i]!), ...compared })
    if (values.json) console.log(JSON.stringify(lines.at(-1)))
  }
}

if (!values.json) console.table(lines)
if (values.save)
  saveResults('users', { command: 'npm run -s bench:users', settings: { rounds, seconds, keys, rules }, lines })
