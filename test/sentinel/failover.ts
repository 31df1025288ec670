import { setTimeout as delay } from 'node:timers/promises'
import { RespClient } from '@caskade/loadgen/testing'
import type { Machines } from '../chaos/machines.js'
import type { NodeProcess } from '../chaos/node-process.js'
import type { NodeProcesses } from '../chaos/node-processes.js'
import { type Client, clientNames, clients } from './clients.js'

interface Fault {
  begin(node: NodeProcess, machines: Machines): Promise<void>
  end(node: NodeProcess, machines: Machines): Promise<void>
}

/** Only `kill` works without machines. */
export const faults: Record<string, Fault> = {
  kill: { begin: (node) => node.stop('SIGKILL'), end: (node) => node.start() },
  cable: {
    begin: ({ number }, machines) => machines.setCable(number, false),
    end: ({ number }, machines) => machines.setCable(number, true),
  },
  // Clients still reach the node.
  split: {
    begin: ({ number }, machines) =>
      machines.cut(
        [1, 2]
          .map((step) => (number + step) % 3)
          .flatMap((other) => [[number, other] as const, [other, number] as const]),
      ),
    end: (_, machines) => machines.cut([]),
  },
}

/** So many keys all but surely include one that the failed node has led. */
const keyCount = 12
/** It only ends what hangs. */
const waitMsMax = 120_000

export async function masterOf({ all }: NodeProcesses): Promise<NodeProcess> {
  const sentinel = await RespClient.connect(all[0]!.resp.port, all[0]!.resp.host)
  const reply = await sentinel.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster').finally(() => sentinel.close())
  return all.find(({ resp }) => reply.includes(`\n${resp.host}\r`) && reply.includes(`\n${resp.port}\r`))!
}

async function workThrough(name: string, client: Client, prefix: string): Promise<void> {
  let lastError: unknown
  const hang = setTimeout(() => {
    throw new Error(`${name} does not go on`, { cause: lastError })
  }, waitMsMax)
  for (let i = 0; i < keyCount;) {
    try {
      await client.work(`${prefix}:${i ** 3}`)
      i++
    } catch (error) {
      lastError = error
      await delay(20)
    }
  }
  clearTimeout(hang)
}

/**
 * For each client: the milliseconds from the fault until it has worked with `keyCount` keys. The master is also the first
 * Sentinel that the clients ask, which is the worst case.
 */
export async function pausesAfter(
  fault: () => Promise<void>,
  master: NodeProcess,
  { all }: NodeProcesses,
): Promise<[client: string, ms: number][]> {
  const sentinels = [...new Set([master, ...all])].map(({ resp }) => resp)
  const connected = await Promise.all(
    clientNames.map(async (name) => [name, await clients[name]!({ sentinels })] as const),
  )
  await Promise.all(connected.map(([name, client]) => workThrough(name, client, 'before')))
  const startMs = performance.now()
  await fault()
  return Promise.all(
    connected.map(async ([name, client]): Promise<[string, number]> => {
      await workThrough(name, client, 'after')
      const pauseMs = Math.round(performance.now() - startMs)
      await client.close()
      return [name, pauseMs]
    }),
  )
}
