import { Buffer } from 'node:buffer'
import { comparePositions, cursorOf, endOfTime, type HistoryChange, type StoreHistory } from '@caskade/engine'
import { type BackupRecord, bytesOfRecord, encodeRecords } from './backup-record-format.js'
import { pieceName } from './coverage-policy.js'
import { codeOf } from './errors.js'
import type { Repository, Settings } from './repository.js'

/** A piece ends at the first commit beyond it. */
const pieceBytes = 8 << 20

/** The first byte of a piece. */
export const pieceStart = { followsAnother: 0, beginsChain: 1 } as const

/** Writes the history to a target, piece by piece. */
export class PieceWriter {
  readonly #history: StoreHistory
  readonly #repository: Repository
  readonly #onGap: (reason: string) => void
  /** The target has all commits after `chainStart`, up to `written`. */
  chainStart: number
  written: number

  constructor(
    history: StoreHistory,
    repository: Repository,
    chain: { from: number; to: number },
    onGap: (reason: string) => void,
  ) {
    this.#history = history
    this.#repository = repository
    this.#onGap = onGap
    this.chainStart = chain.from
    this.written = chain.to
  }

  /**
   * Writes all that was committed before the call, as far as its time is closed. The last piece gets the present `settings`.
   * After a failure it can be called again.
   */
  async catchUp(settings: Settings, signal: AbortSignal): Promise<void> {
    try {
      await this.#follow(settings, signal)
    } catch (error) {
      if (codeOf(error) !== 'CASKADE_TOO_OLD') throw error
      this.#beginChain((await this.#history.read({ signal })).end.time, 'the history no longer has the next changes')
    }
  }

  async #follow(settings: Settings, signal: AbortSignal): Promise<void> {
    let since = cursorOf(this.#repository.databaseId, endOfTime(this.written))
    let changes: BackupRecord[] = []
    let bytes = 0
    const writeUpTo = async (time: number, first: readonly BackupRecord[] = []) => {
      await this.#write([...first, ...changes.filter((change) => change.time <= time)], time)
      changes = changes.filter((change) => change.time > time)
      bytes = changes.reduce((sum, change) => sum + bytesOfRecord(change), 0)
    }
    for (let wanted: number | undefined; ; ) {
      const page = await this.#history.read({ since, limit: 10_000, signal })
      wanted ??= page.latest
      for (const change of page.changes) {
        if (change.type === 'reset') {
          await writeUpTo(change.time - 1)
          changes = []
          this.#beginChain(change.time, 'writes may be lost, or have gone past the history')
        } else if (change.time > this.written) {
          changes.push(recordOfChange(change))
          bytes += bytesOfRecord(changes.at(-1)!)
        }
      }
      const { time } = page.end
      const closed = comparePositions(page.end, endOfTime(time)) === 0 ? time : time - 1
      const isDone = page.isNewest || closed >= wanted
      if (isDone) return await writeUpTo(closed, [recordOfSettings(settings)])
      if (bytes >= pieceBytes) await writeUpTo(closed)
      since = cursorOf(page.id, page.end)
    }
  }

  async #write(changes: readonly BackupRecord[], to: number): Promise<void> {
    if (to <= this.written) return
    const start = this.written === this.chainStart ? pieceStart.beginsChain : pieceStart.followsAnother
    await this.#repository.write(
      pieceName(this.written, to),
      Buffer.concat([Uint8Array.of(start), encodeRecords(changes)]),
    )
    this.written = to
  }

  #beginChain(time: number, reason: string): void {
    this.chainStart = time
    this.written = time
    this.#onGap(reason)
  }
}

const recordOfSettings = (settings: Settings): BackupRecord => ({
  kind: 'settings',
  key: new Uint8Array(),
  value: Buffer.from(JSON.stringify(settings)),
  tag: 0,
  expiresAt: 0,
  stamp: 0,
  time: 0,
})

const recordOfChange = ({ type, key, value, tag, expiresAt, version, time }: HistoryChange): BackupRecord => ({
  kind: type as BackupRecord['kind'],
  key,
  value,
  tag,
  expiresAt,
  stamp: version,
  time,
})
