import { readdirSync, readFileSync } from 'node:fs'
import { growthOf, type Sample } from '../soak/growth.js'
import type { NodeProcesses } from './node-processes.js'

/** Of a figure of all processes. */
export interface ResourceUse {
  /** The greatest value of any process, for each tenth of the run. */
  readonly overTime: readonly number[]
  /** The greatest rise of a trend line, in the second half of the life of a process that lived for half of the run. */
  readonly grown: number | undefined
}

const metrics = {
  /** Without mapped files, which the kernel may drop at any time. */
  memoryMiB: (pid: number) => Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024,
  descriptors: (pid: number) => readdirSync(`/proc/${pid}/fd`).length,
}
type Metric = keyof typeof metrics

/** For how long the main thread of a process could have run, but had to wait for a core. */
const waitedMsOf = (pid: number): number => Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[1]) / 1e6

/** The same for several processes together. 0 for one that has ended, or without /proc. */
export function waitedMsOfAll(pids: readonly number[]): number {
  let ms = 0
  for (const pid of pids)
    try {
      ms += waitedMsOf(pid)
    } catch {}
  return ms
}

/** Samples the memory and the descriptors of all nodes, once a second. */
export class ResourceWatch {
  /** By process. */
  readonly #samples: Record<Metric, Map<number, Sample[]>> = { memoryMiB: new Map(), descriptors: new Map() }
  /** `node`: its number. */
  readonly #waits: { node: number; pid: number; atMs: number; waitedMs: number }[] = []
  readonly #timer: NodeJS.Timeout
  #seconds = 0

  constructor(nodes: NodeProcesses) {
    this.#timer = setInterval(() => {
      for (const { number, server } of nodes.members) this.#sample(number, server!.pid)
      this.#seconds++
    }, 1000)
  }

  stop(): Record<Metric, ResourceUse> {
    clearInterval(this.#timer)
    return { memoryMiB: this.#useOf('memoryMiB'), descriptors: this.#useOf('descriptors') }
  }

  /** For how long a node has waited for a core between these times, give or take a second at each end. */
  waitedMs(node: number, fromMs: number, toMs: number): number {
    const waits = this.#waits.filter((each) => each.node === node && each.atMs > fromMs - 500 && each.atMs < toMs + 500)
    const [first] = waits
    const last = waits.findLast(({ pid }) => pid === first!.pid)
    return last === undefined ? 0 : Math.round(last.waitedMs - first!.waitedMs)
  }

  #sample(node: number, pid: number): void {
    try {
      for (const metric of Object.keys(metrics) as Metric[]) {
        const samples = this.#samples[metric].get(pid) ?? []
        samples.push({ seconds: this.#seconds, value: metrics[metric](pid) })
        this.#samples[metric].set(pid, samples)
      }
      this.#waits.push({ node, pid, atMs: performance.now(), waitedMs: waitedMsOf(pid) })
    } catch {
      // The process has ended, or this system has no /proc.
    }
  }

  #useOf(metric: Metric): ResourceUse {
    const lives = [...this.#samples[metric].values()]
    const overTime: number[] = []
    for (const { seconds, value } of lives.flat()) {
      const tenth = Math.floor((10 * seconds) / this.#seconds)
      overTime[tenth] = Math.max(overTime[tenth] ?? 0, Math.round(value))
    }
    const rises = lives
      .filter(({ length }) => length >= this.#seconds / 2)
      .map((life) => growthOf(life.slice(life.length >> 1)).grown)
    return { overTime: overTime.flat(), grown: rises.length === 0 ? undefined : Math.round(Math.max(...rises)) }
  }
}
