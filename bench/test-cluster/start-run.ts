import { once } from 'node:events'
import { connect } from 'node:net'
import { median } from '../runner/turns.js'

export async function* phase(nodes: number): AsyncGenerator<Record<string, number>> {
  let lastMs = performance.now()
  const lapMs = () => {
    const ms = performance.now() - lastMs
    lastMs += ms
    return ms
  }
  const { createTestCluster } = await import('@caskade/server/testing')
  const importMs = lapMs()
  const [starts, closes]: [number[], number[]] = [[], []]
  for (let call = 0; call <= 10; call++) {
    const cluster = await createTestCluster({ nodes })
    const socket = connect(cluster.port, cluster.host)
    socket.write('SET a 1\r\n')
    const reply = String(await once(socket, 'data'))
    if (reply !== '+OK\r\n') throw new Error(reply)
    starts.push(lapMs())
    socket.destroy()
    await cluster.close()
    closes.push(lapMs())
  }
  yield { importMs, firstMs: starts[0]!, laterMs: median(starts.slice(1)), closeMs: median(closes) }
}
