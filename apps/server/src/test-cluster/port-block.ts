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
  readonly #mark: Server

  private constructor(mark: Server, ports: readonly number[]) {
    this.#mark = mark
    this.ports = ports
  }

  static async take(host: string): Promise<PortBlock> {
    for (let tries = 1; ; tries++) {
      const first = firstPort + blockLength * randomInt(blockCount)
      const ports = Array.from({ length: blockLength - 1 }, (_, i) => first + 1 + i)
      let mark: Server | undefined
      try {
        mark = await holdPort(first, host)
        for (const port of ports) await listenOnce(port, host)
        return new PortBlock(mark, ports)
      } catch (error) {
        if (mark !== undefined) await close(mark)
        // Windows says EACCES for the ranges that it has reserved.
        const isTaken = ['EADDRINUSE', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')
        if (!isTaken || tries === triesMax) throw error
      }
    }
  }

  release(): Promise<void> {
    return close(this.#mark)
  }
}

const close = (server: Server): Promise<void> => new Promise((resolve) => server.close(() => resolve()))
