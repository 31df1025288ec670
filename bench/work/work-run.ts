import type { Profiler } from 'node:inspector'
import { Random } from '@caskade/loadgen/random'
import { medianBy } from '../runner/index.js'
import { Connection } from './connection.js'
import { type FunctionWork, totalOf } from './function-work.js'
import { inLockstep } from './lockstep.js'
import { login } from './requests.js'
import type { Row } from './rows.js'
import { workOf } from './script.js'
import { type Setup, startSetup } from './setup.js'

/** The median round counts. That leaves out rare work, such as the growth of a buffer, which may fall into any row. */
const rounds = 3

export interface Sizes {
  readonly keys: number
  /** The requests, pipelines or batches of each round. */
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
  const keyChoice = new Random(1)
  using connection = await Connection.open(nodes[0]!.ports[row.port])
  const runRound = async (count: number): Promise<Profiler.ScriptCoverage[]> => {
    // Each round has the same sequence of leaders, wherever the partitions are.
    const leaderChoice = new Random(2)
    const nextKey = (): string => keyChoice.pick(row.isAtLeader ? keysByNode[0]! : leaderChoice.pick(keysByNode))
    for (let i = 0; i < count; i++)
      await inLockstep(nodes, connection.send(row.exchangeOf(Array.from({ length: row.depth }, nextKey))))
    return (await Promise.all(nodes.map((node) => node.takeCoverage()))).flat()
  }

  if (row.port === 'resp') await inLockstep(nodes, connection.send(login))
  // The first requests load modules and allocate buffers.
  await runRound(Math.ceil(requests / 4))
  const found: FunctionWork[][] = []
  for (let i = 0; i < rounds; i++) found.push(workOf(await runRound(requests)))
  return medianBy(found, totalOf).map((work) => ({ ...work, tokens: work.tokens / (requests * row.depth) }))
}
