import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { testNode } from './testing/test-node.js'

test.runIf(process.platform === 'linux').each(['resp', 'http'] as const)(
  'a burst of connections to the %s port waits until a busy node accepts them',
  async (name) => {
    const { node } = await testNode()
    const count = Math.min(900, Number(readFileSync('/proc/sys/net/core/somaxconn', 'utf8')))
    const program = `for (let i = 0; i < ${count}; i++) {
      await new Promise((resolve) => net.connect(${node[name].port}, '127.0.0.1', resolve).unref())
      process.stdout.write('.')
    }`
    // This blocks the event loop of the node, so all connections stay in its listen backlog.
    const { stdout } = spawnSync(
      process.execPath,
      ['--input-type=module', '-e', `import net from 'node:net'\n${program}`],
      {
        timeout: 60_000,
      },
    )
    expect(stdout.length).toBe(count)
  },
)
