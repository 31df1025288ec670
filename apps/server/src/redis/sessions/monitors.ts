import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command, Reply } from '../command.js'
import type { CommandHost } from '../host/command-host.js'
import type { Receiver } from '../pubsub/channels.js'

/**
 * Sends executed commands to the connections that have sent MONITOR. The lines are queued like a subscriber's messages,
 * with the same size limit.
 */
export class Monitors {
  /** Whether any connection is monitoring. Callers skip `show` and `watch` otherwise. */
  isOn = false
  readonly #readers = new Set<Receiver>()
  /**
   * While a script or an EXEC is running, buffers the MONITOR lines of the commands inside it. The `watch` method sends
   * the lines afterwards.
   */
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

  /** Shows a command to all monitors. As in Redis, admin commands are omitted. */
  show(session: MonitoredClient, command: Command, args: CommandArguments): void {
    if (command.flagNames.includes('admin')) return
    const line = monitorLine(session, command, args)
    if (this.#held === undefined) return void this.#send(line)
    this.#held.push(line)
    this.#heldBytes += line.length
    if (this.#heldBytes > session.node.limits.subscriberBytesMax)
      for (const reader of this.#readers) reader.close('a script or a transaction has too many lines for MONITOR')
  }

  /**
   * Runs a command and shows it to the monitors, unless it is postponed. A script is shown before the commands that it
   * calls, and an EXEC after its commands.
   */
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

const argumentBytesMax = 1 << 20

const named: Record<number, string> = { 7: 'a', 8: 'b', 9: 't', 10: 'n', 13: 'r', 34: '"', 92: '\\' }
const escapes = Array.from({ length: 256 }, (_, byte) => `\\${named[byte] ?? `x${byte.toString(16).padStart(2, '0')}`}`)
const escaped = (text: string): string => text.replace(/[^ !#-[\]-~]/g, (letter) => escapes[letter.charCodeAt(0)]!)

interface MonitoredClient {
  readonly node: Pick<CommandHost, 'clock' | 'time' | 'limits'>
  readonly database: number
  readonly link: { readonly address: string }
}

/** Formats a command as a MONITOR status reply, such as `+1800000000.123000 [0 127.0.0.1:50000] "get" "a"`. */
function monitorLine({ node, database, link }: MonitoredClient, { isSecret }: Command, args: CommandArguments): Buffer {
  let line = `+${((node.clock() - node.time.offsetMs) / 1000).toFixed(3)}000 [${database} ${link.address}]`
  let i = 0
  for (
    let remainingBytes = argumentBytesMax;
    i < args.count && remainingBytes > 0;
    remainingBytes -= args.length(i++) + 1
  ) {
    const cut = Math.max(0, args.length(i) - remainingBytes)
    if (isSecret?.(i, args) === true) line += ' "(redacted)"'
    else {
      const text = escaped(args.bytes.toString('latin1', args.start(i), args.end(i) - cut))
      line += cut === 0 ? ` "${text}"` : ` "${text}... (${cut} more bytes)"`
    }
  }
  if (i < args.count) line += ` "... (${args.count - i} more arguments)"`
  return Buffer.from(`${line}\r\n`, 'latin1')
}
