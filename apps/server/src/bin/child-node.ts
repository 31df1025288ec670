// The program of a `ChildNode`. It ends with its parent, also after `kill -9`.
import { once } from 'node:events'
import { rmdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { main } from '#command'
import type { ChildMessage } from '../cli/child-node.js'
import type { Parent } from '../cli/command-context.js'

const isDemo = process.argv[2] === 'demo'
// Without a callback it would be an error if the parent has ended.
const send = (message: ChildMessage) => void process.send!(message, () => {})
let isReady = false

function removeData(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  // The last node removes the directory of the demo.
  rmdirSync(dirname(directory))
}

async function disconnected(): Promise<void> {
  if (process.connected) await once(process, 'disconnect')
  if (isReady && !isDemo) return
  // A node that waits to join has no requests to finish, and may wait for ever.
  try {
    if (isDemo) removeData(process.env.CASKADE_DATA_DIR!)
  } finally {
    process.exit()
  }
}

const parent: Parent = {
  stopped: disconnected(),
  ready(info) {
    isReady = true
    send({ ready: info })
  },
  removed: () => send({ isRemoved: true }),
  ...(isDemo && { killDemoNode: (node) => send({ kill: node }) }),
}
process.exit(
  await main(['server'], { out: process.stdout, err: process.stderr, input: process.stdin, parent }, process.env),
)
