import { freePorts } from '@caskade/loadgen/testing'
import { ServerProcess } from '@caskade/server/processes'
import { TemporaryDirectory } from '../support/temporary-directory.js'

/** One start of a node. */
export interface NodeProcess {
  readonly server: ServerProcess
  isKilled: boolean
}

interface ClusterStatus {
  node: number
  withoutLeader: number
  withFewerCopies: number
  spareNodes: number
  nodes: { node: number; leads: number }[]
}

/** A node logs the HTTP requests that fail for lack of a peer. Their clients check the outcome. */
const timedOut = /"event":"request-failed".*"code":"CASKADE_(UNCERTAIN|UNAVAILABLE)"/

export const nodeIndexes = [0, 1, 2]

/** A cluster of three processes that a test pauses, kills and starts again. */
export class ThreeNodes implements AsyncDisposable {
  readonly #directory = new TemporaryDirectory()
  readonly #args: readonly string[]
  readonly #peerPorts = freePorts(3)
  readonly #latest: NodeProcess[] = []
  readonly #all: NodeProcess[] = []

  constructor(args: readonly string[]) {
    this.#args = args
  }

  at(index: number): NodeProcess {
    return this.#latest[index]!
  }

  async start(index: number): Promise<void> {
    const ports = await this.#peerPorts
    const args = [...this.#args, '--peer-port', `${ports[index]}`, '--machine', `m${index}`, '--log-level', 'warn']
    if (index > 0) args.push('--join', `127.0.0.1:${ports[0]}`)
    const server = await ServerProcess.spawn({ directory: `${this.#directory.path}/${index}`, args })
    const node = { server, isKilled: false }
    this.#all.push(node)
    await server.ready()
    this.#latest[index] = node
  }

  async kill(index: number): Promise<void> {
    this.at(index).isKilled = true
    await this.at(index).server.signal('SIGKILL')
  }

  pause(index: number): void {
    this.at(index).server.child.kill('SIGSTOP')
  }

  resume(index: number): void {
    this.at(index).server.child.kill('SIGCONT')
  }

  /** Sends a GET, or with `body` a PUT, to the HTTP API. */
  request(index: number, path: string, body?: object): Promise<Response> {
    const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return fetch(`http://127.0.0.1:${this.at(index).server.httpPort}/api/v1/${path}`, body && put)
  }

  async status(index: number): Promise<ClusterStatus> {
    return (await this.request(index, 'cluster')).json() as Promise<ClusterStatus>
  }

  /** Returns the unexpected exits and the logged errors, also those of killed processes. */
  problems(): string[] {
    return this.#all.flatMap(({ server: { exit, output }, isKilled }) => [
      ...(exit !== undefined && !isKilled ? [`a node has ended with ${exit}: ${output.slice(-3000)}`] : []),
      ...output
        .split('\n')
        .filter((line) => /"level":"(error|fatal)"|broken invariant/.test(line) && !timedOut.test(line)),
    ])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map(({ server }) => server.signal('SIGKILL')))
    this.#directory[Symbol.dispose]()
  }
}
