import { Random } from '@caskade/loadgen/random'
import { Connection } from './connection.js'
import type { FunctionWork } from './function-work.js'
import { inLockstep } from './lockstep.js'
import { login } from './requests.js'
import type { Row } from './rows.js'
import { workOf } from './script.js'
import { type Setup, startSetup } from './setup.js'

export interface Sizes {
  readonly keys: number
  /** The requests, pipelines or batches of each row. */
  readonly requests: number
}

/** For each row, the tokens that each function executes per key. `server`: the directory of a built server package. */
export async function measureBuild(
  server: string,
  rows: readonly Row[],
  { keys, requests }: Sizes,
  progress: (text: string) => void,
): Promise<Map<Row, FunctionWork[]>> {
  const found = new Map<Row, FunctionWork[]>()
  for (const name of new Set(rows.map(({ setup }) => setup))) {
    progress(name)
    await using setup = await startSetup(server, name, keys)
    for (const row of rows.filter((each) => each.setup === name)) found.set(row, await measureRow(setup, row, requests))
  }
  return found
}

async function measureRow({ nodes, keysByNode }: Setup, row: Row, requests: number): Promise<FunctionWork[]> {
  const random = new Random(1)
  // Choosing the leader first gives each run the same sequence of leaders, wherever the partitions are.
  const nextKey = (): string => random.pick(row.isAtLeader ? keysByNode[0]! : random.pick(keysByNode))
  using connection = await Connection.open(nodes[0]!.ports[row.port])
  const send = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++)
      await inLockstep(nodes, connection.send(row.exchangeOf(Array.from({ length: row.depth }, nextKey))))
  }
  const takeCoverage = async () => (await Promise.all(nodes.map((node) => node.takeCoverage()))).flat()

  if (row.port === 'resp') await inLockstep(nodes, connection.send(login))
  // The first requests load modules and allocate buffers.
  await send(Math.ceil(requests / 8))
  await takeCoverage()
  await send(requests)
  return workOf(await takeCoverage()).map((work) => ({ ...work, tokens: work.tokens / (requests * row.depth) }))
}
