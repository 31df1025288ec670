import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { hybridTimeOf, wallMsOf } from '@caskade/engine'
import { clockTimeOf, storeTimeOf } from '@caskade/engine/internal'
import type { SeededRandom } from '@caskade/engine/testing'
import type { StoredRecords } from '../support/stored-records.js'
import { BackupCopy } from './backup-copy.js'
import { type Contents, contentsOf, modelOf, shown } from './contents.js'
import { type Deployment, type Fault, isPassing } from './deployment.js'
import { compareIndexes, createIndexes, expectOnlyMatches } from './index-checks.js'
import { hourMs, type Model } from './model.js'
import { writerNumbers } from './operations.js'
import { allTwins, expectCompleteCommits, StreamCopy } from './stream-copy.js'
import { until } from './until.js'
import { Writer } from './writer.js'

/** Clocks that work may differ by less, so a moment must have the writes that were acknowledged so much earlier. */
const clockToleranceMs = 300

/** Writers, readers and a backup on one ground, and the comparison of what they have. */
export class AgreementRun implements AsyncDisposable {
  readonly ground: Deployment
  readonly random: SeededRandom
  readonly backup: BackupCopy
  /** How often each route has had each outcome. */
  readonly outcomes: Record<string, number> = {}
  /** At the last comparison. */
  contents: Contents = new Map()
  readonly #trace: string
  readonly #writers: Writer[]
  /** One reads during the writes. The other comes later, and so reads from the files. */
  #readers!: [prompt: StreamCopy, late: StreamCopy]
  #mayLose = false
  /** Earlier moments without a write under way, with the records then. */
  readonly #moments: [ms: number, contents: Contents][] = []

  constructor(deployment: Deployment, random: SeededRandom, directory: string) {
    this.ground = deployment
    this.random = random
    this.#trace = join(directory, 'trace.log')
    this.#writers = writerNumbers.map((number) => new Writer(number, random.fork()))
    this.backup = new BackupCopy(directory, (line) => this.note(line))
    deployment.beforeEnd = () => this.backup.stop()
  }

  async begin(): Promise<void> {
    await this.ground.history.set({ keepMs: 10_000 * hourMs })
    await createIndexes(this.ground.indexes)
    const { newest } = (await this.ground.history.status()) as { newest: string }
    this.#readers = [new StreamCopy(newest), new StreamCopy(newest)]
    await this.write()
    await this.compare()
  }

  note(line: string): void {
    appendFileSync(this.#trace, `${Date.now()} ${line}\n`)
  }

  /** Until the next comparison. */
  allow(what: Fault['allows']): void {
    for (const reader of this.#readers) reader.mayReset ||= what !== undefined
    this.#mayLose ||= what === 'loss'
  }

  /** For changes that no writer makes. */
  expectRecords(model: Model): void {
    for (const writer of this.#writers) writer.goOnFrom(model)
  }

  startRunner(): void {
    this.backup.start(this.ground.database, this.random.pick([2000, 1000 * hourMs]))
  }

  /** All writers send some operations while readers look on. The fault strikes after one of them. */
  async write(fault?: Fault): Promise<void> {
    const count = this.random.between(6, 20)
    const limit = this.random.pick([3, 50, 1000])
    let untilFault = this.random.between(count, 2 * count)
    let due = (): void => {}
    const struck = new Promise<void>((resolve) => {
      due = resolve
    }).then(() => fault?.strike())
    const writing = this.#writers.map(async (writer) => {
      for (let i = 0; i < count && writer.canWrite; i++) {
        const [operation, outcome] = await writer.write(this.ground)
        const name = `${operation.route} ${outcome}`
        this.outcomes[name] = (this.outcomes[name] ?? 0) + 1
        this.note(`${outcome} ${shown(operation)}`)
        if (--untilFault === 0) due()
        await sleep(i % 3)
      }
    })
    await whileReading(Promise.all([Promise.all(writing).then(due), struck]), [
      () => this.#readers[0].readPage(this.ground.history, limit),
      async () => expectCompleteCommits('a read', await this.ground.read(allTwins)),
      () => expectOnlyMatches(this.ground.indexes),
    ])
    await this.#checkedRecords(fault?.allows === 'loss')
  }

  async #checkedRecords(mayLose: boolean): Promise<StoredRecords> {
    const records = await this.ground.records()
    const model = modelOf(contentsOf(records))
    for (const writer of this.#writers) writer.compare(model, mayLose)
    if (!this.#mayLose) this.#readers[0].expectNothingLost(records)
    return records
  }

  /** Call it while nothing is written. */
  async compare(): Promise<void> {
    const { ground: deployment, random, backup } = this
    const [prompt, late] = this.#readers
    const quietMs = Date.now() + clockToleranceMs
    this.startRunner()
    const records = await this.#checkedRecords(false)
    this.contents = contentsOf(records)
    await compareIndexes('the database', deployment.indexes, this.contents)

    const endMs = Math.max(quietMs, wallMsOf((await deployment.history.read({})).latest))
    const readers = random.chance(0.5) ? [prompt, late] : [prompt]
    for (const reader of readers)
      await until('a reader has caught up', async () => {
        await reader.readPage(deployment.history, 1000)
        return reader.time >= hybridTimeOf(endMs + 1)
      })
    const busyMs = random.pick([...prompt.moments, 0])
    const whileBusy = prompt.contentsAt(busyMs)
    for (const reader of readers) reader.compare(records)
    this.#mayLose = false

    await backup.compare('the records', await backup.reach(endMs), this.contents, { withIndexes: true })
    // A restore takes a moment by the clock. If the clock showed it twice, it may mean the other time.
    const steps = deployment.clockSteps
    const shownMs = clockTimeOf(steps, busyMs)
    if (storeTimeOf(steps, shownMs) === busyMs && (await backup.isOffered(shownMs)))
      await backup.compare('the change stream', shownMs, whileBusy)
    this.#moments.push([quietMs, this.contents])
    for (const [ms, contents] of new Set([this.#moments.at(-1)!, random.pick(this.#moments.slice(-3))]))
      if (await backup.isOffered(ms)) await backup.compare('the writes that were acknowledged then', ms, contents)
    this.note('all agree')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.backup.stop()
  }
}

/** Repeats each read until the work has ended. */
async function whileReading(work: Promise<unknown>, reads: readonly (() => Promise<void>)[]): Promise<void> {
  let hasEnded = false
  const reading = reads.map(async (read) => {
    for (; !hasEnded; await sleep(8))
      await read().catch((error: unknown) => {
        if (!isPassing(error)) throw error
      })
  })
  const ended = work.finally(() => {
    hasEnded = true
  })
  // The ground must not be closed in the middle of a fault.
  for (const result of await Promise.allSettled([...reading, ended]))
    if (result.status === 'rejected') throw result.reason
}
