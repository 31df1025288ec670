// Entry point of a `ChildNode` process. The process exits when its parent does, even after `kill -9`.

import { once } from 'node:events'
import { rmdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { avoidMiscompiledLoops } from '@caskade/engine/internal/node-version'
import { main } from '#command'
import type { Parent } from '../cli/command-context.js'
import type { ChildMessage } from '../cli/server/child-node.js'

const isDemo = process.argv[2] === 'demo'
// The empty callback discards the error that `process.send` would emit if the parent has exited.
const send = (message: ChildMessage) => void process.send!(message, () => {})
let isReady = false

function removeData(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  // Remove the parent directory, which all demo nodes share. This fails for all but the last node, because the
  // directory is not empty until then.
  rmdirSync(dirname(directory))
}

async function disconnected(): Promise<void> {
  if (process.connected) await once(process, 'disconnect')
  if (isReady && !isDemo) return
  // Exit immediately. A demo's data is disposable, and a node that is still waiting to join has no requests to drain
  // and might wait forever.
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
  await main(
    ['server'],
    { out: process.stdout, err: process.stderr, input: process.stdin, parent },
    process.env,
    avoidMiscompiledLoops,
  ),
)
