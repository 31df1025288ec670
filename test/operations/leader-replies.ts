import { RespClient } from '@caskade/loadgen/testing'
import type { ReleaseNode } from './release-node.js'

/** The different replies of a node to the last command, for keys of all leaders. */
export async function repliesTo(node: ReleaseNode, ...commands: string[]): Promise<string[]> {
  const client = await RespClient.connect(node.ports.resp)
  const replies: string[] = []
  for (let i = 0; i < 30; i++)
    for (const command of commands) replies[i] = await client.call(...command.replaceAll('KEY', `key:${i}`).split(' '))
  client.close()
  return [...new Set(replies)].sort()
}
