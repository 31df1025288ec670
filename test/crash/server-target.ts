import { execFile } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { caskadePath, ServerProcess } from '@caskade/server/processes'
import type { CrashTarget, RunningTarget, Writer } from './crash-target.js'
import type { RoundPlan } from './round-plan.js'
import type { Operation } from './workload.js'

const run = promisify(execFile)

function serverArguments({ memtableBytes, durability, mmap }: RoundPlan): string[] {
  return ['--memtable-bytes', String(memtableBytes), '--durability', durability, '--mmap', mmap]
}

/** The Redis commands of an operation. */
function commands({ kind, writes }: Operation): string[][] {
  switch (kind) {
    case 'set':
      return [['SET', writes[0]![0], writes[0]![1]!]]
    case 'del':
      return [['DEL', ...writes.map(([key]) => key)]]
    case 'increment':
      return [['INCR', writes[0]![0]]]
    case 'mset':
      return [['MSET', ...writes.flatMap(([key, value]) => [key, value!])]]
    case 'multi':
      return [
        ['MULTI'],
        ...writes.map(([key, value]) => (value === undefined ? ['DEL', key] : ['SET', key, value])),
        ['EXEC'],
      ]
  }
}

/** Describes the last reply to an operation if it is wrong; else returns `undefined`. */
function wrongReply({ kind, writes }: Operation, reply: string): string | undefined {
  const right = {
    set: () => reply === '+OK\r\n',
    mset: () => reply === '+OK\r\n',
    del: () => /^:\d+\r\n$/.test(reply),
    increment: () => reply === `:${writes[0]![1]}\r\n`,
    multi: () => reply.startsWith(`*${writes.length}\r\n`) && !reply.includes('\n-'),
  }[kind]()
  if (right) return undefined
  const keys = writes.map(([key]) => key).join(', ')
  return `${kind} of ${keys.slice(0, 100)}: ${JSON.stringify(reply)}`
}

/** Writes until the connection is cut. Returns the errors before that. */
async function writeUntilCut(port: number, { workload, ledger }: Writer, depthMax: number): Promise<string[]> {
  // The server may be killed before the connection is made.
  const client = await RespClient.connect(port).catch(() => undefined)
  if (client === undefined) return []
  const inFlight: { operation: Operation; replies: number }[] = []
  for (;;) {
    if (inFlight.length <= depthMax / 2) {
      const sent: Buffer[] = []
      while (inFlight.length < depthMax) {
        const operation = workload.next()
        const parts = commands(operation)
        ledger.issue(operation)
        inFlight.push({ operation, replies: parts.length })
        sent.push(...parts.map(encodeCommand))
      }
      client.send(Buffer.concat(sent))
    }
    const { operation, replies: expected } = inFlight[0]!
    const replies = await client.replies(expected)
    if (replies.length < expected) return []
    inFlight.shift()
    ledger.acknowledge()
    const wrong = wrongReply(operation, replies.at(-1)!)
    if (wrong !== undefined) {
      client.close()
      return [wrong]
    }
  }
}

class RunningServer implements RunningTarget {
  readonly #server: ServerProcess

  constructor(server: ServerProcess) {
    this.#server = server
  }

  get respPort(): number {
    return this.#server.respPort
  }

  async readAll(): Promise<Map<string, string>> {
    const client = await RespClient.connect(this.#server.respPort)
    const ask = async (...command: string[]) => {
      const reply = await client.call(...command)
      if (!reply.startsWith('*')) throw new Error(`${command[0]} was answered ${JSON.stringify(reply)}`)
      return stringsIn(reply)
    }
    const keys = new Set<string>()
    let cursor = '0'
    do {
      const [next, ...page] = await ask('SCAN', cursor, 'COUNT', '1000')
      for (const key of page) keys.add(key!)
      cursor = next!
    } while (cursor !== '0')
    const records = new Map<string, string>()
    const list = [...keys]
    for (let at = 0; at < list.length; at += 100) {
      const page = list.slice(at, at + 100)
      const values = await ask('MGET', ...page)
      for (const [i, key] of page.entries()) records.set(key, values[i] ?? 'SCAN returned the key, MGET no value')
    }
    client.close()
    return records
  }

  async write(writers: readonly Writer[], { depthMax }: RoundPlan): Promise<string[]> {
    const { respPort } = this.#server
    return (await Promise.all(writers.map((writer) => writeUntilCut(respPort, writer, depthMax)))).flat()
  }

  async kill(): Promise<void> {
    await this.#server.signal('SIGKILL')
  }

  async close(): Promise<void> {
    const exit = await this.#server.signal('SIGTERM')
    if (exit !== 0) throw new Error(`after SIGTERM the server ended with ${exit}:\n${this.#server.output}`)
    await run(process.execPath, [caskadePath, 'check', this.#server.directory])
  }
}

export const serverTarget = {
  async killDuringStart(directory, plan, afterMs) {
    const server = await ServerProcess.spawn({ directory, args: serverArguments(plan) })
    await delay(afterMs)
    await server.signal('SIGKILL')
  },
  async start(directory, plan) {
    return new RunningServer(await ServerProcess.start({ directory, args: serverArguments(plan) }))
  },
} satisfies CrashTarget
