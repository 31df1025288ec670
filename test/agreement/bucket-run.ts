import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SeededRandom } from '@caskade/engine/testing'
import { BackupCopy } from './backup-copy.js'
import { BucketMirror } from './bucket-mirror.js'
import { BucketWriter, bucketRules } from './bucket-writer.js'
import type { Fault } from './deployment.js'
import { hourMs } from './model.js'
import { passHour } from './process-clock.js'
import type { ServerDeployment } from './server-deployment.js'
import { call } from './server-requests.js'

const allLevels = ['quorum', 'quorum', 'one', 'eventual', 'all']
const clockErrorMs = 3000

/** Writers, a mirror and a backup of multi-master buckets with both rules, and the comparison of what they have. */
export class BucketRun implements AsyncDisposable {
  readonly #ground: ServerDeployment
  readonly #random: SeededRandom
  readonly #trace: string
  readonly #backup: BackupCopy
  readonly #writers: BucketWriter[]
  /** How many writes of each kind were acknowledged. */
  readonly #outcomes: Record<string, number> = {}
  #mirror: BucketMirror | undefined

  constructor(ground: ServerDeployment, random: SeededRandom, directory: string) {
    this.#ground = ground
    this.#random = random
    this.#trace = join(directory, 'trace.log')
    this.#backup = new BackupCopy(directory, (line) => this.note(line))
    this.#writers = [1, 2, 3].map((number) => new BucketWriter(number, random.fork()))
  }

  /** The mirror's snapshot and the backup's base have the first writes, and all later ones come from the history. */
  async begin(): Promise<void> {
    const { database, history, cluster } = this.#ground
    for (const rule of bucketRules)
      await database.rawCommand(
        ['CASKADE.BACKUP', 'BUCKET', `${rule}:`, JSON.stringify({ kind: 'multi-master', rule })],
        call,
      )
    await this.write()
    await history.set({ keepMs: 10_000 * hourMs })
    this.#mirror = new BucketMirror(() => cluster.nodes.map(({ url }) => url), clockErrorMs)
    await this.compare()
  }

  note(line: string): void {
    appendFileSync(this.#trace, `${Date.now()} ${line}\n`)
  }

  get rounds(): Record<string, () => Promise<void>> {
    const [ground, random] = [this.#ground, this.#random]
    const { cluster } = ground
    // A node of a test cluster takes its kill for a power cut, and two of those may lose a write.
    let kills = 0
    const countKill = (): void => {
      this.#mirror!.mayReset ||= ++kills > 1
    }
    const withFault =
      (fault: Fault, name = '') =>
      async () => {
        if (name === 'kill') countKill()
        if (random.chance(0.3)) await this.#backup.stop()
        this.#mirror!.mayReset ||= fault.allows !== undefined
        await this.write(fault)
      }
    return {
      ...Object.fromEntries(Object.entries(ground.faults).map(([name, fault]) => [name, withFault(fault, name)])),
      // A node that is cut off takes writes, and may be killed before it can pass them on.
      isolation: async () => {
        const node = random.pick(cluster.nodes)
        cluster.partition(node)
        await this.write(undefined, ['one', 'eventual'])
        if (random.chance(0.5)) {
          countKill()
          await cluster.kill(node)
        }
        cluster.heal()
        await this.write(undefined, ['one'])
        if (!node.isRunning) await cluster.restart(node)
        await cluster.ready()
      },
      join: withFault({
        strike: () => (cluster.nodes.length < 5 ? cluster.add() : sleep(0)).then(() => cluster.ready()),
      }),
      'wrong clock': async () => {
        await this.write({ strike: async () => ground.setClockError(random.pick([clockErrorMs, -clockErrorMs])) })
        ground.setClockError(0)
      },
      expiry: async () => passHour(),
      'deletion of all': () => ground.deleteAll(),
    }
  }

  /** The writers go on until the fault has ended. */
  async write(fault?: Fault, levels = allLevels): Promise<void> {
    const count = this.#random.between(6, 20)
    let hasEnded = false
    const struck = sleep(this.#random.between(5, 50))
      .then(() => fault?.strike())
      .finally(() => (hasEnded = true))
    const writing = this.#writers.map(async (writer, number) => {
      for (let i = 0; i < count || !hasEnded; await sleep(i++ < count ? i % 3 : 30)) {
        const { nodes } = this.#ground.cluster
        const [kind, text, isDone] = await writer.write(nodes[(number + i) % nodes.length]!, levels)
        if (isDone) this.#outcomes[kind] = (this.#outcomes[kind] ?? 0) + 1
        this.note(text)
      }
    })
    // The ground must not be closed in the middle of a fault.
    for (const result of await Promise.allSettled([struck, ...writing]))
      if (result.status === 'rejected') throw result.reason
  }

  /** Call it while nothing is written. */
  async compare(): Promise<void> {
    const backup = this.#backup
    backup.start(this.#ground.database, this.#random.pick([3000, 1000 * hourMs]))
    const contents = await this.#mirror!.compare()
    await backup.compareBuckets(contents)
    this.note('all agree')
  }

  get counts(): object {
    return { restores: this.#backup.restores, outcomes: this.#outcomes, ...this.#mirror!.counts }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#backup.stop(), this.#mirror?.stop()])
  }
}
