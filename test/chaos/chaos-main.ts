import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { canRunMachines } from '../operations/machine.js'
import { chaosOptions, usage } from './chaos-options.js'
import { isolatingCommand } from './isolation.js'

const args = process.argv.slice(2)
if (args.includes('--help')) {
  process.stdout.write(usage)
  process.exit(0)
}

const isolation = isolatingCommand()
const isIsolated = 'command' in isolation
const options = optionsOrExit()
const reason = isIsolated ? 'it needs root, loop devices, mkfs.ext4 and perl' : isolation.reason
if (options.leftOut.length > 0) console.error(`Left out: ${options.leftOut.join(', ')}: ${reason}`)

const directory = mkdtempSync(join(tmpdir(), 'caskade-chaos-'))
if (!options.json) console.log(`seed ${options.seed}, directory ${directory}`)

const logPath = join(directory, 'output.log')
appendFileSync(logPath, `${options.repeat}\n`)

const runMain = fileURLToPath(new URL('chaos-run-main.js', import.meta.url))
const [command, ...words] = [
  ...(isIsolated ? isolation.command : []),
  process.execPath,
  '--single-threaded-gc',
  runMain,
]
// In a process group of its own, with the nodes.
const run = spawn(command, [...words, JSON.stringify([options, directory, isIsolated])], {
  stdio: ['inherit', 'pipe', 'pipe'],
  detached: true,
})
for (const name of ['stdout', 'stderr'] as const) {
  run[name].on('data', (chunk: Buffer) => printAndLog(process[name], chunk))
  // If a reader such as `head` closes its pipe, the log still gets the rest.
  process[name].on('error', () => {})
}
let isInterrupted = false
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    if (!isInterrupted) process.kill(-run.pid!, 'SIGKILL')
    isInterrupted = true
  })

const [code, signal] = await once(run, 'close')
if (code === 0 || isInterrupted) rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
else
  printAndLog(
    process.stderr,
    `The run ended with ${signal ?? code}. Its output.log, and the logs and data of the nodes, are kept: ${directory}\n`,
  )
process.exitCode = isInterrupted ? 130 : (code ?? 1)

function printAndLog(stream: NodeJS.WriteStream, text: Buffer | string): void {
  stream.write(text)
  appendFileSync(logPath, text)
}

function optionsOrExit() {
  try {
    return chaosOptions(args, isIsolated, canRunMachines)
  } catch (error) {
    console.error(`chaos: ${(error as Error).message} (see --help)`)
    process.exit(2)
  }
}
