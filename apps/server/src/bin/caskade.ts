#!/usr/bin/env node
import { constants } from 'node:os'
import { fileURLToPath } from 'node:url'
import { endOnStopSignals } from '../cli/stop-signals.js'
import { restartWithNodeFlags } from '../node-flags.js'

// Before the other modules, which take a while to load. Flags without a command are those of a node.
if (/^(?:server$|--(?!help|version|url))/.test(process.argv[2] ?? 'server'))
  restartWithNodeFlags(fileURLToPath(import.meta.url))
if (process.pid === 1) endOnStopSignals((signal) => 128 + constants.signals[signal])
const { main, withCommand } = await import('#command')
const args = withCommand(process.argv.slice(2))

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  // A node goes on if its output is not read any more.
  if (args[0] === 'server') return
  // In `caskade scan | head` the reader closes the pipe early. That is no failure.
  if (error.code === 'EPIPE') process.exit(0)
  throw error
})

process.exitCode = await main(args, { out: process.stdout, err: process.stderr, input: process.stdin }, process.env)
