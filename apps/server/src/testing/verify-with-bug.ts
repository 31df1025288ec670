// A child process that injects a deliberate bug, runs the checks of `caskade verify` against three nodes in several
// rounds, and prints each round's result.
import { register } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { type DeliberateBug, withoutInvariants } from './bug-hooks.js'

export interface BugRun {
  readonly bug?: DeliberateBug
  /** A second patch, for a bug that another rule would make up for. */
  readonly also?: DeliberateBug
  /** Whether each round temporarily isolates one node from the others. */
  readonly cuts?: boolean
  readonly multiMaster?: boolean
  readonly history?: boolean
  readonly roundsMax: number
  /**
   * Verification stops early once a round's printed result matches this regular expression. A different failure does
   * not stop it, since another check may detect the bug before the expected one.
   */
  readonly until?: string
}

const { bug, also, cuts, multiMaster, history, roundsMax, until }: BugRun = JSON.parse(process.argv[2]!)
// Each patch needs its own instance of the hooks.
for (const [i, data] of (bug === undefined ? [] : [bug, ...(also ? [also] : []), withoutInvariants]).entries())
  register(`./bug-hooks.js?${i}`, import.meta.url, { data })
const { createTestCluster } = await import('../test-cluster/index.js')
const { Verification } = await import('../cli/verify/verification.js')
const { verdictText } = await import('../cli/verify/verdict-text.js')

const [partitions, requestTimeoutMs] = [8, 1000]
const cluster = await createTestCluster({ nodes: 3, partitions, config: { requestTimeoutMs } })
const nodes = cluster.nodes.map(({ number, server: { resp, http } }) => ({ number, resp, http }))
for (let round = 1; round <= roundsMax; round++) {
  const verification = new Verification({ nodes: () => nodes, partitions, requestTimeoutMs }, { seed: round, speed: 4 })
  if (multiMaster) await verification.addMultiMaster()
  if (history) await verification.addChangeStream({ switchesOn: true })
  await delay(300)
  if (cuts) {
    verification.context.pace.hurry(100)
    await delay(50)
    cluster.partition(1 + (round % 3))
    await cluster.ready()
    await delay(500)
    cluster.heal()
    await cluster.ready()
  }
  const text = verdictText(await verification.check())
  await verification.close()
  process.stdout.write(text)
  if (until !== undefined && new RegExp(until).test(text)) break
}
await cluster.close()
