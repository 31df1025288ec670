// A leak check that runs as a child process. It uses test clusters, and prints the process's resources before, during
// and after. It exits with one cluster still open.
import { createHook } from 'node:async_hooks'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { createTestCluster } from '../test-cluster/index.js'

/** The creation stack trace of each live timer, including timers that do not keep the process alive. */
const timers = new Map<number, string | undefined>()
createHook({
  init(id, type) {
    const { stack } = type === 'Timeout' ? new Error() : { stack: undefined }
    // Ignore the timer with which Node's HTTP server caches the `Date` header for a second.
    if (stack !== undefined && !stack.includes('utcDate')) timers.set(id, stack)
  },
  destroy: (id) => timers.delete(id),
}).enable()

async function openResources() {
  // Wait a few event loop turns, because Node reports closed handles and cleared timers with a delay.
  for (let turn = 0; turn < 10; turn++) await setImmediate()
  return {
    timers: [...timers.values()],
    handles: process.getActiveResourcesInfo(),
    descriptors: readdirSync('/dev/fd').length,
    listeners: process.eventNames().map((name) => `${String(name)} ${process.listenerCount(name)}`),
    files: readdirSync(tmpdir()),
  }
}

/** Sends `text` on a new connection, waits for the first response, and leaves the connection open. */
function send(port: number, text: string): Promise<unknown> {
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  socket.write(text)
  return once(socket, 'data')
}

// Start and close one cluster before taking the baseline, because Node permanently opens a descriptor at its first
// `listen`.
const listeners = (await openResources()).listeners
await (await createTestCluster()).close()
const before = { ...(await openResources()), listeners }

const cluster = await createTestCluster({ nodes: 3, config: { keyspaceEvents: 'KEA' } })
await cluster.kill(2)
await cluster.restart(2)
for (const command of ['SUBSCRIBE c', 'MSET a 1 b 2', 'SET c 1 EX 100', 'PUBLISH c 1', 'EVAL "return 1" 0'])
  await send(cluster.port, `${command}\r\n`)
for (const path of ['/page/events', '/api/v1/cluster'])
  await send(cluster.node(1).server.http.port, `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
cluster.partition(1, { silent: true })
for (const command of ['MSET a 2 b 3', 'WAIT 5 0', 'PUBLISH c 2']) send(cluster.port, `${command}\r\n`).catch(() => {})
const during = await openResources()
await cluster.close()
const after = await openResources()

await createTestCluster()
process.stdout.write(JSON.stringify({ before, during, after }), () => process.exit())
