import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync, rmSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { caskadePath, nodeFlags, ServerProcess } from '@caskade/server/processes'
import { Redis } from 'ioredis'
import { cpuUsOf } from '../redis/measured-server.js'
import { rounded, sum, temporaryDirectory } from '../runner/index.js'

interface BulkUsage {
  wallSeconds: number
  nodesUs: number
  commandUs: number
  /** Sampled peaks, of the node that gets the requests and of the command. Resident memory is without mapped files. */
  nodeHeapBytes: number
  nodeRssBytes: number
  commandRssBytes: number
  loopDelayMs: number
}

const anonymousBytesOf = (pid: number): number =>
  1024 * Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0)

const keyOf = (index: number): string => `user:${Math.imul(index, 0x9e3779b1) >>> 0}`
const urlOf = ({ httpPort }: ServerProcess): string => `http://127.0.0.1:${httpPort}`

/** Three nodes with default settings, and the commands of an operator. */
export class BulkCluster implements AsyncDisposable {
  redis!: Redis
  readonly #nodes: ServerProcess[] = []
  readonly #peerPorts: number[] = []
  /** CPU time of the processes that have been stopped. */
  #endedUs = 0
  #flags: string[] = []
  #commandsUs = 0
  #commandRssBytes = 0

  static async start(partitions: number): Promise<BulkCluster> {
    const cluster = new BulkCluster()
    const ports = [await freePort(), await freePort(), await freePort()]
    cluster.#flags = [`--partitions=${partitions}`, `--join=${ports.map((port) => `127.0.0.1:${port}`)}`]
    cluster.#peerPorts.push(...ports)
    await Promise.all(ports.map((_, index) => cluster.#startNode(index)))
    await cluster.#settled()
    cluster.redis = new Redis(cluster.#nodes[0]!.respPort, '127.0.0.1')
    return cluster
  }

  get #url(): string {
    return urlOf(this.#nodes[0]!)
  }

  /** A node that has run before gets its directory and its ports again. */
  async #startNode(index: number): Promise<void> {
    const { directory = temporaryDirectory().path, respPort, httpPort } = this.#nodes[index] ?? {}
    const port = this.#peerPorts[index]
    const args = [...this.#flags, `--peer-port=${port}`, `--machine=m${port}`]
    this.#nodes[index] = await ServerProcess.start({ directory, respPort, httpPort, args, readyTimeoutMs: 600_000 })
  }

  async #stopNode(index: number, signal: NodeJS.Signals): Promise<void> {
    this.#endedUs += cpuUsOf(`/proc/${this.#nodes[index]!.pid}`)
    await this.#nodes[index]!.signal(signal)
  }

  /** Kills all nodes but the first, which the measurement samples, and starts them again. */
  async restart(): Promise<void> {
    await Promise.all([1, 2].map((index) => this.#stopNode(index, 'SIGKILL')))
    await Promise.all([1, 2].map((index) => this.#startNode(index)))
    await this.#settled()
  }

  /** Replaces the cluster with an empty one at the same ports. */
  async wipe(): Promise<void> {
    this.redis.disconnect()
    await Promise.all(this.#nodes.map((_, index) => this.#stopNode(index, 'SIGKILL')))
    for (const { directory } of this.#nodes) rmSync(directory, { recursive: true })
    await Promise.all(this.#nodes.map((_, index) => this.#startNode(index)))
    await this.#settled()
    await this.redis.connect()
  }

  /** The third node starts again with an empty disk, and gets all its records from the others. */
  async loseDisk(keys: number): Promise<void> {
    await this.#stopNode(2, 'SIGKILL')
    rmSync(this.#nodes[2]!.directory, { recursive: true })
    await this.#startNode(2)
    await this.#settled()
    for (let index = 0; index < keys; index += Math.ceil(keys / 500)) {
      const answer = await fetch(`${urlOf(this.#nodes[2]!)}/api/v1/kv/${keyOf(index)}?consistency=one`)
      if (!(await answer.text()).includes('city')) throw new Error(`the refilled node lacks ${keyOf(index)}`)
    }
  }

  /** Waits until all nodes lead partitions, and none is moving. */
  async #settled(): Promise<void> {
    for (; ; await delay(1000)) {
      const report = (await (await fetch(`${this.#url}/api/v1/cluster`)).json()) as {
        nodes?: { holds: number; leads: number }[]
      }
      if (report.nodes?.length !== this.#nodes.length) continue
      const holds = report.nodes.filter(({ leads }) => leads > 0).map(({ holds }) => holds)
      if (holds.length === this.#nodes.length && Math.max(...holds) <= 1.02 * Math.min(...holds) + 1) return
    }
  }

  async grow(): Promise<void> {
    await this.#startNode(this.#peerPorts.push(await freePort()) - 1)
    await this.#settled()
  }

  /** JSON of 100 bytes, in three pipelines of 1,000 through one node, and not in key order. */
  async load(keys: number): Promise<void> {
    await Promise.all([0, 1000, 2000].map((start) => this.#loadFrom(start, keys)))
  }

  async #loadFrom(start: number, keys: number): Promise<void> {
    for (let first = start; first < keys; first += 3000) {
      const random = randomBytes(25_000).toString('hex')
      const commands = Array.from({ length: Math.min(1000, keys - first) }, (_, i) => [
        'set',
        keyOf(first + i),
        `{"city":"c${i}","note":"${random.slice(50 * i, 50 * i + 50)}${'x'.repeat(25)}"}`,
      ])
      while ((await this.redis.pipeline(commands).exec())!.some(([error]) => error !== null)) await delay(100)
    }
  }

  async caskade(...words: string[]): Promise<void> {
    const args = [...nodeFlags, caskadePath, ...words, `--url=${this.#url}`]
    const running = promisify(execFile)(process.execPath, args)
    const timer = setInterval(() => {
      this.#commandRssBytes = Math.max(this.#commandRssBytes, anonymousBytesOf(running.child.pid!))
    }, 100)
    running.child.on('exit', () => clearInterval(timer))
    const beforeUs = cpuUsOf('/proc/self', true)
    await running
    this.#commandsUs += cpuUsOf('/proc/self', true) - beforeUs
  }

  async measure(work: () => Promise<unknown>): Promise<BulkUsage> {
    const nodesUs = () => this.#endedUs + sum(this.#nodes.map(({ pid }) => cpuUsOf(`/proc/${pid}`)))
    const before = { ms: performance.now(), nodesUs: nodesUs(), commandUs: this.#commandsUs }
    const peaks = { nodeHeapBytes: 0, nodeRssBytes: 0, loopDelayMs: 0 }
    const sample = async () => {
      const text = await (await fetch(`${this.#url}/metrics`)).text()
      const metric = (name: string) => Number(new RegExp(`^caskade_${name} (\\S+)`, 'm').exec(text)![1])
      peaks.nodeHeapBytes = Math.max(peaks.nodeHeapBytes, metric('process_heap_used_bytes'))
      peaks.nodeRssBytes = Math.max(peaks.nodeRssBytes, anonymousBytesOf(this.#nodes[0]!.pid))
      peaks.loopDelayMs = Math.max(peaks.loopDelayMs, Math.round(1000 * metric('event_loop_delay_max_seconds')))
    }
    this.#commandRssBytes = 0
    const timer = setInterval(sample, 1000)
    await work().finally(() => clearInterval(timer))
    const used = {
      wallSeconds: rounded((performance.now() - before.ms) / 1000),
      nodesUs: nodesUs() - before.nodesUs,
      commandUs: this.#commandsUs - before.commandUs,
    }
    await sample()
    return { ...used, ...peaks, commandRssBytes: this.#commandRssBytes }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.redis.disconnect()
    await Promise.all(this.#nodes.map((node) => node[Symbol.asyncDispose]()))
  }
}
