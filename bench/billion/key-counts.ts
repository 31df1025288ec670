import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { RespClient } from '@caskade/loadgen/testing'
import { caskadePath, type ServerProcess } from '@caskade/server/processes'

const timeout = 60_000

const get = ({ httpPort }: ServerProcess, path: string): Promise<Response> =>
  fetch(`http://127.0.0.1:${httpPort}${path}`, { signal: AbortSignal.timeout(timeout) })

function numberIn(text: string, pattern: RegExp): number {
  const found = pattern.exec(text)
  if (found === null) throw new Error(`${pattern} is missing in: ${text.slice(0, 2000)}`)
  return Number(found[1]!.replaceAll(',', ''))
}

export const metricOf = async (server: ServerProcess, name: string): Promise<number> =>
  numberIn(await (await get(server, '/metrics')).text(), RegExp(`^caskade_${name} (\\S+)`, 'm'))

async function info({ respPort }: ServerProcess, ...sections: string[]): Promise<number> {
  const client = await RespClient.connect(respPort)
  client.socket.setTimeout(timeout, () => client.close())
  return numberIn(await client.call('INFO', ...sections).finally(() => client.close()), /db0:keys=(\d+)/)
}

/** The ways in which an operator looks at a server. Each returns the number of keys that it shows. */
export const keyCounts: Record<string, (server: ServerProcess) => Promise<number>> = {
  async 'caskade status'({ httpPort }) {
    const args = [caskadePath, 'status', '--url', `127.0.0.1:${httpPort}`]
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout }).catch((error) => {
      // The load can delay the event loop so much that the node is not ready. Then the command exits with 1.
      if (error.code === 1 && /^state +not ready: the event loop is [^;\n]+$/m.test(error.stdout)) return error
      throw error
    })
    return numberIn(stdout, /keys +about ([\d,]+)/)
  },
  INFO: (server) => info(server),
  'INFO keyspace': (server) => info(server, 'keyspace'),
  '/metrics': (server) => metricOf(server, 'store_keys'),
  async 'admin page'(server) {
    const pattern = /"keys":(\d+),/
    let text = ''
    for await (const chunk of (await get(server, '/page/events')).body!) {
      text += Buffer.from(chunk)
      if (pattern.test(text)) break
    }
    return numberIn(text, pattern)
  },
}
