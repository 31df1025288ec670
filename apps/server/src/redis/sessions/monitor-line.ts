import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command } from '../command.js'
import type { CommandHost } from '../host/command-host.js'

const argumentBytesMax = 1 << 20

const named: Record<number, string> = { 7: 'a', 8: 'b', 9: 't', 10: 'n', 13: 'r', 34: '"', 92: '\\' }
const escapes = Array.from({ length: 256 }, (_, byte) => `\\${named[byte] ?? `x${byte.toString(16).padStart(2, '0')}`}`)
const escaped = (text: string): string => text.replace(/[^ !#-[\]-~]/g, (letter) => escapes[letter.charCodeAt(0)]!)

export interface MonitoredClient {
  readonly node: Pick<CommandHost, 'clock' | 'limits'>
  readonly database: number
  readonly link: { readonly address: string }
}

/** Formats a command as a MONITOR status reply, such as `+1800000000.123000 [0 127.0.0.1:50000] "get" "a"`. */
export function monitorLine(
  { node, database, link }: MonitoredClient,
  { isSecret }: Command,
  args: CommandArguments,
): Buffer {
  let line = `+${(node.clock() / 1000).toFixed(3)}000 [${database} ${link.address}]`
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
