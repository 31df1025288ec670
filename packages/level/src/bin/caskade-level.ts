#!/usr/bin/env node
import { avoidMiscompiledLoops, exitOnOldNode } from '@caskade/engine/internal/node-version'

exitOnOldNode()
const { convertCli } = await import('../convert/convert-cli.js')
avoidMiscompiledLoops()
process.exitCode = await convertCli(process.argv.slice(2), process.cwd(), { out: process.stdout, err: process.stderr })
