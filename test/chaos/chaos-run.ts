import { cpSync } from 'node:fs'
import { SeededRandom } from '@caskade/engine/testing'
import { type Verdict, Verification } from '@caskade/server/verify'
import { BucketMirror } from '../agreement/bucket-mirror.js'
import type { ChaosOptions } from './chaos-options.js'
import { type ChaosReport, chaosReport, messagesMax } from './chaos-report.js'
import { CheckedBackup } from './checked-backup.js'
import { IndexedRecords } from './indexed-records.js'
import { lowestReplicas } from './layout.js'
import { GeneratedRecords } from './load-generator.js'
import { addViolation, type Findings, printViolation } from './loaded-cluster.js'
import { disksFor, Machines } from './machines.js'
import { type NodeProcess, repairIntervalSeconds } from './node-process.js'
import { NodeProcesses } from './node-processes.js'
import { plans } from './plans.js'
import { ResourceWatch } from './resource-watch.js'

/** The default of the nodes. */
const requestTimeoutMs = 5000
/** The nodes correct a wrong clock, but not at once. */
const clockErrorMs = 5000

/** Starts a cluster in `directory`, and follows a plan while the clients of `caskade verify` use it. */
export async function chaosRun(options: ChaosOptions, directory: string, isIsolated: boolean): Promise<ChaosReport> {
  const { seconds, seed, speed, faults, records, rate, partitions, layout } = options
  const print = (line: string) =>
    options.json || console.log(`${(performance.now() / 1000).toFixed(1).padStart(6)} s  ${line}`)
  process.env.CASKADE_TEST_PARTITIONS = String(partitions)
  Object.assign(process.env, plans[options.plan]!.env)
  const machines = isIsolated ? await Machines.create(directory, disksFor(faults)) : undefined
  const nodes = await NodeProcesses.start(directory, options.nodes, machines, layout)
  if (layout) print(`replication factor ${layout.replicas}, zones in the order of joining: ${layout.zones.join(' ')}`)
  const write = (name: string, count: number, valueBytes: number) =>
    GeneratedRecords.write(name, count, valueBytes, nodes.members[0]!, directory)
  const stored = records > 0 ? await write('stored', records, 100) : undefined
  const used = rate > 0 ? await write('used', 1000, 1000) : undefined
  const target = { nodes: () => nodes.members, partitions, requestTimeoutMs, repairIntervalSeconds }
  const clients = new Verification(target, { seed, speed })
  clients.partitions.phase = 'start'
  const resources = new ResourceWatch(nodes)
  const findings: Findings = {
    faults: {},
    writableAfterKillMs: [],
    writableAfterCutMs: [],
    writableWithBrokenLinkMs: [],
    writableWithCoresMs: { writableAfterKillMs: [], writableAfterCutMs: [], writableWithBrokenLinkMs: [] },
    eventualWritesInSplit: [],
    demotedAfterMs: [],
    refusedStarts: 0,
    messages: [],
  }
  const indexedKinds = options.indexes
    ? (['strong', 'multi-master'] as const).slice(0, options.multiMaster ? 2 : 1)
    : []
  const indexed = indexedKinds.map((kind) => new IndexedRecords(() => nodes.members, new SeededRandom(seed), kind))
  const stopIndexed = () => Promise.all(indexed.map((each) => each.stop()))
  let verdict: Verdict | undefined
  let backup: CheckedBackup | undefined
  let mirror: BucketMirror | undefined
  let endLoad: (() => Promise<void>) | undefined
  try {
    if (options.history) await clients.addChangeStream({ switchesOn: true })
    await nodes.join()
    await nodes.complete()
    await clients.addStrongBucket()
    if (options.multiMaster) {
      nodes.bucketReplicasMin = layout ? lowestReplicas(layout) : 3
      await clients.addMultiMaster(nodes.bucketReplicasMin)
      const settings = { kind: 'multi-master', n: nodes.bucketReplicasMin }
      if (options.indexes) await nodes.members[0]!.ask(`buckets/${indexed[1]!.prefix}`, settings, 'PUT')
    }
    if (options.history && options.multiMaster) {
      mirror = new BucketMirror(() => nodes.members.map(({ http }) => `http://${http.host}:${http.port}`), clockErrorMs)
      mirror.mayReset = true
    }
    for (const each of indexed) await each.start()
    if (options.backup) backup = await CheckedBackup.start(nodes, directory)
    endLoad = await used?.use(rate, nodes.members)
    const checkStored = async (node: NodeProcess) => stored?.check(node)
    const cluster = { nodes, machines, clients, findings, checkStored, print }
    await plans[options.plan]!.run(cluster, { seconds, faults, random: new SeededRandom(seed) })
    await nodes.complete()
    print('reading and checking')
    await Promise.all([clients.stop(), endLoad?.(), stopIndexed()])
    verdict = await clients.check()
    for (const { violations } of verdict.checks) violations.slice(0, messagesMax).forEach(printViolation)
    for (const each of [stored, used]) await each?.check(nodes.members[0]!)
    for (const each of indexed) {
      await each.check()
      const { prefix, writes, queries, builds } = each
      print(`the indexes are sound under ${prefix} after ${writes} writes, ${queries} queries and ${builds} builds`)
    }
    const buckets = await mirror?.compare()
    if (mirror) print(`a mirror equals the ${buckets!.size} multi-master keys, after ${JSON.stringify(mirror.counts)}`)
    if (backup) print(`a restore of the backup equals the cluster's ${await backup.check(buckets)} records`)
    const damage = await nodes.scrub()
    if (damage !== undefined) addViolation(findings, `in the end, check --cluster says: ${damage}`)
    for (const node of nodes.all) node.throwIfCrashed()
  } catch (error) {
    addViolation(findings, String((error as Error).stack ?? error))
  }
  await Promise.all([backup?.stop().catch(() => {}), mirror?.stop()])
  await Promise.all([clients.close(), nodes.end(), endLoad?.().catch(() => {}), stopIndexed().catch(() => {})])
  // A node that is paused cannot answer.
  const late =
    verdict?.late.filter(
      ({ node, sentAtMs }) => !nodes.all[node]!.wasPausedBetween(sentAtMs, sentAtMs + requestTimeoutMs + 1000),
    ) ?? []
  const waits = late.map(({ node, sentAtMs }) => resources.waitedMs(node, sentAtMs, sentAtMs + requestTimeoutMs + 1000))
  for (const [i, { node, sentAtMs, request }] of late.slice(0, 10).entries())
    print(
      `node${node} did not answer a request of ${(sentAtMs / 1000).toFixed(1)} s in time: ${request}. ` +
        `It waited ${waits[i]} ms for a core meanwhile`,
    )
  const measured = {
    pastDeadline: late.length,
    pastDeadlineWithoutCore: waits.filter((ms) => ms >= 1000).length,
    convergedAfterMs: clients.multiMaster?.convergedAfterMs,
    conditionalWrites: clients.conditional?.acknowledged,
    ...resources.stop(),
  }
  const report = chaosReport(options, findings, verdict, measured)
  // Their own disks end with this process.
  if (report.violations > 0 && machines !== undefined && machines.disks !== 'shared')
    for (const node of nodes.all) cpSync(node.directory, `${node.directory}.data`, { recursive: true })
  return report
}
