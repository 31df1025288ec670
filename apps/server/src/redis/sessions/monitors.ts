import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command, Reply } from '../command.js'
import type { Receiver } from '../pubsub/channels.js'
import { type MonitoredClient, monitorLine } from './monitor-line.js'

/** The connections that have sent MONITOR. Their lines wait as the messages of a subscriber do, with the same bound. */
export class Monitors {
  /** There is a reader. Otherwise commands call neither `show` nor `watch`. */
  isOn = false
  readonly #readers = new Set<Receiver>()
  /** While `watch` runs: the lines of the commands within a script or an EXEC. */
  #held: Buffer[] | undefined
  #heldBytes = 0

  add(reader: Receiver): void {
    this.isOn = this.#readers.add(reader).size > 0
  }

  remove(reader: Receiver): void {
    this.#readers.delete(reader)
    this.isOn = this.#readers.size > 0
  }

  has(reader: Receiver): boolean {
    return this.#readers.has(reader)
  }

  /** As in Redis, commands for administrators are left out. */
  show(session: MonitoredClient, command: Command, args: CommandArguments): void {
    if (command.flagNames.includes('admin')) return
    const line = monitorLine(session, command, args)
    if (this.#held === undefined) return void this.#send(line)
    this.#held.push(line)
    this.#heldBytes += line.length
    if (this.#heldBytes > session.node.limits.subscriberBytesMax)
      for (const reader of this.#readers) reader.close('a script or a transaction has too many lines for MONITOR')
  }

  /** Runs the command and shows it, unless it is postponed. A script comes before its commands, and an EXEC after them. */
  watch(
    session: MonitoredClient & { readonly isPostponed: boolean },
    command: Command,
    args: CommandArguments,
    run: () => Promise<Reply> | undefined,
  ): Promise<Reply> | undefined {
    const within: Buffer[] = []
    let pending: Promise<Reply> | undefined
    this.#held = within
    this.#heldBytes = 0
    try {
      if (command.script !== undefined) this.show(session, command, args)
      pending = run()
    } finally {
      this.#held = undefined
    }
    if (session.isPostponed) return pending
    for (const line of within) this.#send(line)
    if (command.name !== 'exec' || pending === undefined) {
      if (command.script === undefined) this.show(session, command, args)
      return pending
    }
    const own = args.clone()
    return pending.then((reply) => (out) => {
      reply(out)
      this.show(session, command, own)
    })
  }

  #send(line: Buffer): void {
    for (const reader of this.#readers) reader.receive(line)
  }
}
