import { encodeCommand, type RespClient } from '@caskade/loadgen/testing'

const atOnce = 500

function* batches(count: number): Generator<number[]> {
  for (let first = 0; first < count; first += atOnce)
    yield Array.from({ length: Math.min(atOnce, count - first) }, (_, i) => first + i)
}

async function send(client: RespClient, commands: string[][]): Promise<void> {
  client.send(Buffer.concat(commands.map(encodeCommand)))
  const replies = await client.replies(commands.length)
  const problem = replies.length < commands.length ? 'no reply' : replies.find((reply) => reply.startsWith('-'))
  if (problem !== undefined) throw new Error(`${commands[0]![0]} has failed: ${problem}`)
}

/** `start`: the name of a command and its key. `member` gives the words that follow for each member. */
export async function addMembers(
  client: RespClient,
  start: string,
  count: number,
  member: (i: number) => string,
): Promise<void> {
  for (const batch of batches(count)) await send(client, [[start, ...batch.map(member)].join(' ').split(' ')])
}

export async function addKeys(client: RespClient, count: number, command: (i: number) => string): Promise<void> {
  for (const batch of batches(count))
    await send(
      client,
      batch.map((i) => command(i).split(' ')),
    )
}
