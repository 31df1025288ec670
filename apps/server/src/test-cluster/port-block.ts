import { randomInt } from 'node:crypto'
import type { Server } from 'node:net'
import { holdPort, listenOnce } from '@caskade/loadgen/internal'

/**
 * Start of the test clusters' port range, which ends below 32768. Linux, macOS and Windows assign no ephemeral ports
 * there.
 */
const firstPort = 28_000
const blockCount = 590
const blockLength = 8
const triesMax = 200

/**
 * A block of ports that stays reserved for a node even while the node is stopped. A listener on the block's first port
 * marks the block as taken for other test clusters, including those of other processes.
 */
export class PortBlock {
  /** The block's seven usable ports. They follow its first port, on which a listener marks the block as taken. */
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
        // Windows reports EACCES for the port ranges that it has reserved.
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
