#!/usr/bin/env node
// A named import would keep an old Node from reaching the check of its version.
import util from 'node:util'
import { avoidMiscompiledLoops, exitOnOldNode } from '@caskade/engine/internal/node-version'

exitOnOldNode()
const { loadgenMain } = await import('../loadgen-cli.js')
avoidMiscompiledLoops()

const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    // A second signal exits immediately, without waiting for replies.
    if (interrupt.signal.aborted) process.exit(130)
    interrupt.abort()
  })
}
const styled = (style: 'bold' | 'dim' | 'red' | 'yellow') => (text: string) => util.styleText(style, text)
const paint = { bold: styled('bold'), dim: styled('dim'), red: styled('red'), yellow: styled('yellow') }
process.exitCode = await loadgenMain(
  process.argv.slice(2),
  { out: (text) => console.log(text), note: (text) => console.error(text), paint },
  interrupt.signal,
)
