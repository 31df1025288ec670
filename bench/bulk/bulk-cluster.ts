import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { freePort } from '@caskade/loadgen/testing'
import { caskadePath, nodeFlags } from '@caskade/server/processes'
import { Redis } from 'ioredis'
import { cpuUsOf, startCaskade } from '../redis/measured-server.js'
import { rounded, sum } from '../runner/index.js'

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

/** Three nodes with default settings, and the commands of an operator. */
export class BulkCluster implements AsyncDisposable {
  redis!: Redis
  readonly #nodes: Awaited<ReturnType<typeof startCaskade>>[] = []
  #flags: string[] = []
  #commandRssBytes = 0

  static async start(partitions: number): Promise<BulkCluster> {
    const cluster = new BulkCluster()
    const ports = [await freePort(), await freePort(), await freePort()]
    cluster.#flags = [`--partitions=${partitions}`, `--join=${ports.map((port) => `127.0.0.1:${port}`)}`]
    await Promise.all(ports.map((port) => cluster.#startNode(port)))
    await cluster.#settled()
    cluster.redis = new Redis(cluster.#nodes[0]!.port, '127.0.0.1')
    return cluster
  }

  async #startNode(port: number): Promise<void> {
    this.#nodes.push(await startCaskade([], { args: [...this.#flags, `--peer-port=${port}`, `--machine=m${port}`] }))
  }

  /** Waits until all nodes lead partitions, and none is moving. */
  async #settled(): Promise<void> {
    for (; ; await delay(1000)) {
      const report = (await (await fetch(`${this.#nodes[0]!.url}/api/v1/cluster`)).json()) as {
        nodes?: { holds: number; leads: number }[]
      }
      const holds = report.nodes?.filter(({ leads }) => leads > 0).map(({ holds }) => holds) ?? []
      if (holds.length === this.#nodes.length && Math.max(...holds) <= 1.02 * Math.min(...holds) + 1) return
    }
  }

  async grow(): Promise<void> {
    await this.#startNode(await freePort())
    await this.#settled()
  }

  /** JSON of 100 bytes, in pipelines of 1,000 through one node, and not in key order. */
  async load(keys: number): Promise<void> {
    for (let first = 0; first < keys; first += 1000) {
      const random = randomBytes(25_000).toString('hex')
      const commands = Array.from({ length: Math.min(1000, keys - first) }, (_, i) => [
        'set',
        `user:${Math.imul(first + i, 0x9e3779b1) >>> 0}`,
        `{"city":"c${i}","note":"${random.slice(50 * i, 50 * i + 50)}${'x'.repeat(25)}"}`,
      ])
      while ((await this.redis.pipeline(commands).exec())!.some(([error]) => error !== null)) await delay(100)
    }
  }

  async caskade(...words: string[]): Promise<void> {
    const args = [...nodeFlags, caskadePath, ...words, `--url=${this.#nodes[0]!.url}`]
    const running = promisify(execFile)(process.execPath, args)
    const timer = setInterval(() => {
      this.#commandRssBytes = Math.max(this.#commandRssBytes, anonymousBytesOf(running.child.pid!))
    }, 100)
    running.child.on('exit', () => clearInterval(timer))
    await running
  }

  async measure(work: () => Promise<unknown>): Promise<BulkUsage> {
    const nodesUs = () => sum(this.#nodes.map((node) => node.cpuUs()))
    const before = { ms: performance.now(), nodesUs: nodesUs(), commandUs: cpuUsOf('/proc/self', true) }
    const peaks = { nodeHeapBytes: 0, nodeRssBytes: 0, loopDelayMs: 0 }
    const sample = async () => {
      const { url, program } = this.#nodes[0]!
      const text = await (await fetch(`${url}/metrics`)).text()
      const metric = (name: string) => Number(new RegExp(`^caskade_${name} (\\S+)`, 'm').exec(text)![1])
      peaks.nodeHeapBytes = Math.max(peaks.nodeHeapBytes, metric('process_heap_used_bytes'))
      peaks.nodeRssBytes = Math.max(peaks.nodeRssBytes, anonymousBytesOf(program.pid))
      peaks.loopDelayMs = Math.max(peaks.loopDelayMs, Math.round(1000 * metric('event_loop_delay_max_seconds')))
    }
    this.#commandRssBytes = 0
    const timer = setInterval(sample, 1000)
    await work().finally(() => clearInterval(timer))
    const used = {
      wallSeconds: rounded((performance.now() - before.ms) / 1000),
      nodesUs: nodesUs() - before.nodesUs,
      commandUs: cpuUsOf('/proc/self', true) - before.commandUs,
    }
    await sample()
    return { ...used, ...peaks, commandRssBytes: this.#commandRssBytes }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.redis.disconnect()
    await Promise.all(this.#nodes.map((node) => node[Symbol.asyncDispose]()))
  }
}
