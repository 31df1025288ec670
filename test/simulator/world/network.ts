import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from './random-stream.js'

/** The most nodes of a run, including those that join later. */
export const nodesMax = 64

/** One direction between two nodes: `from * nodesMax + to`. */
export type Link = number

export const linkOf = (from: number, to: number): Link => from * nodesMax + to

/** The faults of an unreliable link. All but `delayMs` are probabilities for each frame. */
export interface Noise {
  loss: number
  /** A frame may overtake earlier ones. */
  reorder: number
  /** A delayed frame takes up to this much longer. */
  delay: number
  delayMs: number
}

export interface NetworkCounts {
  frames: number
  /** Lost because the link was cut. */
  cut: number
  lost: number
  reordered: number
  delayed: number
}

/**
 * The links between nodes. Without faults they deliver every frame once and in order. This class only computes when a
 * frame arrives; the caller delivers it.
 */
export class Network {
  readonly counts: NetworkCounts = { frames: 0, cut: 0, lost: 0, reordered: 0, delayed: 0 }
  readonly #seed: number
  readonly #latencyMs: readonly [min: number, max: number]
  /** How many faults cut each link at present. */
  readonly #cuts = new Uint16Array(nodesMax * nodesMax)
  readonly #noises = new Set<{ links: ReadonlySet<Link>; noise: Noise }>()
  readonly #randoms = new Map<Link, SeededRandom>()
  /** Frames that are not reordered arrive at this time or later. */
  readonly #lastArrivalMs = new Float64Array(nodesMax * nodesMax)

  constructor(seed: number, latencyMs: readonly [min: number, max: number]) {
    this.#seed = seed
    this.#latencyMs = latencyMs
  }

  /** Cuts links. Returns a function that ends this cut. */
  cut(links: ReadonlySet<Link>): () => void {
    for (const link of links) this.#cuts[link]!++
    return () => {
      for (const link of links) this.#cuts[link]!--
    }
  }

  disturb(links: ReadonlySet<Link>, noise: Noise): () => void {
    const entry = { links, noise }
    this.#noises.add(entry)
    return () => this.#noises.delete(entry)
  }

  /** Must also be checked when a frame arrives: a cut loses frames that are on their way. */
  isCut(link: Link): boolean {
    return this.#cuts[link]! > 0
  }

  /** When a frame sent now arrives. `undefined`: it is lost. As over TCP, none arrives twice. */
  arrival(link: Link, nowMs: number): number | undefined {
    this.counts.frames++
    const random = this.#random(link)
    if (this.isCut(link)) {
      this.counts.cut++
      return undefined
    }
    let arrivesAtMs = nowMs + this.#latency(random)
    let inOrder = true
    for (const { links, noise } of this.#noises) {
      if (!links.has(link)) continue
      if (random.chance(noise.loss)) {
        this.counts.lost++
        return undefined
      }
      if (random.chance(noise.delay)) {
        this.counts.delayed++
        arrivesAtMs += random.next() * noise.delayMs
      }
      if (random.chance(noise.reorder)) inOrder = false
    }
    if (inOrder) arrivesAtMs = Math.max(arrivesAtMs, this.#lastArrivalMs[link]!)
    else if (arrivesAtMs < this.#lastArrivalMs[link]!) this.counts.reordered++
    this.#lastArrivalMs[link] = Math.max(arrivesAtMs, this.#lastArrivalMs[link]!)
    return arrivesAtMs
  }

  #latency(random: SeededRandom): number {
    const [min, max] = this.#latencyMs
    // The product makes long latencies rare.
    return min + (max - min) * random.next() * random.next()
  }

  #random(link: Link): SeededRandom {
    let random = this.#randoms.get(link)
    if (random === undefined) {
      random = randomStream(this.#seed, `link ${link}`)
      this.#randoms.set(link, random)
    }
    return random
  }
}
