#!/usr/bin/env node
import pc from 'picocolors'
import { loadgenMain } from '../loadgen-cli.js'

const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    // A second signal exits immediately, without waiting for replies.
    if (interrupt.signal.aborted) process.exit(130)
    interrupt.abort()
  })
}
// Left to itself, picocolors would also colour files and pipes on Windows, and wherever `CI` is set.
const paint = pc.createColors(
  pc.isColorSupported && (process.stdout.isTTY === true || Boolean(process.env.FORCE_COLOR)),
)
process.exitCode = await loadgenMain(
  process.argv.slice(2),
  { out: (text) => console.log(text), note: (text) => console.error(text), paint },
  interrupt.signal,
)
