import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { onTestFinished } from 'vitest'

/** A reply in one line, without lengths of strings: `*2 a :1`. */
const shortened = (reply: string) =>
  reply
    .replace(/\$\d+\r\n/g, '')
    .replaceAll('\r\n', ' ')
    .trimEnd()

/** A connection for one test. Commands are words with blanks between them, and replies are shortened. */
export async function redisClient({ resp }: { resp: { port: number } }) {
  const raw = await RespClient.connect(resp.port)
  onTestFinished(() => raw.close())
  const read = async (count: number) => (await raw.replies(count)).map(shortened)
  /** Sends the commands at once. */
  const all = (...commands: string[]) => {
    raw.send(Buffer.concat(commands.map((command) => encodeCommand(command.split(' ')))))
    return read(commands.length)
  }
  return { raw, read, all, last: async (...commands: string[]) => (await all(...commands)).at(-1)! }
}
