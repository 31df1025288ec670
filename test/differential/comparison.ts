import { setTimeout as sleep } from 'node:timers/promises'
import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { fullReads } from './large-steps.js'
import { type Step, stepText } from './steps.js'

type Value = Buffer | number | null | string | Value[]

/** Those that the steps write to. */
const databases = ['15', '1', '0']
const triesMax = 20

/** An error is a string. */
function send(client: RespClient, step: Step): Promise<Value[]> {
  client.send(Buffer.concat(step.map(encodeCommand)))
  return client.values(step.length, (message) => `-${message}`)
}

const shown = (value: Value | undefined) =>
  Array.isArray(value) ? `${value.length} items` : JSON.stringify(`${value}`.slice(0, 300))

/** The first one. */
function differenceOf(standalone: Value, cluster: Value | undefined): string | undefined {
  if (standalone === cluster || (Buffer.isBuffer(standalone) && Buffer.isBuffer(cluster) && standalone.equals(cluster)))
    return undefined
  if (!Array.isArray(standalone) || !Array.isArray(cluster) || standalone.length !== cluster.length)
    return `\n  alone:   ${shown(standalone)}\n  cluster: ${shown(cluster)}`
  for (const [i, item] of standalone.entries()) {
    const difference = differenceOf(item, cluster[i])
    if (difference !== undefined) return `[${i}]${difference}`
  }
  return undefined
}

/** Sends the same steps to a node alone and to random nodes of a cluster. It throws at the first difference. */
export class Comparison {
  /** While partitions move, TRYAGAIN is allowed. The step is sent again, so it must have had no effect. */
  isGrowing = false
  readonly #seed: number
  readonly #random: SeededRandom
  readonly #standalonePort: number
  readonly #clusterPorts: () => readonly number[]
  readonly #clients = new Map<number, RespClient>()

  constructor(seed: number, standalonePort: number, clusterPorts: () => readonly number[]) {
    this.#seed = seed
    this.#random = new SeededRandom(seed)
    this.#standalonePort = standalonePort
    this.#clusterPorts = clusterPorts
  }

  /** Returns the replies. */
  async same(step: Step): Promise<Value[]> {
    const port = this.#random.pick(this.#clusterPorts())
    const standalone = await this.#send(this.#standalonePort, step)
    let cluster = await this.#send(port, step)
    const mayRetry = (reply: Value | undefined) =>
      this.isGrowing && typeof reply === 'string' && reply.startsWith('-TRYAGAIN')
    for (let tries = 1; tries < triesMax && mayRetry(cluster.at(-1)); tries++)
      cluster = await sleep(200).then(() => this.#send(port, step))
    this.#check(port, step, standalone, cluster)
    return standalone
  }

  async allSame(steps: Iterable<Step>): Promise<void> {
    for (const step of steps) await this.same(step)
  }

  /** The names, types, times of expiry and values of all keys. */
  async sameData(): Promise<void> {
    for (const database of databases) {
      for (const port of [this.#standalonePort, ...this.#clusterPorts()]) await this.#send(port, [['SELECT', database]])
      await this.same([['DBSIZE']])
      const [keys] = await this.same([['KEYS', '*']])
      for (const key of keys as Buffer[]) {
        await this.same([['PEXPIRETIME', key]])
        const [type] = await this.same([['TYPE', key]])
        const [read, ...options] = fullReads[`${type}`]!
        await this.same([[read, key, ...options]])
        if (`${type}` === 'stream') await this.same([['XINFO', 'GROUPS', key]])
      }
    }
  }

  /** The errors of each node of the cluster. The node alone does not get the step, so `sameData` finds any effect. */
  async errorsInCluster(step: Step): Promise<string[]> {
    const errors: string[] = []
    for (const port of this.#clusterPorts())
      errors.push((await this.#send(port, step)).filter((reply) => typeof reply === 'string').join(' '))
    return errors
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }

  async #send(port: number, step: Step): Promise<Value[]> {
    if (!this.#clients.has(port)) this.#clients.set(port, await RespClient.connect(port))
    const replies = await send(this.#clients.get(port)!, step)
    if (replies.length < step.length) throw new Error(`${this.#where(port, step)}\nthe connection was closed`)
    return replies
  }

  #check(port: number, step: Step, standalone: Value[], cluster: Value[]): void {
    const difference = differenceOf(standalone, cluster)
    if (difference !== undefined) throw new Error(`${this.#where(port, step)}\nreply ${difference}`)
  }

  #where(port: number, step: Step): string {
    const ports = this.#clusterPorts()
    const node = port === this.#standalonePort ? 'the node alone' : `node ${ports.indexOf(port) + 1} of ${ports.length}`
    return `CASKADE_TEST_SEED=${this.#seed}, at ${node}: ${stepText(step)}`
  }
}
