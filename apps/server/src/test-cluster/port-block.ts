import { randomInt } from 'node:crypto'
import type { Server } from 'node:net'
import { holdPort, listenOnce } from '@caskade/loadgen/internal'

/** Linux, macOS and Windows hand out no port below 32768 by themselves. */
const firstPort = 28_000
const blockCount = 590
const blockLength = 8
const triesMax = 200

/**
 * Ports that a node keeps while it is stopped. The first port of a block is listened on all the time, and tells other test
 * clusters, also those of other processes, that the block is taken.
 */
export class PortBlock {
  /** The seven that can be used. */
  readonly ports: readonly number[]
  readonly #marker: Server

  private constructor(marker: Server, ports: readonly number[]) {
    this.#marker = marker
    this.ports = ports
  }

  static async acquire(host: string): Promise<PortBlock> {
    for (let tries = 1; ; tries++) {
      const first = firstPort + blockLength * randomInt(blockCount)
      const ports = Array.from({ length: blockLength - 1 }, (_, i) => first + 1 + i)
      let marker: Server | undefined
      try {
        marker = await holdPort(first, host)
        for (const port of ports) await listenOnce(port, host)
        return new PortBlock(marker, ports)
      } catch (error) {
        if (marker !== undefined) await close(marker)
        // Windows says EACCES for the ranges that it has reserved.
        const isTaken = ['EADDRINUSE', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')
        if (!isTaken || tries === triesMax) throw error
      }
    }
  }

  release(): Promise<void> {
    return close(this.#marker)
  }
}

const close = (server: Server): Promise<void> => new Promise((resolve) => server.close(() => resolve()))
