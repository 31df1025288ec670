import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { onTestFinished } from 'vitest'

/** Shortens a RESP reply to one line without string lengths, such as `*2 a :1`. */
const shortened = (reply: string) =>
  reply
    .replace(/\$\d+\r\n/g, '')
    .replaceAll('\r\n', ' ')
    .trimEnd()

/**
 * Opens a Redis connection that is closed after the test. Commands are space-separated strings, and replies are
 * shortened to one line.
 */
export async function redisClient({ resp }: { resp: { port: number } }) {
  const raw = await RespClient.connect(resp.port)
  onTestFinished(() => raw.close())
  const read = async (count: number) => (await raw.replies(count)).map(shortened)
  /** Sends the commands as one pipeline, and resolves to all replies. */
  const all = (...commands: string[]) => {
    raw.send(Buffer.concat(commands.map((command) => encodeCommand(command.split(' ')))))
    return read(commands.length)
  }
  return { raw, read, all, last: async (...commands: string[]) => (await all(...commands)).at(-1)! }
}
