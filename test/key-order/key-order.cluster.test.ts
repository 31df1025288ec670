import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { multiMasterCommands } from '@caskade/server/random-commands'
import { createTestCluster } from '@caskade/server/testing'
import { expect, test } from 'vitest'
import { RealPorts } from './real-ports.js'

const isRange = 'it works on a range of keys, and the simulator checks what it sees'
const hasNoRecords = 'it neither reads nor writes a record'

/** The routes for records and the methods of the package that the clients need not use, and why. */
const excused: Record<string, string> = {
  'GET /api/v1/kv': isRange,
  'POST /api/v1/kv/batch/clear': isRange,
  'transaction()': 'multi-master buckets refuse it',
  ...Object.fromEntries(['clear', 'keys', 'entries', 'scan', 'query', 'watch'].map((name) => [`${name}()`, isRange])),
  ...Object.fromEntries(
    ['with', 'session', 'history', 'createIndex', 'dropIndex', 'indexes', 'diskUsage', 'compact', 'close'].map(
      (name) => [`${name}()`, hasNoRecords],
    ),
  ),
}

async function routesOf(url: string): Promise<string[]> {
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as { paths: Record<string, object> }
  return Object.entries(paths)
    .filter(([path]) => path.startsWith('/api/v1/kv'))
    .flatMap(([path, methods]) => Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`))
}

const methodsOf = (db: object): string[] =>
  Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(db)))
    .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
    .map(([name]) => `${name}()`)

test('every command, route and call on a multi-master key has one order', { timeout: 240_000 }, async () => {
  const [partitions, requestTimeoutMs] = [2, 10_000]
  const config = { requestTimeoutMs }
  await using cluster = await createTestCluster({ nodes: 3, partitions, defaultBucket: 'multi-master', config })
  const nodes = cluster.nodes.map(({ number, host, port, url }) => ({
    number,
    resp: { host, port },
    http: { host, port: Number(new URL(url).port) },
  }))
  const running = () => nodes.filter(({ number }) => cluster.node(number).isRunning)
  await using ports = await RealPorts.open({ nodes: running, partitions, requestTimeoutMs }, 1)
  const clients = ports.clients('', 1, 2)
  const { counts, answeredNames } = clients
  const names = [...multiMasterCommands, ...(await routesOf(cluster.url)), ...methodsOf(ports.database())]
  const answers = async (count: number): Promise<void> => {
    const wanted = counts.answered + count
    await expect.poll(() => counts.answered, { timeout: 60_000 }).toBeGreaterThan(wanted)
  }

  const delays = monitorEventLoopDelay()
  delays.enable()
  clients.start()
  try {
    await answers(1000)
    const missing = () => names.filter((name) => !answeredNames.has(name) && !Object.hasOwn(excused, name))
    await expect.poll(missing, { timeout: 60_000 }).toEqual([])
    // On a busy machine the nodes stall, which is a fault too. The simulator always checks this.
    if (delays.max < 100e6) expect(counts, 'without faults').toMatchObject({ refused: 0, unknown: 0 })
    cluster.partition(cluster.leaderOf('a').number, { silent: true })
    await delay(1000)
    cluster.heal()
    await answers(300)
    const { number } = cluster.leaderOf('b')
    await cluster.kill(number)
    await answers(300)
    await cluster.restart(number)
    await cluster.ready()
    await answers(300)
  } finally {
    delays.disable()
    await clients.stop()
  }
  expect(await clients.check()).toEqual([])
  expect(counts.races).toBeGreaterThan(5)
  expect(names).toEqual(expect.arrayContaining(Object.keys(excused)))
})
