#!/usr/bin/env node
import { constants } from 'node:os'
import { fileURLToPath } from 'node:url'
import { avoidMiscompiledLoops, exitOnOldNode } from '@caskade/engine/internal/node-version'
import { endOnStopSignals } from '../cli/stop-signals.js'
import { restartWithNodeFlags } from '../node-flags.js'

exitOnOldNode()
// If this process will run a node, restart it with the V8 flags that a node needs. Do so first, because loading the
// other modules takes a while. A command line with flags but no subcommand also starts a node.
if (/^(?:server$|--(?!help|version|url))/.test(process.argv[2] ?? 'server'))
  restartWithNodeFlags(fileURLToPath(import.meta.url))
if (process.pid === 1) endOnStopSignals((signal) => 128 + constants.signals[signal])
const { main, standardStreams, withCommand } = await import('#command')
const args = withCommand(process.argv.slice(2))
process.exitCode = await main(args, standardStreams(args[0] === 'server'), process.env, avoidMiscompiledLoops)
