import type { NodeProcess } from './node-process.js'

/**
 * Checks that no two processes mint under the same actor, which is how a dot would be reused. An actor counts once its
 * epoch is durable. Until then its dots do not leave the process, and a crash erases them together with the epoch.
 */
export class ActorWatch {
  readonly #processes = new Map<number, NodeProcess>()

  /** Call it after each turn of the process. Returns a violation, if any. */
  onTurn(process: NodeProcess | undefined, durableTicket: number): string | undefined {
    const epoch = process?.node?.epoch
    if (process === undefined || epoch === undefined || epoch.counterFloor === 0) return undefined
    if (epoch.ticket > durableTicket) return undefined
    const earlier = this.#processes.get(epoch.actor)
    if (earlier === process) return undefined
    this.#processes.set(epoch.actor, process)
    return earlier && `the minting epoch ${epoch.epoch} of a member is used by a second process`
  }
}
