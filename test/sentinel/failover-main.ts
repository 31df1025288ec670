import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { isolatingCommand } from '../chaos/isolation.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { faults } from './failover.js'

const usage = `npm run -s failover -- [--faults kill,cable,split] [--rounds N] [--json]

Measures how long clients of Redis Sentinel pause when their node, one of three, fails.
  kill    kill -9
  cable   the node reaches nobody
  split   the node reaches only the clients`

const { values } = parseArgs({
  options: {
    faults: { type: 'string', default: 'kill,cable,split' },
    rounds: { type: 'string', default: '3' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const [names, rounds] = [values.faults.split(','), Number(values.rounds)]
if (values.help || !names.every((name) => Object.hasOwn(faults, name)) || !Number.isInteger(rounds) || rounds < 1) {
  console.log(usage)
  process.exit(values.help ? 0 : 2)
}
const isIsolated = names.some((name) => name !== 'kill')
const isolation = isIsolated ? isolatingCommand() : { command: [] }
if ('reason' in isolation) {
  console.error(`Use --faults kill. The others are made in namespaces, and ${isolation.reason}`)
  process.exit(2)
}

const directory = new TemporaryDirectory()
const plan = Array.from({ length: rounds }, () => names).flat()
const main = fileURLToPath(new URL('failover-run-main.js', import.meta.url))
const [command, ...words] = [...isolation.command, process.execPath, main]
const args = JSON.stringify([plan, directory.path, isIsolated, values.json])
process.exitCode = spawnSync(command, [...words, args], { stdio: 'inherit' }).status ?? 1
directory[Symbol.dispose]()
