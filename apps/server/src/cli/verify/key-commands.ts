import { stringsIn } from '@caskade/client/internal'
import type { CommandResult, KeyCommand } from '@caskade/cluster/internal/checking'
import type { TargetNode } from './load.js'
import { type Failure, failureOf, type RespConnections } from './resp-connections.js'

export interface SentCommand {
  readonly key: string
  readonly command: Exclude<KeyCommand, { kind: 'compareAndSet' }>
}

/** A command's outcome. `wrongReply` holds a reply that is impossible for the command. */
export type CommandResponse = Failure | { readonly result: CommandResult } | { readonly wrongReply: string }

/** Sends commands through one of the nodes, and returns that node's number with the responses. */
export type SendCommands = (
  commands: readonly SentCommand[],
  nodes: readonly TargetNode[],
) => Promise<{ node: number | undefined; responses: CommandResponse[] }>

/** Sends the commands as one Redis pipeline. */
export const sendOverResp =
  (connections: RespConnections): SendCommands =>
  async (commands, nodes) => {
    const connection = await connections.acquire(nodes)
    if (connection === undefined) return { node: undefined, responses: commands.map(() => 'refused') }
    const replies = await connections.send(connection, commands.map(redisCommand))
    connections.release(connection)
    return {
      node: connection.node.number,
      responses: commands.map(({ command }, i) => parseReply(command, replies[i])),
    }
  }

function redisCommand({ key, command }: SentCommand): string[] {
  switch (command.kind) {
    case 'get':
      return ['GET', key]
    case 'set':
      return ['SET', key, command.value]
    case 'setIfAbsent':
      return ['SET', key, command.value, 'NX']
    case 'delete':
      return ['DEL', key]
    case 'increment':
      return ['INCRBY', key, String(command.by)]
    case 'append':
      return ['APPEND', key, command.value]
  }
}

function parseReply({ kind }: KeyCommand, reply: string | undefined): CommandResponse {
  if (reply === undefined) return 'uncertain'
  if (kind === 'get' && reply.startsWith('$')) return { result: stringsIn(reply)[0]! }
  if ((kind === 'set' || kind === 'setIfAbsent') && reply === '+OK\r\n') return { result: true }
  if (kind === 'setIfAbsent' && reply === '$-1\r\n') return { result: false }
  const number = /^:(-?\d+)\r\n$/.exec(reply)?.[1]
  if (number !== undefined && kind === 'delete') return { result: number === '1' }
  if (number !== undefined && (kind === 'increment' || kind === 'append')) return { result: Number(number) }
  return failureOf(reply) ?? { wrongReply: reply.slice(0, 200) }
}
