#!/usr/bin/env node
import { constants } from 'node:os'
import { fileURLToPath } from 'node:url'
import { endOnStopSignals } from '../cli/stop-signals.js'
import { restartWithNodeFlags } from '../node-flags.js'

// If this process will run a node, restart it with the V8 flags that a node needs. Do so first, because loading the
// other modules takes a while. A command line with flags but no subcommand also starts a node.
if (/^(?:server$|--(?!help|version|url))/.test(process.argv[2] ?? 'server'))
  restartWithNodeFlags(fileURLToPath(import.meta.url))
if (process.pid === 1) endOnStopSignals((signal) => 128 + constants.signals[signal])
const { main, withCommand } = await import('#command')
const args = withCommand(process.argv.slice(2))

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  // A node keeps running if its standard output is closed.
  if (args[0] === 'server') return
  // A reader that closes the pipe early, as in `caskade scan | head`, is not a failure.
  if (error.code === 'EPIPE') process.exit(0)
  throw error
})

process.exitCode = await main(args, { out: process.stdout, err: process.stderr, input: process.stdin }, process.env)
