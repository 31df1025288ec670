import { RespClient } from '@caskade/loadgen/testing'
import { expect } from 'vitest'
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

/** `node` runs this program, and the other leaders a release without HyperLogLogs and the empty key. */
export async function expectProtocol7Refusals(node: ReleaseNode): Promise<void> {
  expect(await repliesTo(node, 'PFADD KEY a')).toEqual([expect.stringContaining("'PFADD': update all nodes"), ':1\r\n'])
  expect(await repliesTo(node, 'MULTI', 'PFADD KEY a', 'EXEC')).toEqual([
    expect.stringMatching(/^-EXECABORT.*upgrade finish/),
  ])
  expect(await repliesTo(node, 'MGET  KEY')).toEqual([expect.stringContaining('invalid key')])
}
