import { join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { expect, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { Machine } from './machine.js'

/** Long enough for a busy machine. */
export const pollOptions = { timeout: 90_000, interval: 200 }

export const config = { partitions: 16, memtableBytes: 4 << 20, logLevel: 'warn' }

/** The machines of one cluster. They are numbered from 1, and all others join the first one. */
export class Machines {
  readonly all: Machine[] = []
  readonly #directory = new TemporaryDirectory()

  /** None of them runs yet. */
  static async create(count: number): Promise<Machines> {
    const machines = new Machines()
    const ports = await freePorts(3 * count)
    for (let i = 0; i < count; i++) {
      const name = `machine-${i + 1}`
      const own = { peer: ports[3 * i]!, resp: ports[3 * i + 1]!, http: ports[3 * i + 2]! }
      const first = i === 0 ? [] : [`127.0.0.1:${ports[0]}`]
      machines.all.push(
        new Machine(join(machines.#directory.path, name), own, { ...config, machine: name, join: first }),
      )
    }
    return machines
  }

  at(number: number): Machine {
    return this.all[number - 1]!
  }

  /** Resolves when all running nodes say that any one may end, and each leads its share. */
  async complete(): Promise<void> {
    await vi.waitFor(async () => {
      for (const machine of this.all.filter(({ isRunning }) => isRunning)) {
        const cluster = await machine.get<{ nodes: { leads: number }[] }>('cluster')
        expect(cluster, JSON.stringify(cluster) + machine.output).toMatchObject({
          withoutLeader: 0,
          withFewerCopies: 0,
          spareNodes: 1,
        })
        const leads = cluster.nodes.map((node) => node.leads)
        expect(Math.max(...leads) - Math.min(...leads)).toBeLessThan(2)
      }
    }, pollOptions)
  }

  async end(): Promise<void> {
    await Promise.all(this.all.map((machine) => machine.stop('SIGKILL')))
    this.#directory[Symbol.dispose]()
  }
}
