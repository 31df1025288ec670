import type { KeyRange } from '@caskade/engine'
import { openInline, PowerCutStorage, SimulatedRuntime } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { RespServer, Router } from '@caskade/server/simulated'
import { expect, onTestFinished } from 'vitest'
import { collectionPlan } from '../plans/collection-plans.js'
import type { Plan } from '../plans/plan.js'
import { Trace } from '../world/trace.js'
import { modelDisk, World } from '../world/world.js'
import { caskadeCluster } from './caskade-cluster.js'

/** A database in simulated time. */
export interface Deployment {
  readonly routers: readonly Router[]
  command(...words: string[]): Promise<unknown>
  /** Lets time pass until the call has ended. */
  use<T>(call: (router: Router) => Promise<T>, node?: number): Promise<T>
  advance(ms: number): Promise<void>
}

export async function directory(): Promise<Deployment> {
  const runtime = new SimulatedRuntime()
  const options = { runtime, clock: runtime.wallMs, memtableBytes: 1 << 20 }
  const store = await openInline(new PowerCutStorage({ mapped: false }), options)
  const router = new Router({ store, runtime })
  const server = new RespServer({ store, router })
  const client = await RespClient.connect((await server.listen(0, '127.0.0.1')).port)
  onTestFinished(async () => {
    client.close()
    await runtime.finish(server.close(0))
    await store.close()
  })
  return {
    routers: [router],
    command: (...words) => client.call(...words),
    use: (call) => runtime.finish(call(router)),
    advance: (ms) => runtime.advance(ms),
  }
}

export async function cluster(
  seed = 1,
  nodes = 3,
  repair?: Plan['repair'],
  config: NonNullable<Plan['strong']>['config'] = {},
): Promise<Deployment & { world: World }> {
  const drawn = collectionPlan(seed, [])
  const plan = {
    ...drawn,
    ...(repair && { repair }),
    nodes,
    replicas: 3,
    strong: { ...drawn.strong!, owners: 3, config },
  }
  const times = { latencyMs: [1, 3], syncMs: [1, 3] } as const
  const world = new World({
    seed,
    ...times,
    ...caskadeCluster(plan),
    makeDisk: modelDisk,
    trace: new Trace(undefined),
  })
  for (const node of Array.from({ length: nodes }, () => world.addNode())) node.start()
  await world.run(3000)
  onTestFinished(() => expect(world.failures).toEqual([]))
  const server = (node: number) => world.nodes[node]!.process!.server!
  async function ended<T>(begin: (end: (result?: T, error?: Error) => void) => void): Promise<T> {
    let outcome: [T?, Error?] | undefined
    begin((...given) => (outcome = given))
    await world.run(world.nowMs + 60_000, () => outcome !== undefined)
    const [result, error] = outcome!
    if (error !== undefined) throw error
    return result!
  }
  return {
    world,
    get routers() {
      return world.nodes.flatMap(({ process }) => process?.server?.router ?? [])
    },
    command: (...words) => ended<string>((end) => server(1).call(words, end)),
    use: (call, node = 0) => ended((end) => server(node).use(call, end)),
    advance: (ms) => world.run(world.nowMs + ms),
  }
}

/** How many records of the range the fullest node has. */
export const stored = ({ routers }: Deployment, range: KeyRange): number =>
  Math.max(...routers.map(({ store }) => [...store.scan(range)].length))
