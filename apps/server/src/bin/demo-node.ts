// A node of `caskade demo`. Its first argument is its data directory. If the demo ends in any other way than by Ctrl-C,
// for example by `kill -9`, the node removes its data and ends too.
import { rmdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { main } from '../cli/main.js'

const [directory, ...args] = process.argv.slice(2) as [string, ...string[]]

process.on('disconnect', () => {
  try {
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
    // The last node removes the directory of the demo.
    rmdirSync(dirname(directory))
  } finally {
    process.exit()
  }
})

const killDemoNode = (node: number) => void process.send!(node)
const streams = { out: process.stdout, err: process.stderr, input: process.stdin, killDemoNode }
process.exit(await main(['server', '--data-dir', directory, ...args], streams, process.env))
