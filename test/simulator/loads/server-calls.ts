import type { SeededRandom } from '@caskade/engine/testing'
import type { RequestError, Router } from '@caskade/server/simulated'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'

const refusals = /UNAVAILABLE|OVERLOADED|DISK_FULL|READ_ONLY|CORRUPTION|UNKNOWN_INDEX|INDEX_NOT_READY/

/** Runs the calls of a load at the servers of multi-master buckets, and collects its violations. */
export class ServerCalls {
  readonly violations: string[] = []
  isStopped = false
  readonly #world: World
  readonly #random: SeededRandom

  constructor(world: World, random: SeededRandom) {
    this.#world = world
    this.#random = random
  }

  async repeat(pauseMs: number, action: () => unknown): Promise<void> {
    while (!this.isStopped) {
      await action()
      await this.sleep(2 * pauseMs * this.#random.next())
    }
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(ms, resolve))
  }

  pickNode(): SimulatedNode | undefined {
    const serving = this.#world.nodes.filter(
      ({ process }) => process?.server?.router.localMember?.buckets !== undefined,
    )
    return serving.length === 0 ? undefined : this.#random.pick(serving)
  }

  /** Resolves to `undefined` if the request fails, or its node does. */
  request<T>(
    node: SimulatedNode | undefined,
    what: string,
    run: (router: Router) => Promise<T>,
  ): Promise<T | undefined> {
    const world = this.#world
    if (node === undefined) return Promise.resolve(undefined)
    return new Promise((resolve) =>
      node.process!.server!.use(run, (result, error?: RequestError) => {
        world.trace.log(world.nowMs, `node ${node.index}: ${what}: ${error ?? result}`)
        if (error !== undefined && error.code !== 'CASKADE_UNCERTAIN' && !refusals.test(error.code))
          this.violations.push(`unexpected error of ${what}: ${error.stack}`)
        resolve(result)
      }),
    )
  }
}
