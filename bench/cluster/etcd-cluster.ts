import { once } from 'node:events'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { freePort } from '@caskade/loadgen/testing'
import { Program } from '@caskade/server/processes'
import { MeasuredServer } from '../redis/measured-server.js'
import { temporaryDirectory } from '../runner/index.js'
import { keyOf, type Load, LoadClient, valueBytes } from './cluster-load.js'
import { allKeys, type MeasuredCluster, usageOf } from './measured-cluster.js'

/** A field of a protobuf message. Its number is below 16, its bytes are fewer than 128. */
const field = (number: number, bytes: Buffer) => Buffer.concat([Buffer.from([number * 8 + 2, bytes.length]), bytes])
const value = field(2, Buffer.alloc(valueBytes, 'v'))
/** `RangeRequest` and `PutRequest` of etcd's rpc.proto. */
const get = (number: number) => field(1, Buffer.from(keyOf(number)))
const put = (number: number) => Buffer.concat([get(number), value])

/** A call of gRPC without its library, which would take more processor time. */
async function call(session: ClientHttp2Session, method: string, message: Buffer): Promise<void> {
  const stream = session.request({
    ':method': 'POST',
    ':path': `/etcdserverpb.KV/${method}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  const head = Buffer.alloc(5)
  head.writeUInt32BE(message.length, 1)
  stream.end(Buffer.concat([head, message]))
  stream.resume()
  const [trailers] = await once(stream, 'trailers')
  if (trailers['grpc-status'] !== '0') throw new Error(`etcd: ${trailers['grpc-message']}`)
}

/** Has no pipelines: it sends as many requests at once. */
class EtcdClient extends LoadClient {
  readonly #session: ClientHttp2Session

  constructor(port: number, load: Load) {
    super(load)
    this.#session = connectHttp2(`http://127.0.0.1:${port}`)
  }

  protected send(): void {
    const { pipeline, next, reads } = this.load
    const calls = Array.from({ length: pipeline }, () => {
      if (Math.random() < reads) return call(this.#session, 'Range', get(next()))
      this.written++
      return call(this.#session, 'Put', put(next()))
    })
    Promise.all(calls).then(
      () => this.answered(),
      (error: Error) => {
        this.failure = error.message
        this.answered()
      },
    )
  }

  close(): void {
    this.#session.close()
  }
}

/** Many keys in each transaction: one by one would take minutes. */
async function fill(port: number, keys: number): Promise<void> {
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  let at = 0
  const write = async () => {
    while (at < keys) {
      const count = Math.min(100, keys - at)
      // `TxnRequest.success` and `RequestOp.request_put`.
      const puts = Array.from({ length: count }, () => field(2, field(2, put(at++))))
      await call(session, 'Txn', Buffer.concat(puts))
    }
  }
  await Promise.all(Array.from({ length: 16 }, write))
  session.close()
}

/** Three nodes. Clients that know the leader all go there. */
export async function startEtcdCluster(command: string, keys: number): Promise<MeasuredCluster> {
  const nodes: { name: string; port: number; peers: string }[] = []
  for (const name of ['n1', 'n2', 'n3'])
    nodes.push({ name, port: await freePort(), peers: `http://127.0.0.1:${await freePort()}` })
  const text = (port: number, path: string) => fetch(`http://127.0.0.1:${port}/${path}`).then((reply) => reply.text())
  const isHealthy = (port: number) =>
    text(port, 'health').then(
      (health) => health.includes('"true"'),
      () => false,
    )
  const servers = await Promise.all(
    nodes.map(({ name, port, peers }) => {
      const clients = `http://127.0.0.1:${port}`
      const options = {
        name,
        'data-dir': temporaryDirectory().path,
        'listen-client-urls': clients,
        'advertise-client-urls': clients,
        'listen-peer-urls': peers,
        'initial-advertise-peer-urls': peers,
        'initial-cluster': nodes.map((node) => `${node.name}=${node.peers}`).join(),
        'quota-backend-bytes': 8 * 2 ** 30,
        'log-level': 'error',
      }
      const args = Object.entries(options).map(([option, setting]) => `--${option}=${setting}`)
      return new MeasuredServer(port, new Program([command, ...args])).ready(isHealthy)
    }),
  )
  const all = allKeys(keys)
  const anywhere = nodes.map(({ port }) => ({ port, keys: all }))
  const metrics = await Promise.all(nodes.map(({ port }) => text(port, 'metrics')))
  const leaders = anywhere.filter((_, i) => metrics[i]!.includes('\netcd_server_is_leader 1'))
  await fill(leaders[0]!.port, keys)
  return {
    leaders,
    anywhere,
    connect: (port, load) => new EtcdClient(port, load),
    // Go has no main thread, and etcd nothing to add for the long run.
    usage: () => usageOf(servers).then((usage) => ({ ...usage, mainUs: usage.cpuUs })),
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()))),
  }
}
