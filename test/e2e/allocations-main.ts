// Program of a child process: three nodes in its main thread, and clients in a worker. Prints the bytes that the nodes
// allocate for an operation at pipeline 16, round by round, until they are at most the number that is its argument.
import { once } from 'node:events'
import { Session } from 'node:inspector/promises'
import { connect } from 'node:net'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'

interface Target {
  readonly port: number
  /** Those that this node leads. */
  readonly keys: readonly string[]
}

const [connectionsPerNode, pipeline, batches, roundsMax] = [16, 16, 100, 60]
const operations = 3 * connectionsPerNode * pipeline * batches
const value = 'v'.repeat(100)

/** 70 % reads. */
function commandOf(key: string): string {
  const named = `$${key.length}\r\n${key}\r\n`
  return Math.random() < 0.7 ? `*2\r\n$3\r\nGET\r\n${named}` : `*3\r\n$3\r\nSET\r\n${named}$100\r\n${value}\r\n`
}

async function runClient({ port, keys }: Target): Promise<void> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1')
  const chunks = socket[Symbol.asyncIterator]()
  for (let batch = 0; batch < batches; batch++) {
    socket.write(
      Array.from({ length: pipeline }, () => commandOf(keys[Math.floor(Math.random() * keys.length)]!)).join(''),
    )
    for (let replies = ''; (replies.match(/(\+OK|\$-1|v)\r\n/g)?.length ?? 0) < pipeline;) {
      replies += (await chunks.next()).value
      if (/^-/m.test(replies)) throw new Error(replies)
    }
  }
  socket.destroy()
}

async function measure(bytesMax: number): Promise<void> {
  const { createTestCluster } = await import('@caskade/server/testing')
  const cluster = await createTestCluster({ nodes: 3, partitions: 1024, config: { requestTimeoutMs: 60_000 } })
  const keys = Array.from({ length: 30_000 }, (_, i) => `key:${i}`)
  const targets = cluster.nodes.map(({ server: { resp, partitions } }): Target => {
    const leads = (key: string) => partitions!.node.strong!.isLeader(partitions!.of(Buffer.from(key), 0, key.length))
    return { port: resp.port, keys: keys.filter(leads) }
  })
  const worker = new Worker(new URL(import.meta.url), { workerData: targets })
  const session = new Session()
  session.connect()
  type Sampled = { selfSize: number; children: Sampled[] }
  const sizeOf = ({ selfSize, children }: Sampled): number =>
    children.reduce((sum, each) => sum + sizeOf(each), selfSize)
  const all = {
    samplingInterval: 65_536,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  }
  // In the first rounds the code is not optimized yet, and allocates more.
  for (let round = 0, bytes = Number.POSITIVE_INFINITY; round < roundsMax && bytes > bytesMax; round++) {
    await session.post('HeapProfiler.startSampling', all)
    worker.postMessage(round)
    await once(worker, 'message')
    bytes = Math.round(sizeOf((await session.post('HeapProfiler.stopSampling')).profile.head) / operations)
    console.log(bytes)
  }
  await worker.terminate()
  await cluster.close()
}

if (isMainThread) await measure(Number(process.argv[2]))
else
  parentPort!.on('message', async () => {
    const targets = workerData as Target[]
    await Promise.all(targets.flatMap((target) => Array.from({ length: connectionsPerNode }, () => runClient(target))))
    parentPort!.postMessage('done')
  })
