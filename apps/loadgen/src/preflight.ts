import { connectEventOf, connectTo, type Target } from '@caskade/client/internal'
import { CommandBuffer } from './command-buffer.js'
import type { Driver } from './driver.js'
import { readOperation } from './workload.js'

/**
 * Thrown before the load begins if the server is unreachable, speaks another protocol, or refuses a read. The message
 * gives the address and the cause.
 */
export class PreflightError extends Error {}

/** Sends one read on one connection, to find a wrong address, protocol or password before the load begins. */
export async function preflight(target: Target, protocol: string, driver: Driver, timeoutMs: number): Promise<void> {
  const where = `${target.host}:${target.port}`
  const out = new CommandBuffer()
  let authRepliesLeft = driver.encodeAuth(out)
  driver.read(out, new Float64Array(1), 1)
  const socket = connectTo(target)
  const failure = await new Promise<string | undefined>((resolve) => {
    let received: Buffer = Buffer.alloc(0)
    socket.setTimeout(timeoutMs, () => resolve(`${where} did not answer a ${protocol} read within ${timeoutMs} ms`))
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (target.tls !== undefined && error.syscall !== 'connect' && error.syscall !== 'getaddrinfo')
        resolve(`no TLS connection to ${where} (${error.code}): check the port, --tls-ca-file and --tls-cert-file`)
      resolve(
        `nothing answers at ${where} (${error.code ?? error.message}): ` +
          'start a node there, or give the address of one',
      )
    })
    socket.on('close', () => resolve(`${where} closed the connection without an answer: is this its ${protocol} port?`))
    socket.on(connectEventOf(target), () => socket.write(out.bytes.subarray(0, out.length)))
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk])
      let at = 0
      try {
        while (at < received.length) {
          const next = driver.parse(received, at, received.length, readOperation, authRepliesLeft > 0 ? 0 : 1)
          if (next < 0) break
          at = next
          const { status, errorMessage } = driver.reply
          if (status === 'error') return resolve(`${where} refuses a read: ${errorMessage}${advice(errorMessage)}`)
          if (authRepliesLeft-- === 0) return resolve(undefined)
        }
      } catch (error) {
        return resolve(`${where} does not speak ${protocol}: ${(error as Error).message}`)
      }
      received = received.subarray(at)
    })
  })
  socket.destroy()
  if (failure !== undefined) throw new PreflightError(failure)
}

function advice(message: string): string {
  return /NOAUTH|WRONGPASS|unauthor|password/i.test(message) ? ' (pass --password or set CASKADE_PASSWORD)' : ''
}
