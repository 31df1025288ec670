import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect } from '@caskade/client'
import type { ClockSteps, StoreHistory, StoreIndexes } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { createTestCluster, type TestCluster, type TestClusterNode } from '@caskade/server/testing'
import { latin1, recordsOfServer, type StoredRecords } from '../support/stored-records.js'
import { type Copies, clusterSecret } from './copies.js'
import type { Deployment, Fault, Outcome } from './deployment.js'
import type { Operation, Route } from './operations.js'
import { call, send } from './server-requests.js'

/** A node alone or a cluster, with real files and sockets. */
export class ServerDeployment implements Deployment {
  readonly routes: readonly Route[] = [
    'single',
    'batch',
    'http',
    'range',
    'command',
    'command',
    'command',
    'multi',
    'multi',
    'multi',
    'script',
    'script',
  ]
  readonly takesRestores = true
  database!: Client
  #cluster!: TestCluster
  readonly #random: SeededRandom
  readonly #directory: string
  readonly #clockErrorsMs = new Map<number, number>()
  #requests = 0

  private constructor(random: SeededRandom, directory: string) {
    this.#random = random
    this.#directory = directory
  }

  /** `directory` gets the files at the end. The logs lie beside it. */
  static async start(
    nodes: number,
    random: SeededRandom,
    directory: string,
    collectionCacheBytes: number,
  ): Promise<ServerDeployment> {
    const deployment = new ServerDeployment(random, directory)
    const config = (node: number) => ({
      clock: () => Date.now() + (deployment.#clockErrorsMs.get(node) ?? 0),
      memtableBytes: 1 << 20,
      collectionCacheBytes,
      requestTimeoutMs: 30_000,
      clusterSecret,
      logLevel: 'info',
      logFile: `${directory}-node-${node}.log`,
    })
    deployment.#cluster = await createTestCluster({ nodes, partitions: 4, config })
    deployment.database = await connect(
      `caskade://${deployment.#cluster.nodes.map(({ host, port }) => `${host}:${port}`)}`,
      {},
      call,
    )
    return deployment
  }

  get cluster(): TestCluster {
    return this.#cluster
  }

  get faults(): Record<string, Fault> {
    const { nodes } = this.#cluster
    const anyNode = () => this.#random.pick(nodes)
    return {
      compaction: { strike: () => anyNode().server.store.compactRange() },
      restart: { strike: () => this.#restart('stop', [anyNode()]) },
      // A node of a test cluster cannot tell its kill from a power cut.
      'kill of all': { allows: 'reset', strike: () => this.#restart('kill', nodes) },
      ...(nodes.length > 1 && {
        kill: { strike: () => this.#restart('kill', [this.#anyLeader()]) },
        'messages held back': { strike: () => this.#cutOff(this.#anyLeader()) },
      }),
    }
  }

  #anyLeader(): TestClusterNode {
    return this.#cluster.leaderOf(this.#random.pick(['a', 'b']))
  }

  async #restart(end: 'stop' | 'kill', nodes: readonly TestClusterNode[], meanwhile = (): void => {}): Promise<void> {
    await Promise.all(nodes.map((node) => this.#cluster[end](node)))
    meanwhile()
    await Promise.all(nodes.map((node) => this.#cluster.restart(node)))
    await this.#cluster.ready()
  }

  /** Until the others lead its partitions. */
  async #cutOff(node: TestClusterNode): Promise<void> {
    this.#cluster.partition(node, { silent: true })
    await this.#cluster.ready()
    this.#cluster.heal()
    await this.#cluster.ready()
  }

  async copyFiles(): Promise<() => Promise<void>> {
    const { nodes, directory } = this.#cluster
    const paths = nodes.map(({ number }) => join(directory, `node-${number}`))
    const whileDown = (work: (path: string) => void) =>
      this.#restart(this.#random.pick(['stop', 'kill']), nodes, () => paths.forEach(work))
    await whileDown((path) => cpSync(path, `${path}-copy`, { recursive: true }))
    return () =>
      whileDown((path) => {
        rmSync(path, { recursive: true })
        renameSync(`${path}-copy`, path)
      })
  }

  async copy(copies: Copies): Promise<void> {
    const { nodes, directory } = this.#cluster
    if (nodes.length > 1) return copies.ofCluster(this.#random.pick(nodes).server)
    await this.#cluster.stop()
    await copies.ofDirectory(join(directory, 'node-1'))
  }

  setClockError(ms: number): void {
    const nodes = ms === 0 || this.#random.chance(0.3) ? this.#cluster.nodes : [this.#anyLeader()]
    for (const { number } of nodes) this.#clockErrorsMs.set(number, ms)
  }

  get clockSteps(): ClockSteps {
    return this.#cluster.nodes[0]!.server.store.clock.steps
  }

  get history(): StoreHistory {
    return this.database.history(call)
  }

  get indexes(): StoreIndexes {
    return this.database.indexes(call)
  }

  run(operation: Operation): Promise<Outcome> {
    const { nodes } = this.#cluster
    return send(operation, nodes[this.#requests++ % nodes.length]!, this.database)
  }

  async read(keys: readonly string[]): Promise<(string | undefined)[]> {
    return (await this.database.getMany(keys, call)).map((record) => record && latin1(record.value))
  }

  records(): Promise<StoredRecords> {
    return recordsOfServer(this.database)
  }

  async deleteAll(): Promise<void> {
    await this.database.rawCommand(['FLUSHALL'], call)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.database.close()
    await Promise.all(this.#cluster.nodes.map((node) => this.#cluster.kill(node)))
    cpSync(this.#cluster.directory, this.#directory, { recursive: true })
    await this.#cluster.close()
  }
}
