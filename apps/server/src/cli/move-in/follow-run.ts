import { setTimeout as sleep } from 'node:timers/promises'
import type { Config } from '../../config/resolve-config.js'
import { bytesText, countOf } from '../../number-text.js'
import { CliError, ConnectionError, type ExitCode, exitCode } from '../exit-code.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { onStopSignal } from '../stop-signals.js'
import { Follower } from './follower.js'
import { releaseExpiry } from './held-expiry.js'
import type { ImportReport } from './import-report.js'
import { KeyLoader, type LoadCounts } from './key-loader.js'
import { scanKeys } from './key-scan.js'
import { NodeClosure } from './node-closure.js'
import type { RedisSource } from './redis-source.js'
import { PsyncRefusedError, Replica } from './replica.js'
import { endingMarker, incompleteMarker, parsePosition, positionKey, positionText } from './replication-position.js'
import type { Retrier } from './retrier.js'
import type { Master } from './write-applier.js'

const pollMs = 200
const reportEveryMs = 5000
/**
 * Extra timeout for applying the source Redis's writes. A Caskade cluster may need a minute to copy, rename or trim a
 * large collection.
 */
const largeCommandMs = 120_000
const resumeAdvice =
  'No key expires, and clients cannot write, until the import has finished. ' +
  'Run the same command to resume; without the source, run "caskade import --finish"'

interface FollowDeps {
  readonly config: Config
  readonly report: ImportReport
  readonly retrier: Retrier
  /** Opens a connection to the node. Its timeout is `--timeout-ms` plus `extraMs`. */
  openNode(extraMs?: number): RedisConnection
  /** Opens a connection to each master of the source. */
  openSources(): Promise<RedisSource[]>
}

/**
 * Runs `caskade import --follow` and `--finish` for `importFrom`. It loads the snapshot of each source Redis master,
 * and then applies each master's replication stream with a `Follower` until the user ends the import.
 *
 * The node refuses the writes of other clients from the first loaded key until the clients can move.
 *
 * All resume state is stored in the Caskade node under `positionKey`, so a retry or a later invocation can continue. If
 * any master needs a full resync, the node is emptied and all masters are reloaded. See docs/guides/move-from-redis.md.
 */
export class FollowRun {
  readonly #deps: FollowDeps
  readonly #closure = new NodeClosure()
  #counts: LoadCounts = { keys: 0, expired: 0, types: {} }
  #applied = 0
  /** Whether the node holds data from this import, or from an earlier unfinished one. */
  #hasBegun = false
  #mustLoad: boolean
  /**
   * Whether this import is emptying the Caskade node with FLUSHALL. An interrupted FLUSHALL may have deleted the stored
   * replication positions but not all other keys. A retry must then continue, although the node is not empty.
   */
  #isEmptying = false
  #stopped: Promise<void> | undefined
  /** Whether the user has pressed Ctrl-C during replication. */
  #isEnding = false

  constructor(deps: FollowDeps) {
    this.#deps = deps
    this.#mustLoad = deps.config.boolean('restart')
  }

  async run(): Promise<ExitCode> {
    const { config, report, retrier } = this.#deps
    try {
      await retrier.run(() => (config.boolean('finish') ? this.#checkBegun() : this.#follow()))
      await retrier.run(() => this.#finish())
    } catch (error) {
      throw this.#hasBegun && error instanceof CliError
        ? new CliError(error.exitCode, `${error.message}\n${resumeAdvice}`)
        : error
    }
    return report.end(this.#counts, this.#applied)
  }

  /** Reads the replication position that the node has stored for each source master. */
  async #storedPositions(node: RedisConnection): Promise<string[]> {
    const stored: string[] = []
    await this.#closure.examine(node)
    for (await node.call('SELECT', '0'); ;) {
      const text = await node.call('GET', positionKey(stored.length))
      if (text === null) break
      stored.push(`${text}`)
    }
    this.#hasBegun = stored.length > 0 || this.#closure.isClosed
    return stored
  }

  async #checkBegun(): Promise<void> {
    const stored = await this.#storedPositions(this.#deps.openNode())
    if (!this.#hasBegun)
      throw new CliError(
        exitCode.failed,
        'there is nothing to finish: no import with --follow was interrupted on this node',
      )
    const warning =
      stored.length === 0 || stored.includes(incompleteMarker)
        ? 'keys of the source are missing'
        : 'the last writes of the source may be missing'
    if (stored[0] !== endingMarker) this.#deps.report.print(`warning: ${warning}`)
  }

  async #follow(): Promise<void> {
    const { report, retrier, openNode, openSources } = this.#deps
    const node = openNode()
    const stored = await this.#storedPositions(node)
    if (stored[0] === endingMarker) return
    const isOwn = stored.length > 0 || this.#isEmptying || this.#closure.ownsKeys
    if (!isOwn && !(await scanKeys(node).next()).done)
      throw new CliError(
        exitCode.failed,
        '--follow needs an empty node, because the import deletes all keys of the node whenever it must ' +
          'start over',
      )
    const [, watched] = await node.tryPipeline([['SELECT', '0'], ['WATCH', positionKey(0)], ['UNWATCH']])
    if (watched instanceof RedisError && watched.message.startsWith('WRONGBUCKET'))
      throw new CliError(
        exitCode.failed,
        `--follow needs a strong bucket for its transactions, but its progress key ${positionKey(0)} is ` +
          'multi-master: run "caskade bucket del --default", import, and then move the keys with "caskade bucket put ' +
          '--default --kind multi-master". Or stop all writes to the source, and import without --follow',
      )
    const sources = await openSources()
    retrier.markConnected()
    let masters = await this.#connect(sources, this.#mustLoad || stored.length !== sources.length ? [] : stored)
    if (masters.some(({ replica }) => replica.isFullResync)) {
      if (!masters.every(({ replica }) => replica.isFullResync)) {
        for (const { replica } of masters) replica.stop()
        masters = await this.#connect(sources, [])
      }
      if (stored.length > 0) report.print('the import cannot resume where it stopped, so everything is loaded again')
      await this.#load(masters, node, isOwn)
    } else {
      await this.#closure.close(node, true)
      report.print('resuming the import where it stopped')
    }
    this.#stopped ??= onStopSignal(() => process.exit(exitCode.failed)).then(() => {
      this.#isEnding = true
      report.print(
        'stopping when all writes so far are applied. A second signal stops at once, and the same command ' +
          'resumes later',
      )
    })
    const followers: Follower[] = []
    for (const master of masters) {
      const link = openNode(largeCommandMs)
      await this.#closure.join(link)
      followers.push(new Follower(master, link, report.rules, masters.length === 1))
    }
    let isDone = false
    const end = () => {
      isDone = true
    }
    const runs = [this.#watch(masters, () => isDone), ...followers.map((follower) => follower.run(() => isDone))]
    const results = await Promise.allSettled(runs.map((run) => run.finally(end)))
    for (const { applied } of followers) this.#applied += applied
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  #connect(sources: readonly RedisSource[], stored: readonly string[]): Promise<Master[]> {
    const connect = async (source: RedisSource, number: number): Promise<Master> => {
      const replica = this.#deps.retrier.track(new Replica(source))
      const master = { number, replica, slots: await source.slots(), stored: stored[number] ?? incompleteMarker }
      await replica.begin(parsePosition(master.stored, master.slots)).catch((error: unknown) => {
        if (!(error instanceof PsyncRefusedError)) throw error
        const advice = 'Give its user +psync and +replconf, or stop the writers and leave out --follow'
        throw new CliError(
          exitCode.failed,
          `${source.name} refuses PSYNC (${error.message}), which --follow needs. ${advice}`,
        )
      })
      return master
    }
    return Promise.all(sources.map(connect))
  }

  async #load(masters: readonly Master[], node: RedisConnection, isOwn: boolean): Promise<void> {
    const { report } = this.#deps
    const receive = ({ replica }: Master) => replica.snapshot((done, total) => report.rules.onProgress(done, total, 0))
    const files = await report.withProgress('receiving', () => Promise.all(masters.map(receive)))
    const checker = new KeyLoader(undefined, report.rules)
    for (const file of files) await report.withProgress('checking', () => checker.loadFile(file))
    if (checker.counts.keys === 0 && this.#hasBegun && !this.#deps.config.boolean('restart'))
      throw new CliError(
        exitCode.failed,
        'the import has stopped, because the source is empty now, and this node may have the only copy of ' +
          'the keys. If you want to delete all keys on this node and start over, add --restart',
      )
    const savePositions = () =>
      node.pipeline([
        ['SELECT', '0'],
        ['MSET', ...masters.flatMap(({ number, stored }) => [positionKey(number), stored])],
      ])
    await this.#closure.close(node, isOwn)
    for (const master of masters) master.stored = incompleteMarker
    await savePositions()
    this.#hasBegun = this.#isEmptying = true
    await node.call('FLUSHALL')
    await savePositions()
    this.#isEmptying = this.#mustLoad = false
    const loader = new KeyLoader(node, report.rulesAfterCheck)
    for (const master of masters) {
      const { replica, number, slots } = master
      const database = await report.withProgress('importing', () => loader.loadFile(files[number]!))
      replica.position = { ...replica.position, database }
      master.stored = positionText(replica.position, slots)
    }
    await savePositions()
    this.#counts = loader.counts
    report.print(`loaded ${countOf(loader.counts.keys, 'key')}; following the source`)
  }

  async #offsetOf({ replica: { source }, slots }: Master): Promise<number> {
    const offset = Number((await source.info('replication')).master_repl_offset)
    if (Number.isNaN(offset))
      throw new CliError(
        exitCode.failed,
        `${source.name} refuses INFO, which is needed to measure the lag: give its user +info`,
      )
    if ((await source.slots()) !== slots) throw new ConnectionError(`the slot assignment of ${source.name} has changed`)
    return offset
  }

  /**
   * Reports the replication lag. After a stop signal, resolves as soon as all source writes up to that moment are
   * applied.
   */
  async #watch(masters: readonly Master[], isDone: () => boolean): Promise<void> {
    const { report, retrier } = this.#deps
    const appliedNow = () => masters.map(({ replica }) => replica.position.offset)
    let [reportedAtMs, wasCaughtUp] = [performance.now(), false]
    for (let last: number[] | undefined; !isDone();) {
      const [isEnding, before] = [this.#isEnding, appliedNow()]
      const offsets = last ?? (await Promise.all(masters.map((master) => this.#offsetOf(master))))
      if (isEnding) last = offsets
      await sleep(pollMs)
      const applied = appliedNow()
      const lag = offsets.reduce((sum, offset, i) => sum + Math.max(0, offset - applied[i]!), 0)
      if (lag === 0 || `${applied}` !== `${before}`) retrier.markProgress()
      if (lag === 0 && isEnding) return
      if (lag === 0 && !wasCaughtUp)
        report.print('in sync with the source. To move the clients, stop their writes and press Ctrl-C here')
      const isDue = performance.now() - reportedAtMs > reportEveryMs
      if (lag > 0 && isDue) report.print(`${bytesText(lag)} behind the source`)
      if (lag === 0 || isDue) [reportedAtMs, wasCaughtUp] = [performance.now(), lag === 0]
    }
  }

  /**
   * Ends the import: restores the real expiry times, which were shifted into the future, and deletes the stored
   * replication positions. Once `endingMarker` is stored, a rerun of the import applies no more writes from the source.
   */
  async #finish(): Promise<void> {
    const { report, openNode } = this.#deps
    const node = openNode()
    const stored = await this.#storedPositions(node)
    if (!this.#hasBegun) return
    if (this.#closure.isClosed) await this.#closure.close(node, true)
    await node.call('SET', positionKey(0), endingMarker)
    await this.#closure.open(node)
    report.print('the clients can move now. Meanwhile, the expiry times of the keys are being applied')
    await report.withProgress('finishing', () => releaseExpiry(node, (keys) => report.rules.onProgress(0, 0, keys)))
    await node.pipeline([
      ['SELECT', '0'],
      ['DEL', ...Array.from({ length: stored.length || 1 }, (_, number) => positionKey(number))],
    ])
  }
}
