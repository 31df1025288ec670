import { randomBytes } from 'node:crypto'
import { encodeCommand, RespClient } from '@caskade/client/internal'
import type { LoadedCluster } from './loaded-cluster.js'
import type { NodeProcess } from './node-process.js'

type Words = (string | Uint8Array)[]

const isAnswered = (reply: string | undefined): reply is string => reply !== undefined && !reply.startsWith('-')

async function pipeline({ resp }: NodeProcess, commands: readonly Words[]): Promise<string[]> {
  const client = await RespClient.connect(resp.port, resp.host)
  client.send(Buffer.concat(commands.map((words) => encodeCommand(words))))
  return client.replies(commands.length).finally(() => client.close())
}

const anyRunning = ({ nodes }: LoadedCluster): NodeProcess => nodes.members.find(({ isRunning }) => isRunning)!

/** Repeats each command until its reply is no error. */
export async function callAll(cluster: LoadedCluster, commands: readonly Words[]): Promise<string[]> {
  const replies: string[] = []
  const attempt = async () => {
    const open = [...commands.keys()].filter((i) => !isAnswered(replies[i]))
    const answers = await pipeline(
      anyRunning(cluster),
      open.map((i) => commands[i]!),
    )
    for (const [at, i] of open.entries()) replies[i] = answers[at] ?? '-no reply'
    return replies.find((reply) => reply.startsWith('-'))
  }
  await cluster.nodes.until('commands fail', attempt, 120_000)
  return replies
}

/** Overwrites a few keys until so many bytes are acknowledged. Keys whose partitions are down are left out. */
export async function writeBytes(cluster: LoadedCluster, bytes: number): Promise<void> {
  const value = randomBytes(32 << 10)
  let left = bytes
  await cluster.nodes.until('too few writes are acknowledged', async () => {
    let keys = Array.from({ length: 32 }, (_, i) => `bulk${i}`)
    while (left > 0 && keys.length > 0) {
      const replies = await pipeline(
        anyRunning(cluster),
        keys.map((key) => ['SET', key, value]),
      )
      keys = keys.filter((_, i) => isAnswered(replies[i]))
      left -= keys.length * value.length
    }
    return left > 0 ? `${left} bytes are left` : undefined
  })
}
